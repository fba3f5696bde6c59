//! The reader of certificates and revocation lists, which sees a peer's bytes before they are verified.

#[allow(dead_code, reason = "some constants are only for issuing certificates")]
#[path = "../../../certs/x509.rs"]
mod reader;

use reader::{ParsedCertificate, ParsedList, algorithm_and_bits};

/// No field causes a panic, each one is covered by the signature, and a part of a certificate is none.
pub fn x509(bytes: &[u8]) {
    if let Ok(list) = ParsedList::from_der(bytes) {
        assert_within(list.number(), list.signed.message);
    }
    let Ok(it) = ParsedCertificate::from_der(bytes) else {
        return;
    };
    let (algorithm, key) = algorithm_and_bits(it.public_key()).unwrap_or_default();
    let key_id = it.signed.authority_key_id().unwrap_or_default();
    for field in [it.serial, it.issuer, it.subject, algorithm, key, key_id] {
        assert_within(field, it.signed.message);
    }
    std::hint::black_box((
        it.validity().ok(),
        it.is_self_signed(),
        it.is_bare(bytes),
        it.signs_certificates(),
        it.max_path_len(),
        it.has_dns_name(),
        it.domains(),
        it.allows(reader::CLIENT_AUTH),
        it.has_unknown_critical_extension(),
    ));
    let shorter = it.signed.message.len() + it.signed.signature.len();
    assert!(ParsedCertificate::from_der(&bytes[..shorter]).is_err());
}

fn assert_within(field: &[u8], signed: &[u8]) {
    let (inner, outer) = (field.as_ptr_range(), signed.as_ptr_range());
    assert!(field.is_empty() || outer.start <= inner.start && inner.end <= outer.end);
}
