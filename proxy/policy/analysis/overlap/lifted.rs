//! Finds rates and connection limits that look as if both applied, although only one does.
//!
//! ```text
//! --connections vhost:shop=3            three connections in the whole vhost
//! --connections vhost:shop,user:*=2     looks like a further limit, but replaces the first one
//! ```
//!
//! A rule for the same unit, such as `user:backup` beside `user:*`, is an ordinary exception. So are 0, a
//! larger amount for one name, and any rule beside a default.

use super::extent::{Extent, Members};
use crate::matcher::rule_set::RuleSet;
use crate::pattern::Fit;
use crate::rules::rule::AnyRule;
use crate::{Policy, Quota, Selector};

/// Each quota that another one lifts for some of its clients, with the first such rule.
pub fn lifted_quotas(policy: &Policy) -> Vec<(&Quota, &Quota)> {
    let kinds = policy.quotas().into_iter().flat_map(|it| it.kinds());
    kinds.flat_map(|(_, set)| lifted(set)).collect()
}

fn lifted(set: &RuleSet<Quota>) -> Vec<(&Quota, &Quota)> {
    let members = Members::new(set.clients().declared());
    let limits = set.values().iter();
    let limits = limits.filter(|it| it.amount > 0 && !it.is_default());
    let mut limits = Vec::from_iter(limits.map(|it| (it, Extent::new(it.rule.selectors()))));
    limits.sort_by_key(|(quota, _)| unit(quota));
    let mut comparisons = 0..MAX_COMPARISONS;
    let mut found = Vec::new();
    for (shared, extent) in &limits {
        let (_, higher) =
            limits.split_at(limits.partition_point(|(it, _)| unit(it) <= unit(shared)));
        let mut higher = higher.iter().zip(&mut comparisons).map(|(it, _)| it);
        let first = higher.find(|(other, theirs)| {
            looks_additional(other, shared) && extent.may_overlap(theirs, &members)
        });
        found.extend(first.map(|(other, _)| (*shared, *other)));
    }
    found
}

/// The rank of what a quota counts by: each user, each vhost and so on. The higher unit wins.
fn unit(quota: &Quota) -> u8 {
    quota.rule.rank()
}

fn looks_additional(quota: &Quota, shared: &Quota) -> bool {
    let is_for_one =
        quota.rule.selectors().first().is_some_and(|it| {
            matches!(it, Selector::Group(_)) || Fit::of_selector(it) == Fit::NAME
        });
    // Connections have no period.
    let per_second = |it: &Quota| it.amount as f64 / it.period.as_secs_f64().max(f64::EPSILON);
    !is_for_one || per_second(quota) <= per_second(shared)
}

/// Thousands of rules for each of two units must not delay a reload. The search ends after this many pairs.
const MAX_COMPARISONS: usize = 200_000;
