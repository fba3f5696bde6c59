"""paho-mqtt with MQTT 3.1.1, its default: see driver.py.

The options are `protocol`, `keepalive`, `connect_timeout`, `certfile` and `keyfile`.
"""

import threading

import paho.mqtt.client as mqtt
from driver import Driver
from paho.mqtt import publish


class Library(Driver):
    protocol = mqtt.MQTTv311

    def connect(self, host, port, ca, acknowledged):
        self.broker, self.ca = (host, port), ca
        self.protocol = self.options.get("protocol", self.protocol)
        # Otherwise paho would hide a refused CONNECT, by trying again with an older version.
        self.client = self.new_client(reconnect_on_failure=False)
        self.client.connect_timeout = self.options.get("connect_timeout", 5)
        self.qos, self.answered = int(acknowledged), set()
        self.client.on_message = lambda _client, _data, message: self.bodies.append(message.payload)
        self.client.on_publish = self.on_publish
        self.client.on_subscribe = self.client.on_unsubscribe = lambda _client, _data, mid, *_: self.answered.add(mid)
        self.client.connect(host, port, keepalive=self.options.get("keepalive", 15))
        self.until(self.client.is_connected)

    def new_client(self, **settings):
        # Version 1 has no such argument.
        api = [mqtt.CallbackAPIVersion.VERSION2] if hasattr(mqtt, "CallbackAPIVersion") else []
        client = mqtt.Client(*api, protocol=self.protocol, **settings)
        if self.ca:
            client.tls_set(self.ca, self.options.get("certfile"), self.options.get("keyfile"))
        return client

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
        if code := self.client.publish(address, text.encode().ljust(size, b"x"), self.qos).rc:
            raise ConnectionError(mqtt.error_string(code))

    def send_each_alone(self, address, messages, websocket_port):
        """Opens a connection for each message, always with the same id."""
        host, port = self.broker
        route = {"hostname": host, "port": websocket_port or port, "transport": "websockets" if websocket_port else "tcp"}
        for text, size in messages:
            tls = {"ca_certs": self.ca} if self.ca else None
            publish.single(address, text.ljust(size, "x"), client_id=address, tls=tls, protocol=self.protocol, **route)

    def send_and_leave(self, address, text, size, inbox):
        """Subscribes and publishes on a new connection, waits until the message is written, and disconnects."""
        client, is_connected = self.new_client(), threading.Event()
        client.on_connect = lambda *_: is_connected.set()
        client.connect(*self.broker)
        client.loop_start()
        is_connected.wait()
        client.subscribe(inbox)
        client.publish(address, text.ljust(size, "x")).wait_for_publish()
        client.disconnect()
        client.loop_stop()

    def send_backlog(self, address, count, size):
        """Publishes readings on a new connection with a short keep-alive, waits until all are written, and disconnects."""
        client = self.new_client()
        client.connect(*self.broker, keepalive=10)
        while not client.is_connected():
            client.loop(0.2)
        for number in range(count):
            last = client.publish(address, f"<reading-{number}>".ljust(size, "x"))
        while not last.is_published():
            if code := client.loop(0.2):
                raise ConnectionError(mqtt.error_string(code))
        client.disconnect()

    def sync(self):
        _, mid = self.client.unsubscribe("sync")
        self.until(lambda: mid in self.answered)

    def subscribe(self, address, prefetch):
        _, mid = self.client.subscribe(address, self.qos)
        self.until(lambda: mid in self.answered)

    def close(self):
        self.client.disconnect()
