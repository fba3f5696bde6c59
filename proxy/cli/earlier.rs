//! What was written for earlier releases: their command lines, and their calls of [`Args`].

use std::sync::LazyLock;

use argh::{CommandInfoWithArgs, FlagInfo, FlagInfoKind, Optionality};

use super::flags::{DEFINITIONS, HELP, Scope};
use super::help::{about, help};
use super::{Args, TypedFlag, read};

/// Adds the successor of a renamed flag, and the scheme that `--tls-cert` implies.
pub(super) fn translate(typed: &mut Vec<TypedFlag>) -> Result<(), String> {
    let has = |name| typed.iter().any(|typed| typed.flag == name);
    let (has_certificate, has_interval) = (has("--tls-cert"), has(RELOAD_INTERVAL));

    let listeners = typed.iter_mut().filter(|typed| typed.flag == "--listen");
    let addresses: Vec<_> = listeners.filter_map(|it| it.value.as_mut()).collect();
    if has_certificate && !addresses.iter().any(|address| address.contains("://")) {
        for address in addresses {
            address.insert_str(0, "tls://");
        }
    }

    if let Some(alias) = typed.iter().find(|it| it.flag == TLS_RELOAD_INTERVAL) {
        if has_interval {
            return Err(format!(
                "{TLS_RELOAD_INTERVAL} is an earlier name of {RELOAD_INTERVAL}: expected only one of them"
            ));
        }
        typed.push(TypedFlag {
            flag: RELOAD_INTERVAL,
            ..alias.clone()
        });
    }
    Ok(())
}

impl TypedFlag {
    /// What to write instead, if the flag is deprecated.
    pub(crate) fn deprecation(&self) -> Option<&'static str> {
        match self.flag {
            TLS_RELOAD_INTERVAL => Some("use --reload-interval instead"),
            "--hold-memory" => Some("remove it; it has no effect, because no messages are held"),
            _ => None,
        }
    }
}

// Programs rely on these two calls to know all flags and spellings. The methods that argh derives do not, and
// Rust prefers a method of the type to a method of a trait with the same name.
impl Args {
    /// Parses the words after the program's name, in all spellings that [`parse`](super::parse) accepts.
    ///
    /// The derived [`argh::FromArgs`] accepts only `--flag value` for the fields of this type. It does not
    /// enable TLS for `--tls-cert` or `amqps://`, and its errors repeat the value.
    pub fn from_args(_: &[&str], words: &[&str]) -> Result<Self, argh::EarlyExit> {
        match read(words.iter().map(Into::into)) {
            (_, faults) if !faults.is_empty() => Err(faults.join("\n").into()),
            (line, _) if line.has(HELP) => Err(argh::EarlyExit {
                output: help(),
                status: Ok(()),
            }),
            (line, _) => Ok(line.args),
        }
    }

    /// Describes all flags. The derived [`argh::ArgsInfo`] describes only the fields of this type.
    pub fn get_args_info() -> CommandInfoWithArgs {
        static FLAGS: LazyLock<Vec<FlagInfo<'static>>> = LazyLock::new(|| {
            let flags =
                DEFINITIONS.iter().map(|it| FlagInfo {
                    kind: it.flag.value.map_or(FlagInfoKind::Switch, |arg_name| {
                        FlagInfoKind::Option { arg_name }
                    }),
                    optionality: if it.flag.repeats {
                        Optionality::Repeating
                    } else {
                        Optionality::Optional
                    },
                    long: it.flag.name,
                    short: None,
                    description: it.flag.meaning,
                    hidden: it.scope == Scope::Hidden,
                });
            flags.collect()
        });
        CommandInfoWithArgs {
            name: "Args",
            description: about(),
            flags: &FLAGS,
            ..Default::default()
        }
    }
}

const RELOAD_INTERVAL: &str = "--reload-interval";
const TLS_RELOAD_INTERVAL: &str = "--tls-reload-interval";
