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

pub(super) use self::file::{Suggested, Watched, suggest};
use super::ask::Instance;
use super::collect::Suggestion;
use crate::cli::EarlyExit;

/// Asks a running sizegate for its suggestion. Returns the file, and the remarks for standard error.
pub(crate) fn fetch(listen: Option<&str>) -> Result<(String, Vec<String>), EarlyExit> {
    let report = Instance::find("suggest", listen)?.report(Suggestion::Included)?;
    let remarks = [report.suggestion_summary, report.suggestion_warnings].concat();
    Ok((report.suggestion, remarks))
}
