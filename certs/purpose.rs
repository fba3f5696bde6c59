//! What a single certificate may be used for, by the rules of `openssl verify -purpose`.

use std::time::{SystemTime, UNIX_EPOCH};

use der::asn1::ObjectIdentifier;
use rustls::CertificateError;
use rustls::pki_types::UnixTime;

use crate::provider::is_root;
use crate::subject::common_names;
use crate::x509::{self, KEY_USAGE, NETSCAPE_TYPE, ParsedCertificate};

/// A kind of peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    Client,
    Server,
}

/// Why a certificate may not sign. Each text continues a sentence about that certificate.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CaFault {
    #[error("lacks basicConstraints=CA:TRUE")]
    NoCa,
    #[error("has a key usage without {0}")]
    KeyUsage(&'static str),
    #[error("has an extended key usage without {0}")]
    Purpose(&'static str),
    #[error("has an unknown critical extension")]
    CriticalExtension,
    #[error("has expired")]
    Expired,
    #[error("is not valid yet")]
    NotYetValid,
    #[error("is revoked")]
    Revoked,
    #[error("allows fewer CAs below itself (pathlen)")]
    PathLength,
    #[error("does not allow these names (nameConstraints)")]
    NameConstraints,
    #[error("leads to no root")]
    NoRoot,
    #[error("is under a CA that {0}")]
    Above(Box<CaFault>),
}

impl Purpose {
    /// Checks the usages of a peer's own certificate.
    pub(crate) fn check_peer(self, own: &ParsedCertificate<'_>) -> Result<(), CertificateError> {
        let (usages, netscape) = match self {
            Self::Client => (DIGITAL_SIGNATURE | KEY_AGREEMENT, NETSCAPE_CLIENT),
            Self::Server => (
                DIGITAL_SIGNATURE | KEY_AGREEMENT | KEY_ENCIPHERMENT,
                NETSCAPE_SERVER,
            ),
        };
        let is_allowed = own.allows(self.extended_usage().0)
            && own.has_any(KEY_USAGE, usages) != Some(false)
            && own.has_any(NETSCAPE_TYPE, netscape) != Some(false);
        is_allowed
            .then_some(())
            .ok_or(CertificateError::InvalidPurpose)
    }

    /// Checks the extensions of a CA. A root may be older than basic constraints.
    pub(crate) fn check_ca(self, ca: &ParsedCertificate<'_>) -> Result<(), CaFault> {
        let signs = ca.has_any(KEY_USAGE, x509::KEY_CERT_SIGN);
        let is_old_root = is_root(ca)
            && (ca.version == 1 || signs.or(ca.has_any(NETSCAPE_TYPE, NETSCAPE_CA)) == Some(true));
        let (usage, name) = self.extended_usage();
        if !ca.is_ca().unwrap_or(is_old_root) {
            Err(CaFault::NoCa)
        } else if signs == Some(false) {
            Err(CaFault::KeyUsage("keyCertSign"))
        } else if !ca.allows(usage) {
            Err(CaFault::Purpose(name))
        } else if ca.has_unknown_critical_extension() {
            Err(CaFault::CriticalExtension)
        } else {
            Ok(())
        }
    }

    fn extended_usage(self) -> (ObjectIdentifier, &'static str) {
        match self {
            Self::Client => (x509::CLIENT_AUTH, "clientAuth"),
            Self::Server => (x509::SERVER_AUTH, "serverAuth"),
        }
    }
}

impl CaFault {
    pub(crate) fn check_dates(ca: &ParsedCertificate<'_>, now: UnixTime) -> Result<(), Self> {
        check_dates(ca, now).map_err(|error| match error {
            CertificateError::NotValidYetContext { .. } => Self::NotYetValid,
            _ => Self::Expired,
        })
    }

    /// The fault itself, at whichever CA of the chain.
    pub(crate) fn cause(&self) -> &Self {
        match self {
            Self::Above(fault) => fault,
            _ => self,
        }
    }

    /// Converts the fault of an issuer to the fault of a certificate that it has signed.
    pub(crate) fn above(self) -> Self {
        match self {
            Self::Above(_) => self,
            _ => Self::Above(Box::new(self)),
        }
    }
}

pub(crate) fn check_dates(
    certificate: &ParsedCertificate<'_>,
    time: UnixTime,
) -> Result<(), CertificateError> {
    let dates = certificate
        .validity()
        .map_err(|_| CertificateError::BadEncoding)?;
    let [not_before, not_after] = <[SystemTime; 2]>::from(dates)
        .map(|it| UnixTime::since_unix_epoch(it.duration_since(UNIX_EPOCH).unwrap_or_default()));
    if time < not_before {
        Err(CertificateError::NotValidYetContext { time, not_before })
    } else if time > not_after {
        Err(CertificateError::ExpiredContext { time, not_after })
    } else {
        Ok(())
    }
}

/// Whether the name constraints of a CA allow the host names in a peer's CN, which count in the absence of
/// alternative DNS names. webpki ignores the CN, but brokers take it as the user.
pub(crate) fn allows_common_names(ca: &ParsedCertificate<'_>, own: &ParsedCertificate<'_>) -> bool {
    let is_label = |label: &str| {
        !label.is_empty()
            && label.trim_matches('-') == label
            && label
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
    };

    let names = common_names(own.subject).flatten();
    let mut hosts = names.filter(|name| name.contains('.') && name.split('.').all(is_label));
    let [permitted, excluded] = ca.domains();

    own.has_dns_name()
        || hosts.all(|host| {
            let host = host.as_bytes().to_ascii_lowercase();
            let contains = |domain: &&[u8]| {
                let rest = host.strip_suffix(&domain.to_ascii_lowercase()[..]);
                matches!(
                    (rest, domain),
                    (Some([] | [.., b'.']), _) | (Some(_), [] | [b'.', ..])
                )
            };
            (permitted.is_empty() || permitted.iter().any(contains))
                && !excluded.iter().any(contains)
        })
}

// Bits of the key usage (RFC 5280 §4.2.1.3), and of nsCertType.
const DIGITAL_SIGNATURE: u8 = 0x80;
const KEY_ENCIPHERMENT: u8 = 0x20;
const KEY_AGREEMENT: u8 = 0x08;
const NETSCAPE_CLIENT: u8 = 0x80;
const NETSCAPE_SERVER: u8 = 0x40;
const NETSCAPE_CA: u8 = 0x04;
