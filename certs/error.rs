//! Errors in TLS files, worded for the operator who has to fix them.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::{CertificateError, OtherError};

use crate::explain::certificate;
use crate::sections::{SectionFault, UnexpectedContents};

/// The reason why a set of files is unusable. The message is complete and has no further cause.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum TlsFileError {
    /// The file does not exist, or a symbolic link is broken.
    #[error("{file}: no such file")]
    Missing {
        /// The file.
        file: PathBuf,
    },
    /// The file cannot be read.
    #[error("{file}: {reason}")]
    Unreadable {
        /// The file.
        file: PathBuf,
        /// The error of the operating system.
        reason: io::ErrorKind,
    },
    /// The file is a pipe or a device.
    #[error("{file}: expected a regular file")]
    NotRegular {
        /// The file.
        file: PathBuf,
    },
    /// A PEM section is damaged.
    #[error("{file}: damaged PEM: {fault}")]
    Damaged {
        /// The file.
        file: PathBuf,
        /// The damage.
        fault: SectionFault,
    },
    /// The file contains no certificate.
    #[error("{file}: no certificate found{found}")]
    NoCertificate {
        /// The file.
        file: PathBuf,
        /// The contents of the file.
        found: UnexpectedContents,
    },
    /// The file contains no private key.
    #[error("{file}: no private key found{found}")]
    NoKey {
        /// The file.
        file: PathBuf,
        /// The contents of the file.
        found: UnexpectedContents,
    },
    /// The private key is encrypted.
    #[error("{file}: the private key is encrypted; store it without a password")]
    EncryptedKey {
        /// The file.
        file: PathBuf,
    },
    /// The private key is damaged or has an unsupported type.
    #[error(
        "{file}: the private key is damaged or of an unsupported kind; \
         use RSA with at least 2048 bits, ECDSA (P-256, P-384, P-521) or Ed25519"
    )]
    UnusableKey {
        /// The file.
        file: PathBuf,
    },
    /// A certificate is damaged, or the file does not suit its purpose.
    #[error("{file}: {}", damage(*position, reason))]
    DamagedCertificate {
        /// The file.
        file: PathBuf,
        /// The position of the certificate in the file, from 1.
        position: usize,
        /// The error of the decoder.
        reason: CertificateError,
    },
    /// A certificate that has neither version 1 nor version 3.
    #[error(
        "{file}: the first certificate has X.509 version {version}, but TLS needs version 3; \
         issue it with extensions, such as subjectAltName"
    )]
    OldCertificate {
        /// The file.
        file: PathBuf,
        /// The X.509 version.
        version: u8,
    },
    /// The certificate and the private key do not match. One of them may not have been replaced yet, or
    /// the certificates are in the wrong order.
    #[error(
        "{key}: the private key does not match the first certificate in {cert}; \
         its own certificate must come first, before those of the issuers"
    )]
    KeyMismatch {
        /// The certificate file.
        cert: PathBuf,
        /// The key file.
        key: PathBuf,
    },
    /// The system has no CA certificates.
    #[error("this system has no CA certificates")]
    NoSystemRoots,
}

impl TlsFileError {
    pub(crate) fn unsuitable(file: &Path, why: &str) -> Self {
        let why = OtherError(Arc::new(Unsuitable(why.to_owned())));
        Self::DamagedCertificate {
            file: file.to_owned(),
            position: 1,
            reason: CertificateError::Other(why),
        }
    }
}

/// Why a file does not suit its purpose, as a complete sentence.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Unsuitable(String);

fn damage(position: usize, reason: &CertificateError) -> String {
    match reason {
        CertificateError::Other(OtherError(why)) if why.is::<Unsuitable>() => why.to_string(),
        _ => format!("certificate {position} is damaged: {}", certificate(reason)),
    }
}
