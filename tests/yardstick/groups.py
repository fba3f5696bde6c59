"""A made-up cgroup with a memory limit.

The kernel does not know this group, so it kills nobody. But the group's use follows the real heap and sockets of its
sizegate, which acts on it as in a container. The use lags, so resets come sooner than under the real limit of tests/fleet.
"""

import contextlib
import re
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

FLEET_LIMIT = 320
"""In MiB. The manifests have more, but a fleet that fills this limit is quicker to play."""
IDLE_SOCKET = 4 << 10
"""What Linux 6.12 charges for a socket without bytes."""


def simultaneous_senders(mebibytes: int, *, uses_tls: bool) -> int:
    """The sizing rule of docs/reference/memory.md."""
    return (mebibytes - 4) * 1024 // (150 if uses_tls else 100)


class Group:
    def __init__(self, folder: Path, mebibytes: int, sockets: str) -> None:
        """`sockets` is the filter with which ss lists the sockets of the group."""
        folder.mkdir()
        self.folder, self.sockets = folder, sockets
        self.process = 0
        (folder / "memory.max").write_text(str(mebibytes << 20))
        (folder / "memory.current").write_text("0")

    def enter(self) -> list[str]:
        """The words that run a program in the group, without changing its process id."""
        return ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /sys/fs/cgroup && exec "$@"', str(self.folder)]

    @contextlib.contextmanager
    def followed(self) -> Iterator[None]:
        """Keeps the use current. That takes processor time, so it is done only during a play."""
        is_over = threading.Event()

        def follow() -> None:
            while not is_over.wait(0.1):
                self.charge(self.use())

        thread = threading.Thread(target=follow)
        thread.start()
        try:
            yield
        finally:
            is_over.set()
            thread.join()
            self.charge(0)

    def use(self) -> int:
        heap = re.findall(r"RssAnon:\s*(\d+)", Path(f"/proc/{self.process}/status").read_text())
        command = ["ss", "-Htmn", "state", "established", self.sockets]
        listed = subprocess.run(command, capture_output=True, text=True, check=True).stdout
        # The received bytes, the rest of their pages, and the bytes to send.
        queues = re.findall(r"skmem:\(r(\d+),rb\d+,t\d+,tb\d+,f(\d+),w(\d+)", listed)
        return sum(map(int, heap)) * 1024 + sum(IDLE_SOCKET + sum(map(int, it)) for it in queues)

    def charge(self, use: int) -> None:
        """The file is never empty meanwhile."""
        with (self.folder / "memory.current").open("r+") as file:
            file.write(f"{use:012}")
