//! A message within its limits that sizegate drops has a record too, and an early refusal joins its team.

use serde_json::Value;

use crate::live::page;
use crate::refusals::{LIMIT, records};
use crate::support::amqp091::{self, Message};
use crate::support::mqtt::{Connect, DISCONNECT, PUBACK, Version, publish, sized_publish};
use crate::support::{Conversation, PROTOCOLS, field, message, pass};

/// The number of the recorded messages with this reason.
fn lost(node: &Conversation, reason: &str) -> u64 {
    let found = records(node, &format!("reason={reason}"));
    assert!(
        found.iter().all(|it| it["verdict"] == "allowed"),
        "{found:?}"
    );
    found
        .iter()
        .map(|it| it["messages"].as_u64().unwrap())
        .sum()
}

#[test]
fn the_other_messages_of_a_transaction_are_counted() {
    for (mode, is_answered) in [("reject", true), ("reject", false), ("close", false)] {
        let node = Conversation::start(&[
            LIMIT,
            "--live=127.0.0.1:0",
            &format!("--on-oversize={mode}"),
        ]);
        let (mut client, mut broker) = node.greeted("amqp091");
        pass(&mut client, &mut broker, &amqp091::channel_open(2), "open");
        pass(
            &mut broker,
            &mut client,
            &amqp091::channel_open_ok(2),
            "open-ok",
        );
        let small = Message::on(2, 10).published();
        // It selects, commits one message, rolls another back, and then sends two.
        for (before, number) in [(&[][..], 10), (&small, 20), (&small, 30)] {
            pass(
                &mut client,
                &mut broker,
                &[before, &amqp091::tx(2, number)].concat(),
                "a method",
            );
            pass(
                &mut broker,
                &mut client,
                &amqp091::tx(2, number + 1),
                "its answer",
            );
        }
        pass(&mut client, &mut broker, &small.repeat(2), "two messages");
        client.send(Message::on(2, 2_000).published());
        amqp091::Frame::read(&mut broker);

        if is_answered {
            broker.send(amqp091::channel_close_ok(2));
            node.sidecar.nth_line("messages rolled back", 1);
            assert!(page(&node, "/for/vhost:prod/").contains("Its transaction was rolled back"));
        }
        drop((client, broker));
        node.sidecar.nth_line("connection closed", 1);
        assert_eq!(lost(&node, "rollback"), 2, "{mode}");
    }
}

#[test]
fn a_client_that_dies_in_its_transaction_has_no_record() {
    let node = Conversation::start(&[LIMIT]);
    let (mut client, mut broker) = node.greeted("amqp091");
    pass(&mut client, &mut broker, &amqp091::channel_open(2), "open");
    pass(
        &mut broker,
        &mut client,
        &amqp091::channel_open_ok(2),
        "open-ok",
    );
    pass(&mut client, &mut broker, &amqp091::tx(2, 10), "select");
    pass(&mut broker, &mut client, &amqp091::tx(2, 11), "select-ok");
    pass(
        &mut client,
        &mut broker,
        &Message::on(2, 10).published(),
        "a message",
    );
    drop(client);
    amqp091::Frame::read(&mut broker);
    drop(broker);
    node.sidecar.nth_line("connection closed", 1);
    assert_eq!(lost(&node, "rollback"), 0);
}

#[test]
fn a_message_behind_a_detach_has_a_record() {
    for protocol in ["amqp091", "amqp10"] {
        let node = Conversation::start(&[LIMIT, "--on-oversize=detach"]);
        let (mut client, _broker) = node.greeted(protocol);
        client.send([message(protocol, 0, 2_000), message(protocol, 1, 10)].concat());
        node.sidecar.nth_line("messages dropped after detach", 1);
        assert_eq!(lost(&node, "detached"), 1, "{protocol}");
    }
}

#[test]
fn a_lost_backlog_has_a_record_with_its_count() {
    let node = Conversation::start(&["--rate=1msg/1h", "--live=127.0.0.1:0"]);
    let connect = Connect {
        user: Some("meter"),
        ..Connect::new(Version::V5, "c")
    };
    let (mut client, mut broker) = node.client_with(&connect);
    let one = publish(Version::V5, 0, 0, "t", b"x");
    client.send(one.repeat(8));
    broker.expect(&one, "the first message");
    node.sidecar.nth_line("client delayed", 1);
    broker.reset();
    client.read_to_the_end();
    drop(client);
    node.sidecar.nth_line("connection closed", 1);

    assert_eq!(lost(&node, "backlog"), 7);
    assert!(page(&node, "/for/user:meter/").contains("waiting for the client's rate"));
}

#[test]
fn a_message_behind_the_one_that_ends_its_connection_has_a_record() {
    for protocol in PROTOCOLS {
        let node = Conversation::start(&[LIMIT, "--on-oversize=close"]);
        let (mut client, broker) = node.greeted(protocol);
        client.send(
            [2_000, 10, 10]
                .into_iter()
                .zip(0..)
                .flat_map(|(size, id)| message(protocol, id, size))
                .collect::<Vec<_>>(),
        );
        node.sidecar.nth_line("message refused", 1);
        drop((client, broker));
        node.sidecar.nth_line("connection closed", 1);
        assert_eq!(
            lost(&node, "disconnected") + lost(&node, "detached"),
            2,
            "{protocol}"
        );
    }
}

#[test]
fn an_orderly_end_leaves_no_record() {
    let node = Conversation::start(&[LIMIT]);
    let (mut client, mut broker) = node.greeted("mqtt");
    pass(
        &mut client,
        &mut broker,
        &[&message("mqtt", 0, 10)[..], &DISCONNECT].concat(),
        "all",
    );
    drop((client, broker));
    node.sidecar.nth_line("connection closed", 1);
    assert!(records(&node, "").is_empty());
}

#[test]
fn a_refusal_before_the_connack_joins_its_team_only_if_the_broker_accepts_the_login() {
    let node = Conversation::start(&[LIMIT, "--live=127.0.0.1:0"]);
    for (number, code) in [(1, 0), (2, 0x87), (3, 0)] {
        let id = format!("c{number}");
        let connect = Connect {
            user: Some("shop:alice"),
            ..Connect::new(Version::V5, &id)
        };
        let (mut client, mut broker) = node.client_waiting(&connect);
        client.send(sized_publish(Version::V5, 0, &format!("t{number}"), 2_000));
        node.sidecar.nth_line("message refused", number);
        pass(&mut broker, &mut client, &[0x20, 3, 0, code, 0], "CONNACK");
        drop((client, broker));
        node.sidecar.nth_line("connection closed", number);
    }

    let team: Value = serde_json::from_str(&page(&node, "/for/vhost:shop/refusals.json")).unwrap();
    let ids = team["records"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| field(it, "client"));
    assert_eq!(Vec::from_iter(ids), ["c3", "c1"]);
    assert_eq!(records(&node, "vhost:shop,user:alice").len(), 3);
}

#[test]
fn a_refused_will_is_found_by_its_user_and_its_client_id() {
    let node = Conversation::start(&[LIMIT]);
    let connect = Connect {
        user: Some("alice"),
        will: Some(("last", &[0; 2_000])),
        ..Connect::new(Version::V5, "door")
    };
    let mut client = node.connect();
    client.send(connect.encode());
    node.sidecar.nth_line("message refused", 1);
    for filter in ["user:alice", "client:door", "door"] {
        assert_eq!(records(&node, filter).len(), 1, "{filter}");
    }
}

#[test]
fn a_followed_client_has_a_line_for_each_refusal_by_a_rate_or_by_its_broker() {
    let node = Conversation::start(&[
        "--rate=1msg/1h",
        "--on-excess=refuse",
        "--debug-for=client:c",
    ]);
    let (mut client, mut broker) = node.client(Version::V5, "c");
    let one = publish(Version::V5, 1, 7, "t", b"x");
    pass(&mut client, &mut broker, &one, "the first message");
    pass(
        &mut broker,
        &mut client,
        &[PUBACK, 3, 0, 7, 0x87],
        "its refusal",
    );
    assert_eq!(
        node.sidecar.nth_line("message refused by broker", 1)["reason_code"],
        "0x87"
    );

    client.send(one.repeat(5));
    node.sidecar.nth_line("message refused", 1);
    node.sidecar.nth_line("message over rate", 4);
}
