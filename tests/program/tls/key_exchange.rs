//! Which key exchange a client gets, and which ones a broker is offered.

use tokio_rustls::rustls::crypto::CryptoProvider;
use tokio_rustls::rustls::crypto::aws_lc_rs::default_provider;
use tokio_rustls::rustls::crypto::aws_lc_rs::kx_group::{
    SECP256R1, SECP384R1, X25519, X25519MLKEM768,
};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::server::Acceptor;
use tokio_rustls::rustls::version::{TLS12, TLS13};
use tokio_rustls::rustls::{ClientConfig, ClientConnection, HandshakeKind, RootCertStore};

use super::{BROKER, SERVER, start};
use crate::support::Certificates;
use crate::support::mqtt::{Connect, Version};

#[test]
fn a_client_gets_the_strongest_exchange_that_it_offers() {
    let certificates = Certificates::new();
    let conversation = start(&certificates, &SERVER);
    let mut roots = RootCertStore::empty();
    let ca = CertificateDer::from_pem_file(certificates.file("ca.crt"));
    roots.add(ca.unwrap()).unwrap();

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
        let provider = CryptoProvider {
            kx_groups: offered.to_vec(),
            ..default_provider()
        };
        let config = ClientConfig::builder_with_provider(provider.into())
            .with_protocol_versions(&[version])
            .unwrap()
            .with_root_certificates(roots.clone())
            .with_no_client_auth();
        let name = "localhost".try_into().unwrap();
        let mut client = ClientConnection::new(config.into(), name).unwrap();
        let peer = conversation.connect();
        client.complete_io(&mut peer.socket()).unwrap();

        let chosen = client.negotiated_key_exchange_group().unwrap();
        assert_eq!(chosen.name(), expected.name(), "{version:?} {offered:?}");
        assert_eq!(client.handshake_kind(), Some(kind));
    }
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
