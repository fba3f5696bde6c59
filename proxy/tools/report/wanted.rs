//! Reads what was typed into a search, and compares it with single names. The policy matches each selector and pattern.

use std::sync::Arc;

use policy::{
    AddressSyntax, Glob, Identity, MARK, NotedNames, PROTOCOL_SYNTAXES, Selection, SelectorKind,
    fold_case, split_user,
};

use super::search::{selectors, split_selector};
use crate::services::names::{as_sent, bounded};
use crate::tools::shared::text::AFTER_USER;

/// A search. A name may contain spaces and commas, so it matches either as one word, or with all of its parts.
#[derive(Clone, Debug)]
pub(crate) struct Wanted {
    word: Arc<Word>,
    parts: Vec<Wanted>,
}

/// A text that is compared as a whole.
#[derive(Debug)]
pub(crate) struct Word {
    /// As the log would show it, in [one case](fold_case).
    pub(crate) text: String,
    /// Whether the log would show only a part of it.
    is_shortened: bool,
    /// Its kind, if it is written as a selector.
    pub(super) kind: Option<SelectorKind>,
    /// That selector, or else the address pattern or the network that it may be.
    pub(super) selections: Vec<Selection>,
    /// Its pattern, if that has a star and is not for the `selections`.
    glob: Option<Glob>,
}

/// How well a search matches, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Match {
    Missing,
    /// A longer name contains the text.
    Partial,
    /// The text equals as much of a name as sizegate has kept.
    Shortened,
    /// A whole name equals the text, or fits its pattern.
    Exact,
}

impl Wanted {
    pub(crate) fn new(text: &str) -> Self {
        // A name may be copied from the screen.
        let text = unquoted(text.replace(AFTER_USER, " ").trim());
        let parts = selectors(&text);
        let words = Vec::from_iter(parts.iter().map(|part| words(part)));
        if words.iter().map(Vec::len).sum::<usize>() > MAX_WORDS {
            return Self::with_parts(&text, Vec::new());
        }

        let part = |(part, words): (&String, Vec<&str>)| {
            let words = words.into_iter().map(|it| Self::with_parts(it, Vec::new()));
            Self::with_parts(part.trim(), words.collect())
        };
        Self::with_parts(&text, parts.iter().zip(words).map(part).collect())
    }

    fn with_parts(text: &str, mut parts: Vec<Self>) -> Self {
        let word = Arc::new(Word::new(text));
        let is_all = |part: &mut Self| part.word.text == word.text;
        parts.pop_if(is_all).unwrap_or(Self { word, parts })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.word.text.is_empty()
    }

    /// The words for which [`Self::judge`] may ask.
    pub(crate) fn words(&self) -> Vec<&Word> {
        let of_parts = self.parts.iter().flat_map(Self::words);
        [&*self.word].into_iter().chain(of_parts).collect()
    }

    /// How well the search matches, given the best match of each word. An empty search matches everything.
    pub(crate) fn judge(&self, best: &impl Fn(&Word) -> Match) -> Match {
        if self.is_empty() {
            return Match::Exact;
        }
        let of_parts = worst(self.parts.iter().map(|part| part.judge(best)));
        best(&self.word).max(of_parts.unwrap_or(Match::Missing))
    }

    /// How well the search matches a row with these [terms](super::search).
    pub(crate) fn compare(&self, terms: impl IntoIterator<Item: Into<String>>) -> Match {
        let terms = Vec::from_iter(terms.into_iter().map(Into::into));
        self.judge(&|word| word.compare_terms(&terms))
    }
}

impl Word {
    fn new(typed: &str) -> Self {
        let shown = bounded(typed);
        let selector = split_selector(typed);
        let candidates = match selector {
            Some((kind, pattern)) => vec![format!("{kind}:{pattern}")],
            None if typed.contains(['#', '+', '/']) => {
                vec![format!("address:{typed}"), format!("peer:{typed}")]
            }
            None => Vec::new(),
        };

        let selections = Vec::from_iter(
            candidates
                .iter()
                .filter_map(|it| Selection::new(&as_sent(it))),
        );

        let text = fold_case(&shown).into_owned();
        let pattern = match split_selector(&text) {
            None => Some(&*text),
            // A rule cannot have `vhost:sh*`.
            Some((_, pattern)) => selections.is_empty().then_some(pattern),
        };
        Self {
            is_shortened: shown.contains(MARK) && !typed.contains(MARK),
            kind: selector.and_then(|(kind, _)| fold_case(kind).parse().ok()),
            selections,
            glob: pattern
                .filter(|it| it.contains('*'))
                .and_then(|it| Glob::new(it).ok()),
            text,
        }
    }

    /// How well it matches a text in [one case](fold_case), without regard to any selector.
    pub(super) fn compare_text(&self, text: &str) -> Match {
        if text == self.text && self.is_shortened {
            Match::Shortened
        } else if text == self.text || self.kind.is_none() && self.fits(text) {
            Match::Exact
        } else if text.contains(&self.text) {
            Match::Partial
        } else {
            Match::Missing
        }
    }

    /// Whether it spells out this name as a selector, even as one that no rule could have. The name is in one case.
    pub(super) fn spells(&self, kind: SelectorKind, name: &str) -> bool {
        let is_equal = || split_selector(&self.text).is_some_and(|(_, own)| own == name);
        self.kind == Some(kind) && (is_equal() || self.fits(name))
    }

    fn fits(&self, text: &str) -> bool {
        self.glob.as_ref().is_some_and(|glob| glob.fits(text))
    }

    /// Its key and its value, if it is written like a field of the log, in plain text or in JSON.
    pub(super) fn field(&self) -> Option<(&str, &str)> {
        let text = self.text.trim_start_matches('"');
        let (key, rest) = text.split_at(text.find(|c: char| !c.is_ascii_lowercase() && c != '_')?);
        let value = rest
            .strip_prefix('=')
            .or(rest.strip_prefix("\":"))?
            .trim_start();
        Some((key, value))
    }

    /// Whether it is this field of the log.
    pub(super) fn is_field(&self, key: &str, value: &str) -> bool {
        let Some((_, typed)) = self.field().filter(|(own, _)| *own == key) else {
            return false;
        };
        let spellings = [
            value.to_owned(),
            format!("{value:?}"),
            serde_json::json!(value).to_string(),
        ];
        spellings.iter().any(|it| fold_case(it) == typed)
    }

    /// Its best match among the [terms](super::search) of a row.
    pub(crate) fn compare_terms<'a>(&self, terms: impl IntoIterator<Item = &'a String>) -> Match {
        let matches = terms.into_iter().map(|term| self.compare_term(term));
        matches.max().unwrap_or(Match::Missing)
    }

    fn compare_term(&self, term: &str) -> Match {
        let (key, name) = term.split_once(':').unwrap_or_default();
        let kind = key.parse::<SelectorKind>().ok();
        let mut text = fold_case(name);
        // A name may contain the separator that a search has lost.
        if text.contains(AFTER_USER) {
            text = text.replace(AFTER_USER, " ").into();
        }
        if self.is_field(key, name)
            || kind.is_some_and(|kind| self.spells(kind, &text) || self.selects(kind, name))
        {
            return Match::Exact;
        }

        // A selector may also be a name such as `user:7`, or a part of a pasted rule.
        let may_be_inside = self.kind.is_none() || kind.is_some() || self.text.contains('=');
        match self.compare_text(&text) {
            Match::Partial if !may_be_inside && !text.ends_with(&self.text) => Match::Missing,
            quality => quality,
        }
    }

    /// Whether it selects one name of a row, in any protocol.
    fn selects(&self, kind: SelectorKind, name: &str) -> bool {
        if self.selections.is_empty() {
            return false;
        }
        let name = as_sent(name);
        let if_kind = |own| (kind == own).then_some(&*name);
        let who = Identity {
            peer: if_kind(SelectorKind::Peer).and_then(|it| it.parse().ok()),
            vhost: if_kind(SelectorKind::Vhost),
            user: if_kind(SelectorKind::User),
            client: if_kind(SelectorKind::Client),
        };
        let groups = Vec::from_iter(if_kind(SelectorKind::Group).map(str::to_owned));
        let address = if_kind(SelectorKind::Address);

        let readings = [Some(who), split_user(&who, AddressSyntax::Topic)]
            .into_iter()
            .flatten();
        let mut all = readings.flat_map(|who| {
            let syntaxes =
                PROTOCOL_SYNTAXES
                    .iter()
                    .take(if address.is_some() { usize::MAX } else { 1 });
            let groups = &groups;
            syntaxes.map(move |&(_, syntax)| NotedNames {
                who,
                groups,
                address,
                syntax,
                may_imply_vhost: false,
            })
        });
        all.any(|names| self.selections.iter().any(|it| it.matches(&names)))
    }
}

/// Splits a text at each space and comma that is not between quotation marks.
fn words(text: &str) -> Vec<&str> {
    let mut is_quoted = false;
    let words = text.split(|c: char| {
        is_quoted ^= c == '"';
        !is_quoted && (c == ',' || c.is_whitespace())
    });
    words.filter(|word| !word.is_empty()).collect()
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
    match between('\'').or(between('"').filter(|inner| !inner.contains("\":"))) {
        None | Some("") => text.to_owned(),
        Some(inner) => inner.replace(r"'\''", "'"),
    }
}

/// A filter with more words counts as one text. Each word costs a comparison with all records.
const MAX_WORDS: usize = 16;
