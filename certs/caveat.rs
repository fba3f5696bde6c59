//! Properties of usable files that can still keep peers out.

use rustls::pki_types::CertificateDer;

use crate::x509::ParsedCertificate;

/// A reason for a warning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Caveat {
    /// The certificate for clients has no alternative name.
    NoAlternativeName,
    /// A certificate in the CA file for clients has version 1.
    OldClientCa,
    /// A certificate in the CA file for the broker has version 1.
    OldBrokerCa,
    /// A revocation list is past its next update.
    OverdueRevocationList,
}

pub(crate) fn has_version_1(certificates: &[CertificateDer<'_>]) -> bool {
    certificates
        .iter()
        .any(|it| ParsedCertificate::from_der(it).is_ok_and(|it| it.version == 1))
}
