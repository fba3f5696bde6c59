//! Unites problems into findings: those about one rule, and all others by their kind.
//!
//! One flooder under a rate causes up to five kinds of problem. For the operator, they are one matter.

use std::collections::{BTreeMap, BTreeSet};

use policy::{MARK, RuleLabel, Selector};

use super::{Attention, RowIndex, Severity};
use crate::services::telemetry::Restraint;
use crate::services::traffic::{MAX_OF_KIND, ProblemKind, ProblemReport};
use crate::settings::cli::counted;
use crate::tools::report::Report;
use crate::tools::report::links::linked;
use crate::tools::report::roster::{Member, Roster};
use crate::tools::shared::text::{AFTER_USER, denied_clients, with_hint};

/// What the problems of one finding have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Matter<'a> {
    /// The rule of a rate, a connection limit or a denial.
    Rule(&'a RuleLabel),
    /// The kind of any other problem.
    Kind(&'a str),
}

impl<'a> Matter<'a> {
    fn of(problem: &'a ProblemReport) -> Self {
        let is_restraint = Restraint::problem_kinds().any(|kind| kind == problem.kind);
        match &problem.rule {
            Some(rule) if is_restraint => Self::Rule(rule),
            _ => Self::Kind(problem.kind.name()),
        }
    }
}

/// A finding for each matter. One with problems in several vhosts has a part for each, which a filter shows instead.
pub(super) fn findings(report: &Report, roster: &Roster<'_>) -> Vec<Attention> {
    let all = &report.problems;
    let by_matter = grouped(all, 0..all.len(), Matter::of).into_iter();
    let wholes = by_matter.filter_map(|(matter, indexes)| {
        let mut parts = grouped(all, indexes.iter().copied(), |problem| &problem.vhost);
        if parts.len() == 1 {
            parts.clear();
        }
        let parts = parts.into_values();
        Some(Attention {
            by_vhost: parts
                .filter_map(|own| finding(report, roster, matter, own))
                .collect(),
            ..finding(report, roster, matter, indexes)?
        })
    });
    wholes.collect()
}

fn finding(
    report: &Report,
    roster: &Roster<'_>,
    matter: Matter<'_>,
    indexes: Vec<usize>,
) -> Option<Attention> {
    let problems = Vec::from_iter(linked(&report.problems, &indexes));
    let latest = problems.iter().min_by_key(|problem| problem.age_seconds)?;
    let accepted = BTreeSet::from_iter(problems.iter().filter_map(|it| it.client.as_deref()));
    let names = BTreeSet::from_iter(problems.iter().filter_map(|it| name(it, &accepted)));
    let most_current = problems.iter().min_by_key(|problem| problem.recency)?;

    let mut finding = Attention {
        // A problem without a client concerns all clients.
        severity: match names.is_empty() {
            true => Severity::Alarm,
            false => Severity::Warning,
        },
        name: match names.len() {
            0 | 1 => names.first().cloned().unwrap_or_default(),
            several if problems.len() >= MAX_OF_KIND => {
                format!("at least {}", counted(several, "client"))
            }
            several => counted(several, "client"),
        },
        recency: most_current.recency,
        outdated: most_current.outdated,
        summary: latest.kind.to_string(),
        detail: latest.text.clone(),
        age_seconds: Some(latest.age_seconds),
        ..Attention::default()
    };
    // One device of a fleet may have all of these problems, although the name is its user or its IP address.
    let client = sole_client(&problems).filter(|_| names.len() == 1);
    if let Some(client) = client {
        finding.who = Some(client.text()).filter(|who| *who != finding.name);
        finding.row = client.row(roster, &problems).map(RowIndex::ByClient);
    } else if names.len() == 1 && problems.iter().any(|it| it.client.is_some()) {
        finding.row = row_without_user(report, roster, &finding.name).map(RowIndex::ByClient);
    }

    match (matter, latest.id()) {
        (Matter::Rule(rule), _) => describe_rule(&mut finding, rule, &problems),
        (Matter::Kind(_), None) => {}
        // A narrow screen has room for one name, and only the id singles the device out.
        (Matter::Kind(_), Some(id)) => {
            let is_other =
                |it: &&ProblemReport| it.id() != Some(id) || !it.earlier_clients.is_empty();
            finding.who = Some(match problems.iter().any(is_other) {
                true if names.len() > 1 => format!("{id} ({})", finding.name),
                true => format!("{id} and others"),
                false => id.clone(),
            });
        }
    }

    // A login that was held and then closed has two problems, but was held only once.
    let of_summary = problems
        .iter()
        .filter(|it| it.kind.name() == finding.summary);
    finding.count = of_summary.map(|it| it.count).fold(0, u64::saturating_add);
    finding.problems = indexes;
    Some(finding)
}

/// The names of a client with an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Device<'a> {
    user: Option<&'a String>,
    id: &'a String,
}

impl<'a> Device<'a> {
    /// None if the problem has had several clients, or one without an id.
    fn of(problem: &'a ProblemReport) -> Option<Self> {
        let name = problem.client.as_ref().or(problem.claimed_name.as_ref());
        let id = problem.sole_id.as_ref().or(problem.id());
        let id = id.filter(|_| problem.earlier_clients.is_empty())?;
        let user = name.filter(|name| *name != id);
        Some(Self { user, id })
    }

    fn text(self) -> String {
        match self.user {
            Some(user) => format!("{user}{AFTER_USER}{}", self.id),
            None => self.id.clone(),
        }
    }

    /// Its index in `by_client`.
    fn row(self, roster: &Roster<'_>, problems: &[&ProblemReport]) -> Option<usize> {
        // A rule applies to the names that a login claims. Any other failed login may be a stranger's.
        if problems
            .iter()
            .any(|it| it.client.is_none() && it.rule.is_none())
        {
            return None;
        }

        let accepted = problems.iter().find(|it| it.client.is_some());
        let user = self.user.map(String::as_str);
        match accepted {
            Some(problem) => Some(
                roster
                    .find(user, Some(self.id), problem.vhost.as_deref())?
                    .0,
            ),
            None => only(roster.with_id(user, self.id)),
        }
    }
}

/// The client that has had all of these problems.
fn sole_client<'a>(problems: &[&'a ProblemReport]) -> Option<Device<'a>> {
    let device = Device::of(problems.first()?)?;
    let accepted = problems.iter().filter(|it| it.client.is_some());
    let vhosts = BTreeSet::from_iter(accepted.map(|it| &it.vhost));
    let is_sole = vhosts.len() <= 1 && problems.iter().all(|it| Device::of(it) == Some(device));
    is_sole.then_some(device)
}

/// The index in `by_client` of a client whose id is its only name. A problem does not tell such an id from a user.
fn row_without_user(report: &Report, roster: &Roster<'_>, name: &str) -> Option<usize> {
    let row = only(roster.with_id(None, name))?;
    let is_user = report.by_user.iter().any(|row| row.name == name);
    (!is_user).then_some(row)
}

fn only(rows: &[Member<'_>]) -> Option<usize> {
    match rows {
        [(index, _)] => Some(*index),
        _ => None,
    }
}

/// The name by which the client of a problem is counted among those of its finding, which has these accepted clients.
fn name(problem: &ProblemReport, accepted: &BTreeSet<&str>) -> Option<String> {
    // A debtor is delayed after the broker has accepted it, and held before. Both are the same client.
    let claim = problem
        .claimed_name
        .as_deref()
        .filter(|_| problem.rule.is_some());
    let same = claim.and_then(|claim| match claim.strip_suffix(MARK) {
        Some(start) => accepted
            .range(start..)
            .next()
            .filter(|name| name.starts_with(start)),
        None => accepted.get(claim),
    });

    let name = problem
        .client
        .as_deref()
        .or(same.copied())
        .map(str::to_owned);
    name.or(problem.peer.map(|peer| peer.to_string()))
}

/// Describes a finding about a rule by its first kind of problem, and lists the others.
fn describe_rule(finding: &mut Attention, rule: &RuleLabel, problems: &[&ProblemReport]) {
    let has_happened = |kind: &ProblemKind| problems.iter().any(|problem| problem.kind == *kind);
    let mut kinds = Restraint::problem_kinds()
        .filter(has_happened)
        .map(String::from);
    if let Some(first) = kinds.next() {
        finding.summary = first;
    }

    // A single problem has more to say, such as the burst that a dry run proposes.
    let text = match problems {
        [only] => with_hint(only),
        _ => rule.to_string(),
    };
    let waiting = problems.iter().filter_map(|it| it.waiting_bytes);
    finding.waiting_bytes = waiting.reduce(u64::saturating_add);
    let further = match &Vec::from_iter(kinds)[..] {
        [] => String::new(),
        kinds => format!("; also {}", kinds.join(", ")),
    };
    finding.detail = format!("{text}{further}");

    if let Some(selectors) = rule.typed().filter(|_| rule.is_denial()) {
        let has_id = rule
            .selectors()
            .iter()
            .any(|it| matches!(it, Selector::Client(_)));
        finding.name = selectors.to_owned();
        // A dry run may have counted the same clients before.
        let denials = problems
            .iter()
            .filter(|it| it.kind.name() == finding.summary);
        let clients = denied_clients(&Vec::from_iter(denials.copied()));
        if let Some(clients) = clients {
            finding.who = Some(format!("{selectors} ({clients})"));
            finding.row = None;
        } else if has_id && !selectors.contains('*') {
            // The rule names its client already.
            finding.who = None;
        }
    }
}

/// Some indexes into the problems, by a key.
fn grouped<'a, Key: Ord>(
    all: &'a [ProblemReport],
    indexes: impl IntoIterator<Item = usize>,
    key: impl Fn(&'a ProblemReport) -> Key,
) -> BTreeMap<Key, Vec<usize>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for at in indexes {
        if let Some(problem) = all.get(at) {
            groups.entry(key(problem)).or_default().push(at);
        }
    }
    groups
}
