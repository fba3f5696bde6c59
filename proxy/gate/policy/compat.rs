//! Items of earlier releases, so that programs that use them still compile and work.
//!
//! Some set the options of a policy one by one. The others present rules of other kinds as size limits. Nothing else in
//! sizegate does either.

#![allow(deprecated, reason = "these items use each other")]

use std::sync::Arc;

use super::decide::client_rules::ClientRule;
use super::matcher::clients::Reading;
use super::matcher::rule_set::{RuleSet, with_ids};
use super::rules::limit::VerdictKind;
use super::rules::rule::AnyRule;
use super::{
    AddressSyntax, ByteSize, Direction, Group, Identity, Limit, Limits, Mode, OnOversize, Policy,
    PolicySpec, Quota, QuotaKind, Quotas, Rule, Selector, internal, rule_set,
};

/// Rules of another kind as size limits, and the policy compiled from them.
pub(super) type AsSizes = (PolicySpec, Arc<Policy>);
/// The rules of each kind of quota as size limits, and the policy compiled from them.
pub(super) type QuotasAsSizes = Vec<(QuotaKind, PolicySpec, Arc<Policy>)>;

impl OnOversize {
    /// In the order of their sizes, from 1.
    const BY_SIZE: [Self; 3] = [Self::Reject, Self::Detach, Self::Close];

    /// A rule whose size stands for this action. `text` is the flag and its value.
    #[doc(hidden)]
    #[deprecated = "pass --on-oversize-for to `Config::new`"]
    pub fn rule(self, selectors: &[Selector], text: &str) -> Rule {
        let milder = Self::BY_SIZE.iter().take_while(|it| **it != self).count();
        Rule::with_selectors(milder as u64 + 1, text, selectors)
    }

    /// The action that the limit of such a rule stands for; `None` for the default.
    #[doc(hidden)]
    #[deprecated = "pass --on-oversize-for to `Config::new`"]
    pub fn of_rule(limit: &Limit) -> Option<Self> {
        let at = limit.size.0.checked_sub(1)?;
        Self::BY_SIZE.get(at as usize).copied()
    }
}

impl Policy {
    /// Returns the policy with rules from [`OnOversize::rule`].
    #[doc(hidden)]
    #[deprecated = "pass --on-oversize-for to `Config::new`"]
    pub fn with_actions(mut self, rules: Vec<Rule>, groups: &[Group]) -> Self {
        let typed = |rule: Rule| Some(ClientRule::like(&rule, OnOversize::of_rule(rule.limit())?));
        let rules = Vec::from_iter(rules.into_iter().filter_map(typed));
        self.actions = rule_set(&rules, groups);
        self.actions_as_sizes = Default::default();
        self
    }

    /// These rules and their policy, if there are any.
    #[doc(hidden)]
    #[deprecated = "use `sizegate explain`"]
    pub fn actions(&self) -> Option<&(PolicySpec, Arc<Self>)> {
        let actions = self.actions.as_ref()?;
        Some(self.actions_as_sizes.get_or_init(|| {
            let rules = actions.values().iter();
            let rules = rules.map(|it| it.value.rule(&it.selectors, &it.text));
            let spec = spec_of(rules.collect(), actions, "--on-oversize");
            let mut policy = Self::compile(&spec);
            policy.options.has_server_names = self.options.has_server_names;
            Box::new((spec, Arc::new(policy)))
        }))
    }
}

impl Policy {
    #[doc(hidden)]
    #[deprecated = "pass the flag to `Config::new`"]
    pub fn with_auto_control_size(mut self) -> Self {
        self.options.has_auto_control_size = true;
        self
    }

    #[doc(hidden)]
    #[deprecated = "pass the flag to `Config::new`"]
    pub fn with_issuer(mut self) -> Self {
        self.options.has_issuer = true;
        self
    }

    #[doc(hidden)]
    #[deprecated = "pass the flag to `Config::new`"]
    pub fn with_server_names(mut self) -> Self {
        self.options.has_server_names = true;
        self
    }

    #[doc(hidden)]
    #[deprecated = "pass the flag to `Config::new`"]
    pub fn with_local_users(mut self, users: Vec<String>) -> Self {
        self.options.flags.local_user = users;
        self
    }

    #[doc(hidden)]
    #[deprecated = "pass the flag to `Config::new`"]
    pub fn with_quotas(mut self, quotas: Option<Quotas>) -> Self {
        self.options.quotas = quotas;
        self
    }

    #[doc(hidden)]
    #[deprecated = "pass the flag to `Config::new`"]
    pub fn with_management_size(mut self, size: ByteSize) -> Self {
        self.options.management = Some(Limit::new(size, "--max-control-size"));
        self
    }

    #[doc(hidden)]
    #[deprecated = "pass the flag to `Config::new`"]
    pub fn with_source(mut self, command_line: String, file: Option<Arc<str>>) -> Self {
        self.options.provenance.send_limits = command_line;
        self.options.provenance.file = file;
        self
    }

    #[doc(hidden)]
    #[deprecated = "pass the flag to `Config::new`"]
    #[allow(clippy::needless_pass_by_value, reason = "a released signature")]
    pub fn with_unadvertised(mut self, rules: Vec<Rule>, groups: &[Group]) -> Self {
        let rules = Vec::from_iter(rules.iter().map(|rule| ClientRule::like(rule, ())));
        self.unadvertised = rule_set(&rules, groups);
        self
    }

    /// The limits for sending on the command line, one on each line, and the text of the limits file.
    #[doc(hidden)]
    #[deprecated = "use `sizegate suggest`"]
    pub fn source(&self) -> (&str, Option<&str>) {
        let provenance = &self.options.provenance;
        (&provenance.send_limits, provenance.file.as_deref())
    }
}

impl Quotas {
    /// The rules of each kind that has any, in the form of size limits.
    #[deprecated = "use `usage`"]
    pub fn searches(&self) -> &[(QuotaKind, PolicySpec, Arc<Policy>)] {
        self.as_sizes.get_or_init(|| {
            let searches = self.kinds().map(|(kind, quotas)| {
                let rules = with_ids(quotas.values()).map(|(id, it)| {
                    Rule::with_selectors(id.index() as u64 + 1, it.text(), &it.selectors)
                });
                let spec = spec_of(rules.collect(), quotas, "no limit");
                let policy = Arc::new(Policy::compile(&spec));
                (kind, spec, policy)
            });
            searches.collect()
        })
    }

    /// The rule of each kind that applies to a client, in the order of [`QuotaKind::ALL`].
    #[deprecated = "takes each server name of TLS for a vhost"]
    pub fn of(&self, who: &Identity<'_>, syntax: AddressSyntax) -> impl Iterator<Item = &Quota> {
        let shares = self.shares(Reading::sent(*who, syntax, |_| false));
        shares.into_iter().map(|share| share.quota)
    }
}

fn spec_of<V>(send_rules: Vec<Rule>, set: &RuleSet<V>, default: &str) -> PolicySpec {
    let none = Limit::new(ByteSize(0), default);
    PolicySpec {
        send_rules,
        groups: set.clients().declared().to_vec(),
        ..PolicySpec::new(none.clone(), none)
    }
}

impl Policy {
    /// Counts a message of `size` bytes that was over the limit of the rule with this text.
    #[doc(hidden)]
    #[deprecated = "sizegate counts these messages itself"]
    pub fn count_excess(&self, direction: Direction, rule: &str, mode: Mode, size: u64) {
        let verdict = match mode {
            Mode::Enforce => VerdictKind::Denied,
            Mode::DryRun => VerdictKind::WouldDeny,
        };
        let usage = &self.sizes.get(direction).usage;
        usage.count(self.set_by(direction, rule), verdict, size);
    }
}

impl Limits {
    /// Has no effect. The messages that `Traffic::meter` asks for show which rules apply.
    #[doc(hidden)]
    #[deprecated = "pass large messages to `Traffic::note`"]
    pub fn renew_samples(&self, _second: impl Fn() -> u64) {}
}

/// Unites lists of rules, each with its default if it has one. The result needs the largest of the defaults.
#[deprecated = "it knows no groups; use `sizegate suggest --merge`"]
pub fn unite(lists: &[(&[Rule], Option<u64>)]) -> Vec<Rule> {
    internal::united(lists, &[])
        .into_iter()
        .map(|it| it.rule)
        .collect()
}

/// Parses the value of `--no-advertise-to`: a rule of which only the selectors matter.
pub fn unadvertised_spec(text: &str) -> Result<Rule, super::LimitSpecError> {
    internal::clients_spec("--no-advertise-to", text)
}

/// The earlier name of [`internal::KeeperRule`].
#[deprecated = "use `KeeperRule`"]
pub type Guard = internal::KeeperRule;
