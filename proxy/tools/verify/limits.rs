//! Checks that the limits in force bound the size of sent messages.

use std::net::Ipv4Addr;
use std::sync::Arc;

use gate::internal::default_limit;
use gate::policy::{AddressSyntax, Direction, Identity, Mode, Policy};

use super::{Check, Status, Topic};
use crate::cli::counted;
use crate::names::without_signatures;
use crate::tools::shared::draft::size_text;

/// `syntaxes` are those of the site's protocols.
pub(super) fn checks(policy: &Arc<Policy>, syntaxes: &[AddressSyntax]) -> Vec<Check> {
    let enforced = enforcement(policy);
    match general_exemption(policy, syntaxes).filter(|_| enforced.status != Status::Fail) {
        Some(rule) => vec![Topic::Limits.fail(
            format!(
                "{} lifts the limit for everybody, so the default never applies",
                without_signatures(&rule)
            ),
            "Give that rule a size, or narrow it to the clients that need it.",
        )],
        None => [enforced].into_iter().chain(exemptions(policy)).collect(),
    }
}

/// The rule that exempts even strangers. It has many spellings, such as `address:+/#` or a group of `*`, so this asks the matcher.
fn general_exemption(policy: &Arc<Policy>, syntaxes: &[AddressSyntax]) -> Option<Arc<str>> {
    let strangers = [
        ("qzx", "qzx/w", Ipv4Addr::new(192, 0, 2, 1)),
        ("7Kv", "7Kv/a.b/c", Ipv4Addr::new(100, 64, 0, 1)),
    ];
    let mut rule = None;
    for (&syntax, (name, address, peer)) in syntaxes
        .iter()
        .flat_map(|it| strangers.map(|stranger| (it, stranger)))
    {
        let who = Identity {
            peer: Some(peer.into()),
            vhost: Some(name),
            user: Some(name),
            client: Some(name),
        };
        let limits = policy.identify(&who, syntax);
        let limit = limits.limit(Direction::ToBroker, address.as_bytes());
        if limit.size.0 > 0 || limit == default_limit(policy, Direction::ToBroker) {
            return None;
        }
        rule = Some(Arc::clone(&limit.rule));
    }
    rule
}

/// Whether the size of sent messages is limited.
fn enforcement(policy: &Policy) -> Check {
    let mut rules = Vec::from_iter(
        policy
            .usage()
            .filter(|it| it.direction == Direction::ToBroker),
    );
    let default = rules.pop().expect("the default comes last");
    let add_default =
        "Set --max-message-size. `sizegate suggest` proposes limits that fit the traffic.";
    let counted = counted(rules.len(), "rule");
    match default.limit.size.0 {
        0 if rules.iter().all(|it| it.limit.size.0 == 0) => {
            Topic::Limits.fail("no limit is set for the size of sent messages", add_default)
        }
        _ if policy.mode() == Mode::DryRun => Topic::Limits.fail(
            "this is a dry run, so no limit is enforced",
            "Remove --dry-run.",
        ),
        0 if default.has_applied => Topic::Limits.fail(
            "clients send messages that match no rule, and these have no limit",
            add_default,
        ),
        0 => Topic::Limits
            .unknown(format!(
                "there is no default beside {counted}, so other clients would have no limit"
            ))
            .advise(add_default),
        size if rules.is_empty() => {
            Topic::Limits.ok(format!("limits are enforced: {}", size_text(size)))
        }
        size => Topic::Limits.ok(format!(
            "limits are enforced: {}, and {counted}",
            size_text(size)
        )),
    }
}

/// A note if some rules lift the limit.
fn exemptions(policy: &Policy) -> Option<Check> {
    let mut rules = Vec::from_iter(
        policy
            .usage()
            .filter(|it| it.direction == Direction::ToBroker),
    );
    rules.pop().expect("the default comes last");
    rules.retain(|it| it.limit.size.0 == 0);
    let first = without_signatures(&rules.first()?.limit.rule);
    Some(Topic::Limits.note(match rules.len() {
        1 => format!("{first} permits any size"),
        all => format!("{all} rules permit any size, such as {first}"),
    }))
}
