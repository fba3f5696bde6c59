//! The command line.
//!
//! This module converts words to typed values, and keeps where each flag was written. [`crate::settings::config`] checks
//! whether the values fit together.
//!
//! `flags.rs` declares each flag once, and argh derives their parser. A splitter stands in front of it (`argv.rs`), and
//! hands it one flag at a time (`derived.rs`), so that all errors are reported at once, each with its line.

mod addresses;
mod advice;
mod argv;
mod completions;
pub(crate) mod definitions;
mod derived;
mod flags;
mod guesses;
pub(crate) mod help;
mod implied;
mod keywords;
mod limits_file;
mod man;
mod passwords;
mod per_listener;
mod plural;
mod spaces;
pub(crate) mod stop;
pub(crate) mod subcommands;
mod values;

use std::ffi::OsString;

pub(crate) use addresses::listen as listen_address;
pub(crate) use addresses::{AdminAddress, ForListener, ListenAddress, Upstream};
pub(crate) use advice::meant;
pub(crate) use argv::MAX_FAULTS;
pub(crate) use argv::TypedFlag;
pub(crate) use definitions::{Flag, flags, in_effect, typed_flags};
pub(crate) use definitions::{
    ON_BROKER_DOWN, ON_EXCESS, ON_OVERSIZE_FOR, TLS_CLIENT_AUTH, TLS_CURVES, quoted,
};
pub(crate) use flags::Flags;
pub(crate) use guesses::unknown_command;
pub(crate) use keywords::{is_keyword, usual_selectors};
pub(crate) use limits_file::decode_limits_file;
pub(crate) use passwords::without_url_password;
pub(crate) use per_listener::ListenerTlsFlags;
pub(crate) use plural::counted;
pub(crate) use spaces::is_free_text;
pub use stop::EarlyExit;
pub(crate) use stop::FAILED;
pub(crate) use values::{
    DrainJobs, OnBrokerDown, ambiguous_month, duration, on_excess, on_oversize,
};
pub(crate) use values::{Shell, server_name};

use self::definitions::{FlagScope, HELP, definition};
use self::passwords::without_password;
use self::per_listener::ListenerFlag;

/// The valid flags of a command line, and those of its limits file once that has been added.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CommandLine {
    /// The values, except for those in `per_listener`.
    pub(crate) flags: Flags,
    per_listener: Vec<ListenerFlag>,
    /// The flags as they were typed, for errors and reports.
    pub(crate) typed: Vec<TypedFlag>,
}

impl CommandLine {
    /// Adds a flag, or describes what is wrong with its value.
    pub(crate) fn add(&mut self, typed: TypedFlag) -> Result<(), String> {
        match typed.for_listener() {
            Some((listener, bare)) => self.per_listener.push(ListenerFlag {
                listener,
                name: typed.flag,
                parsed: Flags::parse_alone(&bare)?,
            }),
            None if typed.flag == HELP => {}
            None => self.flags.take(typed.flag, Flags::parse_alone(&typed)?),
        }
        self.typed.push(typed);
        Ok(())
    }

    /// The flags of the command line that a limits file could have too, each as one word.
    pub(crate) fn typed_limits(&self) -> Vec<String> {
        let is_limit = |flag| definition(flag).is_some_and(|it| it.scope == FlagScope::LimitsFile);
        let typed = self.typed.iter();
        let typed = typed.filter(|it| it.line.is_none() && is_limit(it.flag));
        let words = typed.map(|it| match &it.value {
            Some(value) => format!("{}={value}", it.flag),
            None => it.flag.to_owned(),
        });
        words.collect()
    }

    /// The line in the limits file of each value of a flag; none for a value on the command line.
    pub(crate) fn lines_of(&self, flag: &str) -> impl Iterator<Item = Option<usize>> {
        let typed = self.typed.iter().filter(move |typed| typed.flag == flag);
        typed.map(|typed| typed.line)
    }

    /// The values of a flag, as they were typed.
    pub(crate) fn values_of(&self, flag: &str) -> impl Iterator<Item = &str> {
        let typed = self.typed.iter().filter(move |typed| typed.flag == flag);
        typed.filter_map(|typed| typed.value.as_deref())
    }

    /// Whether `--max-control-size` is `auto`.
    pub(crate) fn has_auto_control_size(&self) -> bool {
        self.values_of("--max-control-size").all(|it| it == "auto")
    }

    /// Whether a flag was typed.
    pub(crate) fn has(&self, flag: &str) -> bool {
        self.lines_of(flag).next().is_some()
    }
}

/// Parses the flags of an embedded sidecar. As in [`std::env::args_os`], the program's name comes first.
///
/// `--help`, `--version`, `--man` and `--completions` return an [`EarlyExit`] that contains their output. The default of
/// `--on-broker-down` is `wait`, so that your program can connect as soon as it has the address.
pub fn parse(argv: impl Iterator<Item = OsString>) -> Result<CommandLine, EarlyExit> {
    let (line, faults) = read(argv.skip(1));
    let mut line = conclude(line, faults)?;
    line.keep_ports_open();
    Ok(line)
}

/// The valid flags among some words, and a description of every error.
pub(crate) fn read(words: impl Iterator<Item = OsString>) -> (CommandLine, Vec<String>) {
    let mut words = words.peekable();
    let help = words.next_if(|word| word.eq_ignore_ascii_case("help"));
    let help = help.map(|_| HELP.into());
    let mut splitter = argv::Splitter::new(FlagScope::CommandLine);
    let (mut typed, mut faults) = splitter.split(help.into_iter().chain(words));
    implied::imply_scheme(&mut typed);
    faults.extend(addresses::imply_tls(&mut typed).err());
    let asks_for_help = typed.iter().any(|typed| typed.flag == HELP);
    let mut line = CommandLine::default();
    for flag in typed {
        // The help explains an invalid value better than the error does.
        faults.extend(line.add(flag).err().filter(|_| !asks_for_help));
    }
    line.imply_defaults();
    if line.flags.strict && !line.flags.check {
        faults.push("--strict needs --check as well".to_owned());
    }
    // From here on, the typed flags are printed and logged.
    for upstream in line.typed.iter_mut().filter(|it| it.flag == "--upstream") {
        upstream.value = upstream.value.as_deref().map(without_password);
    }
    (line, faults)
}

/// Returns a command line if it is complete, has no errors, and does not only ask for a text.
pub(crate) fn conclude(line: CommandLine, faults: Vec<String>) -> Result<CommandLine, EarlyExit> {
    if !faults.is_empty() {
        return Err(EarlyExit::usage(faults));
    }
    let printed = match line.flags.completions {
        _ if line.has(HELP) => Some(help::help()),
        _ if line.flags.version => Some(concat!("sizegate ", env!("SIZEGATE_VERSION")).to_owned()),
        _ if line.flags.man => Some(man::man()),
        shell => shell.map(completions::completions),
    };
    match printed {
        Some(text) => Err(EarlyExit::done(text)),
        None => require(&line).map(|()| line),
    }
}

/// Checks that the required flags are present. Limits can be checked without them.
fn require(CommandLine { flags, typed, .. }: &CommandLine) -> Result<(), EarlyExit> {
    let listen = "--listen is missing: add the address for clients, such as \
                  --listen 127.0.0.1:1883";
    let upstream = "--upstream is missing: add the address of the broker, such as \
                    --upstream 127.0.0.1:1884, or --original-destination";
    let leads_nowhere = flags.upstream.is_empty() && !flags.original_destination;
    match (flags.listen.is_empty(), leads_nowhere) {
        (false, false) => Ok(()),
        (true, false) => Err(EarlyExit::usage([listen])),
        (false, true) => Err(EarlyExit::usage([upstream])),
        (true, true) if flags.check && typed.len() > 1 => Ok(()),
        (true, true) if typed.is_empty() => {
            Err(EarlyExit::usage([listen, upstream, "see sizegate --help"]))
        }
        (true, true) => Err(EarlyExit::usage([listen, upstream])),
    }
}

#[cfg(test)]
mod flags_page;
#[cfg(test)]
mod tests;
