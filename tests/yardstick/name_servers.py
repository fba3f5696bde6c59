"""A name server for one sizegate, which a scenario can make slow, lossy or failing."""

import itertools
import socket
import struct
import threading
import time
from pathlib import Path

NAME = "broker.test"
HEADER_LEN, TYPE_A, SERVER_FAILURE, NO_SUCH_NAME = 12, 1, 2, 3
hosts = itertools.count(1)


class NameServer:
    """Answers one query at a time. As in Kubernetes, three search domains make eight queries of each look-up."""

    def __init__(self, folder: Path, delay: float) -> None:
        self.broker = "127.0.0.1"
        self.delay = delay
        """The seconds for each query."""
        self.queries_to_lose = 0
        self.queries_to_fail = 0
        self.last_query = 0.0
        self.look_ups = 0
        """The queries for the broker's IPv4 address. Each look-up has one."""
        host = f"127.153.0.{next(hosts)}"
        self.configuration = folder / f"resolv-{host}.conf"
        self.configuration.write_text(f"nameserver {host}\nsearch a.test b.test c.test\noptions ndots:5\n")
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((host, 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def enter(self) -> list[str]:
        """The words that run a program with this server, without changing its process id."""
        return ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"', str(self.configuration)]

    def serve(self) -> None:
        while True:
            query, peer = self.socket.recvfrom(512)
            self.last_query = time.monotonic()
            if self.queries_to_lose:
                self.queries_to_lose -= 1
                continue
            time.sleep(self.delay)
            self.socket.sendto(self.answer(query), peer)

    def answer(self, query: bytes) -> bytes:
        """See RFC 1035 §4.1."""
        name, _, rest = query[HEADER_LEN:].partition(b"\0")
        exists = name == b"".join(bytes([len(label)]) + label for label in NAME.encode().split(b"."))
        self.look_ups += exists and rest[1] == TYPE_A
        code, record = 0 if exists else NO_SUCH_NAME, b""
        if exists and self.queries_to_fail:
            self.queries_to_fail -= 1
            code = SERVER_FAILURE
        elif exists and rest[1] == TYPE_A:
            record = struct.pack(">3HIH", 0xC000 | HEADER_LEN, TYPE_A, 1, 1, 4) + socket.inet_aton(self.broker)
        header = query[:2] + struct.pack(">5H", 0x8180 | code, 1, bool(record), 0, 0)
        return header + query[HEADER_LEN:] + record
