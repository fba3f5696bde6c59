"""aio-pika: see driver.py."""

import asyncio
import ssl

import aio_pika
from driver import Driver

run = asyncio.new_event_loop().run_until_complete


class Library(Driver):
    def connect(self, host, port, ca, acknowledged):
        async def connect():
            tls = ssl.create_default_context(cafile=ca) if ca else None
            self.connection = await aio_pika.connect(host=host, port=port, ssl=bool(ca), ssl_context=tls)
            self.channel = await self.connection.channel(publisher_confirms=acknowledged)

        run(connect())

    def is_cut_by(self, error):
        return not isinstance(error, aio_pika.exceptions.DeliveryError)

    def wait(self, seconds):
        run(asyncio.sleep(seconds / 4))
        self.cut |= self.channel.is_closed

    def publish(self, address, body):
        run(self.channel.default_exchange.publish(aio_pika.Message(body), address))

    def pipeline(self, address, messages):
        async def send(text, size):
            try:
                message = aio_pika.Message(text.encode().ljust(size, b"x"), delivery_mode=2)
                await self.channel.default_exchange.publish(message, address)
            except Exception as error:  # noqa: BLE001 - each error is something that the application sees
                self.report(error)
                return None
            return text

        async def send_all():
            return await asyncio.gather(*(send(text, size) for text, size in messages))

        return [text for text in run(send_all()) if text]

    def ack_during_send(self, address, text, size):
        async def both():
            message = aio_pika.Message(text.encode().ljust(size, b"x"))
            sending = asyncio.create_task(self.channel.default_exchange.publish(message, address))
            await asyncio.wait([sending], timeout=0.2)
            await self.unacknowledged.popleft().ack()
            await sending

        run(both())

    def sync(self):
        run(self.channel.get_exchange("amq.direct"))

    def subscribe(self, address, prefetch):
        async def take(message):
            self.unacknowledged.append(message)
            self.bodies.append(message.body)

        run(self.channel.set_qos(prefetch))
        run(run(self.channel.get_queue(address)).consume(take, no_ack=not prefetch))

    def ack(self):
        run(self.unacknowledged.popleft().ack())

    def poll(self, address):
        run(run(self.channel.get_queue(address)).get(fail=False))

    def begin(self):
        self.transaction = self.channel.transaction()
        run(self.transaction.select())

    def commit(self):
        run(self.transaction.commit())

    def close(self):
        run(self.connection.close())
