//! An AMQP 1.0 consumer that polls with `drain` gets the message behind a refused one.

use std::net::SocketAddr;

use serde_json::json;

use crate::support::{Driver, OtherBroker, RabbitMq, Release, Sidecar};

/// The message has to arrive within this many `polls`.
fn poll_behind_refusals(broker: SocketAddr, address: &str, polls: usize) {
    let sidecar = Sidecar::start(broker, &["--max-receive-size", "10000"]);
    let (mut sender, mut jms) = (Driver::java("qpid_jms"), Driver::java("qpid_jms"));
    sender.connect(broker);
    jms.ok(json!(["option", "%s?jms.prefetchPolicy.all=0"]));

    for mut consumer in [jms, Driver::interpreted("rhea", &json!({}))] {
        consumer.connect(sidecar.listen());
        for refused in 1..=3 {
            for _ in 0..refused {
                sender.ok(json!(["send", address, "<large>", 20_000]));
            }
            sender.ok(json!(["send", address, "<small>", 100]));
            let has_got = (0..polls).any(|_| consumer.ok(json!(["drain", address])) == 1);
            assert!(has_got, "{consumer:?} behind {refused}");
        }

        sender.ok(json!(["send", address, "<large>", 20_000]));
        assert_eq!(consumer.ok(json!(["drain", address])), 0, "{consumer:?}");
        consumer.ok(json!(["close"]));
    }
}

#[test]
fn a_drain_at_rabbitmq_survives_refusals() {
    let broker = RabbitMq::shared(Release::V4);
    broker.declare("polls");
    poll_behind_refusals(broker.address, "/queues/polls", 1);
}

/// Artemis works a drain off later. If a renewal overtakes that, it returns the new credit without sending the next
/// message, which waits for further credit or the end of the link. That can happen once for each refusal.
#[test]
fn a_drain_at_artemis_survives_refusals() {
    let artemis = OtherBroker::artemis("");
    poll_behind_refusals(artemis.address, "polls", 4);
}
