//! Finds the observed clients that a new or resized rule matches, but for which another rule has precedence.
//!
//! A new `vhost:shop=20MB` does not help the user `billing` of that vhost, if it has `user:billing=4Mi`.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use policy::{Comparison, Direction, PartlyKnown, Rule, RuleReach};

use super::change::PlannedChange;
use super::hidden::noted;
use crate::services::traffic::Note;

/// For each changed rule, the rules that outrank it, each with the clients for which it does.
pub(super) type Outranking = BTreeMap<String, BTreeMap<String, BTreeSet<String>>>;

/// Adds what the notes of one direction show.
pub(super) fn find<'a>(
    PlannedChange { now, then, .. }: &PlannedChange,
    comparison: &Comparison<'_>,
    direction: Direction,
    notes: impl Iterator<Item = &'a Note>,
    found: &mut Outranking,
) {
    let in_force = now.sizes(direction);
    let is_changed = |rule: &&Rule| {
        !rule.selectors().is_empty() && in_force.get(rule.selectors()) != Some(&rule.limit().size.0)
    };
    let mut changed = HashMap::<_, Vec<_>>::new();
    for rule in then.rules.of(direction).iter().filter(is_changed) {
        changed.entry(rule.selectors()).or_default().push(rule);
    }

    let mut seen = HashSet::new();
    for note in notes.filter(|it| it.direction == direction) {
        let winner = then.judge.limit(note);
        if winner == *then.judge.policy().default_limit(direction)
            || !seen.insert((&note.client, note.peer, &note.address, note.syntax))
        {
            continue;
        }

        // RabbitMQ reads the MQTT user `shop:billing` as `billing` in `shop`.
        let names = note.names_with(note.identity());
        for who in [names.own].into_iter().chain(names.others) {
            let message = PartlyKnown {
                who,
                has_aliases: false,
                ..noted(note)
            };

            let covering = comparison.covering(&message);
            let matching = covering.iter().filter_map(|it| changed.get(it)).flatten();
            let losers = matching.copied().filter(|rule| *rule.limit() != winner);
            let reaches = comparison.reach(losers.clone(), &message);
            for (rule, reach) in losers.zip(reaches) {
                if let RuleReach::Outranked(by) = reach {
                    let winners = found.entry(rule.limit().rule.to_string()).or_default();
                    let client = note.client_name().unwrap_or_else(|| note.peer.to_string());
                    winners
                        .entry(by.rule.to_string())
                        .or_default()
                        .insert(client);
                }
            }
        }
    }
}
