//! What needs attention: the short list with which the terminal and the page begin.
//!
//! One row stands for all refusals of a sender, or for all problems of a kind or of a rule.
//! A sender is a user, or a client without one.

mod clients;
mod problems;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use policy::{Direction, RuleLabel};
use serde::{Deserialize, Serialize};

use self::clients::Fleet;
use super::links::linked;
use super::marks::{Closeness, percent};
use super::recency;
use super::roster::Roster;
use super::search::FoundBy;
use super::{GroupDirection, GroupReport, Mark, MessageReport, OversizedReport, Report};
use crate::services::traffic::{Outdated, Recency};
use crate::tools::shared::text::{bytes, count, exact_limit};

#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Attention {
    pub(crate) kind: Concern,
    pub(crate) severity: Severity,
    pub(crate) recency: Recency,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) outdated: Option<Outdated>,
    /// A sender or a rule; empty for a problem of the whole site.
    pub(crate) name: String,
    /// What the views show instead of that name, which may be that of a whole fleet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) who: Option<String>,
    /// For an entry about the sizes of a user, the index in `by_client` of the client in `who`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) client_row: Option<usize>,
    pub(crate) summary: String,
    /// For an entry with a size, only scripts get this text. The views write that size in their own units.
    pub(crate) detail: String,
    /// The bytes that wait for its rate. Each view writes them in its own units.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) waiting_bytes: Option<u64>,
    pub(crate) count: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) age_seconds: Option<u64>,
    #[serde(flatten)]
    #[cfg_attr(test, ts(skip))]
    pub(crate) largest: Option<SizeAndLimit>,
    /// The rule of that limit. Scripts expect a size wherever they find this key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(as = "Option<String>"))]
    pub(crate) rule: Option<RuleLabel>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) row: Option<RowIndex>,
    /// Indexes into `oversized`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) refusals: Vec<usize>,
    /// Indexes into `problems`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) problems: Vec<usize>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) found_by: FoundBy,
    /// The refusals or the problems in each vhost, if there are several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) by_vhost: Vec<Self>,
    /// Whether its refusals are those of several clients.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) several_clients: bool,
}

impl Attention {
    /// The newest of its listed refusals.
    pub(crate) fn latest<'a>(&self, report: &'a Report) -> Option<&'a MessageReport> {
        Some(&report.oversized.get(*self.refusals.first()?)?.message)
    }

    /// Names the limit of the latest message, if that of the largest does not explain what is refused now.
    pub(crate) fn other_limit(
        &self,
        report: &Report,
        spelled: impl Fn(u64) -> String,
    ) -> Option<String> {
        let own = (self.rule.as_ref()?, self.largest.as_ref()?.limit);
        let latest = self.latest(report)?;
        let limit = match latest.rule.is_default_size() {
            true => format!("the default of {}", spelled(latest.limit)),
            false => without_flag(&latest.rule).to_owned(),
        };
        ((&latest.rule, latest.limit) != own).then(|| format!("the latest exceeded {limit}"))
    }
}

/// The most urgent first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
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

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub(crate) enum Severity {
    Alarm,
    #[default]
    Warning,
}

/// The size of a message beside its limit.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct SizeAndLimit {
    pub(crate) size: u64,
    pub(crate) limit: u64,
}

/// A row of one of the report's tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(tag = "table", content = "index", rename_all = "snake_case")]
pub(crate) enum RowIndex {
    ByUser(usize),
    ByClient(usize),
    Rules(usize),
}

/// The list for a report whose rows have their marks and links, the most urgent first.
pub(super) fn attention(report: &Report) -> Vec<Attention> {
    let roster = &Roster::new(report.by_client.iter().enumerate());
    let mut list = problems::findings(report, roster);
    for direction in Direction::ALL {
        for (index, row) in senders(report) {
            for mut whole in of_sender(report, row, direction) {
                for in_vhost in &row.by_vhost {
                    for mut part in of_sender(report, in_vhost, direction) {
                        if part.kind == whole.kind && !part.refusals.is_empty() {
                            if let Some(user) = row.user.as_deref() {
                                let rows = roster.in_vhost(Some(user), in_vhost.vhost());
                                Fleet::new(report, user, direction, rows).name_client(&mut part);
                            }
                            part.row = Some(index);
                            whole.by_vhost.push(part);
                        }
                    }
                }

                if let Some(user) = row.user.as_deref() {
                    let rows = roster.of_user(Some(user));
                    Fleet::new(report, user, direction, rows).name_client(&mut whole);
                }
                whole.row = Some(index);
                list.push(whole);
            }
        }
        list.extend(of_unlisted_senders(report, roster, direction));
    }

    list.extend(other_marked_rules(report, &list));

    list.sort_by_key(|entry| {
        let percent = entry
            .largest
            .as_ref()
            .and_then(|largest| percent(largest.size, largest.limit));
        // A tight limit has refused nothing yet, so it follows even the problems that have ended.
        let is_tight_limit = matches!(entry.kind, Concern::TooLow | Concern::Near);
        (
            is_tight_limit,
            entry.recency,
            entry.severity,
            entry.kind,
            Reverse(entry.count),
            Reverse(percent),
        )
    });
    list
}

fn senders(report: &Report) -> impl Iterator<Item = (RowIndex, &GroupReport)> {
    let users = (0..).map(RowIndex::ByUser).zip(&report.by_user);
    let clients = (0..).map(RowIndex::ByClient).zip(&report.by_client);
    let named = users.filter(|(_, row)| row.user.is_some());
    named.chain(clients.filter(|(_, row)| row.user.is_none()))
}

/// The refusals of a sender with a row, or else whether it is near its limit.
fn of_sender(report: &Report, row: &GroupReport, direction: Direction) -> Vec<Attention> {
    let way = row.way(direction);
    let counted = way.traffic.latest.hour.oversized();
    let listed = over_limit(report, &row.name, direction, &row.refusals, Some(way));
    let (kind, count) = match way.standing {
        _ if !listed.is_empty() => return listed,
        // Other senders have pushed its refusals out of the list.
        Some(Closeness::Over) if counted > 0 && report.unlisted_oversized > 0 => {
            match way.denied_for_size() {
                Some(denied @ 1..) => (Concern::Refused, denied),
                None if !report.dry_run => (Concern::Refused, counted),
                _ => (Concern::DryRun, counted),
            }
        }
        Some(Closeness::Over) if !way.largest_was_over => (Concern::TooLow, 0),
        Some(Closeness::Near) => (Concern::Near, 0),
        _ => return Vec::new(),
    };

    let largest = SizeAndLimit {
        size: way.largest,
        limit: way.traffic.limit,
    };
    let rule = &way.traffic.rule;
    let mut entry = about_size(kind, &row.name, direction, count, largest, rule);
    entry.age_seconds = way.largest_age_seconds;

    // Refusals that the list has lost are older than its newest one.
    if count > 0
        && let Some(newest) = report.oversized.first()
        && recency::of_age(report, newest.message.age_seconds) == Recency::Ended
    {
        entry.recency = Recency::Ended;
        entry.outdated = Some(Outdated::Ended);
    }
    vec![entry]
}

fn of_unlisted_senders(
    report: &Report,
    roster: &Roster<'_>,
    direction: Direction,
) -> Vec<Attention> {
    let taken = BTreeSet::from_iter(senders(report).flat_map(|(_, row)| &row.refusals));
    let mut by_name = BTreeMap::<_, Vec<_>>::new();
    for (at, entry) in report.oversized.iter().enumerate() {
        if !taken.contains(&at) {
            let client = &entry.message.client;
            let name = client.user.as_ref().unwrap_or(&client.name);
            by_name.entry(name).or_default().push(at);
        }
    }

    let mut list = Vec::new();
    for (name, refusals) in by_name {
        for mut entry in over_limit(report, name, direction, &refusals, None) {
            let rows = roster.of_user(Some(name));
            Fleet::new(report, name, direction, rows).name_client(&mut entry);
            list.push(entry);
        }
    }
    list
}

/// A row for the refusals among these entries of `oversized`, and one for those of a dry run.
/// `way` is from the sender's row.
fn over_limit(
    report: &Report,
    name: &str,
    direction: Direction,
    entries: &[usize],
    way: Option<&GroupDirection>,
) -> Vec<Attention> {
    let mut by_kind = BTreeMap::<_, Vec<_>>::new();
    for (&at, entry) in entries.iter().zip(linked(&report.oversized, entries)) {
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
        let over_limit = way?.traffic.latest.hour.oversized();
        match (way?.denied_for_size(), kind) {
            (None, _) => has_one_kind.then_some(over_limit),
            (Some(denied), Concern::Refused) => Some(denied),
            (Some(denied), _) => over_limit.checked_sub(denied),
        }
    };

    // A reload has not ended the refusals of a sender that is over its new limit too.
    let is_still_over = way.is_some_and(|it| it.standing == Some(Closeness::Over));
    let recency = |entry: &OversizedReport| match recency::of_refusal(report, entry) {
        Recency::Ended if is_still_over => {
            recency::of_age(report, entry.message.age_seconds).max(Recency::Recent)
        }
        recency => recency,
    };

    let rows = by_kind.into_iter().filter_map(|(kind, refusals)| {
        let entries = linked(&report.oversized, &refusals);
        let messages = entries.clone().map(|it| &it.message);
        let largest = messages.clone().max_by_key(|it| it.size)?;
        // A sender may have met several rules. If one is still in force, the entry must not say that its rule is gone.
        let most_current = entries.min_by_key(|it| {
            let is_gone = it.outdated.is_some_and(|mark| mark != Outdated::Ended);
            (recency(it), is_gone)
        })?;

        let listed = messages
            .clone()
            .map(|it| it.messages)
            .fold(0, u64::saturating_add);
        let count = exact(kind).filter(|count| *count > 0).unwrap_or(listed);
        let size = SizeAndLimit {
            size: largest.size,
            limit: largest.limit,
        };
        let mut entry = Attention {
            several_clients: linked(&report.oversized, &refusals).any(|it| it.several_clients),
            recency: recency(most_current),
            outdated: most_current.outdated,
            age_seconds: messages.map(|it| it.age_seconds).min(),
            refusals: refusals.clone(),
            ..about_size(kind, name, direction, count, size, &largest.rule)
        };
        if let Some(remark) = entry.other_limit(report, exact_limit) {
            entry.detail = format!("up to {}; {remark}", bytes(largest.size));
        }
        Some(entry)
    });
    rows.collect()
}

/// The marked rules that no row of the list names. A sender's row only knows the rule of its largest message.
fn other_marked_rules(report: &Report, list: &[Attention]) -> Vec<Attention> {
    let named = BTreeSet::from_iter(list.iter().flat_map(|entry| &entry.rule));
    let mut entries = Vec::new();
    for (at, rule) in report.rules.iter().enumerate() {
        let kind = match rule.mark.filter(|_| !named.contains(&rule.rule)) {
            Some(Mark::Near) => Concern::Near,
            Some(Mark::TooLow) => Concern::TooLow,
            None => continue,
        };

        let name = without_flag(&rule.rule);
        let size = rule.recent_largest.unwrap_or(rule.largest);
        let limit = rule.limit;
        let largest = SizeAndLimit { size, limit };
        entries.push(Attention {
            row: Some(RowIndex::Rules(at)),
            detail: format!("{} of {}", bytes(size), exact_limit(limit)),
            ..about_size(kind, name, Direction::ToBroker, 0, largest, &rule.rule)
        });
    }
    entries
}

fn about_size(
    kind: Concern,
    name: &str,
    direction: Direction,
    messages: u64,
    largest: SizeAndLimit,
    rule: &RuleLabel,
) -> Attention {
    let (noun, limit) = match (direction, messages) {
        (Direction::ToBroker, _) => ("", "limit"),
        (Direction::ToClient, 1) => (" delivery", "receive limit"),
        (Direction::ToClient, _) => (" deliveries", "receive limit"),
    };
    let summary = match kind {
        Concern::Refused => format!("{}{noun} refused", count(messages)),
        Concern::DryRun => format!("{}{noun} over in dry run", count(messages)),
        Concern::TooLow => format!("{limit} too low"),
        Concern::Near => format!("near its {limit}"),
        Concern::Problem => unreachable!("a problem has no size"),
    };
    let severity = match kind {
        Concern::Refused => Severity::Alarm,
        _ => Severity::Warning,
    };

    let source = match rule.is_default_size() {
        true => format!("the default is {}", exact_limit(largest.limit)),
        false => format!("the rule is {}", without_flag(rule)),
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
        rule: Some(rule.to_owned()),
        ..Attention::default()
    }
}

/// The flag of a size rule for senders goes without saying.
pub(crate) fn without_flag(rule: &RuleLabel) -> &str {
    let argument = rule.argument().filter(|_| rule.flag() == "--limit");
    argument.unwrap_or(rule)
}
