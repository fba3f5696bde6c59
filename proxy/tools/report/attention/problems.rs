//! Unites problems into findings: those about one rule, and all others by their kind.
//!
//! One flooder under a rate causes up to five kinds of problem. For the operator, they are one matter.

use std::collections::{BTreeMap, BTreeSet};

use super::{Attention, Severity};
use crate::services::names::MARK;
use crate::services::telemetry::Restraint;
use crate::services::traffic::{MAX_OF_KIND, ProblemReport};
use crate::settings::cli::counted;
use crate::tools::report::FullReport;
use crate::tools::report::links::linked;
use crate::tools::report::recency::Recency;
use crate::tools::shared::text::{AFTER_USER, denied_clients, with_backlog, with_hint};

/// What the problems of one finding have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Matter<'a> {
    /// The rule of a rate, a connection limit or a denial.
    Rule(&'a str),
    /// The kind of any other problem.
    Kind(&'a str),
}

impl<'a> Matter<'a> {
    fn of(problem: &'a ProblemReport) -> Self {
        let is_restraint = Restraint::problem_kinds().any(|kind| kind == problem.kind);
        match &problem.rule {
            Some(rule) if is_restraint => Self::Rule(rule),
            _ => Self::Kind(&problem.kind),
        }
    }
}

/// A finding for each matter. One with problems in several vhosts has a part for each, which a filter shows instead.
pub(super) fn findings(full: &FullReport) -> Vec<Attention> {
    let all = &full.problems;
    let by_matter = grouped(all, 0..all.len(), Matter::of).into_iter();
    let wholes = by_matter.filter_map(|(matter, indexes)| {
        let mut parts = grouped(all, indexes.iter().copied(), |problem| &problem.vhost);
        if parts.len() == 1 {
            parts.clear();
        }
        let parts = parts.into_values();
        Some(Attention {
            by_vhost: parts.filter_map(|own| finding(full, matter, own)).collect(),
            ..finding(full, matter, indexes)?
        })
    });
    wholes.collect()
}

/// An entry for each kind of problem that these findings name only in their detail. Scripts select an entry by its
/// summary, and up to 0.1.10 each kind had one.
pub(super) fn hidden_kinds(full: &FullReport, findings: &[Attention]) -> Vec<Attention> {
    let all = &full.problems;
    let mut hidden = Vec::new();
    for finding in findings {
        let is_hidden = |at: &&usize| all.get(**at).is_some_and(|it| it.kind != finding.summary);
        hidden.extend(finding.problems.iter().filter(is_hidden));
    }
    hidden.sort_unstable();

    let by_kind = grouped(all, hidden, |problem| &problem.kind).into_iter();
    let entries = by_kind.filter_map(|(kind, indexes)| {
        Some(Attention {
            is_duplicate: true,
            ..finding(full, Matter::Kind(kind), indexes)?
        })
    });
    entries.collect()
}

fn finding(full: &FullReport, matter: Matter<'_>, indexes: Vec<usize>) -> Option<Attention> {
    let problems = Vec::from_iter(linked(&full.problems, &indexes));
    let latest = problems.iter().min_by_key(|problem| problem.age_seconds)?;
    let names = BTreeSet::from_iter(problems.iter().filter_map(|it| name(it, &problems)));
    let recencies = problems
        .iter()
        .map(|it| (Recency::of_problem(full, it), it));
    let (recency, most_current) = recencies.min_by_key(|(recency, _)| *recency)?;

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
        recency,
        outdated: most_current.outdated,
        summary: latest.kind.clone(),
        detail: latest.text.clone(),
        age_seconds: Some(latest.age_seconds),
        ..Attention::default()
    };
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
    let of_summary = problems.iter().filter(|it| it.kind == finding.summary);
    finding.count = of_summary.map(|it| it.count).fold(0, u64::saturating_add);
    finding.problems = indexes;
    Some(finding)
}

/// The name by which the client of a problem is counted among those of its finding.
fn name(problem: &ProblemReport, all: &[&ProblemReport]) -> Option<String> {
    // A debtor is delayed after the broker has accepted it, and held before. Both are the same client.
    let is_same = |accepted: &&&ProblemReport| match (&accepted.client, &problem.claimed_name) {
        (None, _) => false,
        (Some(name), Some(claim)) => match claim.strip_suffix(MARK) {
            Some(start) => name.starts_with(start),
            None => name == claim,
        },
        // Up to 0.1.11, a held login has only its IP address.
        (Some(_), None) => accepted.peer == problem.peer,
    };
    let is_held = problem.client.is_none() && problem.rule.is_some();
    let named = all.iter().find(is_same).filter(|_| is_held);

    let name = named.map_or(problem, |accepted| accepted).client.clone();
    name.or(problem.peer.map(|peer| peer.to_string()))
}

/// Describes a finding about a rule by its first kind of problem, and lists the others.
fn describe_rule(finding: &mut Attention, rule: &str, problems: &[&ProblemReport]) {
    let has_happened = |kind: &&str| problems.iter().any(|problem| problem.kind == *kind);
    let mut kinds = Restraint::problem_kinds().filter(has_happened);
    if let Some(first) = kinds.next() {
        first.clone_into(&mut finding.summary);
    }

    // A single problem has more to say, such as the burst that a dry run proposes.
    let text = match problems {
        [only] => with_hint(only),
        _ => rule.to_owned(),
    };
    let waiting = problems.iter().filter_map(|it| it.waiting_bytes);
    finding.detail = with_backlog(&text, waiting.reduce(u64::saturating_add));
    let further = Vec::from_iter(kinds);
    if !further.is_empty() {
        finding.detail += &format!("; also {}", further.join(", "));
    }

    // A rule may restrain only one device of a fleet that shares its user.
    let mut clients = problems.iter().map(|it| {
        let id = it.sole_id.as_ref().or(it.claimed_client.as_ref());
        let user = it.client.as_ref().or(it.claimed_name.as_ref());
        user.zip(id).filter(|_| it.earlier_clients.is_empty())
    });
    if let Some(Some((user, id))) = clients.next()
        && *user == finding.name
        && clients.all(|other| other == Some((user, id)))
    {
        finding.who = Some(format!("{user}{AFTER_USER}{id}"));
    }

    if let Some(selectors) = rule.strip_prefix("--deny ") {
        finding.name = selectors.to_owned();
        // A dry run may have counted the same clients before.
        let denials = problems.iter().filter(|it| it.kind == finding.summary);
        let clients = denied_clients(&Vec::from_iter(denials.copied()));
        finding.who = clients.map(|clients| format!("{selectors} ({clients})"));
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
