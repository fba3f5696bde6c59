"""The clients of tests/pod: paho_pod.py HOST PORT SUBSCRIBERS

Expects the limits of proxy/deploy/mosquitto-sidecar.yaml. A client reads only while `run_until` runs it.
"""

import random
import select
import socket
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import paho.mqtt.client as mqtt

SUBSCRIBERS = int(sys.argv[3])
FIRMWARE = random.Random(1).randbytes(1_000_000)
# Long enough for an emulated node to fill all socket buffers, and for three liveness probes.
STALL_SECONDS = 30
DEADLINE_SECONDS = 300


class Client(mqtt.Client):
    """Records the reason codes of acknowledgements, and whether each message is the firmware."""

    def __init__(self, name: str) -> None:
        super().__init__(mqtt.CallbackAPIVersion.VERSION2, name, protocol=mqtt.MQTTv5)
        self.answers: list[str] = []
        self.received: list[bool] = []
        self.on_publish = lambda _client, _data, _id, reason, _properties: self.answers.append(str(reason))
        self.on_subscribe = lambda _client, _data, _id, reasons, _properties: self.answers.append(str(reasons[0]))
        self.on_message = lambda _client, _data, message: self.received.append(message.payload == FIRMWARE)
        self.username_pw_set("camera", "secret")
        self.connect_timeout = 30
        self.connect(sys.argv[1], int(sys.argv[2]), keepalive=1200)
        # Otherwise the client's kernel would take the backlog.
        self.socket().setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        self.run_until("CONNACK", self.is_connected)

    def run_until(self, what: str, is_done: Callable[[], object]) -> None:
        deadline = time.monotonic() + DEADLINE_SECONDS
        while not is_done():
            assert self.loop() == mqtt.MQTT_ERR_SUCCESS, f"disconnected before {what}"
            assert time.monotonic() < deadline, f"{what}: not in time"

    def expect_answer(self, expected: str) -> None:
        self.run_until(expected, lambda: self.answers)
        answer = self.answers.pop()
        assert answer == expected, f"{answer}, not {expected}"

    def expect_only_firmware(self) -> None:
        self.run_until("the firmware", lambda: self.received)
        assert self.received == [True], "another message has arrived"


def first_client() -> Client:
    """The Service is unreachable for a moment after its pod has become ready."""
    for _ in range(30):
        try:
            return Client("publisher")
        except OSError:
            time.sleep(1)
    sys.exit("the Service is unreachable")


publisher = first_client()
subscribers = [Client(f"subscriber-{number}") for number in range(SUBSCRIBERS)]
for subscriber in subscribers:
    subscriber.subscribe([("firmware/#", 1), ("sensors/#", 1)])
    subscriber.expect_answer("Granted QoS 1")

publisher.publish("sensors/camera", bytes(300_000), 1)
publisher.expect_answer("Quota exceeded")
print("an oversized message is refused", flush=True)

publisher.publish("firmware/latest", FIRMWARE, 1)
publisher.expect_answer("Success")
for subscriber in subscribers:
    readable, _, _ = select.select([subscriber.socket()], [], [], DEADLINE_SECONDS)
    assert readable, "the firmware has not begun to arrive"
time.sleep(STALL_SECONDS)
publisher.publish("status", b"alive", 1)
publisher.expect_answer("No matching subscribers")
print(f"another client is served while {SUBSCRIBERS} subscribers do not read", flush=True)

# Together, because the retransmissions to a subscriber become rarer while it waits for its turn.
with ThreadPoolExecutor(SUBSCRIBERS) as pool:
    list(pool.map(Client.expect_only_firmware, subscribers))
print(f"all {SUBSCRIBERS} subscribers have received {len(FIRMWARE)} bytes unchanged")
