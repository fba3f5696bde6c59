//! `--on-excess refuse`. A period of an hour leaves a client exactly its burst.

use std::fs;
use std::path::Path;

use crate::quotas::{counts, with_file};
use crate::refusals::records;
use crate::snapshot::{printed, run};
use crate::support::mqtt::{Connect, PINGREQ, PUBACK, Version, ack, publish};
use crate::support::{Conversation, PROTOCOLS, Peer, amqp10, amqp091, field, message, pass};

/// Reads the answer to a refused message, and checks that it has this text.
fn expect_refusal(protocol: &str, client: &mut Peer, text: &str) {
    let answer = match protocol {
        "mqtt" => client.read_packet(),
        "amqp10" => {
            let answer = amqp10::Frame::read_until(client, amqp10::DISPOSITION);
            assert!(answer.contains(b"amqp:resource-limit-exceeded"));
            return assert!(answer.contains(text.as_bytes()), "{answer:?}");
        }
        // A nack has no text.
        _ => return drop(amqp091::Frame::expect(client, (60, 120))),
    };
    let answer = String::from_utf8_lossy(&answer);
    assert!(answer.contains(text), "{protocol}: {answer}");
}

/// Reads a message of one frame. After a refusal, AMQP 1.0 has other delivery-ids on the broker's side.
fn expect_message(protocol: &str, broker: &mut Peer, size: usize) {
    match protocol {
        "amqp10" => assert!(
            amqp10::Frame::read(broker)
                .bytes
                .ends_with(&amqp10::message(size))
        ),
        _ => broker.expect(message(protocol, 0, size), protocol),
    }
}

/// Opens channel 2, which has no confirms.
fn open_plain_channel(client: &mut Peer, broker: &mut Peer) {
    pass(client, broker, &amqp091::channel_open(2), "open");
    pass(broker, client, &amqp091::channel_open_ok(2), "open-ok");
}

/// Passes a message. An MQTT broker acknowledges it, because sizegate's answers keep their order.
fn pass_message(protocol: &str, client: &mut Peer, broker: &mut Peer, bytes: &[u8]) {
    pass(client, broker, bytes, "a message within the rate");
    if protocol == "mqtt" {
        pass(broker, client, &ack(PUBACK, 7), "PUBACK");
    }
}

#[test]
fn a_message_beyond_the_rate_is_refused_and_is_no_oversized_message() {
    for protocol in PROTOCOLS {
        let (node, reload) = with_file("--rate 2msg/1h\n--on-excess refuse", &[]);
        let (mut client, mut broker) = node.greeted(protocol);
        for id in 0..2 {
            pass_message(
                protocol,
                &mut client,
                &mut broker,
                &message(protocol, id, 100),
            );
        }
        for id in 2..7 {
            client.send(message(protocol, id, 20_000 + id as usize));
            let text = "Rate exceeded: limit 2msg/1h, set by --rate 2msg/1h";
            expect_refusal(protocol, &mut client, text);
        }

        counts(&node, "refused", 5);
        let line = node.sidecar.nth_line("message refused", 1);
        assert_eq!(field(&line, "reason"), "rate");
        assert!(line.get("size").is_none() && line.get("limit").is_none());
        let refused = records(&node, "");
        let messages = refused.iter().map(|it| it["messages"].as_u64().unwrap());
        assert_eq!(messages.sum::<u64>(), 5, "{refused:?}");
        assert!(refused.iter().all(|it| it["rule"] == "--rate 2msg/1h"));

        let metrics = node.sidecar.metrics();
        let sums = ["messages", "messages_denied", "rule_oversize"]
            .map(|name| metrics.value(&format!("sizegate_{name}_total"), &[]));
        assert_eq!(sums, [2.0, 0.0, 0.0], "{protocol}");

        reload(&node, "");
        client.send(message(protocol, 7, 100));
        expect_message(protocol, &mut broker, 100);
    }
}

#[test]
fn a_refused_message_does_not_count_against_a_byte_rate() {
    for protocol in PROTOCOLS {
        let node = Conversation::start(&["--rate=100k/1h", "--on-excess=peer:127.0.0.1=refuse"]);
        let (mut client, mut broker) = node.greeted(protocol);
        pass_message(
            protocol,
            &mut client,
            &mut broker,
            &message(protocol, 0, 60_000),
        );
        for (id, size, text) in [(1, 60_000, "exceeded: limit"), (2, 150_000, "the burst")] {
            client.send(message(protocol, id, size));
            expect_refusal(protocol, &mut client, text);
        }

        client.send(message(protocol, 3, 10_000));
        expect_message(protocol, &mut broker, 10_000);
    }
}

#[test]
fn an_oversized_message_is_refused_for_its_size_and_uses_no_allowance() {
    for protocol in PROTOCOLS {
        let flags = [
            "--rate=1msg/1h",
            "--on-excess=refuse",
            "--max-message-size=1Ki",
        ];
        let node = Conversation::start(&flags);
        let (mut client, mut broker) = node.greeted(protocol);
        for (id, size) in [(0, 2_000), (1, 100), (2, 2_000)] {
            client.send(message(protocol, id, size));
        }
        expect_message(protocol, &mut broker, 100);
        node.sidecar
            .metric_becomes("sizegate_messages_denied_total", &[], 2.0);
        counts(&node, "refused", 0);
    }
}

#[test]
fn a_flood_is_counted_together_and_nothing_waits() {
    let node = Conversation::start(&["--rate=client:*=3msg/1h", "--on-excess=client:a=refuse"]);
    let reading = |number: usize| {
        let topic = ["x", "y"][number % 2];
        publish(Version::V311, 0, 0, topic, number.to_string().as_bytes())
    };
    let readings = |count| Vec::from_iter((0..count).flat_map(reading));
    let (mut client, mut broker) = node.client(Version::V311, "a");
    client.send([&readings(30_000)[..], &PINGREQ].concat());
    client.end();
    broker.expect([&readings(3)[..], &PINGREQ].concat(), "the burst");
    broker.expect_eof("no backlog");
    counts(&node, "refused", 29_997);

    let refused = records(&node, "");
    let messages = refused.iter().map(|it| it["messages"].as_u64().unwrap());
    assert_eq!(messages.sum::<u64>(), 29_997);

    // It has no debt, and a client without that rule is still delayed.
    node.client(Version::V311, "a");
    let (mut other, _broker) = node.client(Version::V311, "b");
    other.send(readings(4));
    counts(&node, "delayed", 1);
}

#[test]
fn a_dry_run_forwards_the_messages_and_reports_those_that_it_would_refuse() {
    for (protocol, rate) in PROTOCOLS
        .into_iter()
        .flat_map(|it| [(it, "2msg"), (it, "50k")])
    {
        let rate = format!("--rate={rate}/1h");
        let node = Conversation::start(&[&rate, "--on-excess=refuse", "--dry-run"]);
        let (mut client, mut broker) = node.greeted(protocol);
        for id in 0..5 {
            pass(
                &mut client,
                &mut broker,
                &message(protocol, id, 20_000),
                protocol,
            );
        }

        counts(&node, "would-refuse", 3);
        let allowed = [("direction", "send"), ("verdict", "allowed")];
        node.sidecar
            .metric_becomes("sizegate_messages_total", &allowed, 5.0);
        let line = node.sidecar.nth_line("message would be refused", 1);
        assert_eq!(field(&line, "reason"), "rate");
    }
}

#[test]
fn a_returned_message_has_the_text_and_is_not_forwarded_without_its_body() {
    let (node, reload) = with_file("--rate 1msg/1h\n--on-excess refuse", &[]);
    let (mut client, mut broker) = node.greeted("amqp091");
    open_plain_channel(&mut client, &mut broker);
    let message = amqp091::Message::on(2, 10).mandatory();
    pass(&mut client, &mut broker, &message.published(), "the burst");
    client.send(message.published());
    let text = "Rate exceeded: limit 1msg/1h, set by --rate 1msg/1h";
    let marked = [b"\x20\0".to_vec(), amqp091::long(&amqp091::mark(10))].concat();
    client.expect(message.returned(text, &marked), "the return");

    reload(&node, "--rate 9msg/1h\n--on-excess refuse");
    let empty = amqp091::Message::on(2, 0);
    client.send([empty.publish(), empty.header_with(&marked)].concat());
    pass(
        &mut client,
        &mut broker,
        &message.published(),
        "only a whole message",
    );
    let labels = [("event", "refused"), ("rule", "--rate 9msg/1h")];
    node.sidecar
        .metric_becomes("sizegate_throttled_total", &labels, 1.0);
}

#[test]
fn a_worker_is_delayed_after_one_refusal_also_on_another_channel() {
    let node = Conversation::start(&["--rate=1msg/1h", "--on-excess=refuse"]);
    let (mut client, mut broker) = node.greeted("amqp091");
    open_plain_channel(&mut client, &mut broker);
    pass(&mut client, &mut broker, &amqp091::get(2, false), "get");
    pass(
        &mut broker,
        &mut client,
        &amqp091::Message::on(2, 10).got(1),
        "a job",
    );

    let result = amqp091::published(10);
    pass(&mut client, &mut broker, &result, "the burst");
    client.send(&result);
    counts(&node, "refused", 1);
    client.send(result.repeat(2));
    counts(&node, "delayed", 1);
}

/// A close would cost the messages in flight, and a client may resend the same batch after each reconnect.
#[test]
fn a_rate_closes_no_mqtt_connection() {
    let flags = [
        "--rate=1msg/1h",
        "--on-excess=refuse",
        "--on-oversize=close",
    ];
    let node = Conversation::start(&flags);
    let (mut client, mut broker) = node.greeted("mqtt");
    let reading = message("mqtt", 0, 100);
    pass_message("mqtt", &mut client, &mut broker, &reading);
    client.send(&reading);
    expect_refusal("mqtt", &mut client, "Rate exceeded");
    pass(&mut client, &mut broker, &PINGREQ, "a later packet");
}

/// A resend that will soon pass is no loop, and the channel has to stay open for it.
#[test]
fn only_a_rate_that_stays_exhausted_ends_a_loop_of_resends() {
    let (published, selected) = (amqp091::published(10), amqp091::confirm_select_ok(1));
    for (rate, is_closed) in [("1msg/1h", true), ("1msg/9s", false)] {
        let node = Conversation::start(&["--rate", rate, "--on-excess=refuse"]);
        let (mut client, mut broker) = node.greeted("amqp091");
        pass(
            &mut client,
            &mut broker,
            &amqp091::confirm_select(1, false),
            "select",
        );
        pass(&mut broker, &mut client, &selected, "select-ok");
        pass(&mut client, &mut broker, &published, "the burst");
        pass(
            &mut broker,
            &mut client,
            &amqp091::ack(1, false),
            "its confirm",
        );

        for number in 2..12 {
            client.send(&published);
            client.expect(amqp091::nack(1, number, false), rate);
        }
        client.send(&published);
        if is_closed {
            amqp091::Frame::expect(&mut broker, (20, 40));
        } else {
            client.expect(amqp091::nack(1, 12, false), rate);
        }
    }
}

#[test]
fn the_hint_of_a_long_backlog_names_the_mode_that_then_drops_it() {
    let (node, reload) = with_file("--rate client:a=1msg/10s", &[]);
    let reading = publish(Version::V311, 0, 0, "t", b"21.5");
    let (mut client, mut broker) = node.client_with(&Connect {
        user: Some("fleet"),
        ..Connect::new(Version::V311, "a")
    });
    client.send(reading.repeat(10));
    broker.expect(&reading, "the burst");
    assert!(
        node.sidecar
            .nth_line("client delayed", 1)
            .get("hint")
            .is_none()
    );

    client.send(reading.repeat(100));
    let hint = field(&node.sidecar.nth_line("client delayed", 2), "hint");
    assert!(hint.ends_with("--on-excess client:a=refuse"), "{hint}");

    reload(
        &node,
        "--rate client:a=1msg/10s\n--on-excess client:a=refuse",
    );
    broker.expect(&reading, "the burst of the new mode");
    pass(&mut client, &mut broker, &PINGREQ, "a ping, and no backlog");
}

#[test]
fn explain_shows_the_mode_and_a_wrong_one_is_an_error() {
    let here = Path::new(".");
    let rules = [
        "explain",
        "--rate=5msg/s",
        "--on-excess=Refuse",
        "--on-excess=user:b=delay",
    ];
    for (who, expected) in [
        ("user:a", "over the rate: refuse, set by --on-excess refuse"),
        (
            "user:b",
            "over the rate: delay, set by --on-excess user:b=delay",
        ),
    ] {
        let text = printed(here, &[&rules[..], &[who]].concat());
        assert!(text.contains(expected), "{text}");
    }
    for value in ["drop", "user:a", "address:a=refuse"] {
        let output = run(here, &["explain", "--on-excess", value, "user:a"]);
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(error.contains("client:meter7=refuse"), "{error}");
    }
}

#[test]
fn plan_does_not_take_delayed_traffic_for_the_demand_and_allows_a_takeover() {
    let folder = tempfile::tempdir().unwrap();
    let (node, _reload) = with_file("--rate client:export=20msg/s", &[]);
    let _replaced = node.client(Version::V311, "export");
    let (mut client, mut broker) = node.client(Version::V311, "export");
    let reading = publish(Version::V311, 0, 0, "t", &[0; 100]);
    pass(&mut client, &mut broker, &reading.repeat(25), "a batch");
    node.sidecar.nth_line("client delayed", 1);

    let plan = |limits: &str| {
        fs::write(folder.path().join("new"), limits).unwrap();
        let listen = node.sidecar.listen().to_string();
        String::from_utf8(run(folder.path(), &["plan", "new", &listen]).stdout).unwrap()
    };
    let text = plan("--rate client:export=1Mi/s\n--on-excess refuse");
    assert!(text.contains("may hide a burst"), "{text}");
    let text = plan("--connections client:*=1");
    assert!(text.contains("would still pass"), "{text}");
}

#[test]
fn plan_names_the_clients_that_have_exceeded_a_new_rate() {
    let folder = tempfile::tempdir().unwrap();
    let (node, _reload) = with_file("--rate client:*=1000msg/s", &[]);
    let reading = publish(Version::V311, 0, 0, "t", &[0; 100]);
    for (id, count) in [("sensor1", 40), ("sensor2", 1), ("other", 40)] {
        let (mut client, mut broker) = node.client(Version::V311, id);
        pass(&mut client, &mut broker, &reading.repeat(count), id);
    }
    node.sidecar
        .metric_becomes("sizegate_messages_total", &[], 81.0);

    for (limits, expected) in [
        (
            "--rate client:sens*=1msg/1m",
            "1msg/1m is exceeded by sensor1 (",
        ),
        (
            "--rate client:sens*=1k/1h",
            "1k/1h is exceeded by sensor1 (4",
        ),
        ("--rate client:sens*=50msg/s", "would still pass"),
        (
            "--rate client:*=1000msg/s\n--on-excess refuse",
            "would still pass",
        ),
    ] {
        fs::write(folder.path().join("new"), limits).unwrap();
        let output = run(
            folder.path(),
            &["plan", "new", &node.sidecar.listen().to_string()],
        );
        let text = String::from_utf8_lossy(&output.stdout);
        assert_eq!(
            output.status.success(),
            expected.ends_with("pass"),
            "{text}"
        );
        assert!(
            text.contains(expected) && !text.contains("sensor2"),
            "{text}"
        );
    }
}
