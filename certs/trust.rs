//! The trusted CAs.

use std::path::PathBuf;

use rustls::pki_types::CertificateDer;
use rustls::{CertificateError, RootCertStore};
use rustls_native_certs::load_native_certs;

use crate::error::TlsFileError;
use crate::lifetime::{CertificateRole, Lifetime};
use crate::pem_file::{FileState, PemFile};
use crate::provider::Fingerprint;
use crate::skipped::SkippedSection;

/// The CAs that may issue a peer's certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum TrustedCas {
    /// The CAs of the system, or those in `SSL_CERT_FILE` and `SSL_CERT_DIR`.
    #[default]
    System,
    /// The CAs in this file.
    File(PathBuf),
}

impl TrustedCas {
    pub(crate) fn read(&self) -> CaCertificates {
        match self {
            // Unreadable certificates are skipped, as in other programs.
            Self::System => CaCertificates::System(load_native_certs().certs),
            Self::File(path) => CaCertificates::File(PemFile::read(path)),
        }
    }
}

/// CA certificates, read once.
pub(crate) enum CaCertificates {
    /// The CAs of the system, in no particular order.
    System(Vec<CertificateDer<'static>>),
    /// The CAs in a file.
    File(PemFile),
}

impl CaCertificates {
    pub(crate) fn state(&self) -> FileState {
        match self {
            Self::System(certificates) => {
                FileState::Read(Fingerprint::of(certificates.iter().map(|der| &der[..])))
            }
            Self::File(file) => file.state(),
        }
    }

    pub(crate) fn skipped(&self) -> Option<SkippedSection> {
        match self {
            Self::System(_) => None,
            Self::File(file) => file.skipped(),
        }
    }

    /// The CAs for the broker, at least one. The validity is known only for those in a file.
    pub(crate) fn load(
        &self,
    ) -> Result<(Vec<CertificateDer<'static>>, Option<Lifetime>), TlsFileError> {
        match self {
            Self::System(certificates) => Ok((from_system(certificates)?, None)),
            Self::File(file) => {
                let (roots, lifetime) = from_file(file, CertificateRole::UpstreamCa)?;
                Ok((roots, Some(lifetime)))
            }
        }
    }
}

/// Loads the usable CAs of the system. A few unusual ones are skipped.
fn from_system(
    certificates: &[CertificateDer<'static>],
) -> Result<Vec<CertificateDer<'static>>, TlsFileError> {
    let mut roots = certificates.to_vec();
    roots.retain(|it| webpki::anchor_from_trusted_cert(it).is_ok());
    if roots.is_empty() {
        return Err(TlsFileError::NoSystemRoots);
    }
    Ok(roots)
}

/// Loads all CAs of a file. Each of them must be usable.
pub(crate) fn from_file(
    file: &PemFile,
    role: CertificateRole,
) -> Result<(Vec<CertificateDer<'static>>, Lifetime), TlsFileError> {
    let certificates = file.certificates()?;
    let lifetime = Lifetime::of(role, file, &certificates)?;
    for (before, certificate) in certificates.iter().enumerate() {
        RootCertStore::empty()
            .add(certificate.clone())
            .map_err(|error| TlsFileError::DamagedCertificate {
                file: file.path().to_owned(),
                position: before + 1,
                reason: match error {
                    rustls::Error::InvalidCertificate(reason) => reason,
                    _ => CertificateError::BadEncoding,
                },
            })?;
    }
    Ok((certificates, lifetime))
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair};

    use super::*;

    #[test]
    fn a_system_without_cas_is_an_error() {
        let empty = CaCertificates::System(Vec::new()).load();
        let error = empty.map(|_| ()).unwrap_err();
        assert_eq!(error, TlsFileError::NoSystemRoots);
        let odd = CaCertificates::System(vec![CertificateDer::from_slice(b"odd")]);
        assert!(odd.load().is_err());
    }

    #[test]
    fn an_unusable_system_ca_is_skipped() {
        let odd = CertificateDer::from_slice(b"odd");
        let anchors = CaCertificates::System(vec![odd, ca()]);
        let (roots, lifetime) = anchors.load().unwrap();
        assert_eq!((roots.len(), lifetime), (1, None));
    }

    #[test]
    fn a_change_of_the_system_cas_is_detected() {
        let (one, other) = (ca(), ca());
        let state = |cas: &[_]| CaCertificates::System(cas.to_vec()).state();
        let both = [one.clone(), other.clone()];
        assert_eq!(state(&both), state(&both));
        assert_ne!(state(&both), state(&both[..1]));
        assert_ne!(state(&[one]), state(&[other]));
    }

    fn ca() -> CertificateDer<'static> {
        let key = KeyPair::generate().unwrap();
        let certificate = CertificateParams::default().self_signed(&key).unwrap();
        certificate.der().clone()
    }
}
