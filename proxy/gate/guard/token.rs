//! JSON Web Tokens in the place of a password (RFC 7519).
//!
//! A broker that accepts a token takes the user from the token, and ignores the name beside it. The
//! broker verifies the signature; this module only reads.

use data_encoding::BASE64URL_NOPAD;
use serde_json::Value;

/// Whether a password contains a token whose subject is not `user`.
pub(super) fn is_for_another(password: &[u8], user: &str) -> bool {
    let password = String::from_utf8_lossy(password);
    // Some decoders skip white space.
    let joined = password.replace(char::is_whitespace, "");
    (has_header(&password) || has_header(&joined)) && subject(&password).is_none_or(|it| it != user)
}

/// Whether the header of a token stands anywhere in a text, such as after `Bearer`.
fn has_header(text: &str) -> bool {
    let words = text.split(|it: char| !it.is_ascii_alphanumeric() && !"-_".contains(it));
    words.filter_map(json).any(|it| it.get("alg").is_some())
}

/// The subject of a text that is exactly one token.
fn subject(token: &str) -> Option<Value> {
    let mut parts = token.splitn(3, '.');
    let (_header, claims) = (json(parts.next()?)?, json(parts.next()?)?);
    parts.next().filter(|signature| !signature.contains('.'))?;
    claims.get("sub").cloned()
}

fn json(part: &str) -> Option<Value> {
    let bytes = BASE64URL_NOPAD.decode(part.trim_end_matches('=').as_bytes());
    serde_json::from_slice(&bytes.ok()?).ok()
}
