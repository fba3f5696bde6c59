//! Keeps old versions of Go from offering a session ticket in a second ClientHello.
//!
//! Go from 1.19.6 and 1.20.1, such as that of Debian 12, damages its transcript when it repeats a ticket after a
//! HelloRetryRequest (golang/go#59424). It does not help to ignore that ticket, because the full handshake fails too.
//! So such a client gets no ticket if it needs a retry. Without a retry, it resumes like any other client.

use std::sync::Arc;

use tokio_rustls::rustls::{NamedGroup, ServerConfig};

/// Adapts the listener's configuration to a client that offers these curves, and a ticket with a binder of this length.
pub(super) fn avoid_ticket_in_retry(
    config: &mut Arc<ServerConfig>,
    offered: &[NamedGroup],
    binder_len: Option<usize>,
) {
    if !needs_retry(config, offered) {
        return;
    }

    let config = Arc::make_mut(config);
    config.send_tls13_tickets = 0;

    // The client may still have a ticket from the broker, or from a sizegate with other curves. It drops that ticket if
    // the retry names a cipher suite with another hash (RFC 8446 §4.1.2). Go's order begins with SHA-256, and that of
    // rustls with SHA-384.
    config.ignore_client_order = binder_len == Some(SHA256_LEN);
}

/// Go sends a key share only for its first curve. Of the curves that its old versions know, rustls prefers P-384, and
/// otherwise follows the client.
fn needs_retry(config: &ServerConfig, offered: &[NamedGroup]) -> bool {
    let permitted = &config.crypto_provider().kx_groups;
    let is_permitted = |group: &&NamedGroup| permitted.iter().any(|it| it.name() == **group);
    let mut common = offered.iter().filter(is_permitted);
    let preferred = common.clone().find(|it| **it == NamedGroup::secp384r1);
    preferred.or_else(|| common.next()) != offered.first()
}

/// A binder is as long as the hash of its ticket (RFC 8446 §4.2.11.2).
const SHA256_LEN: usize = 32;

#[cfg(test)]
mod tests {
    use certs::{IdentityPaths, ListenerTls, ListenerTlsFiles};
    use support::{AsClient, Certificates};
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
    use tokio_rustls::rustls::ClientConfig;
    use tokio_rustls::rustls::HandshakeKind::{self, Full, FullWithHelloRetryRequest, Resumed};
    use tokio_rustls::rustls::crypto::aws_lc_rs::kx_group::{SECP256R1, SECP384R1, X25519};
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::*;

    /// Completes a handshake, and lets the client read any tickets.
    async fn connect(client: &Arc<ClientConfig>, server: &Arc<ServerConfig>) -> HandshakeKind {
        let (near, far) = duplex(16_384);
        let connecting =
            TlsConnector::from(Arc::clone(client)).connect("localhost".try_into().unwrap(), near);
        let accepting = TlsAcceptor::from(Arc::clone(server)).accept(far);
        let (mut client, mut server) = tokio::try_join!(connecting, accepting).unwrap();
        server.write_u8(0).await.unwrap();
        client.read_u8().await.unwrap();
        server.get_ref().1.handshake_kind().unwrap()
    }

    /// The client is rustls, which also sends a key share only for its first curve.
    #[tokio::test]
    async fn a_client_gets_a_ticket_exactly_if_it_needs_no_retry() {
        let certificates = Certificates::new();
        let files = ListenerTlsFiles::new(IdentityPaths {
            cert: certificates.file("server.crt").into(),
            key: certificates.file("server.key").into(),
        });
        // Unlike Go, rustls remembers the curve of a retry, so it needs no second one.
        let (resumes, retries) = ([Full, Resumed], [FullWithHelloRetryRequest, Full]);
        for (permitted, offered, expected) in [
            (None, &[X25519, SECP256R1, SECP384R1][..], retries),
            (None, &[SECP384R1, X25519], resumes),
            (None, &[X25519, SECP256R1], resumes),
            (None, &[SECP256R1, X25519], resumes),
            (Some("X25519"), &[X25519, SECP256R1, SECP384R1], resumes),
            (Some("P-256"), &[X25519, SECP256R1, SECP384R1], retries),
            (Some("X25519"), &[SECP384R1, X25519], retries),
        ] {
            let curves = permitted.map(|list| list.parse().unwrap());
            let listener = ListenerTls::load(ListenerTlsFiles {
                curves,
                ..files.clone()
            });
            let mut server = listener.unwrap().current();
            let names = Vec::from_iter(offered.iter().map(|group| group.name()));
            avoid_ticket_in_retry(&mut server, &names, None);

            let client = AsClient::of(&certificates).offering(offered).config();
            let kinds = [
                connect(&client, &server).await,
                connect(&client, &server).await,
            ];
            assert_eq!(kinds, expected, "{permitted:?} {offered:?}");
        }
    }
}
