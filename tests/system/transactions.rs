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
        let seen = Running::client("pika_transaction.py", &arguments, &[]).json();
        assert_eq!(seen, expected, "{release:?}");
    }
}
