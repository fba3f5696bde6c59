"""What the test needs to know of a protocol, and the limits and addresses that all protocols share."""

import abc
import dataclasses
from random import Random

from wire import Field, Frame

LIMIT = 2_000
"""The limit for sending and for receiving."""
ADDED_BY_BROKERS = 300
"""A subscriber measures whole messages, which include the headers that a broker adds."""
FITTING, OVERSIZED = 1_500, 3_000
"""The sizes of payloads. Two fitting ones together exceed the limit too."""
ROOMY = b"roomy"
"""How the addresses with a higher limit begin."""
QUEUE = b"q"
"""How the address of a subscriber begins."""
MARKER = b"<marker>"
"""The payload of a message that is sent directly to the broker, behind all others."""
FEED = "(the broker gets messages for this client)"
"""The name of an empty frame, at which the test publishes directly to the broker."""


@dataclasses.dataclass(frozen=True)
class Arrival:
    """A frame from the broker."""

    name: str
    message: bytes | None = None
    """The message that this frame completes, with its properties."""


class Protocol(abc.ABC):
    """Builds the frames for one address, and reads the broker's frames on one connection."""

    def __init__(self, address: bytes) -> None:
        self.address = address
        self.roomy = ROOMY + address

    @abc.abstractmethod
    def sender(self, random: Random) -> list[Frame]:
        """A valid conversation that publishes messages, of which some may be oversized."""

    @abc.abstractmethod
    def receiver(self, random: Random) -> list[Frame]:
        """A valid conversation that subscribes to the address, and then has a FEED."""

    @abc.abstractmethod
    def message(self, payload: bytes) -> list[Frame]:
        """A message to the address. It is valid behind the greeting."""

    @abc.abstractmethod
    def greeting(self) -> list[Frame]:
        """The frames before the first message."""

    @abc.abstractmethod
    def goodbye(self) -> list[Frame]:
        """The frames that end a conversation. Their answers show that the broker has processed all messages."""

    @abc.abstractmethod
    def subscribe(self) -> list[Frame]:
        """The frames that subscribe to the address."""

    def set_up(self) -> list[Frame]:
        """How the direct client begins."""
        return self.greeting()

    def clean_up(self) -> list[Frame]:
        """How the direct client removes its queue."""
        return []

    @abc.abstractmethod
    def read(self, received: bytearray) -> Arrival | None:
        """Removes the first frame from these bytes, if it is complete."""

    def address_field(self, address: bytes) -> Field:
        return Field("address", address, [self.address, self.roomy, b""])


def payload_field(payload: bytes) -> Field:
    return Field("payload", payload, [b"", filler(FITTING), filler(OVERSIZED)])


def filler(size: int) -> bytes:
    return b"x" * size


def any_payload(random: Random) -> bytes:
    return filler(random.choice([10, FITTING, FITTING, FITTING, OVERSIZED]))


def interleave(random: Random, strands: list[list[Frame]]) -> list[Frame]:
    """Merges lists of frames, and keeps the order within each."""
    turns = [iter(strand) for strand in strands]
    order = [turn for turn, strand in zip(turns, strands, strict=True) for _ in strand]
    random.shuffle(order)
    return [next(turn) for turn in order]
