//! The keys and the ends of TLS.
//!
//! All use TLS 1.3 with keys of P-256. Except in a storm, they offer only X25519, because sizegate and its peers would
//! otherwise choose different exchanges.

use std::sync::Arc;

use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};
use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::{default_provider, kx_group};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};

pub(crate) fn key() -> KeyPair {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).unwrap()
}

pub(crate) fn provider() -> CryptoProvider {
    let mut provider = default_provider();
    provider.kx_groups = vec![kx_group::X25519];
    // The support crate enables TLS 1.2 in rustls, which would enlarge each ClientHello.
    provider
        .cipher_suites
        .retain(|suite| suite.tls13().is_some());
    provider
}

/// The usual key exchanges of OpenSSL 3.0. It sends a share for the first, and each proxy chooses by its own default.
pub(crate) fn usual_provider() -> CryptoProvider {
    CryptoProvider {
        kx_groups: vec![kx_group::X25519, kx_group::SECP256R1, kx_group::SECP384R1],
        ..provider()
    }
}

/// A client that trusts `roots`, and presents its own certificate.
pub(crate) fn client(
    provider: CryptoProvider,
    roots: &Arc<RootCertStore>,
    own: impl Into<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> ClientConfig {
    ClientConfig::builder_with_provider(provider.into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(Arc::clone(roots))
        .with_client_auth_cert(vec![own.into()], key)
        .unwrap()
}

/// A server that requires a certificate from `roots`.
pub(crate) fn server(
    roots: &Arc<RootCertStore>,
    own: impl Into<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> ServerConfig {
    let provider = Arc::new(provider());
    let verifier =
        WebPkiClientVerifier::builder_with_provider(Arc::clone(roots), Arc::clone(&provider));
    ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(verifier.build().unwrap())
        .with_single_cert(vec![own.into()], key)
        .unwrap()
}
