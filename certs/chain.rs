//! The verification of a peer's certificates against a CA file.
//!
//! webpki finds the paths from the peer to an entry of the file, and verifies their signatures, dates and
//! constraints. One of these paths must also pass the checks that webpki omits and OpenSSL makes.
//!
//! The verdict on a client is that of `openssl verify -purpose sslclient`, with `-crl_check_all` if there are revocation
//! lists. `tests/clients/scripts/chains.py` compares the two. They differ only in these cases:
//!
//! | case | sizegate | OpenSSL |
//! | --- | --- | --- |
//! | The file contains an intermediate CA, but not its root. | admits | refuses |
//! | A certificate has one valid path to a CA, and also invalid ones. | admits | may refuse |
//! | A signature is valid, but its key identifier is wrong. | admits | may refuse |
//! | A revocation list is outside its dates. | applies the list | refuses all clients |
//! | No revocation list covers an intermediate CA or a self-signed device. | admits | refuses |
//! | A list for one distribution point is the only one for a certificate of version 3 that names none. | applies the list | refuses |
//! | An entry of version 3 spells its issuer in another encoding, or has its issuer's subject and no key identifiers. | trusts it as a root | checks its issuer |
//! | A root is on its own revocation list. | admits | refuses |
//! | An intermediate CA in the file has a DNS name that its root's name constraints forbid. | admits | refuses |
//! | The client sends an intermediate CA that constrains directory names, URIs or mail addresses. | refuses, unless that CA is in the file | checks the constraints |
//! | The client's own certificate has `CA:TRUE`, and is not a self-signed certificate in the file. | refuses | admits |
//! | The client's certificate has version 1, and its CA is not in the file or is under name constraints; see `version_1.rs`. | refuses | may admit |
//! | The client's certificate has the subject of the CA that has signed it, and no key identifiers. | admits | may refuse |
//! | A certificate that the client sends has extensions despite version 1, uses a weak algorithm, or marks its policies as critical. | refuses | admits |

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;

use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime};
use rustls::{CertificateError, OtherError};
use webpki::{EndEntityCert, KeyUsage, RevocationOptions, RevocationOptionsBuilder, VerifiedPath};

use crate::ca_file::{Below, CaFile, Entry};
use crate::name_constraints;
use crate::provider::ALGORITHMS;
use crate::purpose::{CaFault, Purpose, allows_common_names, check_dates};
use crate::x509::ParsedCertificate;

/// Verifies a peer's own certificate, with the issuers that the peer has sent.
pub(crate) fn verify(
    file: &CaFile,
    own: &CertificateDer<'_>,
    issuers: &[CertificateDer<'_>],
    now: UnixTime,
) -> Result<(), CertificateError> {
    let peer = CertifiedPeer {
        file,
        own: EndEntityCert::try_from(own).map_err(from_webpki)?,
        parsed: parse(own)?,
        now,
    };
    check_dates(&peer.parsed, now)?;
    file.purpose().check_peer(&peer.parsed)?;
    match file.lists(own) {
        true => file.revoked().check(&peer.parsed, &peer.parsed),
        false => peer.find_path(issuers),
    }
}

struct CertifiedPeer<'a> {
    file: &'a CaFile,
    own: EndEntityCert<'a>,
    parsed: ParsedCertificate<'a>,
    now: UnixTime,
}

type PathCheck<'a> = &'a dyn Fn(&VerifiedPath<'_>) -> Result<(), webpki::Error>;

impl CertifiedPeer<'_> {
    fn find_path(&self, issuers: &[CertificateDer<'_>]) -> Result<(), CertificateError> {
        let sent = issuers.iter().flat_map(|it| parse(it)).chain([self.parsed]);
        let names = BTreeSet::from_iter(sent.map(|it| it.issuer));
        let (anchors, entries): (Vec<_>, Vec<_>) = names
            .iter()
            .flat_map(|name| self.file.named(name).take(MAX_NAMESAKES))
            .filter_map(|it| Some((name_constraints::anchor(&it.der)?, it)))
            .unzip();
        let refusal = Cell::new(None);
        let check = |path: &VerifiedPath<'_>| {
            // A renewed CA has equal anchors with different dates.
            let found = anchors
                .iter()
                .zip(&entries)
                .find(|(it, _)| std::ptr::eq(*it, path.anchor()));
            let (_, entry) = found.ok_or(webpki::Error::UnknownIssuer)?;
            self.check_path(path, entry).map_err(|error| {
                refusal.set(Some(error));
                webpki::Error::UnknownIssuer
            })
        };
        self.ask_webpki(&anchors, issuers, None, Some(&check))
            .map_err(|error| refusal.take().unwrap_or(error))
    }

    /// Checks a path that ends at `entry`.
    fn check_path(&self, path: &VerifiedPath<'_>, entry: &Entry) -> Result<(), CertificateError> {
        let sent = Vec::from_iter(path.intermediate_certificates().map(|it| it.der()));
        let mut issuer = entry.parsed();
        let mut cas = 0;
        // Name constraints do not apply to a CA that only renews its own key (RFC 5280 §6.1.3).
        let mut constrained = vec![self.parsed];

        for ca in sent.iter().rev() {
            let ca = parse(ca)?;
            self.file.purpose().check_ca(&ca)?;
            if self.file.revoked().contain(&ca, &issuer) {
                return Err(CaFault::Revoked.into());
            } else if !allows_common_names(&ca, &self.parsed) {
                return Err(CaFault::NameConstraints.into());
            }
            cas += usize::from(!ca.is_self_issued());
            constrained.extend((!ca.is_self_issued()).then_some(ca));
            issuer = ca;
        }

        let obeys = &|above: &Entry| {
            let ca = above.parsed();
            allows_common_names(&ca, &self.parsed)
                && constrained
                    .iter()
                    .all(|certificate| name_constraints::allow(&ca, certificate))
                && name_constraints::anchor(&above.der).is_some_and(|above| {
                    let anchor = TrustAnchor {
                        name_constraints: above.name_constraints,
                        ..path.anchor().clone()
                    };
                    anchor.name_constraints.is_none()
                        || self.ask_webpki(&[anchor], &sent, None, None).is_ok()
                })
        };

        self.file
            .check(entry, Below { cas, obeys }, &[], self.now)?;
        self.check_not_revoked(&issuer)
    }

    /// With revocation lists, one must cover the peer's own certificate, as in mosquitto.
    fn check_not_revoked(&self, issuer: &ParsedCertificate<'_>) -> Result<(), CertificateError> {
        let revoked = self.file.revoked();
        if revoked.is_empty() {
            return Ok(());
        }
        revoked.check_signer(issuer)?;
        let lists = revoked.of(issuer);
        let lists = RevocationOptionsBuilder::new(&lists)
            .map_err(|_| CertificateError::UnknownRevocationStatus)?;
        let anchor = TrustAnchor {
            subject: issuer.subject.into(),
            subject_public_key_info: issuer.public_key().into(),
            name_constraints: None,
        };
        self.ask_webpki(&[anchor], &[], Some(lists.build()), None)
    }

    fn ask_webpki(
        &self,
        anchors: &[TrustAnchor<'_>],
        issuers: &[CertificateDer<'_>],
        lists: Option<RevocationOptions<'_>>,
        check: Option<PathCheck<'_>>,
    ) -> Result<(), CertificateError> {
        let usage = match self.file.purpose() {
            Purpose::Client => KeyUsage::client_auth(),
            Purpose::Server => KeyUsage::server_auth(),
        };
        self.own
            .verify_for_usage(
                ALGORITHMS.all,
                anchors,
                issuers,
                self.now,
                usage,
                lists,
                check,
            )
            .map(drop)
            .map_err(from_webpki)
    }
}

fn parse(certificate: &[u8]) -> Result<ParsedCertificate<'_>, CertificateError> {
    ParsedCertificate::from_der(certificate).map_err(|_| CertificateError::BadEncoding)
}

impl From<CaFault> for CertificateError {
    fn from(fault: CaFault) -> Self {
        Self::Other(OtherError(Arc::new(fault)))
    }
}

/// rustls chooses the TLS alert by the variant.
fn from_webpki(error: webpki::Error) -> CertificateError {
    use {CertificateError as C, webpki::Error as W};
    match error {
        W::BadDer | W::BadDerTime | W::TrailingData(_) => C::BadEncoding,
        W::CertExpired { time, not_after } => C::ExpiredContext { time, not_after },
        W::CertNotValidYet { time, not_before } => C::NotValidYetContext { time, not_before },
        W::CertRevoked => C::Revoked,
        W::InvalidSignatureForPublicKey => C::BadSignature,
        W::RequiredEkuNotFoundContext(_) => C::InvalidPurpose,
        W::UnknownIssuer => C::UnknownIssuer,
        W::UnknownRevocationStatus => C::UnknownRevocationStatus,
        W::UnsupportedSignatureAlgorithmContext(it) => C::UnsupportedSignatureAlgorithmContext {
            signature_algorithm_id: it.signature_algorithm_id,
            supported_algorithms: it.supported_algorithms,
        },
        _ => C::Other(OtherError(Arc::new(error))),
    }
}

/// webpki tries no more signatures than this.
pub(crate) const MAX_NAMESAKES: usize = 100;
