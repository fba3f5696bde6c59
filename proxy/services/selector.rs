//! Writes the selector for a peer's name. Hints, the details of a row and `suggest` all use this.
//!
//! Names come from peers, and selectors have no escapes. So a name gets a selector only if a rule reads it as it is: it can
//! add no wildcard, selector or flag.

use policy::{SelectorKind, is_attribute, is_masked};
use unicode_width::UnicodeWidthChar;

use super::names::is_altered;

/// The selector for a [`bounded`](super::names::bounded) name, or the end of a sentence that says why it has none.
pub(crate) fn selector(kind: SelectorKind, name: &str) -> Result<String, &'static str> {
    Ok(format!("{kind}:{}", name_in_rule(kind, name)?))
}

/// The text behind the colon of that selector.
pub(crate) fn name_in_rule(kind: SelectorKind, name: &str) -> Result<&str, &'static str> {
    let name = match kind {
        SelectorKind::User => common_name(name),
        _ => name,
    };
    let is_vhost = kind == SelectorKind::Vhost;
    Err(if name.is_empty() {
        "is empty"
    } else if is_altered(name) && (is_vhost || !is_masked(name)) {
        "is shortened or changed here, so a rule with this text would miss it"
    } else if has_invisible(name) {
        "has a line break or an invisible character, which a copy would lose"
    } else if name.contains('*') || is_vhost && name.contains('#') {
        "has a wildcard, so a rule would match other names too"
    } else if name.contains(',') {
        "has a comma, which separates the selectors of a rule"
    } else if name.trim() != name {
        "begins or ends with a space, which rules ignore"
    } else if is_vhost && name.to_uppercase().contains("%2F") {
        "has %2F, which rules read as a slash"
    } else {
        return Ok(name);
    })
}

/// The common name of a certificate's subject, because a selector cannot have its commas. Any other name stays.
pub(crate) fn common_name(user: &str) -> &str {
    let is_subject = is_attribute(user)
        && user.split(',').all(|it| it.contains('='))
        && !user.contains(['\\', '+']);
    let found = user.split(',').find(|it| it.starts_with("CN="));
    found.filter(|_| is_subject).unwrap_or(user)
}

/// A mark without a width of its own is visible on a letter, as in Hindi or Thai.
fn has_invisible(name: &str) -> bool {
    let before = [' '].into_iter().chain(name.chars());
    name.chars().zip(before).any(|(c, before)| match c.width() {
        _ if c == '\u{AD}' || c != ' ' && c.is_whitespace() => true,
        Some(0) => !c.is_alphanumeric() && before.is_ascii(),
        Some(_) => false,
        None => true,
    })
}

#[test]
fn a_name_in_any_script_and_a_subject_with_spaces_have_a_selector() {
    for (name, expected) in [("लक्ष्मी", "लक्ष्मी"), ("น้ำ", "น้ำ"), ("CN=d, O=x", "CN=d")]
    {
        assert_eq!(name_in_rule(SelectorKind::User, name), Ok(expected));
    }
    for name in ["a\u{FE0F}", "\u{94D}a", "ü\u{AD}", "ü\u{7}"] {
        assert!(name_in_rule(SelectorKind::User, name).is_err(), "{name:?}");
    }
}
