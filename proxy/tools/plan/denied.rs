//! Finds the observed clients that a new line of `--deny` would shut out.

use std::collections::{BTreeSet, HashSet};
use std::net::IpAddr;
use std::time::Duration;

use policy::{AddressSyntax, ClientNames, Identity, Policy, Selector, split_user};
use serde::Serialize;

use super::change::PlannedChange;
use crate::services::names::ClientKey;
use crate::services::traffic::{ClientRow, Note, Omitted};
use crate::tools::report::SPAN_SECONDS;
use crate::tools::report::observed::Observed;

/// A client that may log in today, and would be denied.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct DeniedClient<'a> {
    pub(super) rule: String,
    pub(super) user: Option<&'a str>,
    pub(super) client: Option<&'a str>,
    pub(super) vhost: Option<&'a str>,
    pub(super) peer: IpAddr,
}

/// The clients of one process that the change would deny.
pub(super) fn clients<'a>(
    change: &PlannedChange,
    observed: &'a Observed,
) -> BTreeSet<DeniedClient<'a>> {
    let denied = all_seen(observed).filter_map(|seen| {
        Some(DeniedClient {
            rule: seen.new_denial(change)?.to_owned(),
            user: seen.user,
            client: seen.client,
            vhost: seen.vhost,
            peer: seen.peer,
        })
    });
    denied.collect()
}

/// The new or widened rules that may match the hidden part of a client's name.
pub(super) fn rules_for_masked<'c>(
    change: &'c PlannedChange,
    observed: &Observed,
) -> BTreeSet<&'c str> {
    let [now, then] = [&change.now, &change.then].map(|limits| limits.judge.policy());
    let is_admitted = |names: &ClientNames<'_>| {
        now.denying_rule(names).is_none() && then.denying_rule(names).is_none()
    };
    let admitted = all_seen(observed)
        .map(|seen| seen.names())
        .filter(is_admitted);
    let uncertain = then.uncertain_denials(admitted).into_iter();
    &BTreeSet::from_iter(uncertain.map(|rule| &**rule)) & &widened_rules(change)
}

fn all_seen(observed: &Observed) -> impl Iterator<Item = Seen<'_>> {
    let rows = observed.clients.iter().flat_map(|row| {
        // The earlier addresses of a client have no dates, so they may be from before the period of `--since`.
        let earlier = row.peers.iter().filter(|_| observed.window.is_none());
        let peers = earlier.chain([row.sums.peer]);
        peers.map(|peer| Seen::of_row(row, peer))
    });
    let notes = observed.notes();
    let notes = notes.map(|note| Seen::new(&note.client, note.peer, Some(note)));

    // Subscribers that share an id, or a client in a loop, may never have had a message.
    let loops = observed.problems.iter().filter(|it| it.client_id.is_some());
    let loops = loops.flat_map(|problem| {
        let peers = problem.peers.iter().copied().chain(problem.peer);
        peers.map(|peer| Seen {
            vhost: problem.vhost.as_deref(),
            // A problem names a client without a user by its id.
            user: problem.id().and(problem.client.as_deref()),
            client: problem.client_id.as_deref(),
            peer,
            note: None,
            syntax: AddressSyntax::Topic,
        })
    });

    rows.chain(notes).chain(loops)
}

/// The new rules that may deny a client for an earlier IP address, whose date or value its row does not have.
pub(super) fn uncertain_rules<'c>(
    change: &'c PlannedChange,
    observed: &Observed,
) -> BTreeSet<&'c str> {
    let all = change.then.judge.policy().denials().into_iter();
    let rules = all.flat_map(|it| it.usage());
    let networks = rules.flat_map(|(rule, _)| rule.rule.selectors());
    let peers = BTreeSet::from_iter(networks.filter_map(|selector| match selector {
        Selector::Peer(network) => Some(network.network()),
        _ => None,
    }));

    // A client without names is known by its only IP address.
    let has_name = |names: &ClientKey| names.user.is_some() || names.client.is_some();
    // A class of sizes dates its latest message, however small. That date is a client's if the class has no other sender.
    let classes = observed.classes.iter().filter(|it| it.senders.len() == 1);
    let sole_senders = HashSet::<_>::from_iter(classes.map(|class| &class.largest.client));
    let is_in_period = |row: &&ClientRow| {
        sole_senders.contains(&row.sums.client)
            || observed.window.is_none_or(|time| was_active(row, time))
    };
    let rows = observed.clients.iter().filter(is_in_period);
    let possible = rows.flat_map(|row| {
        let has_others = !row.peers.is_complete() && has_name(&row.sums.client);
        let others = peers.iter().copied().filter(move |_| has_others);
        let undated = row.peers.iter().filter(|_| observed.window.is_some());
        let denial = |peer| Seen::of_row(row, peer).new_denial(change);
        let listed = denial(row.sums.peer);
        let rules = undated.chain(others).filter_map(denial);
        rules.filter(move |rule| Some(*rule) != listed)
    });
    possible.collect()
}

/// Whether a client has a dated size or a counted message that may be from this time before now.
fn was_active(row: &ClientRow, time: Duration) -> bool {
    // Only its largest sizes have dates, so the counts have to show the smaller messages.
    let figures = row.sums.figures;
    let counted =
        [figures.sent, figures.received].map(|sums| match time.as_secs() <= SPAN_SECONDS.hour {
            true => sums.hour.messages(),
            false => sums.day.messages(),
        });
    counted != [0, 0] || row.peaks.sightings().any(|seen| seen.is_within(time))
}

/// The rules that are not enforced today.
pub(super) fn new_rules(change: &PlannedChange) -> BTreeSet<&str> {
    let [now, then] = [&change.now, &change.then].map(|limits| {
        let all = limits.judge.policy().denials().into_iter();
        BTreeSet::from_iter(all.flat_map(|it| it.usage()).map(|(rule, _)| &*rule.rule))
    });
    &then - &now
}

/// The new rules, and the rules for a group with a new member.
fn widened_rules(change: &PlannedChange) -> BTreeSet<&str> {
    let [now, then] = [&change.now, &change.then].map(|limits| {
        let groups = limits.spec.groups.iter();
        let members = groups.flat_map(|it| it.users.iter().map(move |user| (&it.name, user)));
        HashSet::<_>::from_iter(members)
    });
    let widened = HashSet::<_>::from_iter(then.difference(&now).map(|&(group, _)| group));
    let is_widened = |it: &Selector| matches!(it, Selector::Group(name) if widened.contains(name));

    let all = change.then.spec.denied.iter().map(|denial| &denial.rule);
    let of_groups = all.filter(|rule| rule.selectors().iter().any(is_widened));
    of_groups
        .map(|rule| &**rule)
        .chain(new_rules(change))
        .collect()
}

/// Why further clients may be denied.
pub(super) fn doubt(change: &PlannedChange, observed: &Observed) -> Option<String> {
    let unknown = unknown_clients(observed.omitted_clients);
    let unknown = unknown.filter(|_| !widened_rules(change).is_empty())?;
    Some(format!("--deny may also match {unknown}."))
}

/// The clients that have no row in some observations, as a part of a sentence.
pub(super) fn unknown_clients(omitted: Omitted) -> Option<&'static str> {
    match omitted {
        Omitted {
            has_dropped: true, ..
        } => Some("clients that have left a full table"),
        Omitted { unlisted: 1.., .. } => {
            Some("clients that a snapshot lacks, because it has only the heaviest")
        }
        Omitted {
            lacks_idle: true, ..
        } => Some("clients without a message, which a sizegate up to 0.3.0 does not list"),
        _ => None,
    }
}

/// The names of a client, with one of its IP addresses.
pub(super) struct Seen<'a> {
    vhost: Option<&'a str>,
    user: Option<&'a str>,
    client: Option<&'a str>,
    peer: IpAddr,
    /// One of its messages, which knows its other names.
    note: Option<&'a Note>,
    /// A guess, for a client without a note.
    syntax: AddressSyntax,
}

impl<'a> Seen<'a> {
    fn new(names: &'a ClientKey, peer: IpAddr, note: Option<&'a Note>) -> Self {
        Self {
            vhost: names.vhost.as_deref(),
            user: names.user.as_deref(),
            client: names.client.as_deref(),
            peer,
            note,
            // Most AMQP clients have a vhost, and most MQTT clients have none.
            syntax: match names.vhost {
                Some(_) => AddressSyntax::Name,
                None => AddressSyntax::Topic,
            },
        }
    }

    pub(super) fn of_row(row: &'a ClientRow, peer: IpAddr) -> Self {
        Self::new(&row.sums.client, peer, row.names().map(|note| &**note))
    }

    pub(super) fn names(&self) -> ClientNames<'a> {
        let who = Identity {
            peer: Some(self.peer),
            vhost: self.vhost,
            user: self.user,
            client: self.client,
        };
        match self.note {
            Some(note) => note.names_with(who),
            None => ClientNames::new(who, split_user(&who, self.syntax), self.syntax),
        }
    }

    /// The rule that would deny it, unless it is denied today.
    fn new_denial<'c>(&self, change: &'c PlannedChange) -> Option<&'c str> {
        let names = self.names();
        let rule = |policy: &'c Policy| policy.denying_rule(&names).map(|text| &**text);

        let is_denied = rule(change.now.judge.policy()).is_some();
        rule(change.then.judge.policy()).filter(|_| !is_denied)
    }
}
