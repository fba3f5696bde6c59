//! `sizegate top`: the facts in a terminal. [`page`] shows them in a browser.
//!
//! `tables` makes rows from a report, as a `query` and its `filter` choose them. `once` prints these rows, and `screen`
//! draws them. Only `terminal` reads keys and waits.

mod filter;
mod headings;
mod keys;
pub(super) mod once;
pub(crate) mod page;
mod query;
pub(super) mod screen;
mod tables;
mod terminal;
#[cfg(test)]
pub(super) mod tests;

use std::io::{IsTerminal, stdin, stdout};
use std::time::SystemTime;

use self::once::everything;
use self::screen::Screen;
use crate::settings::cli::EarlyExit;
use crate::settings::cli::subcommands::{TopArgs, refuse_address_beside_snapshots};
use crate::tools::live::ask::Instance;
use crate::tools::live::facts::LiveQuestion;
use crate::tools::report::Report;
use crate::tools::report::collect::Suggestion;
use crate::tools::snapshot::Snapshots;

/// Runs `sizegate top` with parsed flags.
pub(crate) fn show(args: &TopArgs) -> Result<(), EarlyExit> {
    refuse_address_beside_snapshots(args.listen.as_deref(), &args.from)?;
    if args.json && args.filter.is_some() {
        return Err(EarlyExit::usage([
            "--json prints all facts; use --filter with --once or in a terminal",
        ]));
    }

    if !args.from.is_empty() {
        let snapshots = Snapshots::read(&args.from)?;
        if args.json {
            let report = snapshots.report(Suggestion::Included, None)?;
            return Err(EarlyExit::done(report.json()));
        }
        return present(args, snapshots.report(Suggestion::Omitted, None)?, None);
    }

    let instance = Instance::find("top", args.listen.as_deref())?;
    if args.json {
        return Err(EarlyExit::done(
            instance.json(LiveQuestion::Report(Suggestion::Included))?,
        ));
    }
    present(args, instance.report(Suggestion::Omitted)?, Some(instance))
}

/// Prints a report, or draws it until the user quits.
fn present(
    args: &TopArgs,
    mut report: Report,
    instance: Option<Instance>,
) -> Result<(), EarlyExit> {
    let filter = args.filter.as_deref().unwrap_or_default();
    let is_dumb = std::env::var_os("TERM").is_some_and(|name| name == "dumb");
    if args.once || is_dumb || !stdin().is_terminal() || !stdout().is_terminal() {
        let instance = instance.filter(|_| !filter.trim().is_empty());
        let found = instance.and_then(|instance| instance.search(filter.trim()));
        report.records = found.or(report.records);
        return Err(EarlyExit::done(everything(&report, filter).join("\n")));
    }
    terminal::run(Screen::new(report, filter, SystemTime::now()), instance)
        .map_err(|error| EarlyExit::failed(format!("sizegate top: {error}")))
}
