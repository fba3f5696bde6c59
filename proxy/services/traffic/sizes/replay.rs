//! Judges observed messages again, by other limits and with the real matcher.
//!
//! `sizegate plan` does that before a change, and a reload after it. So both give a message the same rule.

use std::cell::OnceCell;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use policy::{Direction, Limit, Mode, Policy, RuleLabel, RuleName, VerdictKind};

use crate::services::traffic::{ClientRow, Note, Sighting, SizeClass, UserSums};

/// The notes of all tables: the largest message of each class, client and user. A note may occur several times.
pub(crate) fn notes<'a>(
    classes: &'a [SizeClass],
    clients: &'a [ClientRow],
    users: &'a [UserSums],
) -> impl Iterator<Item = &'a Arc<Note>> {
    let of_classes = classes
        .iter()
        .flat_map(|it| [&it.largest].into_iter().chain(&it.recent));
    of_classes.chain(sightings(clients, users).map(|it| &it.note))
}

/// The largest messages of each client, and then those of each user.
pub(crate) fn sightings<'a>(
    clients: &'a [ClientRow],
    users: &'a [UserSums],
) -> impl Iterator<Item = &'a Sighting> {
    let of_clients = clients.iter().flat_map(|row| row.peaks.sightings());
    of_clients.chain(users.iter().flat_map(|row| row.peaks.sightings()))
}

/// Finds the limits of notes under one policy.
pub(crate) struct Judge {
    policy: Arc<Policy>,
    /// The rules by their names. Only an incomplete note needs them.
    rules: OnceCell<HashMap<String, Limit>>,
}

impl Judge {
    pub(crate) fn new(policy: &Arc<Policy>) -> Self {
        Self {
            policy: Arc::clone(policy),
            rules: OnceCell::new(),
        }
    }

    pub(crate) fn policy(&self) -> &Arc<Policy> {
        &self.policy
    }

    pub(crate) fn limit(&self, note: &Note) -> Limit {
        let found = note.limit_under(&self.policy);
        // A rule that has matched something that the note lacks still matches it.
        let applied = &note.rule;
        let lacks_name =
            note.lacks_address() && applied.has_address() || Note::lacks_kind_of(applied);
        let lacks_alias = note.aliases.is_none() && !note.is_verified;
        if (lacks_name || lacks_alias) && applied.rank() > found.rule.rank() {
            // The rule for an alias can only lower the limit.
            let is_lower = |rule: &Limit| rule.size.0 > 0 && found.allows(rule.size.0);
            if let Some(rule) = self
                .rule_like(applied.name())
                .filter(|rule| lacks_name || is_lower(rule))
            {
                return rule.clone();
            }
        }
        found
    }

    /// The first rule with the same selectors.
    fn rule_like(&self, name: RuleName<'_>) -> Option<&Limit> {
        let rules = self.rules.get_or_init(|| {
            let mut rules = HashMap::new();
            for rule in self.policy.usage() {
                rules
                    .entry(rule.limit.rule.name().to_string())
                    .or_insert_with(|| rule.limit.clone());
            }
            rules
        });
        rules.get(&name.to_string())
    }
}

/// How the observed sizes move from rule to rule at a reload.
///
/// A rule has seen more messages than the tables have noted. So it keeps its figures, also under another size, unless
/// some of its messages now belong to another rule. Only then are its figures made anew from the notes.
pub(crate) struct Reassignment {
    /// The earlier rules that lose their figures, by their direction and their text.
    pub(crate) vacated: HashSet<(Direction, RuleLabel)>,
    pub(crate) assigned: Vec<AssignedNote>,
}

/// A message that adds to the figures of a new rule.
pub(crate) struct AssignedNote {
    pub(crate) note: Arc<Note>,
    pub(crate) rule: RuleLabel,
    /// What it adds to the rule's largest size. That exceeds the limit if the rule would refuse a message that has
    /// passed, even in a dry run, which is what the operator most needs to learn.
    pub(crate) size: u64,
}

impl AssignedNote {
    /// The size that has reached its receiver, also in a dry run.
    pub(crate) fn passed_size(&self) -> u64 {
        match self.note.verdict {
            VerdictKind::WouldDeny => self.note.size,
            VerdictKind::Allowed | VerdictKind::Denied => self.size,
        }
    }
}

impl Reassignment {
    pub(crate) fn new<'a>(
        notes: impl Iterator<Item = &'a Arc<Note>>,
        old: &Arc<Policy>,
        new: &Arc<Policy>,
    ) -> Self {
        let is_enforced = new.mode() == Mode::Enforce;
        let (old, new) = (Judge::new(old), Judge::new(new));
        let judged = Vec::from_iter(notes.map(|note| (note, old.limit(note), new.limit(note))));
        let moved = judged
            .iter()
            .filter(|(_, old, new)| old.rule.name() != new.rule.name());
        let vacated =
            HashSet::from_iter(moved.map(|(note, old, _)| (note.direction, old.rule.clone())));

        let assigned = judged.into_iter().filter_map(|(note, old, new)| {
            let size = match note.verdict {
                VerdictKind::Allowed if !vacated.contains(&(note.direction, old.rule)) => {
                    return None;
                }
                VerdictKind::Allowed => note.counted_size(),
                VerdictKind::WouldDeny if is_enforced || new.allows(note.size) => note.size,
                VerdictKind::WouldDeny | VerdictKind::Denied => 0,
            };
            Some(AssignedNote {
                note: Arc::clone(note),
                rule: new.rule,
                size,
            })
        });

        Self {
            assigned: assigned.collect(),
            vacated,
        }
    }

    /// Gives the new rules the figures that `top` and the page show.
    pub(crate) fn restate(&self, old: &Policy, new: &Policy) {
        let mut largest = HashMap::new();
        for rule in old.usage().filter(|it| it.has_applied) {
            let text = &rule.limit.rule;
            let is_kept = !self.vacated.contains(&(rule.direction, text.clone()));
            largest.insert(
                text.name(),
                is_kept.then(|| old.largest_passed(rule.direction, text)),
            );
        }
        for AssignedNote { rule, size, .. } in &self.assigned {
            let known = largest.entry(rule.name()).or_default();
            *known = Some(known.unwrap_or(0).max(*size));
        }
        for rule in new.usage() {
            // Of two rules with the same selectors, the first one applies.
            if let Some(size) = largest.remove(&rule.limit.rule.name()) {
                new.restate_usage(rule.direction, &rule.limit.rule, size);
            }
        }
    }
}
