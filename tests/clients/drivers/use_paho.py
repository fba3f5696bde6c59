"""paho-mqtt with MQTT 3.1.1, its default: see driver.py.

The options are `protocol`, `keepalive`, `connect_timeout`, `certfile` and `keyfile`.
"""

import threading
import time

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

    def log_in_by_turns(self, address, texts):
        """Devices with one id log in 100 ms apart and publish. Returns whether each did so before the next login."""
        devices, in_turn = [], []
        for text in texts:
            device = self.new_client(client_id=address, reconnect_on_failure=False)
            device.on_connect = lambda device, *_, text=text: device.publish(address, text)
            device.connect(*self.broker)
            devices.append(device)
            turn_end = time.monotonic() + (2 if len(devices) == len(texts) else 0.1)
            while time.monotonic() < turn_end:
                for earlier in devices:
                    earlier.loop(0)
                time.sleep(0.005)
            in_turn.append(device.is_connected() and not device.want_write())
        return in_turn

    def start_service(self, outbox, inbox):
        """Replaces the connection by one with a fixed id and a Will, subscribes, and reports that it is online."""
        old, self.client = self.client, self.new_client(client_id=outbox, reconnect_on_failure=False)
        for callback in ("on_message", "on_publish", "on_subscribe", "on_unsubscribe"):
            setattr(self.client, callback, getattr(old, callback))
        old.disconnect()
        self.answered.clear()
        self.client.will_set(outbox, "<offline>")
        self.client.connect(*self.broker)
        self.until(self.client.is_connected)
        self.subscribe(inbox, 0)
        self.publish(outbox, b"<online>")

    def send_with_echo(self, address, texts, size):
        """Publishes to a topic that it subscribes to, waits until all is written, and disconnects."""
        self.start_service(address, address)
        for text in texts:
            self.publish(address, text.encode().ljust(size, b"x"))
        # Without sizegate, the whole echo arrives meanwhile. Unread bytes would turn the close into a reset.
        end = time.monotonic() + 3
        while time.monotonic() < end:
            self.wait(0.1)
        self.close()

    def sync(self):
        _, mid = self.client.unsubscribe("sync")
        self.until(lambda: mid in self.answered)

    def subscribe(self, address, prefetch):
        _, mid = self.client.subscribe(address, self.qos)
        self.until(lambda: mid in self.answered)

    def close(self):
        self.client.disconnect()
