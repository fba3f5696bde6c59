//! Flags that do not fit the broker cause a warning that names the flag. A wrong password causes none.

use std::net::SocketAddr;

use crate::support::mqtt::{Connect, Version};
use crate::support::{
    Certificates, Mosquitto, Peer, RabbitMq, Release, Sidecar, amqp10, amqp091, field, free_port,
};

const WARNING: &str = "broker handshake failed";

/// The hint for a client that sends these first bytes.
fn hint(broker: SocketAddr, flags: &[&str], first: &[u8]) -> String {
    let sidecar = Sidecar::start(broker, flags);
    let mut client = Peer::connect(sidecar.listen());
    client.send(first);
    client.read_to_the_end();
    drop(client);
    let closed = sidecar.nth_line("connection closed", 1);
    assert_eq!(field(&closed, "close_reason"), "");
    field(&sidecar.nth_line(WARNING, 1), "hint")
}

#[test]
fn the_warning_names_the_flag_that_does_not_fit_the_broker() {
    let certificates = Certificates::new();
    let at = certificates.file("");
    let [tls, websocket] = [(); 2].map(|()| SocketAddr::from(([127, 0, 0, 1], free_port())));
    // mosquitto opens its listeners in order, and serves none before it has opened all.
    let mosquitto = Mosquitto::start(&format!(
        "user root\nlistener {} 127.0.0.1\ncertfile {at}server.crt\nkeyfile {at}server.key\n\
         listener {} 127.0.0.1\nsocket_domain ipv4\nprotocol websockets",
        tls.port(),
        websocket.port()
    ));
    let connect = &Connect::new(Version::V311, "c").encode()[..];
    let (limited, proxied) = (["--max-message-size=1Mi"], ["--send-proxy-protocol=v2"]);
    let mut cases = vec![
        (mosquitto.address, proxied, connect, "remove --send-proxy"),
        (
            mosquitto.address,
            limited,
            amqp091::HEADER,
            "check --upstream",
        ),
        (tls, limited, connect, "add --upstream-tls"),
        (websocket, limited, connect, "--upstream"),
    ];
    for release in [Release::V3, Release::V4] {
        let rabbitmq = RabbitMq::shared(release).address;
        cases.extend([
            (rabbitmq, limited, connect, "another protocol"),
            (rabbitmq, proxied, amqp091::HEADER, "remove --send-proxy"),
            (
                rabbitmq,
                proxied,
                amqp10::SASL_HEADER,
                "remove --send-proxy",
            ),
        ]);
    }
    let version_5 = Connect::new(Version::V5, "c").encode();
    cases.push((
        RabbitMq::shared(Release::V3).mqtt,
        limited,
        &version_5,
        "MQTT 5.0",
    ));
    for (broker, flags, first, expected) in cases {
        let hint = hint(broker, &flags, first);
        assert!(hint.contains(expected), "{flags:?} {first:?}: {hint}");
    }
}

#[test]
fn a_wrong_password_and_a_health_check_cause_no_warning() {
    let rabbitmq = RabbitMq::shared(Release::V3);
    let mut connect = Connect::new(Version::V311, "c");
    (connect.user, connect.password) = (Some("guest"), Some("wrong"));
    let login = [amqp091::HEADER, &amqp091::start_ok("guest", "wrong", "c")].concat();
    for (broker, first) in [
        (rabbitmq.mqtt, connect.encode()),
        (rabbitmq.address, login),
        (rabbitmq.address, b"AMQP\0\0\0\0".to_vec()),
    ] {
        let sidecar = Sidecar::start(broker, &["--max-message-size=1Mi"]);
        drop(Peer::connect(sidecar.listen()));
        let mut client = Peer::connect(sidecar.listen());
        client.send(&first);
        client.read_to_the_end();
        drop(client);
        sidecar.log_line(|it| field(it, "message") == "connection closed" && it["connection"] == 2);
        let lines = sidecar.log_lines();
        assert!(lines.iter().all(|it| it["message"] != WARNING), "{lines:?}");
    }
}
