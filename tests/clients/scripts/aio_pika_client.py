"""aio-pika: see README.md."""

import asyncio
import json
import sys

import aio_pika

send, receive, queue, sizes = sys.argv[1:5]
sizes = json.loads(sizes)


async def publish(size):
    """Publishes on a connection of its own."""
    connection = await aio_pika.connect(f"amqp://{send}")
    closed = asyncio.get_running_loop().create_future()
    connection.close_callbacks.add(lambda _, error: closed.done() or closed.set_result(error))
    channel = await connection.channel()
    await channel.declare_queue(queue, durable=True)
    message = aio_pika.Message(b"x" * size)
    published = asyncio.ensure_future(channel.default_exchange.publish(message, queue))
    await asyncio.wait([published, closed], return_when=asyncio.FIRST_COMPLETED)
    if closed.done():
        published.cancel()
        return repr(closed.result())
    await connection.close()
    return repr(published.exception()) if published.exception() else None


async def main():
    sent = [await publish(size) for size in sizes]
    received = []
    connection = await aio_pika.connect(f"amqp://{receive}")
    channel = await connection.channel()
    async with (await channel.get_queue(queue)).iterator() as messages:
        async for message in messages:
            received.append(len(message.body))
            await message.ack()
            if received[-1] == sizes[-1]:
                break
    await connection.close()
    print(json.dumps({"sent": sent, "received": received}))


asyncio.run(main())
