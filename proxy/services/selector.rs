//! Writes the selector for a peer's name. Hints, the details of a row and `suggest` all use this.
//!
//! Names come from peers, and selectors have no escapes. So a name gets a selector only if a rule reads it as it is: it can
//! add no wildcard, selector or flag.

use policy::{SelectorKind, is_masked};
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
    let is_invisible = |c: char| {
        c != ' ' && c.is_whitespace()
            || c.width().is_none_or(|it| it == 0) && !c.is_alphanumeric()
            || c == '\u{AD}'
    };

    let is_vhost = kind == SelectorKind::Vhost;
    Err(if name.is_empty() {
        "is empty"
    } else if is_altered(name) && (is_vhost || !is_masked(name)) {
        "is shortened or changed here, so a rule with this text would miss it"
    } else if name.contains(is_invisible) {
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
    let is_subject = user.split(',').all(is_attribute) && !user.contains(['\\', '+']);
    let found = user.split(',').find(|it| it.starts_with("CN="));
    found.filter(|_| is_subject).unwrap_or(user)
}

/// Whether a text looks like `CN=a`.
pub(crate) fn is_attribute(text: &str) -> bool {
    let kind = text.split_once('=').map_or("", |(kind, _)| kind);
    !kind.is_empty() && kind.chars().all(|c| c.is_ascii_alphanumeric() || c == '.')
}
