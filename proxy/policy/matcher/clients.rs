//! Finds the vhost and the groups of a client, and compares it with single selectors.
//!
//! Both can differ from what the client has sent: its groups follow from `--group`, and RabbitMQ puts an MQTT
//! client into the vhost `/`. `scopes` then finds the rules for the client.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};

use crate::pattern::masked::{is_partial, may_match_hidden};
use crate::pattern::{Fit, Glob, Pattern, PatternMap, UserMap, VhostPattern, matches_user};
use crate::rules::rule::{AnyRule, Group, GroupName, Selector};
use crate::rules::subject::split_user;
use crate::{AddressSyntax, Identity};

/// The groups, and the vhosts that some rules name. Both are also the labels for clients in metrics.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    /// The groups as they were declared.
    declared: Vec<Group>,
    /// For each group, the indices of its declarations.
    declarations: HashMap<GroupName, Vec<usize>>,
    /// The users of all groups.
    members: UserMap<Member>,
    /// The kinds of membership in each group.
    memberships: HashMap<GroupName, BTreeSet<Member>>,
    /// The names of the groups, in the order of their first declaration.
    groups: Vec<GroupName>,
    /// The virtual hosts in rules and groups, each with its index in `vhost_texts`.
    vhosts: PatternMap<VhostPattern, (Fit, Reverse<usize>)>,
    /// The virtual hosts as configured, in the order of their first use.
    vhost_texts: Vec<String>,
    /// The users in rules and groups, each with a number of its own. Empty unless a virtual host is named.
    users: UserMap<usize>,
}

/// Membership in a group through one kind of entry in its list of users. The greatest value is the most
/// specific.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Member {
    /// How specific the virtual host of the group is.
    vhost: Fit,
    /// How specific the entry is.
    user: Fit,
    /// The index of the group in the list of groups.
    group: Reverse<usize>,
}

impl Member {
    /// How specific the entry is.
    pub(super) fn fit(self) -> Fit {
        self.user
    }
}

/// The virtual host and the group under which a client is counted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Labels {
    vhost: Option<u32>,
    group: Option<u32>,
}

/// One way in which a broker may read the names of a client.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reading<'a> {
    who: Identity<'a>,
    /// Whether the client is in the vhost `/`, unless a rule or a group names the vhost in `who`.
    may_imply_vhost: bool,
    /// Whether the start of its user name is its vhost, if a rule or a group names that.
    may_split_user: bool,
}

impl<'a> Reading<'a> {
    /// Names to which nothing is added.
    pub(crate) fn complete(who: Identity<'a>) -> Self {
        Self {
            who,
            may_imply_vhost: false,
            may_split_user: false,
        }
    }

    /// The names that a client has sent. RabbitMQ puts an MQTT client into its default vhost, unless the user
    /// name has another one. `is_ignored` tells whether the client's vhost is a mere server name of TLS.
    pub(crate) fn sent(
        who: Identity<'a>,
        syntax: AddressSyntax,
        is_ignored: impl Fn(&str) -> bool,
    ) -> Self {
        let in_user = who.user.and_then(|user| user.rsplit_once(':'));
        let may_imply_vhost = syntax == AddressSyntax::Topic
            && in_user.is_none_or(|(vhost, _)| vhost == DEFAULT_VHOST)
            && who.vhost.is_none_or(is_ignored);
        Self {
            who,
            may_imply_vhost,
            may_split_user: false,
        }
    }

    /// Lets an MQTT user name such as `iot:dev` name a vhost, as it does in RabbitMQ.
    pub(crate) fn splitting(self, may_split_user: bool) -> Self {
        Self {
            may_split_user,
            ..self
        }
    }
}

impl Clients {
    pub(crate) fn new<'a, R: AnyRule + 'a>(
        rules: impl IntoIterator<Item = &'a R>,
        groups: &'a [Group],
    ) -> Self {
        let selectors = Vec::from_iter(rules.into_iter().flat_map(R::selectors));
        let of_rules = selectors.iter().filter_map(|selector| match selector {
            Selector::Vhost(pattern) => Some(pattern),
            _ => None,
        });
        let of_groups = groups.iter().filter_map(|group| group.name.vhost());
        let mut clients = Self::default();
        clients.add_vhosts(of_rules.chain(of_groups));
        clients.add_groups(groups);
        if !clients.vhost_texts.is_empty() {
            let of_rules = selectors.iter().filter_map(|selector| match selector {
                Selector::User(pattern) => Some(pattern),
                _ => None,
            });
            let users = of_rules.chain(groups.iter().flat_map(|group| &group.users));
            for (number, user) in HashSet::<_>::from_iter(users).into_iter().enumerate() {
                clients.users.insert(user.clone(), number);
            }
        }
        clients
    }

    /// Finds the vhost and the groups of a client.
    pub(crate) fn know<'a>(&'a self, reading: Reading<'a>) -> KnownClient<'a> {
        let split = reading.may_split_user.then(|| self.split(&reading.who));
        let mut who = split.flatten().unwrap_or(reading.who);
        let is_vhost_implied =
            reading.may_imply_vhost && !who.vhost.is_some_and(|it| self.names_vhost(it));
        if is_vhost_implied {
            who.vhost = Some(DEFAULT_VHOST);
        }
        let mut client = KnownClient {
            clients: self,
            who,
            is_vhost_implied,
            members: Vec::new(),
        };
        if let Some(user) = who.user {
            self.members.find(user, |member| {
                let vhost = client.group(&member).and_then(GroupName::vhost);
                if vhost.is_none_or(|it| client.is_in(it)) {
                    client.members.push(member);
                }
            });
        }
        client.members.sort_unstable();
        client
    }

    /// The names with the vhost from the user name, if that vhost is named. None if another reading is named too: the
    /// server name, or the user name with its colon. The lower limit of both readings then applies.
    fn split<'a>(&self, who: &Identity<'a>) -> Option<Identity<'a>> {
        let split = split_user(who, AddressSyntax::Topic)?;
        let matching = |who: &Identity<'_>| {
            let mut found = BTreeSet::new();
            let user = who.user.unwrap_or_default();
            self.users.find(user, |number| _ = found.insert(number));
            found
        };
        let is_named = |who: &Identity<'_>| who.vhost.is_some_and(|it| self.names_vhost(it));
        (is_named(&split) && !is_named(who) && matching(who).is_subset(&matching(&split)))
            .then_some(split)
    }

    /// Whether a rule or a group matches this vhost.
    pub(crate) fn names_vhost(&self, vhost: &str) -> bool {
        let mut is_named = false;
        self.vhosts.find(vhost.as_bytes(), |_| is_named = true);
        is_named
    }

    /// The groups as they were declared.
    pub(crate) fn declared(&self) -> &[Group] {
        &self.declared
    }

    /// The patterns of a group's members.
    pub(crate) fn users_of<'a>(&'a self, name: &'a GroupName) -> impl Iterator<Item = &'a Glob> {
        let indices = self.declarations.get(name).into_iter().flatten();
        let groups = indices.filter_map(|&index| self.declared.get(index));
        groups.flat_map(|group| &group.users)
    }

    /// Whether a selector has a user or a client id that [`is_partial`].
    pub(crate) fn has_partial_name(&self, selector: &Selector) -> bool {
        match selector {
            Selector::Client(pattern) | Selector::User(pattern) => is_partial(pattern),
            Selector::Group(name) => self.users_of(name).any(is_partial),
            Selector::Peer(_) | Selector::Vhost(_) | Selector::Address(_) => false,
        }
    }

    /// The kinds of membership in a group; none if it is not declared.
    pub(super) fn memberships(&self, group: &GroupName) -> impl Iterator<Item = Member> {
        self.memberships.get(group).into_iter().flatten().copied()
    }

    /// The most patterns that a search looks at.
    pub(super) fn cost(&self) -> usize {
        self.members.cost()
    }

    /// The text of the virtual host label, if there is one.
    pub(crate) fn vhost_text(&self, labels: Labels) -> Option<&str> {
        self.vhost_texts
            .get(labels.vhost? as usize)
            .map(String::as_str)
    }

    /// The text of the group label, if there is one.
    pub(crate) fn group_text(&self, labels: Labels) -> Option<&str> {
        self.groups
            .get(labels.group? as usize)
            .map(GroupName::as_str)
    }

    /// All virtual hosts that can be labels.
    pub(crate) fn vhost_texts(&self) -> impl Iterator<Item = &str> {
        self.vhost_texts.iter().map(String::as_str)
    }

    /// All groups that can be labels.
    pub(crate) fn group_texts(&self) -> impl Iterator<Item = &str> {
        self.groups.iter().map(GroupName::as_str)
    }

    fn add_vhosts<'a>(&mut self, patterns: impl Iterator<Item = &'a VhostPattern>) {
        let mut seen = HashSet::new();
        for pattern in patterns.filter(|&it| seen.insert(it)) {
            let priority = (
                Fit::of_vhost(Some(pattern)),
                Reverse(self.vhost_texts.len()),
            );
            self.vhosts.insert(pattern.clone(), priority);
            self.vhost_texts.push(pattern.text().to_owned());
        }
    }

    fn add_groups(&mut self, groups: &[Group]) {
        self.declared = groups.to_vec();
        let mut indices = HashMap::new();
        for (index, Group { name, users }) in groups.iter().enumerate() {
            self.declarations
                .entry(name.clone())
                .or_default()
                .push(index);
            let at = *indices.entry(name).or_insert_with(|| {
                self.groups.push(name.clone());
                self.groups.len() - 1
            });
            let memberships = self.memberships.entry(name.clone()).or_default();
            for user in users {
                let member = Member {
                    vhost: Fit::of_vhost(name.vhost()),
                    user: Fit::of(user.wildcard()),
                    group: Reverse(at),
                };
                self.members.insert(user.clone(), member);
                memberships.insert(member);
            }
        }
    }
}

/// A client with its vhost and its groups.
pub(crate) struct KnownClient<'a> {
    clients: &'a Clients,
    who: Identity<'a>,
    /// Whether the client has not named its vhost. Then no wildcard matches the vhost.
    is_vhost_implied: bool,
    /// Its memberships, the most specific one last.
    members: Vec<Member>,
}

impl KnownClient<'_> {
    /// Its names, with the vhost that rules see.
    pub(crate) fn names(&self) -> &Identity<'_> {
        &self.who
    }

    pub(crate) fn groups(&self) -> impl Iterator<Item = &GroupName> {
        self.members.iter().filter_map(|it| self.group(it))
    }

    pub(super) fn is_member(&self, member: Member) -> bool {
        self.members.binary_search(&member).is_ok()
    }

    pub(crate) fn labels(&self) -> Labels {
        let mut best = None;
        if let Some(vhost) = self.who.vhost {
            self.clients
                .vhosts
                .find(vhost.as_bytes(), |priority| best = best.max(Some(priority)));
        }
        let best = best.filter(|&(fit, _)| fit == Fit::NAME || !self.is_vhost_implied);
        Labels {
            vhost: best.map(|(_, Reverse(at))| at as u32),
            group: self.members.last().map(|member| member.group.0 as u32),
        }
    }

    /// Whether a selector matches. Any address does.
    pub(crate) fn matches(&self, selector: &Selector) -> bool {
        match selector {
            Selector::Peer(network) => self
                .who
                .peer
                .is_some_and(|it| network.contains(&it.to_canonical())),
            Selector::Client(glob) => is_match(glob, self.who.client),
            Selector::User(glob) => self.who.user.is_some_and(|user| matches_user(glob, user)),
            Selector::Group(name) => self.fit_in(name).is_some(),
            Selector::Vhost(pattern) => self.is_in(pattern),
            Selector::Address(_) => true,
        }
    }

    /// Whether a selector that does not match may match the hidden part of a masked name.
    pub(crate) fn may_match_hidden(&self, selector: &Selector) -> bool {
        let Identity { user, client, .. } = self.who;
        match selector {
            Selector::Client(glob) => may_match_hidden(glob, client),
            Selector::User(glob) => may_match_hidden(glob, user),
            Selector::Group(name) if user.is_some_and(crate::is_masked) => {
                let mut members = self.clients.users_of(name);
                members.any(|it| may_match_hidden(it, user))
            }
            Selector::Group(_) | Selector::Peer(_) | Selector::Vhost(_) | Selector::Address(_) => {
                false
            }
        }
    }

    /// How specific its entry in a group is; `None` if it is not a member.
    pub(crate) fn fit_in(&self, group: &GroupName) -> Option<Fit> {
        self.members
            .iter()
            .rfind(|it| self.group(it) == Some(group))
            .map(|it| it.user)
    }

    fn is_in(&self, vhost: &VhostPattern) -> bool {
        is_match(vhost, self.who.vhost) && (!self.is_vhost_implied || vhost.wildcard().is_none())
    }

    fn group(&self, member: &Member) -> Option<&GroupName> {
        self.clients.groups.get(member.group.0)
    }
}

/// RabbitMQ's default vhost.
pub(crate) const DEFAULT_VHOST: &str = "/";

/// Whether a selector matches a name of the client. A name that the client has not sent matches no
/// pattern.
fn is_match(pattern: &impl Pattern, name: Option<&str>) -> bool {
    name.is_some_and(|name| pattern.matches(name.as_bytes()))
}
