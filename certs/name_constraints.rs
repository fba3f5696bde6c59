//! The name constraints of a CA on directory names, URIs and mail addresses (RFC 5280 §4.2.1.10).
//!
//! webpki compares only DNS names and IP addresses, and refuses every certificate that has another constrained kind
//! of name. So the constraints of an entry of the CA file are divided: this module compares those three kinds as
//! OpenSSL does, and webpki gets the rest.

use der::asn1::{AnyRef, ObjectIdentifier};
use der::{Encode, Tag, TagNumber, Tagged};
use rustls::pki_types::{CertificateDer, TrustAnchor};

use crate::subject::text;
use crate::x509::{ParsedCertificate, elements, explicit, oid};

/// The anchor of a CA, with only the constraints that are left to webpki.
pub(crate) fn anchor<'a>(ca: &'a CertificateDer<'a>) -> Option<TrustAnchor<'a>> {
    let mut anchor = webpki::anchor_from_trusted_cert(ca).ok()?;
    // Damaged constraints stay whole, and webpki refuses them.
    if let Some(rest) = anchor.name_constraints.as_deref().and_then(left_to_webpki) {
        anchor.name_constraints = (!rest.is_empty()).then(|| rest.into());
    }
    Some(anchor)
}

/// Whether the constraints of a CA allow the subject, the URIs and the mail addresses of a certificate below it.
pub(crate) fn allow(ca: &ParsedCertificate<'_>, below: &ParsedCertificate<'_>) -> bool {
    let [permitted, excluded] = [PERMITTED, EXCLUDED].map(|number| {
        let lists = elements(ca.name_constraints()).filter(|it| it.tag() == explicit(number));
        let subtrees = lists.flat_map(|list| elements(list.value()));
        Vec::from_iter(subtrees.filter_map(base))
    });
    let subject = (!below.subject.is_empty()).then_some(Name::Directory(below.subject));
    let mut names = below
        .alternative_names()
        .filter_map(Name::of)
        .chain(subject)
        .chain(other_mail_addresses(below).map(Name::Mail));
    names.all(|name| {
        let mut limits = permitted
            .iter()
            .filter_map(|base| name.compare(base))
            .peekable();
        let is_permitted = limits.peek().is_none() || limits.any(|it| it == Match::Within);
        let mut bans = excluded.iter().filter_map(|base| name.compare(base));
        is_permitted && bans.all(|it| it == Match::Outside)
    })
}

/// The mail addresses in the subject (RFC 5280 §4.1.2.6), and the internationalized ones (RFC 9598).
fn other_mail_addresses<'a>(certificate: &ParsedCertificate<'a>) -> impl Iterator<Item = &'a [u8]> {
    let value_of = |kind: ObjectIdentifier, pair: AnyRef<'a>| {
        let mut fields = elements(pair.value());
        let is_kind = fields.next()?.value() == kind.as_bytes();
        fields.next().filter(|_| is_kind).map(AnyRef::value)
    };
    let in_subject = elements(certificate.subject)
        .flat_map(|part| elements(part.value()))
        .filter_map(move |attribute| value_of(EMAIL_ADDRESS, attribute));
    let internationalized = certificate
        .alternative_names()
        .filter(|name| name.tag() == explicit(0))
        .filter_map(move |name| value_of(SMTP_UTF8_MAILBOX, name))
        .filter_map(|value| elements(value).next().map(AnyRef::value));
    in_subject.chain(internationalized)
}

/// A name of a kind that this module compares, or the base of a subtree of such names.
#[derive(Clone, Copy, Debug)]
enum Name<'a> {
    /// The relative distinguished names.
    Directory(&'a [u8]),
    Uri(&'a [u8]),
    Mail(&'a [u8]),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Match {
    Within,
    Outside,
    /// The name has no host, so it is neither known to be permitted nor known not to be excluded.
    Unreadable,
}

impl<'a> Name<'a> {
    /// Reads a GeneralName (RFC 5280 §4.2.1.6).
    fn of(name: AnyRef<'a>) -> Option<Self> {
        let implicit = |number| TagNumber(number).context_specific(false);
        match name.tag() {
            tag if tag == implicit(1) => Some(Self::Mail(name.value())),
            tag if tag == implicit(6) => Some(Self::Uri(name.value())),
            tag if tag == explicit(4) => {
                Some(Self::Directory(elements(name.value()).next()?.value()))
            }
            _ => None,
        }
    }

    /// `None` if the subtree is about another kind of name.
    fn compare(self, base: &Name<'_>) -> Option<Match> {
        let is_within = match (self, *base) {
            (Self::Directory(name), Name::Directory(base)) => {
                Some(canonical(name).starts_with(&canonical(base)))
            }
            (Self::Uri(uri), Name::Uri(base)) => {
                host_of(uri).map(|host| is_host_within(host, base))
            }
            (Self::Mail(address), Name::Mail(base)) => is_mail_within(address, base),
            _ => return None,
        };
        Some(match is_within {
            Some(true) => Match::Within,
            Some(false) => Match::Outside,
            None => Match::Unreadable,
        })
    }
}

/// The base of a subtree, if this module compares it. A subtree with a minimum or a maximum is left to webpki.
fn base(subtree: AnyRef<'_>) -> Option<Name<'_>> {
    match whole_elements(subtree.value())?[..] {
        [base] => Name::of(base),
        _ => None,
    }
}

/// The constraints without the subtrees that this module compares; `None` if they are damaged.
fn left_to_webpki(constraints: &[u8]) -> Option<Vec<u8>> {
    let mut rest = Vec::new();
    for list in whole_elements(constraints)? {
        let mut subtrees = Vec::new();
        for subtree in whole_elements(list.value())? {
            if base(subtree).is_none() {
                subtree.encode_to_vec(&mut subtrees).ok()?;
            }
        }
        if !subtrees.is_empty() {
            let list = AnyRef::new(list.tag(), &subtrees).ok()?;
            list.encode_to_vec(&mut rest).ok()?;
        }
    }
    Some(rest)
}

/// The elements in these bytes; `None` if one is damaged.
fn whole_elements(bytes: &[u8]) -> Option<Vec<AnyRef<'_>>> {
    let all = Vec::from_iter(elements(bytes));
    let lens = all
        .iter()
        .map(|it| usize::try_from(it.encoded_len().ok()?).ok());
    (lens.sum::<Option<usize>>()? == bytes.len()).then_some(all)
}

/// The parts of a directory name, each as its sorted attributes.
fn canonical(name: &[u8]) -> Vec<Vec<Vec<u8>>> {
    let parts = elements(name).map(|part| {
        let mut attributes = Vec::from_iter(elements(part.value()).map(canonical_attribute));
        attributes.sort();
        attributes
    });
    parts.collect()
}

/// The type and the value of an attribute. In a text, the encoding, the case and further spaces make no difference.
fn canonical_attribute(attribute: AnyRef<'_>) -> Vec<u8> {
    let mut canonical = Vec::new();
    for field in elements(attribute.value()) {
        let encoded = field.to_der().unwrap_or_default();
        match text(&encoded) {
            Some(text) => {
                let words = Vec::from_iter(text.split_ascii_whitespace());
                let words = words.join(" ").to_ascii_lowercase();
                let field = AnyRef::new(Tag::Utf8String, words.as_bytes());
                canonical.extend(field.and_then(|it| it.to_der()).unwrap_or(encoded));
            }
            None => canonical.extend(encoded),
        }
    }
    canonical
}

/// The host in `scheme://user@host:port/path`.
fn host_of(uri: &[u8]) -> Option<&[u8]> {
    let (_scheme, rest) = std::str::from_utf8(uri).ok()?.split_once(':')?;
    let authority = rest.strip_prefix("//")?.split(['/', '?', '#']).next()?;
    let host = authority.rsplit('@').next()?.split(':').next()?;
    (!host.is_empty()).then_some(host.as_bytes())
}

/// A base that begins with a dot stands for all hosts below it. Any other base is one host.
fn is_host_within(host: &[u8], base: &[u8]) -> bool {
    let (host, base) = (host.to_ascii_lowercase(), base.to_ascii_lowercase());
    if base.starts_with(b".") {
        host.len() > base.len() && host.ends_with(&base)
    } else {
        host == base
    }
}

/// A base is one mailbox, or stands for hosts. `None` if the address has no host in ASCII, as a base has.
fn is_mail_within(address: &[u8], base: &[u8]) -> Option<bool> {
    let (mailbox, host) = std::str::from_utf8(address).ok()?.rsplit_once('@')?;
    let base = std::str::from_utf8(base).ok().filter(|_| host.is_ascii())?;
    let (only_mailbox, hosts) = base.rsplit_once('@').unwrap_or(("", base));
    let has_mailbox = only_mailbox.is_empty() || only_mailbox == mailbox;
    Some(has_mailbox && is_host_within(host.as_bytes(), hosts.as_bytes()))
}

const EMAIL_ADDRESS: ObjectIdentifier = oid("1.2.840.113549.1.9.1");
const SMTP_UTF8_MAILBOX: ObjectIdentifier = oid("1.3.6.1.5.5.7.8.9");

// The tags of the two lists of subtrees.
const PERMITTED: u32 = 0;
const EXCLUDED: u32 = 1;
