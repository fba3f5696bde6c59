"""Messages of AMQP 1.0 that name several destinations, on a link without an address.

ActiveMQ Classic decodes a payload in a loop and keeps its last properties, while other brokers keep the first. So the
sections come in any order here, and sizegate has to apply the limit of each address.
"""

from random import Random

from amqp10 import (
    DATA,
    EXEMPT,
    HEADER,
    LIST,
    MAP,
    MESSAGE_ANNOTATIONS,
    NULL,
    PROPERTIES,
    TARGET,
    TRUE,
    VALUE,
    Amqp10,
    RabbitAmqp10,
    string,
    transfer,
)
from covers import KEY, binary, compound, descriptor
from protocol import OVERSIZED, filler
from wire import Frame, encode, number

APPLICATION_PROPERTIES, FOOTER = 0x74, 0x78
MAX_PAYLOAD = 60_000
"""Of one frame. Each broker takes that."""
BEYOND_AWAITED, BEYOND_HEAD = 6_000, 140_000
"""sizegate reads 4 KiB of a frame before it forwards any, and looks for the first address in 128 KiB."""


def sequence(random: Random, protocol: Amqp10) -> tuple[list[Frame], list[str]]:
    """A conversation with one oversized message, and the names of its sections."""
    by_subject = isinstance(protocol, RabbitAmqp10) and random.random() < 0.7
    prefix = b"" if by_subject else protocol.prefix

    def properties(address: bytes) -> bytes:
        fields = [NULL] * (3 if by_subject else 2) + [encode([string(address)])]
        return descriptor(PROPERTIES) + compound(LIST, fields)

    queue = properties(prefix + protocol.address)
    other = random.choice([prefix + protocol.roomy, prefix + protocol.roomy, random.choice(EXEMPT)])
    body = filler(random.choice([OVERSIZED, BEYOND_AWAITED]))
    sections = {
        f"to {other.decode()}": properties(other),
        "to the queue": queue,
        "large data": descriptor(DATA) + binary(body),
    }
    further = {
        "header": descriptor(HEADER) + compound(LIST, [TRUE]),
        "long annotations": descriptor(MESSAGE_ANNOTATIONS) + compound(MAP, [KEY, binary(filler(BEYOND_HEAD))]),
        "application-properties": descriptor(APPLICATION_PROPERTIES) + compound(MAP, []),
        "small data": descriptor(DATA) + binary(b"x"),
        "footer": descriptor(FOOTER) + compound(MAP, []),
    }

    # Most orders are refused by the broker, so the likely ones get more weight.
    orders = [list(sections), random.sample(list(sections), 3), ["to the queue", "large data"]]
    names = random.choices(orders, [3, 1, 1])[0]
    for name in random.choices(list(further), [1, 2, 1, 1, 4], k=random.randint(1, 5 - len(names))):
        names.insert(random.choice([names.index("to the queue"), random.randrange(len(names))]), name)
    encoded = [(sections | further)[name] for name in names]
    if random.random() < 0.25:
        # The size of this list covers the later sections, but its count does not.
        at = random.randrange(1, len(names))
        hidden = b"".join(encoded[at:])
        encoded[at:] = [descriptor(VALUE) + bytes([LIST]) + number(len(hidden) + 4, 4) + number(0, 4) + hidden]
        names.insert(at, "an empty list around")

    pieces = random.choice([[b"".join(encoded)], encoded])
    pieces = [piece[at : at + MAX_PAYLOAD] for piece in pieces for at in range(0, len(piece), MAX_PAYLOAD)]
    transfers = [transfer(0, 1, 0, [piece], more=at < len(pieces)) for at, piece in enumerate(pieces, 1)]
    transfers[-1].answer = "disposition"

    attach = protocol.attach_sender(0, 1, b"link", protocol.terminus(TARGET, b"/queue" if by_subject else None))
    description = f"the sections are {', '.join(names)}, in {len(pieces)} frames"
    return [*protocol.greeting(), attach, *transfers, *protocol.goodbye()], [description]
