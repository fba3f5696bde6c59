//! Rules that hold for every protocol.

mod logins;
mod words;

use self::words::{
    ALL, accepted, greeted, login, long_control, long_message, malformed, packet, sasl,
};
use super::testing::Terms;
use crate::contract::{Ending, Phase, Reason, Side};
use crate::policy::Mode;

#[test]
fn a_connection_that_cannot_be_read_ends_when_limits_are_enforced() {
    for (protocol, beginning, malformed) in [
        (
            "amqp10",
            &b"AMQP\0\x01\0\0"[..],
            &b"\0\0\0\x01\x02\0\0\0"[..],
        ),
        ("amqp091", b"AMQP\0\0\x09\x01", b"\x09 and more"),
        (
            "mqtt",
            b"\x10\x0D\0\x04MQTT\x04\x02\0\0\0\x01c",
            b"\x30\xFF\xFF\xFF\xFF\x01",
        ),
    ] {
        let dry_run = Terms::DEFAULT.mode(Mode::DryRun).may_change(true);
        let mut gate = dry_run.open(protocol);
        gate.forwards(Side::Client, beginning);
        gate.forwards(Side::Client, malformed);
        gate.replace_settings(dry_run.limits([200, 200]));
        gate.forwards(Side::Client, b"unread");
        gate.replace_settings(Terms::DEFAULT.may_change(true));
        gate.drops(Side::Client, b"unread");
        gate.has_ended(Ending::ours(Reason::Malformed));
    }
}

#[test]
fn observing_cuts_nobody() {
    for terms in [
        Terms::DEFAULT.limits([0, 0]),
        Terms::DEFAULT.mode(Mode::DryRun),
    ] {
        for protocol in ALL {
            let mut gate = accepted(terms, protocol, "alice");
            gate.forwards(Side::Client, long_control(protocol));
            assert_eq!(gate.meter.reports.len(), 1, "{protocol}");
            for input in [&login(protocol, &"a".repeat(2_000)), malformed(protocol)] {
                let mut gate = greeted(terms, protocol);
                gate.forwards(Side::Client, input);
                assert_ne!(
                    gate.gate.phase(),
                    Phase::Unidentified,
                    "the handshake of {protocol} times out"
                );
            }
        }
        greeted(terms, "amqp10").forwards(Side::Client, sasl("amqp10", "GSSAPI", b""));
    }
}

#[test]
fn a_login_over_the_ceiling_ends_the_connection() {
    for protocol in ALL {
        let mut gate = greeted(Terms::DEFAULT, protocol);
        gate.drops(Side::Client, login(protocol, &"a".repeat(2_000)));
        gate.has_ended(Ending::by(Side::Client, Reason::Oversize));
    }
}

#[test]
fn the_broker_gets_signs_of_life_while_a_dropped_frame_arrives() {
    let signs: [&[u8]; 3] = [PINGREQ, b"\x08\0\0\0\0\0\0\xCE", b"\0\0\0\x08\x02\0\0\0"];
    for (protocol, sign) in ALL.into_iter().zip(signs) {
        let mut gate = accepted(Terms::DEFAULT, protocol, "alice");
        for piece in long_message(&mut gate, protocol).chunks(500).take(4) {
            gate.drops(Side::Client, piece);
            assert!(
                gate.next_tick().is_some_and(|wait| wait.as_secs() <= 6),
                "{protocol}"
            );
            gate.tick();
            gate.sends(Side::Broker, sign);
            assert!(!gate.tick(), "a silent client is not kept alive");
        }
    }
}

#[test]
fn an_mqtt_client_gets_one_answer_for_each_of_its_own_pings() {
    let mut gate = accepted(Terms::DEFAULT, "mqtt", "alice");
    let message = long_message(&mut gate, "mqtt");
    gate.drops(Side::Client, &message);
    gate.tick();
    gate.sends(Side::Broker, PINGREQ);
    gate.drops(Side::Broker, PINGRESP);
    gate.tick();
    gate.sends_nothing();
    // The broker's answer is behind a slow message.
    gate.forwards(Side::Client, PINGREQ);
    gate.drops(Side::Broker, &message[..500]);
    gate.tick();
    gate.sends(Side::Client, PINGRESP);
    gate.drops(Side::Broker, [&message[500..], PINGRESP].concat());
    gate.forwards(Side::Client, PINGREQ);
    gate.forwards(Side::Broker, PINGRESP);
}

#[test]
fn the_keep_alive_of_an_mqtt_broker_replaces_that_of_its_client() {
    let mut gate = Terms::DEFAULT.open("mqtt");
    gate.forwards(Side::Client, packet(0x10, b"\0\x04MQTT\x05\x02\0\0\0\0\0"));
    gate.forwards(Side::Broker, packet(0x20, b"\0\0\x03\x13\0\x08"));
    gate.drops(
        Side::Client,
        packet(0x30, &[&b"\0\x01t"[..], &[0; 200]].concat()),
    );
    assert_eq!(gate.next_tick().map(|wait| wait.as_secs()), Some(2));
}

const PINGREQ: &[u8] = &[0xC0, 0];
const PINGRESP: &[u8] = &[0xD0, 0];
