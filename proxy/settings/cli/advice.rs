//! Finds the flag, command or selector that was meant by an unknown one.
//!
//! A name is compared word by word. Counting letters alone would advise `--mqtt-size` for `--max-size`, and
//! `--tls-cert` for `--tls-port`. No advice is better than a flag with another meaning.

use strsim::osa_distance;

/// The name among `known` that was probably meant. Of equally good names, it is the first.
pub(crate) fn meant(typed: &str, known: &[&'static str]) -> Option<&'static str> {
    let typed = typed.to_lowercase();
    let typed = words(&typed);
    let letters = typed.concat();
    if !(2..MAX_LETTERS).contains(&letters.len()) {
        return None;
    }

    // The likeliest mistakes come first, so that `--max` is the beginning of a name and not a misspelt `--man`.
    let names = || known.iter().copied();
    let same_letters = names().find(|name| words(name).concat() == letters);
    let one_slip = || names().find(|name| is_misspelt(&letters, &words(name).concat(), 1));
    same_letters
        .or_else(|| with_all_words(&typed, known, |typed, word| typed == word))
        .or_else(one_slip)
        .or_else(|| with_all_words(&typed, known, may_stand_for))
        .or_else(|| without_topic(&typed, known))
}

/// The name behind a needless first word, as in `--tls-reload-interval`. A single word would fit too many.
fn without_topic(typed: &[&str], known: &[&'static str]) -> Option<&'static str> {
    let (topic, rest) = typed.split_first()?;
    let found = known.iter().copied().find(|name| words(name) == rest);
    found.filter(|_| rest.len() > 1 && TOPICS.contains(topic))
}

/// The first name that has a matching word for each typed word.
fn with_all_words(
    typed: &[&str],
    known: &[&'static str],
    matches: impl Fn(&str, &str) -> bool,
) -> Option<&'static str> {
    let has_all = |name: &&str| {
        let words = words(name);
        typed
            .iter()
            .all(|typed| words.iter().any(|word| matches(typed, word)))
    };
    let found: Vec<_> = known.iter().copied().filter(has_all).collect();
    // `--upstream-key` is `--upstream-tls-key` rather than `--upstream-tls-issuer-key`.
    let extends = |name: &str, other: &str| {
        name != other && words(other).iter().all(|word| words(name).contains(word))
    };
    found
        .iter()
        .copied()
        .find(|name| !found.iter().any(|other| extends(name, other)))
}

/// Whether a typed word is a word of a flag, its abbreviation, its misspelling or its synonym.
fn may_stand_for(typed: &str, word: &str) -> bool {
    let slips = if word.len() < LONG_WORD { 1 } else { 2 };
    typed == word
        || is_abbreviation(typed, word)
        || is_misspelt(typed, word, slips)
        || SYNONYMS.contains(&(typed, word))
}

/// Whether a word begins like another and only leaves out letters, such as `conn` or `msg`.
fn is_abbreviation(typed: &str, word: &str) -> bool {
    let mut letters = word.chars();
    typed.len() >= MIN_LETTERS
        && typed.chars().next() == word.chars().next()
        && typed
            .chars()
            .all(|typed| letters.any(|letter| letter == typed))
}

fn is_misspelt(typed: &str, word: &str, slips: usize) -> bool {
    word.len() >= MIN_LETTERS && osa_distance(typed, word) <= slips
}

fn words(name: &str) -> Vec<&str> {
    let words = name.split(['-', '_', '.']);
    words.filter(|word| !word.is_empty()).collect()
}

/// Words from the settings of brokers and other proxies, and sizegate's word for the same thing.
const SYNONYMS: [(&str, &str); 7] = [
    ("packet", "message"),
    ("payload", "message"),
    ("body", "message"),
    ("maximum", "max"),
    ("certificate", "cert"),
    ("ssl", "tls"),
    ("listener", "listen"),
];
/// Words that a flag covers without naming them. `upstream` is not among them, because it means the other side.
const TOPICS: [&str; 7] = ["tls", "ssl", "cert", "limits", "config", "mqtt", "amqp"];
/// A shorter word is too close to too many others to be abbreviated or misspelt.
const MIN_LETTERS: usize = 3;
/// From this length, a word is still recognized with two wrong letters.
const LONG_WORD: usize = 7;
/// No flag is this long, and comparing takes time.
const MAX_LETTERS: usize = 64;
