//! Transactions and basic.get with pika and RabbitMQ.

use serde_json::{Value, json};

use crate::support::{RabbitMq, Release, Running, Sidecar};

#[test]
fn a_transaction_with_a_refused_message_is_rolled_back() {
    let expected = json!({"codes": [null, 406, null], "received": [1, 2, 4], "left": 0});
    play("--max-message-size", &expected);
}

#[test]
fn basic_get_skips_refused_messages() {
    let expected = json!({"codes": [null, null, null], "received": [1, 2, 3, 4], "left": 0});
    play("--max-receive-size", &expected);
}

fn play(flag: &str, expected: &Value) {
    for release in [Release::V3, Release::V4] {
        let sidecar = Sidecar::start(RabbitMq::shared(release).address, &[flag, "20000"]);
        let (to, queue) = (sidecar.listen().to_string(), format!("transactions{flag}"));
        let arguments = [&to, &queue, "[[1, 2], [3, 30000], [4]]"];
        let seen = Running::client("pika_transaction.py", &arguments, &[]).json();
        assert_eq!(seen, *expected, "{release:?}");
    }
}
