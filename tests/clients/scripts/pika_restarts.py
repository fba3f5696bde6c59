"""Consumes with pika and publishes to itself, once on each connection.

usage: pika_restarts.py HOST PORT

pika does not reconnect by itself: the loop is that of its documentation, with a pause.
Prints a line before it connects, and one for each message that it receives.
"""

import sys
import time

import pika


def on_message(channel, method, properties, body):
    print("works", flush=True)


print("starts", flush=True)
while True:
    try:
        connection = pika.BlockingConnection(pika.ConnectionParameters(sys.argv[1], int(sys.argv[2])))
        channel = connection.channel()
        queue = channel.queue_declare("", exclusive=True).method.queue
        channel.basic_consume(queue, on_message, auto_ack=True)
        channel.basic_publish("", queue, b"hello")
        channel.start_consuming()
    except pika.exceptions.ConnectionClosedByBroker:
        pass
    except pika.exceptions.AMQPChannelError as error:
        sys.exit(f"a channel error: {error}")
    except pika.exceptions.AMQPConnectionError:
        pass
    time.sleep(1)
