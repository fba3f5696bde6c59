//! Compares what was typed into a search with the [terms](super::search) of a row or a record.

use std::borrow::Cow;
use std::net::IpAddr;

use ipnet::IpNet;

use super::search::{selectors, split_selector};
use crate::tools::shared::text::AFTER_USER;

/// The text of a search, in capitals, which unlike small letters do not depend on their place in a word.
#[derive(Clone, Debug)]
pub(crate) struct Wanted {
    /// All of them have to match.
    parts: Vec<Part>,
}

/// A name may contain spaces and commas. So a part matches either as one text, or with each of its words.
#[derive(Clone, Debug)]
struct Part {
    text: String,
    /// Empty if the text is one word.
    words: Vec<String>,
}

/// How well a search matches, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Match {
    Missing,
    /// A longer name contains the text.
    Partial,
    /// A whole name equals the text, or fits its pattern.
    Exact,
}

impl Wanted {
    pub(crate) fn new(text: &str) -> Self {
        // A name may be copied from the screen.
        let text = text.replace(AFTER_USER, " ");
        let parts = match &*unquoted(text.trim()) {
            "" => Vec::new(),
            text => selectors(&text.to_uppercase()),
        };
        Self {
            parts: parts.into_iter().map(Part::new).collect(),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.parts.is_empty()
    }

    /// The texts for which [`Self::judge`] may ask.
    pub(crate) fn texts(&self) -> impl Iterator<Item = &String> {
        let parts = self.parts.iter();
        parts.flat_map(|part| [&part.text].into_iter().chain(&part.words))
    }

    /// How well the search matches, given the best match of each text. An empty search matches everything.
    pub(crate) fn judge(&self, best: impl Fn(&str) -> Match) -> Match {
        let of_part = |part: &Part| {
            let of_words = worst(part.words.iter().map(|word| best(word)));
            best(&part.text).max(of_words.unwrap_or(Match::Missing))
        };
        worst(self.parts.iter().map(of_part)).unwrap_or(Match::Exact)
    }

    /// How well the search matches something with these terms.
    pub(crate) fn compare(&self, terms: impl IntoIterator<Item: Into<String>>) -> Match {
        if self.is_empty() {
            return Match::Exact;
        }
        let terms = TermList::new(terms);
        self.judge(|text| terms.best(text))
    }
}

impl Part {
    fn new(text: String) -> Self {
        let words = text.split(|c: char| c == ',' || c.is_whitespace());
        let mut words = Vec::from_iter(words.filter(|it| !it.is_empty()).map(str::to_owned));
        if words == [text.as_str()] {
            words.clear();
        }
        Self { text, words }
    }
}

/// Some terms, in the spelling of a [`Wanted`].
pub(crate) struct TermList(Vec<String>);

impl TermList {
    pub(crate) fn new(terms: impl IntoIterator<Item: Into<String>>) -> Self {
        let spelt = |mut term: String| {
            // A search reads ten thousand records, so the usual term is not copied.
            if term.is_ascii() {
                term.make_ascii_uppercase();
                return term;
            }
            // A name may contain the separator that a search has lost.
            replaced(&term, AFTER_USER, " ").to_uppercase()
        };
        Self(terms.into_iter().map(|it| spelt(it.into())).collect())
    }

    /// The best match of one of the [`Wanted::texts`].
    pub(crate) fn best(&self, text: &str) -> Match {
        let matches = self.0.iter().map(|term| compare_term(text, term));
        matches.max().unwrap_or(Match::Missing)
    }
}

/// Stops at the first miss, because a pasted line has many words.
fn worst(mut matches: impl Iterator<Item = Match>) -> Option<Match> {
    let mut worst = matches.next()?;
    while worst != Match::Missing
        && let Some(next) = matches.next()
    {
        worst = worst.min(next);
    }
    Some(worst)
}

/// The details show a selector as a shell's word, and it is copied with its quotation marks.
fn unquoted(text: &str) -> String {
    let between = |mark| text.strip_circumfix(mark, mark);
    match between('\'').or(between('"')) {
        None | Some("") => text.to_owned(),
        Some(inner) => inner.replace(r"'\''", "'"),
    }
}

/// Plain text matches any part of a term. A selector or a pattern has to match all of it, as in a rule.
fn compare_term(text: &str, term: &str) -> Match {
    let (kind, value) = term.split_once(':').unwrap_or_default();
    let selector = split_selector(text);
    let is_exact = match selector {
        _ if text == value => true,
        None => fits_value(kind, text, value),
        Some((wanted, pattern)) => wanted == kind && fits_value(kind, pattern, value),
    };

    // A selector may also be a name such as `user:7`, or a part of a pasted rule.
    let may_be_inside = selector.is_none() || kind != "TEXT" || text.contains('=');
    if is_exact {
        Match::Exact
    } else if value.ends_with(text) || may_be_inside && value.contains(text) {
        Match::Partial
    } else {
        Match::Missing
    }
}

fn fits_value(kind: &str, pattern: &str, value: &str) -> bool {
    match kind {
        "PEER" if pattern.contains('/') => {
            match (pattern.parse::<IpNet>(), value.parse::<IpAddr>()) {
                (Ok(network), Ok(address)) => network.contains(&address),
                _ => pattern == value,
            }
        }
        "ADDRESS" | "VHOST" => {
            let (pattern, value) = (replaced(pattern, "%2F", "/"), replaced(value, "%2F", "/"));
            let parent = pattern.strip_suffix("/#").or(pattern.strip_suffix(".#"));
            let fits =
                |pattern: &str| fits(&replaced(&replaced(pattern, "#", "*"), "+", "*"), &value);
            fits(&pattern) || parent.is_some_and(fits)
        }
        _ => fits(pattern, value),
    }
}

/// As [`str::replace`], but without a copy if nothing changes.
fn replaced<'a>(text: &'a str, old: &str, new: &str) -> Cow<'a, str> {
    match text.contains(old) {
        true => text.replace(old, new).into(),
        false => text.into(),
    }
}

/// Whether a pattern matches a whole text. `*` stands for any characters.
fn fits(pattern: &str, text: &str) -> bool {
    let mut pieces = pattern.split('*');
    let rest = pieces.next().and_then(|start| text.strip_prefix(start));
    let Some(end) = pieces.next_back() else {
        return rest == Some("");
    };

    let rest =
        rest.and_then(|rest| pieces.try_fold(rest, |rest, piece| Some(rest.split_once(piece)?.1)));
    rest.is_some_and(|rest| rest.ends_with(end))
}
