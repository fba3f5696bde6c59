//! Counts how often the seeds reach each path of the relay and each law.
//!
//! A law that no scene meets protects nothing, and a change to the relay or to the dice can cause that unnoticed.
//! A case is noted when the sockets, the peers or the metrics show that it has happened, not when it is planned.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// The cases that one scene has reached.
#[derive(Default)]
pub(in crate::relay::tests) struct Cases(RefCell<BTreeSet<String>>);

impl Cases {
    pub(super) fn note(&self, case: &str) {
        self.0.borrow_mut().insert(case.to_owned());
    }

    pub(super) fn note_if(&self, is_reached: bool, case: &str) {
        if is_reached {
            self.note(case);
        }
    }
}

/// The number of scenes that have reached each case.
#[derive(Default)]
pub(in crate::relay::tests) struct Coverage(BTreeMap<String, u64>);

impl Coverage {
    pub(in crate::relay::tests) fn add(&mut self, cases: &Cases) {
        for case in cases.0.take() {
            *self.0.entry(case).or_default() += 1;
        }
    }

    /// Fails if a case is too rare for this many seeds. A few seeds, as in a replay, are not judged.
    pub(in crate::relay::tests) fn check(&self, seeds: u64) {
        println!("{:#?}", self.0);
        let unlisted = self
            .0
            .keys()
            .filter(|case| USUAL_REACH.iter().all(|(listed, _)| listed != case));
        assert_eq!(
            Vec::from_iter(unlisted),
            [""; 0],
            "cases without a usual number"
        );
        let reached = |case: &str| self.0.get(case).copied().unwrap_or(0);
        let rare = USUAL_REACH
            .iter()
            .filter(|(case, usual)| reached(case) < least(usual * (seeds / 1_000)));
        let rare = Vec::from_iter(rare.map(|(case, _)| (case, reached(case))));
        assert!(rare.is_empty(), "too rare in {seeds} seeds: {rare:?}");
    }
}

/// The fewest scenes that have to reach a case: half the expected number. A small number varies more by chance, so
/// it may fall short by three standard deviations, but not to zero. So 100 expected scenes need 50, and 16 need 4.
fn least(expected: u64) -> u64 {
    let by_chance = expected.saturating_sub(3 * expected.isqrt());
    by_chance.min(expected / 2).max(expected.min(1))
}

/// How many of 1,000 seeds reach each case on average. `--nocapture` prints the numbers of a run.
const USUAL_REACH: &[(&str, u64)] = &[
    ("a client leaves a debt", 88),
    ("a close follows permitted messages", 35),
    ("a detach drops messages in flight", 38),
    ("a detach: amqp091", 25),
    ("a detach: amqp10", 24),
    ("a dial fails: loop", 11),
    ("a dial fails: refused", 7),
    ("a dial fails: timeout", 8),
    ("a dial succeeds at a later attempt", 29),
    ("a dry run would delay or hold", 60),
    ("a dry run would refuse: amqp091", 37),
    ("a dry run would refuse: amqp10", 40),
    ("a dry run would refuse: mqtt", 74),
    ("a login is held", 76),
    ("a login is held too long", 51),
    ("a message arrives after a detach", 18),
    ("a rate is kept beyond its burst: Bytes", 20),
    ("a rate is kept beyond its burst: Messages", 25),
    ("a rule is not reached", 37),
    ("a silent client is given up", 46),
    ("all arrives after a batched discard: amqp091", 6),
    ("all arrives after a batched discard: amqp10", 6),
    ("all arrives after a batched discard: mqtt", 13),
    ("all arrives after a discard", 36),
    ("all arrives after a splice: amqp091", 11),
    ("all arrives after a splice: amqp10", 18),
    ("all arrives after a splice: mqtt", 44),
    ("all arrives around a refusal: amqp091", 33),
    ("all arrives around a refusal: amqp10", 32),
    ("all arrives around a refusal: mqtt", 13),
    ("all arrives around a refusal: mqtt 3.1.1", 8),
    ("all arrives over Tcp", 177),
    ("all arrives over Tls", 41),
    ("all arrives over WebSocket", 36),
    ("all arrives where splicing fails", 22),
    ("an end begins during a dial", 21),
    ("an end is passed on: Alarm", 72),
    ("an end is passed on: BrokerDrops", 44),
    ("an end is passed on: BrokerExits", 45),
    ("an end is passed on: BrokerReboots", 18),
    ("an end is passed on: BrokerVanishes", 39),
    ("an end is passed on: Calm", 317),
    ("an end is passed on: ClientCloses", 46),
    ("an end is passed on: ClientExits", 47),
    ("an end is passed on: ClientHangs", 51),
    ("an end is passed on: ClientResets", 44),
    ("an end is passed on: ClientTimesOut", 46),
    ("an end is passed on: ClientVanishes", 48),
    ("an end is passed on: Shutdown", 87),
    ("an idle connection is shut down", 19),
    ("lost bytes account for several missing messages", 5),
    ("lost bytes account for several uncounted messages", 33),
    ("the last messages arrive: BrokerExits", 25),
    ("the last messages arrive: BrokerReboots", 12),
    ("the last messages arrive: BrokerVanishes", 22),
    ("the last messages arrive: ClientCloses", 35),
    ("the last messages arrive: ClientExits", 28),
    ("the last messages arrive: ClientHangs", 31),
    ("the last messages arrive: ClientResets", 25),
    ("the last messages arrive: ClientTimesOut", 25),
    ("the last messages arrive: ClientVanishes", 27),
    ("the last messages arrive: Shutdown", 20),
];
