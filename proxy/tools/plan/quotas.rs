//! Finds the changes that may delay or hold a client.
//!
//! The tables do not record which messages came within one period of a rate, so each such change causes doubt.

use std::collections::{HashMap, HashSet};

use policy::{Quota, Share};

use super::change::PlannedChange;
use crate::tools::report::observed::Observed;

/// A sentence for each rate or connection limit that may newly delay or hold a client.
pub(super) fn doubts(change: &PlannedChange, observed: &[&Observed]) -> Vec<String> {
    let PlannedChange { now, then, .. } = change;
    let ends_dry_run = now.is_dry_run() && !then.is_dry_run();
    let mut old = HashMap::new();
    for quota in now.quotas().filter(|_| !ends_dry_run) {
        // Of two rules with the same selectors, the first one applies.
        old.entry((quota.kind, quota.rule.selectors()))
            .or_insert(quota);
    }

    let joined = joined_rules(change, observed);
    let is_doubtful = |quota: &&Quota| {
        let old = old.get(&(quota.kind, quota.rule.selectors()));
        joined.contains(&*quota.rule) || old.is_none_or(|old| !permits_as_much(quota, old))
    };
    let limiting = then.quotas().filter(|quota| quota.amount > 0);
    let rules = limiting.filter(is_doubtful).map(|quota| &quota.rule);
    Vec::from_iter(
        rules
            .map(|rule| format!("{rule} may delay or hold clients, which the tables cannot show.")),
    )
}

/// The rules under which an observed client comes anew. A removed rule, a wider group or another order can cause that. So can a size rule, because the vhost of an MQTT
/// client depends on the vhosts that the lines name.
fn joined_rules<'c>(change: &'c PlannedChange, observed: &[&Observed]) -> HashSet<&'c str> {
    let mut joined = HashSet::new();
    for note in observed.iter().flat_map(|process| process.notes()) {
        let names = note.names_with(note.identity());
        let [now, then] = [&change.now, &change.then].map(|limits| {
            let policy = limits.judge.policy();
            let mut shares = policy.shares(&names.own, names.syntax);
            shares.extend(names.others.iter().flat_map(|it| policy.further_shares(it)));
            shares
        });

        for Share { quota, owner } in then {
            let is_same = |old: &Share<'_>| {
                (old.quota.kind, old.quota.rule.selectors(), &old.owner)
                    == (quota.kind, quota.rule.selectors(), &owner)
            };
            if !now.iter().any(is_same) {
                joined.insert(&*quota.rule);
            }
        }
    }
    joined
}

/// Whether neither the burst nor the rate is lower.
fn permits_as_much(new: &Quota, old: &Quota) -> bool {
    let in_period_of = |quota: &Quota, other: &Quota| {
        u128::from(quota.amount).saturating_mul(other.period.as_nanos())
    };
    old.amount > 0 && new.amount >= old.amount && in_period_of(new, old) >= in_period_of(old, new)
}
