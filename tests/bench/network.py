"""Measures sizegate over a network, beside a direct connection: network.py SIZEGATE [TEXT [FLAG...]]

Prints a table of tests/bench/README.md, or the rows that contain the text. It needs root, and creates two network
namespaces. The broker's has two links to the clients': a veth pair, and a delay line between two tun devices. The
broker sends and receives MQTT packets, and does nothing else.
"""

import collections
import contextlib
import ctypes
import os
import re
import resource
import select
import socket
import statistics
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

SUPPORT = Path(__file__).resolve().parents[1] / "support"
NEAR, FAR = "198.18.0.2", "198.18.1.2"
BROKER, SIZEGATE = 1883, 1884
ROUND_TRIP = 0.2
SLOW_DEVICES = 20
SLOW_RATE = "576kbit"
CONNECT = b"\x10\x0c\0\x04MQTT\x04\x02\0\0\0\0"
CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)


def shell(command: str) -> str:
    return subprocess.check_output(command, shell=True, text=True)


def new_namespace() -> int:
    """Enters a new network namespace, and returns it."""
    if LIBC.unshare(CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a network namespace")
    shell("sysctl -qw net.ipv4.tcp_congestion_control=reno net.ipv4.tcp_no_metrics_save=1")
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


def publish(size: int) -> bytes:
    length = [(size + 3) >> shift & 0x7F | 0x80 for shift in range(0, (size + 3).bit_length(), 7)]
    length[-1] &= 0x7F
    return bytes([0x30, *length]) + b"\0\x01t" + bytes(size)


def read(peer: socket.socket, size: int) -> None:
    room = bytearray(min(size, 1 << 20))
    while size > 0:
        size -= peer.recv_into(room, min(size, len(room))) or sys.exit("a message is lost")


Pair = collections.namedtuple("Pair", "client broker")


class Site:
    """A broker, with or without sizegate in front of it. The caller is in the broker's namespace."""

    def __init__(self, namespaces: tuple[int, int], command: list[str]) -> None:
        self.namespaces, self.port = namespaces, SIZEGATE if command else BROKER
        self.pairs: list[Pair] = []
        self.listener = socket.create_server(("0.0.0.0", BROKER), backlog=4_096)
        flags = [f"--listen=0.0.0.0:{SIZEGATE}", f"--upstream=127.0.0.1:{BROKER}", "--admin=off", "--log-level=warn"]
        self.process = subprocess.Popen(command + flags) if command else None
        while command and f":{SIZEGATE}" not in shell("ss -Htln"):
            time.sleep(0.01)

    def connect(self, host: str, window: int = 0) -> Pair:
        LIBC.setns(self.namespaces[1], CLONE_NEWNET)
        client = socket.socket()
        LIBC.setns(self.namespaces[0], CLONE_NEWNET)
        if window:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, window)
        client.connect((host, self.port))
        client.sendall(CONNECT)
        broker = self.listener.accept()[0]
        broker.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        read(broker, len(CONNECT))
        broker.sendall(b"\x20\x02\0\0")
        read(client, 4)
        self.pairs.append(Pair(client, broker))
        return self.pairs[-1]

    def stall(self, count: int, size: int, sender: str, window: int = 0) -> None:
        """Lets one side of many connections send a message, as far as the sockets take it."""
        offer([getattr(self.connect(NEAR, window), sender) for _ in range(count)], size)

    def memory(self, owner: str) -> int:
        """The bytes in the sockets of the broker or of sizegate, and sizegate's resident memory."""
        ports = f"sport = :{BROKER}" if owner == "broker" else f"sport = :{SIZEGATE} or dport = :{BROKER}"
        sockets = re.findall(r"\(r(\d+),.*?,f(\d+),w(\d+)", shell(f"ss -Htmn '( {ports} )'"))
        total = sum(int(part) for parts in sockets for part in parts)
        if self.process and owner != "broker":
            total += 1_024 * int(shell(f"ps -o rss= {self.process.pid}"))
        return total

    def close(self) -> None:
        for peer in [peer for pair in self.pairs for peer in pair]:
            peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            peer.close()
        self.listener.close()
        if self.process:
            self.process.kill()
            self.process.wait()


def offer(senders: list[socket.socket], size: int) -> None:
    """Sends as much of a message as each socket takes within two seconds."""
    left = dict.fromkeys(senders, memoryview(publish(size)))
    for _ in range(10):
        for peer, rest in left.items():
            with contextlib.suppress(BlockingIOError):
                left[peer] = rest[peer.send(rest, socket.MSG_DONTWAIT) :]
        time.sleep(0.2)


def transfer(sender: socket.socket, receiver: socket.socket, size: int, pause: float = 0) -> float:
    """The seconds that a message takes after a pause of its receiver."""
    message = publish(size)
    threading.Thread(target=sender.sendall, args=[message]).start()
    time.sleep(pause)
    start = time.monotonic()
    read(receiver, len(message))
    return time.monotonic() - start


def broker_sockets(site: Site, window: int) -> float:
    site.stall(200, 1_000_000, "broker", window)
    return site.memory("broker") / (1 << 20)


def second_download(site: Site, earlier: list[int]) -> float:
    """The broker's memory while slow devices get 1 MB. A small window on a distant link makes them slow."""
    pairs = [site.connect(FAR, 16_384) for _ in range(SLOW_DEVICES)]
    with ThreadPoolExecutor(len(pairs)) as pool:
        list(pool.map(lambda pair: [transfer(pair.broker, pair.client, size) for size in earlier], pairs))
        readers = pool.map(lambda pair: read(pair.client, 60_000), pairs)
        offer([pair.broker for pair in pairs], 1_000_000)
        list(readers)
    return site.memory("broker") / len(pairs) / 1_024


def each_stalled(site: Site, sender: str) -> float:
    """The memory of one more connection, once the budget is spent."""
    site.stall(1_000, 300_000, sender)
    before = site.memory("sizegate")
    site.stall(2_000, 300_000, sender)
    return (site.memory("sizegate") - before) / 2_000 / 1_024


def distant(site: Site, streams: int, order: int) -> float:
    site.stall(100, 1_000_000, "broker")
    pairs = [site.connect(FAR) for _ in range(streams)]
    with ThreadPoolExecutor(streams) as pool:
        return max(pool.map(lambda pair: transfer(*pair[::order], 4_000_000), pairs))


def resume(site: Site) -> float:
    pairs = [site.connect(NEAR, 1 << 16) for _ in range(8)]
    for pair in pairs:
        transfer(pair.broker, pair.client, 10_000_000)
    time.sleep(4)
    shell("nstat -n")
    with ThreadPoolExecutor(len(pairs)) as pool:
        seconds = max(pool.map(lambda pair: transfer(pair.broker, pair.client, 10_000_000, 16), pairs))
    if dropped := shell("nstat TcpExtTCPRcvQDrop").partition("\n")[2]:
        print(dropped, file=sys.stderr)
    return seconds


def slowed_link(site: Site, first_rate: str) -> float:
    """How long the broker's writes wait for six subscribers with a backlog, whose link falls to 12 kB/s for each.

    The figure is the median of their longest waits. RabbitMQ disconnects an MQTT client after 15 seconds.
    """

    def shape(rate: str) -> None:
        shell(f"tc qdisc replace dev wire0 root tbf rate {rate} burst 32k limit 64k")

    def warm_up(pair: Pair) -> None:
        for _ in range(8):
            transfer(pair.broker, pair.client, 30_000)
            time.sleep(0.5)

    def longest_wait(pair: Pair) -> float:
        rest = memoryview(publish(30_000) * 300)
        began = written = time.monotonic()
        longest = 0.0
        while time.monotonic() < began + 50:
            readable, writable, _ = select.select([pair.client], [pair.broker], [], 1)
            longest = max(longest, time.monotonic() - written)
            if readable:
                pair.client.recv(1 << 16)
            if writable:
                rest = rest[pair.broker.send(rest, socket.MSG_DONTWAIT) :]
                written = time.monotonic()
        return longest

    shape(first_rate)
    pairs = [site.connect(NEAR) for _ in range(6)]
    with ThreadPoolExecutor(len(pairs)) as pool:
        list(pool.map(warm_up, pairs))
        shape(SLOW_RATE)
        waits = list(pool.map(longest_wait, pairs))
    shell("tc qdisc delete dev wire0 root")
    return statistics.median(waits)


def rows() -> Iterator[tuple[str, Callable[[Site], float]]]:
    each = "sizegate's memory for each further"
    yield "the broker's memory for 200 stalled subscribers, MiB", lambda site: broker_sockets(site, 0)
    yield "the same if they have receive windows of 4 KiB, MiB", lambda site: broker_sockets(site, 4_096)
    for count, kilobytes in [(1, 10), (1, 100), (1, 300), (3, 30)]:
        title = f"the broker's memory for a slow download after {count} × {kilobytes} kB, KiB"
        yield title, lambda site, sizes=[1_000 * kilobytes] * count: second_download(site, sizes)
    yield f"{each} stalled subscriber, KiB", lambda site: each_stalled(site, "broker")
    yield f"{each} upload to a blocked broker, KiB", lambda site: each_stalled(site, "client")
    for streams, title in [(1, "a distant {} of 4 MB, s"), (8, "eight distant {}s at once, s")]:
        for order, way in [(-1, "download"), (1, "upload")]:
            yield title.format(way), lambda site, args=(streams, order): distant(site, *args)
    yield "a download of 10 MB after a pause of 16 s, s", resume
    for link, rate in [("that becomes slow", "20mbit"), ("that is slow from the start", SLOW_RATE)]:
        yield f"the broker's longest write on a link {link}, s", lambda site, rate=rate: slowed_link(site, rate)


def main(program: str, text: str = "", *flags: str) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    clients = new_namespace()
    brokers = new_namespace()
    namespaces = [f"/proc/{os.getpid()}/fd/{namespace}" for namespace in (clients, brokers)]
    subprocess.run([SUPPORT / "cable", *namespaces], check=True)
    delay_line = [sys.executable, str(SUPPORT / "delay_line.py"), *namespaces, str(ROUND_TRIP)]
    # The delay line ends with this process.
    line = subprocess.Popen(["setpriv", "--pdeathsig=KILL", *delay_line], stdout=subprocess.PIPE)
    assert line.stdout and line.stdout.readline(), "the delay line has not started"
    print("| scene | direct | sizegate |\n| --- | ---: | ---: |")
    for title, measure in rows():
        if text in title:
            cells = []
            for command in [], [program, *flags]:
                with contextlib.closing(Site((brokers, clients), command)) as site:
                    cells.append(f"{measure(site):.3g}" if command or not title.startswith("sizegate") else "")
            print("|", " | ".join([title, *cells]), "|", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
