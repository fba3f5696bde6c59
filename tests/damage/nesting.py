"""Damage for AMQP 1.0 that puts values and sections where they do not belong. Each size stays right.

Such damage needs a certain place in a certain frame, which damage.py would rarely hit. So the conversation has only
one further link, with one oversized message. What is hidden is a copy of the rest of the frame, with other addresses.
A broker that loses its place there still reads a valid frame, but another one than sizegate.
"""

import copy
from random import Random

from amqp10 import (
    CODES,
    DELIVERY_ANNOTATIONS,
    EXEMPT,
    HEADER,
    MAP,
    MESSAGE_ANNOTATIONS,
    NULL,
    PROPERTIES,
    SOURCE,
    TARGET,
    TRUE,
    Amqp10,
    Described,
    data,
    described,
    transfer,
)
from covers import KEY, any_cover, compound
from protocol import FITTING, OVERSIZED, filler
from wire import Block, Field, Frame, Part, encode, number, walk

ATTACH, TRANSFER = CODES["attach"], CODES["transfer"]
LISTS = {
    ATTACH: ("attach", 14, []),
    TRANSFER: ("transfer", 11, [7]),
    SOURCE: ("source", 11, [5, 7, 8, 8]),
    TARGET: ("target", 7, [5]),
    HEADER: ("header", 5, []),
    DELIVERY_ANNOTATIONS: ("delivery-annotations", 2, [1]),
    MESSAGE_ANNOTATIONS: ("message-annotations", 2, [1]),
    PROPERTIES: ("properties", 13, [0]),
}
"""The name, the number of fields, and the fields that may hold a compound value. Annotations have one pair here."""
MAPS = {(SOURCE, 5), (SOURCE, 7), (TARGET, 5), (ATTACH, 7), (ATTACH, 13)}
"""The fields that must be maps."""
SECTIONS = [HEADER, DELIVERY_ANNOTATIONS, MESSAGE_ANNOTATIONS, PROPERTIES]
MAX_CUT = 80
"""About the size of the sections in front of a body."""


class Nesting:
    """Builds one conversation, and damages one list in it. In a transfer, it damages that list in each frame."""

    def __init__(self, random: Random, protocol: Amqp10) -> None:
        self.random, self.protocol = random, protocol
        self.queue, self.roomy = protocol.prefix + protocol.address, protocol.prefix + protocol.roomy
        weights = {TRANSFER: 7, SOURCE: 6, TARGET: 2, ATTACH: 1} | dict.fromkeys(SECTIONS, 2)
        self.code = random.choices(list(weights), list(weights.values()))[0]
        """The descriptor of the list to damage."""
        self.name, self.width, self.open_fields = LISTS[self.code]
        self.link = self.oversized_link()
        self.frames = protocol.greeting() + self.link + protocol.goodbye()

    def apply(self) -> list[str]:
        weights = {self.covered: 10 if self.open_fields else 1, self.uncounted: 1, self.surplus_fields: 1}
        if self.code == TARGET:
            weights[self.surplus_fields] = 10
        if self.code in SECTIONS:
            weights |= {self.uncounted: 3, self.doubled: 10 if self.code == PROPERTIES else 1}
        damage = [self.random.choices(list(weights), list(weights.values()))[0]()]
        if self.code in SECTIONS and self.random.random() < 0.4:
            damage.append(self.split())
        return damage

    def covered(self) -> str:
        """Puts the rest of the frame into a value, and that value into a field."""
        is_anywhere = not self.open_fields or self.random.random() < 0.1
        at = self.random.randrange(self.width) if is_anywhere else self.random.choice(self.open_fields)
        name, cover = any_cover(self.random)
        is_last, payload = self.random.random() < 0.7, self.any_payload_fate()

        places = self.places()
        for body, host in places:
            fields = padded(host.parts[1:], at + 1)
            set_fields(host, fields[: at + 1] if is_last and self.code != PROPERTIES else fields)
            value = cover(self.hide(body, host, host.parts[at + 2 :], payload))
            host.parts[at + 1] = compound(MAP, [KEY, value]) if (self.code, at) in MAPS else value
        return f"field {at} of {len(places)} {self.name} is {name}, with the rest of its frame; the payload {payload}"

    def uncounted(self) -> str:
        """Puts the rest of the frame behind the fields of a list. The size includes it, but the count does not."""
        payload = self.any_payload_fate()
        for body, host in self.places():
            host.parts += self.hide(body, host, [], payload)
        return f"the size of the {self.name} covers the rest of its frame; the payload {payload}"

    def surplus_fields(self) -> str:
        """A broker may ignore all fields of a list that has more than it knows."""
        count = self.width + self.random.choice([0, 1, 1, 2, 10])
        for _, host in self.places():
            set_fields(host, padded(host.parts[1:], count))
        return f"the {self.name} has {count} fields"

    def doubled(self) -> str:
        """Repeats a section with other addresses, in front of any section or behind the last."""
        body, host = self.places()[0]
        first, behind = payload_start(body), body.parts.index(host) + 1
        at = self.random.choice([behind, self.random.randint(first, len(body.parts))])
        body.parts.insert(at, self.readdressed(host))
        return f"a second {self.name} is section {at - first}"

    def split(self) -> str:
        """Moves the start of the message to a frame of its own, so that the damage may come only in a later one."""
        frame = self.link[1]
        body = frame.body()
        assert body
        first = payload_start(body)
        payload = encode(body.parts[first:])
        boundary = len(encode(body.parts[first : self.random.randint(first + 1, len(body.parts))]))
        cut = self.random.choice([boundary, boundary, self.random.randint(1, MAX_CUT)])

        body.parts[first:] = [payload[cut:]]
        self.frames.insert(self.frames.index(frame), transfer(0, 1, 0, [payload[:cut]], more=True))
        return f"the first transfer ends after {cut} bytes"

    def any_payload_fate(self) -> str:
        if self.code == TRANSFER:
            return self.random.choice(["moves", "moves", "moves", "is copied"])
        return self.random.choice(["moves", "is copied", "stays"]) if self.code in SECTIONS else "stays"

    def hide(self, body: Block, host: Described, later_fields: list[Part], payload: str) -> list[bytes]:
        """The values that a reader expects behind a place in the host, with other addresses."""
        rest = later_fields + values_behind(body, host)
        if payload == "stays":
            rest = [part for part in rest if not is_data(part)]
        if payload == "moves":
            body.parts = [part for part in body.parts if part not in rest or not self.is_payload(part)]
        return [self.readdressed(part) for part in rest]

    def is_payload(self, part: Part) -> bool:
        """If a section is damaged, the other sections in front of the body stay, so that sizegate finds a `to`."""
        return is_data(part) or (self.code == TRANSFER and isinstance(part, Described))

    def readdressed(self, part: Part) -> bytes:
        """Encodes a part with the queue in place of a higher limit's address, and the reverse."""
        parts = [copy.deepcopy(part)]
        for field in walk(parts):
            if isinstance(field, Field) and field.role == "address":
                field.value = self.roomy if field.value == self.queue else self.queue
        return encode(parts)

    def places(self) -> list[tuple[Block, Described]]:
        """Each list to damage, with the body of its frame."""
        bodies = [body for frame in self.link if (body := frame.body())]
        lists = [(body, part) for body in bodies for part in walk(body.parts) if isinstance(part, Described)]
        return [(body, part) for body, part in lists if part.code == self.code]

    def oversized_link(self) -> list[Frame]:
        """A valid link, whose addresses give the damage a chance. Its message may be refused."""
        random, protocol, queue, roomy = self.random, self.protocol, self.queue, self.roomy
        if self.code == TRANSFER:
            target, to = random.choice([(queue, None), (queue, None), (queue, None), (None, queue)])
        elif self.code in SECTIONS:
            target, to = random.choice([None] * 7 + [roomy]), random.choice([roomy, roomy, roomy, queue])
        else:
            target, to = random.choice([roomy, roomy, roomy, random.choice(EXEMPT)]), random.choice([queue, queue, None])

        sections = {
            HEADER: described(HEADER, [TRUE]),
            DELIVERY_ANNOTATIONS: described(DELIVERY_ANNOTATIONS, [KEY, TRUE], MAP),
            MESSAGE_ANNOTATIONS: described(MESSAGE_ANNOTATIONS, [KEY, TRUE], MAP),
        }
        head: list[Part] = [it for code, it in sections.items() if code == self.code or random.random() < 0.2]
        if to:
            head.append(described(PROPERTIES, [NULL, NULL, protocol.address_string(to)]))

        # With two frames, each holds less than the limit.
        sizes = random.choice([[OVERSIZED], [FITTING, FITTING]])
        frames = [protocol.attach_sender(0, 1, b"link", protocol.terminus(TARGET, target))]
        for at, size in enumerate(sizes, 1):
            payload = [*(head if at == 1 else []), data(filler(size))]
            frames.append(transfer(0, 1, 0, payload, more=at < len(sizes)))
        frames[-1].answer = "disposition"
        return frames


def values_behind(outer: Block, wanted: Block) -> list[Part]:
    """The values that follow a block in each of the blocks around it."""
    for at, part in enumerate(outer.parts):
        if part is wanted:
            return outer.parts[at + 1 :]
        if isinstance(part, Block) and wanted in walk(part.parts):
            return values_behind(part, wanted) + outer.parts[at + 1 :]
    return []


def payload_start(body: Block) -> int:
    """The index of the part behind the performative."""
    return next(at for at, part in enumerate(body.parts) if isinstance(part, Described)) + 1


def is_data(part: Part) -> bool:
    return isinstance(part, Block) and part.name == "data"


def padded(fields: list[Part], count: int) -> list[Part]:
    return fields + [NULL] * (count - len(fields))


def set_fields(host: Described, fields: list[Part]) -> None:
    host.parts = [number(len(fields), 4), *fields]
