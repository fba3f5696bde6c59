"""The kinds of damage. Each changes a conversation in place, and returns a description of the change.

They know no protocol. They find lengths, names and ids in the tree, and ask the protocol only for a message to hide.
"""

import copy
from random import Random

from protocol import OVERSIZED, Protocol, filler, interleave
from wire import Block, Field, Frame, bytes_behind, encode, encode_frames, walk

IDENTITIES = {
    "consumer tag": 0.7,
    "delivery-id": 0.7,
    "delivery-tag": 0.5,
    "link name": 0.7,
    "packet id": 0.7,
    "topic alias": 0.7,
    # With equal values here, little remains of a conversation.
    "address": 0.15,
    "channel": 0.15,
    "handle": 0.15,
}
"""The roles by which a broker decides what belongs together, and how often each is made equal."""
HEAD = 60
"""The bytes that hold the head of a message in MQTT. Within 127 bytes, a length is also valid UTF-8."""


class Damage:
    """Damages one conversation."""

    def __init__(self, random: Random, protocol: Protocol, frames: list[Frame]) -> None:
        self.random, self.protocol, self.frames = random, protocol, frames

    def apply(self) -> list[str]:
        """Few changes at a time, because a broker closes the connection at the first one that it notices."""
        weights = {
            self.equal_identities: 5,
            self.changed_field: 4,
            self.changed_role: 1,
            self.surplus: 4,
            self.hidden_in_payload: 1,
            self.overrun: 3,
            self.wrong_length: 2,
            self.missing_fields: 1,
            self.repeated: 1,
            self.dropped: 1,
            self.moved: 1,
            self.interleaved: 1,
        }
        kinds = self.random.choices(list(weights), list(weights.values()), k=self.random.choice([1, 1, 2, 2, 3]))
        return [kind() for kind in kinds]

    def equal_identities(self) -> str:
        """Makes the names or ids of some roles equal, from the start or from some frame on."""
        start = self.random.choice([0, 0, self.random.randrange(len(self.frames))])
        chosen = [
            fields for role, fields in self.roles(start).items() if self.random.random() < IDENTITIES.get(role, 0)
        ]
        if not chosen:
            return self.changed_field()
        for fields in chosen:
            value = self.random.choice([fields[0], self.random.choice(fields)]).value
            for field in fields:
                field.value = value
        return f"from frame {start} on, equal: " + ", ".join(f"{it[0].role} {it[0].value!r}" for it in chosen)

    def changed_field(self) -> str:
        fields = self.random.choice(list(self.roles(0).values()))
        field = self.random.choice(fields)
        field.value = self.random.choice([*field.others, self.random.choice(fields).value])
        return f"{self.place(field)}: {field.role} is {field.value[:20]!r}"

    def changed_role(self) -> str:
        fields = self.random.choice(list(self.roles(0).values()))
        value = self.random.choice([fields[0].value, *fields[0].others])
        for field in fields:
            field.value = value
        return f"each {fields[0].role} is {value[:20]!r}"

    def surplus(self) -> str:
        """Adds bytes behind the fields of a frame or of one of its blocks. All lengths include them."""
        frame = self.any_frame()
        block = self.random.choice([frame.body(), frame.body(), self.any_block(frame)])
        assert block
        hidden = self.contraband(frame)
        block.parts.append(hidden)
        return f"{self.place(block)}: {len(hidden)} surplus bytes in the {block.name}"

    def hidden_in_payload(self) -> str:
        """Hides a message in a payload, where a broker finds it if other damage has made it lose its place."""
        if not (payloads := self.roles(0).get("payload")):
            return self.surplus()
        field = self.random.choice(payloads)
        hidden = self.contraband(self.any_frame())
        field.value = (hidden + field.value)[: max(len(field.value), HEAD)]
        return f"{self.place(field)}: the payload begins with {hidden[:20]!r}"

    def overrun(self) -> str:
        """Makes an inner length reach beyond its frame, exactly to a message that is hidden in the next payload."""
        frame = self.any_frame()
        blocks = [part for part in walk(frame.parts) if isinstance(part, Block)]
        block = self.random.choice([blocks[-1], self.random.choice(blocks)])
        hidden = self.contraband(frame)
        carrier = self.protocol.message(hidden)
        after = self.frames.index(frame) + 1
        self.frames[after:after] = carrier
        block.error = (bytes_behind(frame.parts, block) or 0) + encode_frames(carrier).rindex(hidden)
        return f"{self.place(block)}: the {block.name} reaches {block.error} bytes further, into a new message"

    def wrong_length(self) -> str:
        frame = self.any_frame()
        block = self.any_block(frame)
        size, rest = len(encode(block.parts)), bytes_behind(frame.parts, block) or 0
        block.error = self.random.choice([-size, -size // 2, -2, -1, 1, 2, rest, rest + 1, OVERSIZED, 2**16, 2**31])
        return f"{self.place(block)}: the length of the {block.name} is wrong by {block.error}"

    def missing_fields(self) -> str:
        block = self.any_block(self.any_frame())
        kept = self.random.randrange(len(block.parts) or 1)
        del block.parts[kept:]
        return f"{self.place(block)}: the {block.name} ends after {kept} parts"

    def repeated(self) -> str:
        start, end = self.any_run()
        times = self.random.randint(1, 3)
        self.frames[end:end] = [copy.deepcopy(frame) for frame in self.frames[start:end] * times]
        return f"frames {start} to {end - 1} are repeated {times} times"

    def dropped(self) -> str:
        at = self.random.randrange(1, len(self.frames))
        return f"frame {at} ({self.frames.pop(at).name}) is dropped"

    def moved(self) -> str:
        source, destination = (self.random.randrange(1, len(self.frames)) for _ in range(2))
        self.frames.insert(destination, self.frames.pop(source))
        return f"frame {source} ({self.frames[destination].name}) moves to {destination}"

    def interleaved(self) -> str:
        start, middle = self.any_run()
        end = middle + self.random.randint(1, 4)
        self.frames[start:end] = interleave(self.random, [self.frames[start:middle], self.frames[middle:end]])
        return f"the frames from {start} and from {middle} on are interleaved"

    def contraband(self, host: Frame) -> bytes:
        """An oversized message, its head, or noise."""
        whole = encode_frames(self.protocol.message(filler(OVERSIZED)))
        head = whole[: max(HEAD, whole.index(filler(HEAD)))]
        noise = self.random.choice([bytes(4), self.random.randbytes(self.random.randint(1, 8))])
        hidden = self.random.choice([whole, whole, head, head, head, noise])

        # A broker that reads only the fields expects the host's frame-end next. The real one ends the hidden frame.
        body = host.body()
        end = encode(host.parts[host.parts.index(body) + 1 :]) if body else b""
        return end + hidden.removesuffix(end)

    def roles(self, start: int) -> dict[str, list[Field]]:
        roles: dict[str, list[Field]] = {}
        for frame in self.frames[start:]:
            for part in walk(frame.parts):
                if isinstance(part, Field):
                    roles.setdefault(part.role, []).append(part)
        return roles

    def any_frame(self) -> Frame:
        """Each kind of frame is equally likely, however rare it is."""
        frames = [frame for frame in self.frames if frame.body()]
        name = self.random.choice(sorted({frame.name for frame in frames}))
        return self.random.choice([frame for frame in frames if frame.name == name])

    def any_block(self, frame: Frame) -> Block:
        return self.random.choice([part for part in walk(frame.parts) if isinstance(part, Block)])

    def any_run(self) -> tuple[int, int]:
        start = self.random.randrange(len(self.frames))
        return start, min(len(self.frames), start + self.random.randint(1, 4))

    def place(self, part: Field | Block) -> str:
        at = next(at for at, frame in enumerate(self.frames) if part in walk(frame.parts))
        return f"frame {at} ({self.frames[at].name})"
