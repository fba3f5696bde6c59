//! What the looks of an ending connection answer, without sockets.

use std::time::Duration;

use gate::Side::{self, Broker, Client};
use gate::{Ending, Reason};
use tokio::time::Instant;

use super::events::after;
use crate::relay::closing::ClosingEvent::{self, *};
use crate::relay::closing::LingerStep::{self, *};
use crate::relay::closing::{SocketView, TurnFacts};
use crate::relay::tests::{FixedGate, LINGER};
use crate::transport::TcpStatus;

/// Each row has the events of an end, the words for what holds in all turns, and the first step with its millisecond.
#[test]
fn each_end_takes_the_step_of_the_diagram() {
    let [drain, refusal] = [
        Ending::ours(Reason::Drain),
        Ending::by(Client, Reason::Oversize),
    ]
    .map(|ending| [StreamEnded(Broker, ending), Flushed(Broker)]);
    let died = [Exhausted(Client, Reason::Reset), DeliveriesLost];
    let stopped = [GateEnds(Ending::ours(Reason::Drain)), DeliveriesLost];
    let [closed, reset] =
        [Reason::Closed, Reason::Reset].map(|reason| [Exhausted(Broker, reason), Flushed(Broker)]);
    let dismissal = ResetClient { unsent: 0 };
    #[rustfmt::skip]
    let table = [
        (drain, "", Some((Expired, 5_000))),
        (drain, "held", None),
        (drain, "slow broker", None),
        (drain, "stuck broker", Some((Expired, 5_000))),
        (drain, "losing", Some((dismissal, 250))),
        (drain, "losing, unknown system", Some((Expired, 5_000))),
        (refusal, "losing", Some((dismissal, 250))),
        (refusal, "one loss", Some((Expired, 5_000))),
        (closed, "", Some((Expired, 5_000))),
        (closed, "one loss", Some((dismissal, 0))),
        (closed, "late reset", Some((BrokerHasReset, 0))),
        (reset, "", Some((dismissal, 0))),
        (died, "publisher", Some((ResetBroker, 100))),
        (died, "publisher, behind", Some((Expired, 5_000))),
        (died, "publisher, stuck broker", Some((Expired, 5_000))),
        ([GateEnds(Ending::ours(Reason::Denied)); 2], "expelled, unknown system", Some((dismissal, 250))),
        (stopped, "", Some((ResetBroker, 100))),
        (stopped, "publisher", Some((Expired, 5_000))),
    ];
    for (events, words, expected) in table {
        assert_eq!(first_step(&events, words), expected, "{events:?}: {words}");
    }
}

#[test]
fn a_shutdown_waits_for_a_client_only_while_that_can_save_something() {
    let [drain, refusal] = [
        Ending::ours(Reason::Drain),
        Ending::by(Client, Reason::Oversize),
    ]
    .map(|ending| {
        let streams = [Client, Broker].map(|side| [StreamEnded(side, ending), Flushed(side)]);
        [
            &[DrainBegan],
            streams.as_flattened(),
            &[Exhausted(Broker, Reason::Closed)],
        ]
        .concat()
    });
    let arrived = [&drain[..], &[OutputArrived]].concat();
    for (events, words, expected) in [
        (&drain[..], "", 0),
        (&drain[1..], "", 5_000),
        (&drain[..5], "", 5_000),
        (&drain, "unknown system", 5_000),
        (&drain, "distant", 300),
        (&drain, "radio off", 5_000),
        (&drain, "radio off for long", 0),
        (&arrived, "radio off", 0),
        (&refusal, "", 5_000),
    ] {
        let step = first_step(events, words);
        assert_eq!(step, Some((Expired, expected)), "{events:?}: {words}");
    }
}

/// Looks every 10 ms, for twice `--linger`.
fn first_step(events: &[ClosingEvent], words: &str) -> Option<(LingerStep, u64)> {
    let mut closing = after(FixedGate::MQTT, events);
    closing.set_client_behind(words.contains("behind"));
    let start = Instant::now();
    (0..10_000).step_by(10).find_map(|millis| {
        let dropped = match words.contains("losing") {
            true => 1 + millis,
            false => words.contains("one loss").into(),
        };
        let turn = TurnFacts {
            linger: LINGER,
            holds_close: words.contains("held"),
            received: dropped,
            dropped,
            has_published: words.contains("publisher"),
            is_expelled: words.contains("expelled"),
            ..TurnFacts::default()
        };

        let now = start + Duration::from_millis(millis);
        let step = closing.look(&turn, &Sockets { words, millis }, &FixedGate::MQTT, now);
        (!matches!(step, Wait(_))).then_some((step, millis))
    })
}

struct Sockets<'a> {
    words: &'a str,
    millis: u64,
}

impl SocketView for Sockets<'_> {
    fn status(&self, side: Side) -> TcpStatus {
        let unsent = match side {
            Broker if self.words.contains("slow broker") => 20_000 - self.millis,
            Broker => self.words.contains("stuck broker").into(),
            Client => 0,
        };
        let is_on_its_way =
            self.words.contains("radio off") || self.words.contains("distant") && self.millis < 300;
        TcpStatus {
            unsent,
            segments_in_flight: is_on_its_way.into(),
            unanswered: LINGER * self.words.contains("for long").into(),
            received: (!self.words.contains("unknown system")).into(),
            ..TcpStatus::default()
        }
    }

    fn is_reset(&self, _: Side) -> bool {
        self.words.contains("late reset")
    }
}
