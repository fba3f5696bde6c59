//! Clients that do not wait for their answers keep their connection, and get their refusals.

use std::net::SocketAddr;

use peers::amqp10::frames::frame;
use serde_json::json;

use crate::support::amqp10::{self, ATTACH, BEGIN, DISPOSITION, FLOW, Frame, Link};
use crate::support::{
    Driver, Mosquitto, OtherBroker, RabbitMq, Release, Running, Sidecar, Valve, amqp10_client,
    field,
};

const LIMIT: [&str; 3] = ["--max-message-size", "10000", "--no-advertise"];

fn rabbitmq(release: Release) -> (SocketAddr, &'static str) {
    let broker = RabbitMq::shared(release);
    broker.declare("impatient");
    match release {
        Release::V3 => (broker.address, "/amq/queue/impatient"),
        Release::V4 => (broker.address, "/queues/impatient"),
    }
}

fn rhea_sends_after_its_close(broker: SocketAddr, address: &str) {
    for closed in ["link", "session"] {
        // If rhea reads the attach before its credit, it opens the link again, and its message is not late.
        let valve = Valve::start(broker);
        if closed == "link" {
            valve.join_answers_to(2);
        }
        let sidecar = Sidecar::start(valve.address, &LIMIT);
        let port = sidecar.listen().port().to_string();
        let rhea = Running::client(
            "rhea_early_close.js",
            &["127.0.0.1", &port, address, closed],
        );
        assert_eq!(
            rhea.json(),
            json!({"accepted": 2_100, "rejected": 1}),
            "{closed}"
        );

        let line = sidecar.nth_line("messages dropped after detach", 1);
        assert_eq!(field(&line, "address"), address);
        sidecar.metric_becomes("sizegate_messages_dropped_after_detach_total", &[], 1.0);
    }
}

fn go_amqp_gives_a_session_up(broker: SocketAddr, address: &str) {
    let valve = Valve::start(broker);
    let sidecar = Sidecar::start(valve.address, &LIMIT);
    let mut go = Driver::go("go_amqp");
    go.connect(sidecar.listen());

    valve.hold_until(BEGIN, 2);
    go.fails(json!(["begin_within", 0.5]), "deadline exceeded");
    valve.await_answer();
    go.ok(json!(["send", address, "<small>", 100]));
    go.fails(json!(["send", address, "<large>", 20_000]), "size exceeded");
    go.ok(json!(["send", address, "<small>", 100]));
}

/// Artemis answers only the second attach, and the other brokers answer both.
fn a_retry_under_one_name_gets_its_credit_back(broker: SocketAddr, address: &'static str) {
    let valve = Valve::start(broker);
    let sidecar = Sidecar::start(valve.address, &LIMIT);
    let mut client = amqp10_client(sidecar.listen(), "impatient");
    let [retried, last] = [0, 1].map(|handle| Link { handle, address });

    valve.hold_until(ATTACH, 3);
    let attach = amqp10::attach_sender;
    client.send(
        [
            attach(retried),
            amqp10::detach(retried),
            attach(retried),
            attach(last),
        ]
        .concat(),
    );
    let name = format!("{address}-{}", last.handle);
    while !Frame::read_until(&mut client, ATTACH).contains(name.as_bytes()) {}

    let large = amqp10::message(20_000);
    client.send(amqp10::delivery(retried, 0, false, &large, 8_192));
    assert!(Frame::read_until(&mut client, DISPOSITION).contains(b"size exceeded"));
    // Only the sender has counted the refused message.
    loop {
        let flow = Frame::read_until(&mut client, FLOW);
        if frame(&flow.bytes).flow().unwrap().delivery_count == Some(1) {
            break;
        }
    }
}

#[test]
fn impatient_clients_work_with_rabbitmq() {
    for (broker, address) in [Release::V3, Release::V4].map(rabbitmq) {
        rhea_sends_after_its_close(broker, address);
        go_amqp_gives_a_session_up(broker, address);
        a_retry_under_one_name_gets_its_credit_back(broker, address);
    }
}

/// Artemis may not answer an attach whose detach follows at once. rhea then waits for ever, also directly.
#[test]
fn impatient_clients_work_with_artemis() {
    let artemis = OtherBroker::artemis("");
    go_amqp_gives_a_session_up(artemis.address, "q");
    a_retry_under_one_name_gets_its_credit_back(artemis.address, "q");
}

#[test]
fn impatient_clients_work_with_broker_j() {
    let broker = OtherBroker::broker_j();
    rhea_sends_after_its_close(broker.address, "q");
    go_amqp_gives_a_session_up(broker.address, "q");
    a_retry_under_one_name_gets_its_credit_back(broker.address, "q");
}

#[test]
fn paho_is_told_no_success_for_a_message_that_it_repeats_after_a_break() {
    for mosquitto in [Mosquitto::start(""), Mosquitto::start_newer("")] {
        let sidecar = Sidecar::start(mosquitto.address, &LIMIT);
        let valve = Valve::start(sidecar.listen());
        valve.break_after(100_000);
        let paho = Running::client(
            "paho_resumes.py",
            &[&valve.address.port().to_string(), "5.0"],
        );
        let results = ["succeeded", "failed", "succeeded"];
        assert_eq!(
            paho.json(),
            json!({"resumed": [false, true], "results": results})
        );
    }
}

/// RabbitMQ knows no PUBREL. MQTT 3 has no refusal, so the large message seems to succeed.
#[test]
fn paho_goes_on_at_rabbitmq_after_a_break_in_a_refused_message_of_qos_2() {
    let port = crate::support::free_port();
    let lines = format!("mqtt.listeners.tcp.1 = 127.0.0.1:{port}\n");
    let _new = RabbitMq::start_with(Release::V4, &["rabbitmq_mqtt"], &lines);
    for broker in [
        RabbitMq::shared(Release::V3).mqtt,
        ([127, 0, 0, 1], port).into(),
    ] {
        crate::support::wait_for("MQTT", || std::net::TcpStream::connect(broker).ok());
        let sidecar = Sidecar::start(broker, &LIMIT);
        let valve = Valve::start(sidecar.listen());
        valve.break_after(100_000);
        let port = valve.address.port().to_string();
        let paho = Running::client("paho_resumes.py", &[&port, "3.1.1"]);
        assert_eq!(
            paho.json(),
            json!({"resumed": [false, true], "results": (["succeeded"; 3])})
        );
    }
}

/// ProtonJ2 does this. RabbitMQ 4 would ignore some of the begins. A busy RabbitMQ 3 omits some answers, also directly.
#[test]
fn sessions_that_follow_each_other_at_once_are_all_answered_by_rabbitmq() {
    let sidecar = Sidecar::start(rabbitmq(Release::V4).0, &LIMIT);
    let mut client = amqp10_client(sidecar.listen(), "impatient");
    client.send([amqp10::end(), amqp10::begin(None)].concat().repeat(20));
    for _ in 0..20 {
        Frame::read_until(&mut client, BEGIN);
    }
}
