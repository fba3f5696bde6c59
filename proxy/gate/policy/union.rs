//! Rules that permit what any of several lists of rules permits.
//!
//! The larger size for equal selectors is not enough. If one list has `user:a=8Mi` and another `address:b=1Mi`,
//! the address ranks higher, so `user:a,address:b=8Mi` is added. Where no rule can name an overlap, the rule that
//! comes first is raised. In doubt, patterns count as overlapping.

use std::collections::{HashMap, HashSet};

use super::pattern::{Pattern, matches_user};
use super::precedence::{Fit, Precedence};
use super::rule_set::{RuleId, RuleSet};
use super::shadows::{self, Shadow};
use super::{AddressPattern, AddressSyntax, ByteSize, Limit, Rule, Selector};

/// Unites lists of rules, each with its default if it has one. The result needs the largest of the defaults.
pub fn unite(lists: &[(&[Rule], Option<u64>)]) -> Vec<Rule> {
    let mut all = in_order(lists);
    let mut places =
        HashMap::<_, _>::from_iter(all.iter().map(|it| it.selectors().to_vec()).zip(0..));
    let lists = Vec::from_iter(lists.iter().map(|it| RuleList::new(it.0, it.1, &places)));
    let (mut sizes, most) = (Vec::new(), all.len() + MAX_ADDED);
    while let Some(rule) = all.get(sizes.len()).cloned() {
        let (own, mut size) = (MergedRule::new(&rule, sizes.len()), rule.limit().ceiling());
        let mut overlaps = Vec::new();
        for list in &lists {
            size = size.max(list.search(&own, &mut overlaps));
        }
        for other in overlaps {
            let both = [rule.selectors(), other.selectors()].concat();
            let both = Rule::with_selectors(other.limit().size.0, "", &both);
            if both.selectors() == rule.selectors() || all.len() >= most {
                size = size.max(other.limit().ceiling());
            } else if other.limit().ceiling() > size && !places.contains_key(both.selectors()) {
                places.insert(both.selectors().to_vec(), all.len());
                all.push(both);
            }
        }
        sizes.push(size);
    }
    let rules = all.iter().zip(sizes).map(|(it, size)| resized(it, size));
    let rules = Vec::from_iter(rules);
    // A pattern of one list can shadow a pattern of another, and then has its size. But a filter that begins with
    // a wildcard leaves the topics with a `$` to the rules that it shadows.
    if all
        .iter()
        .filter_map(Rule::address)
        .any(|it| it.has_word_wildcards() && it.wildcard() == Some(0))
    {
        return rules;
    }
    let syntaxes = [
        AddressSyntax::Topic,
        AddressSyntax::Name,
        AddressSyntax::Node,
    ];
    let shadowed = shadows::find(&RuleSet::of(&rules, &[]), &rules, &syntaxes).into_iter();
    let shadowed: HashSet<_> = shadowed
        .filter(|it| matches!(it.1, Shadow::Behind { is_tie: true, .. }))
        .map(|it| it.0.selectors())
        .collect();
    rules
        .iter()
        .filter(|it| !shadowed.contains(it.selectors()))
        .cloned()
        .collect()
}

/// One rule for each set of selectors. A narrow rule stands before a wide one of an earlier list.
fn in_order(lists: &[(&[Rule], Option<u64>)]) -> Vec<Rule> {
    let (mut all, mut known) = (Vec::<Rule>::new(), HashSet::new());
    for (rules, _) in lists {
        let is_wide = |it: &&Rule| {
            it.selectors()
                .iter()
                .any(|it| Fit::of_selector(it) != Fit::NAME)
        };
        let wide = Vec::from_iter(all.iter().filter(is_wide).cloned());
        for rule in rules.iter().filter(|it| known.insert(it.selectors())) {
            let wider = wide.iter().find(|it| covers(it, rule));
            let at = wider.and_then(|wider| all.iter().position(|it| it == wider));
            all.insert(at.unwrap_or(all.len()), rule.clone());
        }
    }
    all
}

/// One of the lists.
struct RuleList<'a> {
    entries: Vec<MergedRule<'a>>,
    /// The sizes of the rules that overtake no rule of this list in the union, by their place there.
    settled: HashMap<usize, u64>,
    default: u64,
}

impl<'a> RuleList<'a> {
    fn new(
        rules: &'a [Rule],
        default: Option<u64>,
        places: &HashMap<Vec<Selector>, usize>,
    ) -> Self {
        let place = |rule: &Rule| {
            *places
                .get(rule.selectors())
                .expect("all rules have a place")
        };
        let entries = Vec::from_iter(rules.iter().map(|it| MergedRule::new(it, place(it))));
        let (mut settled, mut latest) = (HashMap::new(), 0);
        for entry in &entries {
            latest = entry.place.max(latest);
            if latest == entry.place {
                settled
                    .entry(latest)
                    .or_insert(entry.rule.limit().ceiling());
            }
        }
        let default = default.map_or(0, |it| Limit::new(ByteSize(it), "").ceiling());
        Self {
            entries,
            settled,
            default,
        }
    }

    /// The size that this list permits to all messages of a rule. Adds its rules that permit more to some.
    fn search(&self, own: &MergedRule<'_>, overlaps: &mut Vec<&'a Rule>) -> u64 {
        if let Some(&size) = self.settled.get(&own.place) {
            return size;
        }
        let covering = self.entries.iter().filter(|it| covers(it.rule, own.rule));
        let cover = covering.min_by_key(|it| &it.worst);
        let overtaken = self.entries.iter().filter(|it| {
            it.rule.limit().ceiling() > own.rule.limit().ceiling()
                && (&own.best, own.place) <= (&it.worst, it.place)
                && cover.is_none_or(|cover| it.best <= cover.worst)
                && it.may_overlap(own)
        });
        overlaps.extend(overtaken.map(|it| it.rule));
        cover.map_or(self.default, |it| it.rule.limit().ceiling())
    }
}

struct MergedRule<'a> {
    rule: &'a Rule,
    /// Its index in the union.
    place: usize,
    /// The range of its precedence, which depends on the member of a group and the reading of an address.
    best: Precedence,
    worst: Precedence,
    /// Its addresses, with a slash after each word.
    spellings: Vec<String>,
}

impl<'a> MergedRule<'a> {
    fn new(rule: &'a Rule, place: usize) -> Self {
        let readings = || {
            rule.address()
                .into_iter()
                .flat_map(|it| it.readings(AddressSyntax::Name))
        };
        let texts = readings().flat_map(|(it, _)| [it.with_hash().into_owned(), it.canonical()]);
        let spellings = texts.flat_map(|text| {
            let text = text
                .rsplit("://")
                .next()
                .unwrap_or_default()
                .replace('.', "/")
                + "/";
            [
                text.trim_start_matches("amq/topic")
                    .trim_start_matches('/')
                    .to_owned(),
                text,
            ]
        });
        let mut spellings = Vec::from_iter(spellings);
        spellings.dedup();
        Self {
            rule,
            place,
            best: Precedence::of(rule.selectors(), RuleId::at(0), Some(Fit::NAME), None),
            worst: Precedence::of(
                rule.selectors(),
                RuleId::at(0),
                None,
                readings().map(|it| it.1).min(),
            ),
            spellings,
        }
    }

    fn may_overlap(&self, other: &Self) -> bool {
        use Selector::{Address, Client, Peer, User, Vhost};
        let mut pairs = self
            .rule
            .selectors()
            .iter()
            .flat_map(|a| other.rule.selectors().iter().map(move |b| (a, b)));
        pairs.all(|pair| match pair {
            (Peer(a), Peer(b)) => a.contains(b) || b.contains(a),
            (Vhost(a), Vhost(b)) => {
                ends_fit(&format!(".{}.", a.text()), &format!(".{}.", b.text()))
            }
            (Client(a), Client(b)) => ends_fit(a.text(), b.text()),
            (User(a), User(b)) => {
                // A subject has several attributes.
                let [one, two] = [a, b].map(|it| it.text().split_once('=').map(|it| it.0));
                let may_be_subjects = [a, b]
                    .iter()
                    .all(|it| it.text().contains('=') || it.wildcard() == Some(0));
                ends_fit(a.text(), b.text()) || may_be_subjects && one != two
            }
            (Address(a), Address(b)) => self
                .addresses(a, b)
                .any(|it| other.addresses(b, a).any(|b| ends_fit(it, b))),
            _ => true,
        })
    }

    /// Its spellings, and what may be their routing keys if the other pattern applies to any exchange.
    fn addresses(
        &self,
        own: &AddressPattern,
        other: &AddressPattern,
    ) -> impl Iterator<Item = &str> {
        let is_key = |it: &AddressPattern| it.is_bare_pattern() && it.has_word_wildcards();
        let needs_keys = is_key(other) && !is_key(own);
        self.spellings.iter().flat_map(move |text| {
            let starts = text
                .match_indices(['/', '*'])
                .take_while(move |_| needs_keys);
            let keys = starts.filter_map(|(at, mark)| text.get(at + usize::from(mark == "/")..));
            keys.chain([&**text])
        })
    }
}

/// Whether one name can begin and end as both patterns do.
fn ends_fit(a: &str, b: &str) -> bool {
    let ends = |text| {
        Some((
            str::split_once(text, WILDCARDS)?.0,
            text.rsplit_once(WILDCARDS)?.1,
        ))
    };
    match (ends(a), ends(b), a, b) {
        (None, None, ..) => a == b,
        (Some((head, tail)), None, _, name) | (None, Some((head, tail)), name, _) => {
            name.starts_with(head) && (name.ends_with(tail) || tail.get(1..) == Some(name))
        }
        (Some(a), Some(b), ..) => {
            (a.0.starts_with(b.0) || b.0.starts_with(a.0))
                && (a.1.ends_with(b.1) || b.1.ends_with(a.1))
        }
    }
}

/// Whether a rule certainly matches all messages of another.
fn covers(wide: &Rule, narrow: &Rule) -> bool {
    use Selector::{Address, Client, Peer, User};
    wide.selectors().iter().all(|wide| {
        narrow
            .selectors()
            .iter()
            .any(|narrow| match (wide, narrow) {
                _ if wide == narrow => true,
                (Peer(a), Peer(b)) => a.contains(b),
                (Client(a), Client(b)) => a.matches(b.text().as_bytes()),
                (User(a), User(b)) => matches_user(a, b.text()),
                (Address(a), Address(b)) => a.text().strip_suffix(['#', '*']).is_some_and(|it| {
                    it.ends_with('/')
                        && !it.starts_with('/')
                        && b.text().starts_with(it)
                        && b.text().len() > it.len()
                        && !it.contains(WILDCARDS)
                        && !b.text().contains('#')
                }),
                _ => false,
            })
    })
}

fn resized(rule: &Rule, ceiling: u64) -> Rule {
    Rule::with_selectors(ceiling % u64::MAX, "", rule.selectors())
}

const WILDCARDS: [char; 3] = ['*', '+', '#'];
/// The most rules for overlaps. After them, rules are raised instead.
const MAX_ADDED: usize = 1000;
