"""Valid conversations in AMQP 0-9-1."""

from random import Random

from protocol import FEED, FITTING, Arrival, Protocol, any_payload, filler, interleave, payload_field
from wire import Block, Field, Frame, Part, number, sized

METHODS = {
    "connection.start": (10, 10),
    "connection.start-ok": (10, 11),
    "connection.tune": (10, 30),
    "connection.tune-ok": (10, 31),
    "connection.open": (10, 40),
    "connection.open-ok": (10, 41),
    "connection.close": (10, 50),
    "connection.close-ok": (10, 51),
    "channel.open": (20, 10),
    "channel.open-ok": (20, 11),
    "channel.close": (20, 40),
    "channel.close-ok": (20, 41),
    "queue.declare": (50, 10),
    "queue.declare-ok": (50, 11),
    "queue.delete": (50, 40),
    "queue.delete-ok": (50, 41),
    "basic.qos": (60, 10),
    "basic.qos-ok": (60, 11),
    "basic.consume": (60, 20),
    "basic.consume-ok": (60, 21),
    "basic.cancel": (60, 30),
    "basic.cancel-ok": (60, 31),
    "basic.publish": (60, 40),
    "basic.get": (60, 70),
    "basic.ack": (60, 80),
    "basic.recover": (60, 110),
    "confirm.select": (85, 10),
    "confirm.select-ok": (85, 11),
    "tx.select": (90, 10),
    "tx.select-ok": (90, 11),
    "tx.commit": (90, 20),
    "tx.commit-ok": (90, 21),
}
CODES = {name: number(group, 2) + number(index, 2) for name, (group, index) in METHODS.items()}
NAMES = {code: name for name, code in CODES.items()}
METHOD, HEADER, BODY, HEARTBEAT, FRAME_END = 1, 2, 3, 8, b"\xce"
CONTENT_TYPE_AND_HEADERS = b"\xa0\x00"
RESERVED = bytes(2)


class Amqp091(Protocol):
    """The address is a queue, which the direct client declares."""

    mechanism, vhost = b"PLAIN", b"/"

    def __init__(self, address: bytes) -> None:
        super().__init__(address)
        self.contents: dict[bytes, tuple[int, bytes]] = {}
        """For each channel, the missing bytes of a body, and the message so far."""

    def sender(self, random: Random) -> list[Frame]:
        strands = [self.publisher(random, channel) for channel in (1, 2)]
        frames = [*self.greeting(), open_channel(2), *interleave(random, strands)]

        # These messages can become the body of a hidden message.
        for _ in range(3):
            frames += self.message(filler(FITTING))
        return [*frames, close_channel(2), *self.goodbye()]

    def receiver(self, random: Random) -> list[Frame]:
        frames = [*self.greeting(), open_channel(2)]
        consumers = [
            [self.consume(1, self.address, b"first", no_ack=random.random() < 0.5)],
            [self.consume(random.randint(1, 2), self.roomy, b"second", no_ack=False)],
        ]
        if random.random() < 0.5:
            consumers[1].append(method("basic.cancel", 1, tag(b"second"), flags(0)))
        frames += [*interleave(random, consumers), Frame(FEED, [])]

        acknowledgement = method(
            "basic.ack", 1, Field("delivery tag", number(1, 8), [bytes(8), number(2, 8)]), flags(0)
        )
        get = method("basic.get", 2, RESERVED, self.queue(self.address), flags(0))
        return frames + [
            random.choice([acknowledgement, method("basic.recover", 1, flags(1))]),
            get,
            close_channel(2),
            *self.goodbye(),
        ]

    def message(self, payload: bytes) -> list[Frame]:
        return self.publish(1, self.address, [payload], [])

    def set_up(self) -> list[Frame]:
        return [*self.greeting(), self.declare(self.address), self.declare(self.roomy)]

    def subscribe(self) -> list[Frame]:
        return [self.consume(1, self.address, b"direct", no_ack=True)]

    def clean_up(self) -> list[Frame]:
        return [method("queue.delete", 1, RESERVED, self.queue(it), flags(0)) for it in (self.address, self.roomy)]

    def read(self, received: bytearray) -> Arrival | None:
        end = 7 + int.from_bytes(received[3:7])
        if len(received) <= end:
            return None
        kind, channel, content = received[0], bytes(received[1:3]), bytes(received[7:end])
        del received[: end + 1]

        if kind == HEADER:
            missing, message = int.from_bytes(content[4:12]), content
        elif kind == BODY:
            missing, message = self.contents.get(channel, (0, b""))
            missing, message = missing - len(content), message + content
        else:
            return Arrival(NAMES.get(content[:4], "other"))
        self.contents[channel] = missing, message
        return Arrival("content", message if missing <= 0 else None)

    def greeting(self) -> list[Frame]:
        properties = table(short(b"product"), b"S", sized("string", 4, b"test"))
        response = sized("response", 4, b"\0guest\0guest")
        frame_max = Field("frame-max", number(131_072, 4), [number(0, 4), number(4096, 4)])
        start_ok = method("connection.start-ok", 0, properties, short(self.mechanism), response, short(b"en_US"))
        start_ok.answer = "connection.tune"
        return [
            Frame("protocol header", [b"AMQP\x00\x00\x09\x01"], "connection.start"),
            start_ok,
            method("connection.tune-ok", 0, number(16, 2), frame_max, number(0, 2)),
            method("connection.open", 0, short(self.vhost), short(b""), b"\0"),
            open_channel(1),
        ]

    def goodbye(self) -> list[Frame]:
        return [close_channel(1), method("connection.close", 0, *no_error())]

    def publisher(self, random: Random, channel: int) -> list[Frame]:
        mode = random.choice(["plain", "confirms", "transaction"])
        frames = {
            "plain": [],
            "confirms": [method("confirm.select", channel, flags(0))],
            "transaction": [method("tx.select", channel)],
        }[mode]

        for _ in range(random.randint(1, 2)):
            prefetch = method("basic.qos", channel, bytes(4), number(10, 2), flags(0))
            frames.append(random.choice([prefetch, prefetch, frame("heartbeat", HEARTBEAT, 0)]))
            payload, key = any_payload(random), random.choice([self.address, self.address, self.roomy])
            half = len(payload) // 2
            copy = [short(b"CC"), b"A", sized("array", 4, b"S", sized("string", 4, self.address_field(self.roomy)))]
            text = [short(b"key"), b"S", sized("string", 4, payload_field(b"value"))]
            bodies = random.choice([[payload], [payload[:half], payload[half:]]])
            frames += self.publish(channel, key, bodies, random.choice([[], copy, text]))
        return frames + ([method("tx.commit", channel)] if mode == "transaction" else [])

    def publish(self, channel: int, key: bytes, bodies: list[bytes], headers: list[Part]) -> list[Frame]:
        size = sum(map(len, bodies))
        other_sizes = [number(other, 8) for other in (0, size // 2, size - 1, size + 1, 2 * size, size + 2**32, -1)]
        present = Field("property flags", CONTENT_TYPE_AND_HEADERS, [b"\0\0", b"\x80\0", b"\xa0\x01", b"\xf0\0"])
        header = [number(60, 2), RESERVED, Field("body size", number(size, 8), other_sizes), present]
        return [
            method("basic.publish", channel, RESERVED, short(b""), self.queue(key), flags(0)),
            frame("content header", HEADER, channel, *header, short(b"text/plain"), table(*headers)),
            *(frame("content body", BODY, channel, payload_field(body)) for body in bodies),
        ]

    def declare(self, queue: bytes) -> Frame:
        return method("queue.declare", 1, RESERVED, self.queue(queue), b"\0", table())

    def consume(self, channel: int, queue: bytes, name: bytes, *, no_ack: bool) -> Frame:
        return method("basic.consume", channel, RESERVED, self.queue(queue), tag(name), flags(2 * no_ack), table())

    def queue(self, name: bytes) -> Block:
        return short(self.address_field(name))


class AnonymousAmqp091(Amqp091):
    """For Broker-J, which has no users, and finds its virtual host by the name of the machine."""

    mechanism, vhost = b"ANONYMOUS", b"localhost"


def close_channel(channel: int) -> Frame:
    return method("channel.close", channel, *no_error())


def no_error() -> list[Part]:
    return [number(200, 2), short(b""), bytes(4)]


def open_channel(channel: int) -> Frame:
    return method("channel.open", channel, short(b""))


def method(name: str, channel: int, *arguments: Part) -> Frame:
    built = frame(name, METHOD, channel, Field("method", CODES[name], list(NAMES)), *arguments)
    built.answer = f"{name}-ok" if f"{name}-ok" in METHODS else None
    return built


def frame(name: str, kind: int, channel: int, *parts: Part) -> Frame:
    kind_field = Field("frame type", bytes([kind]), [bytes([other]) for other in range(HEARTBEAT + 1)])
    # Channel 0 has a role of its own, because a conversation ends at once if all its channels are equal to it.
    role = "channel" if channel else "channel 0"
    channel_field = Field(role, number(channel, 2), [number(other, 2) for other in (0, 1, 2, 3, 257, 0xFFFF)])
    return Frame(name, [kind_field, channel_field, sized("frame", 4, *parts), FRAME_END])


def flags(bits: int) -> Field:
    return Field("flags", bytes([bits]), [bytes([bits ^ 1 << bit]) for bit in range(4)])


def tag(name: bytes) -> Block:
    return short(Field("consumer tag", name, [b""]))


def short(text: Part) -> Block:
    return sized("short string", 1, text)


def table(*parts: Part) -> Block:
    return sized("table", 4, *parts)
