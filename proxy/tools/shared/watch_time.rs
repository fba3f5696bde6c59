//! How long sizegate has watched. It forgets the traffic at a restart, so a short time is no reason to lower a limit.

use std::collections::HashMap;

use super::report::SourceReport;
use crate::cli::counted;

/// The seconds of the node that has watched longest, in all its starts together.
pub(crate) fn longest<'a>(sources: impl Iterator<Item = &'a SourceReport>) -> Option<u64> {
    let mut nodes = HashMap::<_, u64>::new();
    for source in sources {
        let seconds = nodes.entry(&source.node).or_default();
        *seconds = seconds.saturating_add(source.watched_seconds);
    }
    nodes.into_values().max()
}

/// The warning for a limit that is lowered after this time; none if the time is enough.
pub(crate) fn warning(seconds: u64) -> Option<String> {
    (seconds < ENOUGH_SECONDS).then(|| {
        let time = text(seconds);
        format!("WARNING: this file lowers a limit, but sizegate has watched for only {time}. Rare large messages may be missing.")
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
