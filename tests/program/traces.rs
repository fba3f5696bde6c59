//! Each loss is in the log and the metrics, and no message is blamed without a cause.

use crate::support::amqp091::*;
use crate::support::{Conversation, LINK, amqp10, field, message, mqtt, pass, wait_for};

#[test]
fn messages_on_a_closed_channel_or_link_are_counted_and_logged_while_their_sender_stays() {
    type Encode = fn(u32, usize) -> Vec<u8>;
    let settled = |id, size| amqp10::transfer(LINK, id, true, &amqp10::message(size));
    let senders: [(_, Encode, _); 3] = [
        (
            "amqp091",
            |id, size| message("amqp091", id, size),
            DROPPED_LINE,
        ),
        (
            "amqp10",
            |id, size| message("amqp10", id, size),
            DROPPED_LINE,
        ),
        ("amqp10", settled, "pre-settled messages not accepted"),
    ];
    for (protocol, message, kind) in senders {
        let conversation = Conversation::start(&["--max-message-size=100", "--on-oversize=detach"]);
        let (mut client, _broker) = conversation.greeted(protocol);
        client.send(message(0, 200));
        for id in 1..=300 {
            client.send(message(id, 50));
            if id % 150 == 0 {
                conversation.sidecar.metric_becomes(DROPPED, &[], id.into());
            }
        }
        wait_for("all 300 are logged", || {
            let lines = conversation.sidecar.log_lines().into_iter();
            let lines = lines.filter(|line| field(line, "message") == kind);
            let logged: u64 = lines.filter_map(|line| line["messages"].as_u64()).sum();
            (logged == 300).then_some(())
        });
    }
}

#[test]
fn a_message_after_the_senders_own_close_is_logged_with_its_address_and_its_cause() {
    for close in [amqp10::detach(LINK), amqp10::end()] {
        let conversation = Conversation::start(&["--max-message-size=100"]);
        let (mut client, mut broker) = conversation.greeted("amqp10");
        pass(&mut client, &mut broker, &close, "the close");
        client.send([message("amqp10", 0, 50), amqp10::EMPTY.to_vec()].concat());
        broker.expect(amqp10::EMPTY, "only the frame behind the message");

        let line = conversation.sidecar.nth_line(DROPPED_LINE, 1);
        assert_eq!(field(&line, "address"), LINK.address);
        assert!(
            field(&line, "hint").starts_with("the client has closed"),
            "{line}"
        );
        conversation.sidecar.metric_becomes(DROPPED, &[], 1.0);
    }
}

#[test]
fn a_publish_that_has_begun_when_a_delivery_closes_its_channel_is_counted() {
    let conversation = Conversation::start(&[
        "--max-message-size=100",
        "--max-receive-size=100",
        "--on-oversize=detach",
    ]);
    let (mut client, mut broker) = conversation.greeted("amqp091");
    let result = Message::on(1, 10);
    client.send([heartbeat(), result.publish()].concat());
    broker.expect(heartbeat(), "what has come with the method");
    broker.send(delivered(101, "c", 1));
    Frame::expect(&mut broker, CHANNEL_CLOSE);
    client.send(result.content());
    assert_eq!(
        conversation.sidecar.nth_line(DROPPED_LINE, 1)["messages"],
        1
    );
    conversation.sidecar.metric_becomes(DROPPED, &[], 1.0);
}

#[test]
fn each_worker_whose_channel_is_closed_within_one_segment_is_logged() {
    let conversation = Conversation::start(&["--max-message-size=100"]);
    let (mut client, mut broker) = conversation.greeted("amqp091");
    let results = [2, 3, 4].map(|channel| {
        let requests = [
            channel_open(channel),
            confirm_select(channel, true),
            qos(channel, 1),
            consume(channel, "c", false, true),
        ];
        pass(&mut client, &mut broker, &requests.concat(), "a consumer");
        let job = [
            channel_open_ok(channel),
            Message::on(channel, 10).delivered("c", 1),
        ];
        pass(&mut broker, &mut client, &job.concat(), "its job");
        [
            Message::on(channel, 101).published(),
            ack_on(channel, 1, false),
        ]
        .concat()
    });
    client.send(results.concat());
    let line = conversation.sidecar.nth_line("worker's channel closed", 3);
    let hint = field(&line, "hint");
    assert!(hint.contains("keeps this worker's job"), "{line}");
}

#[test]
fn only_an_unexplained_reset_in_mqtt_is_blamed_on_a_whole_message() {
    let small = message("mqtt", 1, 50);
    for (protocol, afterwards, warnings) in [
        ("mqtt", &[][..], 1),
        ("mqtt", &small, 1),
        ("mqtt", &mqtt::PINGREQ, 1),
        ("mqtt", &mqtt::DISCONNECT, 0),
        ("mqtt", &[0xFF; 6], 0),
        ("mqtt", &[0x00, 0], 0),
        ("mqtt", &[0xC7, 0], 0),
        ("amqp091", &[], 0),
        ("amqp10", &[], 0),
    ] {
        let conversation = Conversation::start(&["--max-message-size=1Mi", "--dry-run"]);
        let bytes = [&message(protocol, 0, 20_000), afterwards].concat();
        for closed in 1..=3 {
            let (mut client, mut broker) = conversation.greeted(protocol);
            pass(&mut client, &mut broker, &bytes, "the message");
            broker.reset();
            client.read_to_the_end();
            drop(client);
            conversation.sidecar.nth_line("connection closed", closed);
        }
        let lines = conversation.sidecar.log_lines().into_iter();
        let cuts = lines.filter(|line| field(line, "message") == "broker cut permitted message");
        assert_eq!(cuts.count(), warnings, "{protocol}, {afterwards:?}");
    }
}

const DROPPED: &str = "sizegate_messages_dropped_after_detach_total";
const DROPPED_LINE: &str = "messages dropped after detach";
const CHANNEL_CLOSE: (u16, u16) = (20, 40);
