"""The brokers, their protocols, and how each is started with sizegate in front of it.

Each broker runs in network and PID namespaces of its own, which have only a loopback interface. So the ports are fixed.
"""

import contextlib
import dataclasses
import itertools
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from amqp091 import Amqp091, AnonymousAmqp091
from amqp10 import Amqp10, RabbitAmqp10
from mqtt import Mqtt, Mqtt5, MqttWithoutQos2
from protocol import LIMIT, QUEUE, ROOMY, Protocol

sys.path.append(str(Path(__file__).resolve().parents[1] / "yardstick"))
from sites import JAVA, RABBITMQ, ROOT, accepts, wait_for

MQTT_PORT, AMQP_PORT, EPMD_PORT, NODE_PORT = 1883, 5672, 4369, 25_672
HIGHER_RULE, LOWER_RULE = 10_000, 11_000
"""Two sizegates listen this far above the port of their broker. The subscriber's address has the default limit in the
first, and a rule of its own in the second."""
LIMITS = {
    HIGHER_RULE: f"--max-message-size {LIMIT} --limit address:{ROOMY.decode()}*=64Ki",
    LOWER_RULE: f"--max-message-size 1Mi --limit address:{QUEUE.decode()}*={LIMIT}",
}
PLAIN_JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
"""Starts Java without the libraries of tests/clients/java."""


@dataclasses.dataclass(frozen=True)
class Service:
    """A protocol of a broker."""

    name: str
    port: int
    protocol: type[Protocol]


MQTT_3 = Service("MQTT 3.1.1", MQTT_PORT, Mqtt)
MQTT_5 = Service("MQTT 5.0", MQTT_PORT, Mqtt5)
AMQP_091 = Service("AMQP 0-9-1", AMQP_PORT, Amqp091)
AMQP_10 = Service("AMQP 1.0", AMQP_PORT, Amqp10)
NATS_MQTT = Service("MQTT 3.1.1", MQTT_PORT, MqttWithoutQos2)
RABBITMQ_AMQP_10 = Service("AMQP 1.0", AMQP_PORT, RabbitAmqp10)
BROKER_J_AMQP_091 = Service("AMQP 0-9-1", AMQP_PORT, AnonymousAmqp091)


@dataclasses.dataclass(frozen=True)
class Broker:
    prepare: Callable[[Path], list[str | Path]]
    """Writes the configuration into a folder, and returns the command to run there."""
    services: list[Service]
    ready_file: str = "."
    """A file that exists once the broker is ready, if its port opens earlier."""
    is_in_short_run: bool = True


def mosquitto(program: str | Path, folder: Path) -> list[str | Path]:
    (folder / "mosquitto.conf").write_text(f"user root\nallow_anonymous true\nlistener {MQTT_PORT} 127.0.0.1\n")
    return [program, "-c", "mosquitto.conf"]


def nats(folder: Path) -> list[str | Path]:
    lines = ["server_name: test", "listen: 127.0.0.1:4222", 'jetstream { store_dir: "." }']
    (folder / "nats.conf").write_text("\n".join([*lines, f"mqtt {{ listen: 127.0.0.1:{MQTT_PORT} }}\n"]))
    return ["nats-server", "-c", "nats.conf"]


def amqtt(folder: Path) -> list[str | Path]:
    (folder / "amqtt.yaml").write_text(
        f"listeners: {{default: {{type: tcp, bind: '127.0.0.1:{MQTT_PORT}'}}}}\n"
        "plugins: {amqtt.plugins.authentication.AnonymousAuthPlugin: {allow_anonymous: true}}\n"
    )
    installed = ROOT / "target/test-amqtt"
    return ["env", f"PYTHONPATH={installed}", sys.executable, installed / "bin/amqtt", "-c", "amqtt.yaml"]


def rabbitmq(release: str, folder: Path) -> list[str | Path]:
    listeners = f"listeners.tcp.1 = 127.0.0.1:{AMQP_PORT}\nmqtt.listeners.tcp.1 = 127.0.0.1:{MQTT_PORT}\n"
    # The reports of crashed connections would take most of the time.
    (folder / "rabbitmq.conf").write_text(listeners + "log.console.level = critical\n")
    (folder / "enabled_plugins").write_text("[rabbitmq_mqtt, rabbitmq_amqp1_0].\n")
    return [RABBITMQ, release, folder, str(EPMD_PORT), str(NODE_PORT), "rabbitmq-server"]


def artemis(folder: Path) -> list[str | Path]:
    return [JAVA, "Artemis", folder, "", *(f"tcp://127.0.0.1:{port}" for port in (MQTT_PORT, AMQP_PORT))]


def older_artemis(folder: Path) -> list[str | Path]:
    libraries = f"{ROOT}/target/test-java/classes.jar:{ROOT}/target/test-older-artemis/libraries/*"
    return [*PLAIN_JAVA, "-Xmx512m", "-cp", libraries, "Artemis", folder, "", f"tcp://127.0.0.1:{AMQP_PORT}"]


def activemq(_folder: Path) -> list[str | Path]:
    debian = ["activemq/lib/*", "activemq/lib/optional/*", "java/mqtt-client.jar", "java/hawtdispatch.jar"]
    libraries = [f"/usr/share/{it}" for it in [*debian, "java/hawtdispatch-transport.jar"]]
    libraries.append(f"{ROOT}/target/test-activemq/libraries/*")
    connectors = f"mqtt://127.0.0.1:{MQTT_PORT},amqp://127.0.0.1:{AMQP_PORT}"
    java = [*PLAIN_JAVA, "-cp", ":".join(libraries)]
    start = ["org.apache.activemq.console.command.ShellCommand", "start"]
    return [*java, *start, f"broker:({connectors})?persistent=false&useJmx=false&advisorySupport=false"]


def broker_j(folder: Path) -> list[str | Path]:
    return [JAVA, "BrokerJ", folder, str(AMQP_PORT)]


# The slow ones come first, so that the last to finish is a fast one.
BROKERS = {
    "artemis": Broker(artemis, [MQTT_3, MQTT_5, AMQP_10]),
    "artemis-2.44": Broker(older_artemis, [AMQP_10], is_in_short_run=False),
    "rabbitmq-3": Broker(lambda folder: rabbitmq("3", folder), [MQTT_3, AMQP_091, RABBITMQ_AMQP_10]),
    "rabbitmq-4": Broker(lambda folder: rabbitmq("4", folder), [MQTT_3, MQTT_5, AMQP_091, RABBITMQ_AMQP_10]),
    "broker-j": Broker(broker_j, [BROKER_J_AMQP_091, AMQP_10], ready_file="ready"),
    "activemq": Broker(activemq, [MQTT_3, AMQP_10]),
    "amqtt": Broker(amqtt, [MQTT_3]),
    "nats": Broker(nats, [NATS_MQTT]),
    "mosquitto": Broker(lambda folder: mosquitto("mosquitto", folder), [MQTT_3, MQTT_5]),
    "mosquitto-2.1": Broker(lambda folder: mosquitto(ROOT / "target/test-mosquitto/mosquitto", folder), [MQTT_5]),
}


@contextlib.contextmanager
def running(broker: Broker, program: Path, folder: Path) -> Iterator[None]:
    """Runs a broker, and the sizegates for each of its ports."""
    ports = sorted({service.port for service in broker.services})
    with contextlib.ExitStack() as servers:
        servers.enter_context(server(broker.prepare(folder), folder / "broker.log", ports))
        wait_for((folder / broker.ready_file).exists)
        for port, (offset, limits) in itertools.product(ports, LIMITS.items()):
            flags = (
                f"--listen tcp://127.0.0.1:{port + offset} --upstream 127.0.0.1:{port} --admin off {limits}"
                f" --max-receive-size {LIMIT} --receive-limit address:{ROOMY.decode()}*=64Ki"
                # The verdicts count whole messages, so sizegate has to count the properties too.
                " --amqp-size message"
            )
            log = folder / f"sizegate-{port + offset}.log"
            servers.enter_context(server([program, *flags.split()], log, [port + offset]))
        yield

    for log in folder.glob("sizegate-*.log"):
        assert "panicked" not in log.read_text(), f"{log.name}: {log.read_text().partition('panicked')[2][:2000]}"


@contextlib.contextmanager
def server(command: list[str | Path], log: Path, ports: list[int]) -> Iterator[None]:
    with log.open("w") as output:
        process = subprocess.Popen(command, cwd=log.parent, stdout=output, stderr=output, start_new_session=True)
    try:
        wait_for(lambda: process.poll() is not None or all(map(accepts, ports)), seconds=240)
        assert process.poll() is None, f"{command[0]} has ended"
        yield
    except Exception as error:
        error.add_note(f"the end of {log.name}:\n{log.read_text(errors='replace')[-2000:]}")
        raise
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
