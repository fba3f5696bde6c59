"""Commits one transaction for each list of sizes, then empties the queue with basic.get.

usage: pika_transaction.py HOST:PORT QUEUE LISTS

Prints the reply code of each transaction (null if it was committed) and the received sizes.
"""

import json
import sys

import pika

address, queue, lists = sys.argv[1:]
host, port = address.split(":")
connection = pika.BlockingConnection(pika.ConnectionParameters(host, int(port)))
getter = connection.channel()
getter.queue_declare(queue, exclusive=True)
codes, received = [], []
for sizes in json.loads(lists):
    channel = connection.channel()
    channel.tx_select()
    try:
        for size in sizes:
            channel.basic_publish("", queue, b"x" * size)
        channel.tx_commit()
        codes.append(None)
    except pika.exceptions.ChannelClosedByBroker as error:
        codes.append(error.reply_code)
while (answer := getter.basic_get(queue))[0]:
    received.append(len(answer[2]))
    getter.basic_ack(answer[0].delivery_tag)
# Closing the channel returns unacknowledged messages to the queue.
getter.close()
left = connection.channel().queue_declare(queue, passive=True).method.message_count
connection.close()
print(json.dumps({"codes": codes, "received": received, "left": left}))
