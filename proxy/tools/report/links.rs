//! Finds the refusals and the problems that belong to each user, client and address.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;

use policy::{Direction, MARK};

use super::marks::NO_USER;
use super::roster::{Member, Name, Roster};
use super::{ClientName, GroupReport, MessageReport, OversizedReport, Report};
use crate::services::traffic::{ByDirection, Outdated, ProblemReport, client_hash};

/// Gives each row the indexes of its refusals and problems. These must have their marks.
pub(super) fn link_rows(report: &mut Report) {
    let mut refusals = vec![Vec::new(); report.by_client.len()];
    let mut problems = refusals.clone();
    for node in nodes(report).values() {
        node.link_refusals(&mut refusals);
        node.link_problems(&mut problems);
    }

    for ((row, mut refusals), mut problems) in
        report.by_client.iter_mut().zip(refusals).zip(problems)
    {
        for entries in [&mut refusals, &mut problems] {
            entries.sort_unstable();
            entries.dedup();
        }
        row.refusals = refusals;
        row.problems = problems;
    }

    link_users(report);
    link_addresses(report);
}

/// The clients and the entries of one sizegate, each with its index in the report.
///
/// An entry belongs only to clients of its own node. Otherwise, each entry about a fleet would have the clients of all nodes.
#[derive(Default)]
struct Node<'a> {
    clients: Vec<Member<'a>>,
    oversized: Vec<(usize, &'a MessageReport)>,
    problems: Vec<(usize, &'a ProblemReport)>,
}

/// The nodes by their names. A running sizegate has none.
fn nodes(report: &Report) -> HashMap<Option<&String>, Node<'_>> {
    let mut nodes = HashMap::<_, Node<'_>>::new();
    for member @ (_, row) in report.by_client.iter().enumerate() {
        let running = row.nodes.is_empty().then_some(None);
        for name in row.nodes.iter().map(Some).chain(running) {
            nodes.entry(name).or_default().clients.push(member);
        }
    }
    for (at, entry) in report.oversized.iter().enumerate() {
        let node = nodes.entry(entry.node.as_ref()).or_default();
        node.oversized.push((at, &entry.message));
    }
    for (at, problem) in report.problems.iter().enumerate() {
        let node = nodes.entry(problem.node.as_ref()).or_default();
        node.problems.push((at, problem));
    }
    nodes
}

impl Node<'_> {
    /// An entry for several clients of a user has no client id. It belongs to each of them that has had a refusal.
    fn link_refusals(&self, by_row: &mut [Vec<usize>]) {
        let all = Roster::new(self.clients.iter().copied());
        let refused = ByDirection::new(|direction| {
            let has_refusals =
                |(_, row): &Member<'_>| row.way(direction).traffic.latest.hour.oversized() > 0;
            Roster::new(self.clients.iter().copied().filter(has_refusals))
        });

        for &(at, message) in &self.oversized {
            let client = &message.client;
            link(by_row, at, all.row_of(client).as_slice());
            if client.user.is_some() && client.client.is_none() {
                let fleet = refused.of(message.way());
                link(
                    by_row,
                    at,
                    fleet.in_vhost(client.user.as_deref(), client.vhost.as_deref()),
                );
            }
        }
    }

    fn link_problems(&self, by_row: &mut [Vec<usize>]) {
        let all = Roster::new(self.clients.iter().copied());
        let mut by_hash = HashMap::new();
        let mut by_denial = HashMap::<_, Vec<_>>::new();
        let mut by_address = HashMap::<_, Vec<_>>::new();
        for member @ (_, row) in self.clients.iter().copied() {
            let names = [row.vhost(), row.user.as_deref(), row.client.as_deref()];
            by_hash.insert(client_hash(names), member);
            if let Some(rule) = &row.denied_by {
                by_denial.entry(rule).or_default().push(member);
            }
            // Many clients may share an IP address, so it only counts for a client without another name.
            if let Ok(peer) = row.name.parse::<IpAddr>() {
                by_address.entry(peer).or_default().push(member);
            }
        }

        for &(at, problem) in &self.problems {
            let mut members = match &problem.clients {
                Some(hashes) => hashes
                    .iter()
                    .filter_map(|hash| by_hash.get(hash).copied())
                    .collect(),
                None => possible_clients(&all, problem),
            };
            let denied = problem.rule.as_ref().and_then(|rule| by_denial.get(rule));
            let peer = problem.peer.filter(|_| problem.client.is_none());
            let nameless = peer.and_then(|peer| by_address.get(&peer));
            members.extend(denied.into_iter().chain(nameless).flatten());
            link(by_row, at, &members);
        }
    }
}

/// Adds an entry to the lists of its clients.
fn link(by_row: &mut [Vec<usize>], entry: usize, clients: &[Member<'_>]) {
    for &(at, _) in clients {
        let own = by_row.get_mut(at).expect("a list for each client");
        own.push(entry);
    }
}

/// The clients that may have had a problem which does not know them one by one.
fn possible_clients<'a>(all: &'a Roster<'a>, problem: &'a ProblemReport) -> Vec<Member<'a>> {
    let Some(name) = problem.client.as_deref() else {
        return Vec::new();
    };
    let vhost = problem.vhost.as_deref();

    // A problem does not say whether its name is a user or a client id.
    let mut members = Vec::from_iter(all.find(None, Some(name), vhost));
    match problem.client_id.as_deref().or(problem.sole_id.as_deref()) {
        Some(id) => members.extend(all.find(Some(name), Some(id), vhost)),
        None => members.extend(all.in_vhost(Some(name), vhost)),
    }

    let is_in_force = matches!(problem.outdated, None | Some(Outdated::Ended));
    if let Some(rule) = problem
        .rule
        .as_ref()
        .filter(|_| is_in_force && members.len() > 1)
    {
        members.retain(|(_, row)| row.quotas.contains(rule));
    }
    members
}

/// A user has the entries with its name, and the denials and holds of its clients.
fn link_users(report: &mut Report) {
    let mut refusals = EntriesOfUsers::default();
    for (at, entry) in report.oversized.iter().enumerate() {
        let client = &entry.message.client;
        refusals.add(client.user.as_deref(), client.vhost.as_deref(), &[at]);
    }

    let mut problems = EntriesOfUsers::default();
    for (at, problem) in report.problems.iter().enumerate() {
        if let Some(name) = &problem.client {
            problems.add(Some(name), problem.vhost.as_deref(), &[at]);
        }
    }
    for row in &report.by_client {
        problems.add(row.user.as_deref(), row.vhost(), &row.problems);
    }

    for row in &mut report.by_user {
        row.user = Some(row.name.clone()).filter(|name| name != NO_USER);
        let user = row.user.as_deref();
        row.refusals = refusals.of_user(user);
        row.problems = problems.of_user(user);
        for part in &mut row.by_vhost {
            part.user.clone_from(&row.user);
            part.refusals = refusals.in_vhost(user, part.vhost());
            part.problems = problems.in_vhost(user, part.vhost());
        }
    }
}

/// Indexes into a list, by user and by vhost.
#[derive(Default)]
struct EntriesOfUsers<'a>(HashMap<Name<'a>, HashMap<Name<'a>, BTreeSet<usize>>>);

impl<'a> EntriesOfUsers<'a> {
    fn add(&mut self, user: Name<'a>, vhost: Name<'a>, entries: &[usize]) {
        let vhosts = self.0.entry(user).or_default();
        vhosts.entry(vhost).or_default().extend(entries);
    }

    fn of_user(&self, user: Name<'a>) -> Vec<usize> {
        let vhosts = self.0.get(&user).into_iter().flat_map(HashMap::values);
        Vec::from_iter(BTreeSet::from_iter(vhosts.flatten().copied()))
    }

    fn in_vhost(&self, user: Name<'a>, vhost: Name<'a>) -> Vec<usize> {
        let entries = self.0.get(&user).and_then(|vhosts| vhosts.get(&vhost));
        entries.into_iter().flatten().copied().collect()
    }
}

/// The table of addresses has a ceiling, also for many snapshots.
fn link_addresses(report: &mut Report) {
    let oversized = &report.oversized;
    for row in report.by_address.iter_mut().filter(|it| it.over_limit > 0) {
        let start = row.address.strip_suffix(MARK);
        row.refusals = indexes(oversized, |OversizedReport { message, .. }| {
            let is_below = start.is_some_and(|start| message.address.starts_with(start));
            (is_below || message.address == row.address) && message.way() == Direction::ToBroker
        });

        for part in &mut row.by_vhost {
            let entries = row.refusals.iter().zip(linked(oversized, &row.refusals));
            let own =
                entries.filter(|(_, it)| it.message.client.vhost.as_ref() == part.vhosts.first());
            part.refusals = own.map(|(at, _)| *at).collect();
        }
    }
}

/// Whether a row of `by_client` is that of this client.
pub(crate) fn is_row_of(row: &GroupReport, client: &ClientName) -> bool {
    (&row.name, &row.user, row.vhost()) == (&client.name, &client.user, client.vhost.as_deref())
}

pub(crate) fn indexes<T>(list: &[T], is_meant: impl Fn(&T) -> bool) -> Vec<usize> {
    let all = list.iter().enumerate();
    all.filter(|(_, it)| is_meant(it))
        .map(|(at, _)| at)
        .collect()
}

/// The entries of a list at some indexes.
pub(crate) fn linked<'a, T>(
    list: &'a [T],
    indexes: &'a [usize],
) -> impl Iterator<Item = &'a T> + Clone {
    indexes.iter().filter_map(|&at| list.get(at))
}
