//! `sizegate verify`, and the warnings about the broker's own limit. Other tests have ports of the same user open, so
//! only the system tests check those.

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::time::{Duration, UNIX_EPOCH};

use serde_json::Value;

use crate::support::From::{Broker, Client};
use crate::support::amqp10::{self, DISPOSITION};
use crate::support::mqtt::{
    self, Connect,
    Version::{V5, V311},
};
use crate::support::{
    Certificates, Conversation, Peer, Sidecar, amqp091, field, free_port, greeting, pass, program,
};

/// The status and the text of each check on a topic, one on each line.
pub fn checks(sidecar: &Sidecar, topic: &str) -> String {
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
pub fn expect(sidecar: &Sidecar, topic: &str, start: &str) {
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
        ("--rate 5msg/s", "fail no limit"),
        ("--max-receive-size 1Mi", "unknown only received messages"),
        (
            "--max-receive-size 1Mi\n--dry-run",
            "fail this is a dry run",
        ),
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

#[test]
fn an_exemption_fails_only_if_it_is_for_everybody() {
    for (selector, expected) in [
        ("address:#", "fail"),
        ("address:*", "fail"),
        ("user:*", "fail"),
        ("peer:0.0.0.0/0", "fail"),
        ("group:*/all", "fail"),
        ("peer:::/0", "note"),
        ("address:backup/#", "note"),
        ("user:a,address:#", "note"),
        ("peer:10.0.0.0/8", "note"),
    ] {
        let conversation = Conversation::start(&[
            "--max-message-size=1Mi",
            "--group=*/all=*",
            &format!("--limit={selector}=0"),
        ]);
        expect(
            &conversation.sidecar,
            "limits",
            &format!("{expected} --limit {selector}=0"),
        );
    }
}

#[test]
fn a_site_may_limit_only_its_anonymous_clients() {
    let conversation = Conversation::start(&["--max-message-size=1Mi", "--limit=user:*=0"]);
    let (mut client, mut broker) = conversation.client(V311, "anonymous");
    pass(
        &mut client,
        &mut broker,
        &mqtt::sized_publish(V311, 0, "t", 50),
        "a message",
    );
    expect(&conversation.sidecar, "limits", "note --limit user:*=0");
}

#[test]
fn a_mended_cause_is_no_finding() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let conversation = Conversation::start(&[
        &format!("--limits-file={}", file.path().display()),
        "--reload-interval=0s",
    ]);
    let sidecar = &conversation.sidecar;
    conversation.play(&[(
        Client,
        b"GET /mqtt HTTP/1.1\r\nUpgrade: websocket\r\n\r\n".to_vec(),
    )]);
    expect(sidecar, "limits", "fail a WebSocket client");
    fs::write(&file, "--max-message-size much").unwrap();
    expect(sidecar, "limits", "fail the limits file is faulty");
    sidecar.signal("HUP");
    sidecar.nth_line("limits not reloaded", 1);
    fs::write(&file, "--max-message-size 1Mi").unwrap();
    assert!(checks(sidecar, "limits").contains("not reloaded yet"));
    sidecar.signal("HUP");
    sidecar.nth_line("limits reloaded", 1);
    assert_eq!(checks(sidecar, "limits"), "ok limits are enforced: 1Mi\n");
}

#[test]
fn tls_files_fail_if_they_have_expired_or_would_stop_a_restart() {
    let certificates = Certificates::new();
    let flags = certificates.flags(&[
        "--tls-cert",
        "@server.crt",
        "--tls-key",
        "@server.key",
        "--reload-interval=0s",
    ]);
    let conversation = Conversation::start(&flags);
    let sidecar = &conversation.sidecar;
    fs::write(certificates.file("server.key"), "").unwrap();
    expect(sidecar, "tls", "fail a TLS file is faulty");
    let table = [
        (-1, "fail", "certificate expired"),
        (3, "note", "certificate expires soon"),
        (30, "ok", "none"),
    ];
    for (reloads, (days, status, problem)) in (1..).zip(table) {
        let (key, mut own) = (
            rcgen::KeyPair::generate().unwrap(),
            rcgen::CertificateParams::new(["localhost".into()]).unwrap(),
        );
        let end = UNIX_EPOCH
            .elapsed()
            .unwrap()
            .as_secs()
            .saturating_add_signed(days * 86_400);
        own.not_after = (UNIX_EPOCH + Duration::from_secs(end)).into();
        fs::write(
            certificates.file("server.crt"),
            own.self_signed(&key).unwrap().pem(),
        )
        .unwrap();
        fs::write(certificates.file("server.key"), key.serialize_pem()).unwrap();
        sidecar.signal("HUP");
        sidecar.nth_line("certificates reloaded", reloads);
        expect(sidecar, "tls", status);
        assert!(printed(sidecar, &["top", "--once"]).contains(&format!("PROBLEMS: {problem}\n")));
    }
    assert!(printed(sidecar, &["verify"]).ends_with(" failed, 1 unknown.\n"));
}

pub fn printed(sidecar: &Sidecar, words: &[&str]) -> String {
    let output = program()
        .args(words)
        .arg(sidecar.listen().to_string())
        .output();
    String::from_utf8(output.unwrap().stdout).unwrap()
}

#[test]
fn an_upstream_that_cannot_tell_certificates_apart_is_a_note() {
    let certificates = Certificates::new();
    for (further, is_noted) in [
        ("--max-message-size=1Mi", true),
        ("--send-proxy-protocol=v2", false),
    ] {
        let listeners = [
            "--listen",
            "tls://127.0.0.1:0",
            "--listen",
            "tcp://127.0.0.1:0",
            further,
        ];
        let files = certificates.flags(&[
            "--tls-cert",
            "@server.crt",
            "--tls-key",
            "@server.key",
            "--tls-client-ca",
            "@ca.crt",
        ]);
        let conversation = Conversation::start(&[&listeners[..], &files].concat());
        assert_eq!(
            checks(&conversation.sidecar, "logins").starts_with("note listeners with and without"),
            is_noted
        );
    }
}

#[test]
fn a_refusal_is_blamed_only_on_the_rule_of_its_message() {
    let publish = |topic| mqtt::sized_publish(V5, 1, topic, 30_000);
    for (packet, expected) in [
        (publish("backup/a"), ""),
        (mqtt::packet(0x82, &[0; 30_000]), ""),
        (publish("other"), "fail --max-message-size"),
        (publish("video/a"), "fail --limit address:video/#=4Mi"),
    ] {
        let conversation = Conversation::start(&[
            "--max-message-size=1Mi",
            "--limit=address:backup/#=0",
            "--limit=address:video/#=4Mi",
        ]);
        conversation.play(
            &[
                greeting("mqtt"),
                vec![(Client, packet), (Broker, vec![0xE0, 1, 0x95])],
            ]
            .concat(),
        );
        let found = checks(&conversation.sidecar, "broker-refusal");
        assert_eq!(found.split(" has permitted").next(), Some(expected));
    }
}

#[test]
fn only_repeated_cuts_are_a_warning_and_only_a_known_limit_makes_them_a_finding() {
    let conversation = Conversation::start(&["--max-message-size=4Mi"]);
    let (sidecar, mut closed) = (&conversation.sidecar, 0);
    let message = mqtt::sized_publish(V311, 1, "video", 2_500_000);
    let mut cut = |count| {
        let mut uploads = Vec::from_iter((0..count).map(|_| conversation.client(V311, "cam")));
        for (client, broker) in &mut uploads {
            pass(client, broker, &message[..1_000], "the head");
        }
        for (mut client, broker) in uploads {
            drop(broker);
            client.expect_gone("the cut");
        }
        closed += count;
        sidecar.nth_line("connection closed", closed);
        sidecar
            .log_lines()
            .iter()
            .filter(|it| field(it, "message") == "broker cut permitted message")
            .count()
    };
    // A restart of the broker cuts all uploads at once.
    assert_eq!([9, 1, 1, 1].map(&mut cut), [0, 0, 1, 1]);
    let line = sidecar.nth_line("broker cut permitted message", 1);
    assert_eq!(
        ["client", "address", "size"].map(|key| field(&line, key)),
        ["cam", "video", "2500000"]
    );
    expect(sidecar, "broker-refusal", "unknown");
    assert!(printed(sidecar, &["top", "--once"]).contains("2500000 bytes to video"));
    let connack = mqtt::packet(
        0x20,
        &[&[0, 0, 5, 0x27][..], &2_000_000_u32.to_be_bytes()].concat(),
    );
    conversation.play(&[(Client, Connect::new(V5, "c").encode()), (Broker, connack)]);
    expect(sidecar, "broker-refusal", "fail");
}

#[test]
#[cfg(target_os = "linux")]
fn restarts_that_no_client_notices_are_no_repeated_cuts() {
    let address = SocketAddr::from(([127, 0, 0, 1], free_port()));
    let sidecar = Sidecar::start(
        address,
        &[
            "--max-message-size=4Mi",
            "--log-level=debug",
            "--on-broker-down=wait",
        ],
    );
    let connect = Connect::new(V311, "cam").encode();
    let message = mqtt::sized_publish(V311, 1, "video", 2_500_000);
    for restarts in 1..=3 {
        let listener = TcpListener::bind(address).unwrap();
        let mut client = Peer::connect(sidecar.listen());
        client.send(&connect);
        let mut broker = Peer::new(listener.accept().unwrap().0, "broker");
        broker.expect(&connect, "CONNECT");
        pass(&mut broker, &mut client, V311.connack(), "CONNACK");
        pass(&mut client, &mut broker, &message[..1_000], "the head");
        drop(broker);
        client.expect_gone("the cut");
        drop(listener);
        sidecar.nth_line("broker stopped", restarts);
        drop(client);
        sidecar.nth_line("connection closed", restarts);
    }
    let _restarted = TcpListener::bind(address).unwrap();
    let top = printed(&sidecar, &["top", "--once"]);
    assert!(top.contains("PROBLEMS: none"), "{top}");
}

#[test]
fn only_the_direct_issuer_in_a_chain_has_to_be_valid() {
    use rcgen::{CertificateParams, DnType, Issuer, KeyPair, date_time_ymd};
    let key = KeyPair::generate().unwrap();
    let named = |name: &str, last_year| {
        let mut own = CertificateParams::new(["localhost".into()]).unwrap();
        own.distinguished_name.push(DnType::CommonName, name);
        own.not_after = date_time_ymd(last_year, 1, 1);
        own
    };
    let issue = |name, last_year, issuer| {
        let issuer = Issuer::new(named(issuer, last_year), &key);
        named(name, last_year)
            .signed_by(&key, &issuer)
            .unwrap()
            .pem()
    };
    let [valid, expired] = [2_900, 2_001].map(|year| issue("issuer", year, "root"));
    let cross = issue("root", 2_001, "old root");
    let certificates = Certificates::new();
    fs::write(certificates.file("server.key"), key.serialize_pem()).unwrap();
    for (issuers, expected) in [
        (&[&*expired][..], "fail"),
        (&[&cross, &expired], "fail"),
        (&[&valid, &cross], "ok"),
        (&[&expired, &valid], "ok"),
    ] {
        let chain = issue("own", 3_000, "issuer") + &issuers.concat();
        fs::write(certificates.file("server.crt"), chain).unwrap();
        for flags in [
            "--tls-cert @server.crt --tls-key @server.key",
            "--upstream-tls --upstream-tls-ca @ca.crt --upstream-tls-cert @server.crt --upstream-tls-key @server.key",
        ] {
            let flags = certificates.flags(&Vec::from_iter(flags.split(' ')));
            let sidecar = Sidecar::start(([127, 0, 0, 1], free_port()).into(), &flags);
            let found = checks(&sidecar, "tls");
            assert!(found.starts_with(expected), "{found}");
            assert_eq!(found.contains("the issuer"), expected == "fail", "{found}");
        }
    }
}
