//! The list of all flags, made from what argh knows about [`Flags`], and how a flag is written for a shell.

use std::sync::LazyLock;

use argh::{ArgsInfo, FlagInfo, FlagInfoKind, Optionality};

use super::argv::TypedFlag;
use super::{Flags, values};

/// The definition of a flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Flag {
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

/// A flag, and where it may be written.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Definition {
    pub(crate) flag: Flag,
    pub(crate) scope: FlagScope,
}

/// Where a flag may be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FlagScope {
    CommandLine,
    /// Also in the limits file, where it can change while sizegate runs.
    LimitsFile,
}

pub(crate) const HELP: &str = "--help";
pub(crate) const ON_BROKER_DOWN: &str = "--on-broker-down";
pub(crate) const ON_EXCESS: &str = "--on-excess";
/// The form of its value.
pub(super) const EXCESS_RULE: &str = "[SELECTORS=]delay|refuse";
pub(crate) const ON_OVERSIZE_FOR: &str = "--on-oversize-for";
pub(crate) const TLS_CLIENT_AUTH: &str = "--tls-client-auth";
pub(crate) const TLS_CURVES: &str = "--tls-curves";

/// All flags in the order of the help.
pub(crate) static DEFINITIONS: LazyLock<Vec<Definition>> = LazyLock::new(|| {
    let mut all = Vec::from_iter(Flags::get_args_info().flags.iter().map(|info| {
        // argh adds `--help`, which has no field.
        let section = Flags::section_of(info.long);
        let (topic, scope) = section.unwrap_or(("operation", FlagScope::CommandLine));
        let flag = Flag::of(info, topic);
        Definition { flag, scope }
    }));
    all.sort_by_key(|it| it.flag.name == HELP);
    all
});

pub(super) fn definition(name: &str) -> Option<&'static Definition> {
    DEFINITIONS.iter().find(|it| it.flag.name == name)
}

/// All flags of the help text, in its order.
pub(crate) fn flags() -> Vec<Flag> {
    DEFINITIONS.iter().map(|it| it.flag).collect()
}

/// Every setting as a flag for a shell: the typed ones, and the defaults of all others.
pub(crate) fn in_effect(typed: &[TypedFlag]) -> Vec<String> {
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
pub(crate) fn typed_flags(typed: &[TypedFlag]) -> Vec<String> {
    let all = flags();
    let flag = |typed: &TypedFlag| {
        let flag = all.iter().find(|flag| flag.name == typed.flag)?;
        Some(flag.with(typed.value.as_deref()))
    };
    typed.iter().filter_map(flag).collect()
}

/// A word, quoted for a shell if necessary.
pub(crate) fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || ":/@._,=+%[]-".contains(c);
    if word.chars().all(is_plain) && !word.is_empty() {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', "'\\''"))
    }
}
