//! A PUBREL for a message that sizegate has refused does not lock its client out of a broker without QoS 2.

use std::sync::Arc;

use super::*;
use crate::contract::RelayEvent;
use crate::protocols::Settings;

/// A login that resumes the session of the client `c`.
fn resume(settings: &Arc<Settings>) -> TestGate {
    let mut gate = Terms::DEFAULT.open_with("mqtt", settings);
    gate.forwards(Client, connect(V311, &[], 0, &[]));
    gate.forwards(Broker, [0x20, 2, 1, 0]);
    gate
}

/// Sends a PUBREL, and then breaks the connection. Returns whether sizegate has answered it.
fn release(mut gate: TestGate, id: u16) -> bool {
    gate.sent_to(Client);
    gate.feed(Client, &ack(0x62, id));
    let sent = [Client, Broker].map(|to| gate.sent_to(to));
    let is_answered = sent == [ack(0x70, id), vec![]];
    assert!(is_answered || sent == [vec![], ack(0x62, id)]);
    let ending = Ending::by(Broker, Reason::Closed);
    gate.gate.handle_event(RelayEvent::Ended(ending));
    is_answered
}

fn repeat(id: u16) -> Vec<u8> {
    publish_with(V311, 0b1100, id, 200)
}

#[test]
fn the_pubrel_of_a_refused_first_attempt_never_reaches_the_broker() {
    // The connection breaks within the message, or before the PUBREL.
    for sent in [100, 200] {
        let settings = Terms::DEFAULT.settings();
        resume(&settings).drops(Client, &publish_of(V311, 2, 7, 200)[..sent]);

        let mut gate = resume(&settings);
        if sent == 100 {
            gate.drops(Client, repeat(7));
        }
        assert!(release(gate, 7));
    }
}

#[test]
fn the_pubrel_of_a_refused_repeat_reaches_the_broker_once() {
    let settings = Terms::DEFAULT.settings();
    let mut gate = resume(&settings);
    gate.drops(Client, repeat(7));
    assert!(!release(gate, 7), "the broker may hold the first attempt");
    assert!(release(resume(&settings), 7));
    assert!(!release(resume(&settings), 8));
}

#[test]
fn an_unknown_pubrel_is_answered_after_three_logins_without_an_answer() {
    let settings = Terms::DEFAULT.settings();
    let answers = [(); 4].map(|()| release(resume(&settings), 7));
    assert_eq!(answers, [false, false, false, true]);
}

#[test]
fn a_broker_that_has_sent_a_pubrec_gets_the_pubrel_of_each_allowed_message() {
    let settings = Terms::DEFAULT.settings();
    resume(&settings).drops(Client, publish_of(V311, 2, 7, 200));
    let mut gate = resume(&settings);
    gate.forwards(Client, publish_of(V311, 2, 7, 50));
    gate.forwards(Broker, ack(0x50, 7));
    // Neither further breaks change that, nor a refusal whose identifier the client has used again at another sizegate.
    resume(&settings).drops(Client, publish_of(V311, 2, 7, 200));
    assert_eq!([(); 5].map(|()| release(resume(&settings), 7)), [false; 5]);
}

#[test]
fn a_client_that_the_broker_has_not_accepted_changes_nothing_for_later_logins() {
    let settings = Terms::DEFAULT.settings();
    for _ in 0..3 {
        let mut gate = Terms::DEFAULT.open_with("mqtt", &settings);
        gate.forwards(Client, connect(V311, &[], 0, &[]));
        gate.drops(Client, publish_of(V311, 2, 7, 200));
        assert!(!release(gate, 8));
    }
    assert!(!release(resume(&settings), 7));
}
