"""What ordinary applications do. Each scenario is played within the limit, and with one oversized message."""

import dataclasses
import threading
import time
from collections.abc import Callable

from libraries import AMQP_091, MQTT, Client
from play import HUNG, LEAKED, LOST, Play
from sites import HEARTBEAT

MQTT_CLIENTS = ["paho", "paho 5", "MQTT.js", "MQTT.js 5"]
TRANSACTORS = ["pika", "aio-pika", "py-amqp", "php-amqplib"]
AMQP_CLIENTS = [*TRANSACTORS, "amqplib", "Proton", "rhea"]
CLIENTS = MQTT_CLIENTS + AMQP_CLIENTS
SENDERS = [*CLIENTS, "kombu", "Celery"]


@dataclasses.dataclass(frozen=True)
class Scenario:
    play: Callable[[Play], None]
    libraries: list[str]
    sends_large: bool = True
    """Without a large message, there is no oversized case."""
    paths: tuple[tuple[bool, bool], ...] = ()
    """Pairs of `is_remote` and `uses_tls` that are always played. Otherwise the cases take the four paths in turn."""


def end_with_a_large_message(play: Play, client: Client) -> None:
    """The connection has to work after whatever came before, also after the refusal."""
    play.send(client, "first")
    large = play.send_large(client)
    client.call("sync")
    play.send(client, "last")
    client.call("sync")
    client.call("close")
    play.expect(["first", *large, "last"])


def publish_with_acknowledgements(play: Play) -> None:
    end_with_a_large_message(play, play.connect(acknowledged=True))


def publish_and_exit(play: Play) -> None:
    client = play.connect(acknowledged=False)
    play.send(client, "first")
    large = play.send_large(client)
    # An error that arrives during the close would be seen only sometimes.
    if play.case.is_oversized:
        client.call("sync")
    play.send(client, "last")
    client.call("close")
    client.process.kill()
    play.expect(["first", *large, "last"])


def work(play: Play, prefetch: int, seconds: float) -> None:
    """A worker takes a job, sends its result without waiting for an answer, and acknowledges the job."""
    client = play.connect(acknowledged=False)
    client.call("subscribe", play.inbox, prefetch)
    play.observer.send(play.inbox, ["job"], 20_000)
    play.receive(client, 1)
    others = [f"job-{number}" for number in range(1, prefetch)]
    play.observer.send(play.inbox, others, 20_000)
    time.sleep(seconds)
    result = play.send_large(client)
    # Some libraries write an acknowledgement before an earlier message.
    client.call("sync")
    client.call("ack")
    received = play.receive(client, len(others))
    client.call("sync")
    client.call("close")
    client.process.kill()
    # A job without a result must still be in its queue.
    if not result or "large" not in play.arrived(result):
        play.add(LOST, "job" not in play.arrived(["job"], play.inbox))
    if not client.is_cut and not client.errors:
        play.add(LOST, len(set(others) - set(received)))


def short_job(play: Play) -> None:
    work(play, prefetch=1, seconds=0)


def long_job(play: Play) -> None:
    """The job ends shortly before the broker would give the worker up. Meanwhile, further jobs wait for it.

    On the broker's host they are 1 MB. Behind veth, RabbitMQ itself cuts such a worker off in some runs.
    """
    work(play, prefetch=5 if play.case.is_remote else 50, seconds=1.7 * HEARTBEAT)


def all_jobs_done(play: Play) -> None:
    client = play.connect(acknowledged=False)
    client.call("subscribe", play.inbox, 2)
    play.observer.send(play.inbox, ["job-0", "job-1"], 100)
    for _ in play.receive(client, 2):
        client.call("ack")
    client.call("sync")
    end_with_a_large_message(play, client)


def poll_a_queue(play: Play) -> None:
    """AMQP 0-9-1 polls an empty queue. AMQP 1.0 looks at a message, and closes its receiver."""
    client = play.connect(acknowledged=False)
    if play.case.library.protocol != AMQP_091:
        play.observer.send(play.inbox, ["job"], 100)
    client.call("poll", play.inbox)
    end_with_a_large_message(play, client)


few_senders = threading.Semaphore(4)
"""If all observers sent at once, each would take so long that the pause outlasts the shortened heartbeats."""


def subscriber_pauses(play: Play) -> None:
    """The readings fit into the buffers of a direct connection, which are much larger on the broker's host."""
    # Beyond mosquitto's queue of 1,000, a remote burst has to fit into its send buffer, however late sizegate runs.
    count = 7_000 if play.case.library.protocol == MQTT and not play.case.is_remote else 1_250
    readings = [f"reading-{number}" for number in range(count)]
    with few_senders:
        client = play.connect(acknowledged=False)
        client.call("subscribe", play.inbox, 0)
        client.call("sync")
        play.observer.send(play.inbox, readings, 200)
    time.sleep(2)
    play.add(LOST, len(set(readings) - set(play.receive(client, count))))
    end_with_a_large_message(play, client)


def remote_calls(play: Play) -> None:
    """The caller sends without acknowledgements, because it waits for a reply anyway."""
    client = play.connect(acknowledged=False)
    client.call("subscribe", play.inbox, 0)

    def answer(requests: list[str]) -> None:
        client.call("sync")
        play.observer.send(play.inbox, list(play.arrived(requests)), 100)
        play.add(LOST, len(set(requests) - set(play.receive(client, len(requests)))))

    play.send(client, "first")
    answer(["first"])
    answer(play.send_large(client))
    play.send(client, "last")
    answer(["last"])


def transaction(play: Play) -> None:
    client = play.connect(acknowledged=False)
    client.call("begin")
    play.send(client, "first")
    client.call("commit")
    play.send(client, "second")
    large = play.send_large(client)
    client.call("commit")
    client.call("close")
    arrived = play.arrived(["first", "second", *large])
    play.add(LOST, len({"first", *large} - arrived))
    # The second transaction arrives whole or not at all.
    play.add(LOST if large else LEAKED, ("second" in arrived) != bool(large))


def idle(play: Play) -> None:
    """The library handles its heartbeats for longer than any broker waits."""
    client = play.connect(acknowledged=True)
    client.call("receive", 1, 3.2 * HEARTBEAT)
    end_with_a_large_message(play, client)


def fleet(play: Play) -> None:
    client = play.connect(acknowledged=True)
    client.call("fleet", 100, play.outbox)
    play.expect([f"device-{number}" for number in range(100)])
    end_with_a_large_message(play, client)


def storm(play: Play) -> None:
    """Thousands of slow devices reconnect at once, so all of them are in their handshake at the same time."""
    client = play.connect(acknowledged=True)
    client.call("storm", 3_000, 3, 4, play.outbox)
    play.expect([f"device-{number}" for number in range(3_000)])


def late_readers(play: Play) -> None:
    """Subscribers with a fixed receive buffer read large messages late. Their kernel drops many small segments."""
    client = play.connect(acknowledged=False)
    client.call("subscribe_many", 200, play.inbox, 100_000)
    for _ in range(2):
        play.observer.send(play.inbox, ["firmware"], 1_000_000)
        time.sleep(3)
        play.add(HUNG, client.call("read_all", play.inbox, 1_000_000, 8) or 0)


LOCAL, REMOTE = (False, False), (True, False)
# The long scenarios come first, so that the short ones run beside them.
SCENARIOS = [
    Scenario(idle, CLIENTS),
    Scenario(long_job, AMQP_CLIENTS, paths=(LOCAL,)),
    Scenario(late_readers, ["devices"], sends_large=False, paths=(LOCAL,)),
    Scenario(storm, ["devices"], sends_large=False, paths=(REMOTE,)),
    Scenario(subscriber_pauses, CLIENTS, paths=(LOCAL,)),
    Scenario(publish_with_acknowledgements, SENDERS),
    Scenario(publish_and_exit, SENDERS),
    Scenario(short_job, AMQP_CLIENTS),
    Scenario(all_jobs_done, AMQP_CLIENTS),
    Scenario(poll_a_queue, AMQP_CLIENTS),
    Scenario(remote_calls, CLIENTS),
    Scenario(transaction, TRANSACTORS),
    Scenario(fleet, ["MQTT.js", "MQTT.js 5"]),
]
