//! `sizegate suggest`: the limits file in force, fitted to the traffic seen so far.
//!
//! | module | job |
//! | --- | --- |
//! | `patterns` | finds the addresses that belong together |
//! | `observations` | finds the pattern and the rules in force for each size class |
//! | `outliers` | finds the senders that are far above the others there |
//! | `selectors` | chooses the selectors of a new rule |
//! | `wishes` | chooses the large messages to permit, and the kind of limit for each |
//! | `plan` | decides which limits change, with the help of a `trial` of the new rules |
//! | `proposals` | finds rules for the messages that the plan refuses, for the operator to decide on |
//! | `file` | writes all this into the limits file |
//! | `summary` | lists the wider limits for standard error |

mod file;
#[cfg(test)]
mod forecast;
mod observations;
mod outliers;
mod patterns;
mod plan;
mod proposals;
mod selectors;
mod summary;
#[cfg(test)]
mod tests;
mod trial;
mod wishes;

use std::io::{Write, stderr};
use std::path::PathBuf;

use argh::{ArgsInfo, FromArgs};

pub(super) use self::file::{Suggested, Watched, suggest};
use super::ask::Instance;
use super::collect::Suggestion;
use crate::cli::EarlyExit;
use crate::config::{IDLE, merge};

/// Print a replacement for the limits file of a running sizegate, fitted to the traffic that it has seen.
#[derive(Debug, FromArgs, ArgsInfo)]
#[argh(subcommand, name = "suggest", help_triggers("-h", "--help", "help"))]
pub(crate) struct SuggestArgs {
    /// instead, print one file that permits what any of these files permits; needs no running sizegate. Repeatable
    #[argh(option, arg_name = "FILE")]
    merge: Vec<PathBuf>,

    /// the address of the first listener, if several sizegates are running
    #[argh(positional, arg_name = "ADDR:PORT")]
    listen: Option<String>,
}

impl SuggestArgs {
    pub(crate) fn run(self) -> Result<(), EarlyExit> {
        let (file, remarks) = match (self.listen.as_deref(), &self.merge[..]) {
            (listen, []) => {
                let report = Instance::find("suggest", listen)?.report(Suggestion::Included)?;
                (
                    report.suggestion,
                    [report.suggestion_summary, report.suggestion_warnings].concat(),
                )
            }
            (None, files) => match merge(files)? {
                Some(merged) => (merged.file, merged.remarks),
                None => (IDLE.to_owned(), vec![IDLE.to_owned()]),
            },
            (Some(word), _) => {
                return Err(EarlyExit::usage([format!(
                    "{word:?}: write --merge before each file"
                )]));
            }
        };
        // The output is usually redirected, so its reader would miss these. They are comments, because a
        // terminal such as that of `docker exec -t` mixes both streams.
        for remark in remarks {
            _ = writeln!(stderr(), "{}", printable(&remark));
        }
        Err(EarlyExit::done(printable(file.trim_end())))
    }
}

fn printable(text: &str) -> String {
    text.replace(|c: char| c.is_control() && !"\n\t".contains(c), "\u{FFFD}")
}
