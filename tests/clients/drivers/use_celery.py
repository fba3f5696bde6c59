"""A caller of Celery tasks: see driver.py."""

import celery
import kombu
from driver import Driver


class Library(Driver):
    def connect(self, host, port, ca, acknowledged):
        self.app = celery.Celery(broker=f"amqp://guest:guest@{host}:{port}//")
        self.app.conf.broker_use_ssl = ca and {"ca_certs": ca}
        self.app.conf.broker_transport_options = {"confirm_publish": acknowledged}

    def is_cut_by(self, error):
        # The library reconnects by itself.
        return False

    def publish(self, address, body):
        self.app.send_task("work", [body.decode()], queue=kombu.Queue(address, routing_key=address))

    def sync(self):
        with self.app.producer_or_acquire() as producer:
            producer.channel.exchange_declare("amq.direct", "direct", passive=True)

    def close(self):
        self.app.pool.force_close_all()
