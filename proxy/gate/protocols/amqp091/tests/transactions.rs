//! A consumer in a transaction gets its next message or an error, and sizegate never commits for it.

use std::time::Duration;

use super::*;
use crate::contract::Escalation;
use crate::protocols::tests::support::escalations;

/// Only a receive limit.
const TERMS: Terms = Terms::DEFAULT.limits([0, 100]);
const IDLE: Option<Duration> = Some(Duration::from_secs(3));
const BATCH: Option<Duration> = Some(Duration::from_mins(1));
/// The offset of that flag in a basic.deliver to a consumer with a name of one letter.
const REDELIVERED_AT: usize = 21;

/// Plays steps on channel 1, in a transaction. `a` and `b` start these consumers. `small:a` and `large:a` are
/// deliveries, `again:a` is a large redelivery, and `ack` acknowledges the latest small one.
fn play(terms: Terms, steps: &str) -> TestGate {
    let mut gate = opened(terms);
    gate.forwards(Client, tx(1, 10));
    let (mut tag, mut job) = (0, 0);
    for step in steps.split(' ') {
        let (verb, object) = step.split_once(':').unwrap_or((step, ""));
        match verb {
            "prefetch" => gate.forwards(Client, qos(1, object.parse().unwrap())),
            "global" => gate.forwards(Client, global_qos(1, object.parse().unwrap())),
            "a" | "b" => {
                gate.forwards(Client, consume(1, "", false, false));
                gate.forwards(Broker, consume_ok(1, verb));
            }
            "small" => {
                tag += 1;
                job = tag;
                gate.forwards(Broker, delivered(100, object, tag));
            }
            "large" | "again" => {
                tag += 1;
                let mut frames = delivered(101, object, tag);
                frames[REDELIVERED_AT] = u8::from(verb == "again");
                gate.drops(Broker, frames);
                gate.sends(Broker, reject(1, tag));
            }
            "ack" => gate.forwards(Client, ack_on(1, job, true)),
            "publish" => gate.forwards(Client, published(100)),
            "cancel" => gate.forwards(Client, cancel(1, object, false)),
            "commit" => gate.forwards(Client, tx(1, 20)),
            _ => panic!("{step}"),
        }
    }
    gate
}

#[test]
fn a_channel_is_closed_only_if_a_refused_delivery_blocks_a_consumer_that_holds_no_job() {
    for (steps, wait) in [
        ("prefetch:1 a large:a", IDLE),
        ("prefetch:2 a large:a large:a", IDLE),
        ("prefetch:1 a small:a ack commit large:a", IDLE),
        ("prefetch:1 a prefetch:9 b large:a", BATCH),
        ("global:2 a b large:a large:b", IDLE),
        ("prefetch:1 a commit large:a", BATCH),
        ("prefetch:1 a again:a", BATCH),
        ("prefetch:2 a large:a small:a ack", BATCH),
        ("prefetch:1 a large:a publish", BATCH),
        ("prefetch:1 a publish commit large:a", BATCH),
        ("prefetch:1 a small:a ack publish commit large:a", BATCH),
        ("prefetch:1 a b large:a small:b ack", BATCH),
        // The next message can still arrive.
        ("a large:a large:a", None),
        ("prefetch:2 a large:a", None),
        ("prefetch:2 a b large:a large:b", None),
        ("prefetch:2 a large:a commit large:a", None),
        ("a prefetch:1 large:a", None),
        ("prefetch:1 a large:a large:a", None),
        // The client has a job, has committed, or waits for nothing.
        ("prefetch:2 a small:a large:a", None),
        ("prefetch:2 a small:a large:a ack commit", None),
        ("prefetch:2 a large:a commit small:a small:a ack", None),
        ("prefetch:1 a large:a cancel:a", None),
    ] {
        assert_eq!(play(TERMS, steps).next_tick(), wait, "{steps}");
    }
}

#[test]
fn a_blocked_consumer_gets_the_reason_and_the_broker_no_commit() {
    let mut gate = play(TERMS, "prefetch:1 a large:a");
    assert!(gate.tick());
    let close = channel_close(1, 406, &closed_receiving(101), false);
    gate.sends(Broker, &close);
    gate.converts(Broker, channel_close_ok(1), &close);
    assert_eq!(gate.next_tick(), None);
}

#[test]
fn a_rule_that_chooses_reject_keeps_the_channel_open() {
    let terms = TERMS.actions(&[("peer:0.0.0.0/0", OnOversize::Reject)]);
    assert_eq!(play(terms, "prefetch:1 a large:a").next_tick(), None);
}

#[test]
fn each_channel_keeps_its_own_wait() {
    // The consumer of channel 1 is not blocked, and two other channels hold a nack.
    let mut gate = play(Terms::DEFAULT, "prefetch:2 a large:a");
    for channel in [3, 4] {
        let requests = [
            channel_open(channel),
            confirm_select(channel, true),
            qos(channel, 1),
            consume(channel, "c", false, true),
        ];
        gate.forwards(Client, requests.concat());
        gate.forwards(Broker, channel_open_ok(channel));
        gate.forwards(Broker, Message::on(channel, 10).delivered("c", 1));
        gate.drops(Client, Message::on(channel, 101).published());
        gate.wait(Duration::from_millis(100));
    }
    for channel in [3, 4] {
        gate.tick();
        gate.sends(Client, nack(channel, 1, false));
        gate.sends_nothing();
    }
}

#[test]
fn a_refusal_in_a_transaction_names_what_may_close_the_channel() {
    let gate = play(TERMS, "prefetch:1 a large:a");
    assert_eq!(escalations(&gate), [Some(Escalation::BlocksConsumer)]);
    let chosen = TERMS.actions(&[("user:alice", OnOversize::Reject)]);
    assert_eq!(escalations(&play(chosen, "prefetch:1 a large:a")), [None]);

    let mut gate = play(Terms::DEFAULT, "publish");
    gate.feed(Client, &published(101));
    assert_eq!(escalations(&gate), [Some(Escalation::RollBack)]);
}
