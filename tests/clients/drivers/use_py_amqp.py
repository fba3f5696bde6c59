"""py-amqp, the library below kombu, Celery and oslo.messaging: see driver.py."""

import contextlib

import amqp
from driver import Driver


class Library(Driver):
    def connect(self, host, port, ca, acknowledged):
        tls = {"ca_certs": ca} if ca else False
        self.connection = amqp.Connection(f"{host}:{port}", ssl=tls, confirm_publish=acknowledged)
        self.connection.connect()
        self.channel = self.connection.channel()

    def reconnect_with_heartbeat(self, seconds):
        """The application then never lets the library send one."""
        self.connection.close()
        self.connection = amqp.Connection(self.connection.host, ssl=self.connection.ssl, heartbeat=seconds)
        self.connection.connect()
        self.channel = self.connection.channel()

    def is_cut_by(self, error):
        # The library reopens a closed channel by itself, so the application continues.
        return not isinstance(error, amqp.ChannelError | amqp.exceptions.MessageNacked)

    def wait(self, seconds):
        with contextlib.suppress(TimeoutError):
            self.connection.drain_events(seconds)

    def publish(self, address, body):
        self.channel.basic_publish(amqp.Message(body), routing_key=address)

    def sync(self):
        self.channel.exchange_declare("amq.direct", "direct", passive=True)

    def subscribe(self, address, prefetch):
        def take(message):
            self.unacknowledged.append(message.delivery_tag)
            self.bodies.append(bytes(message.body))

        self.channel.basic_qos(0, prefetch, False)
        self.channel.basic_consume(address, callback=take, no_ack=not prefetch)

    def ack(self):
        self.channel.basic_ack(self.unacknowledged.popleft())

    def select_confirms(self):
        self.channel.confirm_select()

    def poll(self, address):
        self.channel.basic_get(address)

    def begin(self):
        self.channel.tx_select()

    def commit(self):
        self.channel.tx_commit()

    def close(self):
        self.connection.close()
