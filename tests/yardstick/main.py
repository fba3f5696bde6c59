"""Compares what real clients experience: directly, through earlier releases, and through this build.

Over the limit, the direct clients meet the broker's own limit. This build fails if it does worse than any other
way, unless accepted.py lists the difference. Run this with `tests/run yardstick`, as root.
"""

import argparse
import functools
import itertools
import os
import re
import resource
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from accepted import ACCEPTED, BUILD, DIRECT, MANUAL
from ends import PLAYED_ALONE
from libraries import LIBRARIES, MQTT
from play import DELAY, NO_REASON, UNTOLD, Case, Faults, Play
from scenarios import (
    FIRST_NAME_DELAYS,
    SCENARIOS,
    WITH_A_NAME_SERVER,
    backlog_under_a_rate,
    broker_pauses,
    device_awaits_each_acknowledgement,
    job_during_a_shutdown,
    subscriber_pauses,
)
from sites import LIMIT, RABBITMQ_FOR_MQTT, ROOT, Entrance, Site
from surroundings import RACES, WITH_DEADLINES
from verdicts import Results, failures, judge, needs_another_play

PATHS = list(itertools.product([False, True], repeat=2))
MAX_PLAYS = 200
"""The plays that run side by side. Most of them wait."""
MAX_JAVA_PLAYS = 6
MAX_RUNNABLE = 3 * (os.cpu_count() or 1)
"""A play begins only while fewer threads want a processor, so that the shortened timers do not expire from load."""


def cases(*, all_paths: bool) -> Iterator[Case]:
    """The four cases of a scenario and a library take different paths."""
    for first, scenario in enumerate(SCENARIOS):
        libraries = [it for it in LIBRARIES if it.name in scenario.libraries]
        sizes = [False, True] if scenario.sends_large else [scenario.is_always_oversized]
        for number, (library, is_oversized) in enumerate(itertools.product(libraries, sizes)):
            paths = set(PATHS if all_paths else [PATHS[(first + number + number // 4) % 4]])
            if not scenario.sends_large:
                paths.clear()
            if not is_oversized or scenario.is_always_oversized:
                paths.update(scenario.paths)
            for path in sorted(paths):
                broker = scenario.broker or library.broker
                settings = scenario.flags, scenario.memory, scenario.limit
                yield Case(scenario.play, library, broker, is_oversized, *path, *settings)


def open_ways(site: Site, chosen: list[Case], programs: dict[str, Path]) -> dict[Case, dict[str, Entrance]]:
    """Cases share their brokers, and also their sizegates if they need the same flags."""
    shared_broker, sizegate = functools.cache(site.broker), functools.cache(site.sizegate)
    ways = {}
    for case in chosen:
        # A pause would hold up all other clients of the broker, and the debt of a backlog those of its sizegate.
        # So would a slow name server.
        broker = site.broker if case.scenario in (broker_pauses, backlog_under_a_rate, *WITH_A_NAME_SERVER) else shared_broker
        name_delay = FIRST_NAME_DELAYS.get(case.scenario, 0.0) if case.scenario in WITH_A_NAME_SERVER else None
        # Artemis has no limit, so one serves all cases.
        ways[case] = {DIRECT: broker(case.broker, LIMIT if case.broker == "Artemis" else case.limit)}
        for way, program in programs.items():
            # The clients log in as guest, which these brokers permit from any host.
            is_guest_refused = case.broker.startswith("RabbitMQ") and case.broker != RABBITMQ_FOR_MQTT
            wanted = f"{case.flags} --all-clients-local".strip() if is_guest_refused else case.flags
            flags = wanted if way == BUILD else known_flags(program, wanted)
            upstream = broker(case.broker, None)
            ways[case][way] = sizegate(program, upstream, flags, case.memory, limit=case.limit, name_delay=name_delay)
    return ways


@functools.cache
def known_flags(release: Path, flags: str) -> str:
    """A release plays without the flags that it lacks, so its column shows what its users get."""
    known = subprocess.run([release, "--help"], capture_output=True, text=True, check=True).stdout.split()
    return " ".join(flag for flag in re.split(r" (?=--)", flags) if re.split("[ =]", flag)[0] in known)


def play_all(site: Site, ways: dict[Case, dict[str, Entrance]], chosen: list[Case]) -> dict[Case, Results]:
    def play(case: Case, way: str) -> Faults:
        return Play(case, site, ways[case][way]).run()

    plays = {}
    for max_plays in sorted(set(map(company, chosen)), reverse=True):
        began, earlier = time.monotonic(), len(plays)
        with ThreadPoolExecutor(max_plays) as pool:
            for case in chosen:
                if company(case) == max_plays:
                    wait_for_a_processor()
                    plays[case] = {way: pool.submit(play, case, way) for way in ways[case]}
        print(f"{len(plays) - earlier} rows, {max_plays} plays at a time: {time.monotonic() - began:.0f} s", flush=True)
    return {case: {way: it.result() for way, it in results.items()} for case, results in plays.items()}


def company(case: Case) -> int:
    """How many plays of this kind run side by side. The kinds run one after the other."""
    if case.memory:
        # Other plays would count for its memory and its delays, and a storm overflows the broker's queue of new connections.
        return 1
    if case.scenario in (*PLAYED_ALONE, *RACES, device_awaits_each_acknowledgement):
        return 1
    if case.scenario is subscriber_pauses and case.is_remote and case.library.protocol == MQTT:
        # If other plays keep sizegate from running during the whole burst, mosquitto drops the last readings.
        return 1
    if case.scenario in WITH_DEADLINES:
        # All of them at once, with room for the column of a release.
        return 3 * len(WITH_DEADLINES)
    if case.scenario in WITH_A_NAME_SERVER:
        # sizegate times its name server, which is a thread of this program.
        return 4
    if case.scenario is job_during_a_shutdown:
        # sizegate waits only half a second for a result that follows the acknowledgement.
        return 8
    # The start of a Java program takes seconds of processor time.
    return MAX_JAVA_PLAYS if case.library.language == "Java" else MAX_PLAYS


def wait_for_a_processor() -> None:
    """Gives up after a while, because other programs may keep the machine busy."""
    for _ in range(20):
        time.sleep(0.05)
        if int(Path("/proc/loadavg").read_text().split()[3].partition("/")[0]) < MAX_RUNNABLE:
            return


def cell(faults: Faults) -> str:
    shown = {fault: count for fault, count in faults.items() if fault != NO_REASON or UNTOLD not in faults}
    return ", ".join(f"{count} {fault}" if count > 1 or fault == DELAY else fault for fault, count in sorted(shown.items())) or "ok"


def print_table(table: dict[Case, list[Results]]) -> None:
    ways = list(next(iter(table.values()))[0])
    rows = [["scenario", "size", "library", "broker", "path", *ways, "verdict"]]
    for case, plays in table.items():
        for number, results in enumerate(plays):
            worse, accepted = judge(case, results)
            numbers = sorted({f"[{ACCEPTED.index(it) + 1}]" for it in accepted})
            weight = "WORSE" if failures(case, plays) else "worse by chance"
            verdict = f"{weight}: {', '.join(worse)}" if worse else " ".join(numbers)
            name, *columns = str(case).split(" | ")
            rows.append([name + ", again" * (number > 0), *columns, *map(cell, results.values()), verdict])
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        print("  ".join(text.ljust(width) for text, width in zip(row, widths, strict=True)).rstrip())
    for number, difference in enumerate(ACCEPTED, 1):
        print(f"[{number}] {difference.reason}")


def steps_back(table: dict[Case, list[Results]]) -> Iterator[str]:
    """The rows that pass although a release did better, because accepted.py lists their difference."""
    for case, plays in table.items():
        own = plays[-1][BUILD]
        for way, other in plays[-1].items():
            is_worse = any(own[fault] > other.get(fault, 0) for fault in own.keys() - {DELAY})
            if way != DIRECT and is_worse and not failures(case, plays):
                yield f"accepted, but worse than {way}: {case}"


def keep_logs(folder: Path) -> Path:
    """A fault that comes by chance may not return for days, so only these logs can show its cause."""
    kept = Path(tempfile.mkdtemp(prefix="yardstick-"))
    for log in [*folder.glob("*.log"), folder / "clients.txt"]:
        shutil.copy(log, kept)
    return kept


def missing_in_the_manual() -> list[str]:
    manual = " ".join(word for page in MANUAL for word in (ROOT / page).read_text().split())
    return [f"the manual lacks: {it.reason}" for it in ACCEPTED if it.reason not in manual]


def compare(arguments: argparse.Namespace, folder: Path) -> int:
    chosen = [it for it in cases(all_paths=arguments.all_paths) if re.search(arguments.only, str(it))]
    chosen = [it for it in chosen if arguments.older or not it.library.is_older]
    if not chosen:
        sys.exit(f"no case matches {arguments.only}")
    programs = {it.name: it for it in arguments.release} | {BUILD: arguments.program}
    site = Site(folder)
    ways = open_ways(site, chosen, programs)
    site.wait_until_ready()
    table = {case: [results] for case, results in play_all(site, ways, chosen).items()}
    while doubtful := [case for case, plays in table.items() if needs_another_play(case, plays)]:
        # A sizegate remembers the broker's address, which would hide a fault of its first look-up. It also remembers
        # the debt of a backlog.
        if afresh := [case for case in doubtful if case.scenario in (backlog_under_a_rate, *WITH_A_NAME_SERVER)]:
            ways |= open_ways(site, afresh, programs)
            site.wait_until_ready()
        for case, results in play_all(site, ways, doubtful).items():
            table[case].append(results)
    print_table(table)
    failed = [case for case, plays in table.items() if failures(case, plays)]
    # The table is long, and a CI may show only the end of the output.
    faults = [f"failed: {case}: {failures(case, table[case])}" for case in failed]
    faults += site.faults() + missing_in_the_manual()
    replayed = [case for case, plays in table.items() if len(plays) > 1]
    for case in replayed:
        if case not in failed:
            print(f"passed only after further plays: {case}: {[cell(it[BUILD]) for it in table[case]]}")
    if replayed:
        print(f"the logs are in {arguments.logs or keep_logs(folder)}")
    print(*steps_back(table), *faults, f"yardstick: {len(table) - len(failed)} passed, {len(faults)} failed", sep="\n")
    return int(bool(faults))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="this build of sizegate")
    parser.add_argument(
        "--release", type=Path, action="append", default=[], help="an earlier program, for a column with its file name"
    )
    parser.add_argument("--only", default="", metavar="REGEX", help="play only the rows that match, such as 'job.*pika'")
    parser.add_argument("--older", action="store_true", help="also play the older versions of the libraries")
    parser.add_argument("--all-paths", action="store_true", help="play each case locally and behind veth, with and without TLS")
    parser.add_argument("--logs", type=Path, metavar="FOLDER", help="keep the logs of all servers and clients in this new folder")
    arguments = parser.parse_args()
    # A host's openssl.cnf may put P-384 first, which hides the further round trip that most real clients get.
    os.environ["OPENSSL_CONF"] = os.devnull
    if os.getpid() != 1:
        namespaces = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]
        os.execvp("unshare", [*namespaces, sys.executable, "-B", *sys.argv])
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    if arguments.logs:
        arguments.logs.mkdir()
        return compare(arguments, arguments.logs.resolve())
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        return compare(arguments, Path(folder))


if __name__ == "__main__":
    sys.exit(main())
