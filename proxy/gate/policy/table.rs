//! All rules for one direction and one interpretation of addresses, in order of precedence.
//!
//! The [`Position`] of a rule is its index in this order. Of the matching rules, the one with the
//! lowest position applies. The rules are grouped by scope, so a verdict searches only the rules for
//! its client.

use std::collections::{HashMap, HashSet};

use super::clients::{ScopeId, ScopedRule};
use super::pattern::{AddressPattern, Glob, MQTT_EXCHANGE, PatternMap, TopicFilter, VhostPattern};
use super::precedence::Precedence;
use super::{AddressSyntax, Limit};

/// The rules of one direction.
#[derive(Debug)]
pub(crate) struct RuleTable {
    /// The limits of the rules, by position.
    limits: Vec<Limit>,
    /// The index of each rule in the configured order, by position.
    given: Vec<usize>,
    /// The limit if no rule matches.
    default: Limit,
    /// For each scope, its first rule that applies to every address.
    everywhere: HashMap<ScopeId, Position>,
    /// For each scope, its rules with an address.
    addresses: HashMap<ScopeId, AddressRules>,
}

/// The index of a rule in the order of precedence. The matching rule with the lowest position applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position(u32);

impl Position {
    /// The position of the default limit, after all rules.
    pub(crate) const DEFAULT: Self = Self(u32::MAX);
}

/// The rules of one scope that have an address.
///
/// RabbitMQ can deliver a message for an AMQP address to subscribers of an MQTT topic, and the reverse.
/// So for each kind of address, the rules for the other kind are searched as well.
#[derive(Debug, Default)]
struct AddressRules {
    /// The rules in order of precedence, each with the largest size that it allows.
    ceilings: Vec<(Position, u64)>,
    /// The patterns for names, and for topics in the form of names.
    globs: PatternMap<Glob, Position>,
    /// The patterns for routing keys of the MQTT exchange.
    keys: PatternMap<VhostPattern, Position>,
    /// The patterns for topics.
    filters: PatternMap<TopicFilter, Position>,
}

/// The limits that can apply to one client in one direction.
#[derive(Debug)]
pub(crate) struct Reach {
    /// The smallest of these limits. A message of this size is always allowed.
    pub(crate) floor: u64,
    /// The rule with the largest of these limits.
    pub(crate) largest: Position,
    /// The rule that applies if no rule with an address matches.
    everywhere: Position,
    /// The scopes of the client that have a rule with an address and with a higher precedence than
    /// `everywhere`.
    pub(crate) scopes: Box<[ScopeId]>,
}

impl RuleTable {
    /// Sorts the rules.
    pub(crate) fn new(rules: &[ScopedRule<'_>], default: &Limit, syntax: AddressSyntax) -> Self {
        let mut rules = rules.to_vec();
        rules.sort_by_cached_key(|it| Precedence::of(it.rule, it.given, it.member, syntax));
        let mut table = Self {
            limits: rules.iter().map(|it| it.rule.limit().clone()).collect(),
            given: rules.iter().map(|it| it.given).collect(),
            default: default.clone(),
            everywhere: HashMap::new(),
            addresses: HashMap::new(),
        };
        let is_topic = syntax == AddressSyntax::Topic;
        let mut seen = HashSet::new();
        for (&ScopedRule { rule, scope, .. }, position) in rules.iter().zip((0..).map(Position)) {
            let Some(address) = rule.address() else {
                table.everywhere.entry(scope).or_insert(position);
                continue;
            };
            // If two rules of a scope have the same address, the second one never applies.
            if (!is_topic || address.is_for_topics()) && seen.insert((scope, address.text())) {
                let rules = table.addresses.entry(scope).or_default();
                rules.ceilings.push((position, rule.limit().ceiling()));
                rules.add(address, position, syntax);
            }
        }
        table
    }

    /// The limits that can apply to a client in these scopes.
    pub(crate) fn reach(&self, scopes: &[ScopeId]) -> Reach {
        let everywhere = scopes.iter().filter_map(|id| self.everywhere.get(id)).min();
        let everywhere = everywhere.copied().unwrap_or(Position::DEFAULT);
        let default = self.limit(everywhere).ceiling();
        let (mut floor, mut largest) = (default, (default, everywhere));
        let has_earlier = |id: &&ScopeId| {
            let rules = self.addresses.get(id).map_or(&[][..], |it| &it.ceilings);
            let earlier = rules.partition_point(|&(position, _)| position < everywhere);
            for &(position, ceiling) in rules.iter().take(earlier) {
                floor = floor.min(ceiling);
                if ceiling > largest.0 {
                    largest = (ceiling, position);
                }
            }
            earlier > 0
        };
        let scopes = scopes.iter().filter(has_earlier).copied().collect();
        Reach {
            floor,
            largest: largest.1,
            everywhere,
            scopes,
        }
    }

    /// The rule that applies to an address.
    pub(crate) fn decide(&self, reach: &Reach, address: &[u8]) -> Position {
        let mut first = reach.everywhere;
        let mut found = |position| first = first.min(position);
        for rules in reach.scopes.iter().filter_map(|id| self.addresses.get(id)) {
            rules.globs.find(address, &mut found);
            rules.filters.find(address, &mut found);
            if let Some(key) = address.strip_prefix(MQTT_EXCHANGE) {
                rules.keys.find(key, &mut found);
            }
        }
        first
    }

    /// The limit at a position.
    pub(crate) fn limit(&self, position: Position) -> &Limit {
        self.limits
            .get(position.0 as usize)
            .unwrap_or(&self.default)
    }

    /// The index in the configured order of the rule at a position; `usize::MAX` for the default.
    pub(crate) fn given(&self, position: Position) -> usize {
        *self.given.get(position.0 as usize).unwrap_or(&usize::MAX)
    }

    /// Whether there is no limit at all.
    pub(crate) fn is_unlimited(&self) -> bool {
        let mut limits = self.limits.iter().chain([&self.default]);
        limits.all(|limit| limit.size.0 == 0)
    }
}

impl AddressRules {
    /// Adds the patterns of a rule.
    fn add(&mut self, address: &AddressPattern, position: Position, syntax: AddressSyntax) {
        if syntax == AddressSyntax::Topic {
            for filter in address.filters() {
                self.filters.insert(filter, position);
            }
            if let Some(glob) = address.topic_glob() {
                self.globs.insert(glob, position);
            }
            return;
        }
        for glob in address.globs() {
            self.globs.insert(glob, position);
        }
        if let Some(key) = address.keys() {
            self.keys.insert(key, position);
        }
    }
}
