"""Consumes with aio-pika and publishes to itself, once on each connection.

usage: aio_pika_restarts.py HOST PORT

Prints a line before it connects, and one for each message that it receives.
"""

import asyncio
import sys

import aio_pika


async def main():
    print("starts", flush=True)
    connection = await aio_pika.connect_robust(host=sys.argv[1], port=int(sys.argv[2]))
    channel = await connection.channel()
    queue = await channel.declare_queue(exclusive=True)

    async def publish(*_):
        await channel.default_exchange.publish(aio_pika.Message(b"hello"), queue.name)

    await queue.consume(lambda _: print("works", flush=True), no_ack=True)
    await publish()
    connection.reconnect_callbacks.add(publish)
    await asyncio.Future()


asyncio.run(main())
