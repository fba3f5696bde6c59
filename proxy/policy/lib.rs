//! Decides which limit applies to a message, and whether the message is within it.
//!
//! The input is the identity of the client, a direction, an address and a size. The output is a verdict
//! with the limit that applies. This crate knows nothing of protocols, frames or time. It contains the
//! configured action on a message over its limit, and the protocols carry it out.
//!
//! A [`PolicySpec`] contains the configured [`Rule`]s and is compiled into a [`Policy`]. Rules for sizes, rates,
//! connections, actions and advertising all use one matcher. Each connection searches the policy once
//! by the identity of its client and keeps the resulting [`Limits`]. These are searched by address for each message
//! that is over the smallest limit of the client.
//!
//! | folder | job |
//! | --- | --- |
//! | `rules` | defines and parses what an operator configures |
//! | `pattern` | matches one name or address |
//! | `matcher` | finds the first rule for a client and an address |
//! | `decide` | applies each kind of rule to a connection |
//! | `analysis` | compares and explains rules for the operator; no verdict depends on it |
//!
//! The crate serves only sizegate, so any release may change its interface.

mod analysis;
mod decide;
mod matcher;
mod options;
mod pattern;
mod rules;
#[cfg(test)]
mod tests;

use std::sync::Arc;

pub use analysis::{
    Choice, Comparison, Difference, Effect, Explanation, KeeperRule, Lowering, NotedNames, Origin,
    PartlyKnown, Question, RuleList, RuleReach, RulesInForce, Selection, ShadowedRule, Surplus,
    UnitedRule, WhyNot, differences, explain_action, explain_excess, explain_quotas, fold_case,
    lifted_quotas, mistake, shadowed_ids, shadowed_rules, united,
};
pub use decide::client_rules::{Alias, ClientNames, ClientRule};
pub use decide::denials::Denials;
pub use decide::limits::Limits;
pub use decide::quota::{Quota, QuotaKind, Quotas, Share};
pub use decide::usage::{JudgedMessage, Load, RuleUsage, SetBy};
pub use matcher::precedence::tie_key;
pub use matcher::rule_set::RuleId;
pub use options::{PolicyOptions, Provenance};
pub use pattern::masked::{MARK, is_masked, masked_name};
pub use pattern::spelling::delivered_topics;
pub use pattern::{AddressPattern, Glob, PatternError, VhostPattern, is_attribute};
pub use rules::action::{Action, ClientAction, Mode, OnExcess, OnOversize};
pub use rules::kind::{KindSet, SelectorKind};
pub use rules::limit::{ByteSize, Limit, Verdict, VerdictKind};
pub use rules::limit_spec::{
    LimitSpecError, clients_spec, group_spec, in_client_rule, limit_spec, network, selectors,
};
pub use rules::name::{RuleLabel, RuleName};
pub use rules::rule::{AnyRule, Group, GroupName, GroupNameError, Rule, Selector};
pub use rules::size::SizeError;
pub use rules::spec::{PolicySpec, UndeclaredGroup};
pub use rules::subject::{
    AddressSyntax, AmqpSize, ByDirection, Direction, Identity, PROTOCOL_SYNTAXES, VhostSource,
    all_syntaxes, split_user,
};

use decide::limits::OTHER;
use decide::size_rules::SizeRules;
use matcher::clients::{Clients, Reading};
use matcher::rule_set::RuleSet;

/// The configured limits, shared by all connections.
#[derive(Debug)]
pub struct Policy {
    /// The groups, and the vhosts that size rules name.
    clients: Arc<Clients>,
    /// The rules for sizes.
    sizes: ByDirection<SizeRules>,
    /// The action on a message over its limit.
    on_oversize: OnOversize,
    /// Whether limits are enforced.
    mode: Mode,
    /// The rules that choose the action for certain clients.
    actions: Option<RuleSet<ClientRule<ClientAction>>>,
    /// The rules of `--on-excess`. Its default is a rule without selectors.
    on_excess: Option<RuleSet<ClientRule<OnExcess>>>,
    /// The rules for the clients to which no limit is advertised.
    unadvertised: Option<RuleSet<ClientRule<()>>>,
    /// The rules for the clients whose messages are all logged.
    debugged: Option<RuleSet<ClientRule<()>>>,
    /// The rules for rates and connections.
    quotas: Option<Quotas>,
    /// The rules of `--deny`.
    denials: Option<Denials>,
    options: PolicyOptions,
    provenance: Provenance,
}

impl Policy {
    /// A policy with one limit for each direction and no rules.
    pub fn new(send: Limit, receive: Limit, on_oversize: OnOversize, mode: Mode) -> Self {
        Self::compile(&PolicySpec {
            on_oversize,
            mode,
            ..PolicySpec::new(send, receive)
        })
    }

    /// Compiles a configuration without checking it for problems.
    pub fn compile(spec: &PolicySpec) -> Self {
        let groups = &spec.groups;
        let rules = spec.send_rules.iter().chain(&spec.receive_rules);
        let clients = Arc::new(Clients::new(rules, groups));

        // Like `--max-message-size 0`, a mere `--rate 0` leaves sizegate observing.
        let restricts = |quota: &Quota| quota.amount > 0 || !quota.rule.selectors().is_empty();
        let has_quotas = spec.quotas.iter().any(restricts);
        let quotas = has_quotas.then(|| Quotas::new(spec.quotas.clone(), groups));

        Self {
            sizes: ByDirection::new(|direction| {
                let (rules, default) = spec.of(direction);
                SizeRules::new(rules, default, Arc::clone(&clients))
            }),
            clients,
            on_oversize: spec.on_oversize,
            mode: spec.mode,
            actions: rule_set(&spec.actions, groups),
            on_excess: rule_set(&spec.on_excess, groups),
            unadvertised: rule_set(&spec.unadvertised, groups),
            debugged: rule_set(&spec.debugged, groups),
            quotas: quotas.flatten(),
            denials: Denials::new(&spec.denied, groups),
            options: spec.options.clone(),
            provenance: Provenance::default(),
        }
    }

    /// Records how the limits were configured.
    pub fn with_provenance(self, provenance: Provenance) -> Self {
        Self { provenance, ..self }
    }

    /// How the limits were configured.
    pub fn provenance(&self) -> &Provenance {
        &self.provenance
    }

    /// The settings that are no rules.
    #[inline]
    pub fn options(&self) -> &PolicyOptions {
        &self.options
    }

    /// Whether an unknown protocol is forwarded although `--on-unknown` is `close`, because it could evade no limit.
    pub fn tolerates_unknown(&self) -> bool {
        self.options.tolerates_unknown && self.only_observes()
    }

    /// The limit of messages without a rule.
    pub fn default_limit(&self, direction: Direction) -> &Limit {
        self.sizes.of(direction).limit(None)
    }

    /// The rules of `--deny`, if there are any.
    pub fn denials(&self) -> Option<&Denials> {
        self.denials.as_ref()
    }

    /// The quota of each kind that applies to a client. Under [`AddressSyntax::Topic`], its vhost may be implied.
    pub fn shares(&self, who: &Identity<'_>, syntax: AddressSyntax) -> Vec<Share<'_>> {
        let shares = |quotas| Quotas::shares(quotas, self.reading_for_quotas(who, syntax));
        self.quotas().map_or_else(Vec::new, shares)
    }

    /// The quotas for other names by which the broker may know the client. No default applies to these.
    pub fn further_shares(&self, who: &Identity<'_>) -> Vec<Share<'_>> {
        let shares = |quotas| Quotas::further_shares(quotas, Reading::complete(*who));
        self.quotas().map_or_else(Vec::new, shares)
    }

    /// Whether the broker sees the names in the certificates of clients.
    pub fn has_issuer(&self) -> bool {
        self.options.has_issuer
    }

    /// Whether only a certificate proves this user name. Where certificates are optional, a client could otherwise
    /// leave its certificate out, and claim the subject of another.
    pub fn needs_certificate_for(&self, user: &str) -> bool {
        self.options.has_optional_certificates && is_attribute(user)
    }

    /// The rules for rates and connections, if there are any.
    pub fn quotas(&self) -> Option<&Quotas> {
        self.quotas.as_ref()
    }

    /// The rules that lift a size, a rate or a number of connections. A rule that lifts both rates comes twice.
    pub fn exemptions(&self) -> impl Iterator<Item = &RuleLabel> {
        let sizes = self.usage().map(|usage| usage.limit);
        let sizes = sizes.filter(|it| it.is_exemption()).map(|it| &it.rule);
        let quotas = self.quotas.iter().flat_map(Quotas::usage);
        let quotas = quotas.filter(|(quota, _)| quota.is_exemption());
        sizes.chain(quotas.map(|(quota, _)| &quota.rule))
    }

    /// Whether a user may only log in from a loopback address.
    pub fn is_local_user(&self, name: &str) -> bool {
        self.options.local_users.iter().any(|it| it == name)
    }

    /// The action on a message over its limit, unless a rule chooses another one for its client.
    pub fn on_oversize(&self) -> OnOversize {
        self.on_oversize
    }

    /// Whether limits are enforced.
    pub fn mode(&self) -> Mode {
        self.mode
    }

    /// Whether no message is ever refused or delayed: in a dry run, or without any limit.
    pub fn only_observes(&self) -> bool {
        let is_unlimited = |&direction: &Direction| self.sizes.of(direction).is_unlimited();
        self.mode == Mode::DryRun
            || Direction::ALL.iter().all(is_unlimited) && self.quotas().is_none()
    }

    /// Finds the limits for a client. This is done once per connection.
    pub fn identify(self: &Arc<Self>, who: &Identity<'_>, syntax: AddressSyntax) -> Limits {
        Limits::new(self, who, syntax)
    }

    /// Finds the limits for a client with several names. For each message, the smallest applies.
    pub fn limits(self: &Arc<Self>, names: &ClientNames<'_>) -> Limits {
        let own = self.identify(&names.own, names.syntax);
        let mut limits = names.others.iter().fold(own, Limits::or_known_as);
        if self.warning_rule(names, &limits).is_some() {
            limits.set_warned();
        }
        limits
    }

    /// Every label that [`Limits::vhost_label`] can return, so that the metrics start at zero: the
    /// virtual host patterns of rules and groups as configured, and `other`.
    pub fn vhost_labels(&self) -> Vec<&str> {
        labels(self.clients.vhost_texts())
    }

    /// Every label that [`Limits::group_label`] can return, so that the metrics start at zero: the
    /// groups as `VHOST/NAME`, and `other`.
    pub fn group_labels(&self) -> Vec<&str> {
        labels(self.clients.group_texts())
    }

    /// The names that a client has sent. A server name of TLS is a vhost only for the kinds of rules that name it.
    fn reading<'a>(&self, who: &Identity<'a>, syntax: AddressSyntax) -> Reading<'a> {
        Reading::sent(*who, syntax, |_| self.options.has_server_names)
            .splitting(self.may_split_user(syntax))
    }

    /// With another `--mqtt-vhost`, user names are split always or never.
    fn may_split_user(&self, syntax: AddressSyntax) -> bool {
        self.options.has_server_names && syntax == AddressSyntax::Topic
    }

    /// The names of a client as quotas read them. A tenant that a size rule names by its server name must not use up the allowance of
    /// the vhost `/`.
    fn reading_for_quotas<'a>(&self, who: &Identity<'a>, syntax: AddressSyntax) -> Reading<'a> {
        let is_ignored =
            |vhost: &str| self.options.has_server_names && !self.clients.names_vhost(vhost);
        Reading::sent(*who, syntax, is_ignored).splitting(self.may_split_user(syntax))
    }
}

/// None without rules, so that a connection need not search them.
fn rule_set<V: Clone>(rules: &[ClientRule<V>], groups: &[Group]) -> Option<RuleSet<ClientRule<V>>> {
    (!rules.is_empty()).then(|| RuleSet::of(rules, groups))
}

/// Makes labels from configured texts without duplicates, and adds `other`.
fn labels<'a>(texts: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    texts.filter(|&text| text != OTHER).chain([OTHER]).collect()
}
