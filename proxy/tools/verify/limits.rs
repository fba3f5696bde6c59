//! Checks that the limits in force bound the size of sent messages.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use policy::{ClientNames, Direction, Identity, Mode, Policy, RuleLabel, RuleUsage, all_syntaxes};

use super::{Check, CheckTopic, Status};
use crate::services::names::without_signatures;
use crate::services::traffic::{Note, SizeClass};
use crate::settings::cli::counted;
use crate::tools::shared::draft::size_text;

/// `classes` show which kinds of clients the site has.
pub(super) fn checks(policy: &Arc<Policy>, classes: &[SizeClass]) -> Vec<Check> {
    let sent = |usage: &RuleUsage<'_>| usage.direction == Direction::ToBroker;
    let mut rules = Vec::from_iter(policy.usage().filter(sent));
    let default = rules.pop().expect("the default comes last");

    let enforced = enforcement(policy, &default, &rules);
    match general_exemption(policy, classes).filter(|_| enforced.status != Status::Fail) {
        Some(rule) => {
            let advice = match policy.warning_rules().any(|it| *it == rule) {
                true => "Remove that rule, or narrow it to the clients that are trying a limit.",
                false => "Give that rule a size, or narrow it to the clients that need it.",
            };
            let rule = without_signatures(&rule);
            vec![CheckTopic::Limits.fail(format!("{rule} lifts the limit for everybody"), advice)]
        }
        None => [enforced]
            .into_iter()
            .chain(unjudged(policy, &rules))
            .chain(exemptions(rules))
            .chain(warnings(policy))
            .collect(),
    }
}

/// The rule that exempts even strangers. It has many spellings, such as `address:+/#` or a group of `*`, so this asks the matcher.
fn general_exemption(policy: &Arc<Policy>, classes: &[SizeClass]) -> Option<RuleLabel> {
    let mut kinds = HashSet::new();
    for note in classes.iter().map(|class| &class.largest) {
        let (has_user, has_id) = (note.client.user.is_some(), note.client_id().is_some());
        kinds.insert((note.syntax, [has_user, has_id, note.peer.is_ipv4()]));
    }
    if kinds.is_empty() {
        kinds.extend(all_syntaxes().map(|syntax| (syntax, [true; 3])));
    }

    let mut rules = BTreeSet::new();
    for (syntax, [has_user, has_id, is_ipv4]) in kinds {
        for [name, address, ipv4, ipv6] in STRANGERS {
            let peer = if is_ipv4 { ipv4 } else { ipv6 };
            let who = Identity {
                peer: peer.parse().ok(),
                vhost: Some(name),
                user: has_user.then_some(name),
                client: has_id.then_some(name),
            };

            let names = ClientNames::new(who, None, syntax);
            let limits = policy.limits(&names);
            if let Some(rule) = policy.warning_for(&names, &limits) {
                rules.insert(rule.clone());
                continue;
            }

            let limit = limits.limit(Direction::ToBroker, address.as_bytes());
            if limit.size.0 > 0 || limit == policy.default_limit(Direction::ToBroker) {
                return None;
            }
            rules.insert(limit.rule.clone());
        }
    }

    rules.pop_first()
}

/// Whether the size of sent messages is limited.
fn enforcement(policy: &Policy, default: &RuleUsage<'_>, rules: &[RuleUsage<'_>]) -> Check {
    let add_default =
        "Set --max-message-size. `sizegate suggest` proposes limits that fit the traffic.";
    let counted = counted(rules.len(), "rule");

    let has_no_rule = rules.iter().all(|it| it.limit.size.0 == 0);
    let has_any_limit = policy.usage().any(|it| it.limit.size.0 > 0);

    match default.limit.size.0 {
        0 if !has_any_limit => {
            CheckTopic::Limits.fail("no limit is set for the size of sent messages", add_default)
        }
        _ if policy.mode() == Mode::DryRun => CheckTopic::Limits.fail(
            "this is a dry run, so no limit is enforced",
            "Remove --dry-run.",
        ),
        // Only the operator knows on which side the protected broker is.
        0 if has_no_rule => CheckTopic::Limits
            .unknown("only received messages have a limit, which protects a bridge but not the upstream broker")
            .advise("If that broker needs protection too, set --max-message-size."),
        0 if default.has_applied => CheckTopic::Limits.fail(
            "clients send messages that match no rule, and these have no limit",
            add_default,
        ),
        0 => CheckTopic::Limits
            .unknown(format!(
                "there is no default beside {counted}, so other clients would have no limit"
            ))
            .advise(add_default),
        size if rules.is_empty() => {
            CheckTopic::Limits.ok(format!("limits are enforced: {}", size_text(size)))
        }
        size => CheckTopic::Limits.ok(format!(
            "limits are enforced: {}, and {counted}",
            size_text(size)
        )),
    }
}

/// A doubt about a rule that no note can match. It may lift the limit for all clients, or exceed the broker's.
fn unjudged(policy: &Policy, rules: &[RuleUsage<'_>]) -> Option<Check> {
    let mut labels = rules
        .iter()
        .map(|it| &it.limit.rule)
        .chain(policy.warning_rules());
    let rule = without_signatures(labels.find(|it| Note::lacks_kind_of(it))?);
    Some(CheckTopic::Limits.unknown(format!("{rule} may match a name that is not recorded")))
}

/// A note if some rules lift the limit.
fn exemptions(mut rules: Vec<RuleUsage<'_>>) -> Option<Check> {
    rules.retain(|it| it.limit.size.0 == 0);
    let first = without_signatures(&rules.first()?.limit.rule);
    Some(CheckTopic::Limits.note(match rules.len() {
        1 => format!("{first} permits any size"),
        all => format!("{all} rules permit any size, such as {first}"),
    }))
}

/// A note for each of the first rules of `warn`.
fn warnings(policy: &Policy) -> impl Iterator<Item = Check> {
    policy.warning_rules().take(MAX_WARNINGS).map(|rule| {
        let rule = without_signatures(rule);
        CheckTopic::Limits.note(format!("{rule} forwards messages over their limit"))
    })
}

const MAX_WARNINGS: usize = 8;
/// Two made-up senders that have nothing in common. They are only compared with the rules.
const STRANGERS: [[&str; 4]; 2] = [
    ["qzx", "qzx/w", "192.0.2.1", "2001:db8::1"],
    ["7Kv", "7Kv/a.b/c", "100.64.0.1", "fd00::1"],
];
