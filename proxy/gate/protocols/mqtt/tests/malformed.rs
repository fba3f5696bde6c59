//! A packet that would break the bookkeeping ends the connection, unless no message is ever refused.
//! All other invalid packets are left to the receiver.

use super::*;

/// No limit, and a dry run: no message is ever refused.
const OBSERVING: [Terms; 2] = [
    Terms::DEFAULT.limits([0, 0]),
    Terms::DEFAULT.mode(Mode::DryRun),
];

#[test]
fn a_packet_that_hides_the_next_messages_ends_the_connection() {
    let beyond = "field at byte 2 reaches beyond its packet of 6 bytes";
    for (input, why) in [
        (packet(0x30, &[0, 9, b't', 0]), beyond),
        (packet(0x32, &[0, 1, b't', 0]), beyond),
        (
            packet(0x30, &[0, 1, b't', 9]),
            "field at byte 5 reaches beyond its packet of 6 bytes",
        ),
        // RabbitMQ 3 reads a PUBLISH of 5 bytes here, and mosquitto none.
        (
            vec![0x30, 0x85, 0x80, 0x80, 0x80, 0x00, 0, 1, b't', 0, b'p'],
            "remaining length of more than 4 bytes",
        ),
        (connect(V5, &[], 2, &[]), "second CONNECT on one connection"),
    ] {
        let small = publish_of(V5, 1, 1, 50);
        let input = [&small[..], &input, &small].concat();
        let mut gate = connected(Terms::DEFAULT, V5);
        gate.converts(Client, &input, &small);
        gate.sends(Client, with_reason(0xE0, &[0x81], why));
        gate.has_ended(Ending::by(Client, Reason::Malformed));
        for terms in OBSERVING {
            let mut gate = connected(terms, V5);
            gate.forwards(Client, &input);
            gate.forwards(Broker, &input);
            let (side, what) = (Client, why.to_owned());
            assert_eq!(gate.log.reports, [Report::Malformed { side, what }]);
        }
    }
    let mut gate = connected(Terms::DEFAULT, V5);
    gate.feed(Broker, &[0x30, 0xFF, 0xFF, 0xFF, 0xFF, 0x01]);
    gate.sends(
        Client,
        with_reason(0xE0, &[0x81], "remaining length of more than 4 bytes"),
    );
    gate.has_ended(Ending::by(Broker, Reason::Malformed));
}

#[test]
fn the_receiver_judges_packets_that_hide_no_message() {
    for (what, input) in [
        ("QoS 3", packet(0x36, &[0, 1, b't', 0, 1, 0])),
        ("DUP with QoS 0", packet(0x38, &[0, 1, b't', 0])),
        ("packet identifier 0", packet(0x32, &[0, 1, b't', 0, 0, 0])),
        (
            "a length with a needless byte",
            vec![0x30, 0x84, 0x00, 0, 1, b't', 0],
        ),
        ("type 0", vec![0x01, 0]),
        ("PINGREQ with flags", vec![0xC1, 0]),
        ("PUBREL without its flag", ack(0x60, 1)),
        ("AUTH", vec![0xF0, 0]),
    ] {
        for level in LEVELS {
            for from in [Client, Broker] {
                let mut gate = connected(Terms::DEFAULT, level);
                gate.forwards(from, [&input[..], &publish_of(level, 0, 0, 50)].concat());
                assert_eq!(gate.log.reports, [], "{what}");
            }
        }
    }
    for flags in [0b0110, 0b1000] {
        connected(Terms::DEFAULT, V5).drops(Client, publish_with(V5, flags, 10, 1_000));
    }
}

#[test]
fn the_broker_judges_the_connect() {
    let mut bridge = connect(V311, &[], 2, &[]);
    // The highest bit of the protocol level marks a bridge.
    bridge[8] |= 0x80;
    let mut unused_flags = connect(V31, &[], 2, &[]);
    unused_flags[0] = 0x14;
    for (what, connect) in [
        ("a bridge", bridge),
        ("unused flags of MQTT 3.1", unused_flags),
        ("Maximum Packet Size 0", connect(V5, &maximum(0), 2, &[])),
        ("a reserved flag", connect(V5, &[], 3, &[])),
        ("no password", connect(V31, &[], 0xC2, &text("alice"))),
        ("no user name", connect(V31, &[], 0x82, &[])),
        ("an unknown level", connect(6, &[], 2, &[])),
    ] {
        let mut gate = new(Terms::DEFAULT);
        gate.forwards(Client, connect);
        gate.forwards(Broker, [0x20, 2, 0, 1]);
        assert_eq!(gate.log.reports, [], "{what}");
    }
}

#[test]
fn a_connect_without_readable_names_passes_only_if_no_message_is_ever_refused() {
    // The client identifier has 9 bytes, and 1 is there.
    let connect = packet(0x10, b"\0\x04MQTT\x05\x02\0\x3C\0\0\x09c");
    let mut gate = new(Terms::DEFAULT);
    gate.drops(Client, &connect);
    let why = "field at byte 13 reaches beyond its packet of 16 bytes";
    gate.sends(Client, with_reason(0x20, &[0, 0x81], why));
    for terms in OBSERVING {
        let mut gate = new(terms);
        gate.forwards(Client, &connect);
        gate.forwards(Broker, [0x20, 3, 0, 0x81, 0]);
    }
}
