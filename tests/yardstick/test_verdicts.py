"""The yardstick's verdicts, on made-up plays."""

import itertools
import unittest
from unittest import mock

import scenarios
from accepted import BUILD, DIRECT
from libraries import CURRENT
from play import AFTER_THE_END, CUT, DUPLICATED, HUNG, LOST, MAX_COPIES, OBSERVERS, UNCONNECTED, Case, Faults, Play
from verdicts import failures, needs_another_play


def outcome(own: list[Faults], direct: list[Faults], *, is_oversized: bool = False) -> tuple[int, list[str]]:
    """The number of plays and the failures. All plays after the listed ones are clean."""
    case = Case(scenarios.idle, CURRENT[0], "mosquitto", is_oversized, is_remote=False, uses_tls=False, flags="", memory=None)
    ways = {way: itertools.chain(faults, itertools.repeat({})) for way, faults in ((DIRECT, direct), (BUILD, own))}
    plays = []
    while not plays or needs_another_play(case, plays):
        plays.append({way: next(faults) for way, faults in ways.items()})
    return len(plays), failures(case, plays)


def faults_after(arrivals, expected):
    with mock.patch.dict(OBSERVERS, mosquitto=mock.Mock()):
        play = Play(mock.Mock(broker="mosquitto", is_oversized=False), site=None, entrance=mock.Mock())
    play.observer.arrivals.return_value = arrivals
    play.expect(expected)
    return play.faults


class Arrivals(unittest.TestCase):
    def test_a_message_behind_some_copies_is_not_lost(self):
        self.assertEqual(faults_after(["a", "a", "a", "b"], ["a", "b"]), {DUPLICATED: 2})

    def test_a_loop_ends_the_wait_and_the_missing_message_counts_as_lost(self):
        self.assertEqual(faults_after(["a"] * MAX_COPIES * 2 + ["b"], ["a", "b"]), {DUPLICATED: MAX_COPIES - 1, LOST: 1})


class Verdicts(unittest.TestCase):
    def test_a_clean_case_is_played_once(self):
        self.assertEqual(outcome([], []), (1, []))

    def test_a_cut_fails_only_if_it_shows_again(self):
        self.assertEqual(outcome([{CUT: 1}], []), (2, []))
        self.assertEqual(outcome([{CUT: 1}] * 2, []), (2, ["cut (not direct)"]))

    def test_a_client_that_connects_in_no_way_fails_an_oversized_case(self):
        plays = [{UNCONNECTED: 1, CUT: 1}] * 2
        self.assertEqual(outcome(plays, plays, is_oversized=True), (2, ["the scenario fails directly"]))

    def test_one_hang_fails(self):
        self.assertEqual(outcome([{HUNG: 1}], []), (2, [HUNG]))

    def test_clean_plays_excuse_no_loss(self):
        self.assertEqual(outcome([{LOST: 1}], []), (5, ["lost (in no direct play)"]))
        self.assertEqual(outcome([{CUT: 1}, {LOST: 1}], []), (5, ["lost (in no direct play)"]))

    def test_a_direct_loss_excuses_a_rare_loss_but_no_usual_one(self):
        self.assertEqual(outcome([{LOST: 1}], [{}, {}, {LOST: 1}]), (5, []))
        self.assertIn("lost (not direct)", outcome([{LOST: 1}] * 5, [{}, {}, {LOST: 1}])[1])

    def test_the_constant_loss_at_the_limit_of_a_broker_excuses_no_further_one(self):
        self.assertEqual(outcome([{LOST: 2}], [{LOST: 1}] * 5, is_oversized=True), (5, ["lost (in no direct play)"]))

    def test_a_direct_loss_after_one_burst_excuses_none_after_another(self):
        direct = [{f"{LOST} after 1": 5}] * 5
        expected = (5, ["lost after 5 (in no direct play)"])
        self.assertEqual(outcome([{f"{LOST} after 5": 1}], direct, is_oversized=True), expected)

    def test_a_write_after_the_end_fails_only_beyond_the_direct_ones(self):
        direct = [{AFTER_THE_END: 1}] * 2
        self.assertEqual(outcome(direct, direct), (1, []))
        self.assertEqual(outcome([{AFTER_THE_END: 2}] * 2, direct), (2, [f"{AFTER_THE_END} (not direct)"]))


if __name__ == "__main__":
    unittest.main()
