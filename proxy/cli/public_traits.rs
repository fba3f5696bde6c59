//! argh's traits for [`Args`], as other programs call them.
//!
//! They know all flags and spellings that [`parse`](super::parse) does, and no error repeats a password. The derived
//! parser does neither, so it is private: see `private_argh.rs`.

use std::sync::LazyLock;

use argh::{
    ArgsInfo, CommandInfoWithArgs, EarlyExit, FlagInfo, FlagInfoKind, FromArgs, Optionality,
    TopLevelCommand,
};

use super::flags::{DEFINITIONS, HELP, Scope};
use super::help::{about, help};
use super::{Args, private_argh, read, without_url_password};

impl FromArgs for Args {
    fn from_args(_: &[&str], words: &[&str]) -> Result<Self, EarlyExit> {
        match read(words.iter().map(Into::into)) {
            (_, faults) if !faults.is_empty() => {
                let lines = faults.iter().map(|fault| without_url_password(fault));
                Err(Vec::from_iter(lines).join("\n").into())
            }
            (line, _) if line.has(HELP) => Err(EarlyExit {
                output: help(),
                status: Ok(()),
            }),
            (line, _) => Ok(line.args),
        }
    }

    /// The command and its flags without their values. In any spelling but `--flag value`, or with a flag that is
    /// not a field, the whole line is redacted, as it is by argh's default for this method.
    fn redact_arg_values(command: &[&str], words: &[&str]) -> Result<Vec<String>, EarlyExit> {
        let names = <Self as private_argh::FromArgs>::redact_arg_values(command, words);
        Ok(names.unwrap_or_else(|_| vec!["<<REDACTED>>".to_owned()]))
    }
}

impl TopLevelCommand for Args {}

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
