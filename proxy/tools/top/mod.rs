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
use std::slice;
use std::time::SystemTime;

use self::filter::Filter;
use self::once::everything;
use self::screen::Screen;
use crate::settings::cli::EarlyExit;
use crate::settings::cli::subcommands::{TopArgs, refuse_address_beside_snapshots};
use crate::tools::live::ask::Instance;
use crate::tools::live::facts::{LiveQuestion, LiveSearch};
use crate::tools::report::Report;
use crate::tools::report::collect::Suggestion;
use crate::tools::snapshot::Snapshots;

/// Runs `sizegate top` with parsed flags.
pub(crate) fn show(args: &TopArgs) -> Result<(), EarlyExit> {
    refuse_address_beside_snapshots(args.listen.as_deref(), &args.from)?;
    let filter = args.filter.as_deref().unwrap_or_default().trim();

    if !args.from.is_empty() {
        let snapshots = Snapshots::read(&args.from)?;
        return match (args.json, filter) {
            (true, "") => Err(EarlyExit::done(
                snapshots.report(Suggestion::Included, None)?.json(),
            )),
            (true, _) => Err(matches_as_json(snapshots.matches(filter)?, filter)),
            (false, _) => present(args, snapshots.report(Suggestion::Omitted, None)?, None),
        };
    }

    let instance = Instance::find("top", args.listen.as_deref())?;
    match (args.json, filter) {
        (true, "") => Err(EarlyExit::done(
            instance.json(LiveQuestion::Report(Suggestion::Included))?,
        )),
        (true, _) => Err(matches_as_json(
            instance.report_for(LiveSearch::AllMatches, filter)?,
            filter,
        )),
        (false, _) => present(
            args,
            instance.report_for(LiveSearch::Report, filter)?,
            Some(instance),
        ),
    }
}

/// The report has only the matching clients and users already. No index points into its addresses.
fn matches_as_json(mut report: Report, filter: &str) -> EarlyExit {
    let filter = Filter::new(&report, filter);
    let rows = report.by_address.iter();
    let are_kept =
        Vec::from_iter(rows.map(|row| !filter.addresses(slice::from_ref(row)).is_empty()));
    let mut are_kept = are_kept.into_iter();
    report.by_address.retain(|_| are_kept.next() == Some(true));
    EarlyExit::done(report.json())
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
