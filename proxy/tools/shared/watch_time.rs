//! How long sizegate has watched. A short time may lack the rare large messages, so it is no basis for stricter limits.

use std::collections::HashMap;

use crate::settings::cli::counted;
use crate::tools::report::SourceReport;

/// The seconds of the node that has watched longest, in all its starts together.
pub(crate) fn longest<'a>(sources: impl Iterator<Item = &'a SourceReport>) -> Option<u64> {
    let mut nodes = HashMap::<_, u64>::new();
    for source in sources {
        let seconds = nodes.entry(&source.node).or_default();
        *seconds = seconds.saturating_add(source.watched_seconds);
    }
    nodes.into_values().max()
}

/// How a file can refuse messages that pass today.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tightening {
    LowerLimit,
    /// A limit for messages that have had none.
    FirstLimit,
    EndOfDryRun,
}

impl Tightening {
    /// For some limits, each with its old and its new size; 0 is no limit. A lower limit is named before a first one.
    pub(crate) fn of(changes: impl Iterator<Item = [u64; 2]>) -> Option<Self> {
        let mut found = None;
        for [old, new] in changes {
            if (1..old).contains(&new) {
                return Some(Self::LowerLimit);
            }
            if old == 0 && new > 0 {
                found = Some(Self::FirstLimit);
            }
        }
        found
    }
}

/// The warning for limits that are tightened after this time; none if the time is enough.
pub(crate) fn warning(tightening: Tightening, seconds: u64) -> Option<String> {
    let change = match tightening {
        Tightening::LowerLimit => "lowers a limit",
        Tightening::FirstLimit => "sets a first limit",
        Tightening::EndOfDryRun => "ends a dry run",
    };
    (seconds < ENOUGH_SECONDS).then(|| {
        let time = text(seconds);
        format!("WARNING: this file {change}, but sizegate has watched for only {time}. Rare large messages may be missing.")
    })
}

/// A time in its largest unit that fits twice, such as `36 hours`.
pub(crate) fn text(seconds: u64) -> String {
    let units = [(86_400, "day"), (3_600, "hour"), (60, "minute")];
    let (length, unit) = units
        .into_iter()
        .find(|(length, _)| seconds >= 2 * length)
        .unwrap_or((1, "second"));
    counted((seconds / length) as usize, unit)
}

/// A weekly job has run by then.
const ENOUGH_SECONDS: u64 = 7 * 86_400;
