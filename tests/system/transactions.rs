//! Transactions and basic.get with pika and RabbitMQ.

use serde_json::json;

use crate::support::{RabbitMq, Release, Running, Sidecar};

#[test]
fn basic_get_skips_refused_messages() {
    let expected = json!({"codes": [null, null, null], "received": [1, 2, 3, 4], "left": 0});
    for release in [Release::V3, Release::V4] {
        let sidecar = Sidecar::start(
            RabbitMq::shared(release).address,
            &["--max-receive-size", "20000"],
        );
        let arguments = [
            &sidecar.listen().to_string(),
            "transactions",
            "[[1, 2], [3, 30000], [4]]",
        ];
        let seen = Running::client("pika_transaction.py", &arguments).json();
        assert_eq!(seen, expected, "{release:?}");
    }
}

#[test]
fn a_consumer_in_a_transaction_gets_the_next_message_or_an_error() {
    let broker = RabbitMq::shared(Release::V4).address;
    let sidecar = Sidecar::start(broker, &["--max-receive-size", "1000"]);
    for (prefetch, expected) in [
        ("1", json!({"code": 406})),
        ("2", json!({"size": 10})),
        ("0", json!({"size": 10})),
    ] {
        let (to, queue) = (sidecar.listen().to_string(), format!("prefetch-{prefetch}"));
        let arguments = [&to, &queue, prefetch];
        let seen = Running::client("pika_transacted_consumer.py", &arguments).json();
        assert_eq!(seen, expected, "{prefetch}");
    }
}
