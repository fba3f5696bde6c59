//! Finds the rules of one kind whose selectors match a client.
//!
//! A scope is a set of selectors without an address. A client is in the scope if all of them match.
//! Rules with the same selectors share a scope, and every client is in the scope without selectors. The
//! scopes of a client are searched once per connection. The rules of each scope are in `table`.

use std::collections::HashMap;
use std::sync::Arc;

use super::clients::{Clients, KnownClient, Member};
pub(crate) use super::ids::ScopeId;
use super::ids::{RuleId, with_ids};
use super::scope_index::ScopeIndex;
use crate::Selector;
use crate::pattern::Fit;
use crate::rules::rule::AnyRule;

/// The scopes of all rules of one kind.
#[derive(Debug, Default)]
pub(super) struct Scopes {
    /// By id.
    all: Vec<Scope>,
    /// The scopes by one of their selectors.
    index: ScopeIndex,
}

/// A distinct set of selectors.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Scope {
    /// The selectors, except for address and group.
    selectors: Arc<[Selector]>,
    /// The required group membership, if the rule has a group selector.
    member: Option<Member>,
}

/// A rule for the clients of one scope.
#[derive(Clone, Copy, Debug)]
pub(super) struct ScopedRule<'a> {
    pub(super) id: RuleId,
    pub(super) selectors: &'a [Selector],
    pub(super) scope: ScopeId,
    /// How specific the matching entry in the group's list of users is.
    pub(super) member: Fit,
}

impl Scopes {
    /// Sorts rules into scopes. A rule for a group has one scope for each kind of entry in the group's
    /// list of users, because their precedence differs.
    pub(super) fn new<'a>(
        rules: &'a [impl AnyRule],
        clients: &Clients,
    ) -> (Self, Vec<ScopedRule<'a>>) {
        let mut scopes = Self::default();
        let (mut ids, mut filed) = (HashMap::new(), HashMap::new());
        let mut scoped = Vec::new();
        for (id, rule) in with_ids(rules) {
            let selectors = rule.selectors();
            for scope in Scope::all(rule, clients) {
                let member = scope.member.map_or(Fit::NAME, Member::fit);
                let scope = *ids
                    .entry(scope)
                    .or_insert_with_key(|scope| scopes.add(scope, selectors, &mut filed));
                scoped.push(ScopedRule {
                    id,
                    selectors,
                    scope,
                    member,
                });
            }
        }
        (scopes, scoped)
    }

    /// The scopes that a client is in.
    pub(super) fn of(&self, client: &KnownClient<'_>) -> Vec<ScopeId> {
        // Most sites have no rules for deliveries, and each login asks for them.
        if self.all.is_empty() {
            return Vec::new();
        }

        let mut ids = self.index.find(client.names(), client.groups());
        ids.retain(|id| {
            self.all.get(id.0 as usize).is_some_and(|scope| {
                scope.member.is_none_or(|it| client.is_member(it))
                    && scope.selectors.iter().all(|it| client.matches(it))
            })
        });
        ids
    }

    /// The most scopes that a search looks at.
    pub(super) fn cost(&self) -> usize {
        self.index.cost()
    }

    /// Files a scope under its selector with the fewest scopes so far, which `filed` counts.
    fn add<'a>(
        &mut self,
        scope: &Scope,
        selectors: &'a [Selector],
        filed: &mut HashMap<&'a Selector, usize>,
    ) -> ScopeId {
        let id = ScopeId(self.all.len() as u32);
        let rarest = selectors
            .iter()
            .filter(|it| !matches!(it, Selector::Address(_)))
            .min_by_key(|it| filed.get(it).copied().unwrap_or(0));
        if let Some(selector) = rarest {
            *filed.entry(selector).or_default() += 1;
        }
        self.index.insert(rarest.cloned(), id);
        self.all.push(scope.clone());
        id
    }
}

impl Scope {
    /// The scopes of a rule. There are none if the group of the rule is not declared.
    fn all(rule: &impl AnyRule, clients: &Clients) -> Vec<Self> {
        let mut selectors = rule.selectors().to_vec();
        selectors.retain(|it| !matches!(it, Selector::Address(_) | Selector::Group(_)));
        let scope = |member| Self {
            selectors: selectors.as_slice().into(),
            member,
        };
        match rule.group() {
            None => vec![scope(None)],
            Some(group) => clients.memberships(group).map(Some).map(scope).collect(),
        }
    }
}
