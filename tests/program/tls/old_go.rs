//! Old versions of Go fail if they repeat a ticket after a HelloRetryRequest. Other clients may do that.

use tokio_rustls::rustls::CipherSuite;

use super::{SERVER, start};
use crate::support::Certificates;

/// The bytes behind their length in two bytes.
fn sized(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u16).to_be_bytes(), bytes].concat()
}

/// A ClientHello like that of Go 1.19.8, with a ticket whose binder has this length. `marker` is its seventh extension.
fn hello(marker: u16, binder_len: u8) -> Vec<u8> {
    let identity = [sized(b"a ticket of the broker"), vec![0; 4]].concat();
    let binder = [vec![binder_len], vec![0; binder_len.into()]].concat();
    let x25519_share = [vec![0, 29], sized(&[9; 32])].concat();
    let extensions: [(u16, &[u8]); 11] = [
        (5, &[1, 0, 0, 0, 0]),
        // X25519, P-256, P-384 and P-521.
        (10, &sized(&[0, 29, 0, 23, 0, 24, 0, 25])),
        (11, &[1, 0]),
        (35, &[]),
        (13, &sized(&[4, 3, 5, 3])),
        (0xFF01, &[0]),
        (marker, &[]),
        (43, &[4, 3, 4, 3, 3]),
        (51, &sized(&x25519_share)),
        (45, &[1, 1]),
        (41, &[sized(&identity), sized(&binder)].concat()),
    ];
    let extensions =
        extensions.map(|(kind, body)| [kind.to_be_bytes().to_vec(), sized(body)].concat());

    let (version_and_random, session_id, no_compression) = (vec![3; 34], vec![0], vec![1, 0]);
    let suites = sized(&[0x13, 1, 0x13, 2, 0x13, 3]);
    let body = [
        version_and_random,
        session_id,
        suites,
        no_compression,
        sized(&extensions.concat()),
    ];
    let message = [vec![1, 0], sized(&body.concat())].concat();
    [vec![0x16, 3, 1], sized(&message)].concat()
}

#[test]
fn a_retry_names_another_hash_than_that_of_the_ticket_only_to_old_go() {
    let certificates = Certificates::new();
    let conversation = start(&certificates, &SERVER);
    for (marker, binder_len, expected) in [
        (OLD_GO, 32, CipherSuite::TLS13_AES_256_GCM_SHA384),
        (OLD_GO, 48, CipherSuite::TLS13_AES_128_GCM_SHA256),
        (NEWER_GO, 32, CipherSuite::TLS13_AES_128_GCM_SHA256),
    ] {
        let mut client = conversation.connect();
        client.send(hello(marker, binder_len));

        // The two headers and the version, then the random, an empty session id and the suite (RFC 8446 §4.1.3).
        client.read(5 + 4 + 2);
        assert!(client.read(32).starts_with(&RANDOM_OF_A_RETRY));
        client.expect([0], "the session id");
        client.expect(u16::from(expected).to_be_bytes(), "the cipher suite");
    }
}

/// The extensions `signed_certificate_timestamp` and `extended_master_secret`.
const OLD_GO: u16 = 18;
const NEWER_GO: u16 = 23;
/// The first bytes of the fixed random of a HelloRetryRequest.
const RANDOM_OF_A_RETRY: [u8; 4] = [0xCF, 0x21, 0xAD, 0x74];
