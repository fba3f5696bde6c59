//! Deliveries over the limit are dropped, and the broker is answered on the client's behalf.

use super::*;

/// Only a receive limit.
const TERMS: Terms = Terms::DEFAULT.limits([0, 100]);

/// Checks the action for a delivery over the limit on channel 1.
#[track_caller]
fn assert_action(gate: &mut TestGate, consumer: &str, tag: u64, action: Action) {
    gate.drops(Broker, delivered(101, consumer, tag));
    let expected = if action == Action::Reject {
        reject(1, tag)
    } else {
        Vec::new()
    };
    gate.sends(Broker, expected);
    assert_eq!(gate.refused().last(), Some(&(101, action)), "{consumer}");
}

#[test]
fn a_delivery_over_the_limit_is_rejected_after_its_last_byte() {
    let mut gate = opened(TERMS);
    gate.forwards(Broker, delivered(100, "c", 1));
    let delivery = delivered(101, "c", 2);
    let (first, last) = delivery.split_at(delivery.len() - 1);
    gate.drops(Broker, first);
    gate.sends_nothing();
    gate.drops(Broker, last);
    gate.sends(Broker, reject(1, 2));
    gate.forwards(Broker, delivered(100, "c", 3));
    gate.forwards(Client, ack_on(1, 3, true));
    assert_eq!(gate.meter.messages, [[0, 0, 0], [2, 1, 0]]);
}

#[test]
fn a_delivery_to_a_consumer_with_no_ack_is_not_rejected() {
    let mut gate = opened(TERMS);
    let consumers = [
        consume(1, "", true, false),
        consume(1, "", false, false),
        consume(1, "own", true, true),
    ];
    gate.forwards(Client, consumers.concat());
    // The broker names the other consumers.
    gate.forwards(
        Broker,
        [consume_ok(1, "amq.1"), consume_ok(1, "amq.2")].concat(),
    );
    assert_action(&mut gate, "amq.1", 1, Action::Drop);
    assert_action(&mut gate, "amq.2", 2, Action::Reject);
    assert_action(&mut gate, "own", 3, Action::Drop);
    gate.drops(Broker, Message::on(2, 101).delivered("own", 1));
    gate.sends(Broker, reject(2, 1));
}

#[test]
fn the_latest_consumer_with_a_name_counts() {
    let mut gate = opened(TERMS);
    gate.forwards(Client, consume(1, "n", true, true));
    gate.forwards(Client, cancel(1, "n", false));
    assert_action(&mut gate, "n", 1, Action::Drop);
    gate.forwards(Broker, cancel_ok(1, "n"));
    assert_action(&mut gate, "n", 2, Action::Reject);
    // Without an answer, deliveries to a cancelled consumer may still arrive.
    gate.forwards(
        Client,
        [consume(1, "m", true, true), cancel(1, "m", true)].concat(),
    );
    assert_action(&mut gate, "m", 3, Action::Drop);
    gate.forwards(Client, consume(1, "m", false, true));
    assert_action(&mut gate, "m", 4, Action::Reject);
    // The broker can cancel a consumer too.
    gate.forwards(Client, consume(1, "k", true, true));
    gate.forwards(Broker, cancel(1, "k", true));
    assert_action(&mut gate, "k", 5, Action::Reject);
    // This consumer has an unknown name.
    gate.forwards(Client, consume(1, "", true, true));
    assert_action(&mut gate, "amq.1", 6, Action::Drop);
}

#[test]
fn a_cancelled_consumer_with_no_ack_is_forgotten_only_after_32_others_of_its_kind() {
    let mut gate = opened(TERMS.receive_rules(&["address:/q=100"]));
    let come_and_go = |gate: &mut TestGate, name: &str, no_ack| {
        gate.forwards(
            Client,
            [consume(1, name, no_ack, true), cancel(1, name, true)].concat(),
        );
    };
    come_and_go(&mut gate, "first", true);
    (0..100).for_each(|at| come_and_go(&mut gate, &format!("a{at}"), false));
    (0..31).for_each(|at| come_and_go(&mut gate, &format!("n{at}"), true));
    assert_action(&mut gate, "first", 1, Action::Drop);
    come_and_go(&mut gate, "last", true);
    assert_action(&mut gate, "first", 2, Action::Reject);
}

#[test]
fn a_delivery_from_a_stream_is_acknowledged() {
    // content-type and headers; x-stream-offset is a signed 64-bit number.
    for (name, answer) in [
        ("x-stream-offset", ack_on(1, 1, false)),
        ("y-stream-offset", reject(1, 1)),
    ] {
        let headers = [b"\x01aU\0\x07\x0F", name.as_bytes(), b"l\0\0\0\0\0\0\0\x05"].concat();
        let properties = [b"\xA0\0\x0Atext/plain".to_vec(), long(&headers)].concat();
        let message = Message::on(1, 101);
        let content = [message.header_with(&properties), message.body_in(101)].concat();
        let mut gate = opened(TERMS);
        gate.drops(Broker, [message.deliver("c", 1), content].concat());
        gate.sends(Broker, answer);
    }
}

#[test]
fn basic_get_is_repeated_until_a_message_is_within_the_limit_or_none_is_left() {
    let (small, large) = (Message::on(1, 100), Message::on(1, 101));
    for last in [small.got(9), get_empty(1)] {
        for (no_ack, action) in [(false, Action::Reject), (true, Action::Drop)] {
            let mut gate = opened(TERMS);
            gate.forwards(Client, get(1, no_ack));
            for tag in [7, 8] {
                gate.drops(Broker, large.got(tag));
                let reject = if no_ack { Vec::new() } else { reject(1, tag) };
                gate.sends(Broker, [reject, get(1, no_ack)].concat());
            }
            gate.forwards(Broker, &last);
            gate.sends_nothing();
            assert_eq!(gate.refused(), [(101, action); 2]);
        }
    }
}

#[test]
fn basic_get_is_not_repeated_if_the_answer_would_be_out_of_order() {
    let (small, large) = (Message::on(1, 100), Message::on(1, 101));
    let mut gate = opened(TERMS);
    // Both requests are the same, so any answer fits.
    gate.forwards(Client, get(1, false).repeat(2));
    gate.drops(Broker, large.got(1));
    gate.sends(Broker, [reject(1, 1), get(1, false)].concat());
    gate.forwards(Broker, [small.got(2), get_empty(1)].concat());
    for later in [get(1, false), consume(1, "d", false, false)] {
        gate.forwards(Client, [get(1, true), later].concat());
        gate.converts(Broker, large.got(3), get_empty(1));
        gate.sends_nothing();
        gate.forwards(Broker, [get_empty(1), consume_ok(1, "d")].concat());
    }
    // An answer without a request is not repeated either.
    gate.drops(Broker, large.got(5));
    gate.sends_nothing();
}

#[test]
fn a_rollback_is_followed_by_the_rejects_that_it_undoes() {
    let mut gate = opened(TERMS);
    gate.forwards(Client, tx(1, 10));
    assert_action(&mut gate, "c", 1, Action::Reject);
    gate.forwards(Client, tx(1, 20));
    assert_action(&mut gate, "c", 2, Action::Reject);
    assert_action(&mut gate, "c", 3, Action::Reject);
    for _ in 0..2 {
        gate.converts(
            Client,
            tx(1, 30),
            [tx(1, 30), reject(1, 2), reject(1, 3)].concat(),
        );
    }
    gate.forwards(Client, tx(1, 20));
    // A reject that was not sent before the rollback is sent once.
    let delivery = delivered(101, "c", 4);
    gate.drops(Broker, &delivery[..delivery.len() - 1]);
    gate.forwards(Client, tx(1, 30));
    gate.drops(Broker, &delivery[delivery.len() - 1..]);
    gate.sends(Broker, reject(1, 4));
}

#[test]
fn a_delivery_over_the_limit_can_close_its_channel() {
    for delivery in [delivered(101, "c", 1), Message::on(1, 101).got(1)] {
        let mut gate = opened(Terms::DEFAULT.on_oversize(OnOversize::Detach));
        gate.forwards(Client, get(1, false).repeat(2));
        gate.drops(Broker, &delivery);
        let close = channel_close(1, 406, &closed_receiving(101), false);
        gate.sends(Broker, &close);
        // The broker does not know about the close yet, and settles these messages itself.
        gate.drops(Broker, &delivery);
        gate.forwards(Broker, delivered(100, "c", 3));
        gate.converts(Broker, channel_close_ok(1), &close);
        gate.drops(Client, channel_close_ok(1));
        gate.sends_nothing();
        assert_eq!(gate.refused(), [(101, Action::Detach), (101, Action::Drop)]);
    }
}

#[test]
fn a_channel_is_closed_after_the_content_that_the_client_is_sending() {
    let message = Message::on(1, 90);
    let close = channel_close(1, 406, &closed_receiving(101), false);
    let mut gate = opened(Terms::DEFAULT.on_oversize(OnOversize::Detach));
    gate.forwards(Client, message.publish_head());
    gate.drops(Broker, delivered(101, "c", 1));
    gate.sends_nothing();
    gate.adds(Client, message.body_in(90), close.clone());
    gate.drops(Client, message.published());
    gate.converts(Broker, channel_close_ok(1), close);

    // If the broker closes the channel first, sizegate does not.
    let mut gate = opened(Terms::DEFAULT.on_oversize(OnOversize::Detach));
    gate.forwards(Client, message.publish_head());
    gate.drops(Broker, delivered(101, "c", 1));
    gate.forwards(Broker, channel_close(1, 404, "NOT_FOUND", false));
    gate.forwards(Client, [message.body_in(90), channel_close_ok(1)].concat());
    gate.sends_nothing();
}

#[test]
fn a_new_limit_applies_from_the_next_delivery_on() {
    let mut gate = opened(Terms::DEFAULT.limits([0, 0]).may_change(true));
    gate.forwards(Client, consume(1, "own", true, true));
    let delivery = delivered(101, "c", 1);
    let (first, rest) = delivery.split_at(delivery.len() - 1);
    gate.forwards(Broker, first);
    gate.replace_settings(TERMS.may_change(true));
    gate.forwards(Broker, rest);
    assert_action(&mut gate, "c", 2, Action::Reject);
    // The consumer began before there was a limit.
    assert_action(&mut gate, "own", 3, Action::Drop);
    gate.replace_settings(TERMS.mode(Mode::DryRun).may_change(true));
    gate.forwards(Broker, delivered(101, "c", 4));
}

#[test]
fn a_limit_for_a_queue_applies_to_its_consumers_whatever_the_exchange() {
    let mut gate = opened(Terms {
        receive_rules: &["address:/q=100"],
        ..TERMS.limits([0, 0])
    });
    gate.forwards(Broker, delivered(101, "unknown", 1));
    gate.forwards(
        Client,
        [consume(1, "", false, false), consume(1, "own", false, true)].concat(),
    );
    gate.forwards(Broker, consume_ok(1, "amq.1"));
    gate.forwards(Client, cancel(1, "own", true));
    assert_action(&mut gate, "amq.1", 2, Action::Reject);
    assert_action(&mut gate, "own", 3, Action::Reject);
    gate.forwards(Broker, cancel_ok(1, "amq.1"));
    gate.forwards(Broker, delivered(101, "amq.1", 4));
}

#[test]
fn a_consumer_that_the_broker_cancels_and_resumes_keeps_the_limit_of_its_queue() {
    let mut gate = opened(Terms {
        receive_rules: &["address:/q=100"],
        ..TERMS.limits([0, 0])
    });
    gate.forwards(Client, consume(1, "slow", false, true));
    for tag in [1, 4] {
        gate.forwards(Broker, cancel(1, "slow", true));
        assert!(gate.gate.consumed_queues().running.is_empty());
        assert_action(&mut gate, "slow", tag, Action::Reject);
        gate.forwards(Broker, delivered(100, "slow", tag + 1));
        assert!(!gate.gate.consumed_queues().running.is_empty());
        assert_action(&mut gate, "slow", tag + 2, Action::Reject);
    }

    // The client's own cancel is final.
    gate.forwards(Broker, cancel(1, "slow", true));
    gate.forwards(Client, cancel(1, "slow", false));
    gate.forwards(Broker, cancel_ok(1, "slow"));
    gate.forwards(Broker, delivered(101, "slow", 7));
}

#[test]
fn consumers_that_the_broker_has_cancelled_leave_room_for_new_ones() {
    let mut gate = opened(Terms {
        receive_rules: &["address:/q=100"],
        ..TERMS.limits([0, 0])
    });
    for number in 0..15_000 {
        let tag = format!("{number:0200}");
        gate.forwards(Client, consume(1, &tag, false, true));
        gate.forwards(Broker, cancel(1, &tag, true));
    }
    gate.forwards(Client, consume(1, "last", false, true));
    assert_action(&mut gate, "last", 1, Action::Reject);
}
