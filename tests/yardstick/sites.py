"""The hosts, brokers and sizegates of the yardstick.

The yardstick runs in network and PID namespaces of its own, as the broker's host. So any port is free, and every
process ends with the yardstick. A second network namespace behind veth is the host of remote clients. Three delay
lines also join the two hosts: for distant clients, for those with a broadband link, and for those in the same region.
"""

import contextlib
import dataclasses
import itertools
import os
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from groups import Group
from name_servers import NAME, NameServer

ROOT = Path(__file__).resolve().parents[2]
LIMIT = 1 << 20
"""The largest message, both for sizegate and for the brokers that are used directly."""
HEARTBEAT = 10
"""RabbitMQ's heartbeat in seconds, instead of 60. It gives a silent client up after two to three of these."""
BROKER_HOST, CLIENT_HOST = "198.18.0.2", "198.18.0.1"
DISTANT_BROKER_HOST, DISTANT_CLIENT_HOST = "198.18.1.2", "198.18.1.1"
ROUND_TRIP = 0.1
"""The seconds between these two addresses and back."""
BROADBAND_BROKER_HOST, BROADBAND = "198.18.2.2", ["0.015", "2", "50e6"]
"""The broker behind a second delay line, which has a round trip of 15 ms and 50 Mbit/s."""
REGIONAL_BROKER_HOST, REGIONAL = "198.18.3.2", ["0.02", "3", "inf"]
"""The broker behind a third delay line, which has a round trip of 20 ms."""
JAVA = ROOT / "tests/clients/java/run"
RABBITMQ = ROOT / "tests/support/rabbitmq"
RABBITMQ_FOR_MQTT = "RabbitMQ 4, MQTT"
# Below the ephemeral ports.
ports = itertools.count(10_000)


@dataclasses.dataclass(frozen=True)
class Entrance:
    """Where a scenario's client connects, and the port and the process id of the broker behind that."""

    plain: int
    tls: int
    broker: int
    broker_process: int
    group: Group | None = None
    """The cgroup of a sizegate under a memory limit."""
    name_server: NameServer | None = None
    """Where a sizegate looks its broker up."""
    program: Path | None = None
    """The program of a sizegate."""
    flags: str = ""
    """What that program gets besides its limit."""
    limit: int = LIMIT


class Site:
    """Starts all servers. Their files and logs are in one folder."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.certificate, self.key = folder / "server.crt", folder / "server.key"
        self.ca = folder / "ca.crt"
        self.servers: list[tuple[subprocess.Popen[bytes], Path, int]] = []
        self.ready = 0
        self.further_logs: list[Path] = []
        """The logs of the sizegates that a single play has started."""
        self.nodes: dict[int, list[str]] = {}
        """The arguments that name each node of RabbitMQ, by its plain port."""
        # The default of Linux up to 6.15. It sets the window scale, on which the delays of small windows depend.
        Path("/proc/sys/net/ipv4/tcp_rmem").write_text("4096 131072 6291456")
        self.create_certificates()
        self.on_client_host = self.create_hosts()

    def create_certificates(self) -> None:
        request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-384 -nodes -days 2"
        names = f"subjectAltName=DNS:localhost,IP:127.0.0.1,IP:{BROKER_HOST},IP:{DISTANT_BROKER_HOST}"
        names += f",IP:{BROADBAND_BROKER_HOST}"
        self.run(
            f"{request} -subj /CN=ca -keyout ca.key -out ca.crt"
            " -addext keyUsage=keyCertSign -addext basicConstraints=critical,CA:TRUE"
        )
        self.run(
            f"{request} -subj /CN=localhost -keyout server.key -out server.crt -CA ca.crt -CAkey ca.key"
            f" -addext {names} -addext basicConstraints=CA:FALSE"
        )

    def create_hosts(self) -> list[str]:
        """Returns the words that run a program on the clients' host."""
        holder = subprocess.Popen(["unshare", "--net", "sleep", "infinity"])
        wait_for(lambda: os.readlink(f"/proc/{holder.pid}/ns/net") != os.readlink("/proc/self/ns/net"))
        namespaces = [f"/proc/{process}/ns/net" for process in (holder.pid, os.getpid())]
        subprocess.run([ROOT / "tests/support/cable", *namespaces], check=True)
        for link in [str(ROUND_TRIP)], BROADBAND, REGIONAL:
            command = [sys.executable, ROOT / "tests/support/delay_line.py", *namespaces, *link]
            line = subprocess.Popen(command, stdout=subprocess.PIPE)
            assert line.stdout and line.stdout.readline(), "the delay line has not started"
        return ["nsenter", f"--net={namespaces[0]}"]

    def run(self, command: str) -> None:
        subprocess.run(command.split(), cwd=self.folder, check=True, capture_output=True)

    def start(self, name: str, port: int, command: list[str]) -> int:
        """Starts a server that will listen on this port. Returns its process id."""
        log = self.folder / f"{name}-{port}.log"
        with log.open("w") as output:
            server = subprocess.Popen(command, stdout=output, stderr=output, stdin=subprocess.DEVNULL)
        self.servers.append((server, log, port))
        return server.pid

    def wait_until_ready(self) -> None:
        """Waits for the new servers. An earlier sizegate may have closed its port, because a play has moved its broker."""
        new, self.ready = self.servers[self.ready :], len(self.servers)
        for server, log, port in new:
            wait_for(lambda server=server, port=port: server.poll() is not None or accepts(port), seconds=240)
            assert server.poll() is None, f"{log.name}: {log.read_text()}"

    def faults(self) -> list[str]:
        """The servers that have ended or panicked."""
        ended = [f"{log.name} has ended" for server, log, _ in self.servers if server.poll() is not None]
        logs = [log for _, log, _ in self.servers] + self.further_logs
        lines = (line for log in logs for line in log.read_text(errors="replace").splitlines())
        return ended + [line for line in lines if "panicked" in line]

    def broker(self, name: str, limit: int | None) -> Entrance:
        """Starts a broker, with a size limit of its own or with its default."""
        plain, tls = next(ports), next(ports)
        if name == RABBITMQ_FOR_MQTT:
            process = self.start_rabbitmq("4", plain, tls, limit, serves_mqtt=True)
        elif name.startswith("RabbitMQ"):
            process = self.start_rabbitmq(name.removeprefix("RabbitMQ "), plain, tls, limit, serves_mqtt=False)
        elif name == "Artemis":
            process = self.start_artemis(plain, tls)
        else:
            process = self.start_mosquitto(plain, tls, limit)
        return Entrance(plain, tls, plain, process)

    def start_mosquitto(self, plain: int, tls: int, limit: int | None) -> int:
        # Unlike max_packet_size, message_size_limit keeps the sender connected, so it is the harder comparison.
        configuration = self.folder / f"{plain}.conf"
        configuration.write_text(
            f"user root\nallow_anonymous true\nmessage_size_limit {limit or 0}\nlistener {plain} 0.0.0.0\n"
            f"listener {tls} 0.0.0.0\ncertfile {self.certificate}\nkeyfile {self.key}\n"
        )
        return self.start("mosquitto", tls, ["mosquitto", "-c", str(configuration)])

    @contextlib.contextmanager
    def second_mosquitto(self, port: int) -> Iterator[None]:
        """Runs a broker like the one with this port on the clients' host."""
        command = [*self.on_client_host, "mosquitto", "-c", str(self.folder / f"{port}.conf")]
        with subprocess.Popen(command, stderr=subprocess.DEVNULL) as broker:
            try:
                wait_for(lambda: accepts(port, CLIENT_HOST))
                yield
            finally:
                broker.kill()

    @contextlib.contextmanager
    def own_mosquitto(self) -> Iterator[tuple[int, subprocess.Popen[bytes]]]:
        """Runs a broker that a play may stop, and yields its port too."""
        port = next(ports)
        configuration = self.folder / f"{port}.conf"
        configuration.write_text(f"user root\nallow_anonymous true\nlistener {port} 0.0.0.0\n")
        with subprocess.Popen(["mosquitto", "-c", configuration], stderr=subprocess.DEVNULL) as broker:
            try:
                wait_for(lambda: accepts(port))
                yield port, broker
            finally:
                broker.kill()

    def start_artemis(self, plain: int, tls: int) -> int:
        """Artemis has no limit for AMQP, so an oversized message arrives directly."""
        home = self.folder / f"artemis-{plain}"
        home.mkdir()
        self.run(f"openssl pkcs12 -export -in server.crt -inkey server.key -passout pass:secret -out {home}/keys.p12")
        keys = f"sslEnabled=true;keyStorePath={home}/keys.p12;keyStorePassword=secret"
        # The observer sends no heartbeats.
        acceptors = [f"tcp://0.0.0.0:{plain}?connectionTtl=3600000", f"tcp://0.0.0.0:{tls}?{keys}"]
        return self.start("artemis", tls, [str(JAVA), "Artemis", str(home), "", *acceptors])

    def start_rabbitmq(self, release: str, plain: int, tls: int, limit: int | None, *, serves_mqtt: bool) -> int:
        home = self.folder / f"rabbitmq-{plain}"
        home.mkdir()
        prefix, plugin = ("mqtt.", "rabbitmq_mqtt") if serves_mqtt else ("", "rabbitmq_amqp1_0")
        # A write that blocks for 30 s ends a connection. Like the heartbeat, that time is shortened.
        lines = [
            f"{prefix}listeners.tcp.1 = {plain}",
            f"{prefix}listeners.ssl.1 = {tls}",
            f"ssl_options.certfile = {self.certificate}",
            f"ssl_options.keyfile = {self.key}",
            "loopback_users = none",
            f"heartbeat = {HEARTBEAT}",
            f"tcp_listen_options.send_timeout = {HEARTBEAT * 1000}",
            f"max_message_size = {limit or 16 << 20}",
        ]
        if serves_mqtt:
            # The plugin does not start with a larger limit than the broker's.
            lines += ["listeners.tcp = none", f"mqtt.max_packet_size_authenticated = {limit or 16 << 20}"]
        (home / "rabbitmq.conf").write_text("\n".join(lines) + "\n")
        (home / "enabled_plugins").write_text(f"[{plugin}].\n")
        node = [release, str(home), str(next(ports)), str(next(ports))]
        self.nodes[plain] = node
        return self.start("rabbitmq", tls, [str(RABBITMQ), *node, "rabbitmq-server"])

    def rabbitmqctl(self, entrance: Entrance, *words: str) -> None:
        subprocess.run([RABBITMQ, *self.nodes[entrance.broker], "rabbitmqctl", *words], check=True, capture_output=True)

    def sizegate(
        self,
        program: Path,
        broker: Entrance,
        further_flags: str,
        memory: int | None,
        *,
        limit: int,
        name_delay: float | None,
    ) -> Entrance:
        """Starts a sizegate with nothing but a limit and these flags. With `name_delay`, it knows its broker by a name."""
        plain, tls = next(ports), next(ports)
        host, name_server = ("127.0.0.1", None) if name_delay is None else (NAME, NameServer(self.folder, name_delay))
        entrance = Entrance(
            plain, tls, broker.plain, broker.broker_process, program=program, flags=further_flags, limit=limit
        )
        command, group = self.sizegate_command(entrance, f"{host}:{broker.plain}"), None
        if name_server:
            command = [*name_server.enter(), *command]
        if memory:
            sockets = f"( sport = :{plain} or sport = :{tls} or dport = :{broker.plain} )"
            group = Group(self.folder / f"group-{plain}", memory, sockets)
            group.process = self.start("sizegate", tls, [*group.enter(), *command])
        else:
            self.start("sizegate", tls, command)
        return dataclasses.replace(entrance, group=group, name_server=name_server)

    @contextlib.contextmanager
    def second_sizegate(self, first: Entrance, upstream: int) -> Iterator[tuple[Entrance, subprocess.Popen[bytes]]]:
        """Runs a sizegate like the first one in front of this port."""
        entrance = dataclasses.replace(first, plain=next(ports), tls=next(ports))
        command = self.sizegate_command(entrance, f"127.0.0.1:{upstream}")
        log = self.folder / f"sizegate-{entrance.tls}.log"
        with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as sizegate:
            self.further_logs.append(log)
            try:
                # Its ports may be closed, so only the log shows that it has started.
                wait_for(lambda: sizegate.poll() is not None or "listening" in log.read_text())
                assert sizegate.poll() is None, f"{log.name}: {log.read_text()}"
                yield entrance, sizegate
            finally:
                sizegate.kill()

    def sizegate_command(self, entrance: Entrance, upstream: str) -> list[str]:
        flags = (
            f"--listen tcp://0.0.0.0:{entrance.plain} --listen tls://0.0.0.0:{entrance.tls} --upstream {upstream}"
            f" --tls-cert {self.certificate} --tls-key {self.key} --admin off --max-message-size {entrance.limit}"
        )
        return [str(entrance.program), *flags.split(), *entrance.flags.split()]


def accepts(port: int, host: str = "127.0.0.1") -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


def wait_for(condition: Callable[[], object], seconds: float = 30) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"waited {seconds} s in vain"
        time.sleep(0.1)
