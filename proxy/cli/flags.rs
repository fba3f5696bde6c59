//! The list of all flags, made from what argh knows about [`Args`] and [`ExtraArgs`], and how a flag is
//! written for a shell.

use std::sync::LazyLock;

use argh::{FlagInfo, FlagInfoKind, Optionality};

use super::argv::TypedFlag;
use super::extra_args::{ExtraArgs, FOLLOWS};
use super::private_argh::ArgsInfo;
use super::{Args, values};

/// The definition of a flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flag {
    /// Its name with the dashes.
    pub name: &'static str,
    /// The form of its value; none for a switch.
    pub value: Option<&'static str>,
    /// Its heading in the help text.
    pub topic: &'static str,
    /// Its description.
    pub meaning: &'static str,
    /// Its default as it would be typed; none for a switch or a required flag.
    pub default: Option<&'static str>,
    /// Whether it may be repeated.
    pub repeats: bool,
}

impl Flag {
    pub(super) fn of(info: &FlagInfo<'static>, topic: &'static str) -> Self {
        let text = info.description.strip_suffix(']');
        let (meaning, default) = match text.and_then(|text| text.rsplit_once(" [default: ")) {
            Some((meaning, default)) => (meaning, Some(default)),
            None if info.long == HELP => ("print the flags and exit", None),
            None => (info.description, None),
        };
        Self {
            name: info.long,
            value: match info.kind {
                FlagInfoKind::Switch => None,
                FlagInfoKind::Option { arg_name } => Some(arg_name),
            },
            topic,
            meaning,
            default,
            repeats: info.optionality == Optionality::Repeating,
        }
    }

    /// The flag with a value. Sizes are written in bytes, and durations in their usual form.
    fn with(&self, value: Option<&str>) -> String {
        let Some(value) = value else {
            return self.name.to_owned();
        };
        let usual = match self.value {
            Some("SIZE") => values::size(value).map(|size| size.to_string()).ok(),
            Some("DURATION") => values::duration(value)
                // The parts are separated by spaces, which a shell would split.
                .map(|it| humantime::format_duration(it).to_string().replace(' ', ""))
                .ok(),
            _ => None,
        };
        format!("{} {}", self.name, usual.unwrap_or_else(|| quoted(value)))
    }
}

/// A flag, where it may be written, and where its value is kept.
#[derive(Clone, Copy, Debug)]
pub(super) struct Definition {
    pub(super) flag: Flag,
    pub(super) scope: Scope,
    pub(super) holder: Holder,
}

/// Where a flag may be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    CommandLine,
    /// Also in the limits file, where it can change while sizegate runs.
    LimitsFile,
    /// On the command line, but the help does not list it.
    Hidden,
}

/// The struct that has a field for a flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Holder {
    Args,
    ExtraArgs,
    /// `--help` has no field.
    None,
}

pub(super) const HELP: &str = "--help";

/// The sections of the help: the first flag in [`Args`], the heading, and where the flags may be written.
const SECTIONS: [(&str, &str, Scope); 7] = [
    ("--listen", "connections", Scope::CommandLine),
    ("--max-message-size", "limits", Scope::LimitsFile),
    ("--on-oversize", "refusals", Scope::LimitsFile),
    ("--handshake-timeout", "timeouts", Scope::CommandLine),
    ("--tls-cert", "TLS", Scope::CommandLine),
    ("--limits-file", "operation", Scope::CommandLine),
    ("--tls-reload-interval", "deprecated", Scope::Hidden),
];

/// All flags in the order of the help, including deprecated ones.
pub(super) static DEFINITIONS: LazyLock<Vec<Definition>> = LazyLock::new(|| {
    // argh adds `--help` to each struct.
    let (help, fields): (Vec<_>, Vec<_>) = infos::<Args>().partition(|info| info.long == HELP);
    let [(_, mut topic, mut scope), ..] = SECTIONS;
    let mut all = Vec::new();
    for info in fields {
        if let Some(section) = SECTIONS.iter().find(|(first, ..)| *first == info.long) {
            (_, topic, scope) = *section;
        }
        let extra = infos::<ExtraArgs>().filter(|extra| FOLLOWS.contains(&(extra.long, info.long)));
        let define = |info, holder| Definition {
            flag: Flag::of(info, topic),
            scope,
            holder,
        };
        all.push(define(info, Holder::Args));
        all.extend(extra.map(|info| define(info, Holder::ExtraArgs)));
    }
    all.extend(help.into_iter().map(|info| Definition {
        flag: Flag::of(info, "operation"),
        scope: Scope::CommandLine,
        holder: Holder::None,
    }));
    all
});

fn infos<T: ArgsInfo>() -> impl Iterator<Item = &'static FlagInfo<'static>> {
    T::get_args_info().flags.iter()
}

pub(super) fn definition(name: &str) -> Option<&'static Definition> {
    DEFINITIONS.iter().find(|it| it.flag.name == name)
}

/// All flags of the help text, in its order.
pub fn flags() -> Vec<Flag> {
    let listed = DEFINITIONS.iter().filter(|it| it.scope != Scope::Hidden);
    listed.map(|it| it.flag).collect()
}

/// Every setting as a flag for a shell: the typed ones, and the defaults of all others.
pub fn in_effect(typed: &[TypedFlag]) -> Vec<String> {
    let mut lines = Vec::new();
    for flag in flags() {
        let all = typed.iter().filter(|typed| typed.flag == flag.name);
        let default = flag
            .default
            .filter(|_| !all.clone().any(TypedFlag::is_common));
        lines.extend(default.map(|value| flag.with(Some(value))));
        lines.extend(all.map(|typed| flag.with(typed.value.as_deref())));
    }
    lines
}

/// The typed flags, for a shell.
pub fn typed_flags(typed: &[TypedFlag]) -> Vec<String> {
    let all = flags();
    let flag = |typed: &TypedFlag| {
        let flag = all.iter().find(|flag| flag.name == typed.flag)?;
        Some(flag.with(typed.value.as_deref()))
    };
    typed.iter().filter_map(flag).collect()
}

/// A word, quoted for a shell if necessary.
fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || ":/@._,=+%[]-".contains(c);
    if word.chars().all(is_plain) && !word.is_empty() {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', "'\\''"))
    }
}
