//! Certificate fields that rustls does not provide: version, validity, names and extensions.
//!
//! rustls verifies the certificate; this module only reads it.

use std::time::{SystemTime, UNIX_EPOCH};

use der::asn1::{AnyRef, GeneralizedTime, ObjectIdentifier, UtcTime};
use der::{Decode, ErrorKind, Reader, Result, SliceReader, Tag, TagNumber, Tagged};

/// A certificate in DER (RFC 5280 §4.1).
///
/// ```text
/// Certificate    ::= SEQUENCE { tbsCertificate, signatureAlgorithm, signatureValue }
/// TBSCertificate ::= SEQUENCE { version [0] EXPLICIT INTEGER DEFAULT v1, serialNumber INTEGER,
///     signature SEQUENCE, issuer SEQUENCE, validity SEQUENCE, subject SEQUENCE, ... }
/// Validity       ::= SEQUENCE { notBefore Time, notAfter Time }
/// ```
#[derive(Clone, Copy, Debug)]
pub(crate) struct ParsedCertificate<'a> {
    /// The version, from 1 to 3.
    pub(crate) version: u8,
    /// The contents of the validity field.
    validity: &'a [u8],
    /// The contents of the subject field: its relative distinguished names.
    pub(crate) subject: &'a [u8],
    /// The contents of the issuer field.
    issuer: &'a [u8],
    /// The fields after the subject.
    rest: &'a [u8],
}

/// An extension of a certificate.
pub(crate) struct Extension<'a> {
    /// Its identifier, criticality and value, as encoded.
    pub(crate) fields: &'a [u8],
    /// The DER inside its value.
    pub(crate) value: &'a [u8],
}

impl<'a> ParsedCertificate<'a> {
    pub(crate) fn from_der(bytes: &'a [u8]) -> Result<Self> {
        let mut certificate = contents(&mut SliceReader::new(bytes)?, Tag::Sequence)?;
        let mut tbs = contents(&mut certificate, Tag::Sequence)?;
        let mut first = AnyRef::decode(&mut tbs)?;
        let mut version = 1;
        if first.tag() == explicit(0) {
            version = u8::from_der(first.value())?.saturating_add(1);
            first = AnyRef::decode(&mut tbs)?;
        }
        first.tag().assert_eq(Tag::Integer)?;
        let _signature = contents(&mut tbs, Tag::Sequence)?;
        let issuer = element(&mut tbs, Tag::Sequence)?;
        let validity = element(&mut tbs, Tag::Sequence)?;
        let subject = element(&mut tbs, Tag::Sequence)?;
        Ok(Self {
            version,
            validity,
            subject,
            issuer,
            rest: tbs.read_slice(tbs.remaining_len())?,
        })
    }

    pub(crate) fn extension(&self, id: ObjectIdentifier) -> Option<Extension<'a>> {
        let field = elements(self.rest).find(|it| it.tag() == explicit(3))?;
        items(field.value()).map(AnyRef::value).find_map(|fields| {
            elements(fields)
                .next()
                .filter(|it| it.value() == id.as_bytes())?;
            let value = elements(fields).last()?.value();
            Some(Extension { fields, value })
        })
    }

    /// Whether its basic constraints make it a CA; none without that extension.
    pub(crate) fn is_ca(&self) -> Option<bool> {
        let mut constraints = items(self.extension(BASIC_CONSTRAINTS)?.value);
        Some(constraints.any(|it| it.tag() == Tag::Boolean && it.value() != [0]))
    }

    /// Whether it is a CA whose key usage, if any, includes keyCertSign.
    pub(crate) fn signs_certificates(&self) -> bool {
        let signs = |it: Extension<'_>| matches!(it.value, [_, _, _, bits, ..] if bits & 0x04 != 0);
        self.is_ca() == Some(true) && self.extension(KEY_USAGE).is_none_or(signs)
    }

    /// Whether its extended key usage, if any, includes a purpose.
    pub(crate) fn allows(&self, purpose: ObjectIdentifier) -> bool {
        self.extension(PURPOSES)
            .is_none_or(|all| items(all.value).any(|it| it.value() == purpose.as_bytes()))
    }

    /// The first and the last second in which the certificate is valid.
    pub(crate) fn validity(&self) -> Result<(SystemTime, SystemTime)> {
        let mut validity = SliceReader::new(self.validity)?;
        let not_before = AnyRef::decode(&mut validity)?;
        let not_after = AnyRef::decode(&mut validity)?;
        // Some certificates are valid from 1950, the first year of UTCTime. That is before the Unix
        // epoch.
        let not_before = time(not_before).unwrap_or(UNIX_EPOCH);
        Ok((not_before, time(not_after)?))
    }
}

/// Whether a certificate names itself as its issuer.
pub(crate) fn is_self_signed(certificate: &[u8]) -> bool {
    ParsedCertificate::from_der(certificate).is_ok_and(|it| it.issuer == it.subject)
}

/// The elements in these bytes, up to the first damaged one.
pub(crate) fn elements(bytes: &[u8]) -> impl Iterator<Item = AnyRef<'_>> {
    let mut reader = SliceReader::new(bytes).ok();
    std::iter::from_fn(move || AnyRef::decode(reader.as_mut()?).ok())
}

/// The elements inside a sequence.
fn items(sequence: &[u8]) -> impl Iterator<Item = AnyRef<'_>> {
    elements(sequence).flat_map(|it| elements(it.value()))
}

/// Reads an element with this tag and returns a reader for its contents.
pub(crate) fn contents<'a>(reader: &mut SliceReader<'a>, tag: Tag) -> Result<SliceReader<'a>> {
    SliceReader::new(element(reader, tag)?)
}

/// Reads an element with this tag and returns its contents.
fn element<'a>(reader: &mut SliceReader<'a>, tag: Tag) -> Result<&'a [u8]> {
    let element = AnyRef::decode(reader)?;
    element.tag().assert_eq(tag)?;
    Ok(element.value())
}

/// UTCTime through the year 2049, GeneralizedTime after it (RFC 5280 §4.1.2.5).
pub(crate) fn time(element: AnyRef<'_>) -> Result<SystemTime> {
    let since_epoch = match element.tag() {
        Tag::UtcTime => element.decode_as::<UtcTime>()?.to_unix_duration(),
        _ => element.decode_as::<GeneralizedTime>()?.to_unix_duration(),
    };
    UNIX_EPOCH
        .checked_add(since_epoch)
        .ok_or_else(|| ErrorKind::DateTime.into())
}

/// The tag `[number] EXPLICIT`.
pub(crate) fn explicit(number: u32) -> Tag {
    TagNumber(number).context_specific(true)
}

pub(crate) const fn oid(dotted: &str) -> ObjectIdentifier {
    ObjectIdentifier::new_unwrap(dotted)
}

// Extensions and purposes (RFC 5280 §4.2.1).
pub(crate) const SUBJECT_KEY_ID: ObjectIdentifier = oid("2.5.29.14");
pub(crate) const KEY_USAGE: ObjectIdentifier = oid("2.5.29.15");
pub(crate) const ALTERNATIVE_NAMES: ObjectIdentifier = oid("2.5.29.17");
pub(crate) const BASIC_CONSTRAINTS: ObjectIdentifier = oid("2.5.29.19");
pub(crate) const AUTHORITY_KEY_ID: ObjectIdentifier = oid("2.5.29.35");
pub(crate) const PURPOSES: ObjectIdentifier = oid("2.5.29.37");
pub(crate) const SERVER_AUTH: ObjectIdentifier = oid("1.3.6.1.5.5.7.3.1");
pub(crate) const CLIENT_AUTH: ObjectIdentifier = oid("1.3.6.1.5.5.7.3.2");
