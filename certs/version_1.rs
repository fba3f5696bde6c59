//! Verifies a peer's own certificate of X.509 version 1, which webpki cannot read.
//!
//! OpenSSL before 3.2 makes such certificates unless it is given extensions, so whole fleets have them. No path is
//! searched here: an entry of the CA file must have signed a device itself, and a broker must be an entry.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::UnixTime;
use rustls::{CertificateError, DigitallySignedStruct, Error, OtherError, PeerMisbehaved};

use crate::ca_file::{Below, CaFile, Entry};
use crate::chain::MAX_NAMESAKES;
use crate::provider::{ALGORITHMS, check_signed, verifies};
use crate::purpose::{CaFault, check_dates};
use crate::x509::ParsedCertificate;

/// A well-formed certificate of version 1. Nothing else about it is verified yet.
pub(crate) struct Version1<'a> {
    der: &'a [u8],
    parsed: ParsedCertificate<'a>,
}

/// Why a certificate is refused that might be accepted with version 3.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Version1Fault {
    #[error("it has X.509 version 1 and is malformed; that version allows no extensions")]
    Malformed,
    #[error(
        "it has X.509 version 1, and no CA in --tls-client-ca has signed it directly; add its intermediate CA to that file"
    )]
    Indirect,
    #[error(
        "it has X.509 version 1, and its CA has name constraints; issue it again with a subjectAltName"
    )]
    Constrained,
    #[error(
        "it has X.509 version 1, and so no alternative name; add exactly this certificate to --upstream-tls-ca"
    )]
    Unlisted,
}

impl<'a> Version1<'a> {
    /// None for any other certificate, which is left to webpki.
    pub(crate) fn of(der: &'a [u8]) -> Result<Option<Self>, CertificateError> {
        match ParsedCertificate::from_der(der) {
            Ok(parsed) if parsed.version == 1 && parsed.is_bare(der) => {
                Ok(Some(Self { der, parsed }))
            }
            Ok(parsed) if parsed.version == 1 => Err(Version1Fault::Malformed.into()),
            _ => Ok(None),
        }
    }

    /// It has no name that could be compared, so any device of the same CA could pose as the broker.
    pub(crate) fn verify_broker(
        &self,
        file: &CaFile,
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        if !file
            .named(self.parsed.subject)
            .any(|entry| *entry.der == *self.der)
        {
            return Err(Version1Fault::Unlisted.into());
        }
        check_dates(&self.parsed, now)
    }

    /// The issuers that the client has `sent` only choose the error.
    pub(crate) fn verify_client(
        &self,
        file: &CaFile,
        sent: &[impl AsRef<[u8]>],
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        check_dates(&self.parsed, now)?;
        if file.lists(self.der) {
            return file.revoked().check(&self.parsed, &self.parsed);
        }

        let mut sent = sent
            .iter()
            .flat_map(|der| ParsedCertificate::from_der(der.as_ref()));
        let mut unsigned = match sent.any(|certificate| !certificate.is_self_issued()) {
            true => Version1Fault::Indirect.into(),
            false => CertificateError::UnknownIssuer,
        };

        // A renewed CA has several entries. The fault of one that has signed says more than that another has not.
        let mut refusal = None;
        for entry in file.named(self.parsed.issuer).take(MAX_NAMESAKES) {
            match check_signed(&entry.parsed(), &self.parsed.signed)
                .map(|()| self.check_signer(file, entry, now))
            {
                Ok(Ok(())) => return Ok(()),
                Ok(Err(error)) => refusal = Some(error),
                Err(error) => unsigned = error,
            }
        }

        Err(refusal.unwrap_or(unsigned))
    }

    /// Checks that the entry that has signed it was allowed to, and has not revoked it.
    fn check_signer(
        &self,
        file: &CaFile,
        entry: &Entry,
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        let obeys = &|above: &Entry| !above.parsed().has_name_constraints();
        match file.check(entry, Below { cas: 0, obeys }, &[], now) {
            Err(fault) if matches!(fault.cause(), CaFault::NameConstraints) => {
                Err(Version1Fault::Constrained.into())
            }
            Err(fault) => Err(fault.into()),
            Ok(()) => file.revoked().check_covered(&self.parsed, &entry.parsed()),
        }
    }

    /// Verifies that the peer has the key. In TLS 1.2, a scheme of ECDSA does not fix the curve.
    pub(crate) fn verify_tls12_signature(
        &self,
        message: &[u8],
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let offered = ALGORITHMS
            .mapping
            .iter()
            .find(|(scheme, _)| *scheme == signed.scheme);
        let (_, algorithms) =
            offered.ok_or(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme)?;
        match algorithms
            .iter()
            .any(|it| verifies(*it, &self.parsed, message, signed.signature()))
        {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    /// Its SubjectPublicKeyInfo in DER.
    pub(crate) fn public_key(&self) -> &'a [u8] {
        self.parsed.rest
    }
}

impl From<Version1Fault> for CertificateError {
    fn from(fault: Version1Fault) -> Self {
        Self::Other(OtherError(Arc::new(fault)))
    }
}
