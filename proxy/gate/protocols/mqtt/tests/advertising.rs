//! The CONNACK advertises the largest limit, and nothing else in it changes.

use super::*;

const TERMS: Terms = Terms::DEFAULT
    .limits([500, 2_000])
    .advertise(Advertise::Largest);

/// A CONNACK with Session Present, this reason code and these properties.
fn connack_with(code: u8, properties: &[u8]) -> Vec<u8> {
    packet(0x20, &[&[1, code], &*sized(properties)].concat())
}

/// Checks the CONNACK that a client receives if its CONNECT has these properties. Returns the gate.
#[track_caller]
fn assert_connack(terms: Terms, properties: &[u8], received: &[u8], expected: &[u8]) -> TestGate {
    let mut gate = new(terms);
    gate.forwards(Client, connect(V5, properties, 2, &[]));
    gate.converts(Broker, received, expected);
    gate
}

#[test]
fn maximum_packet_size_is_added_or_lowered_and_never_raised() {
    let received = connack_with(0, &[0x24, 1]);
    let expected = connack_with(0, &[&[0x24, 1][..], &maximum(500)].concat());
    let gate = assert_connack(TERMS, &[], &received, &expected);
    assert_eq!(gate.gate.info().advertised, Some(500));
    for (own, advertised) in [(499, 499), (501, 500), (u32::MAX, 500)] {
        let connack =
            |size| connack_with(0, &[&[0x24, 1][..], &maximum(size), &[0x25, 1]].concat());
        let gate = assert_connack(TERMS, &[], &connack(own), &connack(advertised));
        assert_eq!(gate.gate.info().advertised, Some(advertised.into()));
    }
    // Both lengths in the packet need one more byte at some point.
    for len in 115..135 {
        let expected = connack_with(0, &[user_property(len), maximum(500)].concat());
        assert_connack(TERMS, &[], &connack_with(0, &user_property(len)), &expected);
    }
}

#[test]
fn the_connack_does_not_grow_beyond_the_clients_own_maximum() {
    let short = connack_with(0, &[]);
    assert_connack(TERMS, &maximum(9), &short, &short);
    assert_connack(TERMS, &maximum(10), &short, &connack_with(0, &maximum(500)));
    let received = connack_with(0, &maximum(5_000));
    assert_connack(
        TERMS,
        &maximum(9),
        &received,
        &connack_with(0, &maximum(500)),
    );
}

#[test]
fn other_answers_are_forwarded_unchanged() {
    for received in [
        connack_with(0x87, &maximum(5_000)),
        // An unknown property, a property that is cut off, and the answer of a broker without MQTT 5.0.
        connack_with(0, &[0x7E, 0]),
        connack_with(0, &[0x27, 0, 0]),
        vec![0x20, 2, 0, 0],
    ] {
        assert_connack(TERMS, &[], &received, &received);
    }
    for level in [V31, V311] {
        connected(TERMS, level);
    }
}

#[test]
fn the_largest_limit_that_can_apply_to_the_client_is_advertised() {
    for (terms, advertised) in [
        (TERMS.rules(&["address:big/#=900"]), Some(900)),
        (TERMS.rules(&["user:other=900"]), Some(500)),
        (TERMS.rules(&["client:c=300"]), Some(300)),
        (TERMS.rules(&["client:c=0"]), None),
        (TERMS.limits([0, 0]), None),
        (TERMS.advertise(Advertise::Nothing), None),
        (TERMS.mode(Mode::DryRun), None),
        (TERMS.message_size(MessageSize::Payload), None),
        // paho accepts no more than the first.
        (TERMS.limits([268_435_455, 0]), Some(268_435_455)),
        (TERMS.limits([256 << 20, 0]), None),
        (TERMS.limits([268_435_460, 0]), None),
        (
            TERMS
                .limits([u64::MAX, 0])
                .message_size(MessageSize::RemainingLength),
            None,
        ),
    ] {
        let expected = connack_with(0, &advertised.map(maximum).unwrap_or_default());
        assert_connack(terms, &[], &connack_with(0, &[]), &expected);
    }
    // A limit for the remaining length is advertised as the packet with that length.
    for (limit, advertised) in [
        (600, 603),
        (16_383, 16_386),
        (16_384, 16_388),
        (2_097_152, 2_097_157),
    ] {
        let terms = TERMS
            .limits([limit, 0])
            .message_size(MessageSize::RemainingLength);
        let expected = connack_with(0, &maximum(advertised));
        assert_connack(terms, &[], &connack_with(0, &[]), &expected);
    }
}

#[test]
fn answers_follow_the_changed_connack() {
    for (on_oversize, answer) in [
        (OnOversize::Reject, refusal(0x40, 1, 501)),
        (OnOversize::Close, with_reason(0xE0, &[0x95], &reason(501))),
    ] {
        let mut gate = new(TERMS.on_oversize(on_oversize));
        let connect = connect(V5, &[], 2, &[]);
        gate.converts(
            Client,
            [&connect[..], &publish_of(V5, 1, 1, 501)].concat(),
            &connect,
        );
        let answer = [&connack_with(0, &maximum(500))[..], &answer].concat();
        let text = String::from_utf8_lossy(&answer).replace("limit 100", "limit 500");
        gate.feed(Broker, &connack_with(0, &[]));
        assert_eq!(String::from_utf8_lossy(&gate.sent_to(Client)), text);
    }
}
