//! Writes the keywords of a flag in their usual form: `--LIMIT User:Bob=8Mi` becomes `--limit user:Bob=8Mi`.
//!
//! This happens once, when a flag is read. So parsers, reports and metrics all see one spelling. Names, addresses, files
//! and units are never changed.

use policy::Selector;

use super::addresses::split_listener;
use super::definitions::{EXCESS_RULE, Flag};
use super::per_listener::PREFIX;

/// Whether a word is this keyword, in any letter case, and with underscores or hyphens.
pub(crate) fn is_keyword(word: &str, keyword: &str) -> bool {
    let usual = |byte: u8| match byte {
        b'_' => b'-',
        byte => byte.to_ascii_lowercase(),
    };
    // Underscores do not begin a flag, and a file may have such a name.
    !word.starts_with('_') && word.trim_end().bytes().map(usual).eq(keyword.bytes())
}

/// The value of a flag, with its keywords in their usual form.
pub(super) fn usual_value(flag: &Flag, value: &str) -> String {
    match (flag.value.unwrap_or_default(), value.rsplit_once('=')) {
        ("SELECTORS", _) => usual_selectors(value),
        ("RULE" | "SELECTORS=MODE" | EXCESS_RULE, Some((selectors, amount))) => {
            format!("{}={}", usual_selectors(selectors), usual_amount(amount))
        }
        ("RULE" | "SIZE" | EXCESS_RULE, _) => usual_amount(value),
        ("SIZE|auto", _) => one_of("none|auto", value),
        (form, _) => match (form.strip_prefix(PREFIX), split_listener(value)) {
            (Some(choices), Some((_, own))) => {
                let prefix = value.strip_suffix(own).unwrap_or_default();
                format!("{prefix}{}", one_of(choices, own))
            }
            (choices, _) => one_of(choices.unwrap_or(form), value),
        },
    }
}

/// Selectors with their kinds in lower case.
pub(crate) fn usual_selectors(text: &str) -> String {
    let is_kind = |word: &str| {
        Selector::KINDS
            .iter()
            .any(|kind| is_keyword(word.trim(), kind))
    };
    let parts = text.split(',').map(|part| match part.split_once(':') {
        Some((kind, name)) if is_kind(kind) => format!("{}:{name}", kind.to_ascii_lowercase()),
        _ => part.to_owned(),
    });
    Vec::from_iter(parts).join(",")
}

/// A size, a rate, a number or a mode. It keeps its spaces, because they are part of the name of a rule in the metrics.
fn usual_amount(amount: &str) -> String {
    let (word, period) = amount.split_at(amount.find('/').unwrap_or(amount.len()));
    let lower = word.to_ascii_lowercase();
    match lower.trim() {
        "none" | "reject" | "detach" | "close" | "warn" | "delay" | "refuse" => lower + period,
        _ => amount.to_owned(),
    }
}

/// The matching word of a form such as `ADDR:PORT|off`, or else the value itself. A placeholder has capitals, so it
/// matches nothing.
fn one_of(choices: &str, value: &str) -> String {
    let mut words = choices.split('|');
    let found = words.find(|word| is_keyword(value.trim(), word));
    found.unwrap_or(value).to_owned()
}
