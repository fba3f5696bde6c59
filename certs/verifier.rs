//! Connects the verification of chains to rustls.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::crypto::{
    verify_tls12_signature, verify_tls13_signature, verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use crate::ca_file::CaFile;
use crate::chain;
use crate::provider::ALGORITHMS;
use crate::version_1::Version1;

/// Whether a listener with CAs for clients admits a client without a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAuth {
    /// Each client must present a valid certificate.
    Required,
    /// A client may present none. A certificate that is presented must be valid.
    Optional,
}

/// Verifies the certificates of clients.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    cas: Arc<CaFile>,
    hints: Vec<DistinguishedName>,
    client_auth: ClientAuth,
}

impl ClientVerifier {
    pub(crate) fn new(cas: Arc<CaFile>, client_auth: ClientAuth) -> Self {
        Self {
            hints: cas.hints(),
            cas,
            client_auth,
        }
    }
}

/// Verifies the certificate of the broker.
#[derive(Debug)]
pub(crate) struct BrokerVerifier(pub(crate) Arc<CaFile>);

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.client_auth == ClientAuth::Required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.hints
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        match Version1::of(own)? {
            Some(old) => old.verify_client(&self.cas, issuers, now)?,
            None => chain::verify(&self.cas, own, issuers, now)?,
        }
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        ALGORITHMS.supported_schemes()
    }
}

impl ServerCertVerifier for BrokerVerifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if let Some(old) = Version1::of(own)? {
            old.verify_broker(&self.0, now)?;
        } else {
            chain::verify(&self.0, own, issuers, now)?;
            verify_server_name(&ParsedCertificate::try_from(own)?, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        ALGORITHMS.supported_schemes()
    }
}

/// Verifies that a peer with TLS 1.2 has the key of its certificate.
fn verify_tls12(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signature: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    match Version1::of(certificate)? {
        Some(old) => old.verify_tls12_signature(message, signature),
        None => verify_tls12_signature(message, certificate, signature, &ALGORITHMS),
    }
}

/// Verifies that a peer with TLS 1.3 has the key of its certificate.
fn verify_tls13(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signature: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    match Version1::of(certificate)? {
        // rustls refuses the schemes that TLS 1.3 forbids.
        Some(old) => {
            let key = old.public_key().into();
            verify_tls13_signature_with_raw_key(message, &key, signature, &ALGORITHMS)
        }
        None => verify_tls13_signature(message, certificate, signature, &ALGORITHMS),
    }
}
