"""Scenarios in which a site is not steady: programs start and restart, links fail, and addresses change.

Each play has hosts, a mosquitto and a sizegate of its own. The scenarios count clients, packets and look-ups, and
their few deadlines are generous, because the machine may be busy.
"""

import contextlib
import math
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from devices import CONNACK, CONNECT, DELIVERY, PATIENCE, PUBACK, PUBLISH, SUBACK, SUBSCRIBE, Endpoint, exchange
from hosts import BROKER_PORT, SIZEGATE_PORT, Host
from name_servers import NAME, NameServer
from play import CUT, UNCONNECTED, Play
from sites import BROKER_HOST, wait_for

STALLED, OPEN_PORT = "stalled", "open port"
"""`stalled`: a connection stays open and carries nothing. `open port`: a client is accepted, but has no broker."""
CHECKS, PACKETS, LOOK_UPS = "checks", "surplus packets", "surplus look-ups"
STARTS, RESTARTS = 20, 10
MAX_RACES_LOST = 0.5
"""The share of clients that may come before sizegate has noticed its broker. On a busy machine, up to 40 % do."""
MAX_RETURN = 3
"""The seconds until a distant broker can be reached again. sizegate needs one of them on an idle machine."""
MAX_IDLE_PACKETS = 6
"""TCP's keep-alive sends a few packets a minute."""
BROKER_HOST_IPV6, CLIENT_HOST_IPV6, NEW_BROKER_HOST = "fd00::2", "fd00::1", "198.18.9.2"


def start_sizegate(play: Play, host: Host, broker: str, name_server: NameServer | None = None) -> Endpoint:
    """Returns where the devices of this host connect. A direct play starts nothing, and uses no name."""
    if not play.entrance.program:
        return Endpoint(host, broker, BROKER_PORT)
    host.start_sizegate(play.entrance.program, NAME if name_server else broker, name_server)
    return Endpoint(host, "127.0.0.1", SIZEGATE_PORT)


def open_endpoint(play: Play, host: Host, broker: str, name_server: NameServer | None = None) -> Endpoint:
    """Starts sizegate in front of a running broker, and waits for its port."""
    endpoint = start_sizegate(play, host, broker, name_server)
    wait_for(lambda: not play.is_through_sizegate or host.listens_on(SIZEGATE_PORT))
    return endpoint


@contextlib.contextmanager
def two_hosts(play: Play) -> Iterator[tuple[Host, Host]]:
    """Yields the host of the devices, and that of the broker."""
    with Host(play.site) as near, Host(play.site) as far:
        near.plug_into(far)
        yield near, far


def becomes_true(condition: Callable[[], object], seconds: float) -> bool:
    """The last try begins after the deadline, so a pause of this thread cannot cause a failure."""
    deadline = time.monotonic() + seconds
    while True:
        is_last_try = time.monotonic() > deadline
        if condition():
            return True
        if is_last_try:
            return False
        time.sleep(0.05)


def count_lost_races(play: Play, admitted: list[bool]) -> None:
    failed = admitted.count(False)
    if failed > MAX_RACES_LOST * len(admitted):
        play.add(UNCONNECTED, failed)


def client_starts_after_its_broker(play: Play) -> None:
    """sizegate starts first. As with `After=mosquitto.service`, a script starts when mosquitto is ready."""
    admitted = []
    for _ in range(STARTS):
        with Host(play.site) as host, host.entered():
            endpoint = start_sizegate(play, host, "127.0.0.1")
            script = f"mosquitto_pub -h {endpoint.address} -p {endpoint.port} -q 1 -t status -m started".split()
            host.start_mosquitto()
            admitted.append(subprocess.run(script, check=False, capture_output=True, timeout=60).returncode == 0)
    count_lost_races(play, admitted)


def broker_restarts(play: Play) -> None:
    """The broker is away for a moment, and a device tries once, 20 ms after its return."""
    with Host(play.site) as host:
        broker = host.start_mosquitto()
        endpoint = open_endpoint(play, host, "127.0.0.1")
        admitted = []
        for _ in range(RESTARTS):
            play.add(UNCONNECTED, not becomes_true(endpoint.admits_a_device, MAX_RETURN))
            time.sleep(0.1)
            broker.terminate()
            broker.wait()
            time.sleep(0.08)
            broker = host.start_mosquitto()
            time.sleep(0.02)
            admitted.append(endpoint.admits_a_device())
        count_lost_races(play, admitted)


def address_refuses_a_third(play: Play) -> None:
    """The broker's address is a Service with one dead node. Only a direct device has to try again."""
    with two_hosts(play) as (near, far), ThreadPoolExecutor(50) as threads:
        far.start_mosquitto()
        endpoint = open_endpoint(play, near, BROKER_HOST)
        # At most two refusals follow each other. A fixed rhythm could hit each retry of one device.
        far.add_rule("--syn --match statistic --mode nth --every 3 --packet 0 --jump ACCEPT")
        far.add_rule("--syn --match statistic --mode random --probability 0.5 --jump REJECT --reject-with tcp-reset")
        tries = 1 if play.is_through_sizegate else 20

        def gets_in() -> bool:
            return any(endpoint.admits_a_device() for _ in range(tries))

        logins = []
        for _ in range(200):
            logins.append(threads.submit(gets_in))
            time.sleep(0.05)
        play.add(UNCONNECTED, sum(not login.result() for login in logins))


def link_is_silent(play: Play) -> None:
    """The link to the broker carries nothing for 8 s. Devices come in the last 2 s, and their kernel retries."""
    with two_hosts(play) as (near, far), ThreadPoolExecutor(21) as threads:
        far.start_mosquitto()
        endpoint = open_endpoint(play, near, BROKER_HOST)
        far.add_rule("--jump DROP")
        # This device shows the silence to sizegate. It waits longer than `--connect-timeout`, so it does not count.
        threads.submit(endpoint.knock)
        time.sleep(6)

        end = time.monotonic() + 2
        logins = []
        for left in reversed(range(20)):
            logins.append(threads.submit(endpoint.admits_a_device))
            time.sleep(max(0, end - left / 10 - time.monotonic()))
        far.remove_rules()
        play.add(UNCONNECTED, sum(not login.result() for login in logins))


def named_broker_is_away(play: Play) -> None:
    """Devices keep trying during an outage. sizegate may look its broker up once a second."""
    with two_hosts(play) as (near, far):
        broker = far.start_mosquitto()
        name_server = near.start_name_server(BROKER_HOST)
        endpoint = open_endpoint(play, near, BROKER_HOST, name_server)
        play.add(UNCONNECTED, not endpoint.admits_a_device())
        broker.terminate()
        broker.wait()
        play.add(OPEN_PORT, not becomes_true(lambda: not endpoint.knock(), PATIENCE))
        # A device that came before the port closed is held for 4 s, and each of its dials has a look-up of its own.
        time.sleep(4.5)

        began, earlier = time.monotonic(), name_server.look_ups
        for _ in range(24):
            endpoint.knock()
            time.sleep(0.25)
        look_ups = name_server.look_ups - earlier
        # One further look-up may have begun before the count.
        play.add(LOOK_UPS, max(0, look_ups - math.ceil(time.monotonic() - began) - 1))

        far.start_mosquitto()
        play.add(UNCONNECTED, not becomes_true(endpoint.admits_a_device, MAX_RETURN))


def recovers(endpoint: Endpoint, device: socket.socket, use: Callable[[socket.socket], None], *setup: bytes) -> bool:
    """Whether a device can use its connection, or learns of its end and can use a new one."""
    try:
        use(device)
    except TimeoutError:
        return False
    except OSError:

        def reconnects() -> bool:
            with contextlib.suppress(OSError):
                again = endpoint.log_in()
                if setup:
                    exchange(again, *setup)
                use(again)
                return True
            return False

        return becomes_true(reconnects, MAX_RETURN)
    return True


def host_changes_its_address(play: Play) -> None:
    """The devices use IPv6, so sizegate borrows the host's IPv4 address to reach its broker. Then that one changes."""
    with two_hosts(play) as (near, far), ThreadPoolExecutor() as threads:
        near.run(f"ip address add {CLIENT_HOST_IPV6}/64 dev wire0 nodad")
        far.run(f"ip address add {BROKER_HOST_IPV6}/64 dev wire0 nodad")
        far.start_mosquitto()
        endpoint = Endpoint(near, BROKER_HOST_IPV6, open_endpoint(play, far, "127.0.0.1").port)
        neighbour = Endpoint(far, "127.0.0.1", BROKER_PORT).log_in()
        publisher, subscriber = endpoint.log_in(), endpoint.log_in()
        exchange(subscriber, SUBSCRIBE, SUBACK)

        far.run(f"ip address add {NEW_BROKER_HOST}/24 dev wire0")
        far.run(f"ip address delete {BROKER_HOST}/24 dev wire0")

        def publish(device: socket.socket) -> None:
            exchange(device, PUBLISH, PUBACK)

        def listen(device: socket.socket) -> None:
            """The subscriber sends nothing, so no failed write reveals the loss."""
            publish(neighbour)
            exchange(device, b"", DELIVERY)

        results = [
            threads.submit(recovers, endpoint, publisher, publish),
            threads.submit(recovers, endpoint, subscriber, listen, SUBSCRIBE, SUBACK),
        ]
        play.add(STALLED, sum(not it.result() for it in results))


def pool_logs_in_without_ids(play: Play) -> None:
    """As with paho's defaults, the clients share a user and an address. 50 log in each second, publish, and stay."""
    with Host(play.site) as host, ThreadPoolExecutor(100) as threads:
        host.start_mosquitto()
        endpoint = open_endpoint(play, host, "127.0.0.1")

        def log_in() -> float | None:
            began = time.monotonic()
            try:
                # paho writes a first message without waiting for the CONNACK.
                exchange(endpoint.connect(), CONNECT + PUBLISH, CONNACK + PUBACK)
            except OSError:
                return None
            return time.monotonic() - began

        logins = []
        for _ in range(100):
            logins.append(threads.submit(log_in))
            time.sleep(0.02)
        play.delays += [seconds for login in logins if (seconds := login.result()) is not None]
        play.add(UNCONNECTED, len(logins) - len(play.delays))


def idle_minute(play: Play) -> None:
    """One silent device is connected to a broker that has a name and a host of its own."""
    with two_hosts(play) as (near, far):
        far.start_mosquitto()
        name_server = near.start_name_server(BROKER_HOST)
        device = open_endpoint(play, near, BROKER_HOST, name_server).log_in()
        # The checks and look-ups of the start do not count.
        time.sleep(3)

        earlier = name_server.look_ups
        # A rule without a target only counts.
        far.add_rule("--syn")
        far.add_rule("")
        time.sleep(60)
        checks, packets = far.packets_by_rule()
        play.add(CHECKS, checks)
        play.add(PACKETS, max(0, packets - MAX_IDLE_PACKETS))
        play.add(LOOK_UPS, name_server.look_ups - earlier)
        try:
            exchange(device, PUBLISH, PUBACK)
        except OSError:
            play.add(CUT)


RACES = (client_starts_after_its_broker, broker_restarts)
"""A few milliseconds decide these, so they are played alone."""
WITH_DEADLINES = (
    address_refuses_a_third,
    link_is_silent,
    named_broker_is_away,
    host_changes_its_address,
    pool_logs_in_without_ids,
)
"""These are played beside each other, but not beside the hundreds of other plays."""
