"""Takes a job, publishes its result without confirms, and acknowledges the job.

usage: pika_worker.py HOST:PORT QUEUE SIZE

Prints the error that the worker sees, and the first message of the queue afterwards.
"""

import json
import sys

import pika

address, queue, size = sys.argv[1:]
host, port = address.split(":")
connection = pika.BlockingConnection(pika.ConnectionParameters(host, int(port)))
channel = connection.channel()
channel.queue_declare(queue, exclusive=True)
channel.basic_publish("", queue, b"job")
error = None
try:
    delivery, _, _ = next(channel.consume(queue))
    channel.basic_publish("", "results", b"x" * int(size))
    channel.basic_ack(delivery.delivery_tag)
    channel.basic_qos()
    channel.cancel()
    channel.basic_publish("", queue, b"the job is lost")
except pika.exceptions.ChannelClosedByBroker as closed:
    error = closed.reply_text
_, _, left = next(connection.channel().consume(queue))
connection.close()
print(json.dumps({"error": error, "left": left.decode()}))
