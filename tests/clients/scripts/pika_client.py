"""pika: see README.md."""

import json
import sys

import pika

send, receive, queue, sizes = sys.argv[1:5]
sizes = json.loads(sizes)


def connect(address):
    host, port = address.split(":")
    return pika.BlockingConnection(pika.ConnectionParameters(host, int(port)))


sent, received, connection, channel = [], [], None, None
for size in sizes:
    if connection is None or connection.is_closed:
        connection = connect(send)
        channel = None
    if channel is None or channel.is_closed:
        channel = connection.channel()
        channel.queue_declare(queue, durable=True)
        channel.confirm_delivery()
    try:
        channel.basic_publish("", queue, b"x" * size)
        sent.append(None)
    except pika.exceptions.AMQPError as error:
        sent.append(repr(error))
connection.close()

connection = connect(receive)
channel = connection.channel()
channel.basic_qos(prefetch_count=2)
for method, _, body in channel.consume(queue):
    received.append(len(body))
    channel.basic_ack(method.delivery_tag)
    if len(body) == sizes[-1]:
        break
channel.cancel()
connection.close()
print(json.dumps({"sent": sent, "received": received}))
