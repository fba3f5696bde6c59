"""paho-mqtt with MQTT 3.1.1, its default: see driver.py."""

import paho.mqtt.client as mqtt
from driver import Driver


class Library(Driver):
    protocol = mqtt.MQTTv311

    def connect(self, host, port, ca, acknowledged):
        # Version 1 has no such argument.
        api = [mqtt.CallbackAPIVersion.VERSION2] if hasattr(mqtt, "CallbackAPIVersion") else []
        self.client = mqtt.Client(*api, protocol=self.protocol)
        self.qos, self.answered = int(acknowledged), set()
        self.client.on_message = lambda _client, _data, message: self.bodies.append(message.payload)
        self.client.on_publish = self.on_publish
        self.client.on_subscribe = self.client.on_unsubscribe = lambda _client, _data, mid, *_: self.answered.add(mid)
        if ca:
            self.client.tls_set(ca)
        self.client.connect(host, port, keepalive=15)
        self.until(self.client.is_connected)

    def on_publish(self, _client, _data, mid, reason=None, properties=None):
        self.answered.add(mid)
        if reason is not None and reason.is_failure:
            self.errors.append(f"{reason} {properties}")

    def is_cut_by(self, error):
        return True

    def wait(self, seconds):
        if code := self.client.loop(seconds):
            raise ConnectionError(mqtt.error_string(code))

    def until(self, condition):
        while not condition():
            self.wait(0.2)

    def publish(self, address, body):
        mid = self.client.publish(address, body, self.qos).mid
        self.until(lambda: mid in self.answered)

    def send_ahead(self, address, text, size):
        self.client.publish(address, text.encode().ljust(size, b"x"), self.qos)

    def sync(self):
        _, mid = self.client.unsubscribe("sync")
        self.until(lambda: mid in self.answered)

    def subscribe(self, address, prefetch):
        _, mid = self.client.subscribe(address, self.qos)
        self.until(lambda: mid in self.answered)

    def close(self):
        self.client.disconnect()
