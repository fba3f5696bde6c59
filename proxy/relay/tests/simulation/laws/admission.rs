//! Laws for the time before a client has its broker: holds by a rule, and brokers that cannot be reached.

use std::time::Duration;

use super::SLACK;
use crate::relay::start::dial_and_retry::REDIAL;
use crate::relay::tests::simulation::world::play::Played;
use crate::relay::tests::simulation::world::scene::{Dial, MAX_HOLD, SceneEnd};

pub(in super::super) fn a_client_waits_as_long_as_its_rules_and_its_broker_demand(
    played: &Played<'_>,
) {
    let (scene, director) = (played.scene, &played.director);
    let outage = scene.outage().expect("a broker");
    let due = played.start + scene.hold() + outage;
    if director.end.is_none_or(|end| end > due + SLACK) || scene.end == SceneEnd::Calm {
        assert!(director.admitted.is_some_and(|it| it < due + SLACK), "late");
    }
    // A shutdown also ends the other client.
    let shutdown = director.end.filter(|_| scene.end == SceneEnd::Shutdown);
    let earliest = shutdown.map_or(due, |shutdown| shutdown.min(due));
    assert!(director.admitted.is_none_or(|it| it >= earliest), "early");
    assert_eq!(played.figures.sum(CONNECT_ERRORS, &[]), 0);
    played
        .cases
        .note_if(!scene.hold().is_zero(), "a login is held");
    played.cases.note_if(
        played.port.attempts() > 1,
        "a dial succeeds at a later attempt",
    );
}

/// Only AMQP 0-9-1 clients are sent a close.
pub(in super::super) fn a_client_that_is_held_too_long_is_closed(played: &Played<'_>) {
    let [client, _] = &played.actors;
    let held = client.closed.unwrap() - played.start;
    assert!((MAX_HOLD..MAX_HOLD + SLACK).contains(&held), "{held:?}");
    assert_eq!(
        client.speaker.is_closed(),
        played.scene.protocol == "amqp091"
    );
    assert_eq!(played.director.admitted, None);
    assert_eq!(played.figures.throttled("closed"), 1);
    played.cases.note("a login is held too long");
}

/// After a refusal in their protocol, many libraries never reconnect.
pub(in super::super) fn a_client_without_a_broker_waits_and_is_closed_without_a_word(
    played: &Played<'_>,
) {
    let (scene, [client, _]) = (played.scene, &played.actors);
    assert_eq!(client.heard, [0_u8; 0]);
    let (gives_up, reason) = match scene.dial {
        Dial::Refused => (MAX_HOLD - REDIAL, "refused"),
        Dial::Unanswered => (MAX_HOLD, "timeout"),
        _ => (Duration::ZERO, "loop"),
    };
    let (gives_up, closed) = (played.start + gives_up, client.closed.unwrap());
    assert!(
        played.over.unwrap() < gives_up + SLACK,
        "the relay ends late"
    );
    match played.director.end.filter(|end| *end < gives_up + SLACK) {
        Some(end) => {
            assert!(
                closed < end + SLACK / 5,
                "the client stays for {:?}",
                closed - end
            );
            played.cases.note("an end begins during a dial");
        }
        None => {
            assert!(closed >= gives_up, "closed {:?} early", gives_up - closed);
            assert_eq!(played.figures.sum(CONNECT_ERRORS, &[reason]), 1);
            let closes = played.figures.sum(
                "sizegate_connections_closed_total",
                &["broker", "upstream-unreachable"],
            );
            assert_eq!(closes, 1);
            played.cases.note(&format!("a dial fails: {reason}"));
        }
    }
}

const CONNECT_ERRORS: &str = "sizegate_upstream_connect_errors_total";
