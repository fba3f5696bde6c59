//! The names by which a filter finds each row, in the terminal and on the page.
//!
//! Most rows have only some of a client's names. So a row also gets the names of the clients that it belongs to: a
//! client id finds its user, its refusals and its rule. The views only compare these *terms* with what was typed.
//!
//! A term is written like a selector, as `user:sensor` or `peer:10.0.0.1`. All other words have the kind `text`. Many
//! rows have the same terms, such as those of all clients of a user, so each list of terms is stored once.
//!
//! An address finds no user or client, because their figures cover other addresses too. A filter for a client leaves
//! the figures of its user's row unchanged. A filter for a vhost shows only that vhost's part of a user or an address.
//! No filter changes a rule's figures, the timeline's totals, or the number of messages that another default would refuse.

use std::collections::{BTreeSet, HashMap};
use std::fmt::Display;
use std::hash::Hash;
use std::net::IpAddr;

use policy::SelectorKind as Kind;
use serde::{Deserialize, Serialize};
use strum::IntoEnumIterator;

use super::attention::{Attention, RowIndex};
use super::links::linked;
use super::marks::NO_USER;
use super::roster::{Member, Roster};
use super::timeline::BusyLists;
use super::{
    AddressReport, ClientName, GroupReport, MessageReport, OversizedReport, Report, RuleReport,
};
use crate::services::traffic::ProblemReport;

/// Indexes into [`Search::terms`]. A row with parts for its vhosts has only its own name, and its parts have the rest.
pub(crate) type FoundBy = Vec<usize>;

#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Search {
    pub(crate) terms: Vec<Terms>,
    /// For the rows of these two tables, which have no field `found_by`.
    pub(crate) largest: Vec<FoundBy>,
    pub(crate) problems: Vec<FoundBy>,
}

type Terms = BTreeSet<String>;

struct Indexer<'a> {
    lists: HashMap<Terms, usize>,
    roster: &'a Roster<'a>,
    /// The own names of each row of `by_client`.
    names: &'a [Terms],
    /// The list for each group of clients. The refusals and problems of a fleet all have the same group.
    groups: HashMap<Vec<usize>, FoundBy>,
    /// See [`Indexer::common_names`].
    common: HashMap<(String, BTreeSet<String>), Terms>,
}

/// Gives all rows their terms. They must have their links.
pub(super) fn index_rows(report: &mut Report) {
    // A filter for a client also finds its user, its refusals and its rules, so the other tables need the names of
    // the clients. The rows are taken out, because the indexer reads them while it changes the rest of the report.
    let mut by_client = std::mem::take(&mut report.by_client);
    let roster = Roster::new(by_client.iter().enumerate());
    let names = Vec::from_iter(by_client.iter().map(names));
    let mut indexer = Indexer {
        lists: HashMap::new(),
        roster: &roster,
        names: &names,
        groups: HashMap::new(),
        common: HashMap::new(),
    };

    let of_clients = Vec::from_iter(names.iter().map(|names| indexer.add([names.clone()])));
    indexer.index_events(report, &by_client);
    indexer.index_users(report);
    indexer.index_addresses(report, &by_client);
    indexer.index_rules(report, &by_client);
    indexer.index_slots(report);
    let common = Vec::from_iter(
        report
            .attention
            .iter()
            .map(|item| indexer.common_to(item, report)),
    );

    // Many rows have the same terms. The report has each list of terms once, and a row has only its index.
    let mut lists = Vec::from_iter(indexer.lists);
    lists.sort_unstable_by_key(|(_, index)| *index);
    report.search.terms = lists.into_iter().map(|(terms, _)| terms).collect();
    for (row, found_by) in by_client.iter_mut().zip(of_clients) {
        row.found_by = found_by;
    }
    report.by_client = by_client;

    // An entry of `attention` is found by the terms of the rows that it stands for, so it comes last.
    let mut attention = std::mem::take(&mut report.attention);
    for (item, common) in attention.iter_mut().zip(common) {
        item.found_by = of_attention(item, &common, report);
        for part in &mut item.by_vhost {
            part.found_by = of_attention(part, &[], report);
        }
    }
    report.attention = attention;
}

impl<'a> Indexer<'a> {
    fn add(&mut self, lists: impl IntoIterator<Item = Terms>) -> FoundBy {
        let indexes = lists
            .into_iter()
            .filter(|terms| !terms.is_empty())
            .map(|terms| {
                let next = self.lists.len();
                *self.lists.entry(terms).or_insert(next)
            });
        indexes.collect()
    }

    /// The clients in the vhosts of a row, of the user with this name in the report. A client without a vhost is in `/`.
    fn clients_in<'b>(&self, user: &'b str, vhosts: &'b BTreeSet<String>) -> Vec<Member<'b>>
    where
        'a: 'b,
    {
        let user = Some(user).filter(|name| *name != NO_USER);
        let unnamed = (vhosts.is_empty() || vhosts.contains("/")).then_some(None);
        let all = vhosts.iter().map(|vhost| Some(&**vhost)).chain(unnamed);
        all.flat_map(|vhost| self.roster.in_vhost(user, vhost))
            .copied()
            .collect()
    }

    /// Adds the names of the clients at these indexes as one list.
    fn add_clients(&mut self, clients: Vec<usize>) -> FoundBy {
        if let Some(known) = self.groups.get(&clients) {
            return known.clone();
        }
        let found_by = self.add([linked(self.names, &clients).flatten().cloned().collect()]);
        self.groups.insert(clients, found_by.clone());
        found_by
    }

    fn index_events(&mut self, report: &mut Report, clients: &[GroupReport]) {
        let mut refused = grouped(clients, |row| &row.refusals);
        for (at, entry) in report.oversized.iter_mut().enumerate() {
            entry.found_by = self.add([of_message(&entry.message)]);
            entry
                .found_by
                .extend(self.add_clients(refused.remove(&at).unwrap_or_default()));
        }

        let largest = report.largest.iter();
        report.search.largest = largest
            .map(|message| self.add([of_message(message)]))
            .collect();

        let mut troubled = grouped(clients, |row| &row.problems);
        for (at, problem) in report.problems.iter().enumerate() {
            let mut found_by = self.add([of_problem(problem)]);
            found_by.extend(self.add_clients(troubled.remove(&at).unwrap_or_default()));
            report.search.problems.push(found_by);
        }
    }

    /// The terms that all problems of a finding have.
    fn common_to(&mut self, item: &Attention, report: &Report) -> FoundBy {
        let all = linked(&report.problems, &item.problems).map(of_problem);
        self.add(all.reduce(|common, own| &common & &own))
    }

    fn index_users(&mut self, report: &mut Report) {
        for user in &mut report.by_user {
            for part in &mut user.by_vhost {
                part.found_by = self.of_user(part, &report.oversized);
            }
            user.found_by = match user.by_vhost.is_empty() {
                true => self.of_user(user, &report.oversized),
                false => self.add([terms(Kind::User, [&user.name]).collect()]),
            };
        }
    }

    fn of_user(&mut self, user: &GroupReport, oversized: &[OversizedReport]) -> FoundBy {
        // A refused client may have lost its row.
        let refused = linked(oversized, &user.refusals);
        let mut own = names(user);
        own.extend(refused.flat_map(|entry| of_name(&entry.message.client)));

        let clients = self.clients_in(&user.name, &user.vhosts);
        let clients = clients.iter().map(|(at, _)| *at).collect();
        [self.add([own]), self.add_clients(clients)].concat()
    }

    fn index_addresses(&mut self, report: &mut Report, clients: &[GroupReport]) {
        let by_largest = grouped(clients, |row| &row.sent.largest_address);
        let senders = |row: &AddressReport| {
            let mut all = by_largest.get(&row.address).cloned().unwrap_or_default();
            all.retain(|&at| {
                clients
                    .get(at)
                    .is_some_and(|it| is_in(&it.vhosts, &row.vhosts))
            });
            all
        };

        let mut rows = std::mem::take(&mut report.by_address);
        for row in &mut rows {
            for part in &mut row.by_vhost {
                part.found_by = self.of_address(part, senders(part), report);
            }
            row.found_by = match row.by_vhost.is_empty() {
                true => self.of_address(row, senders(row), report),
                false => self.add([terms(Kind::Address, [&row.address]).collect()]),
            };
        }
        report.by_address = rows;
    }

    /// `senders` are the clients whose largest message it has had.
    fn of_address(&mut self, row: &AddressReport, senders: Vec<usize>, report: &Report) -> FoundBy {
        let own = terms(Kind::Address, [&row.address])
            .chain(terms(Kind::User, &row.users))
            .chain(terms(Kind::Vhost, &row.vhosts));
        let mut lists = vec![own.collect()];
        lists.extend(row.senders.iter().map(of_name));
        lists.extend(
            row.users
                .iter()
                .map(|user| self.common_names(user, &row.vhosts)),
        );

        let mut found_by = self.add(lists);
        found_by.extend(self.add_clients(senders));
        found_by.extend(linked(&report.oversized, &row.refusals).flat_map(|entry| &entry.found_by));
        found_by
    }

    /// An address knows only some of its senders, so it gets the names that all clients of a user have in common.
    fn common_names(&mut self, user: &str, vhosts: &BTreeSet<String>) -> Terms {
        let key = (user.to_owned(), vhosts.clone());
        if let Some(known) = self.common.get(&key) {
            return known.clone();
        }

        let clients = self.clients_in(user, vhosts).into_iter();
        let mut all = clients.filter_map(|(at, _)| self.names.get(at));
        let mut common = all.next().cloned().unwrap_or_default();
        common.retain(|name| {
            !name.starts_with("user:")
                && !name.starts_with("vhost:")
                && all.clone().all(|names| names.contains(name))
        });
        self.common.insert(key, common.clone());
        common
    }

    fn index_rules(&mut self, report: &mut Report, clients: &[GroupReport]) {
        let mut limited = HashMap::<_, FoundBy>::new();
        let users = report.by_user.iter().flat_map(user_parts);
        for row in users.chain(clients) {
            let found_by = self.add([names(row)]);
            let limits = [&row.sent, &row.received].map(|way| &way.traffic.rule);
            for rule in limits.into_iter().chain(&row.denied_by).chain(&row.quotas) {
                limited.entry(rule).or_default().extend(&found_by);
            }
        }

        for row in address_parts(&report.by_address) {
            let own = terms(Kind::Address, [&row.address])
                .chain(terms(Kind::User, row.users.first()))
                .chain(terms(Kind::Vhost, &row.vhosts));
            limited
                .entry(&row.rule)
                .or_default()
                .extend(self.add([own.collect()]));
        }

        for entry in &report.oversized {
            limited
                .entry(&entry.message.rule)
                .or_default()
                .extend(&entry.found_by);
        }

        for row in &mut report.rules {
            row.found_by = self.of_rule(row);
            row.found_by
                .extend(limited.get(&row.rule).into_iter().flatten());
            row.found_by.sort_unstable();
            row.found_by.dedup();
        }
    }

    /// No row names a rule that has not applied yet. So a rule also gets the clients that it spells out.
    fn of_rule(&mut self, row: &RuleReport) -> FoundBy {
        let mut own = Terms::from_iter(row.rule.selectors().iter().map(ToString::to_string));
        let user = own.iter().find_map(|term| term.strip_prefix("user:"));
        let id = own.iter().find_map(|term| term.strip_prefix("client:"));
        let vhost = own.iter().find_map(|term| term.strip_prefix("vhost:"));
        let candidates = match (user, id) {
            (None, _) => &[],
            (_, Some(id)) => self.roster.with_id(user, id),
            _ if vhost.is_some() => self.roster.in_vhost(user, vhost),
            _ => self.roster.of_user(user),
        };
        let is_spelled_out = |at: &usize| {
            let mut wanted = own.iter().filter(|term| !term.starts_with("address:"));
            (self.names.get(*at)).is_some_and(|names| wanted.all(|term| names.contains(term)))
        };
        let clients = candidates
            .iter()
            .map(|(at, _)| *at)
            .filter(is_spelled_out)
            .collect();

        own.extend(terms("text", [&row.rule]));
        [self.add([own]), self.add_clients(clients)].concat()
    }

    fn index_slots(&mut self, report: &mut Report) {
        let users = HashMap::from_iter(report.by_user.iter().map(|row| (&row.name, row)));
        let slots = report
            .timeline
            .iter_mut()
            .flat_map(|spans| spans.hour.iter_mut().chain(&mut spans.day));
        for lists in slots.flat_map(|slot| [&mut slot.senders, &mut slot.receivers]) {
            self.index_busy(lists, &users);
        }
    }

    /// The rows of these users and clients may be gone.
    fn index_busy(&mut self, lists: &mut BusyLists, users: &HashMap<&String, &GroupReport>) {
        for busy in &mut lists.clients {
            busy.found_by = self.add([of_client(
                &busy.name,
                [&busy.user, &busy.client, &busy.vhost].map(Option::as_ref),
                busy.peer,
            )]);
        }

        for busy in &mut lists.users {
            let row = users.get(&busy.name);
            busy.found_by = match row {
                Some(row) => row.found_by.clone(),
                None => self.add([terms(Kind::User, [&busy.name]).collect()]),
            };
            // A slot does not know the share of each vhost.
            if row.is_none_or(|row| row.by_vhost.is_empty()) {
                let own = lists
                    .clients
                    .iter()
                    .filter(|client| client.user.as_ref() == Some(&busy.name));
                busy.found_by
                    .extend(own.flat_map(|client| &client.found_by));
            }
        }
    }
}

/// `common` has the terms that all of its problems share.
fn of_attention(item: &Attention, common: &[usize], report: &Report) -> FoundBy {
    let mut found_by = FoundBy::new();
    // A finding may lead to a client's row, but its problems have more terms.
    match item.row.filter(|_| item.problems.is_empty()) {
        Some(RowIndex::ByUser(at)) if !item.by_vhost.is_empty() => {
            found_by.extend(linked(&report.by_user, &[at]).flat_map(|row| &row.found_by))
        }
        // The refusals of a user do not concern each of its clients.
        _ if !item.refusals.is_empty() => found_by
            .extend(linked(&report.oversized, &item.refusals).flat_map(|entry| &entry.found_by)),
        Some(RowIndex::ByUser(at)) => {
            let size = item.largest.as_ref().map_or(0, |largest| largest.size);
            let rows = report.by_user.get(at).into_iter().flat_map(user_parts);
            let meant = rows.filter(|row| row.sent.largest >= size || row.received.largest >= size);
            found_by.extend(meant.flat_map(|row| &row.found_by));
        }
        Some(RowIndex::ByClient(at)) => {
            found_by.extend(linked(&report.by_client, &[at]).flat_map(|row| &row.found_by))
        }
        Some(RowIndex::Rules(at)) => {
            found_by.extend(linked(&report.rules, &[at]).flat_map(|row| &row.found_by))
        }
        // Its parts have the terms that only some of its problems have.
        None if !item.by_vhost.is_empty() => found_by.extend(common),
        None => found_by.extend(linked(&report.search.problems, &item.problems).flatten()),
    }

    found_by
}

/// The parts of a user's row, or the row itself if it has none.
fn user_parts(row: &GroupReport) -> &[GroupReport] {
    match &row.by_vhost[..] {
        [] => std::slice::from_ref(row),
        parts => parts,
    }
}

/// The parts of each row, or the row itself if it has none.
fn address_parts(rows: &[AddressReport]) -> impl Iterator<Item = &AddressReport> {
    rows.iter().flat_map(|row| match &row.by_vhost[..] {
        [] => std::slice::from_ref(row),
        parts => parts,
    })
}

/// Whether the vhosts of one row are among those of another. A row without one is in `/`.
fn is_in(own: &BTreeSet<String>, other: &BTreeSet<String>) -> bool {
    match own.is_empty() {
        true => other.is_empty() || other.contains("/"),
        false => own.is_subset(other),
    }
}

/// The own names of a user or a client.
pub(crate) fn names(row: &GroupReport) -> Terms {
    let mut names = of_client(
        &row.name,
        [row.user.as_ref(), row.client.as_ref(), None],
        row.from.parse().ok(),
    );
    names.extend(terms(Kind::Vhost, &row.vhosts).chain(terms(Kind::Group, &row.group)));
    names
}

/// The indexes of the clients, by each of their keys.
fn grouped<'a, Keys: IntoIterator<Item: Hash + Eq>>(
    clients: &'a [GroupReport],
    keys: impl Fn(&'a GroupReport) -> Keys,
) -> HashMap<Keys::Item, Vec<usize>> {
    let mut groups = HashMap::<_, Vec<_>>::new();
    for (at, row) in clients.iter().enumerate() {
        for key in keys(row) {
            groups.entry(key).or_default().push(at);
        }
    }
    groups
}

fn of_problem(problem: &ProblemReport) -> Terms {
    // A problem does not say which of the two its name is.
    let name = problem.client.as_ref().or(problem.claimed_name.as_ref());
    terms(Kind::User, name)
        .chain(terms(Kind::Client, name))
        .chain(terms(Kind::Client, &problem.client_id))
        .chain(terms(Kind::Client, &problem.sole_id))
        .chain(terms(Kind::Client, &problem.claimed_client))
        .chain(terms(Kind::Client, &problem.earlier_clients))
        .chain(terms(Kind::Vhost, &problem.vhost))
        .chain(terms(Kind::Peer, problem.peer))
        .chain(terms(Kind::Peer, &problem.peers))
        .chain(terms("text", [problem.kind.name(), &problem.text]))
        .chain(terms("text", &problem.hint))
        .collect()
}

fn of_message(message: &MessageReport) -> Terms {
    let mut names = of_name(&message.client);
    names.extend(terms(Kind::Address, [&message.address]));
    names
}

pub(super) fn of_name(client: &ClientName) -> Terms {
    let names = [&client.user, &client.client, &client.vhost].map(Option::as_ref);
    of_client(&client.name, names, Some(client.peer))
}

fn of_client(
    name: &String,
    [user, id, vhost]: [Option<&String>; 3],
    peer: Option<IpAddr>,
) -> Terms {
    let joined = (user != Some(name) && id != Some(name)).then_some(name);
    let names = selector_terms(|kind| match kind {
        Kind::Peer => shown(&peer),
        Kind::Client => shown(&id),
        Kind::User => shown(&user),
        Kind::Vhost => shown(&vhost),
        // Only some rows have these, and add them.
        Kind::Address | Kind::Group => None,
    });
    terms("text", joined).chain(names).collect()
}

/// A term for each kind of selector that has a name. The caller's `match` makes the compiler ask for a new kind.
fn selector_terms<'a>(
    name: impl Fn(Kind) -> Option<&'a dyn Display>,
) -> impl Iterator<Item = String> {
    Kind::iter().flat_map(move |kind| terms(kind, name(kind)))
}

fn shown(name: &Option<impl Display>) -> Option<&dyn Display> {
    Some(name.as_ref()?)
}

pub(super) fn terms(
    kind: impl Display,
    values: impl IntoIterator<Item: Display>,
) -> impl Iterator<Item = String> {
    values
        .into_iter()
        .map(move |value| format!("{kind}:{value}"))
}

/// Splits a text before each comma that a selector follows. A certificate's subject has other commas.
pub(crate) fn selectors(text: &str) -> Vec<String> {
    let mut all = Vec::<String>::new();
    for part in text.split(',') {
        match all.last_mut() {
            Some(last) if split_selector(part).is_none() => last.extend([",", part]),
            _ => all.push(part.to_owned()),
        }
    }
    all
}

/// The kind and the pattern of a selector.
pub(crate) fn split_selector(text: &str) -> Option<(&str, &str)> {
    let (kind, pattern) = text.trim().split_once(':')?;
    let is_known = policy::Selector::KINDS
        .iter()
        .any(|known| known.eq_ignore_ascii_case(kind));
    is_known.then_some((kind, pattern.trim()))
}
