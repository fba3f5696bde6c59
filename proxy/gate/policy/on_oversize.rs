//! The actions for certain clients (`--on-oversize-for`).
//!
//! They are compiled as size limits, so that they have the same selectors and precedence. The size of a rule
//! stands for its action.

use std::sync::Arc;

use super::{Group, Limit, OnOversize, Policy, PolicySpec, Rule, Selector};

impl OnOversize {
    /// In the order of their sizes, from 1. If a client has two names, the mildest action applies.
    const BY_SIZE: [Self; 3] = [Self::Reject, Self::Detach, Self::Close];

    /// The rule that chooses this action for the clients with these selectors. `text` is the flag and its value.
    #[doc(hidden)]
    pub fn rule(self, selectors: &[Selector], text: &str) -> Rule {
        let milder = Self::BY_SIZE.iter().take_while(|it| **it != self).count();
        Rule::with_selectors(milder as u64 + 1, text, selectors)
    }

    /// The action that the limit of such a rule stands for; `None` for the default.
    #[doc(hidden)]
    pub fn of_rule(limit: &Limit) -> Option<Self> {
        let at = limit.size.0.checked_sub(1)?;
        Self::BY_SIZE.get(at as usize).copied()
    }
}

impl Policy {
    /// The same policy with rules from [`OnOversize::rule`].
    #[doc(hidden)]
    pub fn with_actions(self, rules: Vec<Rule>, groups: &[Group]) -> Self {
        let actions = self.for_clients(rules, groups, "--on-oversize");
        Self { actions, ..self }
    }

    /// These rules and their policy, if there are any.
    #[doc(hidden)]
    pub fn actions(&self) -> Option<&(PolicySpec, Arc<Self>)> {
        self.actions.as_deref()
    }
}
