//! The conclusions that both the terminal and the page show. They are part of the report, so each is drawn only here.

use std::collections::HashSet;

use policy::{Direction, is_masked};
use serde::{Deserialize, Serialize};

use super::attention::attention;
use super::busiest::BusiestNow;
use super::links::link_rows;
use super::recency::mark_outdated;
use super::search::index_rows;
use super::{GroupDirection, GroupReport, Mark, Report, RuleReport, SPAN_SECONDS};
use crate::services::telemetry::is_near;
use crate::services::traffic::{
    ByDirection, Latest, MARKED, MAX_UNSAMPLED, MOST_MESSAGES, ProblemKind,
};
use crate::tools::shared::text::denied_clients;

/// Whether sizegate refuses anything.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) enum Enforcement {
    #[serde(rename = "enforced")]
    Enforced,
    #[serde(rename = "dry run")]
    DryRun,
    #[default]
    #[serde(rename = "no limits")]
    NoLimits,
}

/// How the largest message of a user or a client compares with its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub(crate) enum Closeness {
    Near,
    Over,
}

/// The report with all fields that follow from its figures.
pub(super) fn with_marks(mut report: Report) -> Report {
    // `--rate user:a=0` is a message rate and a byte rate, whose rows would look the same.
    let mut unlimited = HashSet::new();
    for rule in &mut report.rules {
        rule.is_duplicate =
            rule.limit == 0 && !unlimited.insert((rule.rule.clone(), rule.has_applied));
        rule.mark = mark(rule);
        rule.applied = applied(rule).to_owned();
        rule.largest_is_lower_bound = may_miss_largest(rule);
    }

    for problem in &mut report.problems {
        problem.who = denied_clients(&[problem]);
    }
    mark_outdated(&mut report);

    for group in report.by_user.iter_mut().chain(&mut report.by_client) {
        mark_group(group);
    }

    for address in &mut report.by_address {
        address.limit_percent = percent(address.largest, address.limit);
        for part in &mut address.by_vhost {
            part.limit_percent = percent(part.largest, part.limit);
        }
    }

    let clients = report.by_client.iter();
    report.has_users = clients.clone().any(|row| row.user.is_some());
    report.has_vhosts = are_several(clients.map(GroupReport::vhost));
    link_rows(&mut report);
    report.enforcement = enforcement(&report);
    report.attention = attention(&report);
    report.busiest_now = ByDirection::new(|direction| BusiestNow::of(&report, direction));
    report.full_tables.extend(other_full_tables(&report));
    report.no_match_notes = no_match_notes(&report);
    report.blocked_reason = blocked_reason(&report);
    // The views ask for no suggestion. A script that does needs no terms.
    if report.suggestion.is_empty() {
        index_rows(&mut report);
    }
    report
}

fn mark_group(group: &mut GroupReport) {
    for way in [&mut group.sent, &mut group.received] {
        way.largest_is_earlier = refused_earlier(way);
        way.limit_percent = percent(way.largest, way.traffic.limit);
        way.standing = standing(way);
    }
    group.by_vhost.iter_mut().for_each(mark_group);
}

fn blocked_reason(report: &Report) -> Option<String> {
    let blocks = report
        .problems
        .iter()
        .filter(|problem| problem.kind == ProblemKind::Blocked);
    blocks
        .map(|problem| problem.text.clone())
        .reduce(|all, reason| format!("{all}, {reason}"))
}

/// A size as a share of its limit. It is over 100 exactly if the size is over the limit.
pub(crate) fn percent(size: u64, limit: u64) -> Option<u64> {
    let percent = (u128::from(size) * 100).checked_div(limit.into())?;
    let least = if size > limit { 101 } else { 0 };
    (size > 0).then(|| u64::try_from(percent).unwrap_or(u64::MAX).max(least))
}

fn standing(way: &GroupDirection) -> Option<Closeness> {
    let is_old = way
        .largest_age_seconds
        .is_some_and(|it| it > MARKED.as_secs());
    match way.traffic.limit {
        _ if is_old || refused_earlier(way).day => None,
        limit if (1..way.largest).contains(&limit) => Some(Closeness::Over),
        limit => is_near(way.largest, limit).then_some(Closeness::Near),
    }
}

fn enforcement(report: &Report) -> Enforcement {
    let restricts = |rule: &RuleReport| rule.limit > 0 || rule.rule.is_denial();
    if report.dry_run {
        Enforcement::DryRun
    } else if report.sent.limit > 0 || report.rules.iter().any(restricts) {
        Enforcement::Enforced
    } else {
        Enforcement::NoLimits
    }
}

fn other_full_tables(report: &Report) -> Vec<String> {
    let tables = [
        (
            "addresses",
            report.by_address.iter().any(|row| row.is_shared),
        ),
        ("refusals", report.oversized.len() >= MOST_MESSAGES),
        ("rules", report.unlisted_rules > 0),
    ];
    let full = tables.into_iter().filter(|(_, is_full)| *is_full);
    full.map(|(name, _)| name.to_owned()).collect()
}

fn no_match_notes(report: &Report) -> Vec<String> {
    let tables = match &report.full_tables[..] {
        [] => None,
        [one] => Some(format!("table of {one} is")),
        [others @ .., last] => Some(format!("tables of {} and {last} are", others.join(", "))),
    };
    let crowded = tables.map(|it| format!("The {it} full, so a row may be missing. To follow one client in the log, use --debug-for."));
    let mut users = report
        .by_client
        .iter()
        .filter_map(|row| row.user.as_deref());
    crowded
        .into_iter()
        .chain(users.any(is_masked).then(|| MASKED.to_owned()))
        .chain(report.advertises_limits.then(|| WITHHELD.to_owned()))
        .chain([SAMPLED.to_owned()])
        .collect()
}

/// Whether these are not all the same vhost. A client without one is in `/`.
pub(crate) fn are_several<'a>(vhosts: impl Iterator<Item = Option<&'a str>>) -> bool {
    HashSet::<&str>::from_iter(vhosts.map(|it| it.unwrap_or("/"))).len() > 1
}

fn mark(rule: &RuleReport) -> Option<Mark> {
    match rule.recent_largest.unwrap_or(rule.largest) {
        size if (1..size).contains(&rule.limit) => Some(Mark::TooLow),
        size => is_near(size, rule.limit).then_some(Mark::Near),
    }
}

fn applied(rule: &RuleReport) -> &'static str {
    match rule.has_applied {
        true => "yes",
        // The addresses of small messages are only sampled.
        false if rule.rule.has_address() => "not seen",
        false => "never",
    }
}

/// Of the small messages under an address rule, only a sample and those near its limit are seen.
fn may_miss_largest(rule: &RuleReport) -> bool {
    let unsampled = match rule.direction == Direction::ToClient.as_str() {
        true => MAX_UNSAMPLED.received,
        false => MAX_UNSAMPLED.sent,
    };
    (1..unsampled).contains(&rule.largest)
        && !is_near(rule.largest, rule.limit)
        && rule.rule.has_address()
}

fn refused_earlier(way: &GroupDirection) -> Latest<bool> {
    let is_over = way.largest_was_over && (1..way.largest).contains(&way.traffic.limit);
    // Counts begin anew at a restart, so only the age shows that a refusal before it is recent.
    let is_older = |seconds| way.largest_age_seconds.is_none_or(|age| age >= seconds);
    let Latest { hour, day } = way.traffic.latest;
    Latest {
        hour: is_over && hour.oversized() == 0 && is_older(SPAN_SECONDS.hour),
        day: is_over && day.oversized() == 0 && is_older(SPAN_SECONDS.day),
    }
}

pub(crate) const WITHHELD: &str =
    "A client may hold back a message over its limit unseen; see --no-advertise.";
const MASKED: &str =
    "A name that may be a token is shown only by its start, so search for that start.";
pub(crate) const SAMPLED: &str =
    "Messages of up to 8 KiB are only sampled, so a rare address may have no row.";
/// Stands for the users of a row that several share.
pub(super) const MANY_USERS: &str = "(many users)";
/// Stands for the user of a client that has none.
pub(crate) const NO_USER: &str = "(no user)";
