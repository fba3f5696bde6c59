//! A limit that a broker names counts for its upstream and its protocol, and for no other.

use std::fs;

use tempfile::NamedTempFile;

use crate::support::From::{Broker, Client};
use crate::support::mqtt::Version::{self, V5, V311};
use crate::support::mqtt::{Connect, packet, sized_publish};
use crate::support::{
    Conversation, FakeBroker, Peer, Sidecar, amqp091, greeting, message, pass, program,
};
use crate::verify::{checks, expect, printed};

#[test]
fn mqtt_3_shares_the_limit_of_mqtt_5_only_at_the_same_upstream() {
    let (brokers, file) = (
        [(); 2].map(|()| FakeBroker::start()),
        NamedTempFile::new().unwrap(),
    );
    fs::write(
        &file,
        "--max-message-size 1Ki\n--limit user:old=8Mi\n--limit user:far=8Mi",
    )
    .unwrap();
    let routes = brokers
        .iter()
        .map(|it| format!("--listen 127.0.0.1:0 --upstream {} ", it.address));
    let flags = format!(
        "{}--no-advertise --limits-file {}",
        String::from_iter(routes),
        file.path().display()
    );
    let sidecar = Sidecar::start_by(program(), &Vec::from_iter(flags.split(' ')));
    let send = |route: usize, version: Version, user, sizes: &[usize]| {
        let connect = Connect {
            user: Some(user),
            ..Connect::new(version, user)
        }
        .encode();
        let mut client = Peer::connect(sidecar.listeners[route]);
        client.send(&connect);
        let mut broker = brokers[route].accept();
        broker.expect(&connect, "CONNECT");
        let answer = if version == V5 {
            connack(50_000)
        } else {
            version.connack().to_vec()
        };
        pass(&mut broker, &mut client, &answer, "CONNACK");
        for &size in sizes {
            pass(
                &mut client,
                &mut broker,
                &sized_publish(version, 0, user, size),
                "a message",
            );
        }
        (client, broker)
    };
    // The limit is named last, and to a client that sends nothing.
    let _connected = [
        send(0, V311, "old", &[40_000, 90_000]),
        send(1, V311, "far", &[90_000]),
        send(0, V5, "new", &[]),
    ];
    expect(&sidecar, "broker-limit", "fail --limit user:old=8Mi");
    assert!(!checks(&sidecar, "broker-limit").contains("user:far"));

    let limits = [
        "--max-message-size 1Ki",
        "--limit user:old=50000",
        "--limit user:far=256Ki",
    ];
    assert_eq!(apply_suggestion(&sidecar, &file), limits);
    expect(&sidecar, "broker-limit", "ok");
}

#[test]
fn a_rule_may_exceed_the_limit_of_one_protocol_if_it_also_serves_another() {
    let (conversation, file) = start();
    let sidecar = &conversation.sidecar;
    let _device = conversation.play(&[
        (Client, Connect::new(V5, "c").encode()),
        (Broker, connack(50_000)),
        (Client, message("mqtt", 0, 40_000)),
    ]);
    expect(sidecar, "broker-limit", "fail --max-message-size");
    assert!(printed(sidecar, &["top", "--once"]).contains("broker limit below rule"));

    let _worker = conversation.play(
        &[
            greeting("amqp091"),
            vec![(Client, message("amqp091", 0, 90_000))],
        ]
        .concat(),
    );
    assert_eq!(apply_suggestion(sidecar, &file), ["--max-message-size 1Mi"]);
    expect(sidecar, "broker-limit", "note --max-message-size");
    assert!(checks(sidecar, "broker-limit").contains("no limit of its own for amqp091"));
}

#[test]
fn a_refusal_with_a_number_names_the_limit_of_amqp_091() {
    let (conversation, file) = start();
    let text = "PRECONDITION_FAILED - message size 90000 is larger than configured max size 50000";
    let close = amqp091::method(
        1,
        (20, 40),
        &[&406_u16.to_be_bytes(), &amqp091::short(text), &[0; 4]],
    );
    let refusal = vec![(Client, message("amqp091", 0, 90_000)), (Broker, close)];
    let _sender = conversation.play(&[greeting("amqp091"), refusal].concat());
    assert_eq!(
        apply_suggestion(&conversation.sidecar, &file),
        ["--max-message-size 50000"]
    );
}

#[test]
fn a_client_that_was_named_no_limit_does_not_share_that_of_another() {
    let (conversation, _file) = start();
    let limited = Connect {
        user: Some("limited"),
        ..Connect::new(V5, "l")
    };
    conversation.play(&[(Client, limited.encode()), (Broker, connack(50_000))]);
    let _free =
        conversation.play(&[greeting("mqtt"), vec![(Client, message("mqtt", 0, 90_000))]].concat());
    assert!(printed(&conversation.sidecar, &["suggest"]).contains("\n--max-message-size 1Mi"));
}

#[test]
fn a_later_message_above_a_shared_limit_counts_unless_the_broker_cuts_it() {
    for (cut, expected) in [
        (Some(90_000), "50000"),
        (Some(600_000), "1Mi"),
        (None, "1Mi"),
    ] {
        let (conversation, _file) = start();
        let _named = conversation.play(&[
            (Client, Connect::new(V5, "new").encode()),
            (Broker, connack(50_000)),
        ]);
        let (mut client, mut broker) = conversation.client(V311, "old");
        pass(
            &mut client,
            &mut broker,
            &sized_publish(V311, 0, "t", 90_000),
            "the message",
        );
        if let Some(size) = cut {
            let (mut client, mut broker) = conversation.client(V311, "old");
            pass(
                &mut client,
                &mut broker,
                &sized_publish(V311, 0, "t", size),
                "the next one",
            );
            broker.reset();
            client.read_to_the_end();
            drop(client);
            conversation.sidecar.nth_line("connection closed", 1);
        }
        let file = printed(&conversation.sidecar, &["suggest"]);
        assert!(
            file.contains(&format!("\n--max-message-size {expected}")),
            "{file}"
        );
    }
}

fn start() -> (Conversation, NamedTempFile) {
    let file = NamedTempFile::new().unwrap();
    fs::write(&file, "--max-message-size 8Mi").unwrap();
    (
        Conversation::start(&["--limits-file", file.path().to_str().unwrap()]),
        file,
    )
}

fn connack(limit: u32) -> Vec<u8> {
    packet(0x20, &[&[0, 0, 5, 0x27][..], &limit.to_be_bytes()].concat())
}

/// Reloads the suggestion, against which neither `plan --strict` nor `top` may object. Returns its flags.
#[track_caller]
fn apply_suggestion(sidecar: &Sidecar, file: &NamedTempFile) -> Vec<String> {
    let suggestion = printed(sidecar, &["suggest"]);
    fs::write(file, &suggestion).unwrap();
    let plan = program()
        .args(["plan", "--strict"])
        .arg(file.path())
        .arg(sidecar.listen().to_string())
        .output()
        .unwrap();
    assert!(plan.status.success(), "{suggestion}{plan:?}");
    sidecar.signal("HUP");
    sidecar.nth_line("limits reloaded", 1);
    let top = printed(sidecar, &["top", "--json"]);
    let report: serde_json::Value = serde_json::from_str(&top).unwrap();
    assert_eq!(report["problems"], serde_json::json!([]));
    suggestion
        .lines()
        .filter(|it| it.starts_with("--"))
        .map(String::from)
        .collect()
}
