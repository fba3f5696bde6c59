"""One scenario with one library, played one way, and what went wrong in it."""

import collections
import contextlib
import dataclasses
import itertools
import re
import statistics
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator

from libraries import Client, Hung, Library
from observers import AmqpObserver, MqttObserver, StompObserver, label
from sites import BROKER_HOST, LIMIT, RABBITMQ_FOR_MQTT, Entrance, Site

LOST, CUT, HUNG, UNTOLD, NO_REASON, LEAKED = "lost", "cut", "hung", "untold", "no reason", "leaked"
"""The faults. `untold`: the sender of the oversized message saw no error. `no reason`: no error named the size."""
DECEIVED = "false success"
"""The sender was told a success for a message that did not arrive, although its protocol has a refusal."""
DUPLICATED = "duplicated"
UNCONNECTED = "failed connect"
DELAY = "ms"
"""The median delay of the timed messages. It is a fault only in comparison with another way."""
AFTER_THE_END = "written after the end"
"""The messages that a client could write into a connection that had ended. A direct client may lose one too."""
Faults = dict[str, int]

OVERSIZED = LIMIT + 50_000
CLOSE = "--on-oversize close"
QUIET = 5
"""The seconds after which a message that has not arrived counts as lost."""
MAX_COPIES = 100
"""A client that sends one message this often is in a loop, so the messages that have not arrived count as lost."""
OBSERVERS = {"mosquitto": MqttObserver, RABBITMQ_FOR_MQTT: MqttObserver, "Artemis": StompObserver}
numbers = itertools.count()


@dataclasses.dataclass(frozen=True)
class Case:
    """A row of the table."""

    scenario: Callable[[Play], None]
    library: Library
    broker: str
    is_oversized: bool
    is_remote: bool
    uses_tls: bool
    flags: str
    """What sizegate gets besides its limit."""
    memory: int | None
    """sizegate's memory limit in MiB."""
    limit: int = LIMIT

    def __str__(self) -> str:
        path = ("veth" if self.is_remote else "local") + (", TLS" if self.uses_tls else "")
        path += f", {self.memory}Mi" if self.memory else ""
        size = "oversized" if self.is_oversized else "within"
        return f"{self.name} | {size} | {self.library} | {self.broker} | {path}"

    @property
    def name(self) -> str:
        return self.scenario.__name__.replace("_", " ")


class Play:
    """What a scenario can do."""

    def __init__(self, case: Case, site: Site, entrance: Entrance) -> None:
        self.case, self.site, self.entrance = case, site, entrance
        self.observer = OBSERVERS.get(case.broker, AmqpObserver)(entrance.broker)
        self.clients: list[Client] = []
        self.faults: Faults = {}
        self.has_sent_oversized = False
        self.is_cut_wanted = False
        self.seen: collections.Counter[tuple[str | None, str]] = collections.Counter()
        """How often the observer has got each message, by its address and label."""
        self.delays: list[float] = []
        number = next(numbers)
        self.inbox, self.outbox = f"in-{number}", f"out-{number}"
        """The addresses from which the client receives, and to which it sends."""
        self.observer.create(self.inbox)
        self.observer.watch(self.outbox)

    def run(self) -> Faults:
        group = self.entrance.group
        try:
            with group.followed() if group else contextlib.nullcontext():
                self.case.scenario(self)
        except Hung:
            self.add(HUNG)
        finally:
            for client in self.clients:
                client.end()
            self.observer.close()
        if self.delays:
            self.faults[DELAY] = round(statistics.median(self.delays) * 1000)
        is_cut_wanted = self.is_cut_wanted or (self.has_sent_oversized and self.case.flags == CLOSE)
        self.add(CUT, any(client.is_cut for client in self.clients) and not is_cut_wanted)
        errors = " ".join(error for client in self.clients for error in client.errors)
        with (self.site.folder / "clients.txt").open("a") as log:
            log.write(f"{self.case} | port {self.entrance.plain} | {self.faults} | {errors}\n")
        if self.has_sent_oversized:
            self.add(UNTOLD, not errors)
            self.add(NO_REASON, not re.search(r"size|too large", errors, re.IGNORECASE))
        return self.faults

    @property
    def is_through_sizegate(self) -> bool:
        return self.entrance.program is not None

    @contextlib.contextmanager
    def own_entrance(self, port: int) -> Iterator[subprocess.Popen[bytes] | None]:
        """Leads further clients to this port, directly or through a sizegate that no other play uses."""
        if self.is_through_sizegate:
            with self.site.second_sizegate(self.entrance, port) as (self.entrance, sizegate):
                yield sizegate
        else:
            self.entrance = dataclasses.replace(self.entrance, plain=port)
            yield None

    def add(self, fault: str, count: int = 1) -> None:
        if count:
            self.faults[fault] = self.faults.get(fault, 0) + count

    def connect(self, *, acknowledged: bool, library: Library | None = None, host: str = "", option: str = "") -> Client:
        """`host` is the broker's end of a delay line, so its case has to be a remote one. `option` is the library's."""
        case = self.case
        client = Client(library or case.library, self.site.on_client_host if case.is_remote else [])
        self.clients.append(client)
        if option:
            client.call("option", option)
        port, ca = (self.entrance.tls, str(self.site.ca)) if case.uses_tls else (self.entrance.plain, None)
        nearby = BROKER_HOST if case.is_remote else "127.0.0.1"
        client.call("connect", host or nearby, port, ca, acknowledged)
        self.add(UNCONNECTED, client.is_cut or bool(client.errors))
        return client

    def send(self, client: Client, name: str) -> None:
        client.call("send", self.outbox, f"<{name}>", 100)

    def send_large(self, client: Client) -> list[str]:
        """Sends the message that is oversized in one half of the cases. Returns its label if it has to arrive."""
        client.call("send", self.outbox, "<large>", self.large_size(client))
        return [] if self.case.is_oversized else ["large"]

    def large_size(self, client: Client) -> int:
        """The size of that message, which the client is about to send."""
        self.has_sent_oversized |= self.case.is_oversized and not client.is_cut
        return OVERSIZED if self.case.is_oversized else 20_000

    def pipeline(self, client: Client, sizes: dict[str, int]) -> list[str]:
        """Sends messages without waiting between them, if the library can. Returns those reported as a success."""
        library, messages = self.case.library, [(f"<{name}>", size) for name, size in sizes.items()]
        if library.language in ("Python", "Java", "Go") or library.name == "amqplib":
            return [label(text) for text in client.call("pipeline", self.outbox, messages)]
        succeeded = []
        for text, size in messages:
            errors = len(client.errors)
            client.call("send", self.outbox, text, size)
            if len(client.errors) == errors and not client.is_cut:
                succeeded.append(label(text))
        return succeeded

    def receive(self, client: Client, count: int) -> list[str]:
        return [label(start) for start in client.call("receive", count, QUIET)]

    def deliver(self, client: Client, name: str, size: int) -> None:
        """Sends one message to the client's inbox, and records its delay."""
        began = time.monotonic()
        self.observer.send(self.inbox, [name], size)
        self.add(LOST, self.receive(client, 1) != [name])
        self.delays.append(time.monotonic() - began)

    def arrived(self, names: Iterable[str], address: str | None = None) -> set[str]:
        """The labels that the observer gets while it waits for these."""
        awaited, arrived = set(names), set()
        for name in self.observer.arrivals(address or self.outbox, QUIET) if awaited else []:
            self.add(DUPLICATED, (address, name) in self.seen)
            self.seen[address, name] += 1
            arrived.add(name)
            awaited.discard(name)
            if not awaited or self.seen[address, name] >= MAX_COPIES:
                break
        self.add(LEAKED, self.case.is_oversized and any(name.startswith("large") for name in arrived))
        return arrived

    def expect(self, names: list[str]) -> None:
        """Counts each of these messages as lost unless the observer gets it."""
        self.add(LOST, len(set(names) - self.arrived(names)))
