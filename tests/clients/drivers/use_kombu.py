"""kombu's producer with `retry=True`, which resends a nacked message without end: see driver.py."""

import kombu
from driver import Driver


class Library(Driver):
    def connect(self, host, port, ca, acknowledged):
        options = {"confirm_publish": acknowledged}
        self.connection = kombu.Connection(host, port=port, ssl=ca and {"ca_certs": ca}, transport_options=options)
        self.producer = self.connection.Producer()

    def is_cut_by(self, error):
        # The library reconnects by itself.
        return False

    def publish(self, address, body):
        self.producer.publish(body, routing_key=address, retry=True)

    def sync(self):
        self.producer.channel.exchange_declare("amq.direct", "direct", passive=True)

    def own(self, address):
        self.connection.channel().queue_declare(address, exclusive=True)

    def close(self):
        self.connection.close()
