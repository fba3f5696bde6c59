"""An MQTT device on one of a play's own hosts. Unlike a library, it starts at once, and never retries by itself."""

import dataclasses
import socket

from hosts import Host

CONNECT = b"\x10\x14\0\x04MQTT\x04\x82\0\0\0\0\0\x06device"
"""All devices have the same user, no client id and no keep-alive."""
CONNACK = b"\x20\x02\0\0"
SUBSCRIBE, SUBACK = b"\x82\x06\0\x01\0\x01t\0", b"\x90\x03\0\x01\0"
PUBLISH, PUBACK = b"\x32\x05\0\x01t\0\x01", b"\x40\x02\0\x01"
DELIVERY = b"\x30\x03\0\x01t"
PATIENCE = 15
"""The seconds for which a device waits for each answer."""


@dataclasses.dataclass(frozen=True)
class Endpoint:
    """Where the devices of a host connect: to the broker, or to sizegate."""

    host: Host
    address: str
    port: int

    def connect(self) -> socket.socket:
        """The connection stays until the play ends."""
        with self.host.entered():
            return self.host.enter_context(socket.create_connection((self.address, self.port), PATIENCE))

    def log_in(self) -> socket.socket:
        device = self.connect()
        exchange(device, CONNECT, CONNACK)
        return device

    def admits_a_device(self) -> bool:
        try:
            self.log_in()
        except OSError:
            return False
        return True

    def knock(self) -> bool:
        """Begins a login, and does not wait for its answer. Returns whether the port was open."""
        try:
            self.connect().sendall(CONNECT)
        except OSError:
            return False
        return True


def exchange(device: socket.socket, request: bytes, answer: bytes) -> None:
    device.sendall(request)
    received = b""
    while len(received) < len(answer):
        if not (part := device.recv(len(answer) - len(received))):
            raise ConnectionError("the connection has ended")
        received += part
    if received != answer:
        raise ConnectionError(f"the answer is {received!r}")
