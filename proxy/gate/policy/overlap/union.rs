//! Rules that permit a message if, and only if, one of several lists of rules permits it.
//!
//! The larger size for equal selectors is not enough, because a rule of one list can outrank a rule of another:
//!
//! ```text
//! one list      user:a=8Mi
//! another       address:b=1Mi          outranks user:a, and would refuse 8Mi from a to b
//! so this adds  user:a,address:b=8Mi
//! ```
//!
//! Where no rule can name such an overlap, the rule that comes first is raised, because a limit that is too wide
//! costs less than one that is too narrow.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

use super::extent::{Extent, Members};
use super::list::{Entry, cover, most_permitted, rivals};
use crate::policy::precedence::Fit;
use crate::policy::rule::address_of;
use crate::policy::rule_set::{RuleId, RuleSet, with_ids};
use crate::policy::shadows::{self, Shadow};
use crate::policy::{AddressSyntax, ByteSize, Group, Limit, Rule, Selector};

/// A rule of the union.
#[derive(Debug)]
pub struct UnitedRule<'a> {
    /// Its selectors and its size. It has no text.
    pub rule: Rule,
    /// Why it is there.
    pub origin: Origin,
    /// A rule whose overlap with this one has no selectors. This rule then permits more than any list does.
    pub raised_for: Option<&'a Rule>,
}

/// Why a rule is in the union.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A list has a rule with these selectors.
    List,
    /// Two rules overlap there, and neither has the right size.
    Overlap,
}

/// Unites lists of rules, each with its default if it has one. The result needs the largest of the defaults.
pub fn unite(lists: &[(&[Rule], Option<u64>)]) -> Vec<Rule> {
    united(lists, &[]).into_iter().map(|it| it.rule).collect()
}

/// The same with the reason for each rule, for lists that may use these groups.
pub fn united<'a>(lists: &[(&'a [Rule], Option<u64>)], groups: &'a [Group]) -> Vec<UnitedRule<'a>> {
    let mut union = Union::new(lists, Members::new(groups));
    // Sizing a rule can add further ones.
    let mut sized = Vec::new();
    while let Some(candidate) = union.candidates.get(sized.len()).cloned() {
        sized.push((candidate.order, union.size(&candidate)));
    }
    sized.sort_by_key(|(order, _)| *order);
    without_shadowed(sized.into_iter().map(|(_, rule)| rule).collect())
}

/// The union while it is built.
struct Union<'a> {
    lists: Vec<List<'a>>,
    members: Members<'a>,
    /// The rules of all lists, and then those for overlaps.
    candidates: Vec<Candidate<'a>>,
    /// The order of each candidate, by its selectors.
    orders: HashMap<Vec<Selector>, Order>,
    /// The rules for overlaps that may still be added.
    room: usize,
}

#[derive(Clone)]
struct Candidate<'a> {
    extent: Extent<'a>,
    order: Order,
    origin: Origin,
    /// The least that it permits.
    ceiling: u64,
}

/// The place of a rule in the result, which decides between rules of the same precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Order {
    line: usize,
    /// A rule for an overlap may stand directly before the rule that it narrows.
    depth: Reverse<usize>,
}

/// One of the lists.
struct List<'a> {
    entries: Vec<Entry<'a>>,
    /// What it permits without a rule; 0 if it leaves that to the other lists.
    default: u64,
    /// The rules that overtake no rule of this list in the union. They need no search, which keeps long and
    /// nearly equal lists fast.
    settled: HashMap<&'a [Selector], u64>,
}

impl<'a> Union<'a> {
    fn new(lists: &[(&'a [Rule], Option<u64>)], members: Members<'a>) -> Self {
        let mut union = Self {
            lists: Vec::new(),
            candidates: Vec::new(),
            orders: HashMap::new(),
            room: MAX_ADDED,
            members,
        };
        for (line, rule) in in_order(lists, &union.members).into_iter().enumerate() {
            union.add(Candidate {
                extent: Extent::new(rule.selectors()),
                order: Order {
                    line,
                    depth: Reverse(0),
                },
                origin: Origin::List,
                ceiling: 0,
            });
        }
        let lists = lists
            .iter()
            .map(|&(rules, default)| List::new(rules, default, &union.orders));
        union.lists = lists.collect();
        union
    }

    fn add(&mut self, candidate: Candidate<'a>) {
        let selectors = candidate.extent.selectors().to_vec();
        self.orders.insert(selectors, candidate.order);
        self.candidates.push(candidate);
    }

    /// Finds the size of a rule, and adds a rule for each part of it that needs another size.
    fn size(&mut self, own: &Candidate<'a>) -> UnitedRule<'a> {
        let mut ceiling = self.permitted(&own.extent).max(own.ceiling);
        let mut raised_for = None;
        for rival in self.overtaken(own) {
            let extent = Extent::new(rival.selectors());
            let theirs = rival.limit().ceiling();
            for selectors in own.extent.shared(&extent, &self.members) {
                let part = Extent::new(selectors);
                let is_exact = [&own.extent, &extent]
                    .iter()
                    .all(|it| it.covers(&part, &self.members));
                // Only a part that is named exactly may get a smaller size.
                let least = if is_exact { 0 } else { ceiling.max(theirs) };
                let wanted = self.permitted(&part).max(least);
                if wanted != ceiling && !self.split(own, part, wanted) && wanted > ceiling {
                    ceiling = wanted;
                    raised_for = Some(rival);
                }
            }
        }
        let size = if ceiling == u64::MAX { 0 } else { ceiling };
        UnitedRule {
            rule: Rule::with_selectors(size, "", own.extent.selectors()),
            origin: own.origin,
            raised_for,
        }
    }

    /// The largest size that any list permits to all messages of an extent, apart from narrower rules.
    fn permitted(&self, extent: &Extent<'_>) -> u64 {
        let ceilings = self.lists.iter().map(|list| {
            let settled = list.settled.get(extent.selectors()).copied();
            let covered = || most_permitted(&list.entries, extent, &self.members);
            settled.or_else(covered).unwrap_or(list.default)
        });
        ceilings.max().unwrap_or(0)
    }

    /// The rules that may decide on messages of a candidate in their own list, but come after it in the union.
    fn overtaken(&self, own: &Candidate<'_>) -> Vec<&'a Rule> {
        let is_later = |it: &&Entry<'_>| {
            let order = self.orders.get(it.extent.selectors());
            order.is_some_and(|order| (&own.extent.best, &own.order) < (&it.extent.worst, order))
        };
        let unsettled = self
            .lists
            .iter()
            .filter(|it| !it.settled.contains_key(own.extent.selectors()));
        let mut found = Vec::new();
        for list in unsettled {
            let cover = cover(&list.entries, &own.extent, &self.members);
            let rivals = rivals(&list.entries, cover)
                .filter(|it| it.extent.may_overlap(&own.extent, &self.members));
            found.extend(rivals.filter(is_later).map(|it| it.rule));
        }
        found
    }

    /// Makes a part of a rule a rule of its own. Returns whether that part now comes before the whole.
    fn split(&mut self, whole: &Candidate<'_>, extent: Extent<'a>, ceiling: u64) -> bool {
        if let Some(order) = self.orders.get(extent.selectors()) {
            return (&extent.worst, order) < (&whole.extent.best, &whole.order);
        }
        if extent.worst > whole.extent.best || self.room == 0 {
            return false;
        }
        self.room -= 1;
        let order = match extent.worst == whole.extent.best {
            true => Order {
                depth: Reverse(whole.order.depth.0 + 1),
                ..whole.order
            },
            false => Order {
                line: self.candidates.len(),
                depth: Reverse(0),
            },
        };
        self.add(Candidate {
            extent,
            order,
            origin: Origin::Overlap,
            ceiling,
        });
        true
    }
}

impl<'a> List<'a> {
    fn new(
        rules: &'a [Rule],
        default: Option<u64>,
        orders: &HashMap<Vec<Selector>, Order>,
    ) -> Self {
        let mut settled = HashMap::new();
        let mut latest = 0;
        for rule in rules {
            let line = orders
                .get(rule.selectors())
                .expect("all rules are candidates")
                .line;
            if line >= latest {
                latest = line;
                settled
                    .entry(rule.selectors())
                    .or_insert(rule.limit().ceiling());
            }
        }
        Self {
            entries: with_ids(rules)
                .map(|(id, rule)| Entry::new(id, rule))
                .collect(),
            default: default.map_or(0, |size| Limit::new(ByteSize(size), "").ceiling()),
            settled,
        }
    }
}

/// One rule for each set of selectors, list after list. Of two overlapping rules with the same precedence, the
/// narrower or else the larger one moves to the front, which saves a rule for their overlap.
fn in_order<'a>(lists: &[(&'a [Rule], Option<u64>)], members: &Members<'_>) -> Vec<&'a Rule> {
    let (mut all, mut known) = (Vec::<&Rule>::new(), HashSet::new());
    let entry = |rule| Entry::new(RuleId::at(0), rule);
    let is_pattern = |rule: &&Rule| {
        rule.selectors()
            .iter()
            .any(|it| Fit::of_selector(it) != Fit::NAME)
    };
    for (rules, _) in lists {
        let patterns = Vec::from_iter(all.iter().copied().filter(is_pattern).map(entry));
        for rule in rules.iter().filter(|it| known.insert(it.selectors())) {
            let own = entry(rule);
            let passed = patterns.iter().find(|other| {
                let is_larger = || {
                    own.ceiling() > other.ceiling()
                        && own.extent.may_overlap(&other.extent, members)
                        && !own.extent.covers(&other.extent, members)
                };
                own.extent.best == other.extent.best
                    && (other.extent.covers(&own.extent, members) || is_larger())
            });
            let at = passed.and_then(|passed| all.iter().position(|it| *it == passed.rule));
            all.insert(at.unwrap_or(all.len()), rule);
        }
    }
    all
}

/// Removes the rules that the union itself has made useless, and of which sizegate would warn.
fn without_shadowed(mut all: Vec<UnitedRule<'_>>) -> Vec<UnitedRule<'_>> {
    // A filter that begins with a wildcard leaves the topics with a `$` to the rules that it seems to shadow.
    let mut patterns = all.iter().filter_map(|it| address_of(it.rule.selectors()));
    if patterns.any(|it| it.has_word_wildcards() && it.wildcard() == Some(0)) {
        return all;
    }
    let rules = Vec::from_iter(all.iter().map(|it| it.rule.clone()));
    let syntaxes = [
        AddressSyntax::Topic,
        AddressSyntax::Name,
        AddressSyntax::Node,
    ];
    let shadowed = shadows::find(&RuleSet::of(&rules, &[]), &rules, &syntaxes).into_iter();
    let shadowed = shadowed.filter(|it| matches!(it.why, Shadow::Behind { is_tie: true, .. }));
    let shadowed: HashSet<_> = shadowed.map(|it| it.rule.selectors()).collect();
    all.retain(|it| !shadowed.contains(it.rule.selectors()));
    all
}

/// The most rules for overlaps. After them, rules are raised instead.
const MAX_ADDED: usize = 1000;
