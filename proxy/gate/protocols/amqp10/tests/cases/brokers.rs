//! The outcomes that keep Artemis and Broker-J from looping, and the other addresses that a broker names.

use policy::Action;

use super::*;
use crate::protocols::tests::support::remedies;
use crate::{Notice, Remedy};

const ARTEMIS: (&str, &str) = ("product", "apache-activemq-artemis");
const RABBITMQ: (&str, &str) = ("product", "RabbitMQ");

fn before((key, value): (&'static str, &'static str), on_oversize: OnOversize) -> Raw {
    Raw::start(Start {
        property: Some((Side::Broker, key, value)),
        ..on_oversize.into()
    })
}

fn first_state(received: &[u8]) -> &[u8] {
    let disposition = frame(units(received)[0]).disposition();
    disposition.expect("a disposition").state.expect("a state")
}

#[test]
fn a_delivery_that_would_return_after_a_reject_is_undeliverable_here_unless_a_rule_chooses_reject()
{
    let moved = [
        &b"\0\x53\x72"[..],
        &compound(0xC1, &[&text("x-opt-ORIG-QUEUE"), &text("q")]),
    ]
    .concat();
    for (broker, address, head, is_undeliverable) in [
        (("product", "qpid"), "q", &[][..], true),
        (("qpid.instance_name", "b"), "q", &[], true),
        (ARTEMIS, "DLQ", &[], false),
        (ARTEMIS, "DLQ.x", &moved, false),
        (ARTEMIS, "DLQ::DLQ.orders", &moved, false),
        (ARTEMIS, "ordersDLQ", &[], false),
        (ARTEMIS, "q", &moved, true),
        (ARTEMIS, "parked::q", &moved, true),
        (ARTEMIS, "diverted", &moved, false),
        (ARTEMIS, "q", &[], false),
        (RABBITMQ, "DLQ", &moved, false),
        (("product", "qpid-dispatch-router"), "DLQ", &moved, false),
    ] {
        let state = |terms: Terms| {
            let mut raw = Raw::start(Start {
                terms,
                property: Some((Side::Broker, broker.0, broker.1)),
                ..Start::USUAL
            });
            raw.attach(&link(address, Handle(3), Role::Receiver));
            let transfer = on(at_broker(Handle(3)), first(0));
            let payload = [head, &data(109)].concat();
            for byte in written(|out| encode::transfer(out, BROKER, &transfer, &payload)) {
                raw.is_kept(Side::Broker, &[byte]);
            }
            first_state(&raw.received(Side::Broker)).to_vec()
        };
        let is_rejected = |state: Vec<u8>| state.starts_with(&[0, 0x53, 0x25]);
        match is_undeliverable {
            true => assert_eq!(state(Terms::USUAL), described(0x27, &[&[0x41], &[0x41]])),
            false => assert!(is_rejected(state(Terms::USUAL))),
        }
        let chosen = Terms {
            actions: &[("peer:0.0.0.0/0", OnOversize::Reject)],
            ..Terms::USUAL
        };
        assert!(is_rejected(state(chosen)), "{broker:?} {address}");
    }
}

#[test]
fn a_mirror_is_sent_accepted_for_a_message_that_is_dropped() {
    for (broker, on_oversize, action) in [
        (ARTEMIS, OnOversize::Reject, Action::Drop),
        (ARTEMIS, OnOversize::Detach, Action::Detach),
        (ARTEMIS, OnOversize::Close, Action::Close),
        (RABBITMQ, OnOversize::Reject, Action::Reject),
    ] {
        let mut raw = before(broker, on_oversize);
        raw.attach(&link("$ACTIVEMQ_ARTEMIS_MIRROR_b", Handle(3), Role::Sender));
        raw.sends(Side::Client, &transfer(on(Handle(3), first(0)), 101));
        let to_broker = raw.received(Side::Broker);
        assert!(
            units(&to_broker)
                .iter()
                .all(|it| frame(it).transfer().is_err())
        );
        let is_accepted =
            Fate::read(Some(first_state(&raw.received(Side::Client)))) == Fate::Accepted;
        assert_eq!(is_accepted, broker == ARTEMIS);
        assert_eq!(
            remedies(&raw.gate),
            [is_accepted.then_some(Remedy::ExemptMirror)]
        );
        assert!(matches!(&raw.gate.log.reports[..], [Report::Refused(it)] if it.action == action));
        assert_eq!(raw.gate.meter.messages[0], [0, 1, 0]);
    }
}

#[test]
fn a_failover_list_and_a_redirect_are_forwarded_and_noticed() {
    let server = |host, port: &[u8]| {
        compound(
            0xC1,
            &[&text("network-host"), &text(host), &text("port"), port],
        )
    };
    let noticed = |raw: &mut Raw| match raw.gate.take_notice() {
        Some(Notice::OtherAddresses(addresses)) => addresses,
        _ => Vec::new(),
    };
    let mut raw = Raw::new(Terms::USUAL);
    raw.passes(Side::Client, &hello(None, None));
    let list = compound(
        0xC0,
        &[
            &server("backup", &text("61617")),
            &server("::1", b"\x60\x16\x28"),
        ],
    );
    raw.passes(Side::Broker, &hello_with("failover-server-list", &list));
    assert_eq!(noticed(&mut raw), ["backup:61617", "[::1]:5672"]);

    let error = |condition| {
        described(
            0x1D,
            &[&text(condition), NULL, &server("b", b"\x71\0\0\x16\x28")],
        )
    };
    for (channel, body, expected) in [
        (
            Channel(0),
            described(0x18, &[&error("amqp:connection:redirect")]),
            &["b:5672"][..],
        ),
        (
            BROKER,
            described(0x16, &[b"\x52\x0B", NULL, &error("amqp:link:redirect")]),
            &["b:5672"],
        ),
        (
            Channel(0),
            described(0x18, &[&error("amqp:connection:forced")]),
            &[],
        ),
    ] {
        let mut raw = Raw::start(Start::USUAL);
        raw.passes(Side::Broker, &framed(channel, &body));
        assert_eq!(noticed(&mut raw), expected);
    }
}

#[test]
fn a_delivery_of_artemis_with_unreadable_annotations_is_rejected() {
    // A map that is longer than the frame, and no map at all.
    for head in [&b"\0\x53\x72\xC1\xFF\x02"[..], b"\0\x53\x72\xFF"] {
        let mut raw = before(ARTEMIS, OnOversize::Reject);
        raw.is_kept(
            Side::Broker,
            &brings(first(0), &[head, &data(101)].concat()),
        );
        assert_eq!(
            first_state(&raw.received(Side::Broker))[..3],
            [0, 0x53, 0x25]
        );
    }
}
