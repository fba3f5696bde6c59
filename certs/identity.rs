//! A certificate and its private key.

use std::path::PathBuf;
use std::time::SystemTime;

use rustls::pki_types::CertificateDer;
use rustls::sign::CertifiedKey;

use crate::caveat::has_version_1;
use crate::error::TlsFileError;
use crate::lifetime::{CertificateRole, Lifetime};
use crate::pem_file::{FileState, PemFile};
use crate::provider::provider;
use crate::skipped::SkippedSection;
use crate::version_1::Version1;
use crate::x509::ParsedCertificate;

/// The paths of a certificate and its private key. Both may be in the same file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdentityPaths {
    /// The certificate, followed by those of its issuers, without the root.
    pub cert: PathBuf,
    /// The private key: PKCS #8, PKCS #1 or SEC 1, not encrypted.
    pub key: PathBuf,
}

impl IdentityPaths {
    /// Whether an error is about the private key and not about the certificate. For an unreadable file,
    /// its path decides.
    pub fn blames_key(&self, error: &TlsFileError) -> bool {
        match error {
            TlsFileError::NoKey { .. }
            | TlsFileError::EncryptedKey { .. }
            | TlsFileError::UnusableKey { .. }
            | TlsFileError::KeyMismatch { .. } => true,
            TlsFileError::Missing { file }
            | TlsFileError::Unreadable { file, .. }
            | TlsFileError::NotRegular { file }
            | TlsFileError::Damaged { file, .. } => *file == self.key && *file != self.cert,
            TlsFileError::NoCertificate { .. }
            | TlsFileError::DamagedCertificate { .. }
            | TlsFileError::OldCertificate { .. }
            | TlsFileError::NoSystemRoots => false,
        }
    }

    pub(crate) fn read(&self) -> IdentityFiles {
        IdentityFiles {
            cert: PemFile::read(&self.cert),
            key: PemFile::read(&self.key),
        }
    }
}

/// The contents of both files, read once.
pub(crate) struct IdentityFiles {
    cert: PemFile,
    key: PemFile,
}

impl IdentityFiles {
    pub(crate) fn states(&self) -> [FileState; 2] {
        [self.cert.state(), self.key.state()]
    }

    pub(crate) fn skipped(&self) -> Option<SkippedSection> {
        self.cert.skipped()
    }

    pub(crate) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsFileError> {
        self.cert.certificates()
    }

    /// The dates of the first certificate's direct issuer, if the file has it and it can be invalid while that
    /// certificate is valid. Further issuers do not count, because peers often have another path to a root.
    pub(crate) fn issuer_lifetime(&self, role: CertificateRole) -> Option<Lifetime> {
        let (chain, now) = (self.certificates().ok()?, SystemTime::now());
        let mut parsed = chain
            .iter()
            .filter_map(|it| ParsedCertificate::from_der(it).ok());
        let own = parsed.next().filter(|it| !it.is_self_signed())?;
        let (own_start, own_end) = own.validity().ok()?;

        // A renewed or cross-signed issuer can be in the file twice, and one valid copy is enough.
        let (not_before, not_after) = parsed
            .filter(|it| it.subject == own.issuer && it.matches_key_id(&own.signed))
            .filter_map(|it| it.validity().ok())
            .max_by_key(|&(start, end)| ((start..=end).contains(&now), end))?;

        // Some CAs shorten a new certificate to their own end. Each renewal then looks fresh, but gains no time.
        let caps_renewals = not_after == own_end && not_before < own_start;
        (not_after < own_end || caps_renewals || now < not_before).then(|| Lifetime {
            role,
            file: self.cert.path().to_owned(),
            not_before,
            not_after,
        })
    }

    /// Whether the first certificate has version 1, which some peers refuse.
    pub(crate) fn has_version_1(&self) -> bool {
        self.certificates()
            .is_ok_and(|chain| chain.first().is_some_and(has_version_1))
    }

    /// The certificate and its key, if they match.
    pub(crate) fn load(
        &self,
        role: CertificateRole,
    ) -> Result<(CertifiedKey, Lifetime), TlsFileError> {
        let chain = self.cert.certificates()?;
        let own = chain.get(..1).unwrap_or_default();
        let lifetime = Lifetime::of(role, &self.cert, own)?;
        let key = self.key.key()?;

        if let Some(Ok(own)) = own.first().map(|own| ParsedCertificate::from_der(own))
            && !matches!(own.version, 1 | 3)
        {
            return Err(TlsFileError::OldCertificate {
                file: self.cert.path().to_owned(),
                version: own.version,
            });
        }

        let key = provider().key_provider.load_private_key(key).map_err(|_| {
            TlsFileError::UnusableKey {
                file: self.key.path().to_owned(),
            }
        })?;
        let pair = CertifiedKey::new(chain, key);

        match keys_match(&pair) {
            Ok(()) => Ok((pair, lifetime)),
            Err(rustls::Error::InvalidCertificate(reason)) => {
                Err(TlsFileError::DamagedCertificate {
                    file: self.cert.path().to_owned(),
                    position: 1,
                    reason,
                })
            }
            // With this provider, the public half of a key is always known.
            Err(_) => Err(TlsFileError::KeyMismatch {
                cert: self.cert.path().to_owned(),
                key: self.key.path().to_owned(),
            }),
        }
    }
}

fn keys_match(pair: &CertifiedKey) -> Result<(), rustls::Error> {
    match Version1::of(pair.end_entity_cert()?)? {
        Some(old) if pair.key.public_key().as_deref() == Some(old.public_key()) => Ok(()),
        Some(_) => Err(rustls::InconsistentKeys::KeyMismatch.into()),
        None => pair.keys_match(),
    }
}
