//! Finds the changes that may delay, refuse or hold a client.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use policy::{
    ClientNames, Identity, OnExcess, Policy, Quota, QuotaKind, Selector, SelectorKind, Share,
};

use super::change::PlannedChange;
use super::denied::{Seen, unknown_clients};
use super::usage::{Outcome, Usage, name};
use crate::services::names::is_altered;
use crate::services::traffic::{ClientRow, Omitted};
use crate::tools::report::observed::Observed;
use crate::tools::shared::text::age;

/// A sentence for each rate or connection limit that may newly restrain a client, and a note if a new rate would not.
pub(super) fn judge(
    change: &PlannedChange,
    observed: &[&Observed],
) -> (Vec<String>, Option<String>) {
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
    let changed = Vec::from_iter(limiting.filter(is_doubtful));
    let mut affected = affected_clients(change, &changed, observed);

    let (mut doubts, mut has_passed_rate) = (Vec::new(), false);
    for quota in changed {
        let sentences = sentences(quota, affected.remove(quota).unwrap_or_default(), observed);
        has_passed_rate |= sentences.is_empty() && quota.kind != QuotaKind::Connections;
        doubts.extend((!sentences.is_empty()).then(|| sentences.join(" ")));
    }

    let covered = observed.iter().map(|it| it.covered.day.as_secs()).min();
    let note = covered.filter(|_| has_passed_rate).map(|seconds| {
        format!(
            "Rates are judged by the traffic of the last {}.",
            age(seconds)
        )
    });
    (doubts, note)
}

/// The names of the clients that exceed a quota, and of those that may, each with the evidence.
#[derive(Default)]
struct Affected {
    certain: BTreeMap<String, String>,
    possible: BTreeMap<String, String>,
}

/// None if the quota would have restrained nobody.
fn sentences(quota: &Quota, mut affected: Affected, observed: &[&Observed]) -> Vec<String> {
    let rule = &quota.rule;
    affected
        .possible
        .retain(|name, _| !affected.certain.contains_key(name));
    let lists = [("is", affected.certain), ("may be", affected.possible)];
    let lists = lists.into_iter().filter(|(_, clients)| !clients.is_empty());
    let mut sentences = Vec::from_iter(lists.map(|(verb, clients)| {
        let named = clients.iter().take(MAX_NAMED);
        let named = Vec::from_iter(named.map(|(name, peak)| format!("{name} ({peak})"))).join(", ");
        let more = match clients.len().saturating_sub(MAX_NAMED) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        format!("{rule} {verb} exceeded by {named}{more}.")
    }));

    let unknown = observed.iter().find_map(|it| {
        // A client without a message exceeds no rate.
        let lacks_idle = it.omitted_clients.lacks_idle && quota.kind == QuotaKind::Connections;
        unknown_clients(Omitted {
            lacks_idle,
            ..it.omitted_clients
        })
    });
    sentences.extend(unknown.map(|clients| format!("{rule} may be exceeded by {clients}.")));
    sentences
}

/// Whether a client may get another mode of `--on-excess`.
fn may_change_modes(change: &PlannedChange) -> bool {
    let [now, then] = [&change.now, &change.then].map(|limits| {
        let flags = &limits.line.flags;
        (&flags.on_excess, &flags.group)
    });
    now != then
}

fn affected_clients<'p>(
    change: &'p PlannedChange,
    changed: &[&'p Quota],
    observed: &[&Observed],
) -> HashMap<&'p Quota, Affected> {
    let [today, policy] = [&change.now, &change.then].map(|it| it.judge.policy());
    let is_changed = HashSet::<_>::from_iter(changed.iter().copied());
    let mut affected = HashMap::<_, Affected>::new();
    for observed in observed.iter().filter(|_| !changed.is_empty()) {
        let mut sharers = HashMap::<_, Vec<&ClientRow>>::new();
        let mut unknown = HashMap::<_, Vec<&ClientRow>>::new();
        for row in &observed.clients {
            let own = shares_of_row(policy, row).filter(|it| is_changed.contains(it.quota));
            for share in HashSet::<_>::from_iter(own.map(|it| (it.quota, it.owner))) {
                sharers.entry(share).or_default().push(row);
            }
            for quota in changed
                .iter()
                .filter(|it| may_match_unknown_name(policy, it, row))
            {
                unknown.entry(*quota).or_default().push(row);
            }
        }

        let rates = observed
            .rules
            .iter()
            .filter(|it| it.kind != QuotaKind::Connections.name());
        let exceeded = HashSet::<_>::from_iter(
            rates
                .filter(|it| !it.throttled.is_empty())
                .map(|it| &*it.rule),
        );
        let was_restrained = |row: &ClientRow| {
            !exceeded.is_empty()
                && shares_of_row(today, row).any(|it| exceeded.contains(&*it.quota.rule))
        };
        let usage = Usage::new(observed, &was_restrained);
        for (quota, mut rows) in unknown {
            // Each of them may share the quota with any of its other clients.
            let first = rows.first().map(|row| name(row)).unwrap_or_default();
            let known = sharers.iter().filter(|((own, _), _)| *own == quota);
            rows.extend(known.flat_map(|(_, rows)| rows));
            rows.sort_unstable_by_key(|row| std::ptr::from_ref(*row));
            rows.dedup_by_key(|row| std::ptr::from_ref(*row));
            if !usage.compare(quota, &rows).is_empty() {
                let possible = &mut affected.entry(quota).or_default().possible;
                possible.insert(first, "not all of its names are recorded".to_owned());
            }
        }
        for ((quota, _), rows) in sharers {
            let found = affected.entry(quota).or_default();
            for (outcome, name, evidence) in usage.compare(quota, &rows) {
                // The figures of a row with several IP addresses need not be those of any one.
                let is_spread =
                    || depends_on_peer(quota) && rows.iter().any(|it| it.peers.iter().count() > 1);
                match outcome {
                    Outcome::Exceeds if !is_spread() => found.certain.insert(name, evidence),
                    _ => found.possible.insert(name, evidence),
                };
            }
        }
    }
    affected
}

/// Whether a quota may apply to a client for a name, or a part of one, that its row lacks.
fn may_match_unknown_name(policy: &Policy, quota: &Quota, row: &ClientRow) -> bool {
    let Some(note) = row.names() else {
        return true;
    };
    let who = Identity {
        user: note.client.user.as_deref(),
        ..note.identity()
    };
    let hides_match = policy
        .stand_ins(&who, &quota.rule)
        .iter()
        .any(Option::is_some);
    // The other names of a masked user would reveal it, so its notes lack them.
    let lacks_alias =
        note.may_lack_alias() || note.aliases.is_none() && who.user.is_some_and(is_altered);
    let lacks = |selector: &Selector| match selector.kind() {
        SelectorKind::Peer => !row.peers.is_complete(),
        SelectorKind::Client => !note.known().has(SelectorKind::Client),
        SelectorKind::Address => false,
        kind @ (SelectorKind::User | SelectorKind::Group | SelectorKind::Vhost) => {
            lacks_alias || !note.known().has(kind)
        }
    };
    hides_match || quota.rule.selectors().iter().any(lacks)
}

fn depends_on_peer(quota: &Quota) -> bool {
    let selectors = quota.rule.selectors();
    selectors.is_empty() || selectors.iter().any(|it| matches!(it, Selector::Peer(_)))
}

/// The quotas for each IP address of a client. A user name that no broker has checked is tried, and also left out.
fn shares_of_row<'p>(policy: &'p Policy, row: &ClientRow) -> impl Iterator<Item = Share<'p>> {
    let peers = BTreeSet::from_iter(row.peers.iter().chain([row.sums.peer]));
    peers.into_iter().flat_map(move |peer| {
        let mut all = shares(policy, &Seen::of_row(row, peer).names());
        if let Some(note) = row.names().filter(|note| !note.is_verified) {
            let peer = Some(peer);
            all.extend(shares(
                policy,
                &note.names_with(Identity {
                    peer,
                    ..note.identity()
                }),
            ));
        }
        all
    })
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
    let logins = observed
        .iter()
        .flat_map(|it| &it.clients)
        .flat_map(|row| &row.login);
    for note in observed
        .iter()
        .flat_map(|process| process.notes())
        .chain(logins)
    {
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
