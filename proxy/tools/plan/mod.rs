//! `sizegate plan`: tries a limits file on observed traffic. It changes nothing, and runs wholly in the command.
//!
//! | module | job |
//! | --- | --- |
//! | `change` | compiles a node's limits of today, and those with the new file |
//! | `forecast` | judges each noted message by both |
//! | `caveats` | says what the notes cannot show |
//! | `output` | prints the result |

mod caveats;
mod change;
mod forecast;
mod output;
#[cfg(test)]
mod tests;

use std::path::Path;

use self::change::NewFile;
use self::forecast::Forecast;
use super::live::ask_for_snapshot;
use super::snapshot;
use crate::cli::subcommands::{PlanArgs, refuse_address_beside_snapshots};
use crate::cli::{EarlyExit, FAILED};
use crate::config::limits_file::{read_text, read_text_from};
use crate::tools::shared::text::json_text;

/// The output and the exit code. Fails without a usable file or without observations to read.
pub(crate) fn plan(args: &PlanArgs) -> Result<EarlyExit, EarlyExit> {
    refuse_address_beside_snapshots(args.listen.as_deref(), &args.from)?;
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
    let processes = match &args.from[..] {
        [] => snapshot::processes_of_answer(&ask_for_snapshot("plan", args.listen.as_deref())?.0)?,
        paths => snapshot::processes(paths)?,
    };
    let forecast = Forecast::new(&file, &processes)?;
    let text = match args.json {
        true => json_text(&forecast),
        false => output::text(&forecast),
    };
    Ok(if !forecast.has_traffic {
        EarlyExit {
            code: FAILED,
            ..EarlyExit::done(text)
        }
    } else if forecast.newly_refused.is_empty() {
        EarlyExit::done(text)
    } else {
        EarlyExit::finding(text)
    })
}
