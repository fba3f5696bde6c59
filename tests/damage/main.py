"""Plays damaged conversations through sizegate to real brokers. No subscriber may get more than the limit.

A seed chooses a valid conversation, and how its lengths, names and ids are damaged. Whether a connection survives does
not matter. Run this with `tests/run damage`, as root.
"""

import argparse
import re
import shlex
import subprocess
import sys
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from brokers import BROKERS, Service, running
from play import prove_liveness
from trial import Trial

SHORT_RUN = range(300)
MAX_BROKERS = 2
"""The brokers that run side by side."""


def services(arguments: argparse.Namespace, broker: str) -> list[Service]:
    if not arguments.seeds and not BROKERS[broker].is_in_short_run:
        return []
    return [it for it in BROKERS[broker].services if re.search(arguments.only, f"{broker} {it.name}")]


def play_broker(arguments: argparse.Namespace) -> int:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    trials = []
    for service in services(arguments, arguments.broker):
        title = f"{arguments.broker} {service.name}"
        command = shlex.join(["python3", "-B", sys.argv[0], str(arguments.program), "--shrink", "--only", title])
        trials.append(Trial(title, service, arguments.seeds or SHORT_RUN, command, shrinks=arguments.shrink))

    while unfinished := [trial for trial in trials if trial.pending()]:
        with (
            tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder,
            running(BROKERS[arguments.broker], arguments.program.resolve(), Path(folder)),
        ):
            for trial in unfinished:
                prove_liveness(trial.service)
            stalled = threading.Event()
            for trial in unfinished:
                trial.proceed(stalled)
        if stalled.is_set():
            print(f"{arguments.broker} has stalled, and is restarted", flush=True)

    verdicts = [trial.conclude() for trial in trials]
    return int(not all(verdicts))


def play_all(arguments: argparse.Namespace) -> int:
    def run(broker: str) -> int:
        namespaces = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]
        return subprocess.call([*namespaces, sys.executable, "-B", *sys.argv, "--broker", broker])

    chosen = [broker for broker in BROKERS if services(arguments, broker)]
    if not chosen:
        sys.exit(f"no broker matches {arguments.only}")
    with ThreadPoolExecutor(MAX_BROKERS) as pool:
        failed = [broker for broker, code in zip(chosen, pool.map(run, chosen), strict=True) if code]
    print(f"damage: {len(chosen) - len(failed)} brokers passed, {len(failed)} failed", *failed)
    return int(bool(failed))


def seed_range(text: str) -> range | None:
    if not text:
        return None
    first, end = text.split("..")
    if not (seeds := range(int(first), int(end))):
        raise ValueError(text)
    return seeds


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="a build of sizegate")
    seeds = f"by default 0..{SHORT_RUN.stop}; this flag adds the broker of `tests/steps/tools older-artemis`"
    parser.add_argument("--seeds", type=seed_range, metavar="FIRST..END", help=seeds)
    parser.add_argument("--only", default="", metavar="REGEX", help="play only what matches, such as 'rabbitmq-4 MQTT'")
    parser.add_argument("--shrink", action="store_true", help="print the frames that each failure needs")
    parser.add_argument("--broker", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    return play_broker(arguments) if arguments.broker else play_all(arguments)


if __name__ == "__main__":
    sys.exit(main())
