//! Explains which rule applies to a message, and why the others do not.

use std::sync::{Arc, Mutex, PoisonError};

use super::clients::KnownClient;
use super::pattern::AddressMap;
use super::precedence::{Fit, Precedence};
use super::{
    AddressPattern, AddressSyntax, Direction, Identity, Limit, Policy, PolicySpec, Rule, Selector,
};

/// A message whose limit is to be explained.
#[derive(Clone, Copy, Debug)]
pub struct Question<'a> {
    /// Its client.
    pub who: Identity<'a>,
    /// Other names by which the broker may know the client.
    pub known_as: Option<Identity<'a>>,
    /// Its direction.
    pub direction: Direction,
    /// Its address; without one, no rule with an address matches.
    pub address: Option<&'a str>,
    /// How the address is interpreted.
    pub syntax: AddressSyntax,
}

impl Question<'_> {
    /// Names a selector that does not match, or else the names that the question lacks.
    fn describe<'a>(&self, mismatches: impl Iterator<Item = &'a Selector>) -> String {
        let (who, mut missing) = (self.who, Vec::new());
        for selector in mismatches {
            missing.push(match selector {
                Selector::Peer(_) if who.peer.is_none() => "peer:",
                Selector::Address(_) if self.address.is_none() => "address:",
                Selector::Client(_) if who.client.is_none() => "client:",
                Selector::User(_) | Selector::Group(_) if who.user.is_none() => "user:",
                Selector::Group(it) if it.vhost().is_some() && who.vhost.is_none() => "vhost:",
                Selector::Vhost(_) if who.vhost.is_none() => "vhost:",
                _ => return format!("{selector} does not match"),
            });
        }
        missing.dedup();
        format!(
            "may apply, but the message is missing {}",
            missing.join(" and ")
        )
    }
}

/// The answer to a [`Question`].
#[derive(Clone, Debug)]
pub struct Explanation<'a> {
    /// The limit that applies.
    pub limit: &'a Limit,
    /// The other limits, each with the reason why it does not apply. Those that match come first.
    pub others: Vec<(&'a Limit, String)>,
}

impl Policy {
    /// Explains a limit. `spec` is the configuration of this policy.
    #[doc(hidden)]
    pub fn explain<'a>(
        self: &Arc<Self>,
        spec: &'a PolicySpec,
        question: &Question<'_>,
    ) -> Explanation<'a> {
        let Question {
            who,
            known_as,
            direction,
            address,
            syntax,
        } = *question;
        let limits = known_as
            .iter()
            .fold(self.identify(&who, syntax), |limits, other| {
                limits.or_known_as(other)
            });
        let position = limits.position(direction, address.map(str::as_bytes).as_slice());
        let chosen = self.table(direction, syntax).given(position);
        let client = self.clients.know(&who, syntax);
        let (rules, default) = spec.of(direction);
        let place = |given, rule| place(rule, given, &client, address, syntax);
        let winner = rules.get(chosen);
        let first = winner.and_then(|rule| place(chosen, rule).ok());
        let (mut matching, mut others) = (Vec::new(), Vec::new());
        for (given, rule) in rules
            .iter()
            .enumerate()
            .filter(|&(given, _)| given != chosen)
        {
            match place(given, rule) {
                Ok(later) => {
                    let first = first.as_ref().filter(|&first| *first < later);
                    let reason = first.map_or(OTHER_NAME, |first| first.advantage_over(&later));
                    matching.push((
                        rule.limit(),
                        format!("matches, but the chosen rule {reason}"),
                    ));
                }
                Err(_) => {
                    let mismatches = rule.selectors().iter().filter(|it| match it {
                        Selector::Address(pattern) => {
                            address_fit(pattern, address, syntax).is_none()
                        }
                        _ => !client.matches(it),
                    });
                    others.push((rule.limit(), question.describe(mismatches)));
                }
            }
        }
        matching.extend(others);
        matching.extend(winner.map(|_| (default, "applies only if no rule matches".to_owned())));
        let mut limit = winner.map_or(default, Rule::limit);
        let raised = address.and_then(|it| limits.management(direction, position, it.as_bytes()));
        if let Some(least) = raised.and(self.management.as_ref()) {
            matching.insert(0, (limit, MANAGEMENT.to_owned()));
            limit = lasting(least);
        }
        Explanation {
            limit,
            others: matching,
        }
    }
}

/// A copy of the limit of management addresses that outlives its policy.
///
/// An explanation borrows only from the [`PolicySpec`], which lacks this limit. One copy of each size is kept
/// until the program ends.
fn lasting(limit: &Limit) -> &'static Limit {
    static COPIES: Mutex<Vec<&'static Limit>> = Mutex::new(Vec::new());
    let mut copies = COPIES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(copy) = copies.iter().find(|copy| **copy == limit) {
        return copy;
    }
    let copy = Box::leak(Box::new(limit.clone()));
    copies.push(copy);
    copy
}

/// The precedence of a rule for a message, or its first selector that does not match.
pub(super) fn place<'a>(
    rule: &'a Rule,
    given: usize,
    client: &KnownClient<'_>,
    address: Option<&str>,
    syntax: AddressSyntax,
) -> Result<Precedence, &'a Selector> {
    let fit = rule
        .address()
        .and_then(|it| address_fit(it, address, syntax));
    let mismatch = rule.selectors().iter().find(|selector| match selector {
        Selector::Address(_) => fit.is_none(),
        _ => !client.matches(selector),
    });
    let member = rule.group().and_then(|group| client.fit_in(group));
    mismatch.map_or_else(|| Ok(Precedence::of(rule, given, member, fit)), Err)
}

/// How specific the best reading of a pattern is that matches an address.
fn address_fit(
    pattern: &AddressPattern,
    address: Option<&str>,
    syntax: AddressSyntax,
) -> Option<Fit> {
    let readings = pattern.readings(syntax).map(|(it, fit)| ((), it, fit));
    let (map, mut best) = (AddressMap::new(readings, syntax), None);
    map.find((), address?.as_bytes(), syntax, |fit| {
        best = best.max(Some(fit))
    });
    best
}

const OTHER_NAME: &str = "has a smaller limit for the user name read as VHOST:USER";
const MANAGEMENT: &str = "is smaller, and does not name this management address of AMQP 1.0";
