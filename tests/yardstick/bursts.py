"""Scenarios in which a distant client sends oversized messages in a row, and then small ones.

Each small message that arrives under the broker's own limit must arrive through sizegate too, and must not raise an
error. The three bursts are compared one by one, so that a direct loss after one excuses none after another.
No library may lose a small message at all.
"""

import time

from libraries import Client
from play import LOST, Play
from sites import REGIONAL_BROKER_HOST

BURST_LIMIT = 10_000
"""With the usual limit, the bursts of all libraries would be four gigabytes."""
LENGTHS = (1, 5, 50)
SMALL_MESSAGES = 5
FAILED = "failed"
"""The call that sent a small message reported an error."""


def send_bursts(play: Play, *, acknowledged: bool) -> None:
    def usable(client: Client | None) -> Client:
        """The application reconnects. Otherwise, the broker's first close would excuse every later loss."""
        if client and not client.is_cut:
            return client
        return play.connect(acknowledged=acknowledged, host=REGIONAL_BROKER_HOST)

    client = None
    small = {length: [f"small-{length}-{number}" for number in range(SMALL_MESSAGES)] for length in LENGTHS}
    for length, names in small.items():
        client = usable(client)
        play.pipeline(client, {f"large-{length}-{number}": 2 * BURST_LIMIT for number in range(length)})
        time.sleep(0.2)

        for name in names:
            client = usable(client)
            # Unlike `send`, this tells the call's own error from one that a listener has got for a large message.
            succeeded = play.pipeline(client, {name: 100})
            play.add(f"{FAILED} after {length}", not succeeded)
        # The next burst may end the connection, and some libraries have not written the small messages yet.
        client.call("sync")

    client.call("close")
    expected = {name for names in small.values() for name in names}
    arrived = play.arrived(expected)
    for length, names in small.items():
        play.add(f"{LOST} after {length}", len(set(names) - arrived))

    # The broker's own limit costs Celery a small task too, so that loss would pass the comparison.
    if play.is_through_sizegate:
        play.add(f"{LOST} in all", len(expected - arrived))


def refusals_in_a_row(play: Play) -> None:
    send_bursts(play, acknowledged=False)


def refusals_in_a_row_with_confirms(play: Play) -> None:
    """In MQTT, this is QoS 1. In AMQP 1.0, the messages are unsettled."""
    send_bursts(play, acknowledged=True)
