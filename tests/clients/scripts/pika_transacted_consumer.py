"""Consumes a large and then a small message in a transaction, and commits each message that it receives.

usage: pika_transacted_consumer.py HOST:PORT QUEUE PREFETCH

Prints the size of the first message that arrives, or else the reply code with which the channel is closed.
"""

import json
import sys

import pika

address, queue, prefetch = sys.argv[1:]
host, port = address.split(":")
connection = pika.BlockingConnection(pika.ConnectionParameters(host, int(port)))
sender = connection.channel()
sender.queue_declare(queue, exclusive=True)
sender.confirm_delivery()
for size in [3000, 10]:
    sender.basic_publish("", queue, b"x" * size)
consumer = connection.channel()
consumer.tx_select()
consumer.basic_qos(prefetch_count=int(prefetch))
try:
    delivery, _, body = next(consumer.consume(queue))
    consumer.basic_ack(delivery.delivery_tag)
    consumer.tx_commit()
    consumer.close()
    seen = {"size": len(body)}
except pika.exceptions.ChannelClosedByBroker as error:
    seen = {"code": error.reply_code}
print(json.dumps(seen))
connection.close()
