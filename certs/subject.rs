//! The subject of a client certificate as text: `CN=alice,O=Acme` (RFC 4514).
//!
//! The text identifies a client, so different subjects must have different texts. Values in unknown
//! encodings are written in hexadecimal, and special characters are escaped. Attribute types that RFC
//! 4514 does not name are spelled as in OpenSSL.

use std::fmt::Write;

use der::asn1::{AnyRef, ObjectIdentifier};
use der::{Decode, ErrorKind, Reader, SliceReader, Tag, Tagged};
use rustls::pki_types::CertificateDer;

use crate::x509::{self, ParsedCertificate, oid};

/// The subject of a verified certificate, with the most specific part first.
///
/// It is empty if the certificate identifies its owner only in a subjectAltName. The handshake limits
/// certificates to 64 KiB, and the text is at most three times as long.
pub fn subject(certificate: &CertificateDer<'_>) -> Result<String, SubjectError> {
    let names = rdn_sequence(certificate).map_err(|_| SubjectError)?;
    Ok(names.join(","))
}

/// The first common name in the subject of a certificate, without escapes. None if it contains NUL, at which
/// a broker might end the name.
pub fn common_name(certificate: &CertificateDer<'_>) -> Option<String> {
    let subject = ParsedCertificate::from_der(certificate).ok()?.subject;
    common_names(subject)
        .next()?
        .filter(|name| !name.contains('\0'))
}

/// Each common name in a subject, if its encoding is known.
pub(crate) fn common_names(subject: &[u8]) -> impl Iterator<Item = Option<String>> {
    let attributes = x509::elements(subject).flat_map(|set| x509::elements(set.value()));
    let values = attributes.filter_map(|attribute| {
        let mut fields = SliceReader::new(attribute.value()).ok()?;
        let kind = descriptor(ObjectIdentifier::decode(&mut fields).ok()?)?;
        fields
            .read_slice(fields.remaining_len())
            .ok()
            .filter(|_| kind == "CN")
    });
    values.map(text)
}

/// The subject of a certificate cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the subject of the certificate is malformed")]
pub struct SubjectError;

/// The relative distinguished names, the last one first (RFC 4514 §2.1).
///
/// ```text
/// RDNSequence               ::= SEQUENCE OF RelativeDistinguishedName
/// RelativeDistinguishedName ::= SET OF AttributeTypeAndValue
/// ```
fn rdn_sequence(certificate: &[u8]) -> der::Result<Vec<String>> {
    let mut sequence = SliceReader::new(ParsedCertificate::from_der(certificate)?.subject)?;
    let mut names = Vec::new();
    while !sequence.is_finished() {
        let mut set = x509::contents(&mut sequence, Tag::Set)?;
        let mut name = attribute(&mut set)?;
        while !set.is_finished() {
            name.push('+');
            name.push_str(&attribute(&mut set)?);
        }
        names.push(name);
    }
    names.reverse();
    Ok(names)
}

/// An attribute type and its value (RFC 4514 §2.3).
///
/// ```text
/// AttributeTypeAndValue ::= SEQUENCE { type OBJECT IDENTIFIER, value ANY }
/// ```
fn attribute(set: &mut SliceReader<'_>) -> der::Result<String> {
    let mut sequence = x509::contents(set, Tag::Sequence)?;
    let oid = ObjectIdentifier::decode(&mut sequence)?;
    let value = sequence.read_slice(sequence.remaining_len())?;
    if value.is_empty() {
        return Err(ErrorKind::Failed.into());
    }
    match (descriptor(oid), text(value)) {
        (Some(descriptor), Some(text)) => Ok(format!("{descriptor}={}", escaped(&text))),
        (Some(descriptor), None) => Ok(format!("{descriptor}=#{}", hexadecimal(value))),
        // A type without a short name has a hexadecimal value (RFC 4514 §2.4).
        (None, _) => Ok(format!("{oid}=#{}", hexadecimal(value))),
    }
}

/// The registered short name of an attribute type.
fn descriptor(oid: ObjectIdentifier) -> Option<&'static str> {
    let found = DESCRIPTORS.iter().find(|(known, _)| *known == oid);
    found.map(|(_, descriptor)| *descriptor)
}

/// The value as text, if its encoding is known.
pub(crate) fn text(value: &[u8]) -> Option<String> {
    let value = AnyRef::from_der(value).ok()?;
    let bytes = value.value();
    match value.tag() {
        Tag::Utf8String => std::str::from_utf8(bytes).ok().map(str::to_owned),
        // PrintableString allows fewer characters than ASCII, but not all issuers respect that.
        Tag::PrintableString | Tag::Ia5String | Tag::NumericString | Tag::VisibleString => {
            let bytes = bytes.is_ascii().then_some(bytes)?;
            std::str::from_utf8(bytes).ok().map(str::to_owned)
        }
        // Officially T.61, in practice Latin-1. OpenSSL and Go also read it this way.
        Tag::TeletexString => Some(bytes.iter().copied().map(char::from).collect()),
        Tag::BmpString => {
            let (units, rest) = bytes.as_chunks::<2>();
            let units = units.iter().map(|unit| u16::from_be_bytes(*unit));
            let text = char::decode_utf16(units).collect::<Result<_, _>>();
            text.ok().filter(|_| rest.is_empty())
        }
        _ => None,
    }
}

/// Escapes special characters (RFC 4514 §2.4), and also control characters, because the text is logged.
fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let last = text.chars().count().saturating_sub(1);
    for (position, character) in text.chars().enumerate() {
        match character {
            '"' | '+' | ',' | ';' | '<' | '>' | '\\' => out.extend(['\\', character]),
            '#' if position == 0 => out.push_str("\\#"),
            ' ' if position == 0 || position == last => out.push_str("\\ "),
            control if control.is_control() => {
                for byte in control.encode_utf8(&mut [0; 4]).bytes() {
                    // Writing to a string does not fail.
                    let _ = write!(out, "\\{byte:02X}");
                }
            }
            plain => out.push(plain),
        }
    }
    out
}

fn hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02X}")).collect()
}

/// RFC 4514 §3, then RFC 4519 and, for mail addresses, RFC 2985.
const DESCRIPTORS: [(ObjectIdentifier, &str); 21] = [
    (oid("2.5.4.3"), "CN"),
    (oid("2.5.4.7"), "L"),
    (oid("2.5.4.8"), "ST"),
    (oid("2.5.4.10"), "O"),
    (oid("2.5.4.11"), "OU"),
    (oid("2.5.4.6"), "C"),
    (oid("2.5.4.9"), "STREET"),
    (oid("0.9.2342.19200300.100.1.25"), "DC"),
    (oid("0.9.2342.19200300.100.1.1"), "UID"),
    (oid("2.5.4.4"), "SN"),
    (oid("2.5.4.5"), "serialNumber"),
    (oid("2.5.4.12"), "title"),
    (oid("2.5.4.13"), "description"),
    (oid("2.5.4.15"), "businessCategory"),
    (oid("2.5.4.17"), "postalCode"),
    (oid("2.5.4.41"), "name"),
    (oid("2.5.4.42"), "GN"),
    (oid("2.5.4.43"), "initials"),
    (oid("2.5.4.44"), "generationQualifier"),
    (oid("2.5.4.46"), "dnQualifier"),
    (oid("1.2.840.113549.1.9.1"), "emailAddress"),
];
