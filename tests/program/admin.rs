//! The admin port: the metrics, and the health of the brokers.

use std::net::TcpListener;

use crate::support::mqtt::{Connect, DISCONNECT, PUBACK, PUBREC, Version, ack, sized_publish};
use crate::support::{
    Certificates, Conversation, FakeBroker, Peer, Sidecar, as_server, expect_quiet, free_port,
    wait_for,
};

#[test]
fn the_metrics_add_up_for_a_connection() {
    let conversation = Conversation::start(&["--max-message-size", "1000"]);
    let version = Version::V5;
    let (mut client, mut broker) = conversation.client(version, "c");
    let mut to_broker = Connect::new(version, "c").encode().len();
    let mut to_client = version.connack().len();
    for len in [100, 1_000] {
        let publish = sized_publish(version, 1, "t", len);
        client.send(&publish);
        broker.expect(&publish, "a message within the limit");
        broker.send(ack(PUBACK, 7));
        client.expect(ack(PUBACK, 7), "its PUBACK");
        to_broker += len;
        to_client += 4;
    }
    for (qos, len) in [(0, 1_001), (1, 5_000), (2, 20_000)] {
        client.send(sized_publish(version, qos, "t", len));
    }
    assert_eq!(client.read_packet()[0], PUBACK);
    assert_eq!(client.read_packet()[0], PUBREC);
    let down = sized_publish(version, 0, "t", 3_000);
    broker.send(&down);
    client.expect(&down, "a message to the client");
    expect_quiet(&mut client, &mut broker);
    client.send(DISCONNECT);
    broker.expect(DISCONNECT, "DISCONNECT");
    to_broker += 4;
    to_client += 3_002;

    let (mqtt, send, receive) = (
        ("protocol", "mqtt"),
        ("direction", "send"),
        ("direction", "receive"),
    );
    let sidecar = &conversation.sidecar;
    sidecar.metric_becomes("sizegate_connections_active", &[mqtt], 1.0);
    drop((client, broker));
    sidecar.metric_becomes("sizegate_connections_active", &[mqtt], 0.0);
    let metrics = sidecar.metrics();
    for (name, labels, expected) in [
        (
            "messages_total",
            &[mqtt, send, ("verdict", "allowed")][..],
            2,
        ),
        ("messages_total", &[mqtt, send, ("verdict", "denied")], 3),
        (
            "messages_total",
            &[mqtt, receive, ("verdict", "allowed")],
            1,
        ),
        ("messages_total", &[], 6),
        (
            "messages_denied_total",
            &[mqtt, send, ("action", "drop")],
            1,
        ),
        (
            "messages_denied_total",
            &[mqtt, send, ("action", "reject")],
            2,
        ),
        ("message_size_bytes_count", &[mqtt, send], 5),
        (
            "message_size_bytes_sum",
            &[mqtt, send],
            100 + 1_000 + 1_001 + 5_000 + 20_000,
        ),
        (
            "message_size_bytes_bucket",
            &[mqtt, send, ("le", "1024")],
            3,
        ),
        ("message_size_bytes_sum", &[mqtt, receive], 3_000),
        ("connections_total", &[mqtt], 1),
        (
            "connections_closed_total",
            &[mqtt, ("side", "client"), ("reason", "closed")],
            1,
        ),
        ("connections_closed_total", &[], 1),
        ("forwarded_bytes_total", &[send], to_broker),
        ("forwarded_bytes_total", &[receive], to_client),
        ("malformed_total", &[], 0),
        ("upstream_up", &[], 1),
        ("upstream_connect_errors_total", &[], 0),
    ] {
        let value = metrics.value(&format!("sizegate_{name}"), labels);
        assert_eq!(value as usize, expected, "{name}{labels:?}");
    }
}

#[test]
fn brokerz_and_the_gauge_follow_the_worst_broker() {
    let (healthy, port) = (FakeBroker::start(), free_port());
    let listen = || TcpListener::bind(("127.0.0.1", port)).unwrap();
    let other = listen();
    let second = format!("--upstream=localhost:{port}");
    let flags = ["--listen", "127.0.0.1:0", "--listen=[::1]:0", &second];
    let sidecar = Sidecar::start(healthy.address, &flags);
    brokerz_becomes(&sidecar, 200);
    drop(other);
    brokerz_becomes(&sidecar, 503);
    assert_eq!(sidecar.get("/readyz").0, 200);
    let mut client = Peer::connect(sidecar.listen());
    client.send(Connect::new(Version::V5, "c").encode());
    next_with_data(&healthy).read_packet();
    assert_eq!(sidecar.metrics().value("sizegate_upstream_up", &[]), 0.0);
    let _other = listen();
    brokerz_becomes(&sidecar, 200);
    assert_eq!(sidecar.metrics().value("sizegate_upstream_up", &[]), 1.0);
}

#[test]
fn the_gauge_shows_the_return_of_a_broker_without_a_client_or_a_health_check() {
    let address = ([127, 0, 0, 1], free_port()).into();
    let sidecar = Sidecar::start(
        address,
        &["--connect-timeout=100ms", "--on-broker-down=wait"],
    );
    let mut client = Peer::connect(sidecar.listen());
    client.send(Connect::new(Version::V5, "c").encode());
    client.expect_eof("no broker");
    sidecar.metric_becomes("sizegate_upstream_up", &[], 0.0);
    let _broker = TcpListener::bind(address).unwrap();
    sidecar.metric_becomes("sizegate_upstream_up", &[], 1.0);
}

#[test]
fn brokerz_checks_tls_after_the_proxy_header() {
    let certificates = Certificates::new();
    let ca = certificates.file("ca.crt");
    let flags = [
        "--upstream-tls",
        "--upstream-tls-ca",
        &ca,
        "--send-proxy-protocol=v2",
    ];
    for (name, status) in [("server", 200), ("stranger-server", 503)] {
        let broker = FakeBroker::start();
        let sidecar = Sidecar::start(broker.address, &flags);
        assert_eq!(sidecar.get("/brokerz").0, 503, "before the handshake");
        let mut probe = next_with_data(&broker);
        assert!(probe.read(28).starts_with(b"\r\n\r\n\0\r\nQUIT\n"));
        let [cert, key] = ["crt", "key"].map(|kind| certificates.file(&format!("{name}.{kind}")));
        match probe.secure_client(as_server(&cert, &key, None)) {
            Ok(mut probe) => probe.expect_eof("the end of the probe"),
            Err(_) => drop(sidecar.nth_line("broker unreachable", 1)),
        }
        brokerz_becomes(&sidecar, status);
    }
}

fn brokerz_becomes(sidecar: &Sidecar, status: u16) {
    wait_for(&format!("/brokerz answers {status}"), || {
        (sidecar.get("/brokerz").0 == status).then_some(())
    });
}

/// The next connection that is not a port check. A broker sees those only on an overloaded machine.
fn next_with_data(broker: &FakeBroker) -> Peer {
    let mut peers = std::iter::repeat_with(|| broker.accept());
    peers
        .find(|peer| matches!(peer.socket().peek(&mut [0]), Ok(1)))
        .unwrap()
}

#[test]
fn a_port_on_loopback_serves_its_metrics_under_no_foreign_name() {
    use std::io::{Read, Write};

    let broker = FakeBroker::start();
    for (admin, path, host, status) in [
        ("127.0.0.1:0", "/metrics", "rebound.example:9090", "403"),
        ("127.0.0.1:0", "/metrics", "localhost:9090", "200"),
        ("127.0.0.1:0", "/livez", "rebound.example", "200"),
        ("0.0.0.0:0", "/metrics", "broker.example:9090", "200"),
    ] {
        let sidecar = Sidecar::start(broker.address, &["--admin", admin]);
        let port = sidecar.admin().port();
        let mut stream = std::net::TcpStream::connect(("127.0.0.1", port)).unwrap();
        write!(stream, "GET {path} HTTP/1.1\r\nHost: {host}\r\n\r\n").unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        assert_eq!(answer.split(' ').nth(1), Some(status), "{admin} {host}");
    }
}
