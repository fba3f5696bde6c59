//! The subcommands and their flags. [`crate::commands`] runs them.

use std::path::PathBuf;

use argh::{ArgsInfo, FromArgs};

use super::flags::{Flag, flags};

/// The subcommands that argh parses. `explain` is not among them, because it takes the flags of the proxy.
#[derive(Debug, FromArgs, ArgsInfo)]
#[argh(subcommand)]
pub(crate) enum Command {
    Top(TopArgs),
    Suggest(SuggestArgs),
}

/// Show who sends what through a running sizegate.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromArgs, ArgsInfo)]
#[argh(subcommand, name = "top", help_triggers("-h", "--help", "help"))]
pub struct TopArgs {
    /// print everything once and exit
    #[argh(switch)]
    pub(crate) once: bool,

    /// print the facts as JSON and exit
    #[argh(switch)]
    pub(crate) json: bool,

    /// the address of the first listener, if several sizegates are running
    #[argh(positional, arg_name = "ADDR:PORT")]
    pub(crate) listen: Option<String>,
}

/// Print a replacement for the limits file of a running sizegate, fitted to the traffic that it has seen.
#[derive(Debug, FromArgs, ArgsInfo)]
#[argh(subcommand, name = "suggest", help_triggers("-h", "--help", "help"))]
pub(crate) struct SuggestArgs {
    /// instead, print one file that permits what any of these files permits; needs no running sizegate. Repeatable
    #[argh(option, arg_name = "FILE")]
    pub(crate) merge: Vec<PathBuf>,

    /// the address of the first listener, if several sizegates are running
    #[argh(positional, arg_name = "ADDR:PORT")]
    pub(crate) listen: Option<String>,
}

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
            .collect(),
    };
    derived.chain([explain]).collect()
}
