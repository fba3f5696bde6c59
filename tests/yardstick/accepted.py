"""The differences that we accept. Each sentence also stands in the manual, which the yardstick checks."""

import dataclasses
from collections.abc import Callable

import scenarios
from libraries import AMQP_091
from play import CUT, DECEIVED, LOST, NO_REASON, UNTOLD, Case, Faults

MANUAL = ["docs/reference/refusals.md", "docs/integrations/rabbitmq.md"]
DIRECT, BUILD = "direct", "this build"
PLAYS_AFTER_A_LOSS = 5
"""How often a case is played in all, once this build has lost more than another way."""


@dataclasses.dataclass(frozen=True)
class Difference:
    faults: set[str]
    applies: Callable[[Case, str, Faults], bool]
    """Gets the case, the way that was better, and the faults of that way."""
    reason: str


def waits_for_no_answer(case: Case) -> bool:
    has_confirms = case.scenario in (*ACKNOWLEDGED, scenarios.retry_beside_an_exclusive_queue)
    return case.is_oversized and not has_confirms


def gets_a_nack(case: Case) -> bool:
    is_on_py_amqp = case.library.name in ("py-amqp", "kombu", "Celery")
    return case.library.protocol == AMQP_091 and case.scenario in ACKNOWLEDGED and not is_on_py_amqp


ACKNOWLEDGED = (
    scenarios.publish_with_acknowledgements,
    scenarios.small_large_small,
    scenarios.workers_wait_for_confirms,
    scenarios.publisher_beside_a_worker,
    scenarios.jobs_side_by_side,
    scenarios.acknowledge_at_the_confirm,
    scenarios.idle,
    scenarios.fleet,
)
JOBS = (scenarios.short_job, scenarios.long_job, scenarios.slow_job_among_many)
ACCEPTED = [
    Difference(
        {NO_REASON},
        lambda case, _way, _faults: gets_a_nack(case),
        "A basic.nack has no text, so its sender learns the sizes only from sizegate's log.",
    ),
    Difference(
        {UNTOLD, DECEIVED},
        lambda case, _way, _faults: case.library.name == "php-amqplib" and case.scenario in ACKNOWLEDGED,
        "php-amqplib ignores a basic.nack unless the application has set a handler.",
    ),
    Difference(
        {UNTOLD, NO_REASON, DECEIVED},
        lambda case, _way, _faults: str(case.library) == "older paho 5" and case.scenario in ACKNOWLEDGED,
        "paho before version 2 does not pass the reason code of MQTT 5.0 to the application.",
    ),
    Difference(
        {NO_REASON},
        lambda case, _way, _faults: case.library.name == "HiveMQ 5" and case.scenario in ACKNOWLEDGED,
        "HiveMQ's client has the sizes only in the acknowledgement within its exception, and not in that exception's"
        " message.",
    ),
    # Only a release that advertised its limit by default does better.
    Difference(
        {NO_REASON},
        lambda case, way, _faults: case.library.name == "MQTT.js 5" and case.scenario in ACKNOWLEDGED and way != DIRECT,
        "MQTT.js 5.18 reports only `Quota exceeded`, and names the sizes only if you set `--advertise-mqtt`.",
    ),
    # sizegate refuses sooner than the broker does, and so its close arrives between two calls more often.
    Difference(
        {NO_REASON},
        lambda case, _way, _faults: case.library.name == "aio-pika" and case.scenario in (*JOBS, scenarios.transaction),
        "If its channel closes between two calls, aio-pika raises `Channel closed by RPC timeout`, and passes the reason"
        " only to the channel's `close_callbacks`.",
    ),
    Difference(
        {UNTOLD, NO_REASON},
        lambda case, _way, _faults: waits_for_no_answer(case),
        "A sender without confirms or acknowledgements usually does not notice the refusal, because its connection"
        " stays open.",
    ),
    Difference(
        {CUT},
        lambda case, _way, faults: case.scenario in JOBS and LOST in faults,
        "A worker loses its channel or session instead of its job.",
    ),
    Difference(
        {CUT},
        lambda case, _way, _faults: case.scenario is scenarios.slow_commit_timer,
        "sizegate closes the channel with the error 406 if refused messages fill the prefetch for 3 seconds.",
    ),
]
