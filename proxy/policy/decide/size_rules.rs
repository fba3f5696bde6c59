//! The rules for the sizes of messages in one direction.
//!
//! Unlike other rules, these can depend on the address, so they are consulted for each message. A connection
//! keeps its [`ApplicableRules`], which decide on most messages with one comparison.

use std::sync::Arc;

use super::management::names_management;
use super::usage::UsageByRule;
use crate::matcher::clients::{Clients, KnownClient};
use crate::matcher::rule_set::{RuleId, RuleSet, with_ids};
use crate::matcher::scopes::ScopeId;
use crate::matcher::table::Position;
use crate::{AddressSyntax, Limit, Rule};

/// The rules and the default of one direction. Where a rule is optional, `None` is the default.
#[derive(Debug)]
pub(crate) struct SizeRules {
    pub(crate) set: RuleSet<Limit>,
    /// What each rule has done.
    pub(crate) usage: UsageByRule,
    default: Limit,
    /// The rules that name a management address, sorted.
    management: Box<[RuleId]>,
    /// For each of the rules with an address in a table, the extremes of its scope up to there. So a login need not visit each rule.
    for_names: Box<[Extremes]>,
    for_topics: Box<[Extremes]>,
}

/// The first rule with the smallest limit and the first one with the largest limit, among some rules.
#[derive(Clone, Copy, Debug)]
struct Extremes {
    smallest: Position,
    largest: Position,
}

impl Extremes {
    fn of(only: Position) -> Self {
        Self {
            smallest: only,
            largest: only,
        }
    }

    fn and(mut self, later: Self, ceiling: impl Fn(Position) -> u64) -> Self {
        if ceiling(later.smallest) < ceiling(self.smallest) {
            self.smallest = later.smallest;
        }
        if ceiling(later.largest) > ceiling(self.largest) {
            self.largest = later.largest;
        }
        self
    }

    /// The extremes up to each rule with an address.
    fn running(set: &RuleSet<Limit>, syntax: AddressSyntax) -> Box<[Self]> {
        let table = set.table(syntax);
        let ceiling = |position| table.rule(position).map_or(0, |id| set.value(id).ceiling());
        let mut all = Vec::with_capacity(table.addresses().len());
        for scope in table.addresses().chunk_by(|one, other| one.0 == other.0) {
            let mut so_far = None;
            for own in scope.iter().map(|&(_, position)| Self::of(position)) {
                let extremes = so_far.unwrap_or(own).and(own, ceiling);
                so_far = Some(extremes);
                all.push(extremes);
            }
        }
        all.into()
    }
}

/// The limits that can apply to one client in one direction.
#[derive(Debug)]
pub(super) struct ApplicableRules {
    /// The smallest of these limits. A message of this size is always allowed.
    pub(super) floor: u64,
    /// The rules with the smallest and the largest of these limits.
    extremes: Extremes,
    /// The rule that applies if no rule with an address matches.
    everywhere: Position,
    /// The scopes of the client that have a rule with an address and with a higher precedence than
    /// `everywhere`.
    pub(super) scopes: Box<[ScopeId]>,
}

impl SizeRules {
    pub(crate) fn new(rules: &[Rule], default: &Limit, clients: Arc<Clients>) -> Self {
        let set = RuleSet::new(rules, clients, |rule| rule.limit().clone());
        let management = with_ids(rules)
            .filter(|(_, rule)| rule.address().is_some_and(names_management))
            .map(|(id, _)| id);
        Self {
            usage: UsageByRule::new(set.values(), default),
            default: default.clone(),
            management: management.collect(),
            for_names: Extremes::running(&set, AddressSyntax::Name),
            for_topics: Extremes::running(&set, AddressSyntax::Topic),
            set,
        }
    }

    /// The limits that can apply to a client.
    pub(super) fn applicable_to(
        &self,
        client: &KnownClient<'_>,
        syntax: AddressSyntax,
    ) -> ApplicableRules {
        let table = self.set.table(syntax);
        let ceiling = |position| self.limit(table.rule(position)).ceiling();
        let mut scopes = self.set.scopes_of(client);
        let everywhere = table.first_everywhere(&scopes);
        let running = match syntax {
            AddressSyntax::Name | AddressSyntax::Node => &self.for_names,
            AddressSyntax::Topic => &self.for_topics,
        };
        let earlier = |scope| running.get(table.last_with_address(scope, everywhere)?);
        scopes.retain(|&scope| earlier(scope).is_some());

        let of_scopes = scopes.iter().filter_map(|&scope| earlier(scope));
        let extremes = of_scopes.fold(Extremes::of(everywhere), |all, own| all.and(*own, ceiling));
        ApplicableRules {
            floor: ceiling(extremes.smallest),
            extremes,
            everywhere,
            scopes: scopes.into(),
        }
    }

    /// The first rule for any of the addresses of a message.
    pub(super) fn decide(
        &self,
        applicable: &ApplicableRules,
        addresses: &[&[u8]],
        syntax: AddressSyntax,
    ) -> Option<RuleId> {
        let table = self.set.table(syntax);
        let found = addresses
            .iter()
            .map(|address| table.first_by_address(&applicable.scopes, address, syntax));
        table.rule(found.fold(applicable.everywhere, Position::min))
    }

    /// Each limit that can apply to a client.
    pub(super) fn all<'a>(
        &'a self,
        applicable: &'a ApplicableRules,
        syntax: AddressSyntax,
    ) -> impl Iterator<Item = &'a Limit> {
        let (table, everywhere) = (self.set.table(syntax), applicable.everywhere);
        let earlier = move |&scope| table.with_address(scope, everywhere);
        let positions = applicable
            .scopes
            .iter()
            .flat_map(earlier)
            .chain([everywhere]);
        positions.map(move |position| self.limit(table.rule(position)))
    }

    /// The largest limit that can apply to a client.
    pub(super) fn largest(&self, applicable: &ApplicableRules, syntax: AddressSyntax) -> &Limit {
        self.limit(self.set.table(syntax).rule(applicable.extremes.largest))
    }

    /// The smallest one.
    pub(super) fn smallest(&self, applicable: &ApplicableRules, syntax: AddressSyntax) -> &Limit {
        self.limit(self.set.table(syntax).rule(applicable.extremes.smallest))
    }

    #[inline]
    pub(crate) fn limit(&self, rule: Option<RuleId>) -> &Limit {
        rule.map_or(&self.default, |id| self.set.value(id))
    }

    /// Whether a rule names a management address.
    pub(super) fn names_management(&self, rule: Option<RuleId>) -> bool {
        rule.is_some_and(|id| self.management.binary_search(&id).is_ok())
    }

    /// Whether there is no limit at all.
    pub(crate) fn is_unlimited(&self) -> bool {
        let rules = self.set.table(AddressSyntax::Name).rules().iter();
        let mut limits = rules.map(|&id| self.set.value(id)).chain([&self.default]);
        limits.all(|limit| limit.size.0 == 0)
    }
}
