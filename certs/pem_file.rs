//! The contents of a PEM file, read once.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};

use crate::error::TlsFileError;
use crate::provider::Fingerprint;
use crate::sections::{SectionFault, UnexpectedContents, has_encrypted_key};
use crate::skipped::SkippedSection;
use crate::text::plain_pem;

/// A file and its contents, or the error from reading it.
pub(crate) struct PemFile {
    path: PathBuf,
    bytes: Result<Vec<u8>, io::ErrorKind>,
}

impl PemFile {
    /// Reads the file. An error is stored as well, because a file that becomes unreadable has also
    /// changed.
    pub(crate) fn read(path: &Path) -> Self {
        Self {
            path: path.to_owned(),
            bytes: read(path).map(plain_pem).map_err(|error| error.kind()),
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The state of the file, for comparison.
    pub(crate) fn state(&self) -> FileState {
        match &self.bytes {
            Ok(bytes) => FileState::Read(Fingerprint::of([&bytes[..]])),
            Err(reason) => FileState::Unreadable(*reason),
        }
    }

    /// All certificates in their order; at least one.
    pub(crate) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsFileError> {
        let bytes = self.bytes()?;
        let certificates = CertificateDer::pem_slice_iter(bytes)
            .collect::<Result<Vec<_>, _>>()
            .map_err(|error| self.damaged(&error))?;
        if certificates.is_empty() {
            return Err(self
                .miscopied()
                .unwrap_or_else(|| TlsFileError::NoCertificate {
                    file: self.path.clone(),
                    found: UnexpectedContents::among(bytes),
                }));
        }
        Ok(certificates)
    }

    /// All revocation lists; at least one. CAs publish a list in DER, so that is accepted too.
    pub(crate) fn revocation_lists(
        &self,
    ) -> Result<Vec<CertificateRevocationListDer<'static>>, TlsFileError> {
        let bytes = self.bytes()?;
        if let [0x30, 0x81..=0x84, ..] = bytes {
            return Ok(vec![bytes.to_vec().into()]);
        }
        let lists = CertificateRevocationListDer::pem_slice_iter(bytes)
            .collect::<Result<Vec<_>, _>>()
            .map_err(|error| self.damaged(&error))?;
        if lists.is_empty() {
            let why = format!(
                "no revocation list found{}",
                UnexpectedContents::among(bytes)
            );
            let error = TlsFileError::unsuitable(&self.path, &why);
            return Err(self.miscopied().unwrap_or(error));
        }
        Ok(lists)
    }

    /// The first private key.
    pub(crate) fn key(&self) -> Result<PrivateKeyDer<'static>, TlsFileError> {
        let bytes = self.bytes()?;
        match PrivateKeyDer::pem_slice_iter(bytes).next() {
            Some(Ok(key)) => Ok(key),
            Some(Err(error)) => Err(self.damaged(&error)),
            None if has_encrypted_key(bytes) => Err(TlsFileError::EncryptedKey {
                file: self.path.clone(),
            }),
            None => Err(self.miscopied().unwrap_or_else(|| TlsFileError::NoKey {
                file: self.path.clone(),
                found: UnexpectedContents::among(bytes),
            })),
        }
    }

    /// The first part that looks like a section, but is not read.
    pub(crate) fn skipped(&self) -> Option<SkippedSection> {
        SkippedSection::find(&self.path, self.bytes.as_deref().ok()?)
    }

    /// The error for an unusable file, if it was copied in a wrong form.
    fn miscopied(&self) -> Option<TlsFileError> {
        Some(TlsFileError::Damaged {
            file: self.path.clone(),
            fault: SectionFault::of_copying(self.bytes.as_deref().ok()?)?,
        })
    }

    fn bytes(&self) -> Result<&[u8], TlsFileError> {
        match &self.bytes {
            Ok(bytes) => Ok(bytes),
            Err(io::ErrorKind::NotFound) => Err(TlsFileError::Missing {
                file: self.path.clone(),
            }),
            Err(io::ErrorKind::NotSeekable) => Err(TlsFileError::NotRegular {
                file: self.path.clone(),
            }),
            Err(reason) => Err(TlsFileError::Unreadable {
                file: self.path.clone(),
                reason: *reason,
            }),
        }
    }

    fn damaged(&self, error: &pem::Error) -> TlsFileError {
        let file = self.path.clone();
        // The headers of an encrypted key are not valid base64.
        if self.bytes.as_deref().is_ok_and(has_encrypted_key) {
            return TlsFileError::EncryptedKey { file };
        }
        self.miscopied().unwrap_or(TlsFileError::Damaged {
            file,
            fault: SectionFault::from(error),
        })
    }
}

/// Reads a regular file. Reading a pipe could wait forever.
fn read(path: &Path) -> io::Result<Vec<u8>> {
    let kind = fs::metadata(path)?.file_type();
    if kind.is_file() || kind.is_dir() {
        fs::read(path)
    } else {
        Err(io::ErrorKind::NotSeekable.into())
    }
}

/// Identifies the contents of a file, to detect changes.
///
/// Modification time and inode are not sufficient. Kubernetes replaces a secret behind two symbolic
/// links, and a file may be written twice within the resolution of its timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileState {
    /// The fingerprint of the contents.
    Read(Fingerprint),
    /// The file could not be read.
    Unreadable(io::ErrorKind),
}
