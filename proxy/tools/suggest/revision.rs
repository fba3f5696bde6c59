//! Decides which limits of the file change, and to which size. [`Revision::new`] has the steps.
//!
//! A *rule in force* is one that the operator has written. It keeps its messages and is only resized. Other large
//! messages get a *new rule*, which could outrank a rule in force and take messages from it. So a *keeper* repeats the
//! rule in force, narrowed to the messages of the new rule. The *need* of a limit is the largest message that it must
//! permit, and its revised size is that need with room to grow.
//!
//! ```text
//! in force   user:backup=64Mi
//! seen       ten users send 900 kB to files/dN/upload, and backup sends 5 MB there
//!
//! resized    user:backup=8Mi                          need 5 MB
//! keeper     user:backup,address:files/+/upload=8Mi   has the size of the rule that it keeps
//! new        address:files/+/upload=2Mi               need 900 kB
//! ```

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use policy::{
    Direction, KeeperRule, KindSet, Policy, RuleId, RulesInForce, Selector, VerdictKind,
    all_syntaxes,
};

use super::ceilings::ceilings;
use super::observations::{Observation, observe};
use super::outliers::is_large;
use super::selectors::{self, Selectors};
use super::trial::Trial;
use super::wishes::{LimitChange, Wish, wishes};
use crate::services::traffic::{Note, SizeClass, with_room};
use crate::tools::shared::draft::{SendRules, selectors_text};

/// The changes to the limits in force.
pub(super) struct Revision<'a> {
    pub(super) policy: &'a Arc<Policy>,
    /// The rules from which the policy was compiled.
    pub(super) configured: &'a SendRules,
    /// The rules in force, prepared for the search for keepers.
    pub(super) in_force: RulesInForce<'a>,
    /// The traffic, the largest first.
    pub(super) observations: Vec<Observation<'a>>,
    /// Whether any of it was sent by a client.
    has_seen_senders: bool,
    /// The revised default is at least this.
    min_default: u64,
    /// The new rules and the keepers, in the order of the file.
    pub(super) added: Vec<AddedRule>,
    /// The need of each limit that changes; 0 if all its messages are small. Other limits stay as they are.
    needs: BTreeMap<Target, u64>,
    /// The classes that each of these limits was raised for.
    basis: BTreeMap<Target, Vec<&'a SizeClass>>,
    /// See [`ceilings`].
    ceilings: BTreeMap<Target, u64>,
    /// The new rules that could not have keepers, and for which the default has risen instead.
    pub(super) abandoned: BTreeSet<String>,
}

/// A limit of the revised file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Target {
    Default,
    InForce(RuleId),
    /// The rule at this index of [`Revision::added`].
    Added(usize),
}

/// A new rule or a keeper.
pub(super) struct AddedRule {
    pub(super) selectors: Selectors,
    /// For a keeper, the rule in force whose size it has.
    pub(super) keeps: Option<RuleId>,
}

impl<'a> Revision<'a> {
    pub(super) fn new(
        classes: &'a [SizeClass],
        policy: &'a Arc<Policy>,
        configured: &'a SendRules,
    ) -> Self {
        let mut revision = Self {
            policy,
            configured,
            in_force: RulesInForce::new(&configured.rules, &configured.groups),
            observations: observe(classes, policy),
            has_seen_senders: !classes.iter().all(SizeClass::is_job_copy),
            min_default: MIN_DEFAULT,
            added: Vec::new(),
            needs: BTreeMap::new(),
            basis: BTreeMap::new(),
            ceilings: BTreeMap::new(),
            abandoned: BTreeSet::new(),
        };

        if let Some(chosen) = revision.sufficient_small_default() {
            revision.min_default = chosen;
        }
        for wish in revision.choose_wishes(classes) {
            revision.grant(&wish);
        }

        let trial = Trial::new(revision.rules(), &configured.groups, policy);
        revision.raise_deciding_rules(&trial);
        revision.drop_shadowed_rules(&trial);
        revision.ceilings = ceilings(classes, &trial, |class| revision.sized_by(class));
        revision
    }

    /// Adds messages that change no limit, but may get a proposal.
    pub(super) fn consider(&mut self, classes: &'a [SizeClass]) {
        self.observations.extend(observe(classes, self.policy));
        self.observations.sort_by_key(|it| Reverse(it.size()));
    }

    /// The operator's default, if it is below [`MIN_DEFAULT`] and permits the small messages, which get no rules.
    fn sufficient_small_default(&self) -> Option<u64> {
        let old = self.old_size(Target::Default);
        let needs_more = |it: &Observation<'_>| {
            let gets_no_rule = it.rule.is_none() && !is_large(it.class);
            // A copy that was never sent is no reason to overrule the operator. It gets a proposal.
            it.size() > old
                && gets_no_rule
                && it.is_evidence(self.policy)
                && !it.class.is_job_copy()
        };
        ((1..MIN_DEFAULT).contains(&old) && !self.observations.iter().any(needs_more))
            .then_some(old)
    }

    /// Step 1: chooses the messages to permit. They are sorted by their new rule, which orders the file.
    fn choose_wishes(&mut self, classes: &[SizeClass]) -> Vec<Wish> {
        let mut evidence = Vec::from_iter(self.observations.iter().enumerate());
        evidence.retain(|(_, observation)| observation.is_evidence(self.policy));
        let is_refused_by_broker = |it: &SizeClass| it.is_over_broker_limit(it.smallest);
        // A site without a default needs one, even if the broker has refused all messages so far.
        let lacks_default =
            self.old_size(Target::Default) == 0 && classes.iter().any(is_refused_by_broker);
        if !evidence.is_empty() || lacks_default {
            // Any legitimate traffic shows which default is enough, even if all its messages are small.
            self.needs.insert(Target::Default, 0);
        }
        let mut wishes = wishes(&evidence, classes);
        wishes.sort_by_cached_key(|wish| match &wish.change {
            LimitChange::NewRule(selectors) => selectors_text(selectors),
            LimitChange::Resize(_) | LimitChange::RaiseDefault => String::new(),
        });
        wishes
    }

    /// Step 2: raises the limit of a wish, after adding its rule if that is new.
    fn grant(&mut self, wish: &Wish) {
        let class = self.observation(wish).class;
        let target = match &wish.change {
            LimitChange::Resize(id) => Target::InForce(*id),
            // The smallest default permits it anyway.
            LimitChange::NewRule(_) | LimitChange::RaiseDefault
                if with_room(class.largest.size) <= self.min_default =>
            {
                self.observation(wish).is_wanted = true;
                return;
            }
            LimitChange::RaiseDefault => Target::Default,
            LimitChange::NewRule(new) => {
                // Within one vhost, a rule outranks fewer others, so it may be possible to find its keepers there.
                let in_vhost =
                    |revision: &mut Self| revision.add(&selectors::in_vhost(new, class)?);
                let added = self.add(new).or_else(|| in_vhost(self));
                if added.is_none() && !wish.is_lone {
                    self.abandoned.insert(selectors_text(new));
                }
                added.unwrap_or(Target::Default)
            }
        };

        // One sender's huge message must not raise the limit of everybody. It gets a proposal instead.
        if target == Target::Default && wish.is_lone {
            return;
        }
        self.raise(target, class);
        self.observation(wish).is_wanted = true;
    }

    /// Step 3: a message may match another rule than the one chosen for it, such as the new rule of a fleet instead
    /// of that of its user. So this raises each rule that really decides on a wanted message.
    fn raise_deciding_rules(&mut self, trial: &Trial<Target>) {
        let wanted = Vec::from_iter(self.wanted().map(|it| (it.class, it.rule)));
        for (class, rule_in_force) in wanted {
            let mut targets = Vec::from_iter(trial.deciding(class).into_iter().flatten());
            // The trial knows only one address of a class. Keepers protect the classes that have a rule in force.
            if rule_in_force.is_none() {
                let capturing = self.added().filter(|(_, rule)| rule.may_capture(class));
                targets.extend(capturing.map(|(target, _)| target));
            }
            for target in targets {
                self.raise(target, class);
            }
        }
    }

    /// Step 4: drops the changes to rules that never apply in the protocols of the wanted messages. sizegate would
    /// warn about such a new rule.
    fn drop_shadowed_rules(&mut self, trial: &Trial<Target>) {
        let mut syntaxes = all_syntaxes().to_vec();
        syntaxes.retain(|&syntax| self.wanted().any(|it| it.class.largest.syntax == syntax));
        for target in trial.shadowed(&syntaxes) {
            self.needs.remove(&target);
        }
    }

    /// Adds a new rule after its keepers, unless they are there. `None` if the rule cannot have keepers.
    fn add(&mut self, new: &[Selector]) -> Option<Target> {
        if let Some(known) = self.find_added(new) {
            return Some(known);
        }
        for KeeperRule { selectors, keeps } in self.in_force.keepers(new)? {
            if self.find_added(&selectors).is_none() {
                let keeps = Some(keeps);
                self.added.push(AddedRule { selectors, keeps });
            }
        }
        self.added.push(AddedRule {
            selectors: new.to_vec(),
            keeps: None,
        });
        self.find_added(new)
    }

    fn find_added(&self, selectors: &[Selector]) -> Option<Target> {
        let index = self.added.iter().position(|it| it.selectors == selectors);
        index.map(Target::Added)
    }

    /// Makes a limit permit the largest message of a class.
    fn raise(&mut self, target: Target, class: &'a SizeClass) {
        let target = self.sized_by(target);
        let need = self.needs.entry(target).or_default();
        *need = class.largest.size.max(*need);
        let basis = self.basis.entry(target).or_default();
        if !basis.iter().any(|&known| std::ptr::eq(known, class)) {
            basis.push(class);
        }
    }

    /// The classes that a limit has to permit, apart from small ones.
    pub(super) fn basis(&self, target: Target) -> &[&'a SizeClass] {
        self.basis.get(&target).map_or(&[], Vec::as_slice)
    }

    /// The selectors of a limit; none for the default.
    pub(super) fn selectors(&self, target: Target) -> &[Selector] {
        let selectors = match target {
            Target::Default => None,
            Target::InForce(id) => self
                .configured
                .rules
                .get(id.index())
                .map(|it| it.selectors()),
            Target::Added(at) => self.added.get(at).map(|it| &it.selectors[..]),
        };
        selectors.unwrap_or_default()
    }

    fn observation(&mut self, wish: &Wish) -> &mut Observation<'a> {
        let observation = self.observations.get_mut(wish.observation);
        observation.expect("each wish is for an observation")
    }

    /// The size of a limit in the revised file; 0 is no limit.
    pub(super) fn size(&self, target: Target) -> u64 {
        self.binding_ceiling(target)
            .unwrap_or_else(|| self.wanted_size(target))
    }

    /// The size of a limit, if the broker's own limit keeps it from being higher.
    pub(super) fn binding_ceiling(&self, target: Target) -> Option<u64> {
        let ceiling = *self.ceilings.get(&self.sized_by(target))?;
        (ceiling < self.wanted_size(target)).then_some(ceiling)
    }

    /// The limits that may get another size.
    pub(super) fn revised(&self) -> BTreeSet<Target> {
        let is_capped =
            |it: &&Target| !matches!(it, Target::Added(_)) && self.binding_ceiling(**it).is_some();
        self.needs
            .keys()
            .chain(self.ceilings.keys().filter(is_capped))
            .copied()
            .collect()
    }

    /// The largest message that a rule in force may have without that being known, because its class lacks names.
    fn hidden_need(&self, target: Target) -> u64 {
        let hides = |it: &&Observation<'_>| match it.is_wanted {
            true => it.class.is_shared() || self.compares_other_than(target, it.class.known),
            // It may look oversized only because its real rule is unknown.
            false => {
                it.class.largest.verdict == VerdictKind::Allowed
                    && self.may_match_unseen(target, it.class)
            }
        };
        self.observations
            .iter()
            .find(hides)
            .map_or(0, Observation::size)
    }

    /// A rule that may refuse a forwarded message by a name that is not recorded, and that message.
    pub(super) fn doubt(&self) -> Option<(Target, &Note)> {
        let lacks_names = |class: &&SizeClass| !class.largest.known() != KindSet::default();
        let unclear = Vec::from_iter(
            self.observations
                .iter()
                .map(|it| it.class)
                .filter(lacks_names),
        );

        let in_force = (0..self.configured.rules.len()).map(|at| Target::InForce(RuleId::at(at)));
        in_force
            .chain(self.added().map(|(target, _)| target))
            .find_map(|target| {
                let size = self.size(target);
                let is_changed =
                    matches!(target, Target::Added(_)) || size != self.old_size(target);
                let mut larger = unclear
                    .iter()
                    .take_while(|it| (1..it.largest.size).contains(&size));
                let doubted = larger.find(|class| {
                    let is_open = match class.largest.verdict {
                        VerdictKind::Allowed => is_changed,
                        VerdictKind::WouldDeny => true,
                        VerdictKind::Denied => false,
                    };
                    is_open && self.may_match_unseen(target, class)
                })?;
                Some((target, &*doubted.largest))
            })
    }

    /// Whether a rule has a kind of selector whose name the note of a sent message lacks.
    fn may_match_unseen(&self, target: Target, class: &SizeClass) -> bool {
        let note = &class.largest;
        note.direction == Direction::ToBroker && self.compares_other_than(target, note.known())
    }

    fn compares_other_than(&self, target: Target, kinds: KindSet) -> bool {
        let mut selectors = self.selectors(target).iter();
        selectors.any(|selector| !kinds.has(selector.kind()))
    }

    fn wanted_size(&self, target: Target) -> u64 {
        let target = self.sized_by(target);
        let old = self.old_size(target);
        let Some(&need) = self.needs.get(&target) else {
            return old;
        };
        match target {
            Target::Default if self.min_default < MIN_DEFAULT && need <= old => old,
            // Deliveries alone do not show what the senders need.
            Target::Default if !self.has_seen_senders => with_room(need).max(MIN_DEFAULT).max(old),
            Target::Default => with_room(need).max(MIN_DEFAULT),
            // The operator has exempted these messages.
            Target::InForce(_) if old == 0 => 0,
            // A rule that was written to permit more must not end up below the default.
            Target::InForce(_) => with_room(need)
                .max(old.min(self.min_default.max(with_room(self.hidden_need(target))))),
            // A new rule below the default would refuse messages that nobody has seen yet.
            Target::Added(_) => with_room(need).max(self.size(Target::Default)),
        }
    }

    /// The size that is in force for the messages of a limit.
    pub(super) fn old_size(&self, target: Target) -> u64 {
        let rule = match self.sized_by(target) {
            Target::InForce(id) => self.configured.rules.get(id.index()),
            Target::Default | Target::Added(_) => None,
        };
        let default = || self.policy.default_limit(Direction::ToBroker);
        rule.map_or_else(default, |rule| rule.limit()).size.0
    }

    /// The limit whose size a limit has: for a keeper, the rule that it keeps.
    fn sized_by(&self, target: Target) -> Target {
        let keeps = match target {
            Target::Added(at) => self.added.get(at).and_then(|it| it.keeps),
            Target::Default | Target::InForce(_) => None,
        };
        keeps.map_or(target, Target::InForce)
    }

    /// The added rules that the file gets: all keepers, and the new rules that step 4 has not dropped.
    pub(super) fn added(&self) -> impl Iterator<Item = (Target, &AddedRule)> {
        let all = (0..).map(Target::Added).zip(&self.added);
        all.filter(|(target, rule)| rule.keeps.is_some() || self.needs.contains_key(target))
    }

    /// The revised rules for a [`Trial`], in the order of the file.
    pub(super) fn rules(&self) -> impl Iterator<Item = (Target, &[Selector])> {
        let in_force = self.relevant_rules_in_force();
        let added = self.added().map(|(target, it)| (target, &it.selectors[..]));
        in_force.chain(added)
    }

    /// The rules in force that matter to the observations. A file may have 100,000 others, which would make each
    /// trial slow.
    fn relevant_rules_in_force(&self) -> impl Iterator<Item = (Target, &[Selector])> {
        let (mut deciding, mut vhosts) = (BTreeSet::<RuleId>::new(), BTreeSet::new());
        for observation in &self.observations {
            deciding.extend(observation.rule);
            deciding.extend(&observation.other_rules);
            let vhost = observation.class.largest.client.vhost.as_ref();
            vhosts.extend(vhost.map(|name| format!("vhost:{name}")));
        }
        // A rule that names the server name of an MQTT client takes it out of the vhost `/`, even if it does not apply.
        let may_name_vhost = move |selector: &Selector| {
            let text = matches!(selector, Selector::Vhost(_)).then(|| selector.to_string());
            text.is_some_and(|text| text.contains(['*', '#']) || vhosts.contains(&text))
        };
        let all = (0..).map(RuleId::at).zip(&self.configured.rules);
        all.filter(move |(id, rule)| {
            deciding.contains(id) || rule.selectors().iter().any(&may_name_vhost)
        })
        .map(|(id, rule)| (Target::InForce(id), rule.selectors()))
    }

    fn wanted(&self) -> impl Iterator<Item = &Observation<'a>> {
        self.observations.iter().filter(|it| it.is_wanted)
    }
}

impl AddedRule {
    /// Whether it is a new rule for an address that may be among those of a class. On a site with very many
    /// addresses, a class stands for several and keeps only their common prefix.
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

/// The smallest default that a suggestion sets. After an outage, a sender of batches needs many times its usual size,
/// and such a message harms no broker.
const MIN_DEFAULT: u64 = 1 << 20;
