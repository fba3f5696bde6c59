//! The input before the broker accepts a client, and the answers to it.

use super::*;
use crate::contract::Phase;
use crate::protocols::mqtt::refuse::Answers;

#[test]
fn the_client_is_claimed_by_its_connect_and_accepted_by_the_connack() {
    let mut gate = new(Terms::DEFAULT);
    let connect = connect(V311, &[], 0xC2, &[text("alice"), text("secret")].concat());
    let (first, last) = connect.split_at(connect.len() - 1);
    gate.drops(Client, first);
    assert_eq!(gate.gate.info().phase, Phase::Unidentified);
    gate.converts(Client, last, &connect);
    assert_eq!(gate.gate.info().phase, Phase::Claimed);
    let identity = gate.gate.identity();
    assert_eq!((identity.user, identity.client), (Some("alice"), Some("c")));
    gate.forwards(Broker, connack(V311, 0));
    assert_eq!(gate.gate.info().phase, Phase::Accepted);
}

#[test]
fn refusals_follow_the_connack_and_are_dropped_if_the_broker_refuses_the_client() {
    let connect = connect(V5, &[], 2, &[]);
    let small = publish_of(V5, 0, 0, 60);
    for (code, refusals) in [
        (0, [refusal(0x40, 1, 101), refusal(0x50, 3, 102)].concat()),
        (0x87, vec![]),
    ] {
        let mut gate = new(Terms::DEFAULT);
        let messages = [
            publish_of(V5, 1, 1, 101),
            small.clone(),
            publish_of(V5, 2, 3, 102),
        ]
        .concat();
        gate.converts(
            Client,
            [&connect[..], &messages].concat(),
            [&connect[..], &small].concat(),
        );
        // Enhanced authentication comes before the CONNACK.
        let auth = packet(0xF0, &[0x18, 4, 0x15, 0, 1, b'm']);
        gate.forwards(Broker, &auth);
        gate.forwards(Client, &auth);
        gate.adds(Broker, connack(V5, code), refusals);
        gate.drops(Client, publish_of(V5, 1, 4, 101));
        assert_eq!(gate.sent_to(Client).is_empty(), code != 0);
    }
}

#[test]
fn the_input_before_the_connack_has_a_limit() {
    let terms = Terms::DEFAULT.max_control_size(512).limits([0, 0]);
    let connect = connect(V5, &[], 2, &[]);
    for (code, passes) in [(0, true), (0x86, false)] {
        let mut gate = new(terms);
        let messages = publish_of(V5, 0, 0, 100).repeat(10);
        // The CONNECT has 16 bytes. With five messages that makes 516.
        let first = [&connect[..], &messages[..400]].concat();
        gate.converts(Client, [&connect[..], &messages].concat(), first);
        assert!(gate.waits(Client));
        gate.forwards(Broker, connack(V5, code));
        gate.sends(Broker, if passes { &messages[400..] } else { b"" });
        assert_eq!(gate.meter.messages[0], [if passes { 10 } else { 4 }, 0, 0]);
    }
    let mut gate = new(terms);
    gate.forwards(Client, [&connect[..], &publish_of(V5, 0, 0, 496)].concat());
}

#[test]
fn a_client_with_many_answers_to_come_is_not_read() {
    let mut gate = new(Terms::DEFAULT);
    gate.forwards(Client, connect(V311, &[], 2, &[]));
    for _ in 0..2 * Answers::CEILING {
        gate.drops(Client, publish_of(V311, 1, 1, 101));
    }
    assert!(gate.waits(Client));
    assert_eq!(gate.refused().len(), Answers::CEILING);
    let answers = ack(0x40, 1).repeat(2 * Answers::CEILING);
    gate.adds(Broker, connack(V311, 0), answers);
    assert!(!gate.waits(Client));
}

#[test]
fn packets_of_the_broker_wait_for_the_connect() {
    let mut gate = new(Terms::DEFAULT);
    gate.drops(Broker, connack(V5, 0));
    assert!(gate.waits(Broker));
    gate.forwards(Client, connect(V5, &[], 2, &[]));
    gate.sends(Client, connack(V5, 0));
    // A refusal to the broker waits for the CONNACK.
    let mut gate = new(Terms::DEFAULT);
    gate.forwards(Client, connect(V311, &[], 2, &[]));
    gate.drops(Broker, publish_of(V311, 1, 1, 101));
    gate.forwards(Broker, connack(V311, 0));
    gate.sends(Broker, ack(0x40, 1));
}
