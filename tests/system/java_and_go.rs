//! Refusals and rates with Spring Boot, amqp091-go and Paho Java, beyond what the yardstick compares.

use serde_json::json;

use crate::support::{Driver, Mosquitto, RabbitMq, Release, Sidecar, field};

fn rabbitmq_behind(flags: &[&str]) -> Sidecar {
    let flags = [&["--max-message-size", "1Mi"], flags].concat();
    Sidecar::start(RabbitMq::shared(Release::V4).address, &flags)
}

/// Spring Boot with returns and without confirms, and an empty queue.
fn spring(sidecar: &Sidecar, queue: &str) -> Driver {
    let mut spring = Driver::java("spring_boot");
    spring.ok(json!(["option", "spring.rabbitmq.publisher-returns=true"]));
    let port = sidecar.listen().port();
    spring.ok(json!(["connect", "127.0.0.1", port, null, false]));
    spring.ok(json!(["declare", queue]));
    spring
}

#[test]
fn a_returns_callback_is_called_and_cannot_deliver_the_empty_body() {
    let sidecar = rabbitmq_behind(&[]);
    let mut spring = spring(&sidecar, "returned");
    for header_size in [10, 6_000] {
        spring.ok(json!([
            "send_and_resend",
            "returned",
            2_000_000,
            header_size
        ]));
    }
    sidecar.metric_becomes("sizegate_messages_total", &[("verdict", "denied")], 4.0);
    spring.ok(json!(["send", "returned", "<small>", 100]));
    sidecar.metric_becomes("sizegate_messages_total", &[("verdict", "allowed")], 1.0);
    assert_eq!(spring.ok(json!(["drain", "returned"])), json!([100]));
    sidecar.log_line(|line| field(line, "hint").contains("returned message"));
}

#[test]
fn a_failed_job_keeps_its_stack_trace_if_only_bodies_count() {
    let recover = json!(["recover", "failed", 1_045_000, 5_000]);
    let sidecar = rabbitmq_behind(&["--amqp-size", "message"]);
    let mut client = spring(&sidecar, "failed");
    client.ok(recover.clone());
    let line = sidecar.nth_line("message refused", 1);
    assert!(field(&line, "hint").contains("--amqp-size body"), "{line}");

    let sidecar = rabbitmq_behind(&[]);
    let mut client = spring(&sidecar, "failed");
    client.ok(recover);
    assert_eq!(client.ok(json!(["drain", "failed"])), json!([1_045_000]));
}

/// The messages are small, so that a nack overtakes the broker's confirms of earlier ones.
#[test]
fn go_is_told_no_success_for_a_refused_message() {
    let broker = RabbitMq::shared(Release::V4).address;
    let sidecar = Sidecar::start(broker, &["--max-message-size", "1Ki"]);
    let _queue = spring(&sidecar, "pipelined");
    let mut go = Driver::go("amqp091_go");
    go.connect(sidecar.listen());
    let messages = json!([["<first>", 100], ["<large>", 2_000], ["<last>", 100]]);
    for _ in 0..50 {
        let (confirmed, _) = go.call(json!(["pipeline", "pipelined", messages]));
        assert_eq!(confirmed, json!(["<first>", "<last>"]));
    }
}

#[test]
fn the_message_before_a_closing_refusal_is_confirmed() {
    for mode in ["detach", "close"] {
        let sidecar = rabbitmq_behind(&["--on-oversize", mode]);
        let _queue = spring(&sidecar, "confirmed");
        for _ in 0..10 {
            let mut go = Driver::go("amqp091_go");
            go.connect(sidecar.listen());
            let messages = json!([["<small>", 100], ["<large>", 2_000_000]]);
            let (confirmed, _) = go.call(json!(["pipeline", "confirmed", messages]));
            assert_eq!(confirmed, json!(["<small>"]), "{mode}");
        }
    }
}

#[test]
fn paho_java_5_gets_a_delivery_over_its_own_limit() {
    let mosquitto = Mosquitto::start("");
    let sidecar = Sidecar::start(mosquitto.address, &["--max-message-size", "2000"]);
    let (mut paho, mut sender) = (Driver::java("paho_java_5"), Driver::go("pahogolang_5"));
    paho.ok(json!(["keep_session"]));
    paho.connect(sidecar.listen());
    paho.ok(json!(["subscribe", "backup", 0]));
    sender.connect(mosquitto.address);
    sender.ok(json!(["send", "backup", "<large>", 5_000]));
    assert_eq!(paho.receive(1), ["large"]);
}

#[test]
fn paho_java_5_keeps_sending_after_it_has_repeated_a_refused_message_of_qos_2() {
    let mosquitto = Mosquitto::start("");
    let sidecar = Sidecar::start(mosquitto.address, &["--max-message-size", "2000"]);
    let (mut paho, mut sender) = (Driver::java("paho_java_5"), Driver::go("pahogolang_5"));
    paho.ok(json!(["keep_session"]));
    paho.connect(sidecar.listen());
    paho.ok(json!(["subscribe", "echo", 0]));
    paho.ok(json!(["send_exactly_once"]));
    paho.fails(json!(["send", "echo", "<large>", 5_000]), "151");

    // This delivery shows that the client has reconnected.
    sender.connect(mosquitto.address);
    sender.ok(json!(["send", "echo", "<back>", 100]));
    assert_eq!(paho.receive(1), ["back"]);
    paho.ok(json!(["send", "echo", "<small>", 100]));
    assert_eq!(paho.receive(1), ["small"]);
}

#[test]
fn paho_java_3_delivers_a_backlog_that_overflows_the_read_ahead() {
    // By default, mosquitto 2.1 accepts only 2 MB.
    let mosquitto = Mosquitto::start("max_packet_size 4000000");
    let flags = ["--rate=peer:127.0.0.1=1Mi/s", "--buffer-memory=8Mi"];
    let sidecar = Sidecar::start(mosquitto.address, &flags);
    let mut paho = Driver::java("paho_java");
    paho.ok(json!(["keep_alive", 4]));
    paho.connect(sidecar.listen());
    let messages = vec![json!(["<large>", 3_000_000]); 5];
    let acknowledged = paho.ok(json!(["pipeline", "backlog", messages]));
    assert_eq!(acknowledged, json!(vec!["<large>"; 5]));
    paho.ok(json!(["sync"]));
}
