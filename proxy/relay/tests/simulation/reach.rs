//! Counts how often the seeds reach each path of the relay and each law.
//!
//! A law that no scene meets protects nothing, and a change to the relay or to the dice can cause that unnoticed.
//! A case is noted when the sockets, the peers or the metrics show that it has happened, not when it is planned.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// The cases that one scene has reached.
#[derive(Default)]
pub(super) struct Cases(RefCell<BTreeSet<String>>);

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
pub(super) struct Reach(BTreeMap<String, u64>);

impl Reach {
    pub(super) fn add(&mut self, cases: &Cases) {
        for case in cases.0.take() {
            *self.0.entry(case).or_default() += 1;
        }
    }

    /// Fails if a case is too rare for this many seeds. A few seeds, as in a replay, are not judged.
    pub(super) fn check(&self, seeds: u64) {
        println!("{:#?}", self.0);
        let unlisted = self
            .0
            .keys()
            .filter(|case| MIN_REACH.iter().all(|(listed, _)| listed != case));
        assert_eq!(Vec::from_iter(unlisted), [""; 0], "cases without a floor");
        let reached = |case: &str| self.0.get(case).copied().unwrap_or(0);
        let rare = MIN_REACH
            .iter()
            .filter(|(case, least)| reached(case) < least * (seeds / 1_000));
        let rare = Vec::from_iter(rare.map(|(case, _)| (case, reached(case))));
        assert!(rare.is_empty(), "too rare in {seeds} seeds: {rare:?}");
    }
}

/// How many of 1,000 seeds have to reach each case: about half as many as do on average.
const MIN_REACH: &[(&str, u64)] = &[
    ("a client leaves a debt", 40),
    ("a close follows permitted messages", 16),
    ("a detach drops messages in flight", 23),
    ("a detach: amqp091", 21),
    ("a detach: amqp10", 9),
    ("a dial fails: loop", 2),
    ("a dial fails: refused", 3),
    ("a dial fails: timeout", 6),
    ("a dial succeeds at a later attempt", 12),
    ("a dry run would delay or hold", 27),
    ("a dry run would refuse: amqp091", 21),
    ("a dry run would refuse: amqp10", 18),
    ("a dry run would refuse: mqtt", 35),
    ("a login is held", 32),
    ("a login is held too long", 27),
    ("a message arrives after a detach", 17),
    ("a rate is kept beyond its burst: Bytes", 4),
    ("a rate is kept beyond its burst: Messages", 10),
    ("a rule is not reached", 22),
    ("a silent client is given up", 23),
    ("all arrives after a batched discard: amqp091", 4),
    ("all arrives after a batched discard: amqp10", 2),
    ("all arrives after a batched discard: mqtt", 6),
    ("all arrives after a discard", 19),
    ("all arrives after a splice: amqp091", 6),
    ("all arrives after a splice: amqp10", 8),
    ("all arrives after a splice: mqtt", 25),
    ("all arrives around a refusal: amqp091", 26),
    ("all arrives around a refusal: amqp10", 12),
    ("all arrives around a refusal: mqtt", 5),
    ("all arrives around a refusal: mqtt 3.1.1", 6),
    ("all arrives over Tcp", 94),
    ("all arrives over Tls", 25),
    ("all arrives over WebSocket", 17),
    ("all arrives where splicing fails", 9),
    ("an end begins during a dial", 12),
    ("an end is passed on: Alarm", 38),
    ("an end is passed on: BrokerDrops", 18),
    ("an end is passed on: BrokerExits", 22),
    ("an end is passed on: BrokerReboots", 9),
    ("an end is passed on: BrokerVanishes", 20),
    ("an end is passed on: Calm", 166),
    ("an end is passed on: ClientCloses", 16),
    ("an end is passed on: ClientExits", 25),
    ("an end is passed on: ClientHangs", 24),
    ("an end is passed on: ClientResets", 20),
    ("an end is passed on: ClientTimesOut", 23),
    ("an end is passed on: ClientVanishes", 29),
    ("an end is passed on: Shutdown", 36),
    ("an idle connection is shut down", 7),
    ("lost bytes account for several missing messages", 3),
    ("lost bytes account for several uncounted messages", 14),
    ("the last messages arrive: BrokerExits", 10),
    ("the last messages arrive: BrokerReboots", 3),
    ("the last messages arrive: BrokerVanishes", 13),
    ("the last messages arrive: ClientCloses", 11),
    ("the last messages arrive: ClientExits", 14),
    ("the last messages arrive: ClientHangs", 18),
    ("the last messages arrive: ClientResets", 13),
    ("the last messages arrive: ClientTimesOut", 10),
    ("the last messages arrive: ClientVanishes", 18),
    ("the last messages arrive: Shutdown", 6),
];
