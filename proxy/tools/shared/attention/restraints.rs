//! Unites the findings about one rate or connection limit, and names a denial by its rule.
//!
//! One flooder under a rate causes up to five kinds of problem. For the operator, they are one matter.

use super::Attention;
use crate::tools::shared::links::linked;
use crate::tools::shared::text::with_backlog;
use crate::traffic::ProblemReport;

/// What the problems of one finding have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Matter<'a> {
    /// The rule of a rate, a connection limit or a denial.
    Rule(&'a str),
    /// The kind of any other problem.
    Kind(&'a str),
}

impl<'a> Matter<'a> {
    pub(super) fn of(problem: &'a ProblemReport) -> Self {
        match KINDS.contains(&&*problem.kind) {
            true => Self::Rule(problem.text.split("; ").next().unwrap_or_default()),
            false => Self::Kind(&problem.kind),
        }
    }
}

/// Describes a finding about a rule by its first kind of problem, and lists the others.
pub(super) fn describe(finding: &mut Attention, rule: &str, all: &[ProblemReport]) {
    let problems = linked(all, &finding.problems);
    let has_happened = |kind: &&str| problems.clone().any(|problem| problem.kind == *kind);
    let mut kinds = KINDS.into_iter().filter(has_happened);
    let Some(first) = kinds.next() else {
        return;
    };

    // A single problem has more to say, such as the burst that a dry run proposes.
    let text = match finding.problems.len() {
        1 => &finding.detail,
        _ => rule,
    };
    let waiting = problems.clone().filter_map(|it| it.waiting_bytes);
    finding.detail = with_backlog(text, waiting.reduce(u64::saturating_add));
    let further = Vec::from_iter(kinds);
    if !further.is_empty() {
        finding.detail += &format!("; also {}", further.join(", "));
    }

    // A login that was held and then closed has two problems, but was held only once.
    let counts = problems.filter(|it| it.kind == first).map(|it| it.count);
    finding.count = counts.fold(0, u64::saturating_add);
    finding.summary = first.to_owned();
    if let Some(selectors) = rule.strip_prefix("--deny ") {
        finding.name = selectors.to_owned();
    }
}

/// The problems whose text begins with their rule. A cause comes before its consequences.
const KINDS: [&str; 10] = [
    "client denied",
    "client delayed",
    "read-ahead full",
    "connection ended while delayed",
    "client held",
    "held client closed",
    "client would be denied",
    "client would be delayed",
    "read-ahead would be full",
    "client would be held",
];
