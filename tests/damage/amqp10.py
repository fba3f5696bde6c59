"""Valid conversations in AMQP 1.0."""

import dataclasses
import itertools
from collections.abc import Sequence
from random import Random

from protocol import FEED, FITTING, OVERSIZED, Arrival, Protocol, filler, interleave, payload_field
from wire import Block, Field, Frame, Part, number, walk

CODES = {
    "open": 0x10,
    "begin": 0x11,
    "attach": 0x12,
    "flow": 0x13,
    "transfer": 0x14,
    "disposition": 0x15,
    "detach": 0x16,
    "end": 0x17,
    "close": 0x18,
    "sasl-mechanisms": 0x40,
    "sasl-init": 0x41,
    "sasl-outcome": 0x44,
}
NAMES = {code: name for name, code in CODES.items()}
ACCEPTED, SOURCE, TARGET, COORDINATOR, DECLARE = 0x24, 0x28, 0x29, 0x30, 0x31
HEADER, DELIVERY_ANNOTATIONS, MESSAGE_ANNOTATIONS, PROPERTIES, DATA, VALUE = 0x70, 0x71, 0x72, 0x73, 0x75, 0x77
LIST, MAP = 0xD0, 0xD1
NULL, TRUE, FALSE = b"\x40", b"\x41", b"\x42"
EXEMPT = [b"$cbs", b"$management", b"/management", b"activemq.management"]
"""The addresses of management requests, which may exceed the limit."""
SPECIAL_LINKS = ["oversized", "reattached", "roomy", "exempt", "coordinator", "anonymous"]
WINDOW = 1_000


@dataclasses.dataclass(eq=False, kw_only=True)
class Described(Block):
    """A list or a map behind a descriptor. Its first part is the count."""

    code: int


class Amqp10(Protocol):
    """The broker creates a queue at the first use of its address."""

    mechanism, response, prefix = b"ANONYMOUS", b"", b""

    def __init__(self, address: bytes) -> None:
        super().__init__(address)
        self.container = b"client "
        self.delivery_ids = itertools.count()
        self.deliveries: dict[tuple[bytes, int], bytes] = {}
        """The unfinished deliveries from the broker, by channel and handle."""

    def sender(self, random: Random) -> list[Frame]:
        # Most links are plain, because each refusal or special link may end the conversation early.
        kinds = ["plain"] * random.randint(1, 3)
        kinds.insert(random.randint(0, len(kinds)), random.choice(["plain", "plain", *SPECIAL_LINKS]))
        strands = [self.link(random, kind, 0, handle) for handle, kind in enumerate(kinds, 1)]
        if random.random() < 0.15:
            strands.append([begin(1), *self.link(random, "plain", 1, 0), performative("end", 1, [], "end")])

        in_turn = list(itertools.chain(*strands))
        in_step = [frame for step in itertools.zip_longest(*strands) for frame in step if frame]
        frames = self.greeting() + random.choice([in_turn, in_step, interleave(random, strands)])

        # These messages can become the payload of a hidden transfer.
        for _ in range(2):
            frames += self.message(filler(FITTING))
        return number_deliveries(frames) + self.goodbye()

    def receiver(self, random: Random) -> list[Frame]:
        other = random.choice([self.prefix + self.roomy, *EXEMPT])
        strands = [self.consumer(1, self.prefix + self.address), self.consumer(2, other)]
        if random.random() < 0.3:
            strands[1].append(detach(0, 2, closed=random.random() < 0.5))
        accept = performative("disposition", 0, [TRUE, uint("delivery-id", 0), NULL, TRUE, described(ACCEPTED, [])])
        return [*self.greeting(), *interleave(random, strands), Frame(FEED, []), accept, *self.goodbye()]

    def message(self, payload: bytes) -> list[Frame]:
        frame = transfer(0, 0, next(self.delivery_ids), [data(payload)], more=False)
        # Artemis stores a message in another thread, so only the outcome shows that it is in its queue.
        frame.answer = "disposition"
        return [frame]

    def greeting(self) -> list[Frame]:
        init = [variable("mechanism", 0xA3, self.mechanism), variable("response", 0xA0, self.response)]
        return [
            Frame("SASL header", [b"AMQP\x03\x01\x00\x00"], "sasl-mechanisms"),
            performative("sasl-init", 0, init, "sasl-outcome"),
            Frame("protocol header", [b"AMQP\x00\x01\x00\x00"]),
            performative(
                "open",
                0,
                [string(self.container + self.address), string(b"localhost"), uint("frame size", 65_536)],
                "open",
            ),
            begin(0),
            self.attach_sender(0, 0, b"first", self.terminus(TARGET, self.prefix + self.address)),
        ]

    def set_up(self) -> list[Frame]:
        self.container = b"direct "
        return self.greeting()

    def goodbye(self) -> list[Frame]:
        return [detach(0, 0, closed=True), performative("end", 0, [], "end"), performative("close", 0, [], "close")]

    def subscribe(self) -> list[Frame]:
        return self.consumer(1, self.prefix + self.address)

    def read(self, received: bytearray) -> Arrival | None:
        end = 8 if received.startswith(b"AMQP") else max(8, int.from_bytes(received[:4]))
        if len(received) < end:
            return None
        channel, body = bytes(received[6:8]), bytes(received[4 * received[4] : end] if end > 8 else b"")
        del received[:end]

        name = NAMES.get(body[2], "other") if body else "other"
        if name != "transfer":
            return Arrival(name)
        fields, payload = split_list(body[3:])
        handle, more, aborted = (fields[at] if at < len(fields) else NULL for at in (0, 5, 9))
        link = channel, int.from_bytes(handle[1:])
        message = self.deliveries.pop(link, b"") + payload
        if is_true(aborted):
            return Arrival(name)
        if is_true(more):
            self.deliveries[link] = message
            return Arrival(name)
        return Arrival(name, message)

    def link(self, random: Random, kind: str, channel: int, handle: int) -> list[Frame]:
        """A link with a delivery or two."""
        queue, roomy = self.prefix + self.address, self.prefix + self.roomy
        target = {"roomy": roomy, "exempt": random.choice(EXEMPT), "anonymous": None}.get(kind, queue)

        def attach(name: bytes) -> Frame:
            terminus = described(COORDINATOR, []) if kind == "coordinator" else self.terminus(TARGET, target)
            return self.attach_sender(channel, handle, b"%s %d %d" % (name, channel, handle), terminus)

        def delivery() -> list[Frame]:
            if kind == "coordinator":
                return [transfer(channel, handle, next(self.delivery_ids), large_declaration(), more=False)]
            to = random.choice([queue, roomy]) if kind == "anonymous" or random.random() < 0.2 else None
            size = FITTING if kind in ("plain", "reattached") else OVERSIZED
            return self.delivery(random, channel, handle, to, filler(size))

        frames = [attach(b"link"), *delivery()]
        if kind == "reattached":
            # The detach takes the place of the delivery's last frame.
            frames[-1:] = [detach(channel, handle, closed=random.random() < 0.5), attach(b"again"), *delivery()]
        return frames + (delivery() if random.random() < 0.3 else [])

    def delivery(self, random: Random, channel: int, handle: int, to: bytes | None, payload: bytes) -> list[Frame]:
        """The delivery-id is preliminary."""
        head = [described(PROPERTIES, [NULL, NULL, self.address_string(to)])] if to else []
        delivery_id = next(self.delivery_ids)
        if random.random() < 0.2:
            return [transfer(channel, handle, delivery_id, [*head, data(payload)], more=False)]

        # With a section in each frame, the first frame does not reveal the size.
        pieces = [payload[at : at + FITTING] for at in range(0, len(payload), FITTING)] + [b"end"]
        repeated_id = random.choice([delivery_id, delivery_id, None])
        frames = [transfer(channel, handle, delivery_id, [*head, data(pieces[0])], more=True)]
        for at, piece in enumerate(pieces[1:], 2):
            frames.append(transfer(channel, handle, repeated_id, [data(piece)], more=at < len(pieces)))
        return frames

    def attach_sender(self, channel: int, handle: int, name: bytes, target: Part) -> Frame:
        modes = [Field("settle mode", b"\x50\x02", [b"\x50\x00", b"\x50\x01"]), NULL]
        ends = [described(SOURCE, []), target, NULL, NULL, uint("delivery-count", 0)]
        fields = [link_name(name), uint("handle", handle), flag("role", FALSE), *modes, *ends]
        return performative("attach", channel, fields, "flow")

    def consumer(self, handle: int, address: bytes) -> list[Frame]:
        ends = [self.terminus(SOURCE, address), described(TARGET, [])]
        attach = [link_name(b"consumer %d" % handle), uint("handle", handle), flag("role", TRUE), NULL, NULL, *ends]
        session = [uint("next-id", 0), uint("window", WINDOW), uint("next-id", 0), uint("window", WINDOW)]
        flow = [*session, uint("handle", handle), uint("delivery-count", 0), uint("credit", WINDOW)]
        return [performative("attach", 0, attach, "attach"), performative("flow", 0, flow)]

    def terminus(self, code: int, address: bytes | None) -> Block:
        return described(code, [self.address_string(address) if address else NULL])

    def address_string(self, address: bytes) -> Block:
        return string(Field("address", address, [self.prefix + self.address, self.prefix + self.roomy, b"", *EXEMPT]))


class RabbitAmqp10(Amqp10):
    """For RabbitMQ 3 and 4, which declare a queue at the first use of an address with this prefix."""

    mechanism, response, prefix = b"PLAIN", b"\0guest\0guest", b"/queue/"


def number_deliveries(frames: list[Frame]) -> list[Frame]:
    """Numbers the deliveries of each session in the order of their first frames (AMQP 1.0 §2.6.12)."""
    sessions: dict[bytes, dict[bytes, int]] = {}
    for frame in frames:
        fields = {part.role: part for part in walk(frame.parts) if isinstance(part, Field)}
        if delivery_id := fields.get("delivery-id"):
            ids = sessions.setdefault(fields["channel"].value, {})
            delivery_id.value = b"\x70" + number(ids.setdefault(delivery_id.value, len(ids)), 4)
    return frames


def begin(channel: int) -> Frame:
    fields = [NULL, uint("next-id", 0), uint("window", WINDOW), uint("window", WINDOW)]
    return performative("begin", channel, fields, "begin")


def detach(channel: int, handle: int, *, closed: bool) -> Frame:
    return performative(
        "detach", channel, [uint("handle", handle), flag("closed", TRUE if closed else FALSE)], "detach"
    )


def transfer(channel: int, handle: int, delivery_id: int | None, sections: list[Part], *, more: bool) -> Frame:
    identity: list[Part] = [NULL, NULL, NULL]
    if delivery_id is not None:
        tag = variable("tag", 0xA0, Field("delivery-tag", number(delivery_id, 2), [b""]))
        identity = [uint("delivery-id", delivery_id), tag, uint("message-format", 0)]
    # A delivery is never settled, because Artemis can spin if a sender settles an incomplete one.
    flags = [FALSE, flag("more", TRUE if more else FALSE), NULL, NULL, flag("resume", FALSE), flag("aborted", FALSE)]
    return performative("transfer", channel, [uint("handle", handle), *identity, *flags], payload=sections)


def performative(
    name: str, channel: int, fields: list[Part], answer: str | None = None, payload: Sequence[Part] = ()
) -> Frame:
    offset = Field("data offset", b"\x02", [b"\x00", b"\x01", b"\x03", b"\xff"])
    kind = Field("frame type", bytes([name.startswith("sasl")]), [b"\x00", b"\x01", b"\x02"])
    channel_field = Field("channel", number(channel, 2), [number(other, 2) for other in (0, 1, 256, 0xFFFF)])
    parts = [offset, kind, channel_field, described(CODES[name], fields), *payload]
    return Frame(name, [Block("frame", lambda length: number(length + 4, 4), parts)], answer)


def described(code: int, fields: list[Part], constructor: int = LIST) -> Described:
    count = Field("count", number(len(fields), 4), [number(len(fields) + step, 4) for step in (-5, -2, -1, 1, 2)])
    head = bytes([0, 0x53, code, constructor])
    return Described("list", lambda length: head + number(length, 4), [count, *fields], code=code)


def data(payload: bytes) -> Block:
    return Block("data", lambda length: bytes([0, 0x53, DATA, 0xB0]) + number(length, 4), [payload_field(payload)])


def large_declaration() -> list[Part]:
    """Declares a transaction, with a message-id that exceeds the limit."""
    message_id = Block("binary", lambda length: b"\xb0" + number(length, 4), [payload_field(filler(OVERSIZED))])
    return [described(PROPERTIES, [message_id]), bytes([0, 0x53, VALUE]), described(DECLARE, [])]


def variable(name: str, constructor: int, content: Part) -> Block:
    return Block(name, lambda length: bytes([constructor]) + number(length, 1), [content])


def string(text: Part) -> Block:
    return variable("string", 0xA1, text)


def link_name(name: bytes) -> Block:
    return string(Field("link name", name, [b"", b"FIRST", b"first\0"]))


def uint(role: str, value: int) -> Field:
    others = [b"\x70" + number(other, 4) for other in (0, 1, value + 1, value + 2**16, value + 2**31, -1)]
    return Field(role, b"\x70" + number(value, 4), [*others, b"\x52" + number(value, 1), NULL])


def flag(role: str, value: bytes) -> Field:
    return Field(role, value, [TRUE, FALSE, NULL, b"\x56\x00", b"\x56\x01", b"\x56\x02"])


def is_true(value: bytes) -> bool:
    return value in (TRUE, b"\x56\x01")


def split_list(encoded: bytes) -> tuple[list[bytes], bytes]:
    """The items of the list at the start of these bytes, and the bytes behind it."""
    end, width = value_size(encoded), 1 if encoded[0] == 0xC0 else 4
    items, rest = [], encoded[1 + 2 * width : end]
    while rest:
        size = value_size(rest)
        items.append(rest[:size])
        rest = rest[size:]
    return items, encoded[end:]


def value_size(encoded: bytes) -> int:
    """The upper four bits of a constructor give the width of a value, or of its length (AMQP 1.0 §1.2)."""
    if encoded[0] == 0:
        descriptor = 1 + value_size(encoded[1:])
        return descriptor + value_size(encoded[descriptor:])
    category = encoded[0] >> 4
    if category < 0xA:
        return 1 + [0, 1, 2, 4, 8, 16][category - 4]
    width = 4 if category % 2 else 1
    return 1 + width + int.from_bytes(encoded[1 : 1 + width])
