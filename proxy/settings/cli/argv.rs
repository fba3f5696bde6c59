//! Splits the command line into flags and values.
//!
//! A value follows its flag as the next word or after `=`, and `--` ends the flags. Unexpected arguments,
//! missing values and repeated flags are all reported, each in one line. argh can do neither: it knows no
//! `--flag=value`, and stops at the first error. `spaces.rs` and `keywords.rs` undo what people type differently.

use std::collections::HashMap;
use std::ffi::{OsStr, OsString};
use std::iter::Peekable;
use std::net::SocketAddr;

use super::definitions::{DEFINITIONS, Definition, Flag, FlagScope, HELP, definition};
use super::keywords::{is_keyword, usual_value};
use super::limits_file::foreign_comment;
use super::subcommands::subcommands;
use super::{advice, guesses, spaces, without_password};

/// A flag as it was typed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TypedFlag {
    /// Its name with the dashes.
    pub flag: &'static str,
    /// Its value; none for a switch.
    pub value: Option<String>,
    /// Its line in the limits file; none if it was on the command line.
    pub line: Option<usize>,
}

impl TypedFlag {
    pub(crate) fn is_duration(&self) -> bool {
        definition(self.flag).is_some_and(|it| it.flag.value == Some("DURATION"))
    }
}

/// Splits the words of a command line, or of each line of a file.
#[derive(Debug)]
pub(super) struct Splitter {
    /// The value of each flag that may not be repeated, by the listener that it is for.
    given: HashMap<(&'static str, Option<SocketAddr>), String>,
    /// The advice for each unknown name, because a generated file repeats its mistakes.
    advice: HashMap<String, String>,
    /// The scope of the flags that are advised.
    scope: FlagScope,
}

impl Splitter {
    pub(super) fn new(scope: FlagScope) -> Self {
        Self {
            given: HashMap::new(),
            advice: HashMap::new(),
            scope,
        }
    }

    /// Returns the flags, and a description of each error, up to [`MAX_FAULTS`].
    pub(super) fn split(
        &mut self,
        words: impl Iterator<Item = OsString>,
    ) -> (Vec<TypedFlag>, Vec<String>) {
        let mut words = words.peekable();
        let mut typed = Vec::new();
        let mut faults = Vec::new();
        while faults.len() < MAX_FAULTS
            && let Some(word) = words.next()
        {
            if word == "--" {
                if let Some(word) = words.next() {
                    faults.push(no_flag(&word.to_string_lossy(), self.scope));
                }
                break;
            }

            if self.scope == FlagScope::LimitsFile
                && let Some(fault) = word.to_str().and_then(foreign_comment)
            {
                faults.push(fault);
                break;
            }

            let Some(flag) = find(&word) else {
                faults.push(self.unknown(&word));
                // The word after an unknown flag may be its value.
                if word.as_encoded_bytes().starts_with(b"-") {
                    words.next_if(|word| !word.as_encoded_bytes().starts_with(b"-"));
                }
                continue;
            };

            let value = value(flag, &word, &mut words);
            match value.and_then(|value| self.read(flag, value)) {
                Ok(flag) => typed.push(flag),
                Err(fault) => faults.push(fault),
            }
        }

        (typed, faults)
    }

    /// Combines a flag and its value, or describes the error.
    fn read(&mut self, flag: &Flag, value: Option<String>) -> Result<TypedFlag, String> {
        let name = flag.name;
        let shown = value.as_deref().map(without_password);
        let typed = TypedFlag {
            flag: name,
            value,
            line: None,
        };

        let key = (name, typed.for_listener().map(|(listener, _)| listener));
        match (flag.value, shown, self.given.get(&key)) {
            (None, Some(value), _) => {
                Err(format!("{name} {value:?}: expected no value, as in {name}"))
            }
            (Some(kind), None, _) => Err(format!("{name} has no value: expected {name} {kind}")),
            (_, Some(value), Some(earlier)) => Err(format!(
                "{name} {value:?}: expected once, and {earlier:?} came before it"
            )),
            (_, shown, _) => {
                self.given
                    .extend(shown.filter(|_| !flag.repeats).map(|value| (key, value)));
                Ok(typed)
            }
        }
    }

    fn unknown(&mut self, word: &OsStr) -> String {
        match word.to_str() {
            None => not_utf_8(word),
            Some(word) if word.starts_with('-') => {
                // An `=` in a URL is part of its password, and does not end the name.
                let name = match name(word) {
                    url if url.contains("://") => without_password(word),
                    name => without_password(name),
                };
                if self.advice.len() < MAX_ADVICE {
                    self.advice
                        .entry(name.clone())
                        .or_insert_with(|| advise(&name, self.scope));
                }
                let advice = self.advice.get(&name).map_or(SEE_HELP, String::as_str);
                format!("unknown flag {name:?}: {advice}")
            }
            Some(word) => no_flag(word, self.scope),
        }
    }
}

/// The flag's name without a value after `=`.
fn name(word: &str) -> &str {
    word.split_once('=').map_or(word, |(name, _)| name)
}

fn find(word: &OsStr) -> Option<&'static Flag> {
    let name = match name(word.to_str()?) {
        "-h" => HELP,
        "-V" => "--version",
        name => name,
    };
    in_any_spelling(name).map(|it| &it.flag)
}

fn in_any_spelling(name: &str) -> Option<&'static Definition> {
    DEFINITIONS.iter().find(|it| is_keyword(name, it.flag.name))
}

/// The value of the flag in `word`, in its usual spelling. Takes the words that belong to it.
fn value(
    flag: &Flag,
    word: &OsStr,
    words: &mut Peekable<impl Iterator<Item = OsString>>,
) -> Result<Option<String>, String> {
    let joined = word.to_str().and_then(|word| word.split_once('='));
    if flag.value.is_none() {
        return Ok(joined.map(|(_, value)| value.to_owned()));
    }

    // A file or a user may have a name such as `--Check`, so only the usual spelling of a flag is no value.
    let is_value = |word: &OsString| {
        let typed = word.to_str().map_or("", name);
        find(word).is_none_or(|flag| typed.starts_with("--") && typed != flag.name)
    };
    let first = match joined {
        Some((_, "")) => spaces::next_if(words, |_| true).unwrap_or_default(),
        Some((name, value)) if name.ends_with(' ') => value.trim_start().to_owned(),
        Some((_, value)) => value.to_owned(),
        None => match words.next_if(is_value).map(OsString::into_string) {
            None => return Ok(None),
            Some(Err(word)) => return Err(format!("{} {}", flag.name, not_utf_8(&word))),
            Some(Ok(word)) if word == "=" => spaces::next_if(words, |_| true).unwrap_or(word),
            Some(Ok(word)) => spaces::without_equals_sign(flag, &word).to_owned(),
        },
    };

    let value = spaces::whole_value(flag, &first, words)?;
    Ok(Some(usual_value(flag, &value)))
}

/// Names the flag that was probably meant.
fn advise(name: &str, scope: FlagScope) -> String {
    // An item of `args` in YAML is one word, even with a space.
    if let Some((flag, _)) = name.split_once(' ')
        && let Some(known) = in_any_spelling(flag).filter(|it| it.flag.value.is_some())
    {
        return format!("join {} and its value with =", known.flag.name);
    }
    if let Some(advice) = guesses::answer(name).filter(|_| scope == FlagScope::CommandLine) {
        return advice;
    }
    let listed = DEFINITIONS
        .iter()
        .filter(|it| [scope, FlagScope::LimitsFile].contains(&it.scope));
    match advice::meant(name, &Vec::from_iter(listed.map(|it| it.flag.name))) {
        Some(flag) => format!("did you mean {flag}?"),
        None => SEE_HELP.to_owned(),
    }
}

fn no_flag(word: &str, scope: FlagScope) -> String {
    let (example, meant) = match (scope, in_any_spelling(&format!("--{}", name(word)))) {
        (FlagScope::LimitsFile, meant) => (
            "--limit user:alice=1Mi",
            meant.filter(|it| it.scope == scope),
        ),
        (_, meant) => ("--listen 127.0.0.1:1883", meant),
    };
    let expected = format!(
        "expected flags only, such as {example}, and quotation marks around a value with spaces"
    );
    let advice = match meant {
        Some(meant) => format!("did you mean {}?", meant.flag.name),
        None if scope != FlagScope::LimitsFile && word.chars().all(char::is_alphabetic) => {
            let names = Vec::from_iter(subcommands().iter().map(|it| it.name)).join(", ");
            format!("{expected}; or a command as the first word: {names}")
        }
        None => expected,
    };
    format!("unexpected argument {:?}: {advice}", without_password(word))
}

fn not_utf_8(word: &OsStr) -> String {
    format!("{}: expected UTF-8", without_password(&format!("{word:?}")))
}

const SEE_HELP: &str = "sizegate --help lists those that exist";
/// The most unknown names for which a similar flag is searched.
const MAX_ADVICE: usize = 100;
/// An error takes a hundred times the memory of a short word, and a wrong file has one for each word.
pub(crate) const MAX_FAULTS: usize = 1_000;
