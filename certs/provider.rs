//! The cryptography provider: AWS-LC through aws-lc-rs. Only this module selects it.

use std::sync::{Arc, LazyLock};

use aws_lc_rs::digest::{Context, SHA256, SHA256_OUTPUT_LEN};
use aws_lc_rs::signature::{ECDSA_P384_SHA384_ASN1_SIGNING, EcdsaKeyPair};
use rustls::crypto::aws_lc_rs::{Ticketer, default_provider};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{PrivateKeyDer, SignatureVerificationAlgorithm};
use rustls::server::ProducesTickets;
use rustls::sign::SigningKey;
use rustls::version::{TLS12, TLS13};
use rustls::{CertificateError, SupportedProtocolVersion};

use crate::MinVersion;
use crate::curves::Curves;
use crate::x509::{ParsedCertificate, Signed, algorithm_and_bits};

/// The provider for rustls.
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(default_provider())
}

/// The provider with only these key exchanges.
pub(crate) fn provider_with(curves: &Curves) -> Arc<CryptoProvider> {
    let mut provider = default_provider();
    provider
        .kx_groups
        .retain(|group| curves.contains(group.name()));
    Arc::new(provider)
}

/// The provider's algorithms for verifying signatures.
pub(crate) static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> =
    LazyLock::new(|| default_provider().signature_verification_algorithms);

/// Whether something in the operator's files is from this key of a CA. This is no proof: for algorithms that
/// the provider lacks, such as SHA-1 or RSA with a short key, the key identifiers decide.
pub(crate) fn may_have_signed(ca: &ParsedCertificate<'_>, signed: &Signed<'_>) -> bool {
    let (key_kind, key) = algorithm_and_bits(ca.public_key()).unwrap_or_default();
    let is_short = *rustls::pki_types::alg_id::RSA_ENCRYPTION == *key_kind && key.len() < 2048 / 8;
    let is_key_known = ALGORITHMS
        .all
        .iter()
        .any(|it| *it.public_key_alg_id() == *key_kind);
    match check_signed(ca, signed) {
        Ok(()) => true,
        Err(CertificateError::BadSignature) if is_key_known && !is_short => false,
        Err(_) => ca.matches_key_id(signed),
    }
}

/// Whether a certificate is its own issuer. Version 1 has no key identifiers, so only its signature tells a root from
/// a device that has the subject of its CA.
pub(crate) fn is_root(certificate: &ParsedCertificate<'_>) -> bool {
    certificate.is_self_signed()
        && (certificate.version > 1 || may_have_signed(certificate, &certificate.signed))
}

/// Proves that this key of a CA has signed something.
pub(crate) fn check_signed(
    ca: &ParsedCertificate<'_>,
    signed: &Signed<'_>,
) -> Result<(), CertificateError> {
    let (kind, signature) = algorithm_and_bits(signed.signature).unwrap_or_default();
    let mut algorithms = ALGORITHMS
        .all
        .iter()
        .filter(|it| *it.signature_alg_id() == *kind)
        .peekable();
    if algorithms.peek().is_none() {
        return Err(CertificateError::UnsupportedSignatureAlgorithmContext {
            signature_algorithm_id: kind.to_vec(),
            supported_algorithms: ALGORITHMS
                .all
                .iter()
                .map(|it| it.signature_alg_id())
                .collect(),
        });
    }

    match algorithms.any(|it| verifies(*it, ca, signed.message, signature)) {
        true => Ok(()),
        false => Err(CertificateError::BadSignature),
    }
}

/// Whether an algorithm suits the key of `signer`, and accepts the signature.
pub(crate) fn verifies(
    algorithm: &dyn SignatureVerificationAlgorithm,
    signer: &ParsedCertificate<'_>,
    message: &[u8],
    signature: &[u8],
) -> bool {
    algorithm_and_bits(signer.public_key()).is_some_and(|(kind, key)| {
        *algorithm.public_key_alg_id() == *kind
            && algorithm.verify_signature(key, message, signature).is_ok()
    })
}

/// The allowed TLS versions. The provider supports all versions in this list.
pub(crate) fn versions(min: MinVersion) -> &'static [&'static SupportedProtocolVersion] {
    match min {
        MinVersion::Tls12 => &FROM_TLS12,
        MinVersion::Tls13 => &FROM_TLS13,
    }
}

/// Encrypts session tickets, with keys that are replaced every six hours.
///
/// None if the system provides no randomness. Sessions are not resumed in that case.
pub(crate) fn ticketer() -> Option<Arc<dyn ProducesTickets>> {
    Ticketer::new().ok()
}

/// A new key for ECDSA with P-384, because rustls regards the smaller curves as weakened.
pub(crate) fn generate_key() -> Option<Arc<dyn SigningKey>> {
    let pair = EcdsaKeyPair::generate(&ECDSA_P384_SHA384_ASN1_SIGNING).ok()?;
    let key = PrivateKeyDer::Pkcs8(pair.to_pkcs8v1().ok()?.as_ref().to_vec().into());
    provider().key_provider.load_private_key(key).ok()
}

pub(crate) fn random<const N: usize>() -> Option<[u8; N]> {
    let mut bytes = [0; N];
    aws_lc_rs::rand::fill(&mut bytes).ok()?;
    Some(bytes)
}

/// A hash that detects changed contents. It does not reveal a private key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Fingerprint([u8; SHA256_OUTPUT_LEN]);

impl Fingerprint {
    /// The fingerprint of all parts in their order, including their boundaries.
    pub(crate) fn of<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let mut context = Context::new(&SHA256);
        for part in parts {
            context.update(&part.len().to_be_bytes());
            context.update(part);
        }
        let mut bytes = [0; SHA256_OUTPUT_LEN];
        bytes.copy_from_slice(context.finish().as_ref());
        Self(bytes)
    }
}

static FROM_TLS12: [&SupportedProtocolVersion; 2] = [&TLS13, &TLS12];
static FROM_TLS13: [&SupportedProtocolVersion; 1] = [&TLS13];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generated_key_has_the_curve_p384() {
        let scheme = rustls::SignatureScheme::ECDSA_NISTP384_SHA384;
        assert!(generate_key().unwrap().choose_scheme(&[scheme]).is_some());
    }

    #[test]
    fn a_fingerprint_depends_on_contents_and_boundaries() {
        let of = |parts: &[&[u8]]| Fingerprint::of(parts.iter().copied());
        assert_eq!(of(&[b"ab", b"c"]), of(&[b"ab", b"c"]));
        assert_ne!(of(&[b"ab", b"c"]), of(&[b"a", b"bc"]));
        assert_ne!(of(&[b"ab"]), of(&[b"ab", b""]));
        assert_ne!(of(&[]), of(&[b""]));
    }
}
