//! Finds the rules that apply to a client.
//!
//! A scope is a set of selectors without an address. A client is in the scope if all of them match.
//! Rules with the same selectors share a scope, and every client is in the scope without selectors. The
//! scopes of a client are searched once per connection. The limits of each scope are in `table`.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use super::pattern::{Pattern, PatternMap, UserMap, VhostPattern, matches_user};
use super::precedence::Fit;
use super::rule::{Group, GroupName, Rule, Selector};
use super::scope_index::ScopeIndex;
use super::subject::Both;
use super::{AddressSyntax, Identity, PolicySpec};

/// The scopes of all rules, and the labels for clients in metrics.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    /// All scopes, by id.
    scopes: Vec<ClientScope>,
    /// The scopes by one of their selectors.
    index: ScopeIndex,
    /// Whether the vhost of an MQTT client is the server name of TLS.
    pub(super) has_server_names: bool,
    /// The users of all groups.
    members: UserMap<Member>,
    /// The names of the groups, in the order of their declaration.
    groups: Vec<GroupName>,
    /// The virtual hosts in rules and groups, each with its index in `vhost_texts`.
    vhosts: PatternMap<VhostPattern, (Fit, Reverse<usize>)>,
    /// The virtual hosts as configured, in the order of their first use.
    vhost_texts: Vec<String>,
}

/// A distinct set of selectors.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ClientScope {
    /// The selectors, except for address and group.
    selectors: Arc<[Selector]>,
    /// The required group membership, if the rule has a group selector.
    member: Option<Member>,
}

/// The number of a scope.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ScopeId(u32);

/// Membership in a group through one kind of entry in its list of users. The greatest value is the most
/// specific.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Member {
    /// How specific the virtual host of the group is.
    vhost: Fit,
    /// How specific the entry is.
    user: Fit,
    /// The index of the group in the list of groups.
    group: Reverse<usize>,
}

/// A rule for the clients of one scope.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ScopedRule<'a> {
    pub(crate) rule: &'a Rule,
    /// The number of rules before this one on the command line.
    pub(crate) given: usize,
    pub(crate) scope: ScopeId,
    /// How specific the matching entry in the group's list of users is.
    pub(crate) member: Fit,
}

/// The virtual host and the group under which a client is counted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Labels {
    vhost: Option<u32>,
    group: Option<u32>,
}

impl Clients {
    /// Sorts the configured rules into scopes. A rule for a group has one scope for each kind of entry
    /// in the group's list of users, because their precedence differs.
    pub(crate) fn new(spec: &PolicySpec) -> (Self, Both<Vec<ScopedRule<'_>>>) {
        let mut clients = Self::default();
        clients.add_vhosts(spec);
        let members = clients.add_groups(&spec.groups);
        let (mut ids, mut filed) = (HashMap::new(), HashMap::new());
        let rules = Both::new(|direction| {
            let mut all = Vec::new();
            for (given, rule) in spec.of(direction).0.iter().enumerate() {
                for scope in ClientScope::all(rule, &members) {
                    let member = scope.member.map_or(Fit::NAME, |member| member.user);
                    let id = *ids
                        .entry(scope)
                        .or_insert_with_key(|scope| clients.add_scope(scope, rule, &mut filed));
                    all.push(ScopedRule {
                        rule,
                        given,
                        scope: id,
                        member,
                    });
                }
            }
            all
        });
        (clients, rules)
    }

    /// Finds the vhost and the groups of a client.
    pub(crate) fn know<'a>(&'a self, who: &Identity<'a>, syntax: AddressSyntax) -> KnownClient<'a> {
        let mut client = KnownClient {
            clients: self,
            who: *who,
            is_vhost_implied: false,
            members: Vec::new(),
        };
        // RabbitMQ puts an MQTT client into its default vhost, unless the user name has another one.
        if syntax == AddressSyntax::Topic
            && who
                .user
                .and_then(|user| user.rsplit_once(':'))
                .is_none_or(|(vhost, _)| vhost == DEFAULT_VHOST)
            && (who.vhost.is_none() || self.has_server_names && client.labels().vhost.is_none())
        {
            client.who.vhost = Some(DEFAULT_VHOST);
            client.is_vhost_implied = true;
        }
        if let Some(user) = who.user {
            self.members.find(user, |member| {
                if client
                    .group(&member)
                    .and_then(GroupName::vhost)
                    .is_none_or(|it| client.is_in(it))
                {
                    client.members.push(member);
                }
            });
        }
        client.members.sort_unstable();
        client
    }

    /// The most scopes and patterns that a search looks at.
    pub(crate) fn cost(&self) -> usize {
        self.index.cost() + self.members.cost()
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

    fn add_vhosts(&mut self, spec: &PolicySpec) {
        let rules = spec.send_rules.iter().chain(&spec.receive_rules);
        let of_rules = rules
            .flat_map(Rule::selectors)
            .filter_map(|selector| match selector {
                Selector::Vhost(pattern) => Some(pattern),
                _ => None,
            });
        let of_groups = spec.groups.iter().filter_map(|group| group.name.vhost());
        let mut seen = HashSet::new();
        for pattern in of_rules.chain(of_groups).filter(|&it| seen.insert(it)) {
            let place = (
                Fit::of_vhost(Some(pattern)),
                Reverse(self.vhost_texts.len()),
            );
            self.vhosts.insert(pattern.clone(), place);
            self.vhost_texts.push(pattern.text().to_owned());
        }
    }

    /// Adds the groups, and returns the kinds of membership in each group.
    fn add_groups<'a>(&mut self, groups: &'a [Group]) -> Memberships<'a> {
        let mut kinds = Memberships::new();
        for Group { name, users } in groups {
            let (at, kinds) = kinds.entry(name).or_insert_with(|| {
                self.groups.push(name.clone());
                (self.groups.len() - 1, BTreeSet::new())
            });
            for user in users {
                let member = Member {
                    vhost: Fit::of_vhost(name.vhost()),
                    user: Fit::of(user.wildcard()),
                    group: Reverse(*at),
                };
                self.members.insert(user.clone(), member);
                kinds.insert(member);
            }
        }
        kinds
    }

    /// Files a scope under its selector with the fewest scopes so far, which `filed` counts.
    fn add_scope<'a>(
        &mut self,
        scope: &ClientScope,
        rule: &'a Rule,
        filed: &mut HashMap<&'a Selector, usize>,
    ) -> ScopeId {
        let id = ScopeId(self.scopes.len() as u32);
        let selectors = rule
            .selectors()
            .iter()
            .filter(|it| !matches!(it, Selector::Address(_)));
        let rarest = selectors.min_by_key(|it| filed.get(it).copied());
        if let Some(selector) = rarest {
            *filed.entry(selector).or_default() += 1;
        }
        self.index.insert(rarest.cloned(), id);
        self.scopes.push(scope.clone());
        id
    }
}

/// The kinds of membership in each group, and the index of the group in the list of groups.
type Memberships<'a> = HashMap<&'a GroupName, (usize, BTreeSet<Member>)>;

impl ClientScope {
    /// The scopes of a rule. There are none if the group of the rule is not declared.
    fn all(rule: &Rule, members: &Memberships<'_>) -> Vec<Self> {
        let mut selectors = rule.selectors().to_vec();
        selectors.retain(|it| !matches!(it, Selector::Address(_) | Selector::Group(_)));
        let scope = |member| Self {
            selectors: selectors.as_slice().into(),
            member,
        };
        let Some(group) = rule.group() else {
            return vec![scope(None)];
        };
        let kinds = members.get(group).into_iter().flat_map(|(_, kinds)| kinds);
        kinds.map(|&member| scope(Some(member))).collect()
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
    pub(crate) fn scopes(&self) -> Vec<ScopeId> {
        let groups = self.members.iter().filter_map(|it| self.group(it));
        let mut ids = self.clients.index.find(&self.who, groups);
        ids.retain(|id| {
            self.clients.scopes.get(id.0 as usize).is_some_and(|scope| {
                scope
                    .member
                    .is_none_or(|it| self.members.binary_search(&it).is_ok())
                    && scope.selectors.iter().all(|it| self.matches(it))
            })
        });
        ids
    }

    pub(crate) fn labels(&self) -> Labels {
        let mut best = None;
        if let Some(vhost) = self.who.vhost {
            self.clients
                .vhosts
                .find(vhost.as_bytes(), |place| best = best.max(Some(place)));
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
const DEFAULT_VHOST: &str = "/";

/// Whether a selector matches a name of the client. A name that the client has not sent matches no
/// pattern.
fn is_match(pattern: &impl Pattern, name: Option<&str>) -> bool {
    name.is_some_and(|name| pattern.matches(name.as_bytes()))
}
