"""A link with a long round trip, between two network namespaces: delay_line.py CLIENTS BROKER SECONDS [N BITS]

CLIENTS and BROKER are the files of the namespaces. Their hosts get 198.18.N.1 and 198.18.N.2, where N is 1 by default.
BITS limits the bits a second in each direction. Not every kernel has netem, so this program carries the packets itself,
between two tun devices. It prints a line when the link is up.
"""

import contextlib
import fcntl
import heapq
import itertools
import math
import os
import select
import struct
import subprocess
import sys
import time

TUNSETIFF = 0x400454CA
IFF_TUN, IFF_NO_PI = 0x1, 0x1000
MAX_PACKET = 2_000
MAX_BATCH = 64
"""The packets that are read at once, so that due ones are not late."""


def open_tun(name: str, namespace: str, own: str, peer: str) -> int:
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", name.encode(), IFF_TUN | IFF_NO_PI))
    subprocess.run(["ip", "link", "set", name, "netns", namespace], check=True)
    for command in (
        f"address add {own}/32 dev {name}",
        f"link set {name} txqueuelen 10000 up",
        # Other algorithms leave slow start at random on a busy machine.
        f"route add {peer} dev {name} congctl reno",
    ):
        subprocess.run(["nsenter", f"--net={namespace}", "ip", *command.split()], check=True)
    return device


def carry(first: int, second: int, one_way: float, bits_a_second: float) -> None:
    other_end = {first: second, second: first}
    busy_until = {first: 0.0, second: 0.0}
    # The numbers keep packets in order that are due at the same time.
    numbers = itertools.count()
    in_flight: list[tuple[float, int, int, bytes]] = []
    while True:
        timeout = max(0.0, in_flight[0][0] - time.monotonic()) if in_flight else None
        for device in select.select([first, second], [], [], timeout)[0]:
            with contextlib.suppress(BlockingIOError):
                for _ in range(MAX_BATCH):
                    packet = os.read(device, MAX_PACKET)
                    busy_until[device] = max(busy_until[device], time.monotonic()) + 8 * len(packet) / bits_a_second
                    heapq.heappush(in_flight, (busy_until[device] + one_way, next(numbers), other_end[device], packet))
        while in_flight and in_flight[0][0] <= time.monotonic():
            _, _, device, packet = heapq.heappop(in_flight)
            os.write(device, packet)


if __name__ == "__main__":
    network, speed = sys.argv[4:] or ("1", math.inf)
    client_host, broker_host = f"198.18.{network}.1", f"198.18.{network}.2"
    clients = open_tun(f"to-broker{network}", sys.argv[1], client_host, broker_host)
    broker = open_tun(f"to-clients{network}", sys.argv[2], broker_host, client_host)
    print("ready", flush=True)
    carry(clients, broker, float(sys.argv[3]) / 2, float(speed))
