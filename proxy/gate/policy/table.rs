//! All rules for one direction and one interpretation of addresses, in order of precedence.
//!
//! The [`Position`] of a rule is its index in this order. Of the matching rules, the one with the
//! lowest position applies. The rules are grouped by scope, so a verdict searches only the rules for
//! its client.

use std::collections::{HashMap, HashSet};

use super::clients::{ScopeId, ScopedRule};
use super::pattern::AddressMap;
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
#[derive(Debug, Default)]
struct AddressRules {
    /// The rules in order of precedence, each with the largest size that it allows.
    ceilings: Vec<(Position, u64)>,
    /// Their patterns.
    patterns: AddressMap<Position>,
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
        // A rule has one position for each reading of its address.
        let mut rules = Vec::from_iter(rules.iter().flat_map(|it| {
            let address = it.rule.address();
            let readings = address
                .into_iter()
                .flat_map(|it| it.readings(syntax))
                .map(Some);
            readings
                .chain(address.is_none().then_some(None))
                .map(move |reading| (it, reading))
        }));
        rules.sort_by_cached_key(|(it, reading)| {
            Precedence::of(
                it.rule,
                it.given,
                Some(it.member),
                reading.as_ref().map(|&(_, fit)| fit),
            )
        });
        let mut table = Self {
            limits: rules
                .iter()
                .map(|(it, _)| it.rule.limit().clone())
                .collect(),
            given: rules.iter().map(|(it, _)| it.given).collect(),
            default: default.clone(),
            everywhere: HashMap::new(),
            addresses: HashMap::new(),
        };
        let mut seen = HashSet::new();
        for (&(&ScopedRule { rule, scope, .. }, ref reading), position) in
            rules.iter().zip((0..).map(Position))
        {
            let Some((address, _)) = reading else {
                table.everywhere.entry(scope).or_insert(position);
                continue;
            };
            // If two rules of a scope have the same address, the second one never applies.
            if seen.insert((scope, address.text())) {
                let rules = table.addresses.entry(scope).or_default();
                rules.ceilings.push((position, rule.limit().ceiling()));
                rules.patterns.insert(address, syntax, position);
            }
        }
        table
    }

    /// The limits that can apply to a client in these scopes.
    pub(crate) fn reach(&self, scopes: &[ScopeId]) -> Reach {
        let everywhere = self.first_everywhere(scopes);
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

    /// The rule that applies to a message with these addresses.
    pub(crate) fn decide(
        &self,
        reach: &Reach,
        addresses: &[&[u8]],
        syntax: AddressSyntax,
    ) -> Position {
        let found = addresses
            .iter()
            .map(|it| self.first_by_address(&reach.scopes, it, syntax));
        found.fold(reach.everywhere, Position::min)
    }

    /// The same for a single message of a client in these scopes.
    pub(crate) fn first(
        &self,
        scopes: &[ScopeId],
        address: &[u8],
        syntax: AddressSyntax,
    ) -> Position {
        self.first_everywhere(scopes)
            .min(self.first_by_address(scopes, address, syntax))
    }

    fn first_everywhere(&self, scopes: &[ScopeId]) -> Position {
        let first = scopes.iter().filter_map(|id| self.everywhere.get(id)).min();
        first.copied().unwrap_or(Position::DEFAULT)
    }

    fn first_by_address(
        &self,
        scopes: &[ScopeId],
        address: &[u8],
        syntax: AddressSyntax,
    ) -> Position {
        let mut first = Position::DEFAULT;
        for rules in scopes.iter().filter_map(|id| self.addresses.get(id)) {
            rules
                .patterns
                .find(address, syntax, |position| first = first.min(position));
        }
        first
    }

    /// The most patterns that a search in one scope looks at.
    pub(crate) fn cost(&self) -> usize {
        self.addresses
            .values()
            .map(|it| it.patterns.cost())
            .max()
            .unwrap_or(0)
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
