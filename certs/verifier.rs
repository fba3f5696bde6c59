//! The verification of peers: that of rustls, and trust in self-signed certificates in the CA file.
//!
//! Such a certificate needs no chain, but its dates, purpose and names are checked, and the peer must
//! prove that it has the key.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use der::asn1::ObjectIdentifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{self, VerifierBuilderError, WebPkiClientVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    SignatureScheme,
};

use crate::provider::{Fingerprint, provider};
use crate::revocation::RevocationLists;
use crate::x509::{self, ParsedCertificate};

/// Verifies the certificates of clients.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    listed: ListedCertificates,
    subjects: Vec<DistinguishedName>,
    /// Verifies a chain. With revocation lists, one must cover the client's own certificate, as in
    /// OpenSSL. None if the file contains no CA.
    chain: Option<Arc<dyn ClientCertVerifier>>,
    /// Finds revoked intermediate CAs, for which a list is optional.
    intermediates: Option<Arc<dyn ClientCertVerifier>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ClientVerifier {
    pub(crate) fn new(
        certificates: &[CertificateDer<'static>],
        subjects: Vec<DistinguishedName>,
        revoked: Option<&RevocationLists>,
    ) -> Result<Self, VerifierBuilderError> {
        // rustls accepts any root as an issuer, so a listed device could sign the name of another.
        let cas = certificates
            .iter()
            .filter(|it| ParsedCertificate::from_der(it).is_ok_and(|it| it.is_ca() != Some(false)));
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(cas.cloned());
        let (mut chain, mut intermediates) = (None, None);
        if !roots.is_empty() {
            let mut builder = WebPkiClientVerifier::builder_with_provider(roots.into(), provider());
            if let Some(revoked) = revoked {
                builder = builder.with_crls(revoked.newest_first());
                intermediates = Some(builder.clone().allow_unknown_revocation_status().build()?);
            }
            chain = Some(builder.only_check_end_entity_revocation().build()?);
        }
        Ok(Self {
            listed: ListedCertificates::among(certificates),
            subjects,
            chain,
            intermediates,
            algorithms: provider().signature_verification_algorithms,
        })
    }
}

/// Verifies the certificate of the broker.
#[derive(Debug)]
pub(crate) struct BrokerVerifier {
    listed: ListedCertificates,
    roots: RootCertStore,
    algorithms: WebPkiSupportedAlgorithms,
}

impl BrokerVerifier {
    pub(crate) fn new(certificates: &[CertificateDer<'static>], roots: RootCertStore) -> Self {
        Self {
            listed: ListedCertificates::among(certificates),
            roots,
            algorithms: provider().signature_verification_algorithms,
        }
    }
}

/// The methods that both traits share: rustls verifies that the peer has the key of its certificate.
macro_rules! verify_signatures {
    ($($name:ident),*) => {
        $(fn $name(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            $name(message, certificate, signature, &self.algorithms)
        })*

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.algorithms.supported_schemes()
        }
    };
}

impl ClientCertVerifier for ClientVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.subjects
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if self.listed.contains(own) {
            check_listed(own, x509::CLIENT_AUTH, now)?;
            return Ok(ClientCertVerified::assertion());
        }
        if let Some(intermediates) = self.intermediates.as_ref().filter(|_| !issuers.is_empty()) {
            intermediates.verify_client_cert(own, issuers, now)?;
        }
        let chain = self.chain.as_ref().ok_or(CertificateError::UnknownIssuer)?;
        chain.verify_client_cert(own, issuers, now)
    }

    verify_signatures!(verify_tls12_signature, verify_tls13_signature);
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
        let parsed = server::ParsedCertificate::try_from(own)?;
        if self.listed.contains(own) {
            check_listed(own, x509::SERVER_AUTH, now)?;
        } else {
            let all = self.algorithms.all;
            verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, issuers, now, all)?;
        }
        verify_server_name(&parsed, name)?;
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures!(verify_tls12_signature, verify_tls13_signature);
}

/// The self-signed certificates among the trusted ones.
#[derive(Debug)]
struct ListedCertificates(HashSet<Fingerprint>);

impl ListedCertificates {
    fn among(certificates: &[CertificateDer<'_>]) -> Self {
        let listed = certificates.iter().filter(|it| x509::is_self_signed(it));
        Self(listed.map(|it| Fingerprint::of([&it[..]])).collect())
    }

    fn contains(&self, certificate: &[u8]) -> bool {
        self.0.contains(&Fingerprint::of([certificate]))
    }
}

/// Checks the version, the extensions, the dates and the purpose of a listed certificate.
fn check_listed(
    certificate: &CertificateDer<'_>,
    purpose: ObjectIdentifier,
    time: UnixTime,
) -> Result<(), Error> {
    server::ParsedCertificate::try_from(certificate)?;
    let damaged = |_| CertificateError::BadEncoding;
    let parsed = ParsedCertificate::from_der(certificate).map_err(damaged)?;
    let dates: [SystemTime; 2] = parsed.validity().map_err(damaged)?.into();
    let [not_before, not_after] = dates
        .map(|it| UnixTime::since_unix_epoch(it.duration_since(UNIX_EPOCH).unwrap_or_default()));
    if time < not_before {
        Err(CertificateError::NotValidYetContext { time, not_before }.into())
    } else if time > not_after {
        Err(CertificateError::ExpiredContext { time, not_after }.into())
    } else if !parsed.allows(purpose) {
        Err(CertificateError::InvalidPurpose.into())
    } else {
        Ok(())
    }
}
