"""Decides how often a case is played, and whether it has failed.

On a busy machine, a broker's shortened timer can expire in one way only. So most faults count only if they show
again. A loss is different: clean plays do not excuse it, but only the same loss without sizegate.
"""

from accepted import ACCEPTED, BUILD, DIRECT, PLAYS_AFTER_A_LOSS, Difference
from play import AFTER_THE_END, DECEIVED, DELAY, DUPLICATED, HUNG, LEAKED, LOST, UNCONNECTED, Case, Faults

MAX_DELAY = 100
"""The milliseconds by which a median delay may exceed that of another way. Waiting for a timer of TCP costs 200."""
FINAL = (HUNG, DUPLICATED, LEAKED, DECEIVED)
"""The faults that count even if a second play does not show them."""

Results = dict[str, Faults]


def judge(case: Case, results: Results) -> tuple[list[str], list[Difference]]:
    """Where this build is worse than another way, and the accepted differences that it shows."""
    own = results[BUILD]
    # These two are wrong even if the other ways have them too.
    worse = [fault for fault in (HUNG, LEAKED) if fault in own]
    # A scenario that fails without sizegate, within the limit or before its first message, would compare nothing.
    direct = results[DIRECT].keys() - {DELAY, AFTER_THE_END}
    if UNCONNECTED in direct or (direct and not case.is_oversized):
        worse.append("the scenario fails directly")
    accepted = []
    # So is a false success, unless it is the library's own.
    if DECEIVED in own:
        accepted = [it for it in ACCEPTED if DECEIVED in it.faults and it.applies(case, BUILD, own)][:1]
        worse += [] if accepted else [DECEIVED]
    for way, other in results.items():
        # A client that hangs has no further faults, but is worse off than any other.
        for fault in [] if HUNG in other else own.keys() - {HUNG, LEAKED, DECEIVED}:
            if own[fault] > other.get(fault, 0) + MAX_DELAY * (fault == DELAY):
                candidates = [it for it in ACCEPTED if fault in it.faults]
                reasons = [it for it in candidates if it.applies(case, way, other)]
                accepted += reasons[:1]
                worse += [] if reasons else [f"{fault} (not {way})"]
    return sorted(worse), accepted


def needs_another_play(case: Case, plays: list[Results]) -> bool:
    verdicts = [judge(case, results) for results in plays]
    if any(losses(worse) for worse, _ in verdicts):
        return len(plays) < PLAYS_AFTER_A_LOSS
    return len(plays) == 1 and bool(verdicts[0][0])


def failures(case: Case, plays: list[Results]) -> list[str]:
    """Why these plays fail the case. The list is empty if it passes."""
    verdicts = [judge(case, results) for results in plays]
    is_usually_worse = 2 * sum(bool(worse) for worse, _ in verdicts) > len(plays)
    found = set()
    for results, (worse, _) in zip(plays, verdicts, strict=True):
        found.update(it for it in worse if is_usually_worse or it.startswith(FINAL))
        for loss in losses(worse):
            if not is_lost_directly_too(loss, results, plays):
                found.add(f"{loss} (in no direct play)")
    return sorted(found)


def losses(worse: list[str]) -> set[str]:
    """A scenario may count several losses apart, such as `lost after 5`."""
    return {it.partition(" (")[0] for it in worse if it.startswith(LOST)}


def is_lost_directly_too(loss: str, results: Results, plays: list[Results]) -> bool:
    """Over its own limit, a broker may lose the same messages in every play. That excuses no further loss."""
    most = max(it[DIRECT].get(loss, 0) for it in plays)
    return most >= results[BUILD][loss] or most > results[DIRECT].get(loss, 0)
