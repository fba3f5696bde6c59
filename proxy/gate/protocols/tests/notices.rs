//! What a gate reports about a broker that refuses a login, or blocks a publisher.

use super::words::{ALL, accepted, frame, greeted, login, method, prepare, written};
use crate::contract::Notice;
use crate::contract::Side::{Broker, Client};
use crate::protocols::tests::support::Terms;

const ACCESS_REFUSED: &[u8] = b"\0\x0A\0\x32\x01\x93\x02no\0\0\0\0";

/// An AMQP 1.0 close with an error.
fn close_with(condition: &str) -> Vec<u8> {
    let len = condition.len() as u8;
    let head = [
        0,
        0x53,
        0x18,
        0xC0,
        len + 9,
        1,
        0,
        0x53,
        0x1D,
        0xC0,
        len + 3,
        1,
        0xA3,
        len,
    ];
    frame(&[&head, condition.as_bytes()].concat())
}

#[test]
fn a_refused_login_is_reported_once_with_its_reason() {
    let answers = [
        (b"\x20\x02\0\x05".to_vec(), "return code 5 (not authorized)"),
        (method(ACCESS_REFUSED), "403 no"),
        (
            written(|out| parsers::amqp10::encode::sasl_outcome(out, 1)),
            "SASL code 1 (authentication failed)",
        ),
    ];

    for (protocol, (answer, why)) in ALL.into_iter().zip(answers) {
        let mut gate = greeted(Terms::DEFAULT, protocol);
        gate.forwards(Client, login(protocol, "alice"));
        for byte in answer {
            gate.feed(Broker, &[byte]);
        }
        assert_eq!(gate.take_notice(), Some(Notice::LoginRefused(why.into())));
        assert_eq!(gate.take_notice(), None);
    }
}

#[test]
fn a_close_after_the_open_refuses_the_login_only_with_such_an_error() {
    for (condition, is_refusal) in [
        ("amqp:unauthorized-access", true),
        ("amqp:connection:forced", false),
    ] {
        let mut gate = accepted(Terms::DEFAULT, "amqp10", "alice");
        assert_eq!(gate.take_notice(), None);
        gate.forwards(Broker, close_with(condition));
        assert_eq!(gate.take_notice().is_some(), is_refusal, "{condition}");
    }
}

#[test]
fn the_close_of_a_working_connection_is_no_refused_login() {
    for (protocol, close) in [
        ("amqp091", method(ACCESS_REFUSED)),
        ("amqp10", close_with("amqp:unauthorized-access")),
    ] {
        let (mut gate, _) = prepare(Terms::DEFAULT, protocol, Client);
        gate.forwards(Broker, close);
        assert_eq!(gate.take_notice(), None);
    }
}

#[test]
fn only_the_broker_can_block_and_unblock() {
    let mut gate = accepted(Terms::DEFAULT, "amqp091", "alice");
    for (payload, notice) in [
        (&b"\0\x0A\0\x3C\x04disk"[..], Notice::Blocked("disk".into())),
        (b"\0\x0A\0\x3C\x05disk", Notice::Blocked("".into())),
        (b"\0\x0A\0\x3D", Notice::Unblocked),
    ] {
        let mut other = accepted(Terms::DEFAULT, "amqp091", "alice");
        other.feed(Client, &method(payload));
        assert_eq!(other.take_notice(), None);
        gate.forwards(Broker, method(payload));
        assert_eq!(gate.take_notice(), Some(notice));
    }
}
