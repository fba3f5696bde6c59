//! TLS with clients: who may connect, and which rules apply.

use super::{SERVER, connect, greet, start};
use crate::generate::Valid;
use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{AsClient, Certificates, Conversation, Peer, expect_quiet, field};

const AMQP_TLS: &[u8] = b"AMQP\x02\x01\x00\x00";

#[test]
fn rules_use_the_certificate_and_the_server_name_of_a_client() {
    let certificates = Certificates::new();
    certificates.server("server", &["localhost", "tenant.example"], Valid::Now);
    certificates.client("bob", "CN=bob", Valid::Now);
    let rules = [
        "--limit",
        "vhost:tenant.example=100",
        "--limit",
        "user:CN=alice*=50",
    ];
    let ca = ["--tls-client-ca", "@ca.crt"];
    let conversation = start(&certificates, &[&SERVER[..], &ca, &rules].concat());
    let message = sized_publish(Version::V5, 1, "t", 101);
    for (certificate, server, user, rule) in [
        ("alice", "localhost", None, Some("user:CN=alice*=50")),
        ("alice", "localhost", Some("carol"), None),
        (
            "bob",
            "TENANT.example",
            None,
            Some("vhost:tenant.example=100"),
        ),
        ("bob", "localhost", None, None),
    ] {
        let client = AsClient::with(&certificates, certificate);
        let mut client = connect(&conversation, &client, server).unwrap();
        let mut hello = Connect::new(Version::V5, "c");
        hello.user = user;
        let mut broker = greet(&conversation, &mut client, &hello);
        client.send(&message);
        match rule {
            Some(rule) => {
                let answer = client.read_packet();
                let text = String::from_utf8_lossy(&answer);
                assert!(answer[4] == 0x97 && text.contains(rule), "{text}");
            }
            None => broker.expect(&message, "the message"),
        }
        expect_quiet(&mut client, &mut broker);
    }
}

#[test]
fn a_client_without_a_trusted_certificate_is_rejected_with_an_alert() {
    let certificates = Certificates::new();
    let flags = [
        &SERVER[..],
        &["--tls-client-ca", "@ca.crt", "--tls-min-version", "1.3"],
    ]
    .concat();
    let conversation = start(&certificates, &flags);
    let nobody = AsClient::of(&certificates);
    for (count, (client, error)) in (1..).zip([
        (nobody.clone(), "peer sent no certificates"),
        (AsClient::with(&certificates, "stranger"), "unknown issuer"),
        (nobody.tls_12(), "peer is incompatible"),
    ]) {
        let alert = match connect(&conversation, &client, "localhost") {
            // With TLS 1.3, the client receives the alert when it reads.
            Ok(mut client) => client.read_to_the_end().1.unwrap(),
            Err(alert) => alert,
        };
        assert!(
            alert.to_string().starts_with("received fatal alert: "),
            "{alert}"
        );
        expect_rejected(&conversation, count, error);
    }
    conversation
        .sidecar
        .metric_becomes("sizegate_connections_total", &[("protocol", "mqtt")], 0.0);
}

#[test]
fn an_optional_certificate_must_be_valid_and_its_name_cannot_be_claimed_without_it() {
    let certificates = Certificates::new();
    let flags = [
        &SERVER[..],
        &[
            "--tls-client-ca",
            "@ca.crt",
            "--tls-client-auth",
            "optional",
        ],
        &["--max-message-size", "100", "--limit", "user:CN=alice=200"],
    ];
    let conversation = start(&certificates, &flags.concat());
    let alice = AsClient::with(&certificates, "alice");
    let nobody = AsClient::of(&certificates);
    let message = sized_publish(Version::V5, 1, "t", 150);
    for (client, user, is_alice) in [
        (alice.clone(), None, true),
        (alice.tls_12(), None, true),
        (nobody.clone(), None, false),
        (nobody.clone(), Some("vhost:CN=alice"), false),
        (nobody.tls_12(), Some("CN=alice"), false),
    ] {
        let mut client = connect(&conversation, &client, "localhost").unwrap();
        let mut hello = Connect::new(Version::V5, "c");
        hello.user = user;
        let mut broker = greet(&conversation, &mut client, &hello);
        client.send(&message);
        match is_alice {
            true => broker.expect(&message, "the message"),
            false => assert_eq!(client.read_packet()[4], 0x97),
        }
    }
    certificates.client("expired", "CN=alice", Valid::Past);
    for (count, (name, error)) in
        (1..).zip([("stranger", "unknown issuer"), ("expired", "expired")])
    {
        let client = AsClient::with(&certificates, name).tls_12();
        assert!(connect(&conversation, &client, "localhost").is_err());
        expect_rejected(&conversation, count, error);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn one_listener_requires_client_certificates_and_another_does_not() {
    let certificates = Certificates::new();
    let ca = format!("127.0.0.1:0={}", certificates.file("ca.crt"));
    let listeners = [
        ["--listen", "tls://127.0.0.1:0"],
        ["--listen", "tls://127.0.0.2:0"],
    ];
    let flags = certificates.flags(&[&SERVER[..], &listeners.concat()].concat());
    let conversation = Conversation::start(&[&flags[..], &["--tls-client-ca", &ca]].concat());
    let nobody = AsClient::of(&certificates);
    for (at, is_accepted) in [(0, false), (1, true)] {
        let client = Peer::connect(conversation.sidecar.listeners[at]);
        let client = client.secure(nobody.config(), "localhost");
        if is_accepted {
            let mut client = client.unwrap();
            greet(&conversation, &mut client, &Connect::new(Version::V5, "c"));
        } else {
            // With TLS 1.3, the client receives the alert when it reads.
            let alert = client.map(|mut client| client.read_to_the_end().1.unwrap());
            drop(alert);
            expect_rejected(&conversation, 1, "peer sent no certificates");
        }
    }
}

#[test]
fn a_client_without_tls_is_rejected_and_its_protocol_is_logged() {
    let certificates = Certificates::new();
    let conversation = start(&certificates, &SERVER);
    for (count, (bytes, looks_like, answer)) in (1..).zip([
        (&b"\x10\x0C\0\x04MQTT\x04\x02\0\0\0\0"[..], "MQTT", &b""[..]),
        (b"AMQP\x00\x01\x00\x00", "AMQP", AMQP_TLS),
        (b"PROXY TCP4 1.1.1.1 2.2.2.2 3 4\r\n", "PROXY protocol", b""),
    ]) {
        let mut client = conversation.connect();
        client.send(bytes);
        client.expect(answer, "the answer");
        client.expect_eof("the end");
        drop(client);
        let line = expect_rejected(&conversation, count, "the client does not use TLS");
        assert_eq!(field(&line, "looks_like"), looks_like);
    }
}

#[test]
fn amqp_may_announce_tls_with_a_protocol_header() {
    let certificates = Certificates::new();
    let conversation = start(&certificates, &SERVER);
    let mut client = conversation.connect();
    AMQP_TLS.iter().for_each(|byte| client.send([*byte]));
    client.expect(AMQP_TLS, "the same header");
    let config = AsClient::of(&certificates).config();
    let mut client = client.secure(config, "localhost").unwrap();
    client.send(b"AMQP\x00\x01\x00\x00");
    let mut broker = conversation.broker.accept();
    broker.expect(b"AMQP\x00\x01\x00\x00", "the header of AMQP 1.0");
}

#[test]
fn a_handshake_that_does_not_end_times_out() {
    let certificates = Certificates::new();
    let flags = [&SERVER[..], &["--handshake-timeout", "300ms"]].concat();
    let conversation = start(&certificates, &flags);
    let mut clients = [&b""[..], b"\x16\x03\x01\0\xC8", AMQP_TLS].map(|bytes| {
        let mut client = conversation.connect();
        client.send(bytes);
        client.expect(
            if bytes == AMQP_TLS { AMQP_TLS } else { b"" },
            "the same header",
        );
        client
    });
    clients
        .iter_mut()
        .for_each(|client| client.expect_gone("a handshake without an end"));
    let labels = [("side", "client"), ("reason", "handshake-timeout")];
    let sidecar = &conversation.sidecar;
    sidecar.metric_becomes("sizegate_connections_closed_total", &labels, 3.0);
}

/// Waits for the metric and the log line of the `count`th rejected client.
fn expect_rejected(conversation: &Conversation, count: usize, error: &str) -> serde_json::Value {
    let labels = [("side", "client"), ("reason", "tls")];
    let sidecar = &conversation.sidecar;
    sidecar.metric_becomes("sizegate_connections_closed_total", &labels, count as f64);
    let line = sidecar.nth_line("client rejected", count);
    assert!(field(&line, "error").contains(error), "{line}");
    line
}
