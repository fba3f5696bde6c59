//! `sizegate plan`: tries a limits file on observed traffic. It changes nothing, and runs wholly in the command.
//!
//! | module | job |
//! | --- | --- |
//! | `change` | compiles a node's limits of today, and those with the new file |
//! | `edits` | lists the flags that differ between these |
//! | `forecast` | judges each noted message by both, and reaches the verdict |
//! | `denied` | finds the observed clients that `--deny` would shut out |
//! | `hidden` | finds what the change may do to the messages that the notes only stand for |
//! | `masked` | finds the denials that may match the hidden part of a name |
//! | `outranked` | finds the rules that keep a changed one from an observed client |
//! | `quotas` | finds the rates and connection limits that may restrain a client |
//! | `usage` | compares one of these with what its clients have done |
//! | `caveats` | says what else the operator should know |
//! | `output` | prints the result |

mod caveats;
mod change;
mod denied;
mod edits;
mod forecast;
mod hidden;
mod output;
mod outranked;
mod quotas;
#[cfg(test)]
pub(super) mod tests;
mod usage;
#[cfg(test)]
mod usage_tests;

use std::path::Path;

use self::change::NewFile;
use self::forecast::{Forecast, Outlook};
use super::live::ask::{ask_for_all_rows, read_or_ask};
use crate::settings::cli::subcommands::{
    PlanArgs, refuse_address_beside_snapshots, stray_argument, wanted_address,
};
use crate::settings::cli::{EarlyExit, FAILED};
use crate::settings::config::limits_file::{read_text, read_text_from};
use crate::tools::shared::text::json_text;

/// The output and the exit code. Fails without a usable file or without observations to read.
pub(crate) fn plan(args: &PlanArgs) -> Result<EarlyExit, EarlyExit> {
    refuse_address_beside_snapshots(args.listen.as_deref(), &args.from)?;
    // In `plan 1883 new.limits`, the two arguments are swapped.
    if let Some(second) = &args.listen
        && wanted_address(second).is_err()
        && wanted_address(&args.file.to_string_lossy()).is_ok()
    {
        return Err(stray_argument("plan", second));
    }

    let text = match args.file == Path::new("-") {
        true if args.from.contains(&args.file) => {
            return Err(EarlyExit::usage([
                "standard input can hold either the limits file or a snapshot; name a file for the other",
            ]));
        }
        true => read_text_from(Ok(std::io::stdin())),
        false => read_text(&args.file),
    };

    let file = NewFile {
        path: &args.file,
        text,
    };
    let processes = read_or_ask("plan", args.listen.as_deref(), &args.from)?.processes(args.since);
    let mut forecast = Forecast::new(&file, &processes)?;

    // All rows of a fleet take seconds and much memory, so only a file that may affect a client is tried on them.
    let whole;
    let has_unlisted = processes
        .iter()
        .any(|it| it.observed.omitted_clients.unlisted > 0);
    if args.from.is_empty() && has_unlisted && forecast.verdict != Outlook::Pass {
        whole = ask_for_all_rows("plan", args.listen.as_deref())?.processes(args.since);
        forecast = Forecast::new(&file, &whole)?;
    }

    let text = match args.json {
        true => json_text(&forecast),
        false => output::text(&forecast),
    };

    let fails = forecast.verdict != Outlook::Pass
        || forecast.warnings.iter().any(|it| *it != caveats::SUSPENDS);
    let is_doubtful = !forecast.warnings.is_empty()
        || forecast.has_rule_warning
        || !forecast.unmatched_rules.is_empty();
    Ok(
        if !forecast.has_traffic && forecast.verdict != Outlook::Refused {
            EarlyExit {
                code: FAILED,
                ..EarlyExit::done(text)
            }
        } else if fails || args.strict && is_doubtful {
            EarlyExit::finding(text)
        } else {
            EarlyExit::done(text)
        },
    )
}
