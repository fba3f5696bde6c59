//! Command lines of earlier releases, translated to today's flags, and argh's traits for [`Args`].

use std::sync::LazyLock;

use argh::{ArgsInfo, CommandInfoWithArgs, FlagInfo, FlagInfoKind, FromArgs, Optionality};

use super::flags::{ABOUT, DEFINITIONS, HELP, help};
use super::table::FlagPlace;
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

impl FromArgs for Args {
    fn from_args(_: &[&str], words: &[&str]) -> Result<Self, argh::EarlyExit> {
        match read(words.iter().map(Into::into)) {
            (_, faults) if !faults.is_empty() => Err(faults.join("\n").into()),
            (line, _) if line.has(HELP) => Err(argh::EarlyExit {
                output: help(),
                status: Ok(()),
            }),
            (line, _) => Ok(line.args),
        }
    }
}

impl ArgsInfo for Args {
    fn get_args_info() -> CommandInfoWithArgs {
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
                    hidden: it.place == FlagPlace::Hidden,
                });
            flags.collect()
        });
        CommandInfoWithArgs {
            name: "Args",
            description: ABOUT,
            flags: &FLAGS,
            ..Default::default()
        }
    }
}

const RELOAD_INTERVAL: &str = "--reload-interval";
const TLS_RELOAD_INTERVAL: &str = "--tls-reload-interval";
