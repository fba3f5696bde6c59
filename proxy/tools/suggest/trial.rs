//! Tries revised rules on the classes with the real matcher, so that the revision never guesses which rule applies.

use std::sync::Arc;

use policy::{AddressSyntax, ByteSize, Group, Limit, Policy, PolicySpec, Rule, RuleId, Selector};

use crate::services::traffic::SizeClass;

/// Some rules in the order of the file. Each has a key of type `K`, by which the caller knows it.
pub(super) struct Trial<K> {
    keys: Vec<K>,
    spec: PolicySpec,
    policy: Arc<Policy>,
}

impl<K: Copy> Trial<K> {
    /// `in_force` tells how the names of clients are read.
    pub(super) fn new<'a>(
        rules: impl Iterator<Item = (K, &'a [Selector])>,
        groups: &[Group],
        in_force: &Policy,
    ) -> Self {
        // Which rule applies does not depend on the sizes.
        let none = Limit::new(ByteSize(0), "");
        let mut spec = PolicySpec::new(none.clone(), none);
        spec.groups = groups.to_vec();

        let mut keys = Vec::new();
        for (key, selectors) in rules {
            keys.push(key);
            spec.send_rules.push(Rule::with_selectors(0, "", selectors));
        }

        spec.options.has_server_names = in_force.options().has_server_names;
        let policy = Policy::compile(&spec);
        Self {
            keys,
            spec,
            policy: Arc::new(policy),
        }
    }

    /// The rules whose limits a class must keep. The first is for its client's own names, and `None` is the default.
    pub(super) fn deciding(&self, class: &SizeClass) -> Vec<Option<K>> {
        let key = |id: RuleId| self.keys.get(id.index()).copied();
        let limits = class.largest.limits(&self.policy);
        let (own, others) = limits.deciding_rules(class.largest.address.as_bytes());
        [own.and_then(key)]
            .into_iter()
            .chain(others.into_iter().map(key))
            .collect()
    }

    /// The rules that never apply to addresses of these syntaxes.
    pub(super) fn shadowed(&self, syntaxes: &[AddressSyntax]) -> Vec<K> {
        let ids = policy::shadowed_ids(&self.policy, &self.spec.send_rules, syntaxes);
        Vec::from_iter(
            ids.iter()
                .filter_map(|id| self.keys.get(id.index()).copied()),
        )
    }
}
