//! Client libraries that use WebSocket.

use serde_json::json;

use crate::support::{Mosquitto, RabbitMq, Release, RoundTrip, Sidecar};

const WEBSOCKET: [&str; 2] = ["--listen", "ws://127.0.0.1:0"];

#[test]
fn libraries_use_websocket_with_brokers_that_have_only_tcp() {
    let mosquitto = Mosquitto::start("");
    let rabbitmq = RabbitMq::shared(Release::V4);
    rabbitmq.declare("websocket");
    let mqttjs = json!({"protocol": "ws", "protocolVersion": 5, "keepalive": 60});
    let rhea = json!({"websocket": true, "max_frame_size": 4_096});
    for (library, options, broker, refused) in [
        ("mqttjs", mqttjs, mosquitto.address, "Quota exceeded"),
        (
            "rhea",
            rhea,
            rabbitmq.address,
            "amqp:link:message-size-exceeded",
        ),
    ] {
        let flags = ["--max-message-size=20000", "--no-advertise"];
        let sidecar = Sidecar::start(broker, &[&WEBSOCKET[..], &flags].concat());
        let mut clients = RoundTrip::start(library, &options);
        let sizes = [10, 30_000, 15_000, 1];
        let (errors, received) = clients.play([sidecar.listen(); 2], "websocket", &sizes);
        assert_eq!(received, [10, 15_000, 1], "{library}: {errors:?}");
        assert!(errors[1].contains(refused), "{library}: {errors:?}");
    }
}
