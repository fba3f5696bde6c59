//! The names that two patterns share, as patterns.
//!
//! ```text
//! site/+/image  and  site/hall/#   share  site/hall/image
//! cam*          and  *-eu          share  cam*-eu
//! site/+/image  and  site/+/log    share  nothing
//! ```

use crate::policy::pattern::{MQTT_EXCHANGE, Pattern};
use crate::policy::{AddressPattern, AddressSyntax, Glob};

/// Patterns that together match all shared names. `None` if the two patterns may share names for which there is
/// no such list.
pub(super) type Shared = Option<Vec<String>>;

/// An address pattern in a form that can be compared with others.
#[derive(Clone, Debug)]
pub(super) struct Address {
    /// With one spelling for each wildcard, and for each of RabbitMQ's addresses.
    text: String,
    form: Form,
    /// Whether it is written as only AMQP writes addresses. `/queues/a` is the queue `/a`, but not the topic `/a`.
    is_amqp_only: bool,
    /// Whether `+` and `#` are wildcards. Otherwise `*` is, for any characters.
    is_filter: bool,
    /// All of its spellings, with a slash after each word.
    spellings: Vec<String>,
    /// The same for the routing keys that it may match.
    keys: Vec<String>,
}

/// Only patterns of the same form can be compared word by word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    /// With a slash: a topic, a queue, or an exchange and a key.
    Path,
    /// Without a slash: it also stands for a queue, and for an exchange or the keys of any exchange.
    Bare,
    /// A URL, or a key of the MQTT exchange.
    Other,
}

impl Address {
    pub(super) fn new(pattern: &AddressPattern) -> Self {
        let (written, canonical) = (pattern.with_hash(), pattern.canonical());
        let is_amqp_only = written.contains('/') && written != canonical;
        let (form, mut text) = if !written.contains('/') {
            (Form::Bare, written.into_owned())
        } else if written.contains("://") || canonical.starts_with(MQTT_EXCHANGE) {
            (Form::Other, written.into_owned())
        } else {
            (Form::Path, canonical)
        };
        if pattern.has_word_wildcards() {
            text = text.replace('*', "+");
        }
        let (mut spellings, mut keys) = (Vec::new(), Vec::new());
        for (reading, _) in pattern.readings(AddressSyntax::Name) {
            for text in [reading.with_hash().into_owned(), reading.canonical()] {
                let text = text.rsplit("://").next().unwrap_or_default();
                let whole = with_slashes(text);
                let topic = whole
                    .trim_start_matches("amq/topic")
                    .trim_start_matches('/');
                spellings.extend([topic.to_owned(), whole.clone()]);
                keys.extend(key_of(text).map(|key| with_slashes(&key)));
            }
        }
        spellings.dedup();
        Self {
            text,
            form,
            is_amqp_only,
            is_filter: pattern.has_word_wildcards(),
            spellings,
            keys,
        }
    }

    /// A quick test that errs towards `true`.
    pub(super) fn may_overlap(&self, other: &Self) -> bool {
        self.texts_for(other)
            .any(|own| other.texts_for(self).any(|other| ends_fit(own, other)))
    }

    /// Whether it certainly matches all addresses of another pattern.
    pub(super) fn covers(&self, narrow: &Self) -> bool {
        // A wildcard at the beginning of a filter does not match a topic that begins with `$`.
        let misses_system_topics = self.is_filter
            && self.text.starts_with(['+', '#'])
            && narrow.spellings.iter().any(|it| it.starts_with(['$', '*']));
        if misses_system_topics || self.is_amqp_only && !narrow.is_amqp_only {
            return false;
        }
        if self.text == "*" || self.text == "#" {
            return true;
        }
        if !self.is_comparable(narrow) {
            return false;
        }
        match self.filter().zip(narrow.filter()) {
            Some((wide, narrow)) => shared_levels(&wide, &narrow) == Some(narrow),
            None => !self.is_filter && glob_covers(&self.text, &narrow.glob()),
        }
    }

    /// The addresses that both patterns match. Of a filter and a glob, the result may match a few more.
    pub(super) fn shared(&self, other: &Self) -> Shared {
        let shared = self.shared_texts(other)?;
        if !self.is_amqp_only && !other.is_amqp_only {
            return Some(shared);
        }
        let for_amqp = |text: String| match text.strip_prefix('/') {
            // It would be decoded a second time.
            _ if text.contains('%') => None,
            Some(queue) => Some(format!("/queues/{queue}")),
            None => Some(format!("/exchanges/{text}")),
        };
        shared.into_iter().map(for_amqp).collect()
    }

    fn shared_texts(&self, other: &Self) -> Shared {
        if !self.is_comparable(other) {
            return None;
        }
        // A pattern with dots also matches the topics with slashes instead.
        let with_slashes = |text: &str| text.replace('.', "/");
        if let Some((own, other)) = self.filter().zip(other.filter()) {
            let shared = shared_levels(&own, &other)
                .or_else(|| shared_levels(&with_slashes(&own), &with_slashes(&other)));
            return Some(Vec::from_iter(shared));
        }
        if [self, other].iter().any(|it| it.has_inner_hash()) {
            return None;
        }
        let (own_glob, other_glob) = (self.glob(), other.glob());
        let mut shared = shared_globs(&own_glob, &other_glob)?;
        if shared.is_empty() {
            shared = shared_globs(&with_slashes(&own_glob), &with_slashes(&other_glob))?;
        }
        // As a glob, a filter also matches several levels for each `+`. Drop what only that has added.
        shared.retain(|glob| self.has_levels_of(glob) && other.has_levels_of(glob));
        Some(shared)
    }

    fn is_comparable(&self, other: &Self) -> bool {
        match (self.form, other.form) {
            (Form::Path, Form::Path) => true,
            // A bare name is also an exchange, and only a bare filter matches the keys of any exchange.
            (Form::Bare, Form::Bare) => {
                self.is_filter == other.is_filter && !self.is_name() && !other.is_name()
            }
            _ => false,
        }
    }

    fn is_name(&self) -> bool {
        !self.is_filter && !self.text.contains('*')
    }

    /// Whether it is a binding key with words after a `#`.
    fn has_inner_hash(&self) -> bool {
        self.is_filter && self.text.trim_end_matches('#').contains('#')
    }

    /// The same pattern as a filter, if there is one: `a/*` is `a/+/#`.
    fn filter(&self) -> Option<String> {
        if self.is_filter {
            return (!self.has_inner_hash()).then(|| self.text.clone());
        }
        let (start, rest) = match self.text.strip_suffix("/*") {
            Some(start) => (start, "/+/#"),
            None => (&*self.text, ""),
        };
        (!start.contains(WILDCARDS)).then(|| format!("{start}{rest}"))
    }

    /// A glob that matches at least the same addresses.
    fn glob(&self) -> String {
        match self.is_filter {
            true => self
                .text
                .replace("/#", "#")
                .replace(".#", "#")
                .replace(['+', '#'], "*"),
            false => self.text.clone(),
        }
    }

    /// Whether the shortest addresses of a glob have a number of levels that this pattern matches.
    fn has_levels_of(&self, glob: &str) -> bool {
        let levels = |text: &str| text.split('/').count();
        !self.is_filter || self.text.contains(['#', '.']) || levels(glob) <= levels(&self.text)
    }

    /// Its spellings, and also its routing keys if the other pattern applies to the keys of any exchange.
    fn texts_for(&self, other: &Self) -> impl Iterator<Item = &String> {
        let is_key = |it: &Self| it.form == Form::Bare && it.is_filter;
        let needs_keys = is_key(other) && !is_key(self);
        let keys = self.keys.iter().filter(move |_| needs_keys);
        self.spellings.iter().chain(keys)
    }
}

/// A pattern for the routing keys that a pattern for `EXCHANGE/KEY` may match.
fn key_of(text: &str) -> Option<String> {
    let (exchange, key) = text.split_once('/').unwrap_or((text, ""));
    match exchange.contains(['*', '#']) {
        // Such a wildcard may reach into the key.
        true => Some("*".to_owned()),
        false => text.contains('/').then(|| key.to_owned()),
    }
}

fn with_slashes(text: &str) -> String {
    text.replace('.', "/") + "/"
}

/// The topics that two filters share. A level may itself be a binding key, with dots between its words.
fn shared_levels(one: &str, other: &str) -> Option<String> {
    shared_words(one, other, "/", &|one, other| {
        shared_word(one, other, "+")
            .or_else(|| shared_words(one, other, ".", &|one, other| shared_word(one, other, "+")))
    })
}

/// The vhosts that two patterns share.
pub(super) fn shared_vhosts(one: &str, other: &str) -> Shared {
    if [one, other]
        .iter()
        .any(|it| it.trim_end_matches('#').contains('#'))
    {
        let may_overlap = ends_fit(&format!(".{one}."), &format!(".{other}."));
        return (!may_overlap).then(Vec::new);
    }
    let shared = shared_words(one, other, ".", &|one, other| shared_word(one, other, "*"));
    Some(Vec::from_iter(shared))
}

/// Compares two patterns word by word. A `#` at the end takes the rest of the other pattern.
fn shared_words(
    one: &str,
    other: &str,
    separator: &str,
    shared: &dyn Fn(&str, &str) -> Option<String>,
) -> Option<String> {
    let (mut one, mut other) = (one.split(separator), other.split(separator));
    let mut words = Vec::new();
    loop {
        match (one.next(), other.next()) {
            (Some("#"), word) => words.extend(word.into_iter().chain(other).map(str::to_owned)),
            (word, Some("#")) => words.extend(word.into_iter().chain(one).map(str::to_owned)),
            (Some(own), Some(word)) => {
                words.push(shared(own, word)?);
                continue;
            }
            (None, None) => {}
            _ => return None,
        }
        return Some(words.join(separator));
    }
}

/// The narrower of two words, where `any` matches each word.
fn shared_word(one: &str, other: &str, any: &str) -> Option<String> {
    if one == any {
        return Some(other.to_owned());
    }
    (other == any || one == other).then(|| one.to_owned())
}

/// Whether a glob matches all names of another one.
pub(super) fn glob_covers(wide: &str, narrow: &str) -> bool {
    // Only a star of `wide` can match a star of `narrow`.
    Glob::new(wide).map_or(narrow.is_empty(), |wide| wide.matches(narrow.as_bytes()))
}

/// The names that two globs share.
pub(super) fn shared_globs(one: &str, other: &str) -> Shared {
    for (wide, narrow) in [(one, other), (other, one)] {
        if glob_covers(wide, narrow) {
            return Some(vec![narrow.to_owned()]);
        }
        if !narrow.contains('*') {
            return Some(Vec::new());
        }
    }
    let [one, other] = [one, other].map(|it| Vec::from_iter(it.chars()));
    // The result for each pair of suffixes follows from those for shorter ones. Both rows are indexed by the
    // length of the suffix of `other`; `below` is for the suffix of `one` that is one character shorter.
    let mut below = Vec::<Vec<String>>::new();
    for own in [None].into_iter().chain(one.iter().rev().map(Some)) {
        let mut row = Vec::<Vec<String>>::new();
        for theirs in [None].into_iter().chain(other.iter().rev().map(Some)) {
            let after_own = below.get(row.len()).into_iter().flatten();
            let after_theirs = row.last().into_iter().flatten();
            let after_both = row.len().checked_sub(1).and_then(|at| below.get(at));
            let with = |first: char, rest: &String| match first == '*' && rest.starts_with('*') {
                true => rest.clone(),
                false => format!("{first}{rest}"),
            };
            // A star either ends here, or takes the next character of the other glob.
            let found: Vec<_> = match (own, theirs) {
                (None, None) => vec![String::new()],
                (Some('*'), Some('*')) => after_own
                    .chain(after_theirs)
                    .map(|it| with('*', it))
                    .collect(),
                (Some('*'), Some(&next)) => after_theirs
                    .map(|it| with(next, it))
                    .chain(after_own.cloned())
                    .collect(),
                (Some(&next), Some('*')) => after_own
                    .map(|it| with(next, it))
                    .chain(after_theirs.cloned())
                    .collect(),
                (Some('*'), None) => after_own.cloned().collect(),
                (None, Some('*')) => after_theirs.cloned().collect(),
                (Some(&next), _) if own == theirs => after_both
                    .into_iter()
                    .flatten()
                    .map(|it| with(next, it))
                    .collect(),
                _ => Vec::new(),
            };
            row.push(Some(widest(found)).filter(|it| it.len() <= MAX_GLOBS)?);
        }
        below = row;
    }
    below.pop()
}

/// The globs that no other one covers.
fn widest(globs: Vec<String>) -> Vec<String> {
    let mut kept = Vec::<String>::new();
    for glob in globs {
        if !kept.iter().any(|wide| glob_covers(wide, &glob)) {
            kept.retain(|narrow| !glob_covers(&glob, narrow));
            kept.push(glob);
        }
    }
    kept
}

/// Whether one name can begin and end as both patterns do.
pub(super) fn ends_fit(a: &str, b: &str) -> bool {
    let ends = |text| {
        Some((
            str::split_once(text, WILDCARDS)?.0,
            text.rsplit_once(WILDCARDS)?.1,
        ))
    };
    match (ends(a), ends(b), a, b) {
        (None, None, ..) => a == b,
        // A `#` may match no word, so the name may lack the separator before it or after it.
        (Some((head, tail)), None, _, name) | (None, Some((head, tail)), name, _) => {
            name.starts_with(head) && (name.ends_with(tail) || tail.get(1..) == Some(name))
        }
        (Some(a), Some(b), ..) => {
            (a.0.starts_with(b.0) || b.0.starts_with(a.0))
                && (a.1.ends_with(b.1) || b.1.ends_with(a.1))
        }
    }
}

const WILDCARDS: [char; 3] = ['*', '+', '#'];
/// Two globs with many stars can interleave in very many ways. Nobody would read more rules than these.
const MAX_GLOBS: usize = 32;

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn two_addresses_share_the_narrower_of_each_pair_of_words() {
        let address = |text: &str| Address::new(&AddressPattern::new(text).unwrap());
        for (one, other, shared) in [
            ("site/+/image", "site/hall/#", "site/hall/image"),
            ("site/+/image", "site/+/log", ""),
            ("+/+/image", "site/*", "site/+/image"),
            ("+/A/#", "spBv1.0/+/DDATA/#", "spBv1.0/A/DDATA/#"),
            (
                "shop/*.eu.#",
                "/exchanges/shop/orders.#",
                "/exchanges/shop/orders.eu.#",
            ),
            (
                "/reply_*",
                "/queues/*_big",
                "/queues/reply_*_big /queues/reply_big",
            ),
            ("site/+/image", "site/a/log*", ""),
        ] {
            let mut found = address(one).shared(&address(other)).unwrap();
            found.sort();
            assert_eq!(found.join(" "), shared, "{one} {other}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(2000) })]

        #[test]
        fn shared_globs_match_what_both_match(one in "[ab*]{1,5}", other in "[ab*]{1,5}", name in "[ab]{1,6}") {
            let shared = shared_globs(&one, &other).unwrap();
            let matches = |glob: &String| glob_covers(glob, &name);
            prop_assert_eq!(shared.iter().any(matches), matches(&one) && matches(&other));
        }
    }
}
