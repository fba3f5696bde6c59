//! The validity of certificates.

use std::path::PathBuf;
use std::time::SystemTime;

use rustls::CertificateError;
use rustls::pki_types::CertificateDer;

use crate::error::TlsFileError;
use crate::pem_file::PemFile;
use crate::x509::ParsedCertificate;

/// The purpose of certificates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateRole {
    /// sizegate's certificate for clients.
    Server,
    /// The CAs of client certificates.
    ClientCa,
    /// The CAs of the broker's certificate.
    UpstreamCa,
    /// sizegate's certificate for the broker.
    UpstreamClient,
}

impl CertificateRole {
    /// The value of the `role` label and log field.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Server => "server",
            Self::ClientCa => "client-ca",
            Self::UpstreamCa => "upstream-ca",
            Self::UpstreamClient => "upstream-client",
        }
    }
}

/// The time during which all certificates of a role are valid: sizegate's own certificate without its
/// issuers, or all CAs of a file.
///
/// Peers reject an expired certificate, and sizegate rejects the certificates of an expired CA.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lifetime {
    /// Their purpose.
    pub role: CertificateRole,
    /// Their file.
    pub file: PathBuf,
    /// When the last of the certificates becomes valid.
    pub not_before: SystemTime,
    /// When the first of the certificates expires; this second is still valid (RFC 5280 §4.1.2.5).
    pub not_after: SystemTime,
}

impl Lifetime {
    pub(crate) fn of(
        role: CertificateRole,
        file: &PemFile,
        certificates: &[CertificateDer<'_>],
    ) -> Result<Self, TlsFileError> {
        let mut lifetime = Self {
            role,
            file: file.path().to_owned(),
            not_before: SystemTime::UNIX_EPOCH,
            not_after: SystemTime::UNIX_EPOCH,
        };

        for (before, certificate) in certificates.iter().enumerate() {
            let (not_before, not_after) = ParsedCertificate::from_der(certificate)
                .and_then(|certificate| certificate.validity())
                .map_err(|_| TlsFileError::DamagedCertificate {
                    file: file.path().to_owned(),
                    position: before + 1,
                    reason: CertificateError::BadEncoding,
                })?;

            lifetime.not_before = lifetime.not_before.max(not_before);
            if before == 0 || not_after < lifetime.not_after {
                lifetime.not_after = not_after;
            }
        }

        Ok(lifetime)
    }

    /// The state at the given time.
    pub fn at(&self, now: SystemTime) -> CertificateValidity {
        if now > self.not_after {
            CertificateValidity::Expired
        } else if now < self.not_before {
            CertificateValidity::NotYetValid
        } else {
            CertificateValidity::Valid
        }
    }
}

/// Whether a certificate is valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateValidity {
    /// It is not valid yet, or a clock is wrong.
    NotYetValid,
    /// It is valid.
    Valid,
    /// It has expired.
    Expired,
}
