//! Decides which limits change. [`Plan::new`] has the steps.
//!
//! A rule in force keeps its messages and is only resized. Other large messages get a new rule: one for a user, or
//! one pattern for a fleet. Guards keep a new rule from outranking the rules in force.
//!
//! ```text
//! in force   user:backup=64Mi
//! seen       ten users send 200 kB to files/dN/upload, and backup sends 5 MB there
//!
//! resized    user:backup=8Mi
//! guard      user:backup,address:files/+/upload=8Mi
//! new        address:files/+/upload=512Ki
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gate::VerdictKind;
use gate::internal::{Guard, RuleId, RulesInForce, deciding_rules};
use gate::policy::{Direction, Mode, Policy, Selector};

use super::outliers::{is_large, is_lone, usual};
use super::patterns::patterns;
use super::selectors::{self, SYNTAXES, Selectors};
use super::trial::Trial;
use crate::config::{SendRules, selectors_text};
use crate::telemetry::traffic::shape::stem;
use crate::telemetry::traffic::{SizeClass, with_room};

/// The changes to the limits in force.
pub(super) struct Plan<'a> {
    pub(super) policy: &'a Arc<Policy>,
    /// The rules from which the policy was compiled.
    pub(super) configured: &'a SendRules,
    pub(super) in_force: RulesInForce<'a>,
    /// The largest first.
    pub(super) flows: Vec<Flow<'a>>,
    /// In the order of the file.
    pub(super) added: Vec<AddedRule>,
    /// The largest message that each limit must permit; 0 if all are small. Other limits stay as they are.
    pub(super) needs: BTreeMap<Target, u64>,
    /// The new rules that would have outranked rules in force, and for which the default has risen instead.
    pub(super) abandoned: BTreeSet<String>,
}

/// Messages of similar size from one user to one address, with what is known about them.
pub(super) struct Flow<'a> {
    pub(super) class: &'a SizeClass,
    pub(super) pattern: String,
    /// The rule in force for its client's own names.
    rule: Option<RuleId>,
    /// Those for other readings of the names.
    other_rules: Vec<RuleId>,
    /// Whether it needs more than the smallest default, and the plan permits it.
    pub(super) is_wanted: bool,
}

/// A limit of the planned file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Target {
    Default,
    InForce(RuleId),
    /// The rule at this index of [`Plan::added`].
    Added(usize),
}

/// A rule that the file does not have yet.
pub(super) struct AddedRule {
    pub(super) selectors: Selectors,
    /// For a guard, the rule in force whose size it has.
    pub(super) keeps: Option<RuleId>,
}

/// A flow that the plan is to permit.
struct Wish {
    /// Its index in [`Plan::flows`].
    flow: usize,
    /// The new rule for it; empty for the default, and `None` if it has a rule in force.
    rule: Option<Selectors>,
    /// Whether it is too large, for too few senders, to raise the default.
    is_lone: bool,
}

impl<'a> Plan<'a> {
    pub(super) fn new(
        classes: &'a [SizeClass],
        policy: &'a Arc<Policy>,
        configured: &'a SendRules,
    ) -> Self {
        let mut plan = Self {
            policy,
            configured,
            in_force: RulesInForce::new(&configured.rules, &configured.groups),
            flows: observe(classes, policy),
            added: Vec::new(),
            needs: BTreeMap::new(),
            abandoned: BTreeSet::new(),
        };
        let wishes = plan.choose_rules(classes);
        plan.add_with_guards(wishes);
        plan.fit_to_trial();
        plan
    }

    /// Step 1: chooses a rule for each large flow that is no outlier in its group.
    fn choose_rules(&mut self, classes: &[SizeClass]) -> Vec<Wish> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for (at, flow) in self
            .flows
            .iter()
            .enumerate()
            .filter(|(_, it)| self.is_evidence(it))
        {
            // Without a pattern, only the same user or its siblings send comparable messages.
            let user = selectors::user(flow.class).filter(|_| flow.pattern.is_empty());
            let family = user.map(|name| stem(name).unwrap_or(name));
            groups
                .entry((flow.rule, &flow.pattern, family))
                .or_default()
                .push((at, flow.class));
        }
        if !groups.is_empty() {
            self.needs.insert(Target::Default, 0);
        }
        let mut wishes = Vec::new();
        for (&(rule, pattern, _), group) in &groups {
            let all = Vec::from_iter(group.iter().map(|&(_, class)| class));
            let usual = usual(&all);
            let for_fleet = selectors::for_fleet(usual, pattern);
            let large = group
                .iter()
                .skip(all.len() - usual.len())
                .filter(|(_, class)| is_large(class));
            for &(flow, class) in large {
                let new = for_fleet
                    .clone()
                    .or_else(|| selectors::for_user(class, pattern, classes))
                    .or_else(|| selectors::for_pattern(class, pattern));
                if rule.is_some() || new.is_some() {
                    wishes.push(Wish {
                        flow,
                        rule: new.filter(|_| rule.is_none()),
                        is_lone: is_lone(class, usual),
                    });
                }
            }
        }
        wishes
    }

    /// Whether the size of a flow shows what is needed. A refused message does not, unless the operator has since
    /// written a rule for it. Nor does a message that an enforced limit would refuse today.
    fn is_evidence(&self, flow: &Flow<'_>) -> bool {
        let note = &flow.class.largest;
        let is_permitted = note.limit_under(self.policy).allows(note.size);
        match note.verdict {
            VerdictKind::Denied => is_permitted && flow.has_rule(),
            _ => is_permitted || self.policy.mode() == Mode::DryRun,
        }
    }

    /// Step 2: adds each new rule after its guards. If a rule cannot be guarded, the default rises instead.
    fn add_with_guards(&mut self, mut wishes: Vec<Wish>) {
        wishes.sort_by_cached_key(|wish| wish.rule.as_deref().map(selectors_text));
        for wish in wishes {
            let flow = self.flows.get(wish.flow).expect("a wish for a flow");
            let (class, rule) = (flow.class, flow.rule);
            let target = match (rule, wish.rule.filter(|it| !it.is_empty())) {
                (Some(id), _) => Target::InForce(id),
                (None, None) => Target::Default,
                (None, Some(new)) => self
                    .add(&new)
                    .or_else(|| self.add(&selectors::in_vhost(&new, class)?))
                    .unwrap_or_else(|| {
                        self.abandoned
                            .extend((!wish.is_lone).then(|| selectors_text(&new)));
                        Target::Default
                    }),
            };
            if target != Target::Default || !wish.is_lone {
                self.raise(target, class);
                self.flows
                    .get_mut(wish.flow)
                    .expect("the same flow")
                    .is_wanted = true;
            }
        }
    }

    /// Adds a rule and its guards, unless they are there. `None` if the rule cannot be guarded.
    fn add(&mut self, new: &[Selector]) -> Option<Target> {
        let place = |added: &[AddedRule], rule: &[Selector]| {
            added.iter().position(|it| it.selectors == rule)
        };
        if place(&self.added, new).is_none() {
            for Guard { selectors, keeps } in self.in_force.guards(new)? {
                if place(&self.added, &selectors).is_none() {
                    self.added.push(AddedRule {
                        selectors,
                        keeps: Some(keeps),
                    });
                }
            }
            self.added.push(AddedRule {
                selectors: new.to_vec(),
                keeps: None,
            });
        }
        place(&self.added, new).map(Target::Added)
    }

    /// Step 3: a flow may match another rule than the one chosen for it, so raises each rule that really applies.
    /// Then drops the new rules that never apply.
    fn fit_to_trial(&mut self) {
        let trial = Trial::new(self.rules(), &self.configured.groups, self.policy);
        let wanted = Vec::from_iter(self.wanted().map(|flow| (flow.class, flow.rule)));
        for &(class, rule) in &wanted {
            let mut targets = Vec::from_iter(trial.deciding(class).into_iter().flatten());
            let unknown = self
                .added()
                .filter(|(_, it)| rule.is_none() && it.may_capture(class));
            targets.extend(unknown.map(|(target, _)| target));
            for target in targets {
                self.raise(target, class);
            }
        }
        let is_used = |syntax: &_| {
            wanted
                .iter()
                .any(|(class, _)| class.largest.syntax == *syntax)
        };
        for target in trial.shadowed(&Vec::from_iter(SYNTAXES.into_iter().filter(is_used))) {
            self.needs.remove(&target);
        }
    }

    fn raise(&mut self, target: Target, class: &SizeClass) {
        let need = self.needs.entry(self.sized_by(target)).or_default();
        *need = class.largest.size.max(*need);
    }

    /// The size of a limit in the planned file; 0 is no limit.
    pub(super) fn size(&self, target: Target) -> u64 {
        let target = self.sized_by(target);
        let old = self.old_size(target);
        let Some(&need) = self.needs.get(&target) else {
            return old;
        };
        match target {
            Target::Default => with_room(need),
            // The operator has exempted these messages.
            Target::InForce(_) if old == 0 => 0,
            // A shared flow hides which rules its messages had, so none is lowered.
            Target::InForce(_) if self.wanted().any(|it| it.class.is_shared()) => {
                with_room(need).max(old)
            }
            Target::InForce(_) => with_room(need),
            // A new rule is there to raise limits.
            Target::Added(_) => with_room(need).max(self.size(Target::Default)),
        }
    }

    /// The size that is in force for the messages of a limit.
    pub(super) fn old_size(&self, target: Target) -> u64 {
        let rule = match self.sized_by(target) {
            Target::InForce(id) => self.configured.rules.get(id.index()),
            Target::Default | Target::Added(_) => None,
        };
        let default = || gate::internal::default_limit(self.policy, Direction::ToBroker);
        rule.map_or_else(default, |rule| rule.limit()).size.0
    }

    /// The limit whose size a limit has: for a guard, the rule that it keeps.
    fn sized_by(&self, target: Target) -> Target {
        let keeps = match target {
            Target::Added(at) => self.added.get(at).and_then(|it| it.keeps),
            Target::Default | Target::InForce(_) => None,
        };
        keeps.map_or(target, Target::InForce)
    }

    /// The added rules that the file gets.
    pub(super) fn added(&self) -> impl Iterator<Item = (Target, &AddedRule)> {
        let all = (0..).map(Target::Added).zip(&self.added);
        all.filter(|(target, rule)| rule.keeps.is_some() || self.needs.contains_key(target))
    }

    /// The planned rules that matter to the flows, in their order. A file may have 100,000 others.
    pub(super) fn rules(&self) -> impl Iterator<Item = (Target, &[Selector])> {
        let used = self
            .flows
            .iter()
            .flat_map(|it| it.rule.iter().chain(&it.other_rules));
        let used = BTreeSet::from_iter(used);
        let in_force = (0..).map(RuleId::at).zip(&self.configured.rules);
        // A rule that names the server name of an MQTT client takes it out of the vhost `/`, even if it does not apply.
        let vhosts = self
            .flows
            .iter()
            .filter_map(|it| it.class.largest.client.vhost.as_ref());
        let vhosts = BTreeSet::from_iter(vhosts.map(|name| format!("vhost:{name}")));
        let may_name_vhost = move |selector: &Selector| {
            let text = matches!(selector, Selector::Vhost(_)).then(|| selector.to_string());
            text.is_some_and(|it| it.contains(['*', '#']) || vhosts.contains(&it))
        };
        let in_force = in_force.filter(move |(id, rule)| {
            used.contains(id) || rule.selectors().iter().any(&may_name_vhost)
        });
        let in_force = in_force.map(|(id, rule)| (Target::InForce(id), rule.selectors()));
        in_force.chain(
            self.added()
                .map(|(target, rule)| (target, &rule.selectors[..])),
        )
    }

    fn wanted(&self) -> impl Iterator<Item = &Flow<'a>> {
        self.flows.iter().filter(|it| it.is_wanted)
    }
}

impl Flow<'_> {
    fn has_rule(&self) -> bool {
        self.rule.is_some() || !self.other_rules.is_empty()
    }
}

impl AddedRule {
    /// Whether it is a new rule that may match one of the addresses that a shared flow has lost.
    fn may_capture(&self, class: &SizeClass) -> bool {
        let ([address @ Selector::Address(_)], None) = (&self.selectors[..], self.keeps) else {
            return false;
        };
        let Some(prefix) = class.prefix.as_ref().filter(|_| class.has_several_shapes) else {
            return false;
        };
        let (own, theirs) = (address.to_string(), format!("address:{prefix}"));
        let start = own.split(['*', '+', '#']).next().unwrap_or_default();
        start.starts_with(&theirs) || theirs.starts_with(start)
    }
}

/// Finds the pattern and the rules in force for each flow.
fn observe<'a>(classes: &'a [SizeClass], policy: &Arc<Policy>) -> Vec<Flow<'a>> {
    let flows = classes
        .iter()
        .zip(patterns(classes))
        .map(|(class, pattern)| {
            let note = &class.largest;
            let (rule, other_rules) = deciding_rules(&note.limits(policy), note.address.as_bytes());
            Flow {
                class,
                pattern,
                rule,
                other_rules,
                is_wanted: false,
            }
        });
    flows.collect()
}
