//! Tells the problems and refusals that are happening from those that have ended.
//!
//! Each stays listed for an hour. In an incident, those that were solved must not hide the one that was not.

use std::collections::{HashMap, HashSet};

use policy::RuleLabel;

use super::{OversizedReport, Report};
use crate::services::names::without_signatures;
use crate::services::traffic::{Outdated, ProblemKind, ProblemReport, Recency};

pub(super) fn of_refusal(report: &Report, entry: &OversizedReport) -> Recency {
    match entry.outdated {
        Some(_) => Recency::Ended,
        None => of_age(report, entry.message.age_seconds),
    }
}

pub(super) fn of_age(report: &Report, age_seconds: u64) -> Recency {
    match age_seconds {
        // A snapshot knows neither the backlogs, nor what has happened since it was taken.
        _ if !report.sources.is_empty() => Recency::Recent,
        ..NOW_SECONDS => Recency::Now,
        NOW_SECONDS..RECENT_SECONDS => Recency::Recent,
        RECENT_SECONDS.. => Recency::Ended,
    }
}

/// `change` is what has become of its rule.
fn of_problem(
    report: &Report,
    problem: &ProblemReport,
    episode: Episode,
    change: Option<Outdated>,
) -> Recency {
    let by_age = of_age(report, episode.age_seconds);
    match change {
        // The bytes of a client still wait after its rate has been changed.
        _ if episode.has_backlog => Recency::Now,
        Some(Outdated::RuleDeleted) => Recency::Ended,
        _ if problem.kind == ProblemKind::BrokerWasUnreachable => Recency::Ended,
        _ if problem.is_lasting() => Recency::Now,
        _ if RECORDED_ONCE.contains(&problem.kind) => Recency::Recent,
        // The new limit may delay the client too, which is recorded only up to a minute later.
        Some(Outdated::RuleChanged) => by_age.max(Recency::Recent),
        _ => by_age,
    }
}

/// The problems of one client under one rule, or any other single problem. They end together, because a full read-ahead
/// is recorded when it fills, and stays full for as long as its client is delayed.
#[derive(Clone, Copy)]
struct Episode {
    /// That of the latest problem.
    age_seconds: u64,
    has_backlog: bool,
}

/// The episode of each problem.
fn episodes(problems: &[ProblemReport]) -> Vec<Episode> {
    fn key(problem: &ProblemReport) -> Option<(&RuleLabel, &Option<String>, &Option<String>)> {
        Some((problem.rule.as_ref()?, &problem.client, &problem.vhost))
    }
    let alone = |problem: &ProblemReport| Episode {
        age_seconds: problem.age_seconds,
        has_backlog: problem.waiting_bytes.is_some(),
    };

    let mut joined = HashMap::new();
    for (key, own) in problems.iter().filter_map(|it| Some((key(it)?, alone(it)))) {
        let episode = joined.entry(key).or_insert(own);
        episode.age_seconds = episode.age_seconds.min(own.age_seconds);
        episode.has_backlog |= own.has_backlog;
    }

    let episode = |problem| key(problem).and_then(|key| joined.get(&key).copied());
    Vec::from_iter(problems.iter().map(|it| episode(it).unwrap_or(alone(it))))
}

/// Marks the problems and the refusals that have ended, or whose rule is no longer in force.
pub(super) fn mark_outdated(report: &mut Report) {
    let in_force = CurrentRules::new(report);
    let if_ended = |recency| (recency == Recency::Ended).then_some(Outdated::Ended);

    let problems = report.problems.iter().zip(episodes(&report.problems));
    let of_problems = Vec::from_iter(problems.map(|(problem, episode)| {
        let change = problem.rule.as_ref().and_then(|it| in_force.change(it));
        let recency = of_problem(report, problem, episode, change);
        (recency, change.or(if_ended(recency)))
    }));
    let of_refusals = Vec::from_iter(report.oversized.iter().map(|entry| {
        let message = &entry.message;
        // The name of a default does not contain its size.
        let mut defaults = [&report.sent, &report.received].into_iter();
        let has_new_default =
            defaults.any(|it| it.rule == message.rule && it.limit != message.limit);
        let change = match has_new_default && in_force.is_known {
            true => Some(Outdated::RuleChanged),
            false => in_force.change(&message.rule),
        };
        change.or(if_ended(of_refusal(report, entry)))
    }));

    for (problem, (recency, outdated)) in report.problems.iter_mut().zip(of_problems) {
        problem.recency = recency;
        problem.outdated = outdated;
    }
    for (entry, outdated) in report.oversized.iter_mut().zip(of_refusals) {
        entry.outdated = outdated;
    }
}

struct CurrentRules<'a> {
    /// The limits of the rules with each flag and each list of selectors.
    values: HashMap<(&'a str, Vec<String>), HashSet<Option<&'a str>>>,
    /// False if the report lists only some rules, or those of only some nodes.
    is_known: bool,
}

impl<'a> CurrentRules<'a> {
    fn new(report: &'a Report) -> Self {
        let digests = HashSet::<&str>::from_iter(report.sources.iter().map(|it| &*it.digest));
        let mut values = HashMap::<_, HashSet<_>>::new();
        for rule in report.rules.iter().map(|it| &it.rule) {
            values.entry(key(rule)).or_default().insert(rule.value());
        }
        Self {
            values,
            is_known: report.unlisted_rules == 0 && digests.len() <= 1,
        }
    }

    /// What has become of a rule; none if it is in force, or may be.
    fn change(&self, rule: &'a RuleLabel) -> Option<Outdated> {
        // Some limits come from no rule of the file, such as the least one for management addresses.
        if !self.is_known || rule.argument().is_none() {
            return None;
        }
        match self.values.get(&key(rule)) {
            Some(values) if values.contains(&rule.value()) => None,
            Some(_) => Some(Outdated::RuleChanged),
            None => Some(Outdated::RuleDeleted),
        }
    }
}

/// The flag and the selectors of a rule, however these were ordered and spelt.
fn key(rule: &RuleLabel) -> (&str, Vec<String>) {
    let selectors = rule.selectors().iter();
    let selectors = selectors.map(|selector| without_signatures(&selector.to_string()));
    (rule.flag(), selectors.collect())
}

/// These are recorded once for a connection or a process, although their cause lasts. So their age proves no end.
const RECORDED_ONCE: [ProblemKind; 6] = [
    ProblemKind::WouldHold,
    ProblemKind::OneAddress,
    ProblemKind::OtherAddress,
    ProblemKind::UnknownForwarded,
    ProblemKind::UncheckedWebSocket,
    ProblemKind::MissedRefusal,
];
/// The current rates cover as much.
const NOW_SECONDS: u64 = 10;
/// A shorter silence is no end: the delays of a connection are recorded only once a minute, and paho pauses for two
/// minutes between its attempts to log in.
const RECENT_SECONDS: u64 = 130;
