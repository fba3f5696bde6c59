//! Finds the changes that may delay or hold a client.
//!
//! The tables do not record which messages came within one period of a rate, so each such change causes doubt.

use std::collections::{HashMap, HashSet};

use policy::{Quota, RuleLabel, Share};

use super::change::PlannedChange;
use crate::tools::report::observed::Observed;

/// The reason for each rule whose change may restrain a client that is free today.
pub(super) fn doubts(change: &PlannedChange, observed: &[&Observed]) -> Vec<String> {
    let PlannedChange { now, then, .. } = change;
    let ends_dry_run = now.is_dry_run() && !then.is_dry_run();
    let old = Vec::from_iter(now.quotas().filter(|_| !ends_dry_run));
    let new = Vec::from_iter(then.quotas());
    let [old_places, new_places] = [&old, &new].map(|all| {
        // Of two rules with the same selectors, the first one applies.
        let places = all.iter().enumerate().rev();
        HashMap::<_, _>::from_iter(places.map(|(at, it)| ((it.kind, it.rule.selectors()), at)))
    });
    let limiting = || new.iter().filter(|quota| quota.amount > 0);

    let widened = change.widened_rules(limiting().map(|quota| &quota.rule));
    let joined = joined_rules(change, observed);
    let mut doubts = Vec::new();
    let mut latest_place = HashMap::new();
    for quota in limiting() {
        let place = old_places.get(&(quota.kind, quota.rule.selectors()));
        // The order decides between rules of equal precedence.
        let has_moved = place.is_some_and(|at| latest_place.insert(quota.kind, at) > Some(at));
        let is_kept =
            (place.and_then(|&at| old.get(at))).is_some_and(|old| permits_as_much(quota, old));
        if !is_kept || has_moved || widened.contains(&*quota.rule) || joined.contains(&*quota.rule)
        {
            doubts.push(doubt("", &quota.rule));
        }
    }

    // The clients of a removed rule fall under another one.
    let limited = HashSet::<_>::from_iter(limiting().map(|quota| quota.kind));
    let removed = old.iter().filter(|quota| {
        let selectors = quota.rule.selectors();
        !selectors.is_empty() && !new_places.contains_key(&(quota.kind, selectors))
    });
    let removed = removed.filter(|quota| limited.contains(&quota.kind));
    doubts.extend(removed.map(|quota| doubt("the removal of ", &quota.rule)));
    doubts
}

/// The rules under which an observed client comes anew. Even a size rule can cause that, because the vhost of an MQTT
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

fn doubt(change: &str, rule: &RuleLabel) -> String {
    format!("{change}{rule} may delay or hold clients, which the tables cannot show.")
}
