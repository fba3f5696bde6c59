//! `sizegate verify`, and the warnings about the broker's own limit. Other tests have ports of the same user open, so
//! only the system tests check those.

use std::fs;

use serde_json::Value;

use crate::support::From::{Broker, Client};
use crate::support::amqp10::{self, DISPOSITION};
use crate::support::mqtt::{self, Connect, Version::V5};
use crate::support::{Conversation, Sidecar, amqp091, field, free_port, greeting, program};

/// The status and the text of each check on a topic, one on each line.
fn checks(sidecar: &Sidecar, topic: &str) -> String {
    let output = program()
        .args(["verify", "--json", &sidecar.listen().to_string()])
        .output()
        .unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let all = report["checks"].as_array().unwrap();
    let has_finding = all.iter().any(|it| it["status"] == "fail");
    assert_eq!(output.status.code(), Some(if has_finding { 2 } else { 0 }));
    let own = all.iter().filter(|it| it["check"] == topic);
    own.map(|it| format!("{} {}\n", field(it, "status"), field(it, "text")))
        .collect()
}

#[track_caller]
fn expect(sidecar: &Sidecar, topic: &str, start: &str) {
    let found = checks(sidecar, topic);
    assert!(found.lines().any(|line| line.starts_with(start)), "{found}");
}

#[test]
fn limits_are_in_force_only_without_a_dry_run_and_with_their_file_loaded() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let flag = format!("--limits-file={}", file.path().display());
    let conversation = Conversation::start(&[&flag, "--reload-interval=0s"]);
    let sidecar = &conversation.sidecar;
    let table = [
        ("--max-receive-size 1Mi", "fail no limit"),
        (
            "--max-message-size 1Mi\n--dry-run",
            "fail this is a dry run",
        ),
        ("--limit user:a=1Mi", "unknown there is no default"),
        (
            "--max-message-size 1Mi\n--limit user:a=2Mi",
            "ok limits are enforced: 1Mi, and 1 rule",
        ),
    ];
    for (reloads, (text, expected)) in (1..).zip(table) {
        fs::write(&file, text).unwrap();
        expect(sidecar, "limits", "fail the limits file");
        sidecar.signal("HUP");
        sidecar.nth_line("limits reloaded", reloads);
        let found = checks(sidecar, "limits");
        assert!(
            found.starts_with(expected) && found.lines().count() == 1,
            "{found}"
        );
    }
    drop(file);
    expect(sidecar, "limits", "fail the limits file is faulty");
}

#[test]
fn each_way_past_the_limits_is_named() {
    let flags = [
        "--max-message-size=1Mi",
        "--limit=user:a=0",
        "--on-unknown=forward",
    ];
    let conversation = Conversation::start(&flags);
    expect(&conversation.sidecar, "limits", "note --limit user:a=0");
    expect(&conversation.sidecar, "limits", "unknown with --on-unknown");
}

#[test]
fn the_ports_of_a_stopped_broker_are_unknown_and_a_stopped_sizegate_is_an_error() {
    let sidecar = Sidecar::start(([127, 0, 0, 1], free_port()).into(), &[]);
    expect(&sidecar, "broker", "fail");
    expect(&sidecar, "upstream-port", "unknown");
    expect(&sidecar, "broker-limit", "unknown");
    let output = program().args(["verify", "127.0.0.1:1"]).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
}

#[test]
fn an_advertised_limit_is_logged_once_and_follows_each_reload() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, "--limit user:backup=8Mi").unwrap();
    let flag = format!("--limits-file={}", file.path().display());
    let conversation = Conversation::start(&[&flag, "--max-message-size=1Mi"]);
    let sidecar = &conversation.sidecar;
    let connack = mqtt::packet(
        0x20,
        &[&[0, 0, 5, 0x27][..], &2_000_000_u32.to_be_bytes()].concat(),
    );
    for (user, expected) in [
        ("sensor", "unknown"),
        ("backup", "fail --limit user:backup=8Mi"),
        ("backup", "fail"),
    ] {
        let connect = Connect {
            user: Some(user),
            ..Connect::new(V5, "c")
        };
        conversation.play(&[(Client, connect.encode()), (Broker, connack.clone())]);
        expect(sidecar, "broker-limit", expected);
    }
    fs::write(&file, "--limit user:backup=2000000").unwrap();
    sidecar.signal("HUP");
    sidecar.nth_line("limits reloaded", 1);
    expect(sidecar, "broker-limit", "ok");
    let mut warnings = sidecar.log_lines();
    warnings.retain(|line| field(line, "message") == "broker limit below rule");
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    for key in ["broker", "broker_limit", "rule", "user", "client", "hint"] {
        assert!(warnings[0].get(key).is_some(), "{key}: {warnings:?}");
    }
}

#[test]
fn only_the_broker_s_own_refusal_for_a_size_is_a_finding() {
    let channel_close = |text| {
        amqp091::method(
            1,
            (20, 40),
            &[&406_u16.to_be_bytes(), &amqp091::short(text), &[0; 4]],
        )
    };
    let too_large = channel_close(
        "PRECONDITION_FAILED - message size 900 is larger than configured max size 800",
    );
    let error = |condition: &str| {
        amqp10::described(
            0x1D,
            &[[&[0xA3, condition.len() as u8], condition.as_bytes()].concat()],
        )
    };
    let exceeded = || error("amqp:link:message-size-exceeded");
    let rejected = |error| {
        let state = amqp10::described(amqp10::REJECTED, &[error]);
        amqp10::performative(
            DISPOSITION,
            &[vec![0x41], vec![0x43], vec![0x43], vec![0x41], state],
        )
    };
    let detach = amqp10::performative(0x16, &[vec![0x43], vec![0x41], exceeded()]);
    let [end, close] = [0x17, 0x18].map(|code| amqp10::performative(code, &[exceeded()]));
    #[rustfmt::skip]
    let table = [
        ("mqtt", vec![(Broker, vec![mqtt::PUBACK, 3, 0, 7, 0x95])], true),
        ("mqtt", vec![(Broker, vec![mqtt::PUBREC, 4, 0, 7, 0x95, 0])], true),
        ("mqtt", vec![(Broker, vec![0xE0, 1, 0x95])], true),
        ("mqtt", vec![(Broker, vec![mqtt::PUBACK, 3, 0x95, 0x95, 0x10]), (Client, vec![0xE0, 1, 0x95])], false),
        ("amqp091", vec![(Broker, too_large.clone())], true),
        ("amqp091", vec![(Client, too_large)], false),
        ("amqp091", vec![(Broker, channel_close("PRECONDITION_FAILED - unknown delivery tag 8"))], false),
        ("amqp10", vec![(Broker, rejected(exceeded()))], true),
        ("amqp10", vec![(Broker, rejected(error("amqp:resource-limit-exceeded")))], false),
        ("amqp10", vec![(Broker, detach)], true),
        ("amqp10", vec![(Broker, end.clone())], true),
        ("amqp10", vec![(Broker, close.clone())], true),
        ("amqp10", vec![(Client, end.clone()), (Broker, end), (Client, close.clone()), (Broker, close)], false),
    ];
    for (protocol, steps, is_finding) in table {
        let conversation = Conversation::start(&["--max-message-size=1Mi"]);
        conversation.play(&[greeting(protocol), steps.clone()].concat());
        let found = checks(&conversation.sidecar, "broker-refusal");
        assert_eq!(
            found.starts_with("fail --max-message-size"),
            is_finding,
            "{steps:x?}"
        );
    }
}
