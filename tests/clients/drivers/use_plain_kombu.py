"""kombu's producer with its default settings, which do not retry: see driver.py."""

import use_kombu


class Library(use_kombu.Library):
    def publish(self, address, body):
        self.producer.publish(body, routing_key=address)
