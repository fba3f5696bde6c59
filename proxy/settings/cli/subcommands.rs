//! The subcommands and their flags. [`crate::process::commands`] runs them.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use argh::{ArgsInfo, FromArgs};

use super::definitions::{Flag, flags};
use super::spaces::without_equals_sign;
use super::{EarlyExit, is_keyword, listen_address, meant};

/// The subcommands that argh parses. `explain` is not among them, because it takes the flags of the proxy.
#[derive(Debug, FromArgs, ArgsInfo)]
#[argh(subcommand)]
pub(crate) enum Command {
    Top(TopArgs),
    Refusals(RefusalsArgs),
    Suggest(SuggestArgs),
    Snapshot(SnapshotArgs),
    Plan(PlanArgs),
    Verify(VerifyArgs),
}

/// Show who sends what through a running sizegate.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromArgs, ArgsInfo)]
#[argh(subcommand, name = "top", help_triggers("-h", "--help", "help"))]
pub(crate) struct TopArgs {
    /// print everything once and exit
    #[argh(switch)]
    pub(crate) once: bool,

    /// print the facts as JSON and exit
    #[argh(switch)]
    pub(crate) json: bool,

    /// show only the rows with this text in a user, client id, vhost, IP address or address, in any letter case; with
    /// --json, all of them
    #[argh(option, arg_name = "TEXT", from_str_fn(filter))]
    pub(crate) filter: Option<String>,

    /// show these files of sizegate snapshot together; needs no running sizegate. Takes several files, and - for
    /// standard input
    #[argh(option, arg_name = "FILE")]
    pub(crate) from: Vec<PathBuf>,

    /// the address or the port of a listener, if several sizegates are running
    #[argh(positional, arg_name = "ADDR:PORT")]
    pub(crate) listen: Option<String>,
}

/// List the latest messages that a running sizegate has refused or lost, the newest first.
#[derive(Debug, FromArgs, ArgsInfo)]
#[argh(subcommand, name = "refusals", help_triggers("-h", "--help", "help"))]
pub(crate) struct RefusalsArgs {
    /// show only the records with this text in an id, a name or an address, and exact matches first
    #[argh(option, arg_name = "TEXT", from_str_fn(filter))]
    pub(crate) filter: Option<String>,

    /// show only the records of this last period, such as 15m or 2d
    #[argh(option, arg_name = "DURATION", from_str_fn(window))]
    pub(crate) since: Option<Duration>,

    /// print each record as a line of JSON, with the fields of the log
    #[argh(switch)]
    pub(crate) json: bool,

    /// the address or the port of a listener, if several sizegates are running
    #[argh(positional, arg_name = "ADDR:PORT")]
    pub(crate) listen: Option<String>,
}

/// Print a replacement for the limits file of a running sizegate, fitted to the traffic that it has seen.
#[derive(Debug, FromArgs, ArgsInfo)]
#[argh(subcommand, name = "suggest", help_triggers("-h", "--help", "help"))]
pub(crate) struct SuggestArgs {
    /// fit the limits to these files of sizegate snapshot together; needs no running sizegate. Takes several files, and -
    /// for standard input
    #[argh(option, arg_name = "FILE")]
    pub(crate) from: Vec<PathBuf>,

    /// count only the sizes that were seen in this time before now, such as 30d
    #[argh(option, arg_name = "DURATION", from_str_fn(window))]
    pub(crate) since: Option<Duration>,

    /// instead, print one file that permits what any of these files permits; needs no running sizegate. Repeatable
    #[argh(option, arg_name = "FILE")]
    pub(crate) merge: Vec<PathBuf>,

    /// the address or the port of a listener, if several sizegates are running
    #[argh(positional, arg_name = "ADDR:PORT")]
    pub(crate) listen: Option<String>,
}

/// Print what a running sizegate has observed, with its limits, for --from of top, suggest and plan.
#[derive(Debug, FromArgs, ArgsInfo)]
#[argh(subcommand, name = "snapshot", help_triggers("-h", "--help", "help"))]
pub(crate) struct SnapshotArgs {
    /// the address or the port of a listener, if several sizegates are running
    #[argh(positional, arg_name = "ADDR:PORT")]
    pub(crate) listen: Option<String>,
}

/// Show whom a new limits file would refuse, by the traffic that sizegate has seen. It changes nothing.
#[derive(Debug, FromArgs, ArgsInfo)]
#[argh(subcommand, name = "plan", help_triggers("-h", "--help", "help"))]
#[argh(
    error_code(1, "No sizegate answers, or it has seen no message."),
    error_code(
        2,
        "The file would refuse a message or deny a client that passes today, or plan cannot tell. Or the file is empty, removes the default limit, or fails --strict."
    ),
    error_code(78, "The file or a snapshot is faulty.")
)]
pub(crate) struct PlanArgs {
    /// try the limits on these files of sizegate snapshot; needs no running sizegate. Takes several files
    #[argh(option, arg_name = "FILE")]
    pub(crate) from: Vec<PathBuf>,

    /// count only the sizes that were seen in this time before now, such as 30d
    #[argh(option, arg_name = "DURATION", from_str_fn(window))]
    pub(crate) since: Option<Duration>,

    /// also exit with 2 at each warning about a rule, at a new rule that matches nothing, and if the file starts a dry run
    #[argh(switch)]
    pub(crate) strict: bool,

    /// print all rows as JSON
    #[argh(switch)]
    pub(crate) json: bool,

    /// the new limits file, or - for standard input
    #[argh(positional, arg_name = "FILE")]
    pub(crate) file: PathBuf,

    /// the address or the port of a listener, if several sizegates are running
    #[argh(positional, arg_name = "ADDR:PORT")]
    pub(crate) listen: Option<String>,
}

/// Check that a running sizegate protects its broker. It only reads.
#[derive(Debug, FromArgs, ArgsInfo)]
#[argh(subcommand, name = "verify", help_triggers("-h", "--help", "help"))]
#[argh(
    error_code(1, "No sizegate answers."),
    error_code(2, "A check has failed.")
)]
pub(crate) struct VerifyArgs {
    /// accept that the broker's Unix account listens on this port beyond loopback. Repeatable
    #[argh(option, arg_name = "PORT", from_str_fn(port))]
    pub(crate) allow_port: Vec<u16>,

    /// accept that sizegate runs with --all-clients-local, so that remote clients may log in as guest
    #[argh(switch)]
    pub(crate) allow_guest: bool,

    /// print the checks as JSON
    #[argh(switch)]
    pub(crate) json: bool,

    /// the address or the port of a listener, if several sizegates are running
    #[argh(positional, arg_name = "ADDR:PORT")]
    pub(crate) listen: Option<String>,
}

fn window(word: &str) -> Result<Duration, String> {
    let time = humantime::parse_duration(word)
        .ok()
        .filter(|it| !it.is_zero());
    time.ok_or_else(|| "expected a duration with a unit, such as 12h or 30d".to_owned())
}

fn filter(word: &str) -> Result<String, String> {
    checked_filter(word).map_err(str::to_owned)
}

/// A filter from outside, or the error for one that is too long.
pub(crate) fn checked_filter(filter: &str) -> Result<String, &'static str> {
    match filter.len() <= MAX_FILTER {
        true => Ok(filter.to_owned()),
        false => {
            Err("a filter may have at most 512 bytes; the first 256 bytes of an id find its record")
        }
    }
}

/// The most bytes of a filter. Each of its words costs a comparison with all records.
pub(crate) const MAX_FILTER: usize = 512;

fn port(word: &str) -> Result<u16, String> {
    let port = word.parse().ok().filter(|port| *port > 0);
    port.ok_or_else(|| {
        "expected one port from 1 to 65535; repeat the flag for further ports".to_owned()
    })
}

/// Parses the words after a subcommand. Its help is an [`EarlyExit`] too.
pub(crate) fn parse<T: FromArgs>(command: &str, words: &[&str]) -> Result<T, EarlyExit> {
    let found = subcommands().into_iter().find(|it| it.name == command);
    let flags = found.map(|it| it.flags).unwrap_or_default();
    let usual = usual_words(&flags, words);
    let words = for_argh(
        command,
        &flags,
        &Vec::from_iter(usual.iter().map(String::as_str)),
    );
    T::from_args(&["sizegate", command], &words).map_err(|exit| {
        let output = exit.output.trim_end();
        match output.strip_prefix("Unrecognized argument: ") {
            _ if exit.status.is_ok() => EarlyExit::done(output),
            Some(word) if word.starts_with('-') => {
                let names = Vec::from_iter(flags.iter().map(|it| it.name));
                let advice = match meant(word.split('=').next().unwrap_or(word), &names) {
                    Some(name) => format!("did you mean {name}?"),
                    None => format!("sizegate {command} has only {}", names.join(", ")),
                };
                EarlyExit::usage([format!("unknown flag {word:?}: {advice}")])
            }
            // In `top clients 1883`, argh has taken the stray word for the address, and blames the real one.
            Some(surplus) => {
                let after_file = arguments(&flags, &words).skip(usize::from(command == "plan"));
                let mut strays = after_file.filter(|word| wanted_address(word).is_err());
                stray_argument(command, strays.next().unwrap_or(surplus))
            }
            None => EarlyExit::usage(output.lines()),
        }
    })
}

/// The words with each flag in its usual spelling, and without spaces around the `=` before its value.
fn usual_words(flags: &[Flag], typed: &[&str]) -> Vec<String> {
    let mut words = Vec::new();
    let mut typed = typed.iter().copied().peekable();
    while let Some(word) = typed.next_if(|word| *word != "--") {
        let (name, joined) = word.split_once('=').unzip();
        let name = name.unwrap_or(word);
        let Some(flag) = flags.iter().find(|it| is_keyword(name, it.name)) else {
            words.push(word.to_owned());
            continue;
        };

        let value = match joined {
            None if flag.value.is_some() => typed.next().map(|it| without_equals_sign(flag, it)),
            Some(value) if name.ends_with(' ') => Some(value.trim_start()),
            _ => joined,
        };
        // In `top --filter= 1883`, the filter is empty.
        let is_value = |next: &&str| {
            let is_address = flag.value == Some("TEXT") && wanted_address(next).is_ok();
            (*next == "-" || !next.starts_with('-')) && !is_address
        };
        let value = match (joined, value) {
            (None, Some("=")) if flag.value == Some("FILE") && Path::new("=").exists() => value,
            (Some(""), _) | (None, Some("=")) => typed.next_if(is_value).or(value),
            _ => value,
        };
        words.push(match value {
            Some(value) => format!("{}={value}", flag.name),
            None => flag.name.to_owned(),
        });
    }

    words.extend(typed.map(str::to_owned));
    words
}

/// The words that are neither flags nor their values.
fn arguments<'a>(flags: &[Flag], words: &[&'a str]) -> impl Iterator<Item = &'a str> {
    let previous_words = [""].into_iter().chain(words.iter().copied());
    let with_previous = words.iter().copied().zip(previous_words);
    with_previous
        .filter(move |&(word, previous)| {
            !takes_value(flags, previous) && (word == "-" || !word.starts_with('-'))
        })
        .map(|(word, _)| word)
}

fn takes_value(flags: &[Flag], name: &str) -> bool {
    flags.iter().any(|it| it.name == name && it.value.is_some())
}

/// The error for a word in the place of the address of a running sizegate, or after that.
pub(crate) fn stray_argument(command: &str, word: &str) -> EarlyExit {
    let address = "the port or the address of one listener, such as 1883 or 127.0.0.1:1883";
    let advice = match command {
        "plan" => format!("expected the limits file first, and then at most {address}"),
        "top" | "refusals" => format!("expected at most {address}; to find a name, use --filter"),
        _ => format!("expected at most {address}"),
    };
    EarlyExit::usage([format!("unexpected argument {word:?}: {advice}")])
}

/// The address that was typed after a command. A bare port means that port on any address.
pub(crate) fn wanted_address(typed: &str) -> Result<SocketAddr, String> {
    let listen = match typed.parse::<u16>() {
        Ok(port) => listen_address(&format!(":{port}")),
        Err(_) => listen_address(typed),
    };
    Ok(listen?.address)
}

/// The words of a subcommand as argh needs them. It knows neither `--flag=value`, nor a flag with several values, which
/// is what a shell makes of `--from *.json`.
fn for_argh<'a>(command: &str, flags: &[Flag], typed: &[&'a str]) -> Vec<&'a str> {
    let takes_value = |name: &&str| takes_value(flags, name);

    let mut words = Vec::new();
    let mut lists_snapshots = false;
    // argh takes `-` for a flag, unless it follows `--`. So it and the arguments after it move to the end.
    let mut last = Vec::new();
    let mut has_argument = false;
    let mut last_listed = None;

    for &word in typed {
        let is_value = words.last().is_some_and(takes_value);
        if word.starts_with('-') && word != "-" {
            let joined = word.split_once('=').filter(|(flag, _)| takes_value(flag));
            lists_snapshots = joined.map_or(word, |(flag, _)| flag) == FROM;
            match joined {
                Some((flag, value)) => words.extend([flag, value]),
                None => words.push(word),
            }
        } else if lists_snapshots && words.last() != Some(&FROM) {
            last_listed = Some(words.len());
            words.extend([FROM, word]);
        } else if !is_value && (word == "-" || !last.is_empty()) {
            last.push(word);
        } else {
            has_argument |= !is_value;
            words.push(word);
        }
    }

    // In `plan --from a.json b.json limits`, the last file is the limits file.
    if let Some(at) = last_listed.filter(|_| command == "plan" && !has_argument && last.is_empty())
    {
        last.extend(words.drain(at..at + 2).skip(1));
    }

    if !last.is_empty() && !words.contains(&"--") {
        words.push("--");
    }
    [words, last].concat()
}

/// Fails if a command names both a running sizegate and snapshots.
pub(crate) fn refuse_address_beside_snapshots(
    listen: Option<&str>,
    from: &[PathBuf],
) -> Result<(), EarlyExit> {
    match (listen, from) {
        (Some(word), [_, ..]) => Err(EarlyExit::usage([format!(
            "{word:?}: write the files after --from, and no address beside them"
        )])),
        _ => Ok(()),
    }
}

/// The only flag of `explain` that the proxy lacks.
pub(crate) const RUNNING: Flag = Flag {
    name: "--running",
    value: None,
    topic: "explain",
    meaning: "use the limits that are in force in a running sizegate",
    default: None,
    repeats: false,
};
const FROM: &str = "--from";

/// A subcommand, as a shell completes it.
#[derive(Debug)]
pub(super) struct Subcommand {
    pub(super) name: &'static str,
    pub(super) meaning: &'static str,
    pub(super) flags: Vec<Flag>,
}

/// All subcommands. `help` takes the name of one of them.
pub(super) fn subcommands() -> Vec<Subcommand> {
    let derived = Command::get_subcommands().into_iter().map(|it| Subcommand {
        name: it.name,
        meaning: it.command.description,
        flags: it
            .command
            .flags
            .iter()
            .map(|info| Flag::of(info, it.name))
            .collect(),
    });
    // These flags print something else and exit, so they mean nothing to `explain`.
    let prints = ["--check", "--completions", "--man", "--version"];
    let explain = Subcommand {
        name: "explain",
        meaning: "Print the limit of a message and its rule.",
        flags: flags()
            .into_iter()
            .filter(|flag| !prints.contains(&flag.name))
            .chain([RUNNING])
            .collect(),
    };
    derived.chain([explain]).collect()
}
