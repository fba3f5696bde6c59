"""The other party of each scenario. It always connects to the broker directly, and sees what has really arrived."""

import contextlib
import os
import queue
import re
import select
import socket
import threading
import time
from collections.abc import Iterator

import paho.mqtt.client as mqtt
import pika
from pika.adapters.blocking_connection import BlockingChannel

NOT_FOUND = 404


def label(body: bytes | str) -> str:
    """Each message of a scenario contains a label in angle brackets."""
    found = re.search(r"<([\w-]+)>", body if isinstance(body, str) else body[:200].decode("latin-1"))
    return found[1] if found else "?"


def padded(name: str, size: int) -> bytes:
    return f"<{name}>".encode().ljust(size, b"x")


class AmqpObserver:
    """Addresses are queues."""

    def __init__(self, port: int) -> None:
        self.connection = pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", port, heartbeat=0))
        self.channel: BlockingChannel = self.connection.channel()

    def create(self, address: str) -> None:
        self.channel.queue_declare(address, durable=True)

    def create_quorum_queue(self, address: str) -> None:
        self.channel.queue_declare(address, durable=True, arguments={"x-queue-type": "quorum"})

    def watch(self, address: str) -> None:
        self.create(address)

    def count(self, address: str) -> int:
        """The messages that wait in a queue."""
        return self.channel.queue_declare(address, passive=True).method.message_count

    def exists(self, address: str) -> bool:
        try:
            self.connection.channel().queue_declare(address, passive=True)
        except pika.exceptions.ChannelClosedByBroker as error:
            # Another client's exclusive queue is locked.
            return error.reply_code != NOT_FOUND
        return True

    def send(self, address: str, names: list[str], size: int) -> None:
        for name in names:
            self.channel.basic_publish("", address, padded(name, size))
        # The broker handles a channel's frames in order.
        self.channel.queue_declare(address, passive=True)

    def arrivals(self, address: str, seconds: float) -> Iterator[str]:
        """The labels of the messages at an address, until none has arrived for this long."""
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            method, _, body = self.channel.basic_get(address, auto_ack=True)
            if method:
                yield label(body)
                deadline = time.monotonic() + seconds
            else:
                self.connection.sleep(0.2)

    def close(self) -> None:
        self.connection.close()


class MqttObserver:
    """Addresses are topics. It watches one of them."""

    def __init__(self, port: int) -> None:
        self.bodies: queue.Queue[bytes] = queue.Queue()
        self.subscribed = threading.Event()
        self.client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2)
        self.client.on_message = lambda _client, _data, message: self.bodies.put(message.payload)
        self.client.on_subscribe = lambda *_: self.subscribed.set()
        # With this callback, paho leaves all writing to the thread.
        self.has_output = os.eventfd(0)
        self.client.on_socket_register_write = lambda *_: os.eventfd_write(self.has_output, 1)
        self.client.connect("127.0.0.1", port)
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()

    def serve(self) -> None:
        """paho's own loop uses select(), which fails for descriptors above 1,023."""
        poller = select.poll()
        poller.register(self.has_output, select.POLLIN)
        while connection := self.client.socket():
            poller.register(connection, select.POLLIN | select.POLLOUT * self.client.want_write())
            ready = [descriptor for descriptor, _ in poller.poll(100)]
            if self.has_output in ready:
                os.eventfd_read(self.has_output)
            if ready:
                self.client.loop_read()
                self.client.loop_write()
            self.client.loop_misc()

    def create(self, address: str) -> None:
        """A topic needs no declaration."""

    def watch(self, address: str) -> None:
        self.client.subscribe(address)
        assert self.subscribed.wait(60)

    def send(self, address: str, names: list[str], size: int) -> None:
        for name in names:
            self.client.publish(address, padded(name, size))
        # The broker handles a connection's packets in order.
        self.client.publish("sync", qos=1).wait_for_publish(60)

    def arrivals(self, _address: str, seconds: float) -> Iterator[str]:
        with contextlib.suppress(queue.Empty):
            while True:
                yield label(self.bodies.get(timeout=seconds))

    def close(self) -> None:
        self.client.disconnect()
        self.thread.join()
        os.close(self.has_output)


class StompObserver:
    """Addresses are queues of Artemis, which serves STOMP on the same port. It watches one of them."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.input = b""
        self.socket.sendall(b"CONNECT\naccept-version:1.0\n\n\0")
        assert self.frame(60).startswith(b"CONNECTED")

    def frame(self, seconds: float) -> bytes:
        """No message of a scenario contains a zero byte."""
        self.socket.settimeout(seconds)
        while b"\0" not in self.input:
            received = self.socket.recv(1 << 20)
            assert received, "Artemis has closed the observer's connection"
            self.input += received
        frame, _, self.input = self.input.partition(b"\0")
        return frame.lstrip()

    def create(self, address: str) -> None:
        """Artemis creates a queue at its first use."""

    def watch(self, address: str) -> None:
        self.socket.sendall(f"SUBSCRIBE\ndestination:{address}\nreceipt:1\n\n\0".encode())
        assert self.frame(60).startswith(b"RECEIPT")

    def send(self, address: str, names: list[str], size: int) -> None:
        for name in names:
            head = f"SEND\ndestination:{address}\ncontent-length:{size}\n\n"
            self.socket.sendall(head.encode() + padded(name, size) + b"\0")

    def arrivals(self, _address: str, seconds: float) -> Iterator[str]:
        with contextlib.suppress(TimeoutError):
            while True:
                yield label(self.frame(seconds).partition(b"\n\n")[2])

    def close(self) -> None:
        self.socket.close()
