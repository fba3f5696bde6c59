"""Records how messages begin: for each its length in four octets, and its first 512 octets.

usage: record_heads.py proton > FILE              as python-qpid-proton encodes them
       record_heads.py rabbitmq HOST PORT > FILE  as this broker sends them, published over AMQP 1.0
                                                  by proton and over AMQP 0-9-1 by pika

The tests of parsers/amqp10 read the files: parsers/testdata/amqp10/README.md.
"""

import sys

import pika
from proton import Delivery, Handler, Message, symbol
from proton.utils import BlockingConnection

QUEUE = "heads"
LONG = 300_000


def messages():
    """A message of each kind of body; the first six with all sections that proton writes."""
    for body, inferred in [
        (b"x" * LONG, True),
        ("x" * LONG, False),
        (["item"] * (LONG // 6), False),
        (["item"] * (LONG // 6), True),
        ({f"key {number}": number for number in range(LONG // 16)}, False),
        (b"x" * 9, True),
    ]:
        yield Message(
            body=body,
            inferred=inferred,
            durable=True,
            id="message 1",
            subject="head",
            content_type=symbol("text/plain"),
            annotations={symbol("x-opt-a"): "value"},
            properties={"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"},
        )
    yield Message(body=b"", inferred=True)
    yield Message(body=True)
    yield Message(body=1 << 40)


def publish(host, port):
    """Messages of pika: large, small and empty, with and without properties."""
    with pika.BlockingConnection(pika.ConnectionParameters(host, int(port))) as connection:
        channel = connection.channel()
        channel.queue_declare(QUEUE, durable=True)
        headers = {"text": "value", "number": 7, "table": {"a": [1, "b"]}}
        properties = pika.BasicProperties(
            "text/plain", "utf-8", headers, 2, 5, "1", "replies", "60000", "2", 1, "kind"
        )
        for body in [b"x" * LONG, b"x" * 9, b""]:
            channel.basic_publish("", QUEUE, body)
            channel.basic_publish("", QUEUE, body, properties)


class Raw(Handler):
    """Accepts all messages and keeps them as they were in the transfers."""

    def __init__(self):
        self.messages = []

    def on_delivery(self, event):
        delivery = event.delivery
        if delivery.readable and not delivery.partial:
            self.messages.append(event.receiver.recv(delivery.pending))
            event.receiver.advance()
            delivery.update(Delivery.ACCEPTED)
            delivery.settle()


def received(host, port):
    """The messages of both protocols, as the broker sends them."""
    publish(host, port)
    connection = BlockingConnection(f"amqp://guest:guest@{host}:{port}", timeout=30)
    address = f"/queues/{QUEUE}"
    sender = connection.create_sender(address)
    expected = 6
    for message in messages():
        sender.send(message)
        expected += 1
    handler = Raw()
    # The link has its handler for as long as there is a receiver.
    receiver = connection.create_receiver(address, handler=handler, credit=expected)
    connection.wait(lambda: len(handler.messages) == expected)
    receiver.close()
    connection.close()
    return handler.messages


if sys.argv[1] == "proton":
    recorded = [message.encode() for message in messages()]
else:
    recorded = received(*sys.argv[2:])
for message in recorded:
    sys.stdout.buffer.write(len(message).to_bytes(4, "big") + message[:512])
