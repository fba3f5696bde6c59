//! Which key exchange a client gets, and which ones a broker is offered.

use tokio_rustls::rustls::crypto::aws_lc_rs::kx_group::{
    SECP256R1, SECP384R1, X25519, X25519MLKEM768,
};
use tokio_rustls::rustls::server::Acceptor;
use tokio_rustls::rustls::version::{TLS12, TLS13};
use tokio_rustls::rustls::{ClientConnection, HandshakeKind};

use super::{BROKER, SERVER, connect, start};
use crate::generate::Valid;
use crate::support::mqtt::{Connect, Version};
use crate::support::{AsClient, Certificates, FakeBroker, HERE, Peer, Sidecar, field};

/// A client after its handshake.
fn handshake(client: &AsClient, peer: &Peer) -> ClientConnection {
    let name = "localhost".try_into().unwrap();
    let mut client = ClientConnection::new(client.config(), name).unwrap();
    client.complete_io(&mut peer.socket()).unwrap();
    client
}

#[test]
fn a_client_gets_the_strongest_exchange_that_it_offers() {
    let certificates = Certificates::new();
    let conversation = start(&certificates, &SERVER);

    let (at_once, retried) = (
        HandshakeKind::Full,
        HandshakeKind::FullWithHelloRetryRequest,
    );
    // A client sends a key share only for its first curve.
    for (version, offered, expected, kind) in [
        (&TLS12, &[X25519, SECP384R1][..], SECP384R1, at_once),
        (&TLS12, &[SECP256R1], SECP256R1, at_once),
        (&TLS13, &[X25519, SECP384R1], SECP384R1, retried),
        (&TLS13, &[SECP384R1, X25519], SECP384R1, at_once),
        (&TLS13, &[X25519, SECP256R1], X25519, at_once),
        (
            &TLS13,
            &[SECP384R1, X25519MLKEM768],
            X25519MLKEM768,
            at_once,
        ),
    ] {
        let mut client = AsClient::of(&certificates).offering(offered);
        if version == &TLS12 {
            client = client.tls_12();
        }
        let client = handshake(&client, &conversation.connect());

        let chosen = client.negotiated_key_exchange_group().unwrap();
        assert_eq!(chosen.name(), expected.name(), "{version:?} {offered:?}");
        assert_eq!(client.handshake_kind(), Some(kind));
    }
}

#[test]
fn each_listener_keeps_its_own_curves_through_a_reload() {
    let (certificates, broker) = (Certificates::new(), FakeBroker::start());
    let flags = "--listen tls://127.0.0.1:0 --listen tls://0.0.0.0:0 \
                 --tls-curves X25519MLKEM768,X25519 --tls-curves :0=prime256v1";
    let flags = Vec::from_iter(flags.split(' ').chain(SERVER));
    let sidecar = Sidecar::start(broker.address, &certificates.flags(&flags));
    let expect_curves = || {
        let stock = AsClient::of(&certificates).offering(&[X25519, SECP256R1, SECP384R1]);
        for (listener, client, expected) in [
            (0, AsClient::of(&certificates), X25519MLKEM768),
            (0, stock.clone(), X25519),
            (0, stock.clone().tls_12(), X25519),
            (1, stock, SECP256R1),
        ] {
            let client = handshake(&client, &Peer::connect(sidecar.listeners[listener]));
            let chosen = client.negotiated_key_exchange_group().unwrap();
            assert_eq!(chosen.name(), expected.name(), "listener {listener}");
        }
    };

    expect_curves();
    certificates.server("server", &HERE, Valid::Now);
    sidecar.signal("HUP");
    sidecar.nth_line("certificates reloaded", 1);
    expect_curves();
}

#[test]
fn the_log_names_the_flag_that_excludes_the_curves_of_a_client() {
    let certificates = Certificates::new();
    let flags = [&SERVER[..], &["--tls-curves", "X25519"]].concat();
    let conversation = start(&certificates, &flags);
    let client = AsClient::of(&certificates).offering(&[SECP256R1]);
    assert!(connect(&conversation, &client, "localhost").is_err());
    let line = conversation.sidecar.nth_line("client rejected", 1);
    assert!(field(&line, "error").contains("--tls-curves"), "{line}");
}

#[test]
fn a_broker_is_offered_the_strongest_exchange_first() {
    let certificates = Certificates::new();
    let conversation = start(&certificates, &BROKER);
    let mut client = conversation.connect();
    client.send(Connect::new(Version::V5, "c").encode());
    let broker = conversation.broker.accept();

    let mut acceptor = Acceptor::default();
    let accepted = loop {
        let read = acceptor.read_tls(&mut broker.socket()).unwrap();
        assert_ne!(read, 0, "the connection ends within the ClientHello");
        if let Some(accepted) = acceptor.accept().unwrap() {
            break accepted;
        }
    };
    let expected = [X25519MLKEM768, SECP384R1, X25519, SECP256R1].map(|it| it.name());
    assert_eq!(accepted.client_hello().named_groups().unwrap(), expected);
}
