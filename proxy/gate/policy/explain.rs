//! Explains which rule applies to a message, and why the others do not.

use std::sync::Arc;

use super::clients::KnownClient;
use super::pattern::AddressMap;
use super::precedence::Precedence;
use super::{AddressSyntax, Direction, Identity, Limit, Policy, PolicySpec, Rule, Selector};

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
                Err(selector) => others.push((rule.limit(), format!("{selector} does not match"))),
            }
        }
        matching.extend(others);
        matching.extend(winner.map(|_| (default, "applies only if no rule matches".to_owned())));
        Explanation {
            limit: winner.map_or(default, Rule::limit),
            others: matching,
        }
    }
}

/// The precedence of a rule for a message, or its first selector that does not match.
pub(super) fn place<'a>(
    rule: &'a Rule,
    given: usize,
    client: &KnownClient<'_>,
    address: Option<&str>,
    syntax: AddressSyntax,
) -> Result<Precedence, &'a Selector> {
    let mut fit = None;
    if let Some((pattern, address)) = rule.address().zip(address) {
        let mut map = AddressMap::default();
        for (pattern, fit) in pattern.readings(syntax) {
            map.insert(&pattern, syntax, fit);
        }
        map.find(address.as_bytes(), syntax, |found| {
            fit = fit.max(Some(found))
        });
    }
    let mismatch = rule.selectors().iter().find(|selector| match selector {
        Selector::Address(_) => fit.is_none(),
        _ => !client.matches(selector),
    });
    let member = rule.group().and_then(|group| client.fit_in(group));
    mismatch.map_or_else(|| Ok(Precedence::of(rule, given, member, fit)), Err)
}

const OTHER_NAME: &str = "has a smaller limit for the user name read as VHOST:USER";
