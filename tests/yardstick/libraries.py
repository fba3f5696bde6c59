"""The client libraries, and their processes. tests/clients/drivers/driver.py describes the commands."""

import dataclasses
import json
import os
import select
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from sites import JAVA, ROOT

MQTT, AMQP_091, AMQP_10 = "MQTT", "AMQP 0-9-1", "AMQP 1.0"
DRIVERS = ROOT / "tests/clients/drivers"
OLDER = ROOT / "target/test-older"
NODE_MODULES = os.environ.get("SIZEGATE_TEST_NODE") or ROOT / "target/test-node/node_modules"
PATIENCE = 40
"""The seconds after which a command counts as hung."""


@dataclasses.dataclass(frozen=True)
class Library:
    name: str
    protocol: str
    language: str
    is_older: bool = False
    """Whether this is the version of about two years ago. tests/steps/tools has the numbers."""

    def __str__(self) -> str:
        return f"older {self.name}" if self.is_older else self.name

    def command(self) -> list[str]:
        module = self.name.lower().replace(".", "").replace("-", "_").replace(" ", "_")
        python = OLDER / "bin/python" if self.is_older else sys.executable
        modules = OLDER / "node_modules" if self.is_older else NODE_MODULES
        php = Path("/") if self.is_older else ROOT / "target/test-php/root"
        return {
            "Python": [str(python), "-B", str(DRIVERS / "driver.py"), module],
            "Node.js": ["env", f"NODE_PATH={modules}", "node", str(DRIVERS / "driver.js"), module],
            "PHP": ["php", "-d", f"include_path={php / 'usr/share/php'}", str(DRIVERS / "driver.php"), module],
            "Java": [str(JAVA), "Driver", module],
            "Go": [str(ROOT / "target/test-go/driver"), module],
        }[self.language]

    @property
    def broker(self) -> str:
        """Older libraries meet the older RabbitMQ."""
        if self.protocol == MQTT:
            return "mosquitto"
        return "Artemis" if self.name == "Qpid JMS" else f"RabbitMQ {3 if self.is_older else 4}"

    @property
    def has_refusals(self) -> bool:
        """MQTT 3.1.1 can only acknowledge."""
        return self.protocol != MQTT or self.name.endswith(" 5")


CURRENT = [
    Library("paho", MQTT, "Python"),
    Library("paho 5", MQTT, "Python"),
    Library("MQTT.js", MQTT, "Node.js"),
    Library("MQTT.js 5", MQTT, "Node.js"),
    Library("pika", AMQP_091, "Python"),
    Library("pika select", AMQP_091, "Python"),
    Library("pika asyncio", AMQP_091, "Python"),
    Library("aio-pika", AMQP_091, "Python"),
    Library("py-amqp", AMQP_091, "Python"),
    Library("kombu", AMQP_091, "Python"),
    Library("plain kombu", AMQP_091, "Python"),
    Library("Celery", AMQP_091, "Python"),
    Library("amqplib", AMQP_091, "Node.js"),
    Library("php-amqplib", AMQP_091, "PHP"),
    Library("Proton", AMQP_10, "Python"),
    Library("rhea", AMQP_10, "Node.js"),
]
DEVICES = Library("devices", MQTT, "Python")
LIBRARIES = [
    *(dataclasses.replace(it, is_older=is_older) for it in CURRENT for is_older in (False, True)),
    DEVICES,
    # It has no driver, because its one scenario starts it as a script does.
    Library("mosquitto_pub", MQTT, "C"),
    Library("rabbitmq-c", AMQP_091, "PHP"),
    Library("Paho Java", MQTT, "Java"),
    Library("Paho Java 5", MQTT, "Java"),
    Library("HiveMQ 5", MQTT, "Java"),
    Library("paho.golang 5", MQTT, "Go"),
    Library("Spring Boot", AMQP_091, "Java"),
    Library("amqp091-go", AMQP_091, "Go"),
    Library("Qpid JMS", AMQP_10, "Java"),
]


class Hung(Exception):
    """A command has not returned."""


class Client:
    """A running library."""

    def __init__(self, library: Library, prefix: list[str]) -> None:
        self.errors: list[str] = []
        self.is_cut = False
        self.log = tempfile.TemporaryFile()  # noqa: SIM115 - end() closes it
        pipe = subprocess.PIPE
        self.process = subprocess.Popen([*prefix, *library.command()], stdin=pipe, stdout=pipe, stderr=self.log)

    def call(self, name: str, *arguments: object) -> Any:
        """Runs a command. An application whose connection is cut does nothing further on it."""
        assert self.process.stdin and self.process.stdout
        if self.is_cut:
            return []
        os.write(self.process.stdin.fileno(), f"{json.dumps([name, *arguments])}\n".encode())
        output = select.poll()
        output.register(self.process.stdout, select.POLLIN)
        if not output.poll(PATIENCE * 1000):
            raise Hung(name)
        line = self.process.stdout.readline()
        if not line.startswith(b"{"):
            self.log.seek(0)
            raise RuntimeError(f"{self.process.args!r} failed at {name}: {(line + self.log.read()).decode()}")
        answer = json.loads(line)
        self.errors += answer["errors"]
        self.is_cut = answer["cut"]
        return answer.get("value") or []

    def end(self) -> None:
        self.process.kill()
        self.process.communicate()
        self.log.close()
