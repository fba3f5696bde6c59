"""Runs one Python client library for the yardstick and the system tests: driver.py LIBRARY [OPTIONS]

Each line of standard input is a command in JSON, `[name, arguments...]`. The answer is one line with the command's
`value`, the `errors` that the application has seen since the last answer, and whether its connection, channel, session
or link has been closed (`cut`). Between two commands the program does not read its socket, like a busy application.

    connect HOST PORT CA ACKNOWLEDGED   CA is a file for TLS, or null. ACKNOWLEDGED selects confirms, QoS 1 or outcomes.
    send ADDRESS TEXT SIZE              sends the text, padded to this size
    send_ahead ADDRESS TEXT SIZE        the same without waiting for the acknowledgement
    pipeline ADDRESS [[TEXT, SIZE]...]  sends all, and only then waits; the value is the texts that were a success
    sync                                waits until the broker has answered a request, so that errors have arrived
    subscribe ADDRESS PREFETCH          with a prefetch of 0, messages are not acknowledged
    receive COUNT SECONDS               the starts of up to COUNT messages, until none has arrived for this long
    take                                waits for a message and acknowledges it; the value is its size
    ack                                 acknowledges the oldest received message
    ack_all_but_the_oldest              acknowledges the others out of order, as a pool of threads does
    ack_during_send ADDRESS TEXT SIZE   acknowledges the oldest while another worker waits for its `send`
    work INBOX OUTBOX SIZE              starts a listener that answers each job; the first answer has this size
    select_confirms                     selects confirms, for which `send` then does not wait
    own ADDRESS                         declares a queue that exists only as long as the connection
    poll ADDRESS                        asks a queue for a message, and does not keep it
    begin, commit                       a transaction
    reopen                              replaces a closed channel or link, on the same connection
    close

driver.js, driver.php, tests/clients/java and tests/clients/go have the same commands.
Each library has only the commands of its scenarios. Those of a single library are described in its own file.

In Python and Node.js, each `connect` starts afresh, so one process can play several scenes. OPTIONS is a JSON object
with further settings for the connection, which the library's file reads.
"""

import collections
import importlib
import json
import sys
import time


class Driver:
    """What all libraries share. `wait` lets the library handle its socket for a moment."""

    def __init__(self) -> None:
        self.options: dict = json.loads(sys.argv[2]) if len(sys.argv) > 2 else {}
        self.errors: list[str] = []
        self.cut = False
        self.bodies: collections.deque[bytes] = collections.deque()
        self.unacknowledged: collections.deque = collections.deque()

    def wait(self, seconds: float) -> None:
        raise NotImplementedError

    def publish(self, address: str, body: bytes) -> None:
        raise NotImplementedError

    def is_cut_by(self, error: Exception) -> bool:
        raise NotImplementedError

    def ack(self) -> None:
        raise NotImplementedError

    def report(self, error: Exception) -> None:
        self.errors.append(f"{error!r} {error}")
        self.cut |= self.is_cut_by(error)

    def ack_all_but_the_oldest(self) -> None:
        oldest, *others = self.unacknowledged
        self.unacknowledged = collections.deque([*others[1::2], *others[::2], oldest])
        for _ in others:
            self.ack()

    def send(self, address: str, text: str, size: int) -> None:
        self.publish(address, text.encode().ljust(size, b"x"))

    def pipeline(self, address: str, messages: list[list]) -> list[str]:
        """A blocking library waits for each answer, if it has asked for one."""
        succeeded = []
        for text, size in messages:
            earlier_errors = len(self.errors)
            try:
                self.send(address, text, size)
            except Exception as error:  # noqa: BLE001 - each error is something that the application sees
                self.report(error)
            if self.cut:
                break
            if len(self.errors) == earlier_errors:
                succeeded.append(text)
        return succeeded

    def receive(self, count: int, seconds: float) -> list[str]:
        starts: list[str] = []
        deadline = time.monotonic() + seconds
        while len(starts) < count and not self.cut and time.monotonic() < deadline:
            if self.bodies:
                starts.append(self.bodies.popleft()[:20].decode())
                deadline = time.monotonic() + seconds
            else:
                self.wait(0.2)
        return starts

    def take(self) -> int:
        while not self.bodies:
            self.wait(0.2)
        if self.unacknowledged:
            self.ack()
        return len(self.bodies.popleft())


def main() -> None:
    module = importlib.import_module(f"use_{sys.argv[1]}")
    for line in sys.stdin:
        name, *arguments = json.loads(line)
        if name == "connect":
            driver = module.Library()
        command, value = getattr(driver, name), None
        try:
            value = command(*arguments)
        except (AttributeError, NameError, TypeError):
            # These are faults of the driver, and no result.
            raise
        except Exception as error:  # noqa: BLE001 - each error is something that the application sees
            driver.report(error)
        print(json.dumps({"value": value, "errors": driver.errors, "cut": driver.cut}), flush=True)
        driver.errors = []


if __name__ == "__main__":
    main()
