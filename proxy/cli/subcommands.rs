//! The list of subcommands. [`crate::commands`] runs them.

use argh::{ArgsInfo, FromArgs};

use super::flags::{Flag, flags};
use crate::live::suggest::SuggestArgs;
use crate::live::top::TopArgs;

/// The subcommands that argh parses. `explain` is not among them, because it takes the flags of the proxy.
#[derive(Debug, FromArgs, ArgsInfo)]
#[argh(subcommand)]
pub(crate) enum Command {
    Top(TopArgs),
    Suggest(SuggestArgs),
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
