//! Unites problems into findings: those about one rule, and all others by their kind.
//!
//! One flooder under a rate causes up to five kinds of problem. For the operator, they are one matter.

use std::collections::{BTreeMap, BTreeSet};

use super::{Attention, Severity};
use crate::cli::counted;
use crate::telemetry::Restraint;
use crate::tools::shared::links::linked;
use crate::tools::shared::report::FullReport;
use crate::tools::shared::text::{with_backlog, with_hint};
use crate::traffic::{MAX_OF_KIND, ProblemReport};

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
            by_vhost: parts.filter_map(|own| finding(all, matter, own)).collect(),
            ..finding(all, matter, indexes)?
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
            ..finding(all, Matter::Kind(kind), indexes)?
        })
    });
    entries.collect()
}

fn finding(all: &[ProblemReport], matter: Matter<'_>, indexes: Vec<usize>) -> Option<Attention> {
    let problems = Vec::from_iter(linked(all, &indexes));
    let latest = problems.iter().min_by_key(|problem| problem.age_seconds)?;
    let mut names = BTreeSet::from_iter(problems.iter().filter_map(|problem| {
        let peer = problem.peer.map(|peer| peer.to_string());
        problem.client.clone().or(peer)
    }));

    let mut finding = Attention {
        // A problem without a client concerns all clients.
        severity: match names.is_empty() {
            true => Severity::Alarm,
            false => Severity::Warning,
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
        rule: latest.rule.clone(),
        age_seconds: Some(latest.age_seconds),
        ..Attention::default()
    };
    if let Matter::Rule(rule) = matter {
        describe_rule(&mut finding, rule, &problems);
    }

    // A login that was held and then closed has two problems, but was held only once.
    let of_summary = problems.iter().filter(|it| it.kind == finding.summary);
    finding.count = of_summary.map(|it| it.count).fold(0, u64::saturating_add);
    finding.problems = indexes;
    Some(finding)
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

    if let Some(selectors) = rule.strip_prefix("--deny ") {
        finding.name = selectors.to_owned();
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
