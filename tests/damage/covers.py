"""Values of AMQP 1.0 that contain other values. Their sizes and counts are right.

sizegate skips such a value as a whole. A broker that stops reading in the middle of one takes its contents for the
next fields, or for the payload.
"""

from collections.abc import Callable
from random import Random

from amqp10 import ACCEPTED, DATA, HEADER, LIST, MAP, NULL, PROPERTIES, VALUE
from wire import number

type Cover = Callable[[list[bytes]], bytes]
"""Encodes a value that contains these values."""

ARRAY, BINARY = 0xF0, 0xB0
RECEIVED, REJECTED, RELEASED, MODIFIED, TRANSACTIONAL_STATE, UNKNOWN = 0x23, 0x25, 0x26, 0x27, 0x34, 0x7F
KEY = b"\xa3\x05x-key"
EMPTY_ARRAYS = [b"\xe0\x01\x00", b"\xf0\x00\x00\x00\x04\x00\x00\x00\x00"]
"""Some libraries omit the constructor of an empty array."""


def any_cover(random: Random) -> tuple[str, Cover]:
    """Returns a description too."""
    accepted = random.choice(
        [descriptor(ACCEPTED), descriptor(ACCEPTED), b"\0\x80" + number(ACCEPTED, 8), b"\0\xa3\x12amqp:accepted:list"]
    )
    others = [RECEIVED, REJECTED, RELEASED, MODIFIED, TRANSACTIONAL_STATE, HEADER, PROPERTIES, VALUE, UNKNOWN]
    other = random.choice([b"", *map(descriptor, others)])
    # `released` has no fields, so a broker is unlikely to check their types.
    outer = random.choice([descriptor(RELEASED), descriptor(RELEASED), other])
    unfit = random.choice([accepted, other, descriptor(DATA)])
    empty = random.choice(EMPTY_ARRAYS)

    covers: list[tuple[int, str, Cover]] = [
        (8, "an accepted", lambda values: accepted + compound(LIST, values)),
        (8, "a list that begins with an empty array", lambda values: outer + behind_empty_array(empty, values)),
        (2, "a list", lambda values: other + compound(LIST, values)),
        (1, "an accepted in a list", lambda values: outer + compound(LIST, [accepted + compound(LIST, values)])),
        (1, "an array of accepted", lambda values: outer + compound(LIST, [array(accepted + compound(LIST, values))])),
        (1, "a map", lambda values: other + compound(MAP, values + [NULL] * (len(values) % 2))),
        (1, "a descriptor", lambda values: b"\0" + accepted + compound(LIST, values) + NULL),
        (1, "a binary", lambda values: unfit + binary(b"".join(values))),
    ]
    _, name, cover = random.choices(covers, [weight for weight, _, _ in covers])[0]
    return name, cover


def behind_empty_array(empty: bytes, values: list[bytes]) -> bytes:
    """A list of the array and two binaries, of which the last holds the values.

    A reader that expects a constructor in the array takes that of the first binary. It reads the size of that binary
    as a null, and its contents as a binary that ends in front of the values.
    """
    size, next_head = NULL[0], len(binary(b""))
    contents = bytes([0xA0, size - 2 + next_head]).ljust(size, b"\0")
    return compound(LIST, [empty, bytes([0xA0, size]) + contents, binary(b"".join(values))])


def array(element: bytes) -> bytes:
    """An array of one element, which brings its constructor."""
    return compound(ARRAY, [element])


def compound(constructor: int, values: list[bytes]) -> bytes:
    """Takes the form with a size and a count of one byte, if the values fit."""
    contents = b"".join(values)
    if len(contents) < 0xFF:
        return bytes([constructor - 0x10, len(contents) + 1, len(values)]) + contents
    return bytes([constructor]) + number(len(contents) + 4, 4) + number(len(values), 4) + contents


def binary(contents: bytes) -> bytes:
    return bytes([BINARY]) + number(len(contents), 4) + contents


def descriptor(code: int) -> bytes:
    return bytes([0, 0x53, code])
