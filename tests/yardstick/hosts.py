"""Hosts that belong to a single play, which may therefore break their link, change their addresses and count packets.

Each host is a network namespace. A thread enters it to open a socket or to start a program there.
"""

import contextlib
import os
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Self

from name_servers import NameServer
from sites import LIMIT, ROOT, Site, ports, wait_for

BROKER_PORT, SIZEGATE_PORT = 1884, 1883
OWN_NAMESPACE = "/proc/thread-self/ns/net"


class Host(contextlib.ExitStack):
    """A host with nothing but loopback. Its programs end with it."""

    def __init__(self, site: Site) -> None:
        super().__init__()
        self.site = site
        with keeping_the_namespace():
            os.unshare(os.CLONE_NEWNET)
            self.namespace = os.open(OWN_NAMESPACE, os.O_RDONLY)
        self.callback(os.close, self.namespace)
        self.run("ip link set lo up")

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        with keeping_the_namespace():
            os.setns(self.namespace, os.CLONE_NEWNET)
            yield

    def run(self, command: str) -> str:
        with self.entered():
            return subprocess.run(command.split(), check=True, stdout=subprocess.PIPE, text=True).stdout

    def start(self, command: list[str], log: Path) -> subprocess.Popen[bytes]:
        with self.entered(), log.open("w") as output:
            program = self.enter_context(subprocess.Popen(command, stdout=output, stderr=output))
        self.callback(program.kill)
        return program

    def plug_into(self, server: Self) -> None:
        """This host gets the address `CLIENT_HOST`, and the other one `BROKER_HOST`."""
        namespaces = [f"/proc/{os.getpid()}/fd/{host.namespace}" for host in (self, server)]
        subprocess.run([ROOT / "tests/support/cable", *namespaces], check=True)

    def start_mosquitto(self) -> subprocess.Popen[bytes]:
        """Returns at the moment at which mosquitto would tell systemd that it is ready."""
        stem = self.site.folder / f"mosquitto-{next(ports)}"
        configuration, notices = stem.with_suffix(".conf"), stem.with_suffix(".socket")
        configuration.write_text(f"user root\nallow_anonymous true\nlistener {BROKER_PORT}\n")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.bind(str(notices))
            systemd.settimeout(60)
            command = ["env", f"NOTIFY_SOCKET={notices}", "mosquitto", "-c", str(configuration)]
            broker = self.start(command, stem.with_suffix(".log"))
            assert b"READY=1" in systemd.recv(100)
        return broker

    def start_name_server(self, broker: str) -> NameServer:
        with self.entered():
            server = NameServer(self.site.folder, delay=0)
        server.broker = broker
        return server

    def start_sizegate(self, program: Path, broker: str, name_server: NameServer | None) -> None:
        """Starts a sizegate with nothing but a limit. Its port may still be closed afterwards."""
        flags = f"--listen tcp://[::]:{SIZEGATE_PORT} --upstream {broker}:{BROKER_PORT} --max-message-size {LIMIT}"
        log = self.site.folder / f"sizegate-{next(ports)}.log"
        self.site.further_logs.append(log)
        # Otherwise, other programs of a busy machine would decide its races with a client.
        command = ["nice", "-n", "-20", str(program), *flags.split()]
        sizegate = self.start([*(name_server.enter() if name_server else []), *command], log)
        wait_for(lambda: sizegate.poll() is not None or "listening" in log.read_text())
        assert sizegate.poll() is None, f"{log.name}: {log.read_text()}"

    def listens_on(self, port: int) -> bool:
        """Does not connect, because a connection would be a client."""
        return bool(self.run(f"ss --no-header --listening --tcp sport = :{port}"))

    def add_rule(self, rule: str) -> None:
        """Adds a rule of the firewall for the TCP packets that arrive at the broker's port."""
        self.run(f"iptables --wait --append INPUT --protocol tcp --dport {BROKER_PORT} {rule}")

    def remove_rules(self) -> None:
        self.run("iptables --wait --flush INPUT")

    def packets_by_rule(self) -> list[int]:
        lines = self.run("iptables --wait --list INPUT --verbose --exact --numeric").splitlines()
        return [int(line.split()[0]) for line in lines[2:]]


@contextlib.contextmanager
def keeping_the_namespace() -> Iterator[None]:
    """Returns the thread to its present namespace, because it serves other plays afterwards."""
    with open(OWN_NAMESPACE, "rb") as home:
        try:
            yield
        finally:
            os.setns(home, os.CLONE_NEWNET)
