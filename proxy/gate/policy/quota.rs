//! Rules for rates and numbers of connections (`--rate`, `--connections`).
//!
//! This module finds a client's rules and says with whom the client shares them. Counting needs a clock and
//! shared state, and is left to the relay.
//!
//! ```text
//! --connections 'vhost:shop,user:*=2'
//!     alice in shop, first connection     owner [alice, shop]  \ share two places
//!     alice in shop, second connection    owner [alice, shop]  /
//!     bob in shop                         owner [bob, shop]      has two places of its own
//! ```

use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::clients::Reading;
use super::deprecated::QuotasAsSizes;
use super::rule::AnyRule;
use super::rule_set::RuleSet;
use super::{Group, Identity, Selector};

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

impl AnyRule for Quota {
    fn selectors(&self) -> &[Selector] {
        &self.selectors
    }

    fn text(&self) -> &str {
        &self.rule
    }
}

/// A rule that applies to a client.
#[derive(Debug)]
pub struct Share<'a> {
    /// The rule.
    pub quota: &'a Quota,
    /// See [`Quota::owner`].
    pub owner: Vec<Option<String>>,
}

/// All rules, ready to be searched.
#[derive(Debug)]
pub struct Quotas {
    /// The kinds that have rules, in the order of [`QuotaKind::ALL`].
    kinds: Vec<OfOneKind>,
    /// Only for `deprecated`.
    pub(super) as_sizes: OnceLock<QuotasAsSizes>,
}

/// The rules that compete for a client.
#[derive(Debug)]
struct OfOneKind {
    kind: QuotaKind,
    rules: RuleSet<Quota>,
    /// Whether each rule has applied to a client, by id.
    has_applied: Vec<AtomicBool>,
}

impl Quotas {
    /// None without any rule.
    pub fn new(mut all: Vec<Quota>, groups: &[Group]) -> Option<Self> {
        let mut kinds = Vec::new();
        for kind in QuotaKind::ALL {
            let rules = Vec::from_iter(all.extract_if(.., |quota| quota.kind == kind));
            if !rules.is_empty() {
                kinds.push(OfOneKind {
                    kind,
                    rules: RuleSet::of(&rules, groups),
                    has_applied: rules.iter().map(|_| AtomicBool::default()).collect(),
                });
            }
        }
        (!kinds.is_empty()).then(|| Self {
            kinds,
            as_sizes: OnceLock::new(),
        })
    }

    /// Each rule, and whether it has applied to a client.
    pub fn usage(&self) -> impl Iterator<Item = (&Quota, bool)> {
        self.marks()
            .map(|(quota, has_applied)| (quota, has_applied.load(Relaxed)))
    }

    /// The rules of each kind that has any.
    pub(super) fn kinds(&self) -> impl Iterator<Item = (QuotaKind, &RuleSet<Quota>)> {
        self.kinds.iter().map(|it| (it.kind, &it.rules))
    }

    /// The rule of each kind that applies to a client. Records that these rules have applied.
    pub(super) fn shares(&self, reading: Reading<'_>) -> Vec<Share<'_>> {
        let shares = self.kinds.iter().filter_map(|kind| {
            let id = kind.rules.first_for(reading)?;
            kind.has_applied.get(id.index())?.store(true, Relaxed);
            let quota = kind.rules.value(id);
            // The owner has the vhost that the rule has matched. Otherwise a client in the vhost `/` would get
            // another allowance with each server name that it sends.
            let owner = quota.owner(kind.rules.clients().know(reading).names());
            Some(Share { quota, owner })
        });
        shares.collect()
    }

    /// Continues the usage of the rules that were in force before a reload too.
    pub(super) fn inherit_usage(&self, earlier: &Self) {
        let applied = earlier.usage().filter(|(_, has_applied)| *has_applied);
        let applied: HashSet<&Quota> = applied.map(|(quota, _)| quota).collect();
        for (_, has_applied) in self.marks().filter(|(quota, _)| applied.contains(quota)) {
            has_applied.store(true, Relaxed);
        }
    }

    fn marks(&self) -> impl Iterator<Item = (&Quota, &AtomicBool)> {
        let kinds = self.kinds.iter();
        kinds.flat_map(|kind| kind.rules.values().iter().zip(&kind.has_applied))
    }
}
