"""A link with a long round trip, between two new tun devices: delay_line.py NAME NAME SECONDS

Not every kernel has netem, so this program carries the packets itself. It prints a line when both devices exist.
"""

import collections
import contextlib
import fcntl
import os
import select
import struct
import sys
import time

TUNSETIFF = 0x400454CA
IFF_TUN, IFF_NO_PI = 0x1, 0x1000
MAX_PACKET = 2_000
MAX_BATCH = 64
"""The packets that are read at once, so that due ones are not late."""


def open_tun(name: str) -> int:
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", name.encode(), IFF_TUN | IFF_NO_PI))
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
            # A device that is not up yet refuses the packet.
            with contextlib.suppress(OSError):
                os.write(device, packet)


if __name__ == "__main__":
    ends = open_tun(sys.argv[1]), open_tun(sys.argv[2])
    print("ready", flush=True)
    carry(*ends, float(sys.argv[3]) / 2)
