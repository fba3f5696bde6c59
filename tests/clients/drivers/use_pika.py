"""pika's blocking connection: see driver.py."""

import ssl

import pika
from driver import Driver


class Library(Driver):
    def connect(self, host, port, ca, acknowledged):
        tls = pika.SSLOptions(ssl.create_default_context(cafile=ca), host) if ca else None
        self.connection = pika.BlockingConnection(pika.ConnectionParameters(host, port, ssl_options=tls))
        self.acknowledged = acknowledged
        self.reopen()

    def reopen(self):
        self.channel, self.cut = self.connection.channel(), False
        if self.acknowledged:
            self.channel.confirm_delivery()

    def is_cut_by(self, error):
        return not self.channel.is_open

    def wait(self, seconds):
        self.connection.process_data_events(seconds)

    def publish(self, address, body):
        self.channel.basic_publish("", address, body)

    def select_confirms(self):
        """The blocking channel would wait for each confirm, so this uses the channel below it."""

        def take(frame):
            if isinstance(frame.method, pika.spec.Basic.Nack):
                self.errors.append("nack")

        self.channel._impl.confirm_delivery(take, lambda _frame: None)
        self.sync()

    def sync(self):
        self.channel.exchange_declare("amq.direct", passive=True)

    def subscribe(self, address, prefetch):
        def take(_channel, method, _properties, body):
            self.unacknowledged.append(method.delivery_tag)
            self.bodies.append(body)

        self.channel.basic_qos(prefetch_count=prefetch)
        self.channel.basic_consume(address, take, auto_ack=not prefetch)

    def ack(self):
        self.channel.basic_ack(self.unacknowledged.popleft())

    def own(self, address):
        self.channel.queue_declare(address, exclusive=True)

    def poll(self, address):
        self.channel.basic_get(address)

    def get(self, address):
        """Asks the queue until it has a message, and keeps that unacknowledged."""
        method = None
        while not method:
            method, _properties, _body = self.channel.basic_get(address)
        self.unacknowledged.append(method.delivery_tag)

    def begin(self):
        self.channel.tx_select()

    def commit(self):
        self.channel.tx_commit()

    def close(self):
        self.connection.close()
