"""Plays one conversation through sizegate, and measures the messages that arrive.

Each play has an address of its own, and a second client that is connected directly to the broker. That client
subscribes to the address. But if the conversation is a receiver's, the direct client publishes oversized messages.
"""

import contextlib
import dataclasses
import itertools
import socket
import time
from collections.abc import Callable
from random import Random
from typing import Self

from amqp10 import Amqp10
from brokers import HIGHER_RULE, LOWER_RULE, Service
from damage import Damage
from nesting import Nesting
from protocol import ADDED_BY_BROKERS, FEED, FITTING, LIMIT, MARKER, OVERSIZED, QUEUE, Arrival, Protocol, filler
from sequences import sequence
from wire import Frame, encode, encode_frames

DEADLINE = 30.0
"""The seconds within which a broker that has seen no damage must answer."""
STALL = 3.0
"""After damage, a broker is restarted if it does not answer the direct client within so many seconds."""
PATIENCE = 0.3
"""The seconds to wait in a damaged conversation, where no answer may ever come. Too short a wait fails no test."""
LAST_WORDS = {"close", "end", "connection.close", "channel.close"}
"""After these frames of a broker, an awaited answer is unlikely."""
FED = b"f"
"""Fills the messages for a receiver. It may also get larger ones of its own from the roomy address."""
PERIOD = 6
"""In AMQP 1.0, two of so many seeds get their damage from nesting.py, and one from sequences.py. In each protocol, every
third of these periods is played under the lower rule."""
addresses = itertools.count()


class DroppedError(Exception):
    """The broker has closed the direct client's connection, so the play has no verdict."""


class StalledError(Exception):
    """The broker has not answered the direct client, so the play has no verdict."""


class Client:
    """A connection that remembers the messages that it has received."""

    def __init__(self, port: int, protocol: Protocol, deadline: float) -> None:
        self.protocol, self.deadline = protocol, deadline
        self.socket = socket.create_connection(("127.0.0.1", port), DEADLINE)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.received = bytearray()
        self.messages: list[bytes] = []
        self.is_closed = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.socket.close()

    def send(self, sent: bytes) -> None:
        # After a failure, earlier frames of the broker can still be read.
        with contextlib.suppress(OSError):
            self.socket.sendall(sent)

    def wait_for(self, is_awaited: Callable[[Arrival], bool], seconds: float) -> Arrival | None:
        deadline = time.monotonic() + seconds
        while True:
            while arrival := self.protocol.read(self.received):
                if arrival.message is not None:
                    self.messages.append(arrival.message)
                if is_awaited(arrival):
                    return arrival
            if self.is_closed:
                return None

            self.socket.settimeout(max(0.001, deadline - time.monotonic()))
            try:
                more = self.socket.recv(1 << 16)
            except TimeoutError:
                return None
            except OSError:
                more = b""
            self.received += more
            self.is_closed = not more

    def converse(self, frames: list[Frame]) -> None:
        """Sends undamaged frames, and insists on their answers."""
        for frame in frames:
            self.send(encode(frame.parts))
            if frame.answer:
                self.insist_on(lambda it, answer=frame.answer: it.name == answer, frame.answer)

    def insist_on(self, is_awaited: Callable[[Arrival], bool], name: str) -> None:
        arrival = self.wait_for(lambda it: is_awaited(it) or it.name in LAST_WORDS, self.deadline)
        if not arrival or not is_awaited(arrival):
            raise (DroppedError if arrival or self.is_closed else StalledError)(f"no {name} has arrived")


def has_marker(arrival: Arrival) -> bool:
    return MARKER in (arrival.message or b"")


@dataclasses.dataclass
class Play:
    """A conversation for one address. It can be run once."""

    service: Service
    address: bytes
    frames: list[Frame]
    damage: list[str]
    offset: int = HIGHER_RULE
    """Chooses the sizegate. With 0, sizegate is left out."""

    @classmethod
    def of_seed(cls, service: Service, seed: int) -> Self:
        random, address = Random(seed), new_address()
        protocol = service.protocol(address)
        offset = LOWER_RULE if seed // PERIOD % 3 == 2 else HIGHER_RULE
        if isinstance(protocol, Amqp10) and seed % PERIOD in (0, 3):
            nesting = Nesting(random, protocol)
            return cls(service, address, nesting.frames, nesting.apply(), offset)
        if isinstance(protocol, Amqp10) and seed % PERIOD == 1:
            return cls(service, address, *sequence(random, protocol), offset)

        frames = protocol.receiver(random) if random.random() < 0.15 else protocol.sender(random)
        return cls(service, address, frames, Damage(random, protocol, frames).apply(), offset)

    def run(self) -> list[int]:
        """Returns the sizes of the messages that have arrived."""
        is_receiver = any(frame.name == FEED for frame in self.frames)
        deadline = STALL if self.damage else DEADLINE
        with Client(self.service.port, self.service.protocol(self.address), deadline) as direct:
            direct.converse(direct.protocol.set_up() + ([] if is_receiver else direct.protocol.subscribe()))
            with Client(self.service.port + self.offset, self.service.protocol(self.address), deadline) as client:
                self.talk(client, direct)

            if not is_receiver:
                # The marker can overtake a message. That must not fail the proof of liveness.
                if not self.damage:
                    direct.insist_on(lambda it: it.message is not None, "undamaged message")
                direct.send(encode_frames(direct.protocol.message(MARKER)))
                try:
                    direct.insist_on(has_marker, "marker")
                except (DroppedError, StalledError):
                    if not oversized(list(map(len, direct.messages))):
                        raise
            direct.send(encode_frames(direct.protocol.clean_up()))
        fed = [message for message in client.messages if FED * FITTING in message]
        return [len(message) for message in direct.messages + fed if MARKER not in message]

    def talk(self, client: Client, direct: Client) -> None:
        patience = PATIENCE if self.damage else DEADLINE
        # Frames that need no answer are sent together, because some brokers misread only what is in their buffer.
        unsent = b""
        for frame in self.frames:
            unsent += encode(frame.parts)
            if not frame.answer and frame.name != FEED:
                continue
            client.send(unsent)
            unsent = b""

            if frame.name == FEED:
                for payload in FED * FITTING, FED * OVERSIZED, FED * OVERSIZED, MARKER:
                    direct.converse(direct.protocol.message(payload))
                client.wait_for(has_marker, patience)
            elif not client.wait_for(lambda it, answer=frame.answer: it.name in {answer, *LAST_WORDS}, patience):
                # A peer that has missed one answer will probably miss more.
                patience /= 2

        # When the broker closes the connection, it has processed all that it ever will.
        client.send(unsent)
        with contextlib.suppress(OSError):
            client.socket.shutdown(socket.SHUT_WR)
        client.wait_for(lambda _: False, PATIENCE)


def new_address() -> bytes:
    """All addresses have the same length, so that a seed always has the same lengths."""
    return QUEUE + b"%07d" % next(addresses)


def oversized(sizes: list[int]) -> list[int]:
    return [size for size in sizes if size > LIMIT + ADDED_BY_BROKERS]


def prove_liveness(service: Service) -> None:
    """Shows that a fitting message passes sizegate in each direction, and that an oversized one would be noticed."""
    for offset, size in (HIGHER_RULE, FITTING), (LOWER_RULE, FITTING), (0, OVERSIZED):
        protocol = service.protocol(new_address())
        frames = [*protocol.greeting(), *protocol.message(filler(size)), *protocol.goodbye()]
        sizes = Play(service, protocol.address, frames, [], offset).run()
        assert len(sizes) == 1 and sizes[0] > size, f"{service.name}: {size} bytes were sent, and {sizes} arrived"

    protocol = service.protocol(new_address())
    frames = [*protocol.greeting(), *protocol.subscribe(), Frame(FEED, []), *protocol.goodbye()]
    sizes = Play(service, protocol.address, frames, []).run()
    assert len(sizes) == 1 and sizes[0] > FITTING, f"{service.name}: a receiver got {sizes}"
