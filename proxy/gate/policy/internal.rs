//! What the program needs from the policy beyond its public interface.

use std::path::{Path, PathBuf};

use super::decide::client_rules::ClientNames;
pub use super::decide::client_rules::ClientRule;
pub use super::decide::quota::Share;
pub use super::decide::usage::{JudgedMessage, SetBy, count_message, may_reveal_rule};
pub use super::inspect::explain::{Choice, Relevance, explain_action, explain_quotas};
pub use super::inspect::mistakes::mistake;
use super::inspect::shadows;
use super::matcher::clients::Reading;
pub use super::matcher::rule_set::RuleId;
use super::matcher::rule_set::RuleSet;
pub use super::merge::{
    Difference, Effect, Origin, RuleList, Surplus, UnitedRule, differences, united,
};
pub use super::overlap::{GuardRule, RulesInForce, lifted_quotas};
pub use super::rules::limit_spec::selectors;
pub use super::rules::rule::AnyRule;
pub use super::rules::subject::split_user;
use super::{
    AddressSyntax, Direction, Group, Identity, Limit, Limits, OnOversize, Policy, QuotaKind, Rule,
};
pub use crate::settings::amqp091::AmqpSize;

/// The same policy with the rules of `--on-oversize-for`.
pub fn with_actions(policy: Policy, rules: &[ClientRule<OnOversize>], groups: &[Group]) -> Policy {
    Policy {
        actions: (!rules.is_empty()).then(|| RuleSet::of(rules, groups)),
        actions_as_sizes: Default::default(),
        ..policy
    }
}

/// The same policy with the rules of `--no-advertise-to`.
pub fn with_unadvertised(policy: Policy, rules: &[ClientRule<()>], groups: &[Group]) -> Policy {
    Policy {
        unadvertised: (!rules.is_empty()).then(|| RuleSet::of(rules, groups)),
        ..policy
    }
}

/// The same policy for `--tls-client-auth optional`.
pub fn with_optional_certificates(policy: Policy) -> Policy {
    Policy {
        has_optional_certificates: true,
        ..policy
    }
}

/// The same policy for `--amqp-size`.
pub fn with_amqp_size(policy: Policy, amqp_size: AmqpSize) -> Policy {
    Policy {
        amqp_size,
        ..policy
    }
}

/// The same policy for an operator who has not chosen how unknown protocols are treated.
pub fn tolerating_unknown(policy: Policy) -> Policy {
    Policy {
        tolerates_unknown: true,
        ..policy
    }
}

/// Whether an unknown protocol is forwarded although `--on-unknown` is `close`, because it could evade no limit.
pub fn tolerates_unknown(policy: &Policy) -> bool {
    policy.tolerates_unknown && policy.only_observes()
}

/// The same policy with the name of the limits file from which it was made.
pub fn with_source_path(policy: Policy, source_path: Option<PathBuf>) -> Policy {
    Policy {
        source_path,
        ..policy
    }
}

/// The name of that file.
pub fn source_path(policy: &Policy) -> Option<&Path> {
    policy.source_path.as_deref()
}

/// The quota of each kind that applies to a client. Under [`AddressSyntax::Topic`], its vhost may be implied.
pub fn shares<'a>(policy: &'a Policy, who: &Identity<'_>, syntax: AddressSyntax) -> Vec<Share<'a>> {
    let quotas = policy.quotas();
    quotas.map_or_else(Vec::new, |it| {
        it.shares(policy.reading_for_quotas(who, syntax))
    })
}

/// The same for other names by which the broker may know the client. No default applies to these.
pub fn further_shares<'a>(policy: &'a Policy, who: &Identity<'_>) -> Vec<Share<'a>> {
    let quotas = policy.quotas();
    quotas.map_or_else(Vec::new, |it| it.further_shares(Reading::complete(*who)))
}

/// Whether a rule keeps a client with only these names from being told its limit.
pub fn is_unadvertised(policy: &Policy, who: &Identity<'_>, syntax: AddressSyntax) -> bool {
    policy.is_unadvertised(&ClientNames {
        own: *who,
        others: Vec::new(),
        syntax,
    })
}

/// The rules for rates, connections, actions and advertising that others shadow, each with the reason and the remedy.
pub fn shadowed_client_rules<'a>(
    policy: &'a Policy,
    syntaxes: &[AddressSyntax],
) -> Vec<(&'a str, String)> {
    let mut found = Vec::new();
    for (kind, set) in policy.quotas().into_iter().flat_map(|it| it.kinds()) {
        for (quota, hint) in shadows::described(set, set.values(), syntaxes) {
            // `--rate user:a=0` is a rule of two kinds, and the other one may apply.
            found.push(match quota.amount == 0 && kind != QuotaKind::Connections {
                true => (quota.text(), format!("as a {}, it {hint}", kind.name())),
                false => (quota.text(), hint),
            });
        }
    }
    if let Some(set) = &policy.actions {
        let actions = shadows::described(set, set.values(), syntaxes).into_iter();
        found.extend(actions.map(|(rule, hint)| (rule.text(), hint)));
    }
    if let Some(set) = &policy.unadvertised {
        let unadvertised = shadows::described(set, set.values(), syntaxes).into_iter();
        found.extend(unadvertised.map(|(rule, hint)| (rule.text(), hint)));
    }
    found
}

/// The rules for sent messages that never apply. `rules` are those from which the policy was compiled.
pub fn shadowed_ids(policy: &Policy, rules: &[Rule], syntaxes: &[AddressSyntax]) -> Vec<RuleId> {
    let found = shadows::find(&policy.sizes.to_broker.set, rules, syntaxes);
    found.into_iter().map(|it| it.id).collect()
}

/// Whether the vhost of an MQTT client is the server name of TLS.
pub fn has_server_names(policy: &Policy) -> bool {
    policy.has_server_names
}

/// The limit of messages without a rule.
pub fn default_limit(policy: &Policy, direction: Direction) -> &Limit {
    policy.sizes.get(direction).limit(None)
}

/// What has set the limit with this text.
pub fn set_by(policy: &Policy, direction: Direction, text: &str) -> SetBy {
    policy.set_by(direction, text)
}

/// The rules whose limits a message to the broker must keep: that for the client's own names, which is `None` for
/// the default, and those for other readings of its names.
pub fn deciding_rules(limits: &Limits, address: &[u8]) -> (Option<RuleId>, Vec<RuleId>) {
    let addresses = [address];
    let (own, others) = limits.rules(Direction::ToBroker, &addresses);
    (own, others.collect())
}

#[allow(missing_docs, reason = "it names its successor")]
#[deprecated = "use `GuardRule`"]
pub type Guard = GuardRule;
