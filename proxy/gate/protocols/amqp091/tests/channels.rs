//! A channel that is closed because of a message: towards the broker first, then towards the client.

use super::*;

/// A gate that has closed channel 1 towards the broker because of a publish.
fn refused() -> TestGate {
    let mut gate = confirming(Terms::DEFAULT.on_oversize(OnOversize::Detach));
    gate.forwards(Client, published(10));
    gate.drops(Client, Message::on(1, 101).publish_head());
    // The confirm is late.
    gate.tick();
    gate.sends(Broker, refused_for_broker(101));
    gate
}

/// A gate that has closed channel 1 towards both sides.
fn closed_on_both_sides() -> TestGate {
    let mut gate = refused();
    gate.converts(Broker, channel_close_ok(1), refused_for_client(101));
    gate
}

#[test]
fn a_refused_channel_is_closed_towards_the_broker_and_then_towards_the_client() {
    let mut gate = refused();
    gate.drops(Client, Message::on(1, 101).body_in(50));
    gate.sends_nothing();
    // The broker's frames before its close-ok may be confirms.
    gate.forwards(
        Broker,
        [ack_on(1, 1, false), delivered(50, "c", 1)].concat(),
    );
    gate.converts(Broker, channel_close_ok(1), refused_for_client(101));
    gate.drops(Broker, ack_on(1, 2, false));
    gate.drops(Client, channel_close_ok(1));
    assert_eq!(gate.refused(), [(101, Action::Detach)]);
    // The number can be used again, for a channel without confirms.
    gate.forwards(Client, channel_open(1));
    gate.forwards(Broker, channel_open_ok(1));
    gate.forwards(Client, published(100));
    gate.forwards(Broker, ack_on(1, 1, false));
}

#[test]
fn all_frames_of_the_client_on_a_refused_channel_are_dropped() {
    let frames = [
        published(5),
        published(500),
        ack_on(1, 1, true),
        padded_declare(1, 20),
        frame(3, 1, &[0; 4_000]),
    ];
    for mut gate in [refused(), closed_on_both_sides()] {
        gate.drops(Client, frames.concat());
        gate.forwards(
            Client,
            [Message::on(2, 100).published(), heartbeat()].concat(),
        );
        assert_eq!(gate.refused().len(), 1, "they are not messages any more");
    }
}

#[test]
fn a_close_of_a_peer_may_cross_that_of_sizegate() {
    let own = channel_close(1, 200, "bye", false);
    // The client learns the reason, and may answer it or not.
    for answer in [channel_close_ok(1), Vec::new()] {
        let mut gate = refused();
        gate.drops(Client, &own);
        let both = [refused_for_client(101), channel_close_ok(1)].concat();
        gate.converts(Broker, channel_close_ok(1), both);
        gate.drops(Client, answer);
        gate.forwards(Client, channel_open(1));
    }

    let mut gate = closed_on_both_sides();
    gate.drops(Client, &own);
    gate.sends(Client, channel_close_ok(1));
    gate.drops(Client, channel_close_ok(1));
    gate.forwards(Client, channel_open(1));

    let mut gate = refused();
    gate.drops(Broker, &own);
    gate.sends(Broker, channel_close_ok(1));
    gate.converts(Broker, channel_close_ok(1), refused_for_client(101));

    // Some clients open the channel again without close-ok.
    let mut gate = closed_on_both_sides();
    gate.forwards(Client, channel_open(1));
    gate.forwards(Broker, channel_open_ok(1));
    gate.forwards(Client, published(100));
}

#[test]
fn a_refusal_on_a_channel_that_a_side_has_closed_is_not_answered() {
    for on_oversize in [OnOversize::Reject, OnOversize::Detach] {
        for from in [Client, Broker] {
            let mut gate = confirming(Terms::DEFAULT.on_oversize(on_oversize));
            gate.forwards(Broker, channel_close(1, 404, "NOT_FOUND", false));
            let message = match from {
                Client => published(101),
                Broker => delivered(101, "c", 1),
            };
            gate.drops(from, message);
            gate.forwards(Client, channel_close_ok(1));
            gate.sends_nothing();
            assert_eq!(gate.refused(), [(101, Action::Drop)]);
        }
    }
}

#[test]
fn answers_that_wait_on_a_channel_are_dropped_when_a_side_closes_it() {
    let mut gate = connected(Terms::DEFAULT, 4_096, 0);
    gate.forwards(Client, channel_open(1));
    gate.drops(Client, published(101));
    gate.forwards(Broker, channel_close(1, 504, "no", false));
    gate.forwards(Client, channel_close_ok(1));
    gate.forwards(Client, channel_open(1));
    gate.forwards(Broker, channel_open_ok(1));
    gate.sends_nothing();
}

#[test]
fn closes_of_both_peers_may_cross() {
    let mut gate = opened(Terms::DEFAULT);
    gate.forwards(Client, channel_close(1, 200, "bye", false));
    gate.forwards(Broker, channel_close(1, 404, "NOT_FOUND", false));
    gate.forwards(Client, channel_close_ok(1));
    // For RabbitMQ the number is free now, although its own close-ok is still on the way.
    gate.forwards(Client, channel_open(1));
    gate.forwards(Broker, [channel_close_ok(1), channel_open_ok(1)].concat());
    gate.drops(Client, returnable(101));
    gate.sends(Client, returned(101));
}
