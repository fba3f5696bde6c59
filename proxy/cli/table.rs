//! The means to define each flag once: its field, its help, its parser and its default.
//!
//! A flag is applied to [`Args`] by itself, so each error belongs to one flag and its position. argh's derived
//! parser cannot do that: it stops at the first error and returns only a text.

use super::{Args, Flag};

/// A flag and how to apply it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Definition {
    pub(super) flag: Flag,
    pub(super) place: FlagPlace,
    /// Parses a value into the flag's field. The error says what was expected.
    pub(super) set: fn(&mut Args, &str) -> Result<(), String>,
}

/// Where a flag may be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FlagPlace {
    CommandLine,
    /// Also in the limits file, where it can change while sizegate runs.
    LimitsFile,
    /// On the command line, but the help does not list it.
    Hidden,
}

/// How often a flag may be given, and its field without it.
pub(super) trait Arity {
    type Field;

    fn initial(&self) -> Self::Field;

    fn set(&self, field: &mut Self::Field, value: &str) -> Result<(), String>;

    fn default_text(&self) -> Option<&'static str> {
        None
    }

    fn repeats(&self) -> bool {
        false
    }
}

type Parser<T> = fn(&str) -> Result<T, String>;

/// A flag without a value.
pub(super) struct Switch;
/// A flag with a default, written as a user would type it.
pub(super) struct Once<T>(pub(super) Parser<T>, pub(super) &'static str);
/// A flag without a default.
pub(super) struct Optional<T>(pub(super) Parser<T>);
/// A flag that may be repeated.
pub(super) struct Repeated<T>(pub(super) Parser<T>);

impl Arity for Switch {
    type Field = bool;

    fn initial(&self) -> bool {
        false
    }

    fn set(&self, field: &mut bool, _: &str) -> Result<(), String> {
        *field = true;
        Ok(())
    }
}

impl<T> Arity for Once<T> {
    type Field = T;

    fn initial(&self) -> T {
        self.0(self.1).expect("a default is a valid value")
    }

    fn set(&self, field: &mut T, value: &str) -> Result<(), String> {
        self.0(value).map(|value| *field = value)
    }

    fn default_text(&self) -> Option<&'static str> {
        Some(self.1)
    }
}

impl<T> Arity for Optional<T> {
    type Field = Option<T>;

    fn initial(&self) -> Option<T> {
        None
    }

    fn set(&self, field: &mut Option<T>, value: &str) -> Result<(), String> {
        self.0(value).map(|value| *field = Some(value))
    }
}

impl<T> Arity for Repeated<T> {
    type Field = Vec<T>;

    fn initial(&self) -> Vec<T> {
        Vec::new()
    }

    fn set(&self, field: &mut Vec<T>, value: &str) -> Result<(), String> {
        self.0(value).map(|value| field.push(value))
    }

    fn repeats(&self) -> bool {
        true
    }
}

/// Makes [`Args`] and the list of definitions from sections of flags.
macro_rules! define_flags {
    ($($topic:literal in $place:ident {
        $($(#[doc = $meaning:literal])+ $usage:literal => $field:ident: $kind:ty = $arity:expr;)+
    })+) => {
        /// The values of all flags.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct Args {
            $($($(#[doc = $meaning])+ pub $field: $kind,)+)+
        }

        impl Args {
            pub(super) fn defaults() -> Self {
                Self { $($($field: $arity.initial(),)+)+ }
            }
        }

        /// All flags, in the order of the help.
        pub(super) fn definitions() -> Vec<Definition> {
            vec![$($(Definition {
                flag: Flag {
                    name: $usage.split(' ').next().unwrap_or_default(),
                    value: $usage.split(' ').nth(1),
                    topic: $topic,
                    meaning: concat!($($meaning),+).trim_start(),
                    default: $arity.default_text(),
                    repeats: $arity.repeats(),
                },
                place: FlagPlace::$place,
                set: |args, value| $arity.set(&mut args.$field, value),
            },)+)+]
        }
    };
}

pub(super) use define_flags;
