//! Finds the rules that a catch-all outranks for nearly all clients.
//!
//! ```text
//! --rate peer:0.0.0.0/0=20msg/s    looks like a default, but has the highest rank
//! --rate user:backup=0             applies only to IPv6 clients
//! ```
//!
//! `client:*` and `user:*` do the same to rules of a lower rank. Such a rule can still apply, so it only gets a
//! warning. A merge or a suggestion keeps it.

use std::collections::{BTreeMap, HashSet};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};

use super::shadows::{Assumed, Shadow, find_assuming};
use crate::matcher::rule_set::{RuleId, RuleSet};
use crate::pattern::Fit;
use crate::rules::rule::AnyRule;
use crate::{AddressSyntax, Selector, SelectorKind};

/// The outranked rules, each with the reason and the remedy. `set` is compiled from `rules`.
pub(super) fn hints<'a, R: AnyRule, V>(
    set: &RuleSet<V>,
    rules: &'a [R],
    syntaxes: &[AddressSyntax],
) -> BTreeMap<RuleId, (&'a R, String)> {
    // Most files need no search. Several networks can cover all addresses, but only a wildcard covers all names.
    let may_cover = |name: SelectorKind| {
        let mut of_rank = rules.iter().filter(|&rule| highest(rule) == Some(name));
        of_rank.any(|rule| name == SelectorKind::Peer || is_catch_all(rule))
    };
    let outranked = |assumed, name| {
        let found = may_cover(name).then(|| find_assuming(assumed, set, rules, syntaxes));
        found
            .into_iter()
            .flatten()
            .filter_map(move |shadowed| match shadowed.why {
                Shadow::Behind { winner, .. } if highest(winner) == Some(name) => {
                    Some((shadowed.id, shadowed.rule, winner))
                }
                _ => None,
            })
    };
    let hint = |effect: &str, winner: &dyn AnyRule| {
        let remedy = remedy(winner);
        let winner = winner.text();
        format!("{effect}: it is shadowed by {winner}, which has precedence; {remedy}")
    };

    // A later hint for a rule replaces an earlier one, so the higher ranks come last.
    let mut hints = BTreeMap::new();
    for (assumed, name, effect) in [
        (
            Assumed::UserName,
            SelectorKind::User,
            "applies only to clients without a user name",
        ),
        (
            Assumed::ClientId,
            SelectorKind::Client,
            "applies only to clients without a client id",
        ),
    ] {
        for (id, rule, winner) in outranked(assumed, name) {
            // A second catch-all, or a rule that the winner narrows, is meant for the clients without that name.
            if winner.selectors().len() == 1 && !is_catch_all(rule) {
                hints.insert(id, (rule, hint(effect, winner)));
            }
        }
    }

    let [ipv4, ipv6] = [IpNet::V4(Ipv4Net::default()), IpNet::V6(Ipv6Net::default())];
    let also_in_ipv6: HashSet<_> = outranked(Assumed::Network(ipv6), SelectorKind::Peer)
        .map(|(id, ..)| id)
        .collect();
    for (id, rule, winner) in outranked(Assumed::Network(ipv4), SelectorKind::Peer) {
        let effect = match also_in_ipv6.contains(&id) {
            true => "never applies",
            false => "never applies to IPv4 clients",
        };
        hints.insert(id, (rule, hint(effect, winner)));
    }
    hints
}

/// The kind of the selector with the highest rank.
fn highest(rule: &dyn AnyRule) -> Option<SelectorKind> {
    rule.selectors().first().map(Selector::kind)
}

/// Whether each selector begins with a wildcard, or is a whole address family.
fn is_catch_all(rule: &dyn AnyRule) -> bool {
    let is_wide = |selector: &Selector| match selector {
        Selector::Group(_) => false,
        _ => Fit::of_selector(selector) == Fit::ANY,
    };
    rule.selectors().iter().all(is_wide)
}

/// A default has the lowest precedence, so it does what the catch-all was meant to do.
fn remedy(winner: &dyn AnyRule) -> String {
    let default = || {
        let rule = winner.label();
        let (_, default) = DEFAULTS.into_iter().find(|&(of, _)| of == rule.flag())?;
        Some(format!("{default} {}", rule.value()?))
    };
    match default().filter(|_| is_catch_all(winner) && winner.selectors().len() == 1) {
        Some(default) => {
            format!("replace it with the default {default}, or add its selector to this rule")
        }
        None => "add its selectors to this rule, or narrow it".to_owned(),
    }
}

/// Each flag for rules, and the flag for its default.
const DEFAULTS: [(&str, &str); 6] = [
    ("--limit", "--max-message-size"),
    ("--receive-limit", "--max-receive-size"),
    ("--rate", "--rate"),
    ("--connections", "--connections"),
    ("--on-oversize-for", "--on-oversize"),
    ("--on-excess", "--on-excess"),
];
