"""A link with a long round trip, between two network namespaces: delay_line.py CLIENTS BROKER SECONDS

CLIENTS and BROKER are the files of the namespaces. Their hosts get 198.18.1.1 and 198.18.1.2. Not every kernel has
netem, so this program carries the packets itself, between two tun devices. It prints a line when the link is up.
"""

import collections
import contextlib
import fcntl
import os
import select
import struct
import subprocess
import sys
import time

CLIENT_HOST, BROKER_HOST = "198.18.1.1", "198.18.1.2"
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


def carry(first: int, second: int, one_way: float) -> None:
    other_end = {first: second, second: first}
    in_flight: collections.deque[tuple[float, int, bytes]] = collections.deque()
    while True:
        timeout = max(0.0, in_flight[0][0] - time.monotonic()) if in_flight else None
        for device in select.select([first, second], [], [], timeout)[0]:
            with contextlib.suppress(BlockingIOError):
                for _ in range(MAX_BATCH):
                    in_flight.append((time.monotonic() + one_way, other_end[device], os.read(device, MAX_PACKET)))
        while in_flight and in_flight[0][0] <= time.monotonic():
            _, device, packet = in_flight.popleft()
            os.write(device, packet)


if __name__ == "__main__":
    clients = open_tun("to-broker", sys.argv[1], CLIENT_HOST, BROKER_HOST)
    broker = open_tun("to-clients", sys.argv[2], BROKER_HOST, CLIENT_HOST)
    print("ready", flush=True)
    carry(clients, broker, float(sys.argv[3]) / 2)
