//! TLS with the broker: which certificates are accepted, and what clients see if it fails.

use super::{BROKER, start};
use crate::generate::Valid;
use crate::support::mqtt::{Connect, Version};
use crate::support::{Certificates, Conversation, Peer, Sidecar, as_server, chain, field};

const IDENTITY: [&str; 4] = [
    "--upstream-tls-cert",
    "@alice.crt",
    "--upstream-tls-key",
    "@alice.key",
];

/// A client that has sent its CONNECT, and the broker's end after a handshake with this certificate.
fn connect(
    conversation: &Conversation,
    certificates: &Certificates,
    name: &str,
    client_ca: Option<&str>,
) -> (Peer, std::io::Result<Peer>) {
    let mut client = conversation.connect();
    client.send(Connect::new(Version::V5, "c").encode());
    let [cert, key] = ["crt", "key"].map(|kind| certificates.file(&format!("{name}.{kind}")));
    let config = as_server(&cert, &key, client_ca);
    (client, conversation.broker.accept().secure_client(config))
}

/// The client sees the end of its connection, and the log contains the reason.
fn expect_unreachable(conversation: &Conversation, mut client: Peer, count: usize, error: &str) {
    client.expect_eof("the end without a word");
    let line = conversation.sidecar.nth_line("broker unreachable", count);
    assert!(field(&line, "error").contains(error), "{line}");
    conversation
        .sidecar
        .metric_becomes("sizegate_upstream_up", &[], 0.0);
}

#[test]
fn the_certificate_of_the_broker_must_contain_its_name_or_address() {
    let certificates = Certificates::new();
    for name in ["127.0.0.1", "localhost", "broker.example"] {
        certificates.server(name, &[name], Valid::Now);
    }
    let named = ["--upstream-tls-name", "broker.example"];
    for (host, flags, right, wrong) in [
        ("127.0.0.1", &[][..], "127.0.0.1", "localhost"),
        ("localhost", &[], "localhost", "127.0.0.1"),
        ("127.0.0.1", &named, "broker.example", "127.0.0.1"),
    ] {
        let broker = support::FakeBroker::start();
        let upstream = format!("{host}:{}", broker.address.port());
        let flags = certificates.flags(&[&BROKER[..], flags].concat());
        let flags = [&flags[..], &["--upstream", &upstream, "--no-advertise"]].concat();
        let sidecar = Sidecar::start_by(support::program(), &flags);
        let conversation = Conversation { sidecar, broker };
        let (client, refused) = connect(&conversation, &certificates, wrong, None);
        assert!(refused.is_err(), "{host}");
        expect_unreachable(&conversation, client, 1, "not valid for name");
        let (mut client, broker) = connect(&conversation, &certificates, right, None);
        let mut broker = broker.unwrap();
        broker.expect(Connect::new(Version::V5, "c").encode(), "CONNECT");
        broker.send(Version::V5.connack());
        client.expect(Version::V5.connack(), "CONNACK");
        conversation
            .sidecar
            .metric_becomes("sizegate_upstream_up", &[], 1.0);
    }
}

#[test]
fn a_broker_without_a_valid_certificate_counts_as_unreachable() {
    let certificates = Certificates::new();
    certificates.server("late", &["127.0.0.1"], Valid::Past);
    let conversation = start(&certificates, &BROKER);
    for (count, (name, error)) in (1..).zip([
        ("stranger-server", "unknown issuer"),
        ("late", "expired"),
        ("alice", "invalid peer certificate: "),
    ]) {
        let (client, broker) = connect(&conversation, &certificates, name, None);
        let alert = broker.err().unwrap().to_string();
        assert!(alert.starts_with("received fatal alert: "), "{alert}");
        expect_unreachable(&conversation, client, count, error);
    }
    let labels = [("reason", "tls")];
    let errors = "sizegate_upstream_connect_errors_total";
    conversation.sidecar.metric_becomes(errors, &labels, 3.0);
}

#[test]
fn a_broker_that_does_not_complete_the_handshake_counts_as_unreachable() {
    let certificates = Certificates::new();
    let flags = [&BROKER[..], &["--connect-timeout", "1s"]].concat();
    for (answer, error) in [
        (
            Some(&b"\x20\x02\x00\x00 and more bytes than a record header"[..]),
            "does not use TLS",
        ),
        (Some(b""), "closed the connection during the handshake"),
        (None, "the broker does not answer"),
    ] {
        let conversation = start(&certificates, &flags);
        let mut client = conversation.connect();
        client.send(Connect::new(Version::V5, "c").encode());
        let mut broker = conversation.broker.accept();
        assert_eq!(broker.read(1), [0x16], "a ClientHello");
        if let Some(answer) = answer {
            broker.send(answer);
            broker.end();
        }
        expect_unreachable(&conversation, client, 1, error);
    }
}

#[test]
fn sizegate_presents_its_certificate_to_the_broker() {
    let certificates = Certificates::new();
    let ca = certificates.file("ca.crt");
    let conversation = start(&certificates, &[&BROKER[..], &IDENTITY].concat());
    let (_client, broker) = connect(&conversation, &certificates, "server", Some(&ca));
    let alice = chain(&certificates.file("alice.crt"))[0].to_vec();
    assert_eq!(broker.unwrap().certificate(), Some(alice));

    let conversation = start(&certificates, &BROKER);
    let (client, broker) = connect(&conversation, &certificates, "server", Some(&ca));
    assert!(broker.is_err());
    expect_unreachable(&conversation, client, 1, "received fatal alert: ");
}
