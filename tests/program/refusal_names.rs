//! A refusal names its message by the ids of its application, and its team by the vhost.

use serde_json::Value;

use crate::support::amqp091::{self, Message, short};
use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{Conversation, LINK, Peer, amqp10, field, greeting, message, program};

const LIMIT: &str = "--max-message-size=2000";
const DENIED: &str = "sizegate_messages_denied_total";
const NULL: &[u8] = b"\x40";

/// A message of AMQP 0-9-1 with these ids, behind a content type, headers and a delivery mode.
fn amqp091_message(size: usize, message_id: &str, correlation_id: &str) -> Vec<u8> {
    let properties = [
        &b"\xB4\x80"[..],
        &short("text/plain"),
        &amqp091::long(b"\x01kt\x01"),
        b"\x02",
        &short(correlation_id),
        &short(message_id),
    ];
    let message = Message::on(1, size);
    let header = message.header_with(&properties.concat());
    [message.publish(), header, message.body_in(4_000)].concat()
}

/// Sends an oversized message of AMQP 0-9-1 with each of these ids.
pub fn refuse(conversation: &Conversation, ids: &[String]) {
    // Messages of one size, or 100 refusals in a row, would look like a loop, which closes the channel.
    for batch in ids.chunks(90) {
        let (mut client, _broker) = conversation.greeted("amqp091");
        for (tag, id) in (1..).zip(batch) {
            client.send(amqp091_message(3_000 + tag, id, ""));
            client.expect(amqp091::nack(1, tag as u64, false), "a nack");
        }
    }
}

/// A message of AMQP 1.0 with these encoded ids, in frames of this size.
fn amqp10_message(number: u32, size: usize, ids: [&[u8]; 2], frame_size: u32) -> Vec<u8> {
    let fields = [ids[0], NULL, NULL, NULL, NULL, ids[1]].map(<[u8]>::to_vec);
    let payload = [
        amqp10::described(0x73, &fields),
        amqp10::data(&vec![0; size]),
    ]
    .concat();
    amqp10::delivery(LINK, number, false, &payload, frame_size)
}

fn ids(line: &Value) -> [Option<&str>; 2] {
    ["message_id", "correlation_id"].map(|name| line[name].as_str())
}

#[test]
fn the_line_of_an_amqp_091_message_has_its_ids() {
    for (flag, text) in [
        ("--on-oversize=reject", "message refused"),
        ("--on-oversize=close", "message refused"),
        ("--dry-run", "message would be refused"),
    ] {
        let conversation = Conversation::start(&[LIMIT, flag]);
        let (mut client, _broker) = conversation.greeted("amqp091");
        client.send(amqp091_message(3_000, "order-4711", "task\u{202E}\n"));
        let line = conversation.sidecar.nth_line(text, 1);
        assert_eq!(line["message_id"], "order-4711", "{flag}");
        assert!(
            field(&line, "correlation_id").starts_with("task<U+202E>"),
            "{line}"
        );
    }
}

#[test]
fn the_line_of_an_amqp_10_message_has_its_ids_in_each_type() {
    let long = [&b"\xB1\0\0\x02\x58"[..], &[b'x'; 600]].concat();
    let uuid = [&[0x98][..], &Vec::from_iter(0..16)].concat();
    for frame_size in [512, 8_192] {
        let conversation = Conversation::start(&[LIMIT]);
        let (mut client, _broker) = conversation.greeted("amqp10");
        let mut number = 0;
        let mut refuse = |encoded| {
            client.send(amqp10_message(number, 3_000, encoded, frame_size));
            number += 1;
            conversation
                .sidecar
                .nth_line("message refused", number as usize)
        };

        assert_eq!(ids(&refuse([NULL, NULL])), [None, None]);
        let line = refuse([b"\xA1\x0Aorder-4711", b"\x53\x07"]);
        assert_eq!(ids(&line), [Some("order-4711"), Some("7")]);
        let line = refuse([&uuid, b"\xA0\x02\xFF\x01"]);
        let canonical = "00010203-0405-0607-0809-0a0b0c0d0e0f";
        assert_eq!(ids(&line), [Some(canonical), Some("ff01")]);
        let id = field(&refuse([NULL, &long]), "correlation_id");
        assert!(
            id.starts_with("xxx") && id.contains('…') && id.len() < 300,
            "{id}"
        );
    }
}

#[test]
fn a_batch_has_a_line_for_each_id_but_a_flood_and_a_repeated_message_share_one() {
    let mut conversation = Conversation::start(&[LIMIT]);
    let numbers = [0, 0, 0].into_iter().chain(1..1_240);
    refuse(
        &conversation,
        &Vec::from_iter(numbers.map(|it| format!("order-{it}"))),
    );
    conversation.sidecar.metric_becomes(DENIED, &[], 1_242.0);
    conversation.sidecar.signal("TERM");
    conversation.sidecar.wait();

    let mut lines = conversation.sidecar.log_to_its_end();
    lines.retain(|line| line["message"] == "message refused");
    let (summary, own) = lines.split_last().unwrap();
    let logged = Vec::from_iter(own.iter().map(|line| field(line, "message_id")));
    assert_eq!(
        logged,
        Vec::from_iter((0..1_200).map(|it| format!("order-{it}")))
    );
    assert_eq!(summary["messages"], 42);
}

#[test]
#[cfg(target_os = "linux")]
fn top_shows_each_id_with_its_own_size_also_in_a_snapshot() {
    let conversation = Conversation::start(&[LIMIT]);
    let sidecar = &conversation.sidecar;
    let (mut client, _broker) = conversation.greeted("amqp091");
    client.send(amqp091_message(2_048, "order-4711", "task-1"));
    client.send(amqp091_message(3_000, "order-4712", "task-2"));
    sidecar.nth_line("message refused", 2);

    let snapshot = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&snapshot, crate::verify::printed(sidecar, &["snapshot"])).unwrap();
    let from = format!("--from={}", snapshot.path().display());
    for source in [sidecar.listen().to_string(), from] {
        let ids_under = |filter| {
            let words = ["top", "--once", "--filter", filter, &source];
            let output = program().args(words).output().unwrap();
            let text = String::from_utf8(output.stdout).unwrap();
            let rows = text.lines().filter(|line| line.contains("task-"));
            let rows = rows.filter(|line| !line.starts_with("Nothing matches"));
            let is_own = |word: &&str| {
                ["order-", "task-"].iter().any(|id| word.starts_with(id))
                    || ["2Ki", "3Ki"].contains(word)
            };
            Vec::from_iter(rows.flat_map(str::split_whitespace).filter(is_own)).join(" ")
        };
        let [first, second] = ["2Ki order-4711 task-1", "3Ki order-4712 task-2"];
        assert_eq!(ids_under("alice"), format!("{second} {first}"), "{source}");
        assert_eq!(ids_under("TASK-1 alice"), first, "{source}");
        assert_eq!(ids_under("task-3"), "", "{source}");
    }

    let edited = std::fs::read_to_string(&snapshot)
        .unwrap()
        .replace("task-2", &"x".repeat(100_000));
    std::fs::write(&snapshot, edited).unwrap();
    let output = program()
        .args(["top", "--once", "--from"])
        .arg(snapshot.path())
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.contains("xxx") && text.len() < 20_000);
}

/// An AMQP 1.0 client of this vhost, after these first steps of its greeting, with a broker of this product.
fn amqp10_client(
    conversation: &Conversation,
    vhost: &str,
    product: &str,
    steps: usize,
) -> (Peer, Option<Peer>) {
    let mut all = greeting("amqp10");
    all[2].1 = amqp10::open_at("c", &format!("vhost:{vhost}"));
    all[3].1 = amqp10::open_of(product);
    conversation.play(&all[..steps])
}

fn login(user: &str) -> Connect<'_> {
    Connect {
        user: Some(user),
        password: Some("secret"),
        ..Connect::new(Version::V311, user)
    }
}

fn send_by_mqtt(conversation: &Conversation, user: &str) -> (Peer, Peer) {
    let (mut client, broker) = conversation.client_with(&login(user));
    client.send(sized_publish(Version::V311, 0, "t", 3_000));
    (client, broker)
}

#[test]
fn a_refusal_before_the_connack_counts_under_its_vhost_only_if_the_broker_accepts_it() {
    let conversation = Conversation::start(&[LIMIT, "--mqtt-vhost=username"]);
    let sidecar = &conversation.sidecar;
    let mut lines = 0;
    let mut send_early = |user| {
        let (mut client, broker) = conversation.client_waiting(&login(user));
        client.send(sized_publish(Version::V311, 0, user, 3_000));
        lines += 1;
        sidecar.nth_line("message refused", lines);
        (client, broker)
    };

    let (_client, mut broker) = send_early("iot:meter");
    broker.send(Version::V311.connack());
    sidecar.metric_becomes(DENIED, &[("vhost", "iot")], 1.0);

    let (mut client, mut broker) = send_early("invented:refused");
    let not_authorized = b"\x20\x02\x00\x05";
    broker.send(not_authorized);
    client.expect(not_authorized, "CONNACK");
    drop((client, broker));
    sidecar.metric_becomes(DENIED, &[("vhost", "other")], 1.0);
    drop(send_early("invented:unanswered"));
    sidecar.metric_becomes(DENIED, &[("vhost", "other")], 2.0);

    // The screens list each refusal once, and only the accepted one under a user.
    #[cfg(target_os = "linux")]
    {
        let report: Value =
            serde_json::from_str(&crate::verify::printed(sidecar, &["top", "--json"])).unwrap();
        let listed = report["oversized"].as_array().unwrap();
        let users = Vec::from_iter(listed.iter().map(|it| it["user"].as_str()));
        assert_eq!(users, [None, None, Some("meter")]);
    }
}

#[test]
fn a_refusal_counts_under_a_vhost_that_the_broker_has_also_after_a_reload() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let flag = format!("--limits-file={}", file.path().display());
    let conversation = Conversation::start(&[LIMIT, &flag]);
    let expect = |vhost, count| {
        let labels = [("vhost", vhost)];
        conversation.sidecar.metric_becomes(DENIED, &labels, count);
    };

    // Only RabbitMQ looks up the vhost that these clients name.
    let _unknown = send_by_mqtt(&conversation, "invented:meter");
    expect("other", 1.0);
    let (mut client, _artemis) =
        amqp10_client(&conversation, "invented", "apache-activemq-artemis", 8);
    client.send(message("amqp10", 0, 3_000));
    expect("other", 2.0);

    // RabbitMQ may still refuse the vhost after its open.
    let (mut client, _rabbitmq) = amqp10_client(&conversation, "invented", "RabbitMQ", 5);
    client.send([amqp10::attach_sender(LINK), message("amqp10", 0, 3_000)].concat());
    expect("other", 3.0);

    let (mut client, _rabbitmq) = amqp10_client(&conversation, "shop", "RabbitMQ", 8);
    client.send(message("amqp10", 0, 3_000));
    expect("shop", 1.0);
    let _device = send_by_mqtt(&conversation, "invented:lamp");
    expect("other", 4.0);
    let (mut client, _broker) = conversation.greeted("amqp091");
    client.send(message("amqp091", 0, 3_000));
    expect("prod", 1.0);

    // A vhost that an AMQP client has opened counts in MQTT too, even if nothing has been refused there.
    let _opened = amqp10_client(&conversation, "depot", "RabbitMQ", 8);
    let _meter = send_by_mqtt(&conversation, "depot:meter");
    expect("depot", 1.0);

    std::fs::write(&file, "--limit vhost:media=1Mi").unwrap();
    conversation.sidecar.signal("HUP");
    expect("media", 0.0);
    expect("shop", 1.0);
    assert!(!conversation.sidecar.get("/metrics").1.contains("invented"));
}
