//! `--deny` stops one client, and no other.

use serde_json::Value;

use crate::quotas::{counts, messages, named, with_file};
use crate::support::mqtt::{Connect, PINGREQ, Version};
use crate::support::{
    Conversation, From, PROTOCOLS, Peer, amqp10, amqp091, expect_quiet, field, greeting,
    greeting_as, message, pass, program,
};

/// The rule for the client of `support::greeting`.
fn rule(protocol: &str) -> &'static str {
    match protocol {
        "amqp091" => "--deny client:billing",
        _ => "--deny client:c",
    }
}

/// A client with the same user and address as that one.
fn neighbour(conversation: &Conversation, protocol: &str) -> (Peer, Peer) {
    let (client, broker) = conversation.play(&greeting_as(protocol, "neighbour"));
    (client, broker.unwrap())
}

fn forced_close(rule: &str) -> Vec<u8> {
    let text = format!("CONNECTION_FORCED - no further connection is allowed now, set by {rule}");
    amqp091::close(320, &text)
}

fn lines(conversation: &Conversation, message: &str) -> usize {
    let lines = conversation.sidecar.log_lines().into_iter();
    lines
        .filter(|line| field(line, "message") == message)
        .count()
}

#[test]
fn a_reload_ends_a_denied_connection_and_drops_its_backlog() {
    const RATE: &str = "--rate client:*=1msg/1h";
    for protocol in PROTOCOLS {
        let (conversation, reload) = with_file(RATE, &["--threads=2", "--linger=1h"]);
        let (mut other, mut its_broker) = neighbour(&conversation, protocol);
        let (mut client, mut broker) = conversation.greeted(protocol);
        client.send(messages(protocol, 0..3));
        broker.expect(messages(protocol, 0..1), "the burst");
        counts(&conversation, "delayed", 1);

        reload(&conversation, &format!("{RATE}\n{}", rule(protocol)));
        // An AMQP broker gets a close, and an MQTT broker no DISCONNECT, so that it publishes the Will.
        match protocol {
            "mqtt" => broker.expect_eof("no further packet"),
            "amqp091" => {
                client.expect(forced_close(rule(protocol)), "the reason");
                amqp091::Frame::expect(&mut broker, amqp091::CLOSE);
                broker.send(amqp091::close_ok());
            }
            _ => drop(amqp10::Frame::read_until(&mut broker, amqp10::CLOSE)),
        }
        broker.end();
        client.expect_gone("no further frame");
        drop(client);

        let line = conversation.sidecar.nth_line("connection closed", 1);
        assert_eq!(field(&line, "close_reason"), rule(protocol));
        let lost = messages(protocol, 1..3).len();
        assert_eq!(field(&line, "lost_sent_bytes"), lost.to_string());
        counts(&conversation, "denied", 1);
        let small = message(protocol, 0, 100);
        pass(&mut other, &mut its_broker, &small, "another message");
    }
}

#[test]
fn an_unfinished_upload_does_not_keep_a_denied_client_connected() {
    for protocol in PROTOCOLS {
        let (conversation, reload) = with_file("", &["--linger=1h"]);
        let (mut client, mut broker) = conversation.greeted(protocol);
        let beginning = &message(protocol, 0, 100_000)[..5_000];
        pass(&mut client, &mut broker, beginning, "a part of a frame");

        reload(&conversation, rule(protocol));
        broker.expect_gone("the end within the frame");
        // AMQP 0-9-1 gives the reason first.
        client.read_to_the_end();
    }
}

#[test]
fn a_denied_login_is_held_and_then_closed() {
    const RULE: &str = "--deny peer:127.0.0.1";
    for protocol in PROTOCOLS {
        let (conversation, _reload) = with_file(RULE, &["--connect-timeout=1s"]);
        let logins = Vec::from_iter((0..3).map(|_| named(&conversation, protocol)));
        for (mut client, broker, names) in logins {
            if protocol == "amqp091" {
                client.expect(forced_close(RULE), "the reason");
                client.send(amqp091::close_ok());
            }
            client.expect_eof("no other answer");
            assert!(broker.is_none_or(|mut it| it.read_to_the_end().0 < names.len()));
        }

        counts(&conversation, "denied", 3);
        let closed = [("side", "sizegate"), ("reason", "closed")];
        let sidecar = &conversation.sidecar;
        sidecar.metric_becomes("sizegate_connections_closed_total", &closed, 3.0);
        assert_eq!(field(&sidecar.nth_line("client denied", 1), "rule"), RULE);
        assert_eq!(lines(&conversation, "client denied"), 1);
        assert_eq!(lines(&conversation, "connection closed"), 0);
    }
}

#[test]
fn a_held_login_is_admitted_when_its_line_is_deleted() {
    for protocol in PROTOCOLS {
        let (conversation, reload) = with_file("--deny peer:127.0.0.1", &["--connect-timeout=1h"]);
        let (_client, broker, names) = named(&conversation, protocol);
        counts(&conversation, "denied", 1);

        reload(&conversation, "");
        let mut broker = broker.unwrap_or_else(|| conversation.broker.accept());
        broker.expect(names, "the names of the held client");
    }
}

#[test]
fn a_login_whose_denial_is_lifted_is_logged_like_any_other_when_the_broker_refuses_it() {
    for protocol in PROTOCOLS {
        let (conversation, reload) = with_file("--deny peer:127.0.0.1", &["--connect-timeout=1h"]);
        let (mut client, broker, names) = named(&conversation, protocol);
        counts(&conversation, "denied", 1);

        reload(&conversation, "");
        let mut broker = broker.unwrap_or_else(|| conversation.broker.accept());
        broker.expect(names, "the names of the held client");
        drop(broker);
        client.expect_gone("the end");
        drop(client);

        let line = conversation.sidecar.nth_line("connection closed", 1);
        assert_eq!(field(&line, "side"), "broker", "{line}");
    }
}

#[test]
fn denied_logins_take_no_place_and_do_not_reach_an_mqtt_broker() {
    let rules = "--deny client:other\n--connections 1";
    let flags = ["--connect-timeout=1h", "--max-connections=1"];
    let (conversation, _reload) = with_file(rules, &flags);
    let mut denied = Vec::new();
    for count in 1..=5 {
        denied.push(named(&conversation, "mqtt"));
        counts(&conversation, "denied", count);
    }

    let (mut client, mut broker) = conversation.client(Version::V5, "healthy");
    expect_quiet(&mut client, &mut broker);
    assert_eq!(lines(&conversation, "ceiling exceeded"), 0);
}

#[test]
fn a_lifted_denial_admits_as_many_logins_as_max_connections_has_room_for() {
    let flags = ["--connect-timeout=1h", "--max-connections=1"];
    let (conversation, reload) = with_file("--deny client:*", &flags);
    let mut clients = Vec::new();
    for (id, count) in ["first", "second", "rogue", "rogue"].into_iter().zip(1..) {
        let mut client = conversation.connect();
        client.send(Connect::new(Version::V5, id).encode());
        counts(&conversation, "denied", count);
        clients.push(client);
    }

    reload(&conversation, "--deny client:second\n--deny client:rogue");
    let mut broker = conversation.broker.accept();
    broker.expect(Connect::new(Version::V5, "first").encode(), "the login");
    reload(&conversation, "--deny client:rogue");
    clients[1].expect_gone("the end of the login without room");
    let line = conversation.sidecar.nth_line("connection closed", 1);
    assert_eq!(field(&line, "reason"), "too-many-connections");
}

/// Only RabbitMQ's answer shows that the rule matches.
#[test]
fn a_login_that_is_denied_after_the_broker_has_accepted_it_leaves_room_for_others() {
    let flags = ["--connect-timeout=1h", "--max-connections=1"];
    let (conversation, _reload) = with_file("--deny vhost:/,client:c", &flags);
    let mut steps = greeting("amqp10");
    steps.truncate(3);
    let (_client, mut broker) = conversation.play(&steps);
    broker.as_mut().unwrap().send(amqp10::open_of("RabbitMQ"));
    counts(&conversation, "denied", 1);
    conversation.client(Version::V5, "neighbour");
}

/// A login of more than 4 KiB needs one of 64 large buffers until the broker has accepted it.
#[test]
fn denied_logins_with_long_tokens_wait_without_the_buffers_of_the_others() {
    const RULES: &str = "--deny client:rogue\n--deny client:repaired";
    let (conversation, reload) = with_file(RULES, &["--connect-timeout=1h"]);
    let send_login = |id: &str, token_len| {
        let token = "t".repeat(token_len);
        let login = Connect {
            user: Some("device"),
            password: Some(&token),
            ..Connect::new(Version::V311, id)
        };
        let mut client = conversation.connect();
        client.send(login.encode());
        (client, login.encode())
    };
    let mut denied = Vec::new();
    for count in 1..=70 {
        denied.push(send_login("rogue", 16_000));
        counts(&conversation, "denied", count);
    }
    let (mut too_large, _) = send_login("rogue", 17_000);
    too_large.expect_gone("its end without a wait");

    let (_healthy, login) = send_login("healthy", 16_000);
    let mut broker = conversation.broker.accept();
    broker.expect(login, "the login of another client");

    let (_repaired, login) = send_login("repaired", 16_000);
    counts(&conversation, "denied", 72);
    reload(&conversation, "--deny client:rogue");
    let mut broker = conversation.broker.accept();
    broker.expect(login, "the login that has waited");
}

#[test]
fn a_dry_run_denies_too() {
    for protocol in PROTOCOLS {
        let (conversation, reload) = with_file("", &["--dry-run"]);
        let (mut client, _broker) = conversation.greeted(protocol);
        reload(&conversation, "--deny peer:127.0.0.1");
        counts(&conversation, "denied", 1);
        client.read_to_the_end();
    }
}

#[test]
fn a_client_of_an_unknown_protocol_is_denied_only_by_its_own_address() {
    let stomp = [(From::Client, b"STOMP\n\n\0".to_vec())];
    let (conversation, reload) = with_file("", &["--connect-timeout=1s"]);
    let (mut client, broker) = conversation.play(&stomp);
    let mut broker = broker.unwrap();
    reload(&conversation, "--deny client:*\n--deny peer:10.0.0.1");
    pass(&mut client, &mut broker, b"SEND\n\n\0", "a message");

    reload(&conversation, "--deny peer:127.0.0.1");
    broker.expect_gone("the end");
    let mut again = conversation.connect();
    again.send(&stomp[0].1);
    again.expect_gone("the end of its next connection");
    counts(&conversation, "denied", 2);
}

#[test]
fn other_ways_to_stop_a_client_lead_to_the_right_flag() {
    for (words, status, advice) in [
        ("--check --deny address:t", 78, "--limit address:TOPIC=16"),
        ("--check --connections user:u=0", 78, "--deny user:u"),
        ("kick meter7", 64, "--deny"),
        ("--ban meter7", 64, "--deny"),
        ("block meter7", 64, "--deny"),
    ] {
        let output = program().args(words.split(' ')).output().unwrap();
        let text = [output.stdout, output.stderr].concat();
        let text = String::from_utf8_lossy(&text);
        assert!(text.contains(advice), "{words}: {text}");
        assert_eq!(output.status.code(), Some(status), "{words}");
    }

    let words = ["--check", "--connections=user:u=none", "--connections=0"];
    let output = program().args(words).output().unwrap();
    assert!(output.status.success());
    let text = [output.stdout, output.stderr].concat();
    assert!(!String::from_utf8_lossy(&text).contains("--deny"));
}

#[test]
fn a_reload_calls_an_exemption_no_limit() {
    let (conversation, reload) = with_file("", &[]);
    reload(
        &conversation,
        "--connections user:*=none\n--rate user:a=0B/s\n--rate user:b=10msg/s",
    );
    let line = conversation.sidecar.nth_line("limits reloaded", 1);
    let hint = field(&line, "hint");
    assert!(hint.starts_with("no limit: "), "{hint}");
    let named = ["user:*=none", "user:a=0B/s", "user:b"].map(|rule| hint.contains(rule));
    assert_eq!(named, [true, true, false], "{hint}");

    let rules = "--connections user:*=none\n--limit user:CN=c=0\n--rate user:d=0";
    reload(&conversation, rules);
    let line = conversation.sidecar.nth_line("limits reloaded", 2);
    let only_new = "no limit: --limit user:CN=c=0 --rate user:d=0";
    assert_eq!(field(&line, "hint"), only_new);
}

#[cfg(target_os = "linux")]
#[test]
fn the_commands_know_denied_clients() {
    let folder = tempfile::tempdir().unwrap();
    let (conversation, reload) = with_file("--rate client:c=1msg/1h", &[]);
    let listen = conversation.sidecar.listen().to_string();
    let run = |words: &[&str]| {
        let mut command = program();
        let output = command.current_dir(&folder).args(words).arg(&listen);
        let output = output.output().unwrap();
        (
            output.status.code(),
            String::from_utf8(output.stdout).unwrap(),
        )
    };
    let (mut idle, mut its_broker) = conversation.client(Version::V5, "idle");
    pass(
        &mut idle,
        &mut its_broker,
        &message("mqtt", 0, 100),
        "its only message",
    );
    let (mut client, mut broker) = conversation.greeted("mqtt");
    let ping = PINGREQ;
    client.send([&messages("mqtt", 0..2), &ping[..]].concat());
    broker.expect([&messages("mqtt", 0..1), &ping[..]].concat(), "a ping");
    counts(&conversation, "delayed", 1);
    let (_, top) = run(&["top", "--once"]);
    assert!(top.contains("1msg/1h; 19.6Ki waiting"), "{top}");
    let report: Value = serde_json::from_str(&run(&["top", "--json"]).1).unwrap();
    let delayed = &report["problems"][0];
    assert_eq!(delayed["text"], "--rate client:c=1msg/1h");
    assert_eq!(delayed["waiting_bytes"], messages("mqtt", 1..2).len());
    let entry = &report["attention"][0];
    assert_eq!(entry["detail"], "--rate client:c=1msg/1h");
    assert_eq!(entry["waiting_bytes"], delayed["waiting_bytes"]);

    let rules = "--deny client:idle\n--deny client:typo\n--connections user:u=none\n";
    std::fs::write(folder.path().join("new"), rules).unwrap();
    let (code, plan) = run(&["plan", "new"]);
    let has_line = |text: &str, words: &[&str]| {
        let mut lines = text.lines();
        lines.any(|line| words.iter().all(|word| line.contains(word)))
    };
    assert_eq!(code, Some(2), "{plan}");
    assert!(has_line(&plan, &["idle", "127.0.0.1", "--deny"]), "{plan}");
    assert!(!plan.contains("Unsure"), "{plan}");
    assert!(has_line(&plan, &["user:u", "new: no limit"]), "{plan}");
    assert!(
        plan.contains("NOTHING SEEN\nRULE\n--deny client:typo"),
        "{plan}"
    );

    reload(&conversation, rules);
    counts(&conversation, "denied", 1);
    let (_, top) = run(&["top", "--once"]);
    assert!(has_line(&top, &["never", "--deny client:typo"]), "{top}");
    assert!(has_line(&top, &["yes", "--deny client:idle"]), "{top}");
    assert!(has_line(&top, &["client denied", "client:idle"]), "{top}");
    assert_eq!(run(&["plan", "new"]).0, Some(0));

    let (_, explained) = run(&["explain", "--running", "client:idle"]);
    assert!(explained.starts_with("login: denied by --deny client:idle"));
    let (_, suggestion) = run(&["suggest"]);
    assert!(suggestion.contains(rules), "{suggestion}");
}
