//! Which rows a filter keeps.
//!
//! Most rows have only some of a client's names. So a row also stays if it belongs to a client that matches: a client
//! id finds its user, its refusals and its rule.

use std::collections::HashSet;
use std::net::IpAddr;

use crate::tools::shared::attention::{Attention, RowIndex};
use crate::tools::shared::links::linked;
use crate::tools::shared::marks::NO_USER;
use crate::tools::shared::report::{
    AddressReport, FullReport, GroupReport, MessageReport, RuleReport,
};
use crate::tools::shared::timeline::{BusyLists, BusyReport};

/// A filter, applied to one report. An empty one keeps all rows.
#[derive(Debug)]
pub(super) struct Filter<'a> {
    full: &'a FullReport,
    folded: String,
    /// The clients that match by one of their own names.
    clients: Vec<&'a GroupReport>,
    /// The users of these clients, and those that have sent to a matching address.
    users: HashSet<&'a str>,
    /// The users whose clients all match. Addresses know only their users.
    whole_users: HashSet<&'a str>,
    /// The rules of all matching rows.
    rules: HashSet<&'a String>,
}

impl<'a> Filter<'a> {
    pub(super) fn new(full: &'a FullReport, text: &str) -> Self {
        let mut filter = Self {
            full,
            folded: folded(text.trim()),
            clients: Vec::new(),
            users: HashSet::new(),
            whole_users: HashSet::new(),
            rules: HashSet::new(),
        };
        if !filter.is_empty() {
            filter.clients = full
                .by_client
                .iter()
                .filter(|it| filter.names(it))
                .collect();
            filter.users = filter.related_users();
            filter.whole_users = filter.users_of_matches_only();
            filter.rules = filter.related_rules();
        }
        filter
    }

    pub(super) fn is_empty(&self) -> bool {
        self.folded.is_empty()
    }

    /// Whether it finds the names of clients, but of no user.
    pub(super) fn names_only_clients(&self) -> bool {
        !self.clients.is_empty() && !self.full.by_user.iter().any(|it| self.names(it))
    }

    pub(super) fn keeps_user(&self, row: &GroupReport) -> bool {
        let mut refusals = linked(&self.full.oversized, &row.refusals);
        self.keeps_client(row)
            || self.users.contains(&*row.name)
            || refusals.any(|it| self.keeps_message(&it.message))
    }

    pub(super) fn keeps_client(&self, row: &GroupReport) -> bool {
        let refused = linked(&self.full.oversized, &row.refusals).map(|it| &it.message.address);
        let largest = [&row.sent, &row.received]
            .into_iter()
            .flat_map(|it| &it.largest_address);
        self.names(row) || self.finds_any(refused.chain(largest))
    }

    pub(super) fn keeps_address(&self, row: &AddressReport) -> bool {
        self.finds_any(
            [&row.address]
                .into_iter()
                .chain(&row.users)
                .chain(&row.vhosts),
        ) || self
            .clients
            .iter()
            .any(|it| it.sent.largest_address.as_ref() == Some(&row.address))
            || row.users.iter().any(|it| self.whole_users.contains(&**it))
            || row.refusals.iter().any(|&at| self.keeps_refusal(at))
    }

    pub(super) fn keeps_message(&self, message: &MessageReport) -> bool {
        let client = &message.client;
        self.finds_any(
            [&client.name, &message.address]
                .into_iter()
                .chain(&client.vhost),
        ) || self.finds_peer(Some(client.peer))
    }

    pub(super) fn keeps_refusal(&self, at: usize) -> bool {
        self.full
            .oversized
            .get(at)
            .is_some_and(|it| self.keeps_message(&it.message))
            || self.clients.iter().any(|it| it.refusals.contains(&at))
    }

    pub(super) fn keeps_problem(&self, at: usize) -> bool {
        let problem = self.full.problems.get(at);
        problem.is_some_and(|it| {
            self.finds_any(it.client.iter().chain([&it.text])) || self.finds_peer(it.peer)
        }) || self.clients.iter().any(|it| it.problems.contains(&at))
    }

    pub(super) fn keeps_rule(&self, row: &RuleReport) -> bool {
        // No row names a rate, or a rule that has not applied yet.
        let mut users = row
            .rule
            .split([' ', ',', '='])
            .filter_map(|it| it.strip_prefix("user:"));
        self.finds(&row.rule)
            || self.rules.contains(&row.rule)
            || users.any(|it| self.users.contains(it))
    }

    pub(super) fn keeps_attention(&self, row: &Attention) -> bool {
        let keeps_row = match row.row {
            // The refusals of a user do not concern each of its clients.
            _ if !row.refusals.is_empty() => row.refusals.iter().any(|&at| self.keeps_refusal(at)),
            Some(RowIndex::ByUser(at)) => self
                .full
                .by_user
                .get(at)
                .is_some_and(|it| self.keeps_user(it)),
            Some(RowIndex::ByClient(at)) => self
                .full
                .by_client
                .get(at)
                .is_some_and(|it| self.keeps_client(it)),
            Some(RowIndex::Rules(at)) => self
                .full
                .rules
                .get(at)
                .is_some_and(|it| self.keeps_rule(it)),
            None => row.problems.iter().any(|&at| self.keeps_problem(at)),
        };
        keeps_row || self.finds(&row.name)
    }

    /// For the bare name of a user or of a client.
    pub(super) fn keeps_name(&self, name: &str) -> bool {
        self.finds(name)
            || self.users.contains(name)
            || self.clients.iter().any(|it| it.name == name)
    }

    /// The users and the clients of a slot. Their rows may be gone.
    pub(super) fn busy<'b>(&self, lists: &'b BusyLists) -> [Vec<&'b BusyReport>; 2] {
        let is_kept = |it: &&BusyReport| {
            self.finds_any(it.vhost.iter().chain([&it.name])) || self.finds_peer(it.peer)
        };
        let clients = Vec::from_iter(lists.clients.iter().filter(is_kept));
        let has_client = |name| clients.iter().any(|it| it.user.as_ref() == Some(name));
        let users = lists
            .users
            .iter()
            .filter(|it| self.keeps_name(&it.name) || has_client(&it.name));
        [users.collect(), clients]
    }

    fn related_users(&self) -> HashSet<&'a str> {
        let addresses = self
            .full
            .by_address
            .iter()
            .filter(|it| self.finds(&it.address));
        let of_clients = self.clients.iter().copied().map(user_of);
        addresses
            .flat_map(|it| &it.users)
            .map(String::as_str)
            .chain(of_clients)
            .collect()
    }

    fn users_of_matches_only(&self) -> HashSet<&'a str> {
        let mut users = HashSet::from_iter(self.clients.iter().copied().map(user_of));
        for other in self.full.by_client.iter().filter(|it| !self.names(it)) {
            users.remove(user_of(other));
        }
        users
    }

    fn related_rules(&self) -> HashSet<&'a String> {
        let full = self.full;
        let rows = full
            .by_user
            .iter()
            .filter(|it| self.names(it))
            .chain(self.clients.iter().copied());
        let addresses = full.by_address.iter().filter(|it| {
            self.finds(&it.address) || it.users.first().is_some_and(|it| self.finds(it))
        });
        let refused = full
            .oversized
            .iter()
            .map(|it| &it.message)
            .filter(|it| self.keeps_message(it));
        rows.flat_map(|it| [&it.sent.traffic.rule, &it.received.traffic.rule])
            .chain(addresses.map(|it| &it.rule))
            .chain(refused.map(|it| &it.rule))
            .collect()
    }

    fn names(&self, row: &GroupReport) -> bool {
        self.finds_any([&row.name].into_iter().chain(&row.vhosts))
            || self.finds_peer(row.from.parse().ok())
    }

    fn finds_peer(&self, peer: Option<IpAddr>) -> bool {
        peer.is_some_and(|it| self.finds(&it.to_string()))
    }

    fn finds_any<'b>(&self, mut texts: impl Iterator<Item = &'b String>) -> bool {
        texts.any(|it| self.finds(it))
    }

    fn finds(&self, text: &str) -> bool {
        self.is_empty() || folded(text).contains(&self.folded)
    }
}

fn user_of(client: &GroupReport) -> &str {
    client.user.as_deref().unwrap_or(NO_USER)
}

/// Unlike small letters, capitals do not depend on their place in a word.
fn folded(text: &str) -> String {
    text.to_uppercase()
}
