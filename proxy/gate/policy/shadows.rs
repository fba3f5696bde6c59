//! Finds the rules that never apply, because other rules always come first.
//!
//! Each rule is tried on a few examples: its own selectors, with a character that no other rule names in
//! place of each wildcard. A rule that wins for such an example wins for every name of that form. This
//! takes a few lookups for each rule, and never compares all pairs.

use std::collections::HashMap;

use super::explain::place;
use super::pattern::Pattern;
use super::{
    AddressPattern, AddressSyntax, Direction, Glob, GroupName, Identity, Policy, PolicySpec, Rule,
    Selector,
};

impl Policy {
    /// The rules that apply to no address of these syntaxes, each with the reason and the remedy. `spec`
    /// is the configuration of this policy.
    #[doc(hidden)]
    pub fn shadowed<'a>(
        &self,
        spec: &'a PolicySpec,
        syntaxes: &[AddressSyntax],
    ) -> Vec<(&'a Rule, String)> {
        let mut members = HashMap::<_, Vec<_>>::new();
        for group in &spec.groups {
            members.entry(&group.name).or_default().extend(&group.users);
        }
        let mut found = Vec::new();
        for direction in Direction::ALL {
            let (rules, _) = spec.of(direction);
            let tables = syntaxes
                .iter()
                .map(|&it| self.table(direction, it).cost())
                .max();
            let comparisons = MIN_COMPARISONS.max(COMPARISONS_PER_RULE * rules.len());
            let lookups = comparisons / (1 + self.clients.cost() + tables.unwrap_or(0));
            let lookups = lookups.min(SPARE_LOOKUPS + DEPTHS.len() * syntaxes.len() * rules.len());
            let mut search = Search {
                policy: self,
                rules,
                members: &members,
                direction,
                syntaxes,
                lookups,
            };
            let rules = rules.iter().enumerate();
            found
                .extend(rules.filter_map(|(given, rule)| Some((rule, search.fault(given, rule)?))));
        }
        found
    }
}

/// The search among the rules of one direction.
struct Search<'a> {
    policy: &'a Policy,
    rules: &'a [Rule],
    members: &'a HashMap<&'a GroupName, Vec<&'a Glob>>,
    direction: Direction,
    syntaxes: &'a [AddressSyntax],
    /// The lookups that are left.
    lookups: usize,
}

impl Search<'_> {
    /// Why a rule never applies; `None` if it may apply.
    fn fault(&mut self, given: usize, rule: &Rule) -> Option<String> {
        let (mut network, mut client, mut user, mut vhost) = (None, None, None, None);
        for selector in rule.selectors() {
            match selector {
                Selector::Peer(it) => network = Some(it),
                Selector::Client(it) => client = Some(name(it)),
                Selector::User(it) => user = Some(it),
                Selector::Group(it) => vhost = it.vhost(),
                Selector::Vhost(it) => vhost = Some(it),
                Selector::Address(_) => {}
            }
        }
        let members = rule
            .group()
            .filter(|_| user.is_none())
            .and_then(|it| self.members.get(it));
        let users = members.into_iter().flatten().map(|&it| Some(it));
        let has_depth = vhost.is_some_and(|it| it.text().contains('#'))
            || rule
                .address()
                .is_some_and(|it| it.text().contains(['#', '*', '>']));
        let depths = DEPTHS.iter().take(if has_depth { DEPTHS.len() } else { 1 });
        let are_names = user.is_none_or(|it| it.wildcard().is_none())
            && vhost.is_none_or(|it| it.wildcard().is_none());
        let mut fault = None;
        for user in users.chain(members.is_none().then_some(user)) {
            for &depth in depths.clone() {
                let (user, vhost) = (user.map(name), vhost.map(|it| words(it.text(), '.', depth)));
                let who = Identity {
                    peer: network.map(|it| it.broadcast()),
                    vhost: vhost.as_deref(),
                    user: user.as_deref(),
                    client: client.as_deref(),
                };
                for (syntax, address) in addresses(rule.address(), self.syntaxes, depth) {
                    self.lookups = self.lookups.checked_sub(1)?;
                    // As for AMQP, which implies no vhost: any MQTT client can name another one.
                    let client = self.policy.clients.know(&who, AddressSyntax::Name);
                    if let Some(group) = rule.group().filter(|it| client.fit_in(it).is_none()) {
                        return are_names.then(|| format!("never applies, because its user or vhost is not in the group; remove group:{group}, or add the user with --group"));
                    }
                    let table = self.policy.table(self.direction, syntax);
                    let first =
                        table.given(table.first(&client.scopes(), address.as_bytes(), syntax));
                    let Some(winner) = self.rules.get(first) else {
                        continue;
                    };
                    let is_subnet = matches!((winner.selectors().first(), network), (Some(Selector::Peer(other)), Some(own)) if !other.contains(own));
                    if first == given || is_subnet {
                        return None;
                    }
                    let place = |rule, given| place(rule, given, &client, Some(&address), syntax);
                    if fault.is_none()
                        && let (Ok(own), Ok(other)) = (place(rule, given), place(winner, first))
                    {
                        let remedy = match other.ties_with(&own) {
                            true => REORDER,
                            false => "add its selectors to this rule, or narrow it",
                        };
                        let (winner, advantage) =
                            (&winner.limit().rule, other.advantage_over(&own));
                        fault = Some(format!(
                            "never applies: it is shadowed by {winner}, which {advantage}; {remedy}"
                        ));
                    }
                }
            }
        }
        fault
    }
}

/// Examples for the addresses that a pattern matches.
fn addresses(
    pattern: Option<&AddressPattern>,
    syntaxes: &[AddressSyntax],
    depth: usize,
) -> impl Iterator<Item = (AddressSyntax, String)> {
    let any = move || format!("{UNNAMED}{}", format!("/{UNNAMED}.{UNNAMED}").repeat(depth));
    syntaxes.iter().flat_map(move |&syntax| {
        let readings = pattern.into_iter().flat_map(move |it| it.readings(syntax));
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
            .map(move |it| (syntax, it))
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

/// The remedy for a rule that is shadowed by one of the same precedence.
pub(super) const REORDER: &str = "put this rule before it, or remove one of them";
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
