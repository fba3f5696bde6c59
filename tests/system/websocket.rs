//! Client libraries that use WebSocket.

use serde_json::json;

use crate::support::{Mosquitto, RabbitMq, Release, Running, Sidecar};

const WEBSOCKET: [&str; 2] = ["--listen", "ws://127.0.0.1:0"];

#[test]
fn libraries_use_websocket_with_brokers_that_have_only_tcp() {
    let mosquitto = Mosquitto::start("");
    let brokers = [
        ("mqttjs_client.js", mosquitto.address, "Quota exceeded"),
        (
            "rhea_client.js",
            RabbitMq::shared(Release::V4).address,
            "amqp:link:message-size-exceeded",
        ),
    ];
    for (script, broker, refused) in brokers {
        let flags = ["--max-message-size=20000", "--no-advertise"];
        let sidecar = Sidecar::start(broker, &[&WEBSOCKET[..], &flags].concat());
        let to = format!("ws://{}", sidecar.listen());
        let sizes = "[10, 30000, 15000, 1]";
        let words = [&to, &to, "websocket", sizes, "5"];
        let seen = Running::client(script, &words, &[]).json();
        assert_eq!(seen["received"], json!([10, 15_000, 1]), "{script}: {seen}");
        assert!(
            seen["sent"][1].to_string().contains(refused),
            "{script}: {seen}"
        );
    }
}
