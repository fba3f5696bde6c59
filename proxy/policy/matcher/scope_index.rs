//! Finds the scopes that a client may be in without trying each of them.
//!
//! Each scope is filed under one of its selectors. `scopes` checks the others.

use std::collections::{BTreeSet, HashMap};

use ipnet::IpNet;

use super::ids::ScopeId;
use crate::pattern::{Glob, PatternMap, UserMap, VhostPattern};
use crate::{GroupName, Identity, Selector};

/// All scopes, by one selector.
#[derive(Debug, Default)]
pub(super) struct ScopeIndex {
    peers: HashMap<IpNet, Vec<ScopeId>>,
    /// The prefix lengths in `peers`.
    prefixes: BTreeSet<u8>,
    clients: PatternMap<Glob, ScopeId>,
    users: UserMap<ScopeId>,
    groups: HashMap<GroupName, Vec<ScopeId>>,
    vhosts: PatternMap<VhostPattern, ScopeId>,
    /// The scope without selectors.
    everyone: Option<ScopeId>,
}

impl ScopeIndex {
    pub(super) fn insert(&mut self, selector: Option<Selector>, id: ScopeId) {
        match selector {
            Some(Selector::Peer(network)) => {
                self.prefixes.insert(network.prefix_len());
                self.peers.entry(network).or_default().push(id);
            }
            Some(Selector::Client(pattern)) => self.clients.insert(pattern, id),
            Some(Selector::User(pattern)) => self.users.insert(pattern, id),
            Some(Selector::Group(name)) => self.groups.entry(name).or_default().push(id),
            Some(Selector::Vhost(pattern)) => self.vhosts.insert(pattern, id),
            Some(Selector::Address(_)) | None => self.everyone = Some(id),
        }
    }

    /// The candidates for a client in these groups.
    pub(super) fn find<'a>(
        &self,
        who: &Identity<'_>,
        groups: impl Iterator<Item = &'a GroupName>,
    ) -> Vec<ScopeId> {
        let Identity {
            peer,
            vhost,
            user,
            client,
        } = *who;
        let mut ids = Vec::from_iter(self.everyone);
        let in_network = |&prefix| {
            self.peers
                .get(&IpNet::new(peer?.to_canonical(), prefix).ok()?.trunc())
        };
        ids.extend(self.prefixes.iter().filter_map(in_network).flatten());
        ids.extend(groups.filter_map(|name| self.groups.get(name)).flatten());

        if let Some(client) = client {
            self.clients.find(client.as_bytes(), |id| ids.push(id));
        }
        if let Some(user) = user {
            self.users.find(user, |id| ids.push(id));
        }
        if let Some(vhost) = vhost {
            self.vhosts.find(vhost.as_bytes(), |id| ids.push(id));
        }

        ids.sort_unstable();
        ids.dedup();
        ids
    }

    /// See [`PatternMap::cost`].
    pub(super) fn cost(&self) -> usize {
        let Self {
            peers,
            groups,
            clients,
            users,
            vhosts,
            prefixes: _,
            everyone: _,
        } = self;
        let longest = peers.values().chain(groups.values()).map(Vec::len).max();
        longest.unwrap_or(0) + clients.cost() + users.cost() + vhosts.cost()
    }
}
