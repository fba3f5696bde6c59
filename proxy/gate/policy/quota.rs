//! Rules for rates and numbers of connections (`--rate`, `--connections`).
//!
//! This module finds a client's rules and says with whom the client shares them. Counting needs a clock and
//! shared state, and is left to the relay.

use std::sync::Arc;
use std::time::Duration;

use super::{AddressSyntax, Direction, Group, Identity, Limit, Policy, PolicySpec, Rule, Selector};

/// What a quota counts. One rule of each kind can apply to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum QuotaKind {
    /// Messages from clients.
    Messages,
    /// Their bytes.
    Bytes,
    /// Connected clients.
    Connections,
}

impl QuotaKind {
    /// All kinds.
    pub const ALL: [Self; 3] = [Self::Messages, Self::Bytes, Self::Connections];

    /// The name for people.
    pub fn name(self) -> &'static str {
        match self {
            Self::Messages => "message rate",
            Self::Bytes => "byte rate",
            Self::Connections => "connections",
        }
    }
}

/// One rule.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Quota {
    /// What it counts.
    pub kind: QuotaKind,
    /// The clients to which it applies.
    pub selectors: Vec<Selector>,
    /// The most in one period, or at once for connections; 0 is no limit.
    pub amount: u64,
    /// The period of a rate.
    pub period: Duration,
    /// The flag and its value, as the user typed them.
    pub rule: Arc<str>,
}

impl Quota {
    /// The values of the selectors for a client. Clients with the same values share the amount.
    pub fn owner(&self, who: &Identity<'_>) -> Vec<Option<String>> {
        let value = |selector: &Selector| match selector {
            Selector::Peer(_) => who.peer.map(|peer| peer.to_canonical().to_string()),
            Selector::Client(_) => who.client.map(str::to_owned),
            Selector::User(_) => who.user.map(str::to_owned),
            Selector::Vhost(_) => who.vhost.map(str::to_owned),
            Selector::Group(_) | Selector::Address(_) => None,
        };
        self.selectors.iter().map(value).collect()
    }
}

/// All rules, ready to be searched.
#[derive(Debug)]
pub struct Quotas {
    all: Vec<Quota>,
    searches: Vec<(QuotaKind, PolicySpec, Arc<Policy>)>,
}

impl Quotas {
    /// None without any rule.
    pub fn new(all: Vec<Quota>, groups: &[Group]) -> Option<Self> {
        let kinds = QuotaKind::ALL
            .into_iter()
            .filter(|kind| all.iter().any(|it| it.kind == *kind));
        let searches = kinds.map(|kind| {
            let spec = Self::spec(&all, kind, groups);
            let policy = Arc::new(Policy::compile(&spec));
            (kind, spec, policy)
        });
        let searches: Vec<_> = searches.collect();
        (!all.is_empty()).then_some(Self { all, searches })
    }

    /// The rules of one kind as size limits, so that they have the same selectors and precedence. The size
    /// of each is its position in `all`, from 1.
    fn spec(all: &[Quota], kind: QuotaKind, groups: &[Group]) -> PolicySpec {
        let numbered = all.iter().zip(1..).filter(|(quota, _)| quota.kind == kind);
        let rules =
            numbered.map(|(it, at)| Rule::with_selectors(at, Arc::clone(&it.rule), &it.selectors));
        PolicySpec::selecting(rules.collect(), groups, "no limit")
    }

    /// The rules of each kind that has any, in the form of size limits.
    pub fn searches(&self) -> &[(QuotaKind, PolicySpec, Arc<Policy>)] {
        &self.searches
    }

    /// Each rule, and whether it has applied to a client.
    pub fn usage(&self) -> impl Iterator<Item = (&Quota, bool)> {
        let rules = self.searches.iter().flat_map(|(.., search)| search.usage());
        rules.filter_map(|it| Some((self.of_limit(it.limit)?, it.has_applied)))
    }

    /// The rule of each kind that applies to a client, in the order of [`QuotaKind::ALL`].
    pub fn of(&self, who: &Identity<'_>, syntax: AddressSyntax) -> impl Iterator<Item = &Quota> {
        self.searches.iter().filter_map(move |(_, _, search)| {
            self.of_limit(search.identify(who, syntax).apply(Direction::ToBroker, b""))
        })
    }

    fn of_limit(&self, limit: &Limit) -> Option<&Quota> {
        self.all.get(limit.size.0.checked_sub(1)? as usize)
    }
}
