//! Puts a value together that spaces have split into several words, as in `--limit user:bob = 8 Mi`.
//!
//! A word that is neither a flag nor a value is an error, so joining changes the meaning of no valid line. Words are
//! joined only where they have one reading.

use std::ffi::OsString;
use std::iter::Peekable;

use super::addresses::split_listener;
use super::definitions::{EXCESS_RULE, Flag};
use super::per_listener::PREFIX;
use super::{quoted, values, without_password};

/// The whole value that begins with `first`. Takes its further words, also if they are ambiguous.
pub(super) fn whole_value(
    flag: &Flag,
    first: &str,
    words: &mut Peekable<impl Iterator<Item = OsString>>,
) -> Result<String, String> {
    let form = flag.value.unwrap_or_default();
    let marks: &[char] = match form {
        "RULE" | "SELECTORS" | "SELECTORS=MODE" | EXCESS_RULE => &['=', ','],
        _ if form == "GROUP" || form.starts_with(PREFIX) => &['='],
        _ => &[],
    };

    let mut value = first.to_owned();
    let mut gaps = Vec::new();
    while let Some(word) = next_if(words, |it| value.ends_with(marks) || it.starts_with(marks)) {
        gaps.push(value.len());
        value += &word;
    }

    if let Some(meant) = split_value(form, &value, words) {
        let (flag, first) = (flag.name, without_password(first));
        let meant = quoted(&without_password(&meant));
        return Err(format!(
            "{flag} {first}: a space ends the value; write {flag} {meant}"
        ));
    }

    let separator = separator(form, &value);
    gaps.retain(|&gap| separator.is_none_or(|at| gap != at && gap != at + 1));
    if let Some(&gap) = gaps.first() {
        return Err(ambiguity(flag.name, first, &value, gap));
    }

    if matches!(form, "SIZE" | "SIZE|auto" | "DURATION" | "RULE")
        && value.ends_with(|c: char| c.is_ascii_digit())
    {
        value.extend(next_if(words, is_unit));
    }
    Ok(value)
}

/// The value that was meant, if the next words continue it in a way that is not joined in silence. Takes these words.
fn split_value(
    form: &str,
    start: &str,
    words: &mut Peekable<impl Iterator<Item = OsString>>,
) -> Option<String> {
    let mut value = start.to_owned();
    while let Some(word) = next_if(words, |word| joint(form, &value, word).is_some()) {
        value += joint(form, &value, &word).unwrap_or_default();
        value += &word;
    }
    (value != start).then_some(value)
}

/// What belongs between a value and the next word; none if that word is no part of the value.
fn joint(form: &str, value: &str, word: &str) -> Option<&'static str> {
    let is_rule = matches!(form, "RULE" | "SELECTORS=MODE");
    let lacks_amount = is_rule && value.contains(':') && !value.contains('=');
    let has_space_beside = |marks: &[char]| value.ends_with(marks) || word.starts_with(marks);
    let has_thousands = value.ends_with(|c: char| c.is_ascii_digit())
        && word.chars().take_while(char::is_ascii_digit).count() == 3;

    match form {
        "GROUP" if has_space_beside(&[',']) => Some(""),
        "RULE" | "SELECTORS=MODE" | "SELECTORS" if has_space_beside(&[':', '=', ',']) => Some(""),
        _ if lacks_amount && word.contains(':') => Some(","),
        _ if lacks_amount && word.contains('=') => Some(" "),
        "SIZE" | "SIZE|auto" | "N" | "DURATION" | "RULE" if has_thousands && !lacks_amount => {
            Some("")
        }
        _ => None,
    }
}

/// The value in the word after a flag, without the `=` of `--linger =10s`.
pub(super) fn without_equals_sign<'a>(flag: &Flag, word: &'a str) -> &'a str {
    let form = flag.value.unwrap_or_default();
    match word.strip_prefix('=') {
        // In `--rate "$CLIENTS=0"`, an unset variable must not turn the rule into a default.
        Some(rest) if form == "RULE" && !rest.contains(':') => word,
        Some(rest) if !is_free_text(form) && !rest.is_empty() => rest,
        _ => word,
    }
}

/// Takes the next word if it meets a condition and is no flag.
pub(super) fn next_if(
    words: &mut Peekable<impl Iterator<Item = OsString>>,
    is_wanted: impl Fn(&str) -> bool,
) -> Option<String> {
    let is_part = |word: &str| !word.starts_with('-') && is_wanted(word);
    let word = words.next_if(|word| word.to_str().is_some_and(is_part))?;
    word.into_string().ok()
}

/// Whether a value of this form may itself begin with `=`.
pub(crate) fn is_free_text(form: &str) -> bool {
    matches!(
        form.trim_start_matches(PREFIX),
        "FILE" | "DIR" | "NAME" | "TEXT"
    )
}

/// The position of the `=` between the two halves of a value. Any other one is part of a name.
fn separator(form: &str, value: &str) -> Option<usize> {
    match form {
        "RULE" | "SELECTORS=MODE" | EXCESS_RULE => value.rfind('='),
        "GROUP" => value.find('='),
        _ if form.starts_with(PREFIX) => split_listener(value).and(value.find('=')),
        _ => None,
    }
}

/// The error for a value that had a space at the position `gap`.
fn ambiguity(flag: &str, first: &str, joined: &str, gap: usize) -> String {
    let (before, after) = joined.split_at(gap);
    let [first, joined] = [first, joined].map(without_password);
    if before.ends_with(',') || after.starts_with(',') {
        // `user:a, client:b` may also be meant as two rules.
        format!(
            "{flag} {first}: a space beside a comma ends the value; write {flag} {joined} if all of it has to match, or repeat {flag} for separate rules"
        )
    } else {
        format!(
            "{flag} {first}: a space beside `=` may be part of a name; write {flag} {joined}, or put quotation marks around a value with spaces"
        )
    }
}

/// Whether a word is the unit of the number before it, as in `1 MiB` without quotation marks.
fn is_unit(word: &str) -> bool {
    let one = format!("1{}", word.split('/').next().unwrap_or(word));
    word.starts_with("msg")
        || word.starts_with(char::is_alphabetic)
            && (values::size(&one).is_ok() || values::duration(&one).is_ok())
}
