//! Finds the rules that never apply, because other rules always come first.
//!
//! Each rule is tried on a few examples: its own selectors, with a character that no other rule names instead
//! of each wildcard. A rule that wins for such an example wins for every name of that form. This
//! takes a few lookups for each rule, and never compares all pairs.
//!
//! An example has only the names that its rule asks for. `catch_alls` repeats the search with further ones.

use std::collections::HashMap;
use std::fmt;
use std::net::IpAddr;

use ipnet::{IpNet, IpSub};

use super::catch_alls;
use super::explain::precedence_for;
use crate::QuotaKind;
use crate::matcher::clients::Reading;
use crate::matcher::rule_set::{RuleId, RuleSet, with_ids};
use crate::pattern::Pattern;
use crate::rules::rule::{AnyRule, address_of};
use crate::{
    AddressPattern, AddressSyntax, Direction, Glob, GroupName, Identity, Policy, PolicySpec, Rule,
    Selector,
};

/// A rule that never applies.
pub(crate) struct Shadowed<'a, R> {
    pub(crate) id: RuleId,
    pub(crate) rule: &'a R,
    pub(crate) why: Shadow<'a>,
}

/// Why a rule never applies.
pub(crate) enum Shadow<'a> {
    /// Its user or vhost contradicts its group.
    NotInGroup(&'a GroupName),
    /// Another rule always comes first.
    Behind {
        winner: &'a dyn AnyRule,
        /// Why it comes first, as the predicate of a sentence.
        advantage: &'static str,
        /// Whether only the order on the command line decides.
        is_tie: bool,
    },
}

/// The reason and the remedy.
impl fmt::Display for Shadow<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotInGroup(group) => write!(
                f,
                "never applies, because its user or vhost is not in the group; remove group:{group}, or add the \
                 user with --group"
            ),
            Self::Behind {
                winner,
                advantage,
                is_tie,
            } => {
                let remedy = match is_tie {
                    true => "put this rule before it, or remove one of them",
                    false => "add its selectors to this rule, or narrow it",
                };
                let winner = winner.text();
                write!(
                    f,
                    "never applies: it is shadowed by {winner}, which {advantage}; {remedy}"
                )
            }
        }
    }
}

/// A rule of any kind that applies to no client, or to hardly any.
#[derive(Debug)]
pub struct ShadowedRule<'a> {
    /// Its text.
    pub rule: &'a str,
    /// The text of a rule that comes before it for all its clients, if there is one.
    pub winner: Option<&'a str>,
    /// The reason and the remedy.
    pub hint: String,
}

/// The rules that others shadow. `spec` is the configuration of the policy.
pub fn shadowed_rules<'a>(
    policy: &'a Policy,
    spec: &'a PolicySpec,
    syntaxes: &[AddressSyntax],
) -> Vec<ShadowedRule<'a>> {
    let mut found = Vec::new();
    for direction in Direction::ALL {
        let (set, rules) = (&policy.sizes.of(direction).set, spec.of(direction).0);
        found.extend(described(set, rules, syntaxes).map(|(_, it)| it));
    }
    for (kind, set) in policy.quotas().into_iter().flat_map(|it| it.kinds()) {
        for (quota, mut shadowed) in described(set, set.values(), syntaxes) {
            // `--rate user:a=0` is a rule of two kinds, and the other one may apply.
            if quota.amount == 0 && kind != QuotaKind::Connections {
                shadowed.hint = format!("as a {}, it {}", kind.name(), shadowed.hint);
                shadowed.winner = None;
            }
            found.push(shadowed);
        }
    }
    if let Some(set) = &policy.actions {
        found.extend(described(set, set.values(), syntaxes).map(|(_, it)| it));
    }
    if let Some(set) = &policy.on_excess {
        found.extend(described(set, set.values(), syntaxes).map(|(_, it)| it));
    }
    if let Some(set) = &policy.unadvertised {
        found.extend(described(set, set.values(), syntaxes).map(|(_, it)| it));
    }
    found
}

/// The rules for sent messages that never apply. `rules` are those from which the policy was compiled.
pub fn shadowed_ids(policy: &Policy, rules: &[Rule], syntaxes: &[AddressSyntax]) -> Vec<RuleId> {
    let found = find(&policy.sizes.sent.set, rules, syntaxes);
    found.into_iter().map(|it| it.id).collect()
}

impl Policy {
    /// The rules that apply to no address of these syntaxes, each with the reason and the remedy. `spec`
    /// is the configuration of this policy.
    pub fn shadowed<'a>(
        &self,
        spec: &'a PolicySpec,
        syntaxes: &[AddressSyntax],
    ) -> Vec<(&'a Rule, String)> {
        let of = |direction| {
            let set = &self.sizes.of(direction).set;
            described(set, spec.of(direction).0, syntaxes).map(|(rule, it)| (rule, it.hint))
        };
        Direction::ALL.into_iter().flat_map(of).collect()
    }
}

/// The rules that apply to no client or to hardly any.
fn described<'a, R: AnyRule, V>(
    set: &RuleSet<V>,
    rules: &'a [R],
    syntaxes: &[AddressSyntax],
) -> impl Iterator<Item = (&'a R, ShadowedRule<'a>)> + use<'a, R, V> {
    let mut hints = catch_alls::hints(set, rules, syntaxes);
    let mut winners = HashMap::new();
    for Shadowed { id, rule, why } in find(set, rules, syntaxes) {
        hints.insert(id, (rule, why.to_string()));
        if let Shadow::Behind { winner, .. } = why {
            winners.insert(id, winner.text());
        }
    }
    hints.into_iter().map(move |(id, (rule, hint))| {
        let (text, winner) = (rule.text(), winners.get(&id).copied());
        (
            rule,
            ShadowedRule {
                rule: text,
                winner,
                hint,
            },
        )
    })
}

/// What the example for a rule has, if the rule has no selector for it.
#[derive(Clone, Copy, Debug)]
pub(super) enum Assumed {
    Nothing,
    /// Any address in this network.
    Network(IpNet),
    ClientId,
    UserName,
}

/// The rules that apply to no address of these syntaxes. `set` is compiled from `rules`.
pub(crate) fn find<'a, R: AnyRule, V>(
    set: &RuleSet<V>,
    rules: &'a [R],
    syntaxes: &[AddressSyntax],
) -> Vec<Shadowed<'a, R>> {
    find_assuming(Assumed::Nothing, set, rules, syntaxes)
}

/// The rules that never apply, if only some clients are considered.
pub(super) fn find_assuming<'a, R: AnyRule, V>(
    assumed: Assumed,
    set: &RuleSet<V>,
    rules: &'a [R],
    syntaxes: &[AddressSyntax],
) -> Vec<Shadowed<'a, R>> {
    let mut members = HashMap::<_, Vec<_>>::new();
    for group in set.clients().declared() {
        members.entry(&group.name).or_default().extend(&group.users);
    }

    let cost = syntaxes
        .iter()
        .map(|&syntax| set.cost(syntax))
        .max()
        .unwrap_or(0);
    let comparisons = MIN_COMPARISONS.max(COMPARISONS_PER_RULE * rules.len());
    let needed = SPARE_LOOKUPS + DEPTHS.len() * syntaxes.len() * rules.len();
    let mut search = ShadowSearch {
        set,
        assumed,
        members: &members,
        syntaxes,
        lookups: needed.min(comparisons / (1 + cost)),
    };

    with_ids(rules)
        .filter_map(|(id, rule)| {
            let why = search.shadow(id, rules)?;
            Some(Shadowed { id, rule, why })
        })
        .collect()
}

/// The search among the rules of one kind.
struct ShadowSearch<'a, V> {
    set: &'a RuleSet<V>,
    assumed: Assumed,
    members: &'a HashMap<&'a GroupName, Vec<&'a Glob>>,
    syntaxes: &'a [AddressSyntax],
    /// The lookups that are left.
    lookups: usize,
}

impl<V> ShadowSearch<'_, V> {
    /// Why a rule never applies; `None` if it may apply.
    fn shadow<'r>(&mut self, id: RuleId, rules: &'r [impl AnyRule]) -> Option<Shadow<'r>> {
        let rule = rules.get(id.index())?;
        let mut network = None;
        let mut client = None;
        let mut user = None;
        let mut vhost = None;
        let mut any_user = None;
        match self.assumed {
            Assumed::Nothing => {}
            Assumed::Network(it) => network = Some(it),
            Assumed::ClientId => client = Some(UNNAMED.to_owned()),
            Assumed::UserName => any_user = Some(UNNAMED),
        }

        for selector in rule.selectors() {
            match selector {
                Selector::Peer(it) => network = Some(*it),
                Selector::Client(it) => client = Some(name(it)),
                Selector::User(it) => user = Some(it),
                Selector::Group(it) => vhost = it.vhost(),
                Selector::Vhost(it) => vhost = Some(it),
                Selector::Address(_) => {}
            }
        }

        let pattern = address_of(rule.selectors());
        let members = rule
            .group()
            .filter(|_| user.is_none())
            .and_then(|group| self.members.get(group));
        let users = members.into_iter().flatten().map(|&member| Some(member));
        let has_depth = vhost.is_some_and(|it| it.text().contains('#'))
            || pattern.is_some_and(|it| it.text().contains(['#', '*', '>']));
        let depths = DEPTHS.iter().take(if has_depth { DEPTHS.len() } else { 1 });
        let are_names = user.is_none_or(|it| it.wildcard().is_none())
            && vhost.is_none_or(|it| it.wildcard().is_none());

        let mut shadow = None;
        for user in users.chain(members.is_none().then_some(user)) {
            for &depth in depths.clone() {
                let user = user.map(name);
                let vhost = vhost.map(|it| words(it.text(), '.', depth));
                let who = Identity {
                    peer: None,
                    vhost: vhost.as_deref(),
                    user: user.as_deref().or(any_user),
                    client: client.as_deref(),
                };

                for (syntax, address) in addresses(pattern, self.syntaxes, depth) {
                    let mut peer = network.map(|network| network.broadcast());
                    // A winner for a part of the network says nothing about the rest, so the search goes on below it.
                    let (client, first) = loop {
                        self.lookups = self.lookups.checked_sub(1)?;
                        // No vhost is implied, because any MQTT client can name another one.
                        let client = self
                            .set
                            .clients()
                            .know(Reading::complete(Identity { peer, ..who }));
                        let first = self.set.first(&client, address.as_bytes(), syntax);
                        let winner = first.and_then(|id| rules.get(id.index()));
                        peer = winner
                            .zip(network)
                            .and_then(|(winner, own)| address_below(winner, own));
                        if peer.is_none() {
                            break (client, first);
                        }
                    };

                    if let Some(group) = rule.group().filter(|group| client.fit_in(group).is_none())
                    {
                        return are_names.then_some(Shadow::NotInGroup(group));
                    }
                    let Some(first) = first else {
                        continue;
                    };
                    let winner = rules.get(first.index())?;
                    if first == id {
                        return None;
                    }

                    let precedence_for =
                        |rule, id| precedence_for(rule, id, &client, Some(&address), syntax);
                    if shadow.is_none()
                        && let (Some(own), Some(other)) =
                            (precedence_for(rule, id), precedence_for(winner, first))
                    {
                        shadow = Some(Shadow::Behind {
                            winner,
                            advantage: other.advantage_over(&own),
                            is_tie: other.ties_with(&own),
                        });
                    }
                }
            }
        }

        shadow
    }
}

/// The highest address of `network` that is below the network of a rule.
fn address_below(rule: &impl AnyRule, network: IpNet) -> Option<IpAddr> {
    let Some(Selector::Peer(part)) = rule.selectors().first() else {
        return None;
    };
    let below = match part.network() {
        IpAddr::V4(first) => IpAddr::V4(first.saturating_sub(1)),
        IpAddr::V6(first) => IpAddr::V6(first.saturating_sub(1)),
    };
    (network.contains(&below) && !part.contains(&below)).then_some(below)
}

/// Examples for the addresses that a pattern matches.
fn addresses(
    pattern: Option<&AddressPattern>,
    syntaxes: &[AddressSyntax],
    depth: usize,
) -> impl Iterator<Item = (AddressSyntax, String)> {
    let any = move || format!("{UNNAMED}{}", format!("/{UNNAMED}.{UNNAMED}").repeat(depth));
    syntaxes.iter().flat_map(move |&syntax| {
        let readings = pattern
            .into_iter()
            .flat_map(move |pattern| pattern.readings(syntax));
        let examples = readings.filter_map(move |(pattern, _)| {
            let canonical = pattern.canonical();
            let text = match (syntax, pattern.routed_topics()) {
                (AddressSyntax::Topic, Some(topics)) => topics,
                (AddressSyntax::Topic, None) if pattern.is_amqp_only() => return None,
                _ if syntax == AddressSyntax::Topic || pattern.is_bare_pattern() => {
                    pattern.with_hash().into_owned()
                }
                _ => canonical,
            };
            Some(match pattern.has_word_wildcards() {
                true => {
                    words(&words(&text, '/', depth), '.', depth).replace(['*', '+', '#'], UNNAMED)
                }
                false => text.replace('*', &any()),
            })
        });

        examples
            .chain(pattern.is_none().then(any))
            .map(move |example| (syntax, example))
    })
}

/// An example for a pattern of words, with `depth` words for each `#`.
fn words(text: &str, separator: char, depth: usize) -> String {
    let words = text.split(separator).flat_map(|word| match word {
        "#" => std::iter::repeat_n(UNNAMED, depth),
        "*" => std::iter::repeat_n(UNNAMED, 1),
        word => std::iter::repeat_n(word, 1),
    });
    Vec::from_iter(words).join(&separator.to_string())
}

/// An example for a pattern of characters.
fn name(pattern: &Glob) -> String {
    pattern.text().replace('*', UNNAMED)
}

/// A text that no rule contains.
const UNNAMED: &str = "\0";
/// The numbers of words that are tried for a wildcard.
const DEPTHS: [usize; 5] = [9, 0, 1, 2, 3];
/// The lookups for the members of groups, besides those for each rule.
const SPARE_LOOKUPS: usize = 200_000;
/// The work after which the search ends. Only patterns that no table tells apart, such as `*7*`, need more.
const COMPARISONS_PER_RULE: usize = 100;
/// The work that is allowed for any number of rules.
const MIN_COMPARISONS: usize = 2_000_000;
