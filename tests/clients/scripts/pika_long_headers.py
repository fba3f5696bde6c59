"""Consumes a message whose headers have grown beyond the frame-max of its consumer, and prints what came.

usage: pika_long_headers.py BROKER-HOST BROKER-PORT HOST PORT

The message goes to the broker itself with headers that just fit a frame. It is dead-lettered, for which the
broker adds a header. Then it is consumed through HOST and PORT, twice, since what was not acknowledged would
come again.
"""

import json
import sys

import pika

broker, broker_port, host, port = sys.argv[1:]
DEAD, QUEUE = "long-headers-dead", "long-headers"


def connect(host, port):
    return pika.BlockingConnection(pika.ConnectionParameters(host, int(port), frame_max=8192))


publisher = connect(broker, broker_port)
channel = publisher.channel()
channel.queue_declare(QUEUE)
letters = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": QUEUE}
channel.queue_declare(DEAD, arguments=letters)
headers = {"text": "h" * 8100}
channel.basic_publish("", DEAD, b"long", pika.BasicProperties(headers=headers))
for method, _, _ in channel.consume(DEAD):
    channel.basic_reject(method.delivery_tag, requeue=False)
    break
channel.cancel()

received = []
for last in [b"first", b"second"]:
    consumer = connect(host, port)
    channel = consumer.channel()
    channel.basic_publish("", QUEUE, last)
    for method, properties, body in channel.consume(QUEUE):
        received.append([body.decode(), "x-death" in (properties.headers or {})])
        channel.basic_ack(method.delivery_tag)
        if body == last:
            break
    channel.cancel()
    consumer.close()
publisher.close()
print(json.dumps(received))
