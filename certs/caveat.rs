//! Properties of usable files that can still keep peers out.

use rustls::pki_types::CertificateDer;

use crate::provider::is_root;
use crate::x509::ParsedCertificate;

/// A reason for a warning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Caveat {
    /// The certificate for clients has no alternative name.
    NoAlternativeName,
    /// A certificate in the CA file for clients is self-signed with version 1, and so counts as a CA.
    OldClientCa,
    /// A certificate in the CA file for the broker is self-signed with version 1, and so counts as a CA.
    OldBrokerCa,
    /// A revocation list is past its next update.
    OverdueRevocationList,
}

pub(crate) fn has_old_root(certificates: &[CertificateDer<'_>]) -> bool {
    let mut parsed = certificates
        .iter()
        .flat_map(|it| ParsedCertificate::from_der(it));
    parsed.any(|it| it.version == 1 && is_root(&it))
}

pub(crate) fn has_version_1(certificate: &CertificateDer<'_>) -> bool {
    ParsedCertificate::from_der(certificate).is_ok_and(|it| it.version == 1)
}
