"""Publishes messages to a new stream with pika, consumes them, and prints the sizes that came.

usage: pika_stream.py HOST:PORT SIZES
"""

import json
import sys

import pika

host, port = sys.argv[1].split(":")
sizes = json.loads(sys.argv[2])
channel = pika.BlockingConnection(pika.ConnectionParameters(host, int(port))).channel()
channel.queue_declare("stream", durable=True, arguments={"x-queue-type": "stream"})
for size in sizes:
    channel.basic_publish("", "stream", b"x" * size)
channel.basic_qos(prefetch_count=1)
received = []
for method, _, body in channel.consume("stream", arguments={"x-stream-offset": "first"}):
    received.append(len(body))
    channel.basic_ack(method.delivery_tag)
    if len(body) == sizes[-1]:
        break
print(json.dumps(received))
