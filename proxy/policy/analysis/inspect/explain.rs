//! Explains which rule applies to a message, and why the others do not.

use std::fmt;
use std::sync::Arc;

use crate::decide::client_rules::{ClientNames, ClientRule};
use crate::decide::quota::further_rule;
use crate::matcher::clients::{KnownClient, Reading};
use crate::matcher::precedence::Precedence;
use crate::matcher::rule_set::{RuleId, RuleSet, with_ids};
use crate::pattern::AddressMap;
use crate::pattern::Fit;
use crate::rules::rule::{AnyRule, address_of};
use crate::{
    AddressPattern, AddressSyntax, ClientAction, Direction, Identity, Limit, OnExcess, Policy,
    PolicySpec, Quota, QuotaKind, Selector,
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
    /// Why each rule but the chosen one does not apply. Those that match come first.
    fn reasons<'a, R: AnyRule>(
        &self,
        rules: &'a [R],
        chosen: Option<RuleId>,
        client: &KnownClient<'_>,
    ) -> Vec<(&'a R, WhyNot)> {
        let precedence_for = |id, rule| precedence_for(rule, id, client, self.address, self.syntax);
        let first = chosen.and_then(|id| precedence_for(id, rules.get(id.index())?));
        let is_default_chosen =
            chosen.is_some_and(|id| rules.get(id.index()).is_some_and(R::is_default));

        let mut matching = Vec::new();
        let mut others = Vec::new();
        let mut defaults = Vec::new();
        for (id, rule) in with_ids(rules).filter(|&(id, _)| Some(id) != chosen) {
            if let Some(later) = precedence_for(id, rule) {
                let first = first.as_ref().filter(|&first| *first < later);
                if rule.is_default() && !is_default_chosen {
                    defaults.push((rule, WhyNot::Matching(DEFAULT.to_owned())));
                    continue;
                }
                let reason = first.map_or(OTHER_NAME, |first| first.advantage_over(&later));
                let reason = format!("matches, but the chosen rule {reason}");
                matching.push((rule, WhyNot::Matching(reason)));
                continue;
            }

            let mismatches = rule.selectors().iter().filter(|selector| match selector {
                Selector::Address(pattern) => {
                    address_fit(pattern, self.address, self.syntax).is_none()
                }
                _ => !client.matches(selector),
            });
            others.push((rule, self.describe(mismatches, client)));
        }

        matching.extend(others);
        matching.extend(defaults);
        matching
    }

    /// Names a selector that does not match, or else the names that the question lacks.
    fn describe<'a>(
        &self,
        mismatches: impl Iterator<Item = &'a Selector>,
        client: &KnownClient<'_>,
    ) -> WhyNot {
        let mut missing = Vec::new();
        for selector in mismatches {
            match self.missing_name(selector, client) {
                Some(kind) => missing.push(kind),
                None => return WhyNot::Mismatch(selector.clone()),
            }
        }
        missing.dedup();
        WhyNot::Undecided(missing)
    }

    /// The kind of a name that a selector asks for, and that the question lacks.
    fn missing_name(&self, selector: &Selector, client: &KnownClient<'_>) -> Option<&'static str> {
        // An MQTT user name such as `shop:alice` may have named the vhost.
        let is_split = client.names().user != self.who.user;
        let who = if is_split { *client.names() } else { self.who };
        let (kind, is_missing) = match selector {
            Selector::Peer(_) => ("peer", who.peer.is_none()),
            Selector::Address(_) => ("address", self.address.is_none()),
            Selector::Client(_) => ("client", who.client.is_none()),
            Selector::Group(group) if who.user.is_some() => {
                ("vhost", group.vhost().is_some() && who.vhost.is_none())
            }
            Selector::User(_) | Selector::Group(_) => ("user", who.user.is_none()),
            Selector::Vhost(_) => ("vhost", who.vhost.is_none()),
        };
        is_missing.then_some(kind)
    }
}

/// Why a rule was not chosen. It prints as the predicate of a sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WhyNot {
    /// It matches, or it is a default, and has lost for this reason.
    Matching(String),
    /// It asks for names of these kinds, which the question lacks.
    Undecided(Vec<&'static str>),
    /// This selector does not match.
    Mismatch(Selector),
}

impl fmt::Display for WhyNot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Matching(reason) => f.write_str(reason),
            Self::Undecided(kinds) => write!(
                f,
                "may apply, but the message is missing {}:",
                kinds.join(": and ")
            ),
            Self::Mismatch(selector) => write!(f, "{selector} does not match"),
        }
    }
}

/// The answer to a [`Question`].
#[derive(Clone, Debug)]
pub struct Explanation<'a> {
    /// The limit that applies.
    pub limit: &'a Limit,
    /// The other limits, each with the reason why it does not apply. Those that match come first.
    pub others: Vec<(&'a Limit, WhyNot)>,
}

impl Policy {
    /// Explains a limit. `spec` is the configuration of this policy.
    pub fn explain<'a>(
        self: &'a Arc<Self>,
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

        let limits = self.limits(&ClientNames::new(who, known_as, syntax));
        let chosen = limits.rule(direction, address.map(str::as_bytes).as_slice());

        let client = self.clients.know(self.reading(&who, syntax));
        let (rules, default) = spec.of(direction);
        let reasons = question.reasons(rules, chosen, &client).into_iter();
        let mut matching = Vec::from_iter(reasons.map(|(rule, why)| (rule.limit(), why)));
        let mut limit = default;
        if let Some(winner) = chosen.and_then(|id| rules.get(id.index())) {
            matching.push((default, WhyNot::Matching(DEFAULT.to_owned())));
            limit = winner.limit();
        }

        let raised =
            address.and_then(|address| limits.management(direction, chosen, address.as_bytes()));
        if let Some(least) = raised.and(self.options.management.as_ref()) {
            matching.insert(0, (limit, WhyNot::Matching(MANAGEMENT.to_owned())));
            limit = least;
        }

        Explanation {
            limit,
            others: matching,
        }
    }
}

/// The answer to a [`Question`] for another kind of rule.
#[derive(Debug)]
pub struct Choice<'a, R> {
    /// The rule that applies.
    pub rule: Option<&'a R>,
    /// The other rules, each with the reason why it was not chosen.
    pub others: Vec<(&'a R, WhyNot)>,
}

/// Explains the quota of each kind that has rules.
pub fn explain_quotas<'a>(
    policy: &'a Policy,
    question: &Question<'_>,
) -> Vec<(QuotaKind, Choice<'a, Quota>)> {
    let kinds = policy.quotas().into_iter().flat_map(|it| it.kinds());
    let choices = kinds.map(|(kind, set)| {
        // Each reading of the names is charged.
        let own = policy.reading_for_quotas(&question.who, question.syntax);
        let known_as = question.known_as.map(Reading::complete);
        let further = known_as.and_then(|it| further_rule(set, it));
        let ids = Vec::from_iter(set.first_for(own).into_iter().chain(further));
        let mut choice = choice(set, ids.first().copied(), own, question);
        for (rule, why) in &mut choice.others {
            if ids.iter().any(|&id| std::ptr::eq(set.value(id), *rule)) {
                *why = WhyNot::Matching(ALSO_APPLIES.to_owned());
            }
        }
        (kind, choice)
    });
    choices.collect()
}

/// Explains the action on an oversized message, if there are rules for it.
pub fn explain_action<'a>(
    policy: &'a Arc<Policy>,
    question: &Question<'_>,
) -> Option<Choice<'a, ClientRule<ClientAction>>> {
    let rules = policy.actions.as_ref()?;
    let names = ClientNames::new(question.who, question.known_as, question.syntax);
    let warning = policy.warning_rule(&names, &policy.limits(&names));
    let chosen = warning.or_else(|| policy.refusing_rule(&names));
    let own = policy.reading(&question.who, question.syntax);
    Some(choice(rules, chosen, own, question))
}

/// Explains the action on a message beyond a rate, if `--on-excess` is set.
pub fn explain_excess<'a>(
    policy: &'a Policy,
    question: &Question<'_>,
) -> Option<Choice<'a, ClientRule<OnExcess>>> {
    let names = ClientNames::new(question.who, question.known_as, question.syntax);
    let own = policy.reading(&question.who, question.syntax);
    let chosen = policy.excess_rule(&names);
    Some(choice(policy.on_excess.as_ref()?, chosen, own, question))
}

fn choice<'a, R: AnyRule>(
    set: &'a RuleSet<R>,
    chosen: Option<RuleId>,
    reading: Reading<'_>,
    question: &Question<'_>,
) -> Choice<'a, R> {
    Choice {
        rule: chosen.map(|id| set.value(id)),
        others: question.reasons(set.values(), chosen, &set.clients().know(reading)),
    }
}

/// The precedence of a rule for a message; `None` if it does not match.
pub(super) fn precedence_for(
    rule: &impl AnyRule,
    id: RuleId,
    client: &KnownClient<'_>,
    address: Option<&str>,
    syntax: AddressSyntax,
) -> Option<Precedence> {
    let selectors = rule.selectors();
    let fit = match address_of(selectors) {
        Some(pattern) => Some(address_fit(pattern, address, syntax)?),
        None => None,
    };
    let member = rule.group().and_then(|group| client.fit_in(group));
    let matches = selectors.iter().all(|it| client.matches(it));
    matches.then(|| Precedence::of(selectors, id, member, fit))
}

/// How specific the best reading of a pattern is that matches an address.
pub(super) fn address_fit(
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

const DEFAULT: &str = "applies only if no rule matches";
const OTHER_NAME: &str = "has a smaller limit for the user name read as VHOST:USER";
const ALSO_APPLIES: &str = "applies too, to the user name read as VHOST:USER";
const MANAGEMENT: &str = "is smaller, and does not name this management address of AMQP 1.0 (RabbitMQ has only /management)";
