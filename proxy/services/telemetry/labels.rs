//! The counters whose labels come from the configuration: vhosts, groups and quotas.
//!
//! Prometheus sees no increase in a series that is born at 1. So these series start at zero, as far as their number
//! allows, and they leave with their configuration.

use std::collections::{HashMap, HashSet};

use policy::{Direction, Policy};
use prometheus::IntCounterVec;
use prometheus::core::Collector;

use super::quotas::Restraint;
use super::registry::{OTHER, UNKNOWN};
use crate::services::names::without_signatures;

/// The pairs of vhost and group whose counters start at zero. Each name list ends with `other`.
pub(super) fn started_pairs<'a>(vhosts: &[&'a str], groups: &[&'a str]) -> Vec<(&'a str, &'a str)> {
    let only_other = vec![(OTHER, OTHER)];
    if vhosts.len().max(groups.len()) > MAX_PAIRS {
        return only_other;
    }
    let pairs = vhosts
        .iter()
        .flat_map(|&vhost| groups.iter().map(move |&group| (vhost, group)));
    let mut pairs = Vec::from_iter(pairs);
    if pairs.len() > FEW_PAIRS {
        pairs.retain(|&(vhost, group)| may_meet(vhost, group));
    }
    if pairs.len() > MAX_PAIRS {
        only_other
    } else {
        pairs
    }
}

/// The directions in which the counters of a protocol start at zero for so many pairs. Each direction takes four series
/// for a pair, so a large configuration gets only the direction towards the broker, where most refusals occur.
pub(super) fn started_directions(protocol: &str, pairs: usize) -> &'static [Direction] {
    match pairs {
        ..=FEW_PAIRS => &Direction::ALL,
        _ if protocol == UNKNOWN => &[],
        _ => &[Direction::ToBroker],
    }
}

/// Whether one client may be counted under both labels. A group is named `VHOST/NAME`.
fn may_meet(vhost: &str, group: &str) -> bool {
    let is_pattern = |name: &str| name.contains(['*', '#']);
    match group.rsplit_once('/') {
        None | Some(("*", _)) => true,
        // A client of the vhost of a group has at least that vhost as its label.
        Some(_) if vhost == OTHER => false,
        Some((own, _)) => own == vhost || is_pattern(own) || is_pattern(vhost),
    }
}

/// Starts the counters of the first quotas of a policy, and removes those of earlier quotas that have counted nothing.
///
/// A counter above zero stays, because the delays that led to the removal of a rate may not have been scraped yet.
pub(super) fn follow_quotas(throttled: &IntCounterVec, policy: &Policy) {
    let quotas = || policy.quotas().into_iter().flat_map(|it| it.usage());
    let denials = policy.denials().into_iter().flat_map(|it| it.usage());
    let denied = Vec::from_iter(denials.map(|(rule, _)| without_signatures(&rule.rule)));

    let mut rules = Vec::from_iter(quotas().map(|(quota, _)| without_signatures(&quota.rule)));
    rules.extend_from_slice(&denied);
    rules.push(OTHER.to_owned());
    remove_unlisted(throttled, "rule", &rules, |count| count == 0.0);
    let limiting = quotas().filter(|(quota, _)| quota.amount > 0);
    for (quota, _) in limiting.take(MAX_QUOTAS) {
        for event in Restraint::events_of(quota.kind) {
            throttled.with_label_values(&[event, &*without_signatures(&quota.rule)]);
        }
    }
    for rule in denied.iter().take(MAX_QUOTAS) {
        for event in Restraint::events_of_denial() {
            throttled.with_label_values(&[event, rule]);
        }
    }
}

/// Removes the series in which a label has none of these values.
pub(super) fn keep_only(counters: &IntCounterVec, label: &str, values: &[impl AsRef<str>]) {
    remove_unlisted(counters, label, values, |_| true);
}

fn remove_unlisted(
    counters: &IntCounterVec,
    label: &str,
    values: &[impl AsRef<str>],
    may_go: fn(f64) -> bool,
) {
    let values: HashSet<&str> = values.iter().map(AsRef::as_ref).collect();
    for series in counters.collect().iter().flat_map(|it| it.get_metric()) {
        let labels = series.get_label().iter().map(|it| (it.name(), it.value()));
        if labels
            .clone()
            .any(|(name, value)| name == label && !values.contains(value))
            && may_go(series.get_counter().get_value())
        {
            // An error only means that the series has gone already.
            _ = counters.remove(&labels.collect::<HashMap<_, _>>());
        }
    }
}

/// Up to this number, all pairs get their counters, even those that cannot occur.
const FEW_PAIRS: usize = 64;
/// These take about 3,000 series.
pub(super) const MAX_PAIRS: usize = 256;
const MAX_QUOTAS: usize = 256;
