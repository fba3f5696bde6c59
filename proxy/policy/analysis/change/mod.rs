//! Compares two sets of size limits, for `sizegate plan`.
//!
//! A message gets a lower limit only if one rule decides on it today, and a smaller one afterwards. If two different
//! rules are in both sets, the same one wins both times. So only these pairs can be a [`Lowering`]:
//!
//! ```text
//! today                   afterwards
//! user:a=8Mi              user:a=1Mi           the same selectors
//! any rule or default     a new rule           unless another rule takes all messages that both match
//! a removed rule          any rule or default  likewise
//! ```
//!
//! Where an answer cannot be exact, a limit may be lower.

mod partly_known;

use std::collections::{HashMap, HashSet};

pub use self::partly_known::PartlyKnown;
use self::partly_known::{ListedRule, Matcher, RuleMatch};
use super::overlap::extent::{Extent, Members};
use crate::matcher::clients::DEFAULT_VHOST;
use crate::matcher::rule_set::{RuleId, RuleSet};
use crate::pattern::Pattern;
use crate::rules::rule::{AnyRule, vhost_of};
use crate::{
    AddressSyntax, Direction, Glob, GroupName, Limit, Policy, Rule, Selector, SelectorKind,
};

/// The limits of one direction today and afterwards.
#[derive(Debug)]
pub struct Comparison<'a> {
    now: ChangeTable<'a>,
    then: ChangeTable<'a>,
    members: Members<'a>,
    /// Whether their common rules have another order. The order decides between rules of equal precedence.
    is_reordered: bool,
}

/// A limit that may be lower for some messages than their limit of today.
#[derive(Clone, Copy, Debug)]
pub struct Lowering<'a> {
    /// The new limit.
    pub limit: &'a Limit,
    /// The rule that has changed: that one, or one that no longer applies.
    pub cause: &'a Limit,
}

/// Whether a rule decides on some messages.
#[derive(Clone, Copy, Debug)]
pub enum RuleReach<'a> {
    /// The rule matches none of the messages.
    Unmatched,
    /// It matches them, but this rule has precedence.
    Outranked(&'a Limit),
    /// It may decide on some.
    Possible,
}

#[derive(Debug)]
struct ChangeTable<'a> {
    policy: &'a Policy,
    /// Its rules of this direction.
    set: &'a RuleSet<Limit>,
    /// In their configured order, without those that repeat the selectors of an earlier one.
    rules: Vec<ListedRule<'a>>,
    /// Their positions.
    by_selectors: HashMap<&'a [Selector], usize>,
    /// For each rule, the position of the other table's rule with the same selectors.
    twins: Vec<Option<usize>>,
    /// The groups with a member that they lack in the other table.
    wider_groups: HashSet<&'a GroupName>,
    /// Whether the other table names a further vhost, which takes MQTT clients with that server name out of `/`.
    has_wider_root: bool,
}

impl<'a> Comparison<'a> {
    /// Each policy comes with its rules of one direction, and after them its default as a rule without selectors.
    pub fn new(
        direction: Direction,
        now: (&'a Policy, &'a [Rule]),
        then: (&'a Policy, &'a [Rule]),
    ) -> Self {
        let [mut now, mut then] =
            [now, then].map(|(policy, rules)| ChangeTable::new(policy, direction, rules));
        now.compare_with(&then);
        then.compare_with(&now);
        Self {
            members: Members::new(
                now.policy
                    .clients
                    .declared()
                    .iter()
                    .chain(then.policy.clients.declared()),
            ),
            is_reordered: !then.twins.iter().flatten().is_sorted(),
            now,
            then,
        }
    }

    /// Whether the order of the rules has changed.
    pub fn is_reordered(&self) -> bool {
        self.is_reordered
    }

    /// The new limits that may refuse one of these messages although it passes today. Their sizes are from `smallest`
    /// to `largest`. Only the limits for which `is_wanted` is true are looked at.
    pub fn lowerings(
        &self,
        messages: &PartlyKnown<'_>,
        [smallest, largest]: [u64; 2],
        is_wanted: impl Fn(&Limit) -> bool,
    ) -> Vec<Lowering<'a>> {
        let [today, afterwards] =
            [&self.now, &self.then].map(|table| Matcher::new(table, messages));
        let mut removed = None;
        let mut found = Vec::new();
        for (new, twin) in self.then.rules.iter().zip(&self.then.twins) {
            let limit = new.entry.rule.limit();
            let ceiling = new.entry.ceiling();
            if ceiling >= largest || afterwards.matches(new) == RuleMatch::None || !is_wanted(limit)
            {
                continue;
            }

            let is_added = self.then.is_wider(new, messages);
            let twin = twin.and_then(|at| self.now.rules.get(at));
            let removed = removed.get_or_insert_with(|| {
                Vec::from_iter(
                    self.now
                        .rules
                        .iter()
                        .filter(|rule| self.now.is_wider(rule, messages)),
                )
            });

            let others = self
                .now
                .rules
                .iter()
                .rev()
                .take_while(|_| is_added || self.is_reordered);
            let others = others.filter(|old| is_added || self.have_swapped(old, new));
            let old = twin
                .into_iter()
                .chain(removed.iter().copied())
                .chain(others)
                .find(|old| {
                    // The default does not apply to an alias, so any rule for one can lower the limit.
                    let permitted =
                        match is_added && messages.has_aliases && old.entry.rule.is_default() {
                            true => u64::MAX,
                            false => old.entry.ceiling(),
                        };
                    permitted > ceiling
                        && permitted >= smallest
                        && today.matches(old) != RuleMatch::None
                        && self.may_hand_over(old, new, messages)
                        && today.winner_over(old).is_none()
                });

            if let Some(old) = old
                && afterwards.winner_over(new).is_none()
            {
                let is_removal = !is_added && self.now.is_wider(old, messages);
                let cause = if is_removal {
                    old.entry.rule.limit()
                } else {
                    limit
                };
                found.push(Lowering { limit, cause });
                if found.len() == MAX_LOWERINGS {
                    break;
                }
            }
        }

        found
    }

    /// Whether each of these new rules decides on some messages.
    pub fn reach<'r>(
        &self,
        rules: impl Iterator<Item = &'r Rule>,
        messages: &PartlyKnown<'_>,
    ) -> Vec<RuleReach<'a>> {
        let matcher = Matcher::new(&self.then, messages);
        let reach = |rule: &Rule| {
            let listed = self.then.with(rule.selectors())?;
            let found = Some(matcher.matches(listed)).filter(|found| *found != RuleMatch::None)?;
            let repeated = (listed.entry.rule != rule).then_some(listed);
            Some(match matcher.winner_over(listed).or(repeated) {
                Some(winner) if found == RuleMatch::All => {
                    RuleReach::Outranked(winner.entry.rule.limit())
                }
                _ => RuleReach::Possible,
            })
        };

        rules
            .map(|rule| reach(rule).unwrap_or(RuleReach::Unmatched))
            .collect()
    }

    /// The selectors of each new rule that matches all these messages.
    pub fn covering(&self, messages: &PartlyKnown<'_>) -> Vec<&'a [Selector]> {
        let matcher = Matcher::new(&self.then, messages);
        let rules = matcher.covering().iter();
        rules.map(|it| it.entry.rule.selectors()).collect()
    }

    /// Whether two rules that both tables have may be equal in precedence, and have changed places.
    fn have_swapped(&self, old: &ListedRule<'_>, new: &ListedRule<'_>) -> bool {
        let (one, other) = (&old.entry.extent, &new.entry.extent);
        one.best <= other.worst
            && other.best <= one.worst
            && self
                .now
                .twin_of(old)
                .is_some_and(|at| at > new.entry.id.index())
            && self
                .then
                .twin_of(new)
                .is_some_and(|at| at > old.entry.id.index())
    }

    /// Whether `old` may decide on a message today, and `new` afterwards.
    fn may_hand_over(
        &self,
        old: &ListedRule<'a>,
        new: &ListedRule<'a>,
        messages: &PartlyKnown<'_>,
    ) -> bool {
        let (before, after) = (&old.entry.extent, &new.entry.extent);
        if after.is_apart(before) {
            return false;
        }

        // A client may have changed its group or its vhost, so these say nothing about what both match.
        let has_moved = self.now.has_further_clients(old, messages)
            || self.then.has_further_clients(new, messages);
        let mut shared = after.shared(before, &self.members);
        // Two patterns may share a rare spelling, such as `a/b.c` for `a/+` and `a/b/#`, which no pattern names.
        let have_addresses =
            old.entry.rule.address().is_some() && new.entry.rule.address().is_some();
        if shared.is_empty() && (have_addresses || has_moved) {
            shared.push(after.selectors().to_vec());
        }

        shared.into_iter().map(Extent::new).any(|both| {
            [(&self.now, &self.then, old), (&self.then, &self.now, new)]
                .into_iter()
                .all(|(table, other, own)| {
                    !table.rules.iter().any(|rule| {
                        (&rule.entry.extent.worst, rule.entry.id)
                            < (&own.entry.extent.best, own.entry.id)
                            && rule.entry.extent.covers(&both, &self.members)
                            && !other.has_further_clients(rule, messages)
                    })
                })
        })
    }
}

impl<'a> ChangeTable<'a> {
    fn new(policy: &'a Policy, direction: Direction, all: &'a [Rule]) -> Self {
        let (mut rules, mut by_selectors) = (Vec::new(), HashMap::new());
        for rule in all {
            let at = rules.len();
            if *by_selectors.entry(rule.selectors()).or_insert(at) == at {
                rules.push(ListedRule::new(RuleId::at(at), rule));
            }
        }
        Self {
            policy,
            set: &policy.sizes.of(direction).set,
            rules,
            by_selectors,
            twins: Vec::new(),
            wider_groups: HashSet::new(),
            has_wider_root: false,
        }
    }

    fn compare_with(&mut self, other: &Self) {
        let twins = self
            .rules
            .iter()
            .map(|it| other.by_selectors.get(it.entry.rule.selectors()).copied());
        self.twins = twins.collect();
        self.wider_groups = self
            .members()
            .difference(&other.members())
            .map(|(group, _)| *group)
            .collect();
        let vhosts =
            HashSet::<&str>::from_iter(self.policy.clients.vhost_texts().chain([DEFAULT_VHOST]));
        self.has_wider_root = other
            .policy
            .clients
            .vhost_texts()
            .any(|it| !vhosts.contains(it));
    }

    fn members(&self) -> HashSet<(&'a GroupName, &'a Glob)> {
        let groups = self.policy.clients.declared().iter();
        groups
            .flat_map(|group| group.users.iter().map(|user| (&group.name, user)))
            .collect()
    }

    /// The first rule with these selectors.
    fn with(&self, selectors: &[Selector]) -> Option<&ListedRule<'a>> {
        self.rules.get(*self.by_selectors.get(selectors)?)
    }

    fn twin_of(&self, rule: &ListedRule<'_>) -> Option<usize> {
        *self.twins.get(rule.entry.id.index())?
    }

    /// Whether a rule of this table may match messages that it does not match in the other one.
    fn is_wider(&self, rule: &ListedRule<'_>, messages: &PartlyKnown<'_>) -> bool {
        self.twin_of(rule).is_none() || self.has_further_clients(rule, messages)
    }

    /// Whether the same selectors mean further clients here than in the other table.
    fn has_further_clients(&self, listed: &ListedRule<'_>, messages: &PartlyKnown<'_>) -> bool {
        let rule = listed.entry.rule;
        let has_server_name = messages.syntax == AddressSyntax::Topic
            && (messages.who.vhost.is_some() || !messages.known.has(SelectorKind::Vhost));
        let mut vhosts = rule.selectors().iter().filter_map(vhost_of);
        rule.group()
            .is_some_and(|group| self.wider_groups.contains(group))
            || self.has_wider_root && has_server_name && vhosts.any(|it| it.text() == DEFAULT_VHOST)
    }
}

/// Each costs a search of all rules, and a generated file may lower 100,000.
const MAX_LOWERINGS: usize = 64;
