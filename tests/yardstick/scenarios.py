"""What ordinary applications do. Each scenario is played within the limit, and with one oversized message."""

import contextlib
import dataclasses
import os
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import bursts
import ends
import surroundings
from forwarder import forwarded
from groups import FLEET_LIMIT, simultaneous_senders
from libraries import AMQP_091, DEVICES, MQTT, PATIENCE, Client
from name_servers import NameServer
from observers import AmqpObserver, label
from play import CLOSE, CUT, DECEIVED, DUPLICATED, HUNG, LEAKED, LOST, Play
from sites import (
    BROADBAND_BROKER_HOST,
    CLIENT_HOST,
    DISTANT_BROKER_HOST,
    DISTANT_CLIENT_HOST,
    HEARTBEAT,
    LIMIT,
    RABBITMQ_FOR_MQTT,
    ports,
)

MQTT_CLIENTS = ["paho", "paho 5", "MQTT.js", "MQTT.js 5"]
TRANSACTORS = ["pika", "aio-pika", "py-amqp", "php-amqplib"]
AMQP_CLIENTS = [*TRANSACTORS, "amqplib", "Proton", "rhea"]
CLIENTS = MQTT_CLIENTS + AMQP_CLIENTS
JAVA_AND_GO = ["Paho Java", "Paho Java 5", "HiveMQ 5", "paho.golang 5", "amqp091-go", "Qpid JMS"]
SENDERS = [*CLIENTS, *JAVA_AND_GO, "kombu", "Celery", "Spring Boot", "rabbitmq-c"]
MAX_CONNECTIONS = 50
LISTENER = "spring.rabbitmq.listener.simple"
DETACH = "--on-oversize-for user:guest=detach"
RATE = f"--rate peer:{DISTANT_CLIENT_HOST}=20msg/s"
RECEIVE_LIMIT = "--max-receive-size 1000"
TWO_THREADS = "--threads 2"
NO_BUDGET = "--buffer-memory=0"
QUICK_DRAIN = "--drain-timeout 0s"
CLUSTER_DRAIN = "--drain-timeout 25s"
LONG_DRAIN = "--drain-timeout 30m"
WAIT_FOR_JOBS = f"{LONG_DRAIN} --drain-jobs wait"


@dataclasses.dataclass(frozen=True)
class Scenario:
    play: Callable[[Play], None]
    libraries: list[str]
    sends_large: bool = True
    """Without a large message, there is no oversized case."""
    paths: tuple[tuple[bool, bool], ...] = ()
    """Pairs of `is_remote` and `uses_tls` that are always played. Otherwise the cases take the four paths in turn."""
    flags: str = ""
    """What sizegate gets besides its limit."""
    memory: int | None = None
    """sizegate's memory limit in MiB. Such scenarios are played alone."""
    broker: str | None = None
    """Replaces the usual broker of each library."""
    limit: int = LIMIT
    is_always_oversized: bool = False
    """Whether the only case, without `sends_large`, has oversized messages of its own."""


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


def small_large_small(play: Play) -> None:
    """The broker may confirm both small messages at once, after sizegate has refused the one between them."""
    client = play.connect(acknowledged=True)
    permitted, succeeded = [], []
    for number in range(5):
        first, large, last = (f"{name}-{number}" for name in ("first", "large", "last"))
        succeeded += play.pipeline(client, {first: 100, large: play.large_size(client), last: 100})
        permitted += [first, last] if play.case.is_oversized else [first, large, last]
    client.call("close")
    arrived = play.arrived({*permitted, *succeeded})
    play.add(LOST, len(set(permitted) - arrived))
    if play.case.library.has_refusals:
        play.add(DECEIVED, len(set(succeeded) - arrived))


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


def take_a_job_after_a_publish(play: Play) -> None:
    """The library expects the answer to its basic.get. If another frame comes first, nobody gets the job."""
    play.observer.send(play.inbox, ["job"], 100)
    client = play.connect(acknowledged=False)
    play.expect(play.send_large(client))
    taken = client.call("take", play.inbox) or play.connect(acknowledged=False).call("take", play.inbox)
    play.add(LOST, not taken)


def retry_beside_an_exclusive_queue(play: Play) -> None:
    """A library that takes a refusal for a broken connection reconnects, and so loses its queue for replies."""
    client = play.connect(acknowledged=True)
    replies = f"{play.inbox}-replies"
    client.call("own", replies)
    play.expect(play.send_large(client))
    assert isinstance(play.observer, AmqpObserver)
    play.add(CUT, not play.observer.exists(replies))


def send_the_result(play: Play, client: Client) -> list[str]:
    """Sends a result without waiting for an answer, and acknowledges the oldest job. Returns what has to arrive."""
    result = play.send_large(client)
    # Some libraries write an acknowledgement before an earlier message.
    client.call("sync")
    client.call("ack")
    return result


def expect_the_result_or_the_job(play: Play, client: Client, result: list[str]) -> None:
    """After the worker has ended, a job without a result must still be in its queue."""
    client.call("sync")
    client.call("close")
    client.process.kill()
    if not result or "large" not in play.arrived(result):
        play.add(LOST, "job" not in play.arrived(["job"], play.inbox))


def work(play: Play, client: Client, prefetch: int, seconds: float) -> None:
    """A worker takes a job, and sends its result after some seconds."""
    client.call("subscribe", play.inbox, prefetch)
    play.observer.send(play.inbox, ["job"], 20_000)
    play.receive(client, 1)
    others = [f"job-{number}" for number in range(1, prefetch)]
    play.observer.send(play.inbox, others, 20_000)
    time.sleep(seconds)
    result = send_the_result(play, client)
    received = play.receive(client, len(others))
    expect_the_result_or_the_job(play, client, result)
    if not client.is_cut and not client.errors:
        play.add(LOST, len(set(others) - set(received)))


def short_job(play: Play) -> None:
    work(play, play.connect(acknowledged=False), prefetch=1, seconds=0)


def job_with_unread_confirms(play: Play) -> None:
    """The worker selects confirms, but has no handler for a nack."""
    client = play.connect(acknowledged=False)
    client.call("select_confirms")
    work(play, client, prefetch=1, seconds=0)


def worker_on_two_queues(play: Play) -> None:
    """Each consumer has a prefetch of 1, so the channel may hold two jobs. The log's hint then names `detach`."""
    client = play.connect(acknowledged=False)
    client.call("select_confirms")
    idle_queue = f"{play.inbox}-idle"
    play.observer.create(idle_queue)
    client.call("subscribe", idle_queue, 1)
    work(play, client, prefetch=1, seconds=0)


def worker_polls_its_job(play: Play) -> None:
    """No prefetch limits basic.get, so this worker needs `detach` too."""
    client = play.connect(acknowledged=False)
    client.call("select_confirms")
    play.observer.send(play.inbox, ["job"], 20_000)
    client.call("get", play.inbox)
    expect_the_result_or_the_job(play, client, send_the_result(play, client))


def listener_with_confirms(play: Play) -> None:
    """The listener publishes its result, and acknowledges without waiting. Its prefetch is 1."""
    client = play.connect(acknowledged=True, option=f"{LISTENER}.prefetch=1")
    play.observer.send(play.inbox, ["job", "job-1", "job-2"], 100)
    client.call("work", play.inbox, play.outbox, play.large_size(client))
    # A job that stays is delivered again.
    play.add(LOST, "job" not in play.receive(client, 3))
    client.call("close")
    client.process.kill()
    if play.case.is_oversized:
        play.add(LOST, "job" not in play.arrived(["job"], play.inbox))
    else:
        play.expect(["large", "job-1", "job-2"])


def work_off_a_backlog(play: Play, inbox: str, option: str = "") -> None:
    """A listener with its library's default prefetch answers 300 jobs. Only the sixth has a large result."""
    client = play.connect(acknowledged=True, option=option)
    others = [f"job-{number}" for number in range(299)]
    play.observer.send(inbox, [*others[:5], "job", *others[5:]], 100)
    client.call("work", inbox, play.outbox, play.large_size(client))
    arrived = play.arrived(others if play.case.is_oversized else [*others, "large"])
    client.process.kill()
    undone = len(set(others) - arrived)
    play.add(LOST, undone)
    # The broker's own limit stops this listener too, so a loss alone would pass the comparison.
    play.add(HUNG, undone > 0 and play.is_through_sizegate)
    if "large" not in arrived:
        play.add(LOST, "job" not in play.arrived(["job"], inbox))


def backlog_in_a_classic_queue(play: Play) -> None:
    work_off_a_backlog(play, play.inbox)


def backlog_in_a_quorum_queue(play: Play) -> None:
    """Each close of the channel would count against the delivery limit of all prefetched jobs."""
    assert isinstance(play.observer, AmqpObserver)
    inbox = f"{play.inbox}-quorum"
    play.observer.create_quorum_queue(inbox)
    work_off_a_backlog(play, inbox)


def backlog_in_batches(play: Play) -> None:
    """The listener acknowledges ten jobs at once, so a close would make it run finished jobs again."""
    work_off_a_backlog(play, play.inbox, f"{LISTENER}.batch-size=10")


def workers_wait_for_confirms(play: Play) -> None:
    """Two workers share a channel. The older job is acknowledged while the other worker waits for its confirm."""
    acknowledge_during_a_send(play, jobs=["job-0", "job-1"])


def publisher_beside_a_worker(play: Play) -> None:
    """The only open job has nothing to do with the publisher that shares its channel."""
    acknowledge_during_a_send(play, jobs=["job-0"])


def acknowledge_during_a_send(play: Play, jobs: list[str]) -> None:
    client = play.connect(acknowledged=True)
    client.call("subscribe", play.inbox, 2)
    play.observer.send(play.inbox, jobs, 100)
    play.receive(client, len(jobs))
    client.call("ack_during_send", play.outbox, "<large>", play.large_size(client))
    play.send(client, "last")
    play.expect(["last"])
    # The broker's own limit cuts the channel too, so a cut alone would pass the comparison.
    play.add(CUT, client.is_cut and play.is_through_sizegate)


def jobs_side_by_side(play: Play) -> None:
    """Like MassTransit, a pool runs many jobs on one channel. The oldest ends while a later one waits for its confirm."""
    client = play.connect(acknowledged=False)
    client.call("subscribe", play.inbox, 16)
    play.observer.send(play.inbox, [f"job-{number}" for number in range(16)], 100)
    play.receive(client, 16)
    client.call("select_confirms")
    large = play.send_large(client)
    client.call("ack")
    client.call("receive", 1, 1)
    play.send(client, "last")
    play.expect([*large, "last"])
    # The broker's own limit cuts the channel too, so a cut alone would pass the comparison.
    play.add(CUT, client.is_cut and play.is_through_sizegate)


def acknowledge_at_the_confirm(play: Play) -> None:
    """The worker sends the results of all its jobs, and acknowledges each job when its confirm arrives."""
    client = play.connect(acknowledged=False)
    client.call("subscribe", play.inbox, 3)
    play.observer.send(play.inbox, ["job-0", "job-1", "job-2"], 100)
    play.receive(client, 3)
    client.call("select_confirms")
    play.send(client, "first")
    large = play.send_large(client)
    client.call("ack")
    client.call("receive", 1, 1)
    play.send(client, "last")
    play.expect(["first", *large, "last"])
    # The broker's own limit cuts the channel too, so a cut alone would pass the comparison.
    play.add(CUT, client.is_cut and play.is_through_sizegate)


def slow_job_among_many(play: Play) -> None:
    """A pool of threads acknowledges hundreds of later jobs out of order, while the first one is still running."""
    client = play.connect(acknowledged=False)
    jobs = ["job", *(f"job-{number}" for number in range(1, 400))]
    client.call("subscribe", play.inbox, len(jobs))
    play.observer.send(play.inbox, jobs, 100)
    play.receive(client, len(jobs))
    client.call("ack_all_but_the_oldest")
    expect_the_result_or_the_job(play, client, send_the_result(play, client))


def long_job(play: Play) -> None:
    """The job ends shortly before the broker would give the worker up. Meanwhile, further jobs wait for it.

    On the broker's host they are 1 MB. Behind veth, RabbitMQ itself cuts such a worker off in some runs.
    """
    work(play, play.connect(acknowledged=False), prefetch=5 if play.case.is_remote else 50, seconds=1.7 * HEARTBEAT)


@contextlib.contextmanager
def shutdown_during_a_job(play: Play, *subscriptions: str) -> Iterator[Client]:
    """sizegate gets SIGTERM during a job. Yields the worker when it has tried to acknowledge the job."""
    with play.own_entrance(play.entrance.broker) as sizegate:
        client = play.connect(acknowledged=False)
        client.call("subscribe", play.inbox, 1)
        for address in subscriptions:
            client.call("subscribe", address, 0)
        play.observer.send(play.inbox, ["job"], 100)
        play.add(LOST, play.receive(client, 1) != ["job"])
        if sizegate:
            sizegate.terminate()
            play.is_cut_wanted = True
        time.sleep(2)
        client.call("ack")
        yield client
        client.call("receive", 1, 1)
        if sizegate:
            try:
                sizegate.wait(PATIENCE)
            except subprocess.TimeoutExpired:
                play.add(HUNG)
        client.process.kill()


def has_job_returned(play: Play) -> bool:
    """Whether the next worker would get the job."""
    return "job" in play.arrived(["job"], play.inbox)


def answer_during_a_shutdown(play: Play) -> None:
    """After its acknowledgement, the worker needs a reply of the broker before it can send its result."""
    with shutdown_during_a_job(play) as client:
        # In AMQP 0-9-1, this is a declaration. In AMQP 1.0, `send` also has to open its link.
        client.call("sync")
        play.send(client, "result")


def job_during_a_shutdown(play: Play) -> None:
    answer_during_a_shutdown(play)
    play.add(DUPLICATED, has_job_returned(play))
    play.expect(["result"])


def job_returns_in_a_shutdown(play: Play) -> None:
    """By default, sizegate waits for no job. A job without a result must be in its queue again."""
    answer_during_a_shutdown(play)
    if not has_job_returned(play):
        play.expect(["result"])


def listen_during_a_shutdown(play: Play) -> None:
    """The worker also has a subscription with auto-ack. Each event has to reach the worker or stay in its queue."""
    address, events = f"{play.inbox}-events", [f"event-{number}" for number in range(20)]
    play.observer.create(address)
    with shutdown_during_a_job(play, address) as client:
        play.observer.send(address, events, 100)
        missing = set(events) - set(play.receive(client, len(events)))
    play.add(LOST, len(missing - play.arrived(missing, address)))


def events_during_a_shutdown(play: Play) -> None:
    listen_during_a_shutdown(play)
    play.add(DUPLICATED, has_job_returned(play))


def events_stay_in_a_shutdown(play: Play) -> None:
    """By default, the worker's connection ends before these events."""
    listen_during_a_shutdown(play)


def short_job_during_a_shutdown(play: Play) -> None:
    """The idle fleet is older than the busy devices and the job, so those have nearly the whole drain to finish."""
    with play.own_entrance(play.entrance.broker) as sizegate, ThreadPoolExecutor() as threads:
        play.connect(acknowledged=False, library=DEVICES).call("join", 3_000)
        busy = play.connect(acknowledged=False, library=DEVICES)
        busy.call("join", 40)
        client = play.connect(acknowledged=False)
        chatter = threads.submit(busy.call, "chatter", 6)
        results = [f"result-{number}" for number in range(500)]
        for number, name in enumerate(results):
            if sizegate and number == 100:
                sizegate.terminate()
            play.send(client, name)
            time.sleep(0.01)
        client.call("close")
        play.add(CUT, chatter.result() or 0)
        play.expect(results)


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
    # With its queue of 1,000, mosquitto holds 1,347 readings for a remote client, and 1,222 while sizegate does not run.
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


def commit_on_a_timer(play: Play, seconds: float) -> None:
    """A consumer in a transaction takes one message at a time. The first one is over its receive limit."""
    client = play.connect(acknowledged=False)
    client.call("begin")
    play.observer.send(play.inbox, ["large"], 20_000)
    play.observer.send(play.inbox, ["small"], 100)
    client.call("subscribe", play.inbox, 1)
    received = []
    for _ in range(3):
        for start in client.call("receive", 1, seconds):
            received.append(label(start))
            client.call("ack")
        client.call("commit")
    play.add(LOST, "small" not in received and not client.is_cut and not client.errors)
    play.add(CUT, bool(client.errors) and not client.is_cut)


def fast_commit_timer(play: Play) -> None:
    commit_on_a_timer(play, seconds=1)


def slow_commit_timer(play: Play) -> None:
    commit_on_a_timer(play, seconds=5)


def idle(play: Play) -> None:
    """The library handles its heartbeats for longer than any broker waits."""
    client = play.connect(acknowledged=True)
    client.call("receive", 1, 3.2 * HEARTBEAT)
    end_with_a_large_message(play, client)


def broker_pauses(play: Play) -> None:
    """A message just within the limit still waits for the broker when the next one is refused."""
    client = play.connect(acknowledged=True)
    os.kill(play.entrance.broker_process, signal.SIGSTOP)
    threading.Timer(8, os.kill, [play.entrance.broker_process, signal.SIGCONT]).start()
    # The broker's answer to this one would reset a connection that sizegate has closed too early.
    client.call("send_ahead", play.outbox, "<first>", 100)
    client.call("send_ahead", play.outbox, "<second>", LIMIT - 50_000)
    large = play.send_large(client)
    play.expect(["first", "second", *large])


def broker_returns(play: Play) -> None:
    """The client starts while its broker is away for longer than `--connect-timeout`, and relies on its retries."""
    port = next(ports)
    with play.own_entrance(port):
        client = play.connect(acknowledged=True)
        client.call("receive", 1, 6)
        with forwarded(port, play.entrance.broker):
            play.send(client, "first")
            play.expect(["first"])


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


def burst(play: Play) -> None:
    """As many devices as the manual's sizing rule allows send their stored readings at once. The broker keeps up."""
    assert play.case.memory
    client = play.connect(acknowledged=True)
    client.call("join", simultaneous_senders(play.case.memory, uses_tls=play.case.uses_tls))
    play.add(LOST, client.call("burst", 200, 1_000) or 0)


def paced_subscriber(play: Play) -> None:
    """Beside an idle fleet, one subscriber gets a message now and then. No traffic hides a wait for a timer of TCP."""
    play.connect(acknowledged=False, library=DEVICES).call("join", 3_000)
    client = play.connect(acknowledged=False)
    client.call("subscribe", play.inbox, 0)
    client.call("sync")
    for number, size in enumerate([1_200, 4_000, 30_000, 90_000] * 3):
        time.sleep(0.3)
        play.deliver(client, f"reading-{number}", size)


def distant_device(play: Play) -> Client:
    """Connects one device behind the delay line, beside an idle fleet."""
    play.connect(acknowledged=False, library=DEVICES).call("join", 2_600)
    return play.connect(acknowledged=False, host=DISTANT_BROKER_HOST)


def one_connection_for_each_message(play: Play) -> None:
    ends.send_each_alone(play, distant_device(play))


def subscribed_device_leaves(play: Play) -> None:
    """A distant device closes its socket while a delivery arrives. Its kernel then discards what it has not sent."""
    client = distant_device(play)
    names = [f"reading-{number}" for number in range(20)]
    for name in names:
        client.call("send_and_leave", play.outbox, f"<{name}>", 12_000, play.inbox)
    play.expect(names)


def backlog_under_a_rate(play: Play) -> None:
    """A distant device sends its stored readings. Its pings wait behind those that its window has not let out."""
    client = distant_device(play)
    client.call("send_backlog", play.outbox, 10_000, 100)
    play.expect([f"reading-{number}" for number in range(10_000)])


def slow_modem(play: Play) -> None:
    client = play.connect(acknowledged=True)
    client.call("storm", 1, 0, 12, play.outbox)
    play.expect(["device-0"])


def device_awaits_each_acknowledgement(play: Play) -> None:
    """Like uIP and ESP-AT, it sends nothing while a segment is unacknowledged. Linux acknowledges an unread one late."""
    client = play.connect(acknowledged=True)
    names = [f"image-{number}" for number in range(5)]
    for name in names:
        play.delays.append(client.call("upload_in_steps", play.outbox, f"<{name}>", 30_000, 512) or 0)
    play.expect(names)


def upload_fills_its_window(play: Play) -> None:
    """Beside an idle fleet and without a budget, a device keeps its first receive buffer, which limits its speed.

    A direct connection has no such bound. So the delay is how much longer large messages take than the same bytes in
    small ones, which never gather in their socket.
    """
    play.connect(acknowledged=False, library=DEVICES).call("join", 200)
    client = play.connect(acknowledged=True, host=BROADBAND_BROKER_HOST)
    for _ in range(3):
        small = client.call("upload", 1_000, 2_000) or 0
        large = client.call("upload", 2, 1_000_000) or 0
        play.delays.append(max(0, large - small))


def abandoned_handshakes(play: Play) -> None:
    """Devices that have vanished in their handshake hold all places, and then others connect at once."""
    client = play.connect(acknowledged=True)
    client.call("abandon", MAX_CONNECTIONS)
    time.sleep(1)
    client.call("storm", 20, 0, 0, play.outbox)
    play.expect([f"device-{number}" for number in range(20)])


def late_readers(play: Play) -> None:
    """Subscribers with a fixed receive buffer read large messages late. Their kernel drops many small segments."""
    client = play.connect(acknowledged=False)
    client.call("subscribe_many", 200, play.inbox, 100_000)
    for _ in range(2):
        play.observer.send(play.inbox, ["firmware"], 1_000_000)
        time.sleep(3)
        play.add(HUNG, client.call("read_all", play.inbox, 1_000_000, 8) or 0)


def connect_and_publish(play: Play) -> None:
    play.send(play.connect(acknowledged=True), "reading")
    play.expect(["reading"])


def visit_old_broker(play: Play, server: NameServer) -> None:
    """Lets sizegate learn the address of the second mosquitto."""
    server.broker = CLIENT_HOST
    play.connect(acknowledged=True).call("close")


def first_query_is_lost(play: Play) -> None:
    if server := play.entrance.name_server:
        server.queries_to_lose = 1
    connect_and_publish(play)


def first_look_up_is_slow(play: Play) -> None:
    """One look-up fits into `--connect-timeout`, but two at once do not."""
    if server := play.entrance.name_server:
        server.delay = 0.35
    connect_and_publish(play)


def old_broker_still_runs(play: Play) -> None:
    """The broker moves, and the name server is always slow."""
    with play.site.second_mosquitto(play.entrance.broker):
        if server := play.entrance.name_server:
            visit_old_broker(play, server)
            # A look-up that still runs would give the next client the old address.
            time.sleep(2)
            server.broker = "127.0.0.1"
        connect_and_publish(play)


def old_broker_has_stopped(play: Play) -> None:
    """The broker moves, and the name server becomes slow at that moment."""
    if server := play.entrance.name_server:
        with play.site.second_mosquitto(play.entrance.broker):
            visit_old_broker(play, server)
        server.broker, server.delay = "127.0.0.1", 0.15
    connect_and_publish(play)


def old_broker_has_vanished(play: Play) -> None:
    """As for a container that is created again, the name fails for a moment, and the old address is silent."""
    if server := play.entrance.name_server:
        with play.site.second_mosquitto(play.entrance.broker):
            visit_old_broker(play, server)
        play.site.run(" ".join(play.site.on_client_host) + f" ip rule add sport {play.entrance.broker} blackhole")
        server.broker, server.queries_to_fail = "127.0.0.1", 4
    connect_and_publish(play)


def broker_moves_after_a_quiet_time(play: Play) -> None:
    """A cache in front of the name server keeps the old address for 30 seconds after a query."""
    if server := play.entrance.name_server:
        with play.site.second_mosquitto(play.entrance.broker):
            visit_old_broker(play, server)
            time.sleep(40)
        if time.monotonic() - server.last_query > 30:
            server.broker = "127.0.0.1"
    connect_and_publish(play)


WITH_A_NAME_SERVER = (
    broker_moves_after_a_quiet_time,
    first_query_is_lost,
    first_look_up_is_slow,
    old_broker_still_runs,
    old_broker_has_stopped,
    old_broker_has_vanished,
)
"""Their sizegates know the broker only by its name. The direct client uses the broker's address."""
FIRST_NAME_DELAYS: dict[Callable[[Play], None], float] = {old_broker_still_runs: 0.15}
"""The seconds for each query from the start on, because sizegate looks its broker up before the first client."""
LOCAL, REMOTE, REMOTE_TLS = (False, False), (True, False), (True, True)
# The long scenarios come first, so that the short ones run beside them.
SCENARIOS = [
    Scenario(surroundings.idle_minute, ["devices"], sends_large=False, paths=(LOCAL,)),
    Scenario(surroundings.client_starts_after_its_broker, ["mosquitto_pub"], sends_large=False, paths=(LOCAL,)),
    Scenario(surroundings.broker_restarts, ["devices"], sends_large=False, paths=(LOCAL,)),
    Scenario(surroundings.address_refuses_a_third, ["devices"], sends_large=False, paths=(LOCAL,)),
    Scenario(surroundings.link_is_silent, ["devices"], sends_large=False, paths=(LOCAL,)),
    Scenario(surroundings.named_broker_is_away, ["devices"], sends_large=False, paths=(LOCAL,)),
    Scenario(surroundings.host_changes_its_address, ["devices"], sends_large=False, paths=(REMOTE,)),
    Scenario(surroundings.pool_logs_in_without_ids, ["devices"], sends_large=False, paths=(LOCAL,)),
    Scenario(idle, CLIENTS),
    Scenario(long_job, AMQP_CLIENTS, paths=(LOCAL,)),
    Scenario(late_readers, ["devices"], sends_large=False, paths=(LOCAL,)),
    Scenario(storm, ["devices"], sends_large=False, paths=(REMOTE,), memory=FLEET_LIMIT),
    Scenario(burst, ["devices"], sends_large=False, paths=(REMOTE,), memory=FLEET_LIMIT),
    Scenario(burst, ["devices"], sends_large=False, paths=(REMOTE_TLS,), memory=128),
    Scenario(paced_subscriber, ["paho"], sends_large=False, paths=(REMOTE,), memory=FLEET_LIMIT),
    Scenario(one_connection_for_each_message, ["paho"], sends_large=False, paths=(REMOTE,), memory=FLEET_LIMIT),
    Scenario(ends.reconnects_while_sizegate_pauses, ["paho"], sends_large=False, paths=(LOCAL, REMOTE_TLS)),
    Scenario(ends.reconnects_while_sizegate_pauses, ["paho 5"], sends_large=False, paths=(REMOTE,), flags=TWO_THREADS),
    Scenario(ends.reconnects_over_websocket, ["paho"], sends_large=False, paths=(REMOTE_TLS,), flags=TWO_THREADS),
    Scenario(ends.mosquitto_stops, ["paho"], sends_large=False, paths=(REMOTE,)),
    Scenario(ends.heartbeats_are_missed, ["py-amqp"], sends_large=False, paths=(REMOTE,)),
    Scenario(ends.consumer_dies_in_an_alarm, ["py-amqp"], sends_large=False, paths=(REMOTE,)),
    Scenario(ends.consumer_is_drained_in_an_alarm, ["py-amqp"], sends_large=False, paths=(REMOTE,), flags=QUICK_DRAIN),
    Scenario(ends.consumer_dies_with_a_backlog, ["pika"], sends_large=False, paths=(REMOTE,)),
    Scenario(ends.twins_log_in_by_turns, ["paho"], sends_large=False, paths=(REMOTE,)),
    *(
        Scenario(play, ["paho"], sends_large=False, paths=(REMOTE,), flags=flags, broker=RABBITMQ_FOR_MQTT)
        for play, flags in [
            (ends.publisher_hears_its_own_backlog, "--rate client:*=1Mi/s"),
            (ends.lagging_service_restarts, QUICK_DRAIN),
            (ends.lagging_service_is_drained, QUICK_DRAIN),
        ]
    ),
    Scenario(ends.rabbitmq_stops, ["php-amqplib"], sends_large=False, paths=(REMOTE,)),
    Scenario(subscribed_device_leaves, ["paho"], sends_large=False, paths=(REMOTE,), memory=FLEET_LIMIT),
    Scenario(backlog_under_a_rate, ["paho"], sends_large=False, paths=(REMOTE,), flags=RATE, memory=FLEET_LIMIT),
    Scenario(slow_modem, ["devices"], sends_large=False, paths=(REMOTE,)),
    Scenario(device_awaits_each_acknowledgement, ["devices"], sends_large=False, paths=(REMOTE, REMOTE_TLS)),
    Scenario(upload_fills_its_window, ["devices"], sends_large=False, paths=(REMOTE, REMOTE_TLS), flags=NO_BUDGET, memory=128),
    Scenario(slow_commit_timer, ["pika"], sends_large=False, paths=(LOCAL,), flags=RECEIVE_LIMIT),
    Scenario(broker_pauses, ["paho"], flags=CLOSE),
    Scenario(subscriber_pauses, CLIENTS, paths=(LOCAL,)),
    Scenario(publish_with_acknowledgements, SENDERS),
    Scenario(small_large_small, SENDERS),
    Scenario(publish_and_exit, SENDERS),
    Scenario(take_a_job_after_a_publish, ["rabbitmq-c"]),
    Scenario(listener_with_confirms, ["Spring Boot"]),
    Scenario(workers_wait_for_confirms, ["aio-pika", "amqplib"]),
    Scenario(backlog_in_a_classic_queue, ["Spring Boot"]),
    Scenario(backlog_in_a_quorum_queue, ["Spring Boot"]),
    Scenario(backlog_in_batches, ["Spring Boot"]),
    Scenario(publisher_beside_a_worker, ["aio-pika", "amqplib"]),
    Scenario(worker_on_two_queues, ["pika"], flags=DETACH),
    Scenario(worker_polls_its_job, ["pika"], flags=DETACH),
    Scenario(jobs_side_by_side, ["pika"]),
    Scenario(acknowledge_at_the_confirm, ["pika"]),
    Scenario(short_job, AMQP_CLIENTS),
    Scenario(all_jobs_done, AMQP_CLIENTS),
    Scenario(poll_a_queue, AMQP_CLIENTS),
    Scenario(remote_calls, CLIENTS + JAVA_AND_GO),
    Scenario(transaction, [*TRANSACTORS, "Qpid JMS"]),
    Scenario(fleet, ["MQTT.js", "MQTT.js 5"], memory=FLEET_LIMIT),
    Scenario(job_with_unread_confirms, ["py-amqp"]),
    Scenario(slow_job_among_many, ["pika", "aio-pika", "py-amqp"]),
    Scenario(retry_beside_an_exclusive_queue, ["kombu"]),
    Scenario(fast_commit_timer, TRANSACTORS, sends_large=False, paths=(REMOTE,), flags=RECEIVE_LIMIT),
    *(Scenario(play, ["paho"], sends_large=False, paths=(LOCAL,)) for play in WITH_A_NAME_SERVER),
    Scenario(
        abandoned_handshakes, ["devices"], sends_large=False, paths=(REMOTE,), flags=f"--max-connections {MAX_CONNECTIONS}"
    ),
    Scenario(job_during_a_shutdown, AMQP_CLIENTS, sends_large=False, paths=(REMOTE,), flags=WAIT_FOR_JOBS),
    Scenario(events_during_a_shutdown, ["pika"], sends_large=False, paths=(REMOTE,), flags=WAIT_FOR_JOBS),
    Scenario(job_returns_in_a_shutdown, AMQP_CLIENTS, sends_large=False, paths=(REMOTE,), flags=LONG_DRAIN),
    Scenario(events_stay_in_a_shutdown, ["pika"], sends_large=False, paths=(REMOTE,), flags=LONG_DRAIN),
    Scenario(short_job_during_a_shutdown, ["paho"], sends_large=False, paths=(REMOTE,), flags=CLUSTER_DRAIN),
    Scenario(broker_returns, ["pika select", "pika asyncio"], sends_large=False, paths=(REMOTE,)),
    *(
        Scenario(
            play,
            [*SENDERS, "plain kombu"],
            sends_large=False,
            paths=(REMOTE,),
            limit=bursts.BURST_LIMIT,
            is_always_oversized=True,
        )
        for play in (bursts.refusals_in_a_row, bursts.refusals_in_a_row_with_confirms)
    ),
]
