//! The rules of one kind in order of precedence, for one interpretation of addresses.
//!
//! The [`Position`] of a rule is its index in this order. Of the matching rules, the one with the
//! lowest position applies. The rules are grouped by scope, so a verdict searches only the rules for
//! its client.

use std::collections::HashSet;

use super::ids::{RuleId, ScopeId};
use super::precedence::Precedence;
use super::scopes::ScopedRule;
use crate::AddressSyntax;
use crate::pattern::{AddressMap, with_key};
use crate::rules::rule::address_of;

/// The rules of one kind.
#[derive(Debug)]
pub(crate) struct RuleTable {
    /// The rule at each position.
    ids: Vec<RuleId>,
    /// The rules that apply to every address, sorted.
    everywhere: Box<[(ScopeId, Position)]>,
    /// The rules with an address, sorted.
    addresses: Box<[(ScopeId, Position)]>,
    /// The rules that repeat the address of an earlier one in their scope, and so never apply; sorted.
    repeated: Box<[(ScopeId, Position)]>,
    /// The patterns of `addresses`.
    patterns: AddressMap<ScopeId, Position>,
}

/// The index of a rule in the order of precedence. The matching rule with the lowest position applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position(u32);

impl Position {
    /// The position of the default, after all rules.
    const DEFAULT: Self = Self(u32::MAX);
}

impl RuleTable {
    /// Sorts the rules.
    pub(super) fn new(rules: &[ScopedRule<'_>], syntax: AddressSyntax) -> Self {
        // A rule has one position for each reading of its address.
        let mut rules = Vec::from_iter(rules.iter().flat_map(|rule| {
            let address = address_of(rule.selectors);
            let readings = address
                .into_iter()
                .flat_map(|pattern| pattern.readings(syntax))
                .map(Some);
            readings
                .chain(address.is_none().then_some(None))
                .map(move |reading| (rule, reading))
        }));
        rules.sort_by_cached_key(|(rule, reading)| {
            let address = reading.as_ref().map(|&(_, fit)| fit);
            Precedence::of(rule.selectors, rule.id, Some(rule.member), address)
        });

        let mut everywhere = Vec::new();
        let (mut addresses, mut repeated) = (Vec::new(), Vec::new());
        let mut seen = HashSet::new();
        let positions = rules.iter().zip((0..).map(Position));
        let patterns = positions.filter_map(|((rule, reading), position)| {
            let Some((address, _)) = reading else {
                everywhere.push((rule.scope, position));
                return None;
            };
            if !seen.insert((rule.scope, address)) {
                repeated.push((rule.scope, position));
                return None;
            }
            addresses.push((rule.scope, position));
            Some((rule.scope, address.clone(), position))
        });
        let patterns = AddressMap::new(patterns, syntax);

        everywhere.sort_unstable();
        addresses.sort_unstable();
        repeated.sort_unstable();
        Self {
            ids: rules.iter().map(|(rule, _)| rule.id).collect(),
            everywhere: everywhere.into(),
            addresses: addresses.into(),
            repeated: repeated.into(),
            patterns,
        }
    }

    /// The rule at a position; `None` for the default.
    #[inline]
    pub(crate) fn rule(&self, position: Position) -> Option<RuleId> {
        self.ids.get(position.0 as usize).copied()
    }

    /// The rules that can apply to any client. A rule for an undeclared group cannot.
    pub(crate) fn rules(&self) -> &[RuleId] {
        &self.ids
    }

    /// The first rule without an address for a client in these scopes.
    pub(crate) fn first_everywhere(&self, scopes: &[ScopeId]) -> Position {
        let rules = scopes
            .iter()
            .filter_map(|&id| with_key(&self.everywhere, id, |it| it.0).first());
        rules.map(|it| it.1).min().unwrap_or(Position::DEFAULT)
    }

    /// The first rule with this address for a client in these scopes.
    pub(crate) fn first_by_address(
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

    /// The rules of a scope that have an address and come before `end`, in their order.
    pub(crate) fn with_address(
        &self,
        scope: ScopeId,
        end: Position,
    ) -> impl Iterator<Item = Position> {
        let rules = with_key(&self.addresses, scope, |it| it.0);
        let positions = rules.iter().map(|&(_, position)| position);
        positions.take_while(move |position| *position < end)
    }

    /// All rules with an address, by their scope and then in their order.
    pub(crate) fn addresses(&self) -> &[(ScopeId, Position)] {
        &self.addresses
    }

    /// The index in [`Self::addresses`] of the last rule of a scope that comes before `end`.
    pub(crate) fn last_with_address(&self, scope: ScopeId, end: Position) -> Option<usize> {
        let after = self.addresses.partition_point(|it| *it < (scope, end));
        let last = after.checked_sub(1)?;
        (self.addresses.get(last)?.0 == scope).then_some(last)
    }

    /// The rules of a scope that may match an address, or any address. Few of them do not.
    pub(super) fn candidates(
        &self,
        scope: ScopeId,
        address: Option<&[u8]>,
        syntax: AddressSyntax,
    ) -> Vec<Position> {
        let of_scope = |rules| {
            with_key(rules, scope, |it: &(_, _)| it.0)
                .iter()
                .map(|it| it.1)
        };
        let mut found = Vec::from_iter(of_scope(&self.everywhere).chain(of_scope(&self.repeated)));
        match address {
            Some(address) => self
                .patterns
                .find(scope, address, syntax, |it| found.push(it)),
            None => found.extend(of_scope(&self.addresses)),
        }
        found
    }

    /// The most patterns that a search in one scope looks at.
    pub(super) fn cost(&self) -> usize {
        self.patterns.cost()
    }
}
