//! Following a client: `--debug-for`, and the levels `debug` and `trace`.

use serde_json::Value;

use crate::support::amqp10::{self, Link};
use crate::support::mqtt::{self, DISCONNECT, Version::V5, sized_publish};
use crate::support::{
    Conversation, FakeBroker, PROTOCOLS, Peer, Sidecar, amqp091, field, greeting, message, pass,
    program,
};

/// Stops sizegate, and returns its log.
fn whole_log(conversation: &Conversation) -> Vec<Value> {
    let sidecar = &conversation.sidecar;
    sidecar.metric_becomes("sizegate_connections_active", &[], 0.0);
    sidecar.signal("TERM");
    sidecar.log_to_its_end()
}

/// Some fields of each line that has the first of them.
fn fields(log: &[Value], names: &[&str]) -> Vec<String> {
    let lines = log.iter().filter(|line| line.get(names[0]).is_some());
    lines
        .map(|line| Vec::from_iter(names.iter().map(|name| field(line, name))).join(" "))
        .collect()
}

/// Prepares a client to receive, and returns three messages for it.
fn deliveries(protocol: &str, client: &mut Peer, broker: &mut Peer) -> Vec<u8> {
    match protocol {
        "mqtt" => sized_publish(V5, 0, "in", 50).repeat(3),
        "amqp10" => {
            let link = Link {
                handle: 1,
                address: "in",
            };
            pass(client, broker, &amqp10::attach_receiver(link), "an attach");
            pass(broker, client, &amqp10::attach_sender(link), "its answer");
            pass(client, broker, &amqp10::flow(link, 10), "credit");
            [0, 1, 2]
                .map(|id| amqp10::transfer(link, id, true, &amqp10::message(50)))
                .concat()
        }
        _ => {
            let deliver = |tag: u64| {
                [
                    amqp091::method(1, (60, 60), &[b"\x01c", &tag.to_be_bytes(), b"\0\0\x02in"]),
                    amqp091::frame(
                        2,
                        1,
                        &[&[0, 60, 0, 0][..], &50_u64.to_be_bytes(), &[0, 0]].concat(),
                    ),
                    amqp091::frame(3, 1, &[0; 50]),
                ]
                .concat()
            };
            [1, 2, 3].map(deliver).concat()
        }
    }
}

#[test]
fn the_level_debug_shows_the_life_of_a_connection_but_no_message() {
    let conversation = Conversation::start(&["--log-level=debug", "--limit=client:cam=1Ki"]);
    let (mut client, mut broker) = conversation.client(V5, "cam");
    pass(
        &mut client,
        &mut broker,
        &[&message("mqtt", 0, 10)[..], &DISCONNECT].concat(),
        "a message",
    );
    drop(client);
    broker.expect_eof("the end");
    drop(broker);
    let log = whole_log(&conversation);
    let steps = fields(&log, &["connection", "message", "side", "limit"]);
    let expected = [
        "connection accepted",
        "protocol detected",
        "client identified",
        "dialling broker",
        "broker connected",
        "login accepted  1024",
        "close received client",
        "peer disconnected client",
        "peer disconnected broker",
        "connection closing client",
        "connection closed client",
    ];
    assert_eq!(
        Vec::from_iter(steps.iter().map(|step| step[1..].trim())),
        expected
    );
}

#[test]
fn each_message_has_a_line_in_both_directions_even_without_a_limit() {
    for flag in ["--debug-for=peer:127.0.0.1", "--log-level=trace"] {
        for protocol in PROTOCOLS {
            let conversation = Conversation::start(&[flag]);
            let (mut client, mut broker) = conversation.greeted(protocol);
            let received = deliveries(protocol, &mut client, &mut broker);
            let sent = Vec::from_iter((0..140).flat_map(|id| message(protocol, id, 20)));
            pass(&mut client, &mut broker, &sent, "messages");
            pass(&mut broker, &mut client, &received, "deliveries");
            drop((client, broker));
            let (sent, received) = match protocol {
                "mqtt" => ("28 t", "50 in"),
                "amqp10" => ("20 orders", "50 in"),
                _ => ("20 /t", "50 /in"),
            };
            let expected = [
                vec![format!("{sent} send 0 --max-message-size"); 140],
                vec![format!("{received} receive 0 --max-receive-size"); 3],
            ];
            assert_eq!(
                fields(
                    &whole_log(&conversation),
                    &["size", "address", "direction", "limit", "rule"]
                ),
                expected.concat()
            );
        }
    }
}

#[test]
fn a_line_names_the_topic_behind_an_alias_and_the_metrics_count_as_without_it() {
    let conversation = Conversation::start(&["--debug-for=client:c"]);
    let (mut client, mut broker) = conversation.client_waiting(&mqtt::Connect::new(V5, "c"));
    pass(
        &mut broker,
        &mut client,
        &mqtt::packet(0x20, b"\0\0\x03\x22\0\x09"),
        "a CONNACK that allows aliases",
    );
    for topic in ["site/image", ""] {
        let publish = mqtt::packet(0x30, &[&mqtt::text(topic)[..], b"\x03\x23\0\x01x"].concat());
        pass(&mut client, &mut broker, &publish, "a message");
    }
    assert_eq!(
        field(
            &conversation.sidecar.nth_line("message permitted", 2),
            "address"
        ),
        "site/image"
    );
    // Without a limit, the two packets count as they were sent.
    let sum = "sizegate_message_size_bytes_sum";
    conversation.sidecar.metric_becomes(sum, &[], 19.0 + 9.0);
}

#[test]
fn a_reload_switches_the_lines_of_one_connected_client_on_and_off() {
    for protocol in PROTOCOLS {
        let file = tempfile::NamedTempFile::new().unwrap();
        let conversation = Conversation::start(&[
            "--limits-file",
            file.path().to_str().unwrap(),
            "--mqtt-size=payload",
            "--amqp-size=body",
        ]);
        let (mut client, mut broker) = conversation.greeted(protocol);
        let (mut other, mut others_broker) = conversation.client(V5, "other");
        for (round, text) in (0..).zip([
            "--debug-for client:x",
            "--debug-for client:c\n--debug-for user:alice",
            "# off",
        ]) {
            std::fs::write(&file, text).unwrap();
            conversation.sidecar.signal("HUP");
            conversation
                .sidecar
                .nth_line("limits reloaded", round as usize + 1);
            for id in [2 * round, 2 * round + 1] {
                pass(
                    &mut client,
                    &mut broker,
                    &message(protocol, id, 50 - id as usize),
                    "a message",
                );
            }
            pass(
                &mut other,
                &mut others_broker,
                &message("mqtt", 0, 99),
                "a message",
            );
        }
        drop((client, broker, other, others_broker));
        let mut log = whole_log(&conversation);
        log.retain(|line| field(line, "level") != "INFO");
        assert_eq!(
            fields(&log, &["message", "size"]),
            [
                "following client ",
                "message permitted 48",
                "message permitted 47"
            ]
        );
    }
}

#[test]
fn each_refusal_of_a_followed_client_has_a_line_at_once_and_in_order() {
    let conversation = Conversation::start(&["--debug-for=client:c", "--max-message-size=100"]);
    let (mut client, _broker) = conversation.client(V5, "c");
    client.send(
        [101, 50, 102]
            .map(|size| sized_publish(V5, 0, "t", size))
            .concat(),
    );
    conversation.sidecar.nth_line("message over limit", 1);
    let lines = fields(
        &conversation.sidecar.log_lines(),
        &["size", "level", "verdict"],
    );
    assert_eq!(
        lines,
        ["101 WARN denied", "50 TRACE allowed", "102 TRACE denied"]
    );
}

#[test]
fn a_flood_is_counted_and_displaces_no_other_line() {
    const FLOOD: usize = 100_000;
    let conversation = Conversation::start(&["--debug-for=client:c", "--max-message-size=100"]);
    let (mut client, mut broker) = conversation.client(V5, "c");
    pass(
        &mut client,
        &mut broker,
        &sized_publish(V5, 0, "t", 10).repeat(FLOOD),
        "a flood",
    );
    client.send(sized_publish(V5, 1, "t", 101));
    client.read_packet();
    drop((client, broker));
    let log = whole_log(&conversation);
    let count = |message| {
        log.iter()
            .filter(|line| field(line, "message") == message)
            .count()
    };
    let dropped: usize = fields(&log, &["lines"])
        .iter()
        .map(|lines| lines.parse::<usize>().unwrap())
        .sum();
    assert!(dropped > 0);
    assert_eq!(count("message permitted") + dropped, FLOOD);
    assert_eq!(
        ["message refused", "connection closing", "connection closed"].map(count),
        [1; 3]
    );
}

#[test]
fn a_stall_names_the_side_that_it_waits_for() {
    let conversation = Conversation::start(&["--debug-for=client:c"]);
    let (mut client, mut broker) = conversation.client(V5, "c");
    let message = sized_publish(V5, 0, "t", 40 << 20);
    pass(&mut client, &mut broker, &message[..100], "the head");
    let stalls_for = |side| {
        conversation
            .sidecar
            .log_line(|line| field(line, "waits_for") == side)
    };
    assert_eq!(field(&stalls_for("client"), "direction"), "send");
    std::thread::scope(|scope| {
        scope.spawn(|| client.send(&message[100..]));
        conversation.sidecar.nth_line("stream resumed", 1);
        stalls_for("broker");
        broker.expect(&message[100..], "the rest");
    });
}

#[test]
fn a_stall_names_a_rate_or_a_missing_answer() {
    let conversation = Conversation::start(&[
        "--debug-for=client:c",
        "--rate=1msg/h",
        "--handshake-timeout=10m",
    ]);
    let sidecar = &conversation.sidecar;
    let (mut client, mut broker) = conversation.client_waiting(&mqtt::Connect::new(V5, "c"));
    let message = sized_publish(V5, 0, "t", 10);
    client.send(&message);
    sidecar.log_line(|line| field(line, "waits_for") == "answer");
    broker.send(V5.connack());
    broker.expect(&message, "the first message");
    client.send(&message);
    sidecar.log_line(|line| field(line, "waits_for") == "rate");
}

#[test]
fn a_limit_that_is_advertised_after_the_login_has_a_line() {
    let broker = FakeBroker::start();
    let sidecar = Sidecar::start(
        broker.address,
        &["--log-level=debug", "--max-message-size=1000"],
    );
    let conversation = Conversation { sidecar, broker };
    let mut steps = greeting("amqp10");
    let (_, attach) = steps.pop().unwrap();
    let (_client, mut broker) = conversation.play(&steps);
    broker.as_mut().unwrap().send(attach);
    let line = conversation.sidecar.nth_line("limit advertised", 1);
    assert_eq!(field(&line, "advertised_limit"), "1000");
}

#[test]
#[cfg(target_os = "linux")]
fn suggest_and_its_merge_keep_the_flag() {
    let folder = tempfile::tempdir().unwrap();
    let [first, second] = ["a", "b"].map(|name| {
        let path = folder.path().join(name).display().to_string();
        std::fs::write(
            &path,
            format!("--debug-for client:{name}\n--max-message-size 2Mi\n"),
        )
        .unwrap();
        path
    });
    let conversation = Conversation::start(&["--limits-file", &first]);
    let (mut client, mut broker) = conversation.client(V5, "a");
    pass(
        &mut client,
        &mut broker,
        &message("mqtt", 0, 10),
        "a message",
    );
    let suggest = |words: &[&str]| {
        program()
            .arg("suggest")
            .args(words)
            .output()
            .unwrap()
            .stdout
    };
    std::fs::write(
        &first,
        suggest(&[&conversation.sidecar.listen().to_string()]),
    )
    .unwrap();
    let merged = String::from_utf8(suggest(&["--merge", &first, "--merge", &second])).unwrap();
    assert!(
        merged.contains("--debug-for client:a\n") && merged.contains("--debug-for client:b"),
        "{merged}"
    );
}
