//! Rates and connection limits. A period of an hour stops a client until the test lets it continue.

use tempfile::NamedTempFile;

use crate::support::mqtt::{Connect, PINGREQ, PUBACK, Version, ack};
use crate::support::{
    Conversation, From, PROTOCOLS, Peer, amqp10, amqp091, field, greeting, message, pass, program,
};

pub(crate) fn counts(conversation: &Conversation, event: &str, count: usize) {
    let sidecar = &conversation.sidecar;
    sidecar.metric_becomes(
        "sizegate_throttled_total",
        &[("event", event)],
        count as f64,
    );
}

/// A frame that overtakes waiting messages.
fn ping(protocol: &str) -> Vec<u8> {
    match protocol {
        "mqtt" => PINGREQ.to_vec(),
        "amqp10" => amqp10::EMPTY.to_vec(),
        _ => amqp091::heartbeat(),
    }
}

pub(crate) fn messages(protocol: &str, ids: std::ops::Range<u32>) -> Vec<u8> {
    ids.flat_map(|id| message(protocol, id, 20_000 + id as usize))
        .collect()
}

/// A sizegate with a limits file, and a function that replaces the file.
pub(crate) fn with_file(
    text: &str,
    flags: &[&str],
) -> (Conversation, impl Fn(&Conversation, &str) + use<>) {
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    let own = ["--limits-file", file.path().to_str().unwrap()];
    let conversation = Conversation::start(&[&own, flags].concat());
    (
        conversation,
        move |conversation: &Conversation, text: &str| {
            let (sidecar, name) = (&conversation.sidecar, "sizegate_limits_reloads_total");
            let before = sidecar.metrics().value(name, &[]);
            std::fs::write(&file, text).unwrap();
            sidecar.signal("HUP");
            sidecar.metric_becomes(name, &[("result", "success")], before + 1.0);
        },
    )
}

#[test]
fn messages_over_a_rate_wait_whole_and_in_order_while_pings_overtake() {
    for protocol in PROTOCOLS {
        for rate in ["2msg/1h", "30k/1h"] {
            let (conversation, reload) = with_file("", &[]);
            let (mut client, mut broker) = conversation.greeted(protocol);
            let rule = format!("--rate peer:127.0.0.0/8={rate}");
            reload(&conversation, &rule);
            for ids in [0..3, 3..4, 4..45] {
                client.send([messages(protocol, ids), ping(protocol)].concat());
            }
            broker.expect(messages(protocol, 0..2), "the burst");
            broker.expect(ping(protocol).repeat(3), "the pings");
            let line = conversation.sidecar.nth_line("client delayed", 1);
            assert_eq!(field(&line, "rule"), rule);
            reload(&conversation, "");
            broker.expect(messages(protocol, 2..45), "the backlog");
        }
    }
}

#[test]
fn a_backlog_arrives_after_its_client_has_left_and_at_a_shutdown() {
    for protocol in PROTOCOLS {
        for rate in ["1msg/20ms", "1msg/1h"] {
            let rule = format!("--rate=peer:127.0.0.1={rate}");
            let conversation = Conversation::start(&[&rule, "--drain-timeout=0s"]);
            let (mut client, mut broker) = conversation.greeted(protocol);
            let all: Vec<_> = (0..20).map(|id| message(protocol, id, 100)).collect();
            client.send(all.concat());
            broker.expect(&all[0], "the burst");
            client.reset();
            broker.send(if protocol == "mqtt" {
                ack(PUBACK, 7)
            } else {
                ping(protocol)
            });
            if rate == "1msg/1h" {
                conversation.sidecar.signal("TERM");
            }
            broker.expect(all[1..].concat(), "the backlog");
        }
    }
}

#[test]
fn an_allowance_outlasts_its_connection_and_belongs_to_one_name() {
    let conversation = Conversation::start(&["--rate=client:*=1msg/1h", "--threads=2"]);
    let publish = message("mqtt", 0, 100);
    let mut peers = Vec::new();
    for (id, first) in [("a", &publish[..]), ("b", &publish), ("a", &PINGREQ)] {
        let (mut client, mut broker) = conversation.client(Version::V5, id);
        client.send([&publish[..], &PINGREQ].concat());
        broker.expect(first, id);
        peers = vec![client];
    }
    let line = conversation
        .sidecar
        .nth_line("connection ended while delayed", 1);
    assert_eq!(field(&line, "lost_bytes"), publish.len().to_string());
    let labels = [("direction", "send")];
    conversation
        .sidecar
        .metric_becomes("sizegate_messages_total", &labels, 2.0);
    drop(peers);
}

#[test]
fn a_default_rate_applies_only_where_no_rule_matches() {
    for protocol in PROTOCOLS {
        let (conversation, reload) = with_file("--rate 1msg/1h", &[]);
        let (mut client, mut broker) = conversation.greeted(protocol);
        client.send(messages(protocol, 0..2));
        broker.expect(messages(protocol, 0..1), "the burst");
        let line = conversation.sidecar.nth_line("client delayed", 1);
        assert_eq!(field(&line, "rule"), "--rate 1msg/1h");
        reload(&conversation, "--rate 1msg/1h\n--rate client:*=0");
        broker.expect(messages(protocol, 1..2), "the backlog");
    }
}

#[test]
fn only_the_own_names_of_a_client_decide_whether_it_gets_the_default() {
    for (exempt, passing) in [("shop:backup", 2), ("backup", 1)] {
        let rule = format!("--rate=user:{exempt}=0");
        let conversation = Conversation::start(&["--rate=1msg/1h", &rule]);
        let connect = Connect {
            user: Some("shop:backup"),
            ..Connect::new(Version::V5, "c")
        };
        let (mut client, mut broker) = conversation.client_with(&connect);
        let publish = message("mqtt", 0, 100);
        client.send([&publish[..], &publish, &PINGREQ].concat());
        broker.expect([&publish.repeat(passing)[..], &PINGREQ].concat(), exempt);
    }
}

#[test]
fn a_default_counts_each_address_and_warns_if_there_is_only_one() {
    for (hosts, warnings) in [(&[1, 1][..], 1), (&[2, 1, 1], 0)] {
        let flags = [
            "--connections=1",
            "--proxy-protocol-from=127.0.0.0/8",
            "--dry-run",
        ];
        let conversation = Conversation::start(&flags);
        let connected = hosts.iter().zip(0..).map(|(host, id)| {
            let connect = Connect::new(Version::V5, &format!("c{id}")).encode();
            let mut client = conversation.connect();
            client.send(format!("PROXY TCP4 192.0.2.{host} 192.0.2.9 1 2\r\n"));
            client.send(&connect);
            let mut broker = conversation.broker.accept();
            broker.expect(connect, "CONNECT");
            broker.send(Version::V5.connack());
            client.read_packet();
            (client, broker)
        });
        let _connected = Vec::from_iter(connected);
        let held = conversation.sidecar.nth_line("client would be held", 1);
        assert_eq!(held["connection"], hosts.len());
        let lines = conversation.sidecar.log_lines().into_iter();
        let lines = lines.filter(|it| it["message"] == "clients share one address");
        let rules = Vec::from_iter(lines.map(|it| field(&it, "rule")));
        assert_eq!(rules, ["--connections 1"].repeat(warnings));
    }
}

#[test]
fn a_name_that_the_broker_has_not_accepted_uses_nothing_up() {
    let flags = [
        "--rate=peer:127.0.0.1=1msg/1h",
        "--connections=peer:127.0.0.1=1",
    ];
    let conversation = Conversation::start(&flags);
    let publish = message("mqtt", 0, 100);
    let (mut stranger, _silent) = conversation.client_waiting(&Connect::new(Version::V5, "x"));
    stranger.send(&publish);
    let (mut client, mut broker) = conversation.client(Version::V5, "a");
    client.send(&publish);
    broker.expect(&publish, "the burst");
}

#[test]
fn messages_that_do_not_wait_for_the_connack_count_too() {
    let conversation = Conversation::start(&["--rate=client:*=1msg/1h"]);
    let (connect, publish) = (
        Connect::new(Version::V5, "a").encode(),
        message("mqtt", 0, 100),
    );
    let mut client = conversation.connect();
    client.send([&connect[..], &publish, &publish, &PINGREQ].concat());
    let mut broker = conversation.broker.accept();
    broker.expect(connect, "CONNECT");
    broker.send(Version::V5.connack());
    broker.expect([&publish[..], &PINGREQ].concat(), "the burst and the ping");
}

#[test]
fn a_refused_message_uses_nothing_up() {
    for protocol in ["mqtt", "amqp091"] {
        let conversation =
            Conversation::start(&["--rate=peer:127.0.0.1=10k/1h", "--max-message-size=1k"]);
        let (mut client, mut broker) = conversation.greeted(protocol);
        let [first, refused, last] =
            [(0, 100), (1, 20_000), (2, 100)].map(|(id, size)| message(protocol, id, size));
        client.send([&first[..], &refused, &last].concat());
        broker.expect([first, last].concat(), "both small messages");
    }
}

/// A client that has sent its names, the broker's end if there is one, and the frame with the names.
pub(crate) fn named(conversation: &Conversation, protocol: &str) -> (Peer, Option<Peer>, Vec<u8>) {
    let mut steps = greeting(protocol);
    match protocol {
        "mqtt" => steps = vec![(From::Client, Connect::new(Version::V5, "other").encode())],
        "amqp10" => steps.truncate(3),
        _ => steps.truncate(5),
    }
    let (_, names) = steps.pop().unwrap();
    let (mut client, broker) = conversation.play(&steps);
    client.send(&names);
    (client, broker, names)
}

#[test]
fn a_client_over_the_limit_is_admitted_when_a_place_frees() {
    for protocol in PROTOCOLS {
        let (conversation, reload) = with_file("", &["--connect-timeout=1h"]);
        let first = conversation.greeted(protocol);
        reload(&conversation, "--connections peer:127.0.0.1=1");
        let (_client, broker, names) = named(&conversation, protocol);
        counts(&conversation, "held", 1);
        // The broker sees this take-over before the held client.
        let again = (protocol == "mqtt").then(|| conversation.greeted(protocol));
        drop((first, again));
        let mut broker = broker.unwrap_or_else(|| conversation.broker.accept());
        broker.expect(names, "the names of the held client");
    }
}

#[test]
fn the_debt_of_a_client_that_has_left_holds_its_next_login_and_the_log_names_it() {
    for protocol in PROTOCOLS {
        let conversation =
            Conversation::start(&["--rate=peer:127.0.0.1=1msg/1h", "--connect-timeout=1s"]);
        let (mut client, mut broker) = conversation.greeted(protocol);
        client.send(messages(protocol, 0..3));
        client.end();
        broker.expect(messages(protocol, 0..3), "the backlog");

        let _next = match protocol {
            "mqtt" => {
                let _other = conversation.client(Version::V5, "other");
                let mut same = conversation.connect();
                same.send(&greeting(protocol)[0].1);
                (same, None, Vec::new())
            }
            _ => named(&conversation, protocol),
        };
        for message in ["client held", "held client closed"] {
            let line = conversation.sidecar.nth_line(message, 1);
            let seconds: u64 = field(&line, "debt_seconds").parse().unwrap();
            assert!((60..=120).contains(&seconds), "{line}");
            assert!(field(&line, "hint").contains("this client is in debt"));
        }
    }
}

/// pika's close waits for the cancel-ok, and drops the deliveries until then.
#[test]
fn a_cancel_lets_the_backlog_before_it_pass_as_debt_but_not_twice() {
    let conversation = Conversation::start(&["--rate=peer:127.0.0.1=1msg/1h"]);
    let (mut client, mut broker) = conversation.greeted("amqp091");
    let cancel = amqp091::cancel(1, "c", false);
    let backlog = [messages("amqp091", 0..3), cancel].concat();
    pass(&mut client, &mut broker, &backlog, "the backlog");
    for _ in 0..2 {
        client.send([&backlog[..], &ping("amqp091")].concat());
        broker.expect(ping("amqp091"), "only the heartbeat");
    }
}

#[test]
fn an_abandoned_message_is_charged_only_as_far_as_it_has_passed() {
    for protocol in PROTOCOLS {
        let conversation = Conversation::start(&["--rate=peer:127.0.0.1=10k/1h"]);
        for bytes in [
            &message(protocol, 0, 2_000_000)[..1_000],
            &message(protocol, 0, 100),
        ] {
            let (mut client, mut broker) = conversation.greeted(protocol);
            client.send(bytes);
            broker.expect(&bytes[..50], "the beginning of the message");
        }
    }
}

/// py-amqp does this after a second. The kernel sends no reset then.
#[cfg(target_os = "linux")]
#[test]
fn a_client_that_times_out_on_a_full_read_ahead_is_closed_and_its_attempt_delays_no_other() {
    const BYTES: &str = "--rate peer:127.0.0.1=10k/1h";
    for protocol in PROTOCOLS {
        let rules = format!("{BYTES}\n--rate peer:127.0.0.1=1msg/1h");
        let (conversation, reload) = with_file(&rules, &["--buffer-memory=256Ki"]);
        let (mut other, mut its_broker) = conversation.greeted(protocol);
        let (mut client, mut broker) = conversation.greeted(protocol);
        let small = message(protocol, 0, 100);
        pass(&mut client, &mut broker, &small, "the burst");
        let socket = socket2::SockRef::from(client.socket());
        let patience = std::time::Duration::from_millis(500);
        socket.set_tcp_user_timeout(Some(patience)).unwrap();
        let _ = std::io::Write::write_all(&mut client.socket(), &message(protocol, 1, 2_000_000));
        assert!(broker.read_to_the_end().0 > 30_000);
        broker.end();
        counts(&conversation, "ended-delayed", 1);
        reload(&conversation, BYTES);
        pass(&mut other, &mut its_broker, &small, "another message");
        counts(&conversation, "delayed", 1);
    }
}

#[test]
fn a_client_that_gets_no_place_is_closed_and_only_amqp091_has_words_for_it() {
    for protocol in PROTOCOLS {
        let flags = ["--connections=peer:127.0.0.1=1", "--connect-timeout=1s"];
        let conversation = Conversation::start(&flags);
        let _first = conversation.greeted(protocol);
        let (mut client, mut broker, names) = named(&conversation, protocol);
        counts(&conversation, "held", 1);
        if let ("amqp091", Some(broker)) = (protocol, &mut broker) {
            broker.send(ping(protocol));
            let text = "CONNECTION_FORCED - no further connection is allowed now, set by --connections peer:127.0.0.1=1";
            let close = amqp091::close(320, text);
            client.expect(&close, "the close");
            client.send(amqp091::close_ok());
        }
        client.expect_eof("no other answer, and no heartbeat");
        assert!(broker.is_none_or(|mut it| it.read_to_the_end().0 < names.len()));
        counts(&conversation, "closed", 1);
    }
}

#[test]
fn a_dry_run_delays_and_holds_no_client() {
    let rules = [
        "--rate=peer:127.0.0.1=1msg/1h",
        "--connections=peer:127.0.0.1=1",
        "--dry-run",
    ];
    let conversation = Conversation::start(&rules);
    let _connected = PROTOCOLS.map(|protocol| {
        let (mut client, mut broker) = conversation.greeted(protocol);
        client.send(messages(protocol, 0..2));
        broker.expect(messages(protocol, 0..2), "all messages");
        (client, broker)
    });
    counts(&conversation, "would-delay", 5);
    counts(&conversation, "would-hold", 2);
}

#[test]
fn a_dry_run_names_a_burst_that_would_hold_the_backlog() {
    for protocol in PROTOCOLS {
        let flags = [
            "--rate=peer:127.0.0.1=1msg/1m",
            "--buffer-memory=1Mi",
            "--dry-run",
        ];
        let conversation = Conversation::start(&flags);
        let (mut client, mut broker) = conversation.greeted(protocol);
        pass(
            &mut client,
            &mut broker,
            &messages(protocol, 0..30),
            "all messages",
        );
        let line = conversation.sidecar.nth_line("read-ahead would be full", 1);
        let burst = field(&line, "burst");
        let (count, seconds) = burst.strip_suffix('s').unwrap().split_once("msg/").unwrap();
        let [count, seconds]: [u64; 2] = [count, seconds].map(|it| it.parse().unwrap());
        assert!(
            (30..60).contains(&count) && seconds == 60 * count,
            "{burst}"
        );
    }
}

#[test]
fn a_shutdown_forwards_the_backlog_beyond_the_read_ahead_too() {
    for protocol in PROTOCOLS {
        let flags = [
            "--rate=peer:127.0.0.1=1msg/1h",
            "--buffer-memory=1Mi",
            "--drain-timeout=0s",
            "--linger=1m",
        ];
        let conversation = Conversation::start(&flags);
        let (mut client, mut broker) = conversation.greeted(protocol);
        let backlog = messages(protocol, 0..100);
        std::thread::scope(|scope| {
            scope.spawn(|| client.send(&backlog));
            conversation.sidecar.nth_line("read-ahead full", 1);
            conversation.sidecar.signal("TERM");
            broker.expect(&backlog, "the backlog");
        });
    }
}

#[test]
fn rules_are_checked_and_explained() {
    for (words, code, expected) in [
        ("--check --rate user:*=1Mi", 78, "such as 1Mi/s"),
        ("--check --rate user:*=1,5Mi/s", 78, "1.5Mi or 15Mi"),
        ("--check --rate user:*=1Mi/0s", 78, "at least 1ms"),
        ("--check --rate address:a=1Mi/s", 78, "not possible here"),
        ("--check --connections user:*=1Mi", 78, "whole number"),
        ("--check --connections group:a/b=1", 78, "no group"),
        ("--check --rate user:*=20 msg/min", 0, "20msg/min"),
        ("--check --rate user:a", 78, "`=` is missing"),
        ("--check --rate 20", 78, "20msg/s for messages"),
        (
            "explain --connections 2 --connections user:b=none user:a",
            0,
            "connections: --connections 2, the default for each IP address",
        ),
        (
            "explain --rate 9msg/s --rate vhost:v=0 vhost:v",
            0,
            "message rate: --rate vhost:v=0\n  --rate 9msg/s: applies only if no rule matches",
        ),
        (
            "explain --rate user:*=1Mi/s --rate user:a=0 user:a",
            0,
            "byte rate: --rate user:a=0",
        ),
        (
            "explain --connections user:*=3 user:a",
            0,
            "connections: --connections user:*=3",
        ),
    ] {
        let output = program().args(words.split(' ')).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(
            output.status.code() == Some(code) && text.contains(expected),
            "{words}: {text}"
        );
    }
}
