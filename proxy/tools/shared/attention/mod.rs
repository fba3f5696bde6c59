//! What needs attention: the short list with which the terminal and the page begin.
//!
//! One row stands for all refusals of a sender, or for all problems of a kind or of a rule.
//! A sender is a user, or a client without one.

mod restraints;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use gate::Direction;
use serde::Serialize;

use self::restraints::Matter;
use super::links::{indexes, linked};
use super::marks::{Standing, percent};
use super::report::{FullReport, GroupDirection, GroupReport, Mark};
use super::search::FoundBy;
use super::text::{bytes, count, exact_limit};
use crate::cli::counted;
use crate::traffic::{MAX_OF_KIND, ProblemReport};

#[derive(Debug, Default, Serialize)]
pub(crate) struct Attention {
    pub(crate) kind: Concern,
    pub(crate) severity: Severity,
    /// A sender or a rule; empty for a problem of the whole site.
    pub(crate) name: String,
    pub(crate) summary: String,
    pub(crate) detail: String,
    pub(crate) count: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) age_seconds: Option<u64>,
    #[serde(flatten)]
    pub(crate) largest: Option<Measured>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) row: Option<RowIndex>,
    /// Indexes into `oversized`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) refusals: Vec<usize>,
    /// Indexes into `problems`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) problems: Vec<usize>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) found_by: FoundBy,
    /// The refusals or the problems in each vhost, if there are several.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) by_vhost: Vec<Self>,
    /// Whether one of its refusals stands for several clients.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) several_clients: bool,
}

/// The most urgent first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Concern {
    #[default]
    Problem,
    Refused,
    #[serde(rename = "dry run")]
    DryRun,
    #[serde(rename = "too low")]
    TooLow,
    Near,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Severity {
    Alarm,
    #[default]
    Warning,
}

/// The size of a message beside its limit.
#[derive(Debug, Serialize)]
pub(crate) struct Measured {
    pub(super) size: u64,
    limit: u64,
    rule: String,
}

/// A row of one of the report's tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "table", content = "index", rename_all = "snake_case")]
pub(crate) enum RowIndex {
    ByUser(usize),
    ByClient(usize),
    Rules(usize),
}

/// The list for a report whose rows have their marks and links, the most urgent first.
pub(super) fn attention(full: &FullReport) -> Vec<Attention> {
    let mut list = problems(full, &|_| true);
    divide_by_vhost(&mut list, full);
    for direction in Direction::ALL {
        let of_senders = senders(full).flat_map(|(index, row)| {
            let rows = of_sender(full, row, direction).into_iter();
            rows.map(move |whole| {
                let parts = row
                    .by_vhost
                    .iter()
                    .flat_map(|part| of_sender(full, part, direction));
                let parts =
                    parts.filter(|part| part.kind == whole.kind && !part.refusals.is_empty());
                Attention {
                    row: Some(index),
                    by_vhost: parts
                        .map(|part| Attention {
                            row: Some(index),
                            ..part
                        })
                        .collect(),
                    ..whole
                }
            })
        });
        list.extend(of_senders);
        list.extend(of_unlisted_senders(full, direction));
    }

    list.extend(other_marked_rules(full, &list));

    list.sort_by_key(|entry| {
        let percent = entry
            .largest
            .as_ref()
            .and_then(|largest| percent(largest.size, largest.limit));
        (
            entry.severity,
            entry.kind,
            Reverse(entry.count),
            Reverse(percent),
        )
    });
    list
}

fn senders(full: &FullReport) -> impl Iterator<Item = (RowIndex, &GroupReport)> {
    let users = full
        .by_user
        .iter()
        .enumerate()
        .filter(|(_, it)| it.user.is_some());
    let clients = full
        .by_client
        .iter()
        .enumerate()
        .filter(|(_, it)| it.user.is_none());
    users
        .map(|(at, it)| (RowIndex::ByUser(at), it))
        .chain(clients.map(|(at, it)| (RowIndex::ByClient(at), it)))
}

fn problems(full: &FullReport, is_meant: &dyn Fn(&ProblemReport) -> bool) -> Vec<Attention> {
    let matters = BTreeSet::from_iter(full.problems.iter().map(Matter::of));
    let rows = matters.into_iter().filter_map(|matter| {
        let problems = indexes(&full.problems, |it| {
            Matter::of(it) == matter && is_meant(it)
        });
        let all = linked(&full.problems, &problems);
        let latest = all.clone().min_by_key(|problem| problem.age_seconds)?;
        let mut names = BTreeSet::from_iter(all.clone().filter_map(|problem| {
            problem
                .client
                .clone()
                .or(problem.peer.map(|peer| peer.to_string()))
        }));

        let mut finding = Attention {
            // A problem without a client concerns all clients.
            severity: if names.is_empty() {
                Severity::Alarm
            } else {
                Severity::Warning
            },
            name: match names.len() {
                0 | 1 => names.pop_first().unwrap_or_default(),
                several if problems.len() >= MAX_OF_KIND => {
                    format!("at least {}", counted(several, "client"))
                }
                several => counted(several, "client"),
            },
            summary: latest.kind.clone(),
            detail: latest.text.clone(),
            count: all
                .map(|problem| problem.count)
                .fold(0, u64::saturating_add),
            age_seconds: Some(latest.age_seconds),
            problems,
            ..Attention::default()
        };
        if let Matter::Rule(rule) = matter {
            restraints::describe(&mut finding, rule, &full.problems);
        }
        Some(finding)
    });

    rows.collect()
}

/// Gives each finding with problems in several vhosts a part for each of these, which a filter shows instead.
fn divide_by_vhost(list: &mut [Attention], full: &FullReport) {
    let vhosts = BTreeSet::from_iter(full.problems.iter().map(|problem| &problem.vhost));
    for vhost in vhosts {
        for part in problems(full, &|problem| problem.vhost == *vhost) {
            let is_whole_of = |whole: &&mut Attention| {
                whole.problems.len() > part.problems.len()
                    && part.problems.iter().all(|at| whole.problems.contains(at))
            };
            if let Some(whole) = list.iter_mut().find(is_whole_of) {
                whole.by_vhost.push(part);
            }
        }
    }
}

/// The refusals of a sender with a row, or else whether it is near its limit.
fn of_sender(full: &FullReport, row: &GroupReport, direction: Direction) -> Vec<Attention> {
    let way = row.way(direction);
    let counted = way.traffic.latest.hour.refused;
    let listed = over_limit(full, &row.name, direction, &row.refusals, Some(way));
    let (kind, count) = match way.standing {
        _ if !listed.is_empty() => return listed,
        // Other senders have pushed its refusals out of the list.
        Some(Standing::Over) if counted > 0 && full.unlisted_oversized > 0 => {
            match way.denied.map(|denied| denied.hour.messages) {
                Some(denied @ 1..) => (Concern::Refused, denied),
                None if !full.report.dry_run => (Concern::Refused, counted),
                _ => (Concern::DryRun, counted),
            }
        }
        Some(Standing::Over) if !way.largest_was_over => (Concern::TooLow, 0),
        Some(Standing::Near) => (Concern::Near, 0),
        _ => return Vec::new(),
    };

    let largest = Measured {
        size: way.largest,
        limit: way.traffic.limit,
        rule: way.traffic.rule.clone(),
    };
    vec![Attention {
        age_seconds: way.largest_age_seconds,
        ..about_size(kind, &row.name, direction, count, largest)
    }]
}

fn of_unlisted_senders(full: &FullReport, direction: Direction) -> Vec<Attention> {
    let taken = BTreeSet::from_iter(senders(full).flat_map(|(_, row)| &row.refusals));
    let mut by_name = BTreeMap::<_, Vec<_>>::new();
    for (at, entry) in full
        .oversized
        .iter()
        .enumerate()
        .filter(|(at, _)| !taken.contains(at))
    {
        let client = &entry.message.client;
        by_name
            .entry(client.user.as_ref().unwrap_or(&client.name))
            .or_default()
            .push(at);
    }
    by_name
        .iter()
        .flat_map(|(name, entries)| over_limit(full, name, direction, entries, None))
        .collect()
}

/// A row for the refusals among these entries of `oversized`, and one for those of a dry run.
/// `way` is from the sender's row.
fn over_limit(
    full: &FullReport,
    name: &str,
    direction: Direction,
    entries: &[usize],
    way: Option<&GroupDirection>,
) -> Vec<Attention> {
    let mut by_kind = BTreeMap::<_, Vec<_>>::new();
    for (&at, entry) in entries.iter().zip(linked(&full.oversized, entries)) {
        if entry.message.way() == direction {
            let kind = if entry.dry_run {
                Concern::DryRun
            } else {
                Concern::Refused
            };
            by_kind.entry(kind).or_default().push(at);
        }
    }

    // The list drops entries, and others count on for months. The row is exact, but a snapshot does not tell the two kinds apart.
    let has_one_kind = by_kind.len() == 1;
    let exact = |kind| {
        let over_limit = way?.traffic.latest.hour.refused;
        match (way?.denied, kind) {
            (None, _) => has_one_kind.then_some(over_limit),
            (Some(denied), Concern::Refused) => Some(denied.hour.messages),
            (Some(denied), _) => over_limit.checked_sub(denied.hour.messages),
        }
    };

    let rows = by_kind.into_iter().filter_map(|(kind, refusals)| {
        let messages = linked(&full.oversized, &refusals).map(|it| &it.message);
        let largest = messages.clone().max_by_key(|it| it.size)?;
        let largest = Measured {
            size: largest.size,
            limit: largest.limit,
            rule: largest.rule.clone(),
        };

        let listed = messages
            .clone()
            .map(|it| it.messages)
            .fold(0, u64::saturating_add);
        let several_clients = linked(&full.oversized, &refusals).any(|entry| entry.several_clients);

        Some(Attention {
            several_clients,
            age_seconds: messages.map(|it| it.age_seconds).min(),
            refusals,
            ..about_size(
                kind,
                name,
                direction,
                exact(kind).filter(|count| *count > 0).unwrap_or(listed),
                largest,
            )
        })
    });
    rows.collect()
}

/// The marked rules that no row of the list names. A sender's row only knows the rule of its largest message.
fn other_marked_rules(full: &FullReport, list: &[Attention]) -> Vec<Attention> {
    let named = BTreeSet::from_iter(
        list.iter()
            .flat_map(|entry| &entry.largest)
            .map(|largest| &largest.rule),
    );
    let others = full
        .rules
        .iter()
        .enumerate()
        .filter(|(_, rule)| !named.contains(&rule.rule));

    let rows = others.filter_map(|(at, rule)| {
        let kind = match rule.mark? {
            Mark::Near => Concern::Near,
            Mark::TooLow => Concern::TooLow,
        };
        let size = rule.recent_largest.unwrap_or(rule.largest);
        let largest = Measured {
            size,
            limit: rule.limit,
            rule: rule.rule.clone(),
        };
        Some(Attention {
            row: Some(RowIndex::Rules(at)),
            detail: format!("{} of {}", bytes(size), exact_limit(rule.limit)),
            ..about_size(
                kind,
                without_flag(&rule.rule),
                Direction::ToBroker,
                0,
                largest,
            )
        })
    });

    rows.collect()
}

fn about_size(
    kind: Concern,
    name: &str,
    direction: Direction,
    messages: u64,
    largest: Measured,
) -> Attention {
    let (noun, limit) = match (direction, messages) {
        (Direction::ToBroker, _) => ("", "limit"),
        (Direction::ToClient, 1) => (" delivery", "receive limit"),
        (Direction::ToClient, _) => (" deliveries", "receive limit"),
    };
    let (severity, summary) = match kind {
        Concern::Refused => (
            Severity::Alarm,
            format!("{}{noun} refused", count(messages)),
        ),
        Concern::DryRun => (
            Severity::Warning,
            format!("{}{noun} over in dry run", count(messages)),
        ),
        Concern::TooLow => (Severity::Warning, format!("{limit} too low")),
        Concern::Near => (Severity::Warning, format!("near its {limit}")),
        Concern::Problem => unreachable!("a problem has no size"),
    };

    let source = match &*largest.rule {
        "--max-message-size" | "--max-receive-size" => {
            format!("the default is {}", exact_limit(largest.limit))
        }
        rule => format!("the rule is {}", without_flag(rule)),
    };
    let bound = if messages > 1 { "up to " } else { "" };

    Attention {
        kind,
        severity,
        name: name.to_owned(),
        summary,
        detail: format!("{bound}{}; {source}", bytes(largest.size)),
        count: messages,
        largest: Some(largest),
        ..Attention::default()
    }
}

fn without_flag(rule: &str) -> &str {
    rule.strip_prefix("--limit ").unwrap_or(rule)
}
