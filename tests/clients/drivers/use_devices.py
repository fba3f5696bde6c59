"""Many small MQTT devices in one program. They use sockets directly, because no library runs thousands cheaply."""

import asyncio
import fcntl
import socket
import ssl
import termios
import time

from driver import Driver

run = asyncio.new_event_loop().run_until_complete


def packet(kind, body):
    length = [len(body) >> shift & 0x7F | 0x80 for shift in range(0, len(body).bit_length(), 7)]
    length[-1] &= 0x7F
    return bytes([kind, *length]) + body


def text(value):
    return len(value).to_bytes(2, "big") + value.encode()


CONNECT = packet(0x10, text("MQTT") + b"\x04\x02\0\0" + text(""))


class Library(Driver):
    def connect(self, host, port, ca, _acknowledged):
        self.broker, self.tls = (host, port), ssl.create_default_context(cafile=ca) if ca else None

    def is_cut_by(self, error):
        return True

    def storm(self, count, seconds, delay, address):
        """Connects devices within some seconds. Each needs `delay` seconds until its CONNECT, and tries only once."""

        async def device(number):
            await asyncio.sleep(seconds * number / count)
            reader, writer = await asyncio.open_connection(*self.broker, ssl=self.tls)
            await asyncio.sleep(delay)
            writer.write(CONNECT + packet(0x32, text(address) + b"\0\x01" + f"<device-{number}>".encode()))
            await asyncio.wait_for(reader.readexactly(8), 20)
            return writer

        async def fleet():
            return await asyncio.gather(*map(device, range(count)), return_exceptions=True)

        self.devices = run(fleet())
        self.cut = any(isinstance(it, Exception) for it in self.devices)

    def join(self, count):
        """Connects devices, and keeps them. With TLS, mosquitto delays each CONNACK by 40 ms, so 20 connect at a time."""

        async def device():
            reader, writer = await asyncio.open_connection(*self.broker, ssl=self.tls)
            writer.write(CONNECT)
            await reader.readexactly(4)
            return reader, writer

        async def group():
            return await asyncio.gather(*(device() for _ in range(20)))

        self.devices = [it for _ in range(count // 20) for it in run(group())]

    def burst(self, count, size):
        """All devices send readings at once. Returns how many get no acknowledgement for a message after those."""
        readings = packet(0x30, text("readings") + bytes(size)) * count + packet(0x32, text("readings") + b"\0\x01")

        async def device(reader, writer):
            writer.write(readings)
            await reader.readexactly(4)

        async def fleet():
            return await asyncio.gather(*(device(*it) for it in self.devices), return_exceptions=True)

        failed = sum(isinstance(it, Exception) for it in run(fleet()))
        self.cut = failed > 0
        return failed

    def chatter(self, seconds):
        """All devices send readings at a steady pace. Returns how many have lost their connection within this time."""

        async def device(reader, writer):
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                writer.write(packet(0x32, text("readings") + b"\0\x01"))
                await reader.readexactly(4)
                await asyncio.sleep(0.02)

        async def fleet():
            return await asyncio.gather(*(device(*it) for it in self.devices), return_exceptions=True)

        return sum(isinstance(it, Exception) for it in run(fleet()))

    def log_in(self):
        device = socket.create_connection(self.broker)
        device.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.tls:
            device = self.tls.wrap_socket(device, server_hostname=self.broker[0])
        device.sendall(CONNECT)
        device.recv(4) or self.fail()
        return device

    def upload(self, count, size):
        """Logs in, and sends readings at once. Returns the seconds until the PUBACK of a message after those."""
        readings = packet(0x30, text("readings") + bytes(size)) * count + packet(0x32, text("readings") + b"\0\x01")

        with self.log_in() as device:
            began = time.monotonic()
            device.sendall(readings)
            device.recv(4) or self.fail()
            return time.monotonic() - began

    def upload_in_steps(self, address, start, size, step):
        """Logs in, and awaits TCP's acknowledgement of each step of one message. Returns the seconds until its PUBACK."""
        message = packet(0x32, text(address) + b"\0\x01" + start.encode().ljust(size, b"x"))

        with self.log_in() as device:
            began = time.monotonic()
            for at in range(0, len(message), step):
                device.sendall(message[at : at + step])
                while any(fcntl.ioctl(device, termios.TIOCOUTQ, bytes(4))):
                    time.sleep(0.0005)
            device.recv(4) or self.fail()
            return time.monotonic() - began

    def abandon(self, count):
        """Opens connections that never finish their CONNECT, like devices that have lost their signal."""
        self.abandoned = [socket.create_connection(self.broker) for _ in range(count)]
        for device in self.abandoned:
            device.sendall(CONNECT[:5])

    def subscribe_many(self, count, address, buffer):
        """Connects subscribers that set the size of their receive buffer afterwards."""
        self.sockets = [socket.create_connection(self.broker) for _ in range(count)]
        for device in self.sockets:
            device.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer)
            device.sendall(CONNECT + packet(0x82, b"\0\x01" + text(address) + b"\0"))
            device.recv(9, socket.MSG_WAITALL)

    def read_all(self, address, size, patience):
        """Reads one message on each socket in turn. Returns how many had to wait longer than `patience` seconds."""
        room, stalled = bytearray(len(packet(0x30, text(address) + bytes(size)))), 0
        for device in self.sockets:
            device.settimeout(patience)
            left = len(room)
            try:
                while left:
                    left -= device.recv_into(room, left) or self.fail()
            except TimeoutError:
                stalled += 1
        return stalled

    def fail(self):
        raise ConnectionError("the connection has ended")
