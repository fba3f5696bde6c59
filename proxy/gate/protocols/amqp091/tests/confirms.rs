//! A publish over the limit on a channel with confirms is nacked, and later confirms have the right
//! numbers.

use super::*;

#[test]
fn confirms_have_the_numbers_of_the_client() {
    let mut gate = confirming(Terms::DEFAULT);
    gate.forwards(Client, published(10));
    gate.drops(Client, published(101));
    gate.sends(Client, nack(1, 2, false));
    gate.forwards(Client, published(20));
    gate.drops(Client, published(102));
    gate.sends(Client, nack(1, 4, false));
    gate.forwards(Client, published(30));
    gate.forwards(Broker, ack_on(1, 1, false));
    // All other bits of a frame are kept.
    let nack = |tag: u64| method(1, (60, 120), &[&tag.to_be_bytes(), &[0b110]]);
    gate.converts(Broker, nack(2), nack(3));
    gate.converts(Broker, ack_on(1, 3, true), ack_on(1, 5, true));
    // Tag 0 stands for all outstanding publishes.
    gate.forwards(Broker, ack_on(1, 0, true));
    assert_eq!(
        gate.refused(),
        [(101, Action::Reject), (102, Action::Reject)]
    );
    // Frames with a new number count as the broker's bytes.
    assert_eq!(gate.meter.released[1], 2 * 21);
}

#[test]
fn no_cumulative_confirm_covers_a_nacked_publish() {
    let mut gate = confirming(Terms::DEFAULT);
    for size in [10, 10, 10, 101, 10, 101, 101, 10, 10] {
        gate.feed(Client, &published(size));
    }
    gate.sent_to(Client);
    gate.forwards(Broker, ack_on(1, 3, false));
    // Each part names a publish that has no confirm yet.
    let parts = [2, 5, 9].map(|tag| ack_on(1, tag, true));
    gate.converts(Broker, ack_on(1, 6, true), parts.concat());
}

#[test]
fn a_close_for_a_message_follows_the_confirms_of_earlier_ones() {
    for (on_oversize, to_broker) in [
        (OnOversize::Detach, refused_for_broker(101)),
        (OnOversize::Close, close(530, &closed(101))),
    ] {
        let waiting = || {
            let mut gate = confirming(Terms::DEFAULT.on_oversize(on_oversize));
            gate.forwards(Client, published(10).repeat(2));
            gate.drops(Client, published(101));
            gate.forwards(Broker, ack_on(1, 2, false));
            gate.sends_nothing();
            gate
        };
        let mut gate = waiting();
        gate.feed(Broker, &ack_on(1, 1, true));
        assert!(gate.sent_to(Client).starts_with(&ack_on(1, 1, true)));
        gate.sends(Broker, &to_broker);

        let mut gate = waiting();
        assert_eq!(gate.next_tick().map(|wait| wait.as_secs()), Some(2));
        gate.tick();
        gate.sends(Broker, &to_broker);
    }
}

#[test]
fn a_close_stops_waiting_for_confirms_when_the_client_closes() {
    let bye = close(200, "bye");
    for (input, behind) in [
        (channel_close(1, 200, "bye", false), &[][..]),
        (bye.clone(), &bye),
    ] {
        let mut gate = confirming(Terms::DEFAULT.on_oversize(OnOversize::Detach));
        gate.forwards(Client, published(10));
        gate.drops(Client, published(101));
        gate.converts(Client, input, [&refused_for_broker(101), behind].concat());
    }
}

#[test]
fn publishes_are_counted_from_the_first_confirm_select() {
    let mut gate = opened(Terms::DEFAULT);
    for _ in 0..2 {
        gate.forwards(Client, published(10));
        gate.forwards(Client, confirm_select(1, true));
    }
    gate.drops(Client, published(101));
    gate.sends(Client, nack(1, 2, false));
}

#[test]
fn a_publisher_that_repeats_a_refused_message_ten_times_loses_its_channel() {
    let connect = connector();
    let mut gate = connect();
    for tag in [1, 2, 3, 4, 5, 1, 1, 1, 1, 1] {
        // Some clients open a new connection for each attempt.
        if tag == 1 {
            gate = connect();
        }
        gate.drops(Client, published(101));
        gate.sends(Client, nack(1, tag, false));
    }
    gate.converts(Client, published(101), refused_for_broker(101));
    gate.converts(Broker, channel_close_ok(1), refused_for_client(101));
    assert_eq!(
        gate.refused(),
        [(101, Action::Reject), (101, Action::Detach)]
    );
}

#[test]
fn a_publisher_that_sends_another_message_in_between_keeps_its_channel() {
    let message = Message::on(1, 101);
    let others = [
        Message::on(1, 102),
        Message::on(1, 100),
        Message {
            routing_key: "others",
            ..message
        },
        Message {
            exchange: "events",
            ..message
        },
    ];
    for other in others {
        let mut gate = confirming(Terms::DEFAULT);
        for _ in 0..3 {
            for _ in 0..10 {
                gate.drops(Client, message.published());
                assert!(!gate.sent_to(Client).is_empty(), "a nack");
            }
            gate.feed(Client, &other.published());
            gate.sent_to(Broker);
        }
        assert!(
            gate.refused()
                .iter()
                .all(|(_, action)| *action == Action::Reject)
        );
    }
}

#[test]
fn a_publisher_that_does_not_wait_for_nacks_keeps_its_channel() {
    let mut gate = confirming(Terms::DEFAULT);
    gate.drops(Client, published(101).repeat(100));
    let nacks: Vec<_> = (1..=100).map(|tag| nack(1, tag, false)).collect();
    gate.sends(Client, nacks.concat());
}

#[test]
fn a_publisher_that_repeats_several_refused_messages_alternately_loses_its_channel() {
    let mut gate = confirming(Terms::DEFAULT);
    for size in [101, 102].into_iter().cycle().take(100) {
        gate.drops(Client, published(size));
        gate.sent_to(Client);
    }
    gate.converts(Client, published(101), refused_for_broker(101));
}

/// Opens connections with confirms for one client of one sizegate.
fn connector() -> impl Fn() -> TestGate {
    let settings = Terms::DEFAULT.settings();
    move || {
        let mut gate = Terms::DEFAULT.open_with("amqp091", &settings);
        connect(&mut gate, 4_096, 0);
        gate.forwards(Client, [channel_open(1), confirm_select(1, true)].concat());
        gate.forwards(Broker, channel_open_ok(1));
        gate
    }
}

#[test]
fn refusals_are_not_consecutive_across_a_pause_a_good_message_or_connections() {
    let connect = connector();
    let is_nacked = |gate: &mut TestGate, size| {
        gate.drops(Client, published(size));
        assert!(!gate.sent_to(Client).is_empty());
    };
    for round in 0..110 {
        is_nacked(&mut connect(), 101 + round % 2);
    }
    for _ in 0..20 {
        is_nacked(&mut connect(), 101);
        connect().forwards(Client, published(100));
    }
    let mut gate = connect();
    for _ in 0..11 {
        (0..10).for_each(|_| is_nacked(&mut gate, 101));
        while gate.tick() {}
    }
}

#[test]
fn a_slow_publisher_loses_its_channel_only_for_equal_messages_without_an_explicit_reject() {
    let explicit = Terms::DEFAULT.actions(&[("user:*", OnOversize::Reject)]);
    for (terms, sizes, expected) in [
        (Terms::DEFAULT, [101, 101], Some(10)),
        (Terms::DEFAULT, [101, 102], None),
        (explicit, [101, 101], None),
    ] {
        let mut gate = confirming(terms);
        let first_without_nack = sizes.into_iter().cycle().take(120).position(|size| {
            gate.tick();
            gate.wait(std::time::Duration::from_secs(590));
            gate.feed(Client, &published(size));
            gate.sent_to(Client).is_empty()
        });
        assert_eq!(first_without_nack, expected, "{sizes:?}");
    }
}
