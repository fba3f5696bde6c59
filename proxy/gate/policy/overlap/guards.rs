//! Rules that keep a new rule from outranking the rules in force.
//!
//! A guard repeats a rule in force for the messages that it shares with the new rule:
//!
//! ```text
//! in force   user:backup=64Mi
//! new        address:files/#=512Ki              an address outranks a user
//! guard      user:backup,address:files/#=64Mi   more selectors outrank both
//! ```
//!
//! With its guards, the new rule applies only to messages that had no rule before.

use super::extent::{Extent, Members};
use super::list::{Entry, cover, rivals};
use crate::policy::matcher::clients::DEFAULT_VHOST;
use crate::policy::matcher::rule_set::{RuleId, with_ids};
use crate::policy::pattern::Pattern;
use crate::policy::rules::rule::vhost_of;
use crate::policy::{Glob, Group, Rule, Selector, VhostPattern};

/// The rules that a new rule must not outrank.
#[derive(Debug)]
pub struct RulesInForce<'a> {
    rules: &'a [Rule],
    members: Members<'a>,
}

/// The search for the guards of one new rule.
struct Search<'a> {
    /// The rules in force that share messages with the new rule.
    entries: Vec<Entry<'a>>,
    members: &'a Members<'a>,
}

/// A rule that must have the size of a rule in force.
#[derive(Clone, Debug)]
pub struct GuardRule {
    /// From the highest rank to the lowest.
    pub selectors: Vec<Selector>,
    /// The rule in force.
    pub keeps: RuleId,
}

impl<'a> RulesInForce<'a> {
    /// The rules in their configured order.
    pub fn new(rules: &'a [Rule], groups: &'a [Group]) -> Self {
        Self {
            rules,
            members: Members::new(groups),
        }
    }

    /// The guards for a new rule. They must stand in this order, after the rules in force and before the new rule.
    ///
    /// `None` if it would need too many, if no selectors can name one of its overlaps, or if a guard would change
    /// the vhost of other clients.
    pub fn guards(&self, selectors: &[Selector]) -> Option<Vec<GuardRule>> {
        let new = Extent::new(selectors);
        // A file may have 100,000 rules, so only those that matter are kept.
        let entries = || with_ids(self.rules).map(|(id, rule)| Entry::new(id, rule));
        let overlaps = |it: &Entry<'_>| new.may_overlap(&it.extent, &self.members);
        let outranked = entries()
            .filter(|it| new.best < it.extent.worst)
            .filter(overlaps);
        match outranked.take(MAX_GUARDS + 1).count() {
            0 => return Some(Vec::new()),
            1..=MAX_GUARDS => {}
            _ => return None,
        }
        // No guard has a higher rank than the new rule, so none can outrank a rule with a higher one.
        let rank = |selectors: &[Selector]| selectors.first().map_or(0, Selector::rank);
        let related = entries()
            .filter(|it| rank(it.rule.selectors()) <= rank(selectors))
            .filter(overlaps);
        let search = Search {
            entries: related.take(MAX_RELATED + 1).collect(),
            members: &self.members,
        };
        let guards = search.guards(&new)?;
        let is_harmless = |guard: &GuardRule| !self.changes_vhosts(guard, selectors);
        (search.entries.len() <= MAX_RELATED && guards.iter().all(is_harmless)).then_some(guards)
    }

    /// An MQTT client leaves the vhost `/` as soon as a rule names its server name. So the guard for the second
    /// reading of `shop:backup` could take other clients away from the rules for `/`.
    fn changes_vhosts(&self, guard: &GuardRule, new: &[Selector]) -> bool {
        let has_tenant =
            |it: &Selector| matches!(it, Selector::User(user) if user.text().contains(':'));
        let kept = self.rules.get(guard.keeps.index());
        let is_for_tenant = kept.is_some_and(|it| it.selectors().iter().any(has_tenant));
        let Some(vhost) = guard
            .selectors
            .iter()
            .find_map(vhost_of)
            .filter(|_| is_for_tenant)
        else {
            return false;
        };
        let selectors = self.rules.iter().flat_map(Rule::selectors).chain(new);
        let mut named = selectors.filter_map(vhost_of);
        let is_new = named.clone().all(|it| it != vhost);
        // A pattern matches so many server names that rates and receive limits for `/` are at risk too.
        is_new && (vhost.wildcard().is_some() || named.any(|it| it.text() == DEFAULT_VHOST))
    }
}

impl<'a> Search<'a> {
    fn guards(&self, new: &Extent<'_>) -> Option<Vec<GuardRule>> {
        let mut guards = Vec::new();
        self.guard_against(new, None, &mut guards)?;
        // A guard can outrank other rules in force too, and so can the guards against it.
        let mut checked = 0;
        while let Some((extent, kept)) = guards.get(checked).cloned() {
            self.guard_against(&extent, Some(kept), &mut guards)?;
            checked += 1;
        }
        let split = guards
            .iter()
            .filter_map(|(extent, kept)| Some((self.for_split_user(extent, new)?, *kept)));
        let split = Vec::from_iter(split);
        guards.extend(split);
        // Between guards of the same precedence, the order is that of the rules that they keep.
        guards.sort_by_key(|(_, kept)| (&kept.extent.best, kept.id));
        let guards = guards.into_iter().map(|(extent, kept)| GuardRule {
            selectors: extent.selectors().to_vec(),
            keeps: kept.id,
        });
        Some(guards.collect())
    }

    /// The MQTT user `shop:backup` is also read as `backup` in the vhost `shop`, and the smaller limit applies. If the
    /// new rule would be the only one for that reading, it needs a guard too.
    fn for_split_user(&self, guard: &Extent<'_>, new: &Extent<'_>) -> Option<Extent<'a>> {
        let mut selectors = Vec::new();
        let mut vhost = None;
        for selector in guard.selectors() {
            selectors.push(match selector {
                Selector::User(user) => {
                    let (start, name) = user.text().rsplit_once(':')?;
                    vhost = VhostPattern::new(start).ok();
                    Selector::User(Glob::new(name).ok()?)
                }
                Selector::Group(_) | Selector::Vhost(_) => return None,
                other => other.clone(),
            });
        }
        selectors.push(Selector::Vhost(vhost?));
        let split = Extent::new(selectors);
        let has_rule = cover(&self.entries, &split, self.members).is_some();
        (new.covers(&split, self.members) && !has_rule).then_some(split)
    }

    /// Adds the guards against one added rule. If that is itself a guard, it stands for the rule `kept`.
    fn guard_against<'s>(
        &'s self,
        added: &Extent<'_>,
        kept: Option<&Entry<'_>>,
        guards: &mut Vec<(Extent<'a>, &'s Entry<'a>)>,
    ) -> Option<()> {
        // With the same precedence, a rule in force comes first.
        let outranked = rivals(&self.entries, kept).filter(|it| added.best < it.extent.worst);
        for rival in outranked {
            if kept.is_some_and(|kept| keep_their_order(rival, kept, added)) {
                continue;
            }
            for selectors in added.shared(&rival.extent, self.members) {
                let part = Extent::new(selectors);
                if !rival.extent.covers(&part, self.members) || part.worst > added.best {
                    return None;
                }
                let first = cover(&self.entries, &part, self.members)?;
                let is_known = guards
                    .iter()
                    .any(|(it, _)| it.selectors() == part.selectors());
                // A rule in force that is not outranked needs no guard.
                if !is_known && added.best < first.extent.worst {
                    guards.push((part, first));
                }
                if guards.len() > MAX_GUARDS {
                    return None;
                }
            }
        }
        Some(())
    }
}

/// Whether the guards of two rules are in the order of these rules by themselves. That is so if the rules have
/// the same kinds of selectors, and `guard` has added only other kinds to those of `kept`.
fn keep_their_order(rival: &Entry<'_>, kept: &Entry<'_>, guard: &Extent<'_>) -> bool {
    let [rival, kept] = [rival, kept].map(|it| it.extent.selectors());
    rival
        .iter()
        .map(Selector::rank)
        .eq(kept.iter().map(Selector::rank))
        && kept.len() < guard.selectors().len()
        && kept
            .iter()
            .all(|it| guard.selectors().contains(it) && !matches!(it, Selector::Address(_)))
}

/// With more guards for one new rule, a limits file could no longer be read and maintained.
const MAX_GUARDS: usize = 64;
/// The most rules in force that are compared with the guards of one new rule, which bounds time and memory.
const MAX_RELATED: usize = 5_000;
