"""Scenarios in which a connection ends, or is replaced, while messages are on their way."""

import contextlib
import dataclasses
import signal
import subprocess
import threading
import time
from collections.abc import Iterator

from libraries import Client
from observers import AmqpObserver
from play import AFTER_THE_END, CUT, LOST, Play
from sites import ports

MAX_LOST_DELIVERIES = 650
"""So many messages of 2 kB are 1 MiB and sizegate's receive buffer."""


def publish_until_it_fails(play: Play, client: Client) -> None:
    """The connection has ended. The client never reads, so it loses each message that it can still write."""
    play.is_cut_wanted = True
    for _ in range(60):
        time.sleep(0.1)
        client.call("send_ahead" if play.case.library.name == "paho" else "send", play.outbox, "<late>", 100)
        if client.errors:
            return
        play.add(AFTER_THE_END)


def mosquitto_stops(play: Play) -> None:
    """Like umqtt, paho without its loop only writes."""
    with play.site.own_mosquitto() as (port, broker), play.own_entrance(port):
        client = play.connect(acknowledged=False)
        broker.terminate()
        broker.wait()
        publish_until_it_fails(play, client)


def rabbitmq_stops(play: Play) -> None:
    client = play.connect(acknowledged=False)
    play.observer.close()
    play.site.rabbitmqctl(play.entrance, "stop_app")
    try:
        publish_until_it_fails(play, client)
    finally:
        play.site.rabbitmqctl(play.entrance, "start_app")
        play.observer = AmqpObserver(play.entrance.broker)


def heartbeats_are_missed(play: Play) -> None:
    """RabbitMQ resets the idle publisher after two or three heartbeats."""
    client = play.connect(acknowledged=False)
    client.call("reconnect_with_heartbeat", 1)
    time.sleep(6)
    publish_until_it_fails(play, client)


@contextlib.contextmanager
def blocked_consumer(play: Play) -> Iterator[Client]:
    """RabbitMQ no longer reads this paused consumer, but would deliver its whole queue without acknowledgements."""
    observer = AmqpObserver(play.entrance.broker)
    play.observer.send(play.inbox, ["reading"] * 10_000, 2_000)
    client = play.connect(acknowledged=False)
    client.call("subscribe", play.inbox, 0)
    play.site.rabbitmqctl(play.entrance, "set_vm_memory_high_watermark", "0")
    try:
        play.send(client, "result")
        time.sleep(1)
        before = observer.count(play.inbox)
        assert before > 2 * MAX_LOST_DELIVERIES, "the sockets have taken the whole queue"

        play.is_cut_wanted = True
        yield client
        time.sleep(3)
        play.add(LOST, max(0, before - observer.count(play.inbox) - MAX_LOST_DELIVERIES))
    finally:
        play.site.rabbitmqctl(play.entrance, "set_vm_memory_high_watermark", "0.6")
        observer.close()


def consumer_dies_in_an_alarm(play: Play) -> None:
    with blocked_consumer(play) as client:
        client.process.kill()


def consumer_is_drained_in_an_alarm(play: Play) -> None:
    """Without sizegate there is no drain, and nothing is lost."""
    with play.own_entrance(play.entrance.broker) as sizegate:
        if sizegate:
            with blocked_consumer(play) as client:
                sizegate.terminate()
                time.sleep(0.5)
                client.call("receive", 10_000, 1)


def consumer_dies_with_a_backlog(play: Play) -> None:
    """Its next process needs the exclusive queue again."""
    client = play.connect(acknowledged=False)
    own = f"own-{play.inbox}"
    client.call("own", own)
    play.send(client, "result")
    client.call("subscribe", play.inbox, 0)
    play.observer.send(play.inbox, ["reading"] * 200, 100_000)
    play.expect(["result"])

    client.process.kill()
    time.sleep(2)
    play.add(CUT, play.observer.exists(own))


def twins_log_in_by_turns(play: Play) -> None:
    """A device that a busy machine has kept from publishing in its turn is cut off directly too."""
    names = [f"twin-{number}" for number in range(15)]
    in_turn = play.connect(acknowledged=False).call("log_in_by_turns", play.outbox, [f"<{name}>" for name in names])
    arrived = play.arrived(names)
    for name, was_in_turn in zip(names, in_turn, strict=True):
        play.add(LOST if was_in_turn else CUT, name not in arrived)


def publisher_hears_its_own_backlog(play: Play) -> None:
    """RabbitMQ reads nothing from an MQTT client while its write to that client blocks."""
    names = [f"reading-{number}" for number in range(150)]
    play.connect(acknowledged=False).call("send_with_echo", play.outbox, [f"<{name}>" for name in names], 100_000)
    play.expect(names)
    play.add(CUT, "offline" in set(play.observer.arrivals(play.outbox, 2)))


def lagging_service(play: Play) -> tuple[Client, list[str]]:
    """A subscriber at QoS 0 that is so far behind that RabbitMQ has not read its results."""
    client = play.connect(acknowledged=False)
    client.call("start_service", play.outbox, play.inbox)
    play.expect(["online"])
    play.observer.send(play.inbox, ["reading"] * 160, 100_000)
    time.sleep(1)

    results = [f"result-{number}" for number in range(5)]
    for name in results:
        client.call("send_ahead", play.outbox, f"<{name}>", 100)
    time.sleep(0.5)
    return client, results


def lagging_service_restarts(play: Play) -> None:
    """The Will of the old process must not follow the status of the new one."""
    old, _ = lagging_service(play)
    old.process.kill()
    time.sleep(2)
    play.connect(acknowledged=False).call("start_service", play.outbox, play.inbox)
    statuses = [name for name in play.observer.arrivals(play.outbox, 6) if name in ("online", "offline")]
    play.add(CUT, statuses[-1:] != ["online"])


def lagging_service_is_drained(play: Play) -> None:
    """Without sizegate there is no drain, and nothing is lost."""
    with play.own_entrance(play.entrance.broker) as sizegate:
        if sizegate:
            client, results = lagging_service(play)
            play.is_cut_wanted = True
            sizegate.terminate()
            client.call("receive", 160, 1)
            play.expect(results)


def send_each_alone(play: Play, client: Client, websocket_port: int | None = None) -> None:
    """The device always uses the same id, so its next connection ends the last one, which may still be sending.

    That loses messages directly too, which must not excuse a loss. So there is no direct play.
    """
    if play.is_through_sizegate:
        kilobytes = [1, 12, 24, 45, 100, 300] * 3
        sizes = {f"reading-{number}": 1_000 * size for number, size in enumerate(kilobytes)}
        client.call("send_each_alone", play.outbox, [(f"<{name}>", size) for name, size in sizes.items()], websocket_port)
        play.expect(list(sizes))


def reconnects_while_sizegate_pauses(play: Play) -> None:
    with play.own_entrance(play.entrance.broker) as sizegate:
        if sizegate:
            with pausing(sizegate):
                send_each_alone(play, play.connect(acknowledged=False))


def reconnects_over_websocket(play: Play) -> None:
    port = next(ports)
    play.entrance = dataclasses.replace(play.entrance, flags=f"{play.entrance.flags} --listen wss://0.0.0.0:{port}")
    with play.own_entrance(play.entrance.broker):
        send_each_alone(play, play.connect(acknowledged=False), port)


@contextlib.contextmanager
def pausing(process: subprocess.Popen[bytes]) -> Iterator[None]:
    """Gives a process only short turns, as on busy cores."""
    is_done = threading.Event()

    def interrupt() -> None:
        while not is_done.wait(0.003):
            process.send_signal(signal.SIGSTOP)
            time.sleep(0.02)
            process.send_signal(signal.SIGCONT)

    thread = threading.Thread(target=interrupt)
    thread.start()
    try:
        yield
    finally:
        is_done.set()
        thread.join()


PLAYED_ALONE = (
    mosquitto_stops,
    rabbitmq_stops,
    consumer_dies_in_an_alarm,
    consumer_is_drained_in_an_alarm,
    twins_log_in_by_turns,
    reconnects_while_sizegate_pauses,
    reconnects_over_websocket,
)
"""They stop or block a shared broker, or depend on short times."""
