//! PROXY headers from clients and to brokers.

use std::net::{IpAddr, SocketAddr};

use serde_json::Value;

use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{AsClient, Certificates, Conversation, Peer, expect_quiet, field};

/// Requires a header from all clients of these tests.
const REQUIRED: [&str; 2] = ["--proxy-protocol-from", "127.0.0.0/8"];

/// 192.0.2.1:4711 with the destination 198.51.100.2:1883, in version 1.
const V1: &[u8] = b"PROXY TCP4 192.0.2.1 198.51.100.2 4711 1883\r\n";

/// The addresses of [`V1`] in version 2.
const V2: &[u8] =
    b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0C\xC0\0\x02\x01\xC6\x33\x64\x02\x12\x67\x07\x5B";

/// A health check of the proxy itself, in version 2.
const LOCAL: &[u8] = b"\r\n\r\n\0\r\nQUIT\n\x20\x11\0\x03abc";

#[test]
fn rules_and_the_log_use_the_address_in_the_header() {
    let rules = [
        "--limit",
        "peer:192.0.2.1=50",
        "--limit",
        "peer:127.0.0.1=60",
    ];
    let conversation = Conversation::start(&[&REQUIRED[..], &rules].concat());
    for (header, limit) in [(V1, "50"), (V2, "50"), (LOCAL, "60")] {
        let (mut client, mut broker) = behind(&conversation, header);
        client.send(sized_publish(Version::V5, 1, "t", 200));
        assert_eq!(client.read_packet()[4], 0x97);
        expect_quiet(&mut client, &mut broker);
        let peer = match limit {
            "50" => "192.0.2.1:4711".to_owned(),
            _ => client.local_addr().to_string(),
        };
        let is_refusal =
            |line: &Value| field(line, "peer") == peer && field(line, "limit") == limit;
        conversation.sidecar.log_line(is_refusal);
    }
}

#[test]
fn a_header_that_is_not_allowed_never_reaches_the_broker() {
    let others = [
        "--proxy-protocol-from",
        "10.0.0.0/8",
        "--on-unknown",
        "forward",
    ];
    let conversation = Conversation::start(&others);
    for (count, header) in (1..).zip([&V1[..6], &V2[..12], &LOCAL[..12]]) {
        let mut client = conversation.connect();
        // The signature may arrive byte by byte. The connection ends with its last byte.
        header.iter().for_each(|byte| client.send([*byte]));
        client.expect_gone("a header from another network");
        expect_rejected(&conversation, count, "not in --proxy-protocol-from");
    }
    conversation.expect_no_other_connection();
}

#[test]
fn a_client_without_a_valid_header_is_rejected() {
    let flags = [&REQUIRED[..], &["--handshake-timeout", "300ms"]].concat();
    let conversation = Conversation::start(&flags);
    let connect = Connect::new(Version::V5, "c").encode();
    for (count, (bytes, error)) in (1..).zip([
        (&connect[..], "PROXY header missing"),
        (
            b"PROXY TCP4 192.0.2.1 broker 4711 1883\r\n",
            "malformed PROXY header: ",
        ),
        (&[V2, V1].concat(), "not in --proxy-protocol-from"),
    ]) {
        let mut client = conversation.connect();
        client.send(bytes);
        client.expect_gone(error);
        expect_rejected(&conversation, count, error);
    }
    let labels = |reason| [("side", "client"), ("reason", reason)];
    let closed = "sizegate_connections_closed_total";
    let sidecar = &conversation.sidecar;
    let mut endless = conversation.connect();
    endless.send(b"PROXY UNKNOWN ");
    endless.expect_gone("a client that does not complete its header");
    sidecar.metric_becomes(closed, &labels("handshake-timeout"), 1.0);
    // A port check is not worth a warning.
    drop(conversation.connect());
    sidecar.metric_becomes(closed, &labels("closed"), 1.0);
    let warnings = sidecar
        .log_lines()
        .into_iter()
        .filter(|line| field(line, "level") == "WARN");
    assert_eq!(warnings.count(), 3);
    behind(&conversation, V2);
}

#[test]
fn the_broker_receives_the_address_of_its_client() {
    for listen in ["127.0.0.1:0", "[::1]:0", "[::]:0"] {
        for version in ["v1", "v2"] {
            let flags = ["--listen", listen, "--send-proxy-protocol", version];
            let conversation = Conversation::start(&flags);
            let mut to = conversation.sidecar.listen();
            if to.ip().is_unspecified() {
                // The header contains the IPv4 address of an IPv4 client, also on a dual-stack listener.
                to.set_ip([127, 0, 0, 1].into());
            }
            let mut client = Peer::connect(to);
            client.send(Connect::new(Version::V5, "c").encode());
            let expected = header(version, client.local_addr(), to);
            conversation.broker.accept().expect(expected, "the header");
        }
    }
    for (version, expected) in [("v1", V1), ("v2", V2)] {
        let flags = [&REQUIRED[..], &["--send-proxy-protocol", version]].concat();
        let conversation = Conversation::start(&flags);
        let mut client = conversation.connect();
        client.send([V1, &Connect::new(Version::V5, "c").encode()].concat());
        conversation
            .broker
            .accept()
            .expect(expected, "the address behind the proxy");
    }
}

/// nginx writes such lines behind a load balancer that serves both families.
#[test]
fn a_header_with_two_families_admits_its_client_and_is_sent_on_with_one() {
    let flags = [&REQUIRED[..], &["--send-proxy-protocol", "v1"]].concat();
    let conversation = Conversation::start(&flags);
    for (received, sent, peer) in [
        (
            "TCP6 2001:db8::7 127.0.0.1 5000 1883",
            "TCP6 2001:db8::7 ::ffff:7f00:1 5000 1883",
            "[2001:db8::7]:5000",
        ),
        (
            "TCP4 192.0.2.7 ::1 5000 1883",
            "TCP6 ::ffff:c000:207 ::1 5000 1883",
            "192.0.2.7:5000",
        ),
    ] {
        let mut client = conversation.connect();
        client.send(format!("PROXY {received}\r\n"));
        client.send(Connect::new(Version::V5, "").encode());
        let mut broker = conversation.broker.accept();
        broker.expect(format!("PROXY {sent}\r\n"), "the header");

        drop((client, broker));
        let sidecar = &conversation.sidecar;
        sidecar.log_line(|line| field(line, "peer") == peer);
    }
}

#[test]
fn health_checks_are_answered_and_cause_no_warning() {
    let certificates = Certificates::new();
    let flags = certificates.flags(&[
        "--listen",
        "127.0.0.1:0",
        "--listen=ws://127.0.0.1:0",
        "--listen=tls://127.0.0.1:0",
        "--listen=wss://127.0.0.1:0",
        "--tls-cert",
        "@server.crt",
        "--tls-key",
        "@server.key",
    ]);
    let conversation = Conversation::start(&[&flags[..], &REQUIRED].concat());
    let sidecar = &conversation.sidecar;
    let ask = |mut check: Peer, request: &str, status: &str| {
        check.send(format!("{request} HTTP/1.0\r\n\r\n"));
        assert!(check.read(12).ends_with(status.as_bytes()), "{request}");
    };
    let mut checks = 0;
    for header in [&b""[..], V1, V2, LOCAL, b"PROXY UNKNOWN\r\n"] {
        let mut connect = |to| {
            checks += usize::from(to != sidecar.admin());
            let mut check = Peer::connect(to);
            check.send(header);
            check
        };
        for request in ["GET /readyz", "OPTIONS /livez", "OPTIONS /"] {
            ask(connect(sidecar.admin()), request, "200");
        }
        for (&to, scheme) in sidecar.listeners.iter().zip(["tcp", "ws", "tls", "wss"]) {
            let uses_tls = ["tls", "wss"].contains(&scheme) && !header.is_empty();
            let secure = |check: Peer| match uses_tls {
                true => check
                    .secure(AsClient::of(&certificates).config(), "localhost")
                    .unwrap(),
                false => check,
            };
            for close in [drop, Peer::reset] {
                close(connect(to));
                close(secure(connect(to)));
                if uses_tls {
                    let mut check = connect(to);
                    check.send(b"\x16\x03\x01");
                    close(check);
                }
            }
            ask(secure(connect(to)), "OPTIONS /", "200");
            if scheme.starts_with("ws") && !header.is_empty() {
                ask(secure(connect(to)), "GET /", "426");
            }
        }
    }
    sidecar.nth_line("connection closed", checks);
    for line in sidecar.log_lines() {
        assert_ne!(field(&line, "level"), "WARN", "{line}");
    }
}

/// A client that the broker has accepted, after this header.
fn behind(conversation: &Conversation, header: &[u8]) -> (Peer, Peer) {
    let connect = Connect::new(Version::V5, "c").encode();
    let mut client = conversation.connect();
    client.send([header, &connect].concat());
    let mut broker = conversation.broker.accept();
    broker.expect(&connect, "CONNECT without the header");
    broker.send(Version::V5.connack());
    client.expect(Version::V5.connack(), "CONNACK");
    (client, broker)
}

/// Waits for the log line and the metric of the `count`th rejected client.
fn expect_rejected(conversation: &Conversation, count: usize, error: &str) {
    let line = conversation.sidecar.nth_line("client rejected", count);
    assert!(field(&line, "error").contains(error), "{line}");
    let labels = [("reason", "proxy-protocol"), ("side", "client")];
    let closed = "sizegate_connections_closed_total";
    conversation
        .sidecar
        .metric_becomes(closed, &labels, count as f64);
}

/// The header for a client without a proxy.
fn header(version: &str, from: SocketAddr, to: SocketAddr) -> Vec<u8> {
    let (protocol, family) = if from.is_ipv4() {
        ("TCP4", 0x11)
    } else {
        ("TCP6", 0x21)
    };
    if version == "v1" {
        let (source, destination) = (from.ip(), to.ip());
        let ports = format!("{} {}", from.port(), to.port());
        return format!("PROXY {protocol} {source} {destination} {ports}\r\n").into_bytes();
    }
    let mut block = Vec::new();
    for address in [from, to] {
        match address.ip() {
            IpAddr::V4(ip) => block.extend(ip.octets()),
            IpAddr::V6(ip) => block.extend(ip.octets()),
        }
    }
    block.extend([from.port().to_be_bytes(), to.port().to_be_bytes()].concat());
    [&V2[..13], &[family, 0, block.len() as u8], &block].concat()
}
