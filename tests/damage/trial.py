"""Plays the seeds for one protocol of one broker, and reports the failures.

Damage can stall a broker. For example, a thread of Artemis can spin after an exception in its AMQP library. The
trial then stops, and continues when the broker has been restarted.
"""

import collections
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from brokers import Service
from play import DroppedError, Play, StalledError, oversized
from protocol import LIMIT
from wire import encode

MAX_SEEDS_PER_START = 1_000
"""Each seed leaves a queue or a session behind in the broker."""
MAX_PLAYS = 16
"""The plays that run side by side. Most of them wait."""
MAX_TRIES = 3
MAX_UNJUDGED = 0.05
"""The share of seeds that may lack a verdict, as when a damaged message makes a broker drop its subscriber."""


class Trial:
    def __init__(self, title: str, service: Service, seeds: range, command: str, *, shrinks: bool) -> None:
        """The command repeats a seed when it gets the flag --seeds."""
        self.title, self.service, self.seeds, self.command, self.shrinks = title, service, seeds, command, shrinks
        self.sizes: dict[int, list[int]] = {}
        """What has arrived, for each seed that has a verdict."""
        self.tries: collections.Counter[int] = collections.Counter()
        self.seconds = 0.0

    def pending(self) -> list[int]:
        return [seed for seed in self.seeds if seed not in self.sizes and self.tries[seed] < MAX_TRIES]

    def proceed(self, stalled: threading.Event) -> None:
        began, seeds = time.monotonic(), self.pending()[:MAX_SEEDS_PER_START]
        with ThreadPoolExecutor(MAX_PLAYS) as pool:
            list(pool.map(lambda seed: self.play(seed, stalled), seeds))

        # amqtt drops clients that subscribe at the same time, so further tries run alone.
        for seed in seeds * (MAX_TRIES - 1):
            self.play(seed, stalled)
        self.seconds += time.monotonic() - began

        for seed in seeds:
            if oversized(self.sizes.get(seed, [])):
                self.report(seed)

    def play(self, seed: int, stalled: threading.Event) -> None:
        if seed in self.sizes or self.tries[seed] == MAX_TRIES or stalled.is_set():
            return
        self.tries[seed] += 1
        try:
            self.sizes[seed] = Play.of_seed(self.service, seed).run()
        except DroppedError:
            return
        except StalledError:
            stalled.set()

    def conclude(self) -> bool:
        """Prints a summary, and returns whether the trial has passed."""
        failures = sum(bool(oversized(sizes)) for sizes in self.sizes.values())
        delivering = sum(map(bool, self.sizes.values()))
        unjudged = [seed for seed in self.seeds if seed not in self.sizes]
        counts = f"{len(self.seeds)} seeds in {self.seconds:.0f} s, {delivering} with messages, {failures} failed"
        print(f"{self.title}: {counts}" + (f", no verdict for {unjudged}" if unjudged else ""), flush=True)
        return not failures and len(unjudged) <= MAX_UNJUDGED * len(self.seeds)

    def report(self, seed: int) -> None:
        lines = [
            f"FAILED: {self.title}, seed {seed}: {max(self.sizes[seed])} bytes arrived under a limit of {LIMIT}",
            *Play.of_seed(self.service, seed).damage,
            f"to repeat it: {self.command} --seeds {seed}..{seed + 1}",
            *(self.shrink(seed) if self.shrinks else []),
        ]
        print("\n    ".join(lines), flush=True)

    def shrink(self, seed: int) -> list[str]:
        """Omits each frame that the failure does not need, and describes the others."""
        frames = Play.of_seed(self.service, seed).frames
        needed = list(range(len(frames)))
        for omitted in reversed(range(len(frames))):
            attempt = Play.of_seed(self.service, seed)
            attempt.frames = [attempt.frames[at] for at in needed if at != omitted]
            try:
                if oversized(attempt.run()):
                    needed.remove(omitted)
            except DroppedError:
                continue
            except StalledError:
                break
        return [f"{at:3} {frames[at].name}: {digits(encode(frames[at].parts))}" for at in needed]


def digits(encoded: bytes) -> str:
    """Hexadecimal, with 78*1500 for a filler of 1,500 bytes."""
    return re.sub("78( 78){9,}", lambda run: f"78*{len(run[0].split())}", encoded.hex(" "))
