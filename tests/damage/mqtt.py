"""Valid conversations in MQTT 3.1.1 and 5.0."""

from random import Random

from protocol import FEED, FITTING, Arrival, Protocol, any_payload, filler, payload_field
from wire import Block, Field, Frame, Part, number, sized

TYPES = {
    "CONNECT": 0x10,
    "CONNACK": 0x20,
    "PUBLISH": 0x30,
    "PUBACK": 0x40,
    "PUBREC": 0x50,
    "PUBREL": 0x62,
    "PUBCOMP": 0x70,
    "SUBSCRIBE": 0x82,
    "SUBACK": 0x90,
    "UNSUBSCRIBE": 0xA2,
    "PINGREQ": 0xC0,
    "PINGRESP": 0xD0,
    "DISCONNECT": 0xE0,
}
NAMES = {first >> 4: name for name, first in TYPES.items()}
CLEAN_START, WILL, PASSWORD, USER_NAME = 0x02, 0x04, 0x40, 0x80
TOPIC_ALIAS_MAXIMUM, TOPIC_ALIAS, USER_PROPERTY = b"\x22", b"\x23", b"\x26"


class Mqtt(Protocol):
    """MQTT 3.1.1."""

    level = 4
    max_qos = 2

    def sender(self, random: Random) -> list[Frame]:
        frames = [self.connect(b"sender", will=any_payload(random) if random.random() < 0.2 else None)]
        for packet_id in range(1, random.randint(3, 6)):
            frames += self.publication(random, packet_id) if random.random() < 0.5 else []
            frames.append(self.control_packet(random, packet_id))

        # These messages can become the payload of a hidden PUBLISH.
        for _ in range(3):
            frames += self.message(filler(FITTING))
        return frames + self.goodbye()

    def receiver(self, random: Random) -> list[Frame]:
        frames = [self.connect(b"receiver"), self.subscription(self.roomy, 1, 0)]
        frames += [self.subscription(self.address, 2, random.randint(0, 1)), Frame(FEED, [])]
        return frames + [self.control_packet(random, packet_id) for packet_id in (1, 2)] + self.goodbye()

    def message(self, payload: bytes) -> list[Frame]:
        return [self.publish(self.address, payload, 0, 0, [])]

    def greeting(self) -> list[Frame]:
        return [self.connect(b"client")]

    def set_up(self) -> list[Frame]:
        return [self.connect(b"direct")]

    def subscribe(self) -> list[Frame]:
        return [self.subscription(self.address, 1, 0)]

    def read(self, received: bytearray) -> Arrival | None:
        length = 0
        for at, byte in enumerate(received[1:5]):
            length |= (byte & 0x7F) << 7 * at
            if byte < 0x80:
                break
        else:
            return None

        end = at + 2 + length
        if len(received) < end:
            return None
        name, whole = NAMES.get(received[0] >> 4, "other"), bytes(received[:end])
        del received[:end]
        return Arrival(name, whole if name == "PUBLISH" else None)

    def connect(self, client: bytes, will: bytes | None = None) -> Frame:
        flags = CLEAN_START | USER_NAME | PASSWORD | (0 if will is None else WILL)
        other_flags = [bytes([flags ^ flag]) for flag in (CLEAN_START, WILL, PASSWORD, USER_NAME | PASSWORD)]
        parts: list[Part] = [
            sized("protocol name", 2, b"MQTT"),
            Field("version", bytes([self.level]), [b"\x03", b"\x04", b"\x05", b"\x84"]),
            Field("connect flags", bytes([flags]), other_flags),
            number(60, 2),
            *self.properties(TOPIC_ALIAS_MAXIMUM, number(4, 2)),
            sized("client id", 2, client + self.address),
        ]
        if will is not None:
            parts += [*self.properties(), self.topic(self.address), sized("will", 2, payload_field(will))]
        return packet("CONNECT", *parts, sized("user", 2, b"guest"), sized("password", 2, b"guest"), answer="CONNACK")

    def publication(self, random: Random, packet_id: int) -> list[Frame]:
        qos = random.choice([0, 0, 1, 1, self.max_qos])
        topic = random.choice([self.address, self.address, self.roomy])
        frames = [self.publish(topic, any_payload(random), qos, packet_id, [])]
        return frames + [packet("PUBREL", id_field(packet_id))] * (qos == 2)

    def publish(self, topic: bytes, payload: bytes, qos: int, packet_id: int, properties: list[Part]) -> Frame:
        identifier = [id_field(packet_id)] if qos else []
        frame = packet("PUBLISH", self.topic(topic), *identifier, *self.properties(*properties), payload_field(payload))
        first = TYPES["PUBLISH"] | qos << 1
        frame.parts[0] = Field("publish flags", bytes([first]), [bytes([first ^ bit]) for bit in (1, 2, 4, 8)])
        return frame

    def control_packet(self, random: Random, packet_id: int) -> Frame:
        choices = [
            packet("PINGREQ"),
            packet("PUBACK", id_field(packet_id)),
            packet("UNSUBSCRIBE", id_field(packet_id), *self.properties(), sized("filter", 2, b"other")),
            self.subscription(b"other", packet_id, 0),
        ]
        return random.choice(choices)

    def subscription(self, topic: bytes, packet_id: int, qos: int) -> Frame:
        parts = [id_field(packet_id), *self.properties(), self.topic(topic), bytes([qos])]
        return packet("SUBSCRIBE", *parts, answer="SUBACK")

    def goodbye(self) -> list[Frame]:
        # Some brokers discard the packets that they have not processed when a DISCONNECT arrives.
        return [self.subscription(b"last", 99, 0), packet("DISCONNECT")]

    def topic(self, topic: bytes) -> Block:
        return sized("topic", 2, self.address_field(topic))

    def properties(self, *parts: Part) -> list[Part]:
        return [Block("properties", variable_integer, list(parts))] if self.level == 5 else []


class MqttWithoutQos2(Mqtt):
    """For NATS 2.9, which closes the connection at QoS 2."""

    max_qos = 1


class Mqtt5(Mqtt):
    """MQTT 5.0, with topic aliases and user properties."""

    level = 5

    def publication(self, random: Random, packet_id: int) -> list[Frame]:
        if random.random() < 0.3:
            return super().publication(random, packet_id)

        alias = [TOPIC_ALIAS, Field("topic alias", number(packet_id, 2), [number(0, 2), number(1, 2)])]
        again = [TOPIC_ALIAS, Field("topic alias", number(packet_id, 2), [number(1, 2), number(2, 2)])]
        pair = [USER_PROPERTY, sized("key", 2, b"key"), sized("value", 2, payload_field(b"value"))]
        topic, qos = random.choice([self.address, self.roomy]), random.randint(0, 1)
        return [
            self.publish(topic, any_payload(random), qos, packet_id, [*pair, *alias]),
            self.publish(b"", any_payload(random), qos, packet_id + 10, again),
        ]


def packet(name: str, *parts: Part, answer: str | None = None) -> Frame:
    other_types = [bytes([first]) for first in TYPES.values()]
    first = Field("packet type", bytes([TYPES[name]]), other_types)
    return Frame(name, [first, Block("packet", variable_integer, list(parts))], answer)


def id_field(packet_id: int) -> Field:
    return Field("packet id", number(packet_id, 2), [number(0, 2), number(1, 2), number(0xFFFF, 2)])


def variable_integer(value: int) -> bytes:
    """MQTT 5.0 §1.5.5."""
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + variable_integer(value >> 7)
