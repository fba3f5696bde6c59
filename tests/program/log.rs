//! The log: what it contains, and what it never contains.

use std::io::{self, Read};

use crate::support::mqtt::{Connect, PUBACK, Version, publish, sized_publish};
use crate::support::{Conversation, field, pass};

#[test]
fn the_first_line_contains_the_broker_and_the_limits() {
    let flags = ["--max-message-size=1Ki", "--limit=user:alice=64Ki"];
    let conversation = Conversation::start(&flags);
    let line = conversation.sidecar.nth_line("listening", 1);
    let limits = "--max-message-size 1024 --limit user:alice=64Ki";
    assert_eq!(field(&line, "limits"), limits);
    let upstream = conversation.broker.address.to_string();
    assert_eq!(field(&line, "upstream"), upstream);
}

#[test]
fn a_client_that_the_broker_refuses_is_not_logged_under_its_claimed_name() {
    let conversation = Conversation::start(&[]);
    let mut connect = Connect::new(Version::V5, "c");
    connect.user = Some("admin");
    let (mut client, mut broker) = conversation.client_waiting(&connect);
    broker.send([0x20, 3, 0, 0x87, 0]);
    client.expect([0x20, 3, 0, 0x87, 0], "CONNACK");
    drop((client, broker));
    let line = conversation.sidecar.nth_line("connection closed", 1);
    assert_eq!(field(&line, "claimed_name"), "admin");
    assert_eq!(line.get("user").or(line.get("client")), None, "{line}");
}

#[test]
fn repeated_refusals_share_a_line_also_if_the_client_reconnects() {
    let mut conversation = Conversation::start(&["--max-message-size", "16"]);
    for _ in 0..2 {
        let (mut client, _broker) = conversation.client(Version::V5, "flood");
        client.send(sized_publish(Version::V5, 1, "t", 20).repeat(50));
        for _ in 0..50 {
            assert_eq!(client.read_packet()[4], 0x97);
        }
    }
    let sidecar = &mut conversation.sidecar;
    sidecar.metric_becomes("sizegate_connections_active", &[], 0.0);
    sidecar.signal("TERM");
    let lines = sidecar.log_to_its_end();
    let refusals = lines.iter().map(|line| field(line, "messages"));
    let refusals: Vec<_> = refusals.filter(|messages| !messages.is_empty()).collect();
    assert_eq!(refusals, ["1", "99"]);
}

#[test]
fn credentials_and_payloads_are_not_logged_at_any_level() {
    const SECRETS: [&str; 3] = [
        "correct-horse-battery",
        "last-will-text",
        "payload-marker-xyz",
    ];
    let flags = ["--max-message-size", "1000", "--log-level", "trace"];
    let mut conversation = Conversation::start(&flags);
    let mut connect = Connect::new(Version::V5, "discreet");
    connect.user = Some("alice");
    connect.password = Some(SECRETS[0]);
    connect.will = Some(("w", SECRETS[1].as_bytes()));
    let (mut client, mut broker) = conversation.client_with(&connect);
    let small = publish(Version::V5, 1, 1, "t", SECRETS[2].as_bytes());
    let large = publish(Version::V5, 1, 2, "t", SECRETS[2].repeat(100).as_bytes());
    pass(&mut client, &mut broker, &small, "the small message");
    client.send(&large);
    assert_eq!(client.read_packet()[0], PUBACK);
    pass(&mut broker, &mut client, &small, "a message to the client");
    // A malformed packet has its own log line.
    client.send([&[0x36, 100][..], SECRETS[2].as_bytes()].concat());
    drop((client, broker));
    let sidecar = &mut conversation.sidecar;
    sidecar.nth_line("message refused", 1);
    sidecar.metric_becomes("sizegate_connections_active", &[], 0.0);
    sidecar.signal("TERM");
    for line in sidecar.log_to_its_end() {
        let line = line.to_string();
        for secret in SECRETS {
            // Also as bytes, as `Debug` and hexadecimal dumps print them.
            let decimal = format!("{:?}", secret.as_bytes());
            let hexadecimal: String = secret.bytes().map(|byte| format!("{byte:02x}")).collect();
            for form in [secret, decimal.trim_matches(['[', ']']), &hexadecimal] {
                assert!(!line.contains(form), "{form} in {line}");
            }
        }
    }
}

#[test]
fn a_setting_with_side_effects_is_a_warning_at_the_start() {
    for (flag, value, effect) in [
        ("--max-receive-size", "1Ki", "auto-ack"),
        ("--presettled", "unsettled", "prefetch"),
    ] {
        let conversation = Conversation::start(&[flag, value]);
        let line = conversation.sidecar.nth_line("setting has side effects", 1);
        assert_eq!(field(&line, "level"), "WARN");
        assert!(field(&line, "flag").starts_with(flag), "{line}");
        assert!(field(&line, "hint").contains(effect), "{line}");
    }
}

#[test]
fn the_ceiling_of_discarded_bytes_is_named() {
    let conversation = Conversation::start(&[
        "--max-message-size=16",
        "--on-oversize=close",
        "--linger=10m",
    ]);
    let (mut client, _broker) = conversation.client(Version::V311, "flood");
    client.send(sized_publish(Version::V311, 1, "t", 20));
    io::copy(&mut io::repeat(0).take(256 << 20), &mut client.socket()).unwrap_err();
    let line = conversation.sidecar.nth_line("ceiling exceeded", 1);
    assert_eq!(field(&line, "ceiling"), "discarded bytes");
    assert_eq!(field(&line, "limit"), "67108864");
    assert_eq!(field(&line, "client"), "flood");
}
