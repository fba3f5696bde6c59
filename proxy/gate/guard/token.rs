//! JSON Web Tokens instead of a password (RFC 7519).
//!
//! A broker that accepts a token takes the user from the token, and ignores the name beside it. Only the
//! broker can verify the signature, and it does not show whether it has. This module only reads.

use std::hash::{DefaultHasher, Hasher};
use std::ops::Range;

use data_encoding::BASE64URL_NOPAD;
use serde_json::Value;

/// What is kept of a token.
#[derive(Clone, Debug)]
pub(super) struct Token {
    pub(super) subject: Option<Box<str>>,
    /// Equal for all logins with this token.
    hash: u64,
    /// Whether the broker may have accepted the client for something else than the token.
    pub(super) may_be_ignored: bool,
}

impl Token {
    /// Finds a token anywhere in a password, such as after `Bearer`.
    pub(super) fn find(password: &[u8]) -> Option<Self> {
        if password.len() < MIN_HEADER {
            return None;
        }

        let password = String::from_utf8_lossy(password);
        // Some decoders skip white space.
        let joined = password.replace(char::is_whitespace, "");
        if !has_header(&password) && !has_header(&joined) {
            return None;
        }

        let mut hasher = DefaultHasher::new();
        hasher.write(joined.as_bytes());

        // RabbitMQ takes `client_id` in the absence of `sub`.
        let subject = joined
            .split('.')
            .skip(1)
            .filter_map(json)
            .find_map(|claims| {
                ["sub", "client_id"]
                    .iter()
                    .find_map(|claim| claims.get(claim)?.as_str().map(Into::into))
            });

        Some(Self {
            subject,
            hash: hasher.finish(),
            may_be_ignored: true,
        })
    }

    /// The pools in which the subject has an allowance. None is that of a user with a password, and the
    /// first keeps tokens that may be forged apart from the others. The second prevents that one token gets
    /// the allowances of both kinds.
    pub(super) fn pools(&self) -> [u64; 2] {
        [self.may_be_ignored.into(), self.hash]
    }
}

/// Whether a password is exactly one token, whose `sub` is `user`.
pub(super) fn proves(password: &[u8], user: &str) -> bool {
    match Vec::from_iter(String::from_utf8_lossy(password).splitn(4, '.'))[..] {
        [header, claims, _] => json(header)
            .and(json(claims))
            .is_some_and(|it| it.get("sub").is_some_and(|it| it == user)),
        _ => false,
    }
}

/// The position of the first signature of a token within a short text, such as a user name. A token is of no use
/// without it.
#[inline]
pub fn find_signature(text: &str) -> Option<Range<usize>> {
    // Most names have no dot, and a token has two.
    text.bytes()
        .any(|byte| byte == b'.')
        .then(|| signature_in(text))?
}

fn signature_in(text: &str) -> Option<Range<usize>> {
    // A header is a JSON object, and any text may precede it. In Base64, `{` and a further character begin like this.
    let pairs = text.as_bytes().array_windows().enumerate();
    let mut starts = pairs.filter(|(_, pair)| matches!(pair, [b'e', b'y' | b'w']));
    starts.find_map(|(start, _)| {
        let (header, rest) = text.get(start..)?.split_once('.')?;
        let (_claims, signature) = rest.split_once('.')?;
        json(header)?.get("alg")?;
        let after = signature
            .trim_start_matches(|c: char| c.is_ascii_alphanumeric() || "-_+/=.%".contains(c));
        (after.len() < signature.len())
            .then(|| text.len() - signature.len()..text.len() - after.len())
    })
}

fn has_header(text: &str) -> bool {
    let words = text.split(|it: char| !it.is_ascii_alphanumeric() && !"-_".contains(it));
    words
        .chain(text.split('.'))
        .filter(|part| may_be_header(part))
        .filter_map(json)
        .any(|it| it.get("alg").is_some())
}

/// Whether a text may decode to `{` or white space, and more. Most passwords need no decoding.
fn may_be_header(part: &str) -> bool {
    part.len() >= MIN_HEADER
        && part
            .trim_start_matches('=')
            .starts_with(['e', 'I', 'C', 'D'])
}

/// Decodes a part as leniently as a broker may: in either alphabet, padded, or with spare bits set.
fn json(part: &str) -> Option<Value> {
    let mut part = part.replace('=', "").replace('+', "-").replace('/', "_");
    let len = part.len() * 3 / 4;
    part.extend(std::iter::repeat_n('A', part.len().wrapping_neg() % 4));
    let bytes = BASE64URL_NOPAD.decode(part.as_bytes()).ok()?;
    serde_json::from_slice(bytes.get(..len)?).ok()
}

/// The length of `{"alg":0}` in Base64.
const MIN_HEADER: usize = 12;
