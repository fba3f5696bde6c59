//! Finds the changes that may delay, refuse or hold a client.
//!
//! The tables have each client's busiest second and its sums, which can prove that it exceeds a rate. They cannot prove
//! the opposite, because they do not record which messages came within one period. So each such change causes doubt.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use policy::{ClientNames, OnExcess, Policy, Quota, QuotaKind, Share};

use super::change::PlannedChange;
use super::denied::Seen;
use crate::services::traffic::ClientRow;
use crate::tools::report::observed::Observed;
use crate::tools::shared::text::{age, bytes};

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
    let mut modes = then.spec.on_excess.iter().map(|rule| rule.value);
    let refuses = modes.any(|mode| mode == OnExcess::Refuse);
    let may_begin_to_refuse = refuses && may_change_modes(change);
    let is_doubtful = |quota: &&Quota| {
        let old = old.get(&(quota.kind, quota.rule.selectors()));
        let is_rate = quota.kind != QuotaKind::Connections;
        is_rate && may_begin_to_refuse
            || joined.contains(&*quota.rule)
            || old.is_none_or(|old| !permits_as_much(quota, old))
    };
    let limiting = then.quotas().filter(|quota| quota.amount > 0);
    let mut exceeding = exceeding_clients(then.judge.policy(), observed);
    Vec::from_iter(limiting.filter(is_doubtful).map(|quota| {
        let effect = match (quota.kind, refuses) {
            (QuotaKind::Connections, _) | (_, false) => "delay or hold clients",
            (_, true) => "refuse or delay messages",
        };
        let rule = &quota.rule;
        let Some(clients) = exceeding.remove(quota) else {
            return format!("{rule} may {effect}, which the tables cannot show.");
        };

        let named = clients.iter().take(MAX_NAMED);
        let named = Vec::from_iter(named.map(|(name, peak)| format!("{name} ({peak})"))).join(", ");
        let more = match clients.len().saturating_sub(MAX_NAMED) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        format!("{rule} is exceeded by {named}{more}. The tables cannot show which other clients exceed it.")
    }))
}

/// Whether a client may get another mode of `--on-excess`.
fn may_change_modes(change: &PlannedChange) -> bool {
    let [now, then] = [&change.now, &change.then].map(|limits| {
        let flags = &limits.line.flags;
        (&flags.on_excess, &flags.group)
    });
    now != then
}

/// For each rate, the names of the clients that have sent more, each with the evidence.
fn exceeding_clients<'p>(
    policy: &'p Policy,
    observed: &[&Observed],
) -> HashMap<&'p Quota, BTreeMap<String, String>> {
    let mut exceeding = HashMap::<_, BTreeMap<_, _>>::new();
    for observed in observed {
        for row in &observed.clients {
            for Share { quota, .. } in shares(policy, &Seen::of_row(row, row.sums.peer).names()) {
                if let Some(peak) = peak_over(quota, row, observed) {
                    exceeding.entry(quota).or_default().insert(name(row), peak);
                }
            }
        }
    }
    exceeding
}

/// What a client has sent in a time in which a rate and its burst allow less.
fn peak_over(quota: &Quota, row: &ClientRow, observed: &Observed) -> Option<String> {
    let (sent, covered) = (row.sums.figures.sent, observed.covered);
    let mut spans = [(sent.hour, covered.hour), (sent.day, covered.day)].into_iter();
    let in_time = |time: Duration| quota.amount as f64 * time.div_duration_f64(quota.period);
    let exceeds = |amount: u64, time| amount as f64 > quota.amount as f64 + in_time(time);

    // The messages of one second may have come at once.
    let busiest = row.busiest.sent.day;
    let in_a_second = in_time(Duration::from_secs(1).max(quota.period));
    match quota.kind {
        _ if quota.amount == 0 => None,
        QuotaKind::Connections => None,
        QuotaKind::Messages if busiest as f64 > in_a_second => {
            Some(format!("{busiest} messages in a second"))
        }
        QuotaKind::Messages => {
            let (sums, time) = spans.find(|(sums, time)| exceeds(sums.messages(), *time))?;
            Some(format!(
                "{} messages in {}",
                sums.messages(),
                age(time.as_secs())
            ))
        }
        QuotaKind::Bytes => {
            let (sums, time) = spans.find(|(sums, time)| exceeds(sums.bytes, *time))?;
            Some(format!("{} in {}", bytes(sums.bytes), age(time.as_secs())))
        }
    }
}

/// The user and the client id, or else the IP address.
fn name(row: &ClientRow) -> String {
    let names = [&row.sums.client.user, &row.sums.client.client];
    match Vec::from_iter(names.into_iter().filter_map(|name| name.as_deref())) {
        names if names.is_empty() => row.sums.peer.to_string(),
        names => names.join(" "),
    }
}

/// The quotas for all names of a client.
fn shares<'p>(policy: &'p Policy, names: &ClientNames<'_>) -> Vec<Share<'p>> {
    let mut shares = policy.shares(&names.own, names.syntax);
    shares.extend(names.others.iter().flat_map(|it| policy.further_shares(it)));
    shares
}

/// The rules under which an observed client comes anew. A removed rule, a wider group or another order can cause that. So can a size rule, because the vhost of an MQTT
/// client depends on the vhosts that the lines name.
fn joined_rules<'c>(change: &'c PlannedChange, observed: &[&Observed]) -> HashSet<&'c str> {
    let mut joined = HashSet::new();
    for note in observed.iter().flat_map(|process| process.notes()) {
        let names = note.names_with(note.identity());
        let [now, then] = [&change.now, &change.then].map(|it| shares(it.judge.policy(), &names));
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

const MAX_NAMED: usize = 12;
