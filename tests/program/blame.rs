//! `top`, the log and the metrics show what the broker does to clients, and how often these log in.

use serde_json::{Value, json};

use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{
    Conversation, FakeBroker, LINK, PROTOCOLS, Sidecar, amqp10, amqp091, expect_quiet, free_port,
    greeting, message, pass, program, wait_for,
};

fn top(words: &[&str]) -> String {
    let output = program().arg("top").args(words).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Waits until a row of a table in the report has these fields.
fn expect_row(site: &Conversation, table: &str, fields: &Value) {
    wait_for(&format!("{fields} in {table}"), || {
        let report: Value =
            serde_json::from_str(&top(&["--json", &site.sidecar.listen().to_string()])).unwrap();
        let has_fields = |row: &Value| {
            fields
                .as_object()
                .unwrap()
                .iter()
                .all(|(key, value)| row[key] == *value)
        };
        report[table]
            .as_array()
            .unwrap()
            .iter()
            .any(has_fields)
            .then_some(())
    });
}

#[test]
fn a_block_lasts_until_each_connection_is_unblocked_or_closed() {
    let site = Conversation::start(&[]);
    let sidecar = &site.sidecar;
    let expect_blocked = |connections| {
        sidecar.metric_becomes("sizegate_connections_blocked", &[], connections);
        let text = top(&[&sidecar.listen().to_string()]);
        let says_so = text
            .lines()
            .next()
            .unwrap()
            .ends_with("broker blocks publishers: low on disk");
        assert_eq!(says_so, connections > 0.0, "{text}");
        assert_eq!(sidecar.get("/readyz").0, 200);
    };
    let blocked = amqp091::method(0, (10, 60), &[&amqp091::short("low on disk")]);

    let [leaving, (mut client, mut broker)] = [2, 1].map(|times| {
        let (mut client, mut broker) = site.greeted("amqp091");
        pass(
            &mut broker,
            &mut client,
            &blocked.repeat(times),
            "the block",
        );
        (client, broker)
    });
    expect_row(
        &site,
        "problems",
        &json!({"kind": "broker blocks publishers", "count": 2}),
    );
    expect_blocked(2.0);
    drop(leaving);
    expect_blocked(1.0);
    pass(
        &mut broker,
        &mut client,
        &amqp091::method(0, (10, 61), &[]),
        "its end",
    );
    expect_blocked(0.0);

    sidecar.nth_line("broker unblocks publishers", 1);
    let lines = sidecar.log_lines();
    let warnings = lines
        .iter()
        .filter(|line| line["message"] == "broker blocks publishers");
    assert_eq!(
        Vec::from_iter(warnings.map(|line| &line["reason"])),
        ["low on disk"]
    );
}

#[test]
fn a_refused_login_has_its_claimed_name_and_its_address() {
    let site = Conversation::start(&[]);
    for _ in 0..3 {
        let (mut client, mut broker) = site.client_waiting(&Connect {
            user: Some("mallory"),
            ..Connect::new(Version::V311, "c")
        });
        pass(&mut broker, &mut client, b"\x20\x02\0\x05", "the refusal");
    }
    expect_row(
        &site,
        "problems",
        &json!({"kind": "broker refused login", "claimed_name": "mallory", "claimed_client": "c", "client": null, "peer": "127.0.0.1", "count": 3}),
    );
    let line = site.sidecar.nth_line("broker refused login", 1);
    assert_eq!(line["error"], "return code 5 (not authorized)");
    assert_eq!(line["claimed_client"], "c");

    let (mut client, broker) = site.play(&greeting("amqp091")[..2]);
    pass(
        &mut client,
        &mut broker.unwrap(),
        &amqp091::start_ok("eve", "wrong", ""),
        "the login",
    );
    client.expect_gone("the broker has closed");
    drop(client);
    expect_row(
        &site,
        "problems",
        &json!({"text": "as eve: connection closed without an answer"}),
    );
    assert_eq!(
        site.sidecar.nth_line("broker refused login", 2)["claimed_name"],
        "eve",
        "repeats are no warnings"
    );
}

#[test]
fn a_row_has_its_protocol_its_connections_and_its_logins() {
    for protocol in PROTOCOLS {
        let site = Conversation::start(&[]);
        let [left, _idle, (mut client, _broker)] = [(); 3].map(|()| site.greeted(protocol));
        client.send(message(protocol, 0, 50));
        drop(left);
        expect_row(
            &site,
            "by_client",
            &json!({"protocol": protocol, "connections": 2, "logins": 3}),
        );
    }
}

#[test]
fn only_mqtt_5_may_withhold() {
    let broker = FakeBroker::start();
    let sidecar = Sidecar::start(
        broker.address,
        &["--max-message-size=1Ki", "--advertise-mqtt"],
    );
    let site = Conversation { broker, sidecar };
    for (version, id, expected) in [
        (Version::V311, "old", None),
        (Version::V5, "new", Some(true)),
    ] {
        let (mut client, mut broker) = site.client_waiting(&Connect::new(version, id));
        broker.send(version.connack());
        client.read_packet();
        pass(
            &mut client,
            &mut broker,
            &sized_publish(version, 0, "t", 50),
            "a message",
        );
        expect_quiet(&mut client, &mut broker);
        expect_row(
            &site,
            "by_client",
            &json!({"name": id, "may_withhold": expected}),
        );
    }
}

#[test]
fn messages_that_are_dropped_after_a_detach_are_a_problem() {
    let settled = amqp10::transfer(LINK, 2, true, &amqp10::message(50));
    for (protocol, last) in [("amqp091", message("amqp091", 2, 50)), ("amqp10", settled)] {
        let site = Conversation::start(&["--max-message-size=100", "--on-oversize=detach"]);
        let (mut client, _broker) = site.greeted(protocol);
        client.send([message(protocol, 0, 200), message(protocol, 1, 50), last].concat());
        expect_row(
            &site,
            "problems",
            &json!({"kind": "messages dropped after detach", "count": 2}),
        );
    }
}

#[test]
fn top_finds_sizegate_by_its_second_listener() {
    let port = free_port();
    let second = format!("127.0.0.1:{port}");
    let _site = Conversation::start(&["--listen", "127.0.0.1:0", "--listen", &second]);
    assert!(top(&[&format!(":{port}")]).contains(&second));
    assert!(top(&[&port.to_string()]).contains(&second));
}

#[test]
fn an_address_has_its_messages_in_each_protocol() {
    for protocol in PROTOCOLS {
        let site = Conversation::start(&[]);
        let (mut client, mut broker) = site.greeted(protocol);
        pass(
            &mut client,
            &mut broker,
            &message(protocol, 0, 300),
            "a message",
        );
        expect_row(
            &site,
            "by_address",
            &json!({"messages": 1, "is_estimate": true}),
        );
    }
}
