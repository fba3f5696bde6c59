//! The summary of a suggestion: the limits that it adds or raises, and how much traffic each rests on.
//!
//! ```text
//! # suggest: 2 limits added or raised, the widest first:
//! # suggest:   --limit user:backup=512Mi: new, rests on a single message of 190.8Mi
//! # suggest:   --limit user:cam=2Mi: raised from 1Mi, for messages of up to 1.2Mi
//! ```

use std::cmp::Reverse;

use gate::Histogram;

use super::revision::{Revision, Target};
use crate::cli::counted;
use crate::telemetry::ClientSums;
use crate::tools::shared::draft::{Line, REMARK, size_text};
use crate::tools::shared::text::bytes;
use crate::traffic::{SizeClass, with_room};

/// The lines of the summary. `proposals` is the number of rules that the file only proposes.
pub(super) fn summary(
    revision: &Revision<'_>,
    clients: &[ClientSums],
    proposals: usize,
) -> Vec<String> {
    let (mut wider, mut lowered) = (Vec::new(), 0);
    for target in revision.revised() {
        let (old, size) = (revision.old_size(target), revision.size(target));
        let change = match target {
            Target::Added(_) => "new".to_owned(),
            Target::Default if old == 0 => "new".to_owned(),
            _ if size > old => format!("raised from {}", size_text(old)),
            _ => {
                lowered += usize::from(size < old);
                continue;
            }
        };
        let flag = Line::new(revision.selectors(target), size).with_size(size);
        wider.push((
            size,
            format!(
                "  {flag}: {change}{}",
                evidence(revision.basis(target), clients)
            ),
        ));
    }
    wider.sort_by_key(|(size, _)| Reverse(*size));

    let mut lines = vec![match wider.len() {
        0 => "No limit added or raised.".to_owned(),
        1 => "1 limit added or raised:".to_owned(),
        count => format!("{count} limits added or raised, the widest first:"),
    }];
    let more = wider.len().saturating_sub(MAX_LISTED);
    lines.extend(wider.into_iter().take(MAX_LISTED).map(|(_, line)| line));
    lines.extend((more > 0).then(|| format!("  and {more} more")));
    lines.extend((lowered > 0).then(|| format!("{} lowered.", counted(lowered, "limit"))));
    lines.extend((proposals > 0).then(|| {
        format!(
            "{} in comments, for you to decide on.",
            counted(proposals, "proposal")
        )
    }));
    Vec::from_iter(lines.iter().map(|line| format!("{REMARK} {line}")))
}

/// Describes the messages that a limit has to permit. It is empty if all of them are small.
fn evidence(basis: &[&SizeClass], clients: &[ClientSums]) -> String {
    let Some(largest) = basis.iter().max_by_key(|class| class.largest.size) else {
        return String::new();
    };
    let deciding = basis
        .iter()
        .filter(|class| with_room(class.largest.size) == with_room(largest.largest.size));
    let is_single = matches!(Vec::from_iter(deciding)[..], [class] if is_single(class, clients));
    let size = bytes(largest.seen_size());
    match (is_single, largest.is_job_copy()) {
        (true, false) => format!(", rests on a single message of {size}"),
        (true, true) => format!(", rests on a single received message of {size}"),
        (false, false) => format!(", for messages of up to {size}"),
        (false, true) => format!(", for copies of failed jobs of up to {size}"),
    }
}

/// A class gets only the first of similar messages within a second, but the counts of its client have them all.
fn is_single(class: &SizeClass, clients: &[ClientSums]) -> bool {
    let note = &class.largest;
    let sender = clients.iter().find(|it| it.client == note.client);
    let similar = sender.and_then(|sender| {
        let [_, day] = sender.latest(note.direction);
        day.counts
            .get(Histogram::bucket(class.seen_size()))
            .copied()
    });
    class.samples == 1 && similar.is_none_or(|count| count <= 1)
}

/// The summary has to fit on a screen.
const MAX_LISTED: usize = 10;
