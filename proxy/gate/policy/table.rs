//! All rules for one direction and one interpretation of addresses, in order of precedence.
//!
//! The [`Position`] of a rule is its index in this order. Of the matching rules, the one with the
//! lowest position applies. The rules are grouped by scope, so a verdict searches only the rules for
//! its client.

use std::collections::HashSet;
use std::sync::Arc;

use super::clients::{ScopeId, ScopedRule};
use super::management::names_management;
use super::pattern::{AddressMap, with_key};
use super::precedence::Precedence;
use super::{AddressSyntax, Limit};

/// The rules of one direction.
#[derive(Debug)]
pub(crate) struct RuleTable {
    /// The limits of the rules in the configured order.
    limits: Arc<[Limit]>,
    /// The index of each rule in the configured order, by position.
    given: Vec<u32>,
    /// The limit if no rule matches.
    default: Limit,
    /// The rules that apply to every address, sorted.
    everywhere: Box<[(ScopeId, Position)]>,
    /// The rules with an address, sorted.
    addresses: Box<[(ScopeId, Position)]>,
    /// Their patterns.
    patterns: AddressMap<ScopeId, Position>,
    /// The rules that name a management address, sorted.
    management: Box<[Position]>,
}

/// The index of a rule in the order of precedence. The matching rule with the lowest position applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position(u32);

impl Position {
    /// The position of the default limit, after all rules.
    pub(crate) const DEFAULT: Self = Self(u32::MAX);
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
    pub(crate) fn new(
        rules: &[ScopedRule<'_>],
        limits: &Arc<[Limit]>,
        default: &Limit,
        syntax: AddressSyntax,
    ) -> Self {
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
        let given = rules.iter().map(|(it, _)| it.given as u32).collect();
        let management = rules.iter().zip((0..).map(Position));
        let management = management
            .filter(|((it, _), _)| it.rule.address().is_some_and(names_management))
            .map(|(_, position)| position)
            .collect();
        let (mut everywhere, mut addresses, mut seen) = (Vec::new(), Vec::new(), HashSet::new());
        let positions = rules.iter().zip((0..).map(Position));
        let patterns = positions.filter_map(|((rule, reading), position)| {
            let Some((address, _)) = reading else {
                everywhere.push((rule.scope, position));
                return None;
            };
            // If two rules of a scope have the same address, the second one never applies.
            seen.insert((rule.scope, address)).then(|| {
                addresses.push((rule.scope, position));
                (rule.scope, address.clone(), position)
            })
        });
        let patterns = AddressMap::new(patterns, syntax);
        everywhere.sort_unstable();
        addresses.sort_unstable();
        Self {
            limits: Arc::clone(limits),
            given,
            default: default.clone(),
            everywhere: everywhere.into(),
            addresses: addresses.into(),
            patterns,
            management,
        }
    }

    /// The limits that can apply to a client in these scopes.
    pub(crate) fn reach(&self, scopes: &[ScopeId]) -> Reach {
        let everywhere = self.first_everywhere(scopes);
        let default = self.limit(everywhere).ceiling();
        let (mut floor, mut largest) = (default, (default, everywhere));
        let has_earlier = |id: &&ScopeId| {
            let rules = with_key(&self.addresses, **id, |it| it.0);
            let earlier = rules.partition_point(|&(_, position)| position < everywhere);
            for &(_, position) in rules.iter().take(earlier) {
                let ceiling = self.limit(position).ceiling();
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
        let rules = scopes
            .iter()
            .filter_map(|&id| with_key(&self.everywhere, id, |it| it.0).first());
        rules.map(|it| it.1).min().unwrap_or(Position::DEFAULT)
    }

    fn first_by_address(
        &self,
        scopes: &[ScopeId],
        address: &[u8],
        syntax: AddressSyntax,
    ) -> Position {
        let mut first = Position::DEFAULT;
        for &scope in scopes {
            self.patterns.find(scope, address, syntax, |position| {
                first = first.min(position)
            });
        }
        first
    }

    /// Whether the rule at a position names a management address.
    pub(crate) fn names_management(&self, position: Position) -> bool {
        self.management.binary_search(&position).is_ok()
    }

    /// The most patterns that a search in one scope looks at.
    pub(crate) fn cost(&self) -> usize {
        self.patterns.cost()
    }

    /// The limit at a position.
    pub(crate) fn limit(&self, position: Position) -> &Limit {
        self.limits
            .get(self.given(position))
            .unwrap_or(&self.default)
    }

    /// The index in the configured order of the rule at a position; `usize::MAX` for the default.
    pub(crate) fn given(&self, position: Position) -> usize {
        self.given
            .get(position.0 as usize)
            .map_or(usize::MAX, |&it| it as usize)
    }

    /// Whether there is no limit at all.
    pub(crate) fn is_unlimited(&self) -> bool {
        let mut limits = self
            .given
            .iter()
            .filter_map(|&it| self.limits.get(it as usize))
            .chain([&self.default]);
        limits.all(|limit| limit.size.0 == 0)
    }
}
