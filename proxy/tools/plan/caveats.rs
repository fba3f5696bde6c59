//! What a forecast has not judged, and what the change does besides refusing observed messages.

use std::collections::HashSet;

use policy::{AddressSyntax, Direction, Limit, VerdictKind};

use super::change::PlannedChange;
use super::edits::FlagEdit;
use crate::services::brokers::{RuleUse, protocol_of};
use crate::services::traffic::{Note, ProblemKind, SizeClass};
use crate::tools::report::observed::Observed;
use crate::tools::shared::broker_side::{REMINDER, needs_reminder};
use crate::tools::shared::draft::size_text;
use crate::tools::shared::server_names::about_server_name;
use crate::tools::shared::state_caveats;
use crate::tools::shared::text::{bytes, last_seen};
use crate::tools::shared::watch_time::Tightening;
use crate::tools::snapshot::UNDATED;

/// The notes on a change, for the nodes that have made these observations.
pub(super) fn of(change: &PlannedChange, observed: &[&Observed]) -> Vec<String> {
    let mut notes = about_flags(change, observed);
    notes.extend(change.then.judge.policy().warning_rules().map(|rule| {
        format!("{rule} forwards the oversized messages of its clients, so these are not listed as refused.")
    }));
    for observed in observed {
        notes.extend(about_broker(change, observed));
        notes.extend(about_workers(change, observed));
        notes.extend(about_server_names(change, observed));

        let clients = state_caveats::about_clients(observed, change.now.judge.policy());
        notes.extend(clients.iter().map(|text| format!("Not judged: {text}")));
    }
    notes.extend(change.then.warnings.iter().map(ToString::to_string));
    notes
}

/// The signs that the file is not the intended one. All but [`SUSPENDS`] fail the plan.
pub(super) fn warnings(PlannedChange { now, then, .. }: &PlannedChange) -> Vec<&'static str> {
    let [had_default, has_default] = [now, then].map(|it| it.line.flags.max_message_size.0 > 0);

    let mut warnings = Vec::new();
    if then.line.typed.iter().all(|it| it.line.is_none()) {
        warnings
            .push("The file is empty. With kubectl exec or docker exec, standard input needs -i.");
    }
    if had_default && !has_default {
        warnings.push("This file removes the default limit.");
    }
    if had_default && has_default && then.is_dry_run() && !now.is_dry_run() {
        warnings.push(SUSPENDS);
    }
    warnings
}

/// The note for an operator who wants to stop a client, which no rate or connection limit does in a dry run.
pub(super) fn about_restraints(
    PlannedChange { now, then, .. }: &PlannedChange,
    edits: &[FlagEdit],
) -> Option<&'static str> {
    let is_affected = |flag: &str| match now.is_dry_run() {
        true => edits.iter().any(|edit| edit.sets(flag)),
        false => then.line.has(flag),
    };
    if !then.is_dry_run() || !["--rate", "--connections"].into_iter().any(is_affected) {
        return None;
    }

    let is_in_file = then.line.lines_of("--dry-run").all(|line| line.is_some());
    Some(match is_in_file {
        true => {
            "Rates and connection limits would stop nobody: with --dry-run, no client is delayed or held. Remove --dry-run, and comment out the limits that you are still trying."
        }
        false => {
            "Rates and connection limits would stop nobody: with --dry-run, no client is delayed or held. Restart sizegate without --dry-run on its command line, which enforces all limits."
        }
    })
}

/// How the file may refuse messages that pass today, also those that were never seen.
pub(super) fn tightening(
    PlannedChange { now, then, .. }: &PlannedChange,
    observed: &[&Observed],
) -> Option<Tightening> {
    let mut changes = Vec::new();
    for direction in Direction::ALL {
        let [old, new] = [now, then].map(|limits| limits.sizes(direction));
        let [old_default, new_default] =
            [now, then].map(|limits| limits.judge.policy().default_limit(direction).size.0);
        for selectors in old.keys().chain(new.keys()) {
            let before = match old.get(selectors) {
                // The operator has granted this exemption.
                Some(0) if !selectors.is_empty() => u64::MAX,
                size => size.copied().unwrap_or(old_default),
            };
            changes.push([before, new.get(selectors).copied().unwrap_or(new_default)]);
        }
    }
    let has_limit = changes.iter().any(|&[_, new]| new > 0);
    let ends_dry_run = has_limit && now.is_dry_run() && !then.is_dry_run();

    // A new rule above the default can still take a client from a larger one.
    let notes = observed.iter().flat_map(|node| node.notes());
    let of_notes = notes.map(|note| [now, then].map(|limits| limits.judge.limit(note).size.0));
    Tightening::of(changes.into_iter().chain(of_notes))
        .or(ends_dry_run.then_some(Tightening::EndOfDryRun))
}

/// The doubt about a file that counts sizes or reads names otherwise than the notes do.
pub(super) fn about_counting(change: &PlannedChange) -> Option<&'static str> {
    let is_comparable = change
        .now
        .line
        .flags
        .bounds_sizes_of(&change.then.line.flags);
    (!is_comparable).then_some("the file changes --mqtt-size, --amqp-size or --mqtt-vhost, but sizes and names were recorded as they are read today.")
}

/// A sentence about a message that was only delivered, if the new limits would refuse its publish.
pub(super) fn about_delivery(change: &PlannedChange, class: &SizeClass) -> Option<String> {
    let (note, limit) = (&class.largest, change.then.send_limit(&class.largest));
    (!limit.allows(note.size)).then(|| {
        let (size, topic, seen) = (bytes(note.size), &note.address, last_seen(class.last_seen.elapsed()));
        format!("{size} were delivered on {topic}{seen}. Their sender was not seen, and could not send them again under {}.", limit.rule)
    })
}

/// The new limit for sending the message of a note, if it is too low for that and lower than today.
pub(super) fn lowered_send_limit(
    PlannedChange { now, then, .. }: &PlannedChange,
    note: &Note,
) -> Option<Limit> {
    let limit = then.send_limit(note);
    let is_lower = now.is_dry_run() && !then.is_dry_run()
        || now.warns(note)
        || now.send_limit(note).allows(limit.size.0.saturating_add(1));
    (is_lower && !limit.allows(note.size) && !then.warns(note)).then_some(limit)
}

fn about_workers(change: &PlannedChange, observed: &Observed) -> Vec<String> {
    let mut named = HashSet::new();
    Vec::from_iter(observed.job_copies.iter().filter_map(|class| {
        let (note, limit) = (&class.largest, lowered_send_limit(change, &class.largest)?);
        let name = note.client_name().unwrap_or_else(|| note.peer.to_string());
        let (job, limit) = (bytes(class.seen_size()), size_text(limit.size.0));
        named.insert(name.clone()).then(|| {
            format!("The worker {name} has received {job}, and may newly send only {limit}. It may be unable to retry or copy such a job.")
        })
    }))
}

/// Clients choose their server names, so only that of the largest message is named.
fn about_server_names(change: &PlannedChange, observed: &Observed) -> Option<String> {
    let notes = observed.classes.iter().map(|class| &class.largest);
    let mut of_mqtt = notes.filter(|note| note.syntax == AddressSyntax::Topic);
    of_mqtt.find_map(|note| {
        let limits = note.limits(change.then.judge.policy());
        about_server_name(&limits, note.client.vhost.as_deref())
    })
}

fn about_broker(change: &PlannedChange, observed: &Observed) -> Vec<String> {
    let mut notes = Vec::new();
    let mut named = HashSet::new();
    let rules = RuleUse::new(
        observed.classes.iter().chain(&observed.job_copies),
        change.then.judge.policy(),
    );
    let subscribers = observed.deliveries.iter().filter(|class| {
        class.largest.syntax == AddressSyntax::Topic && class.broker_limit.is_some()
    });

    for class in observed.classes.iter().chain(subscribers) {
        let note = &class.largest;
        let own = change.then.send_limit(&class.largest);
        let Some(size) = class.broker_limit else {
            if needs_reminder(class, own.size.0) && change.now.send_limit(note).size != own.size {
                notes.push(REMINDER.to_owned());
            }
            continue;
        };

        if class.accepted_size() < note.size
            && !own.allows(note.size)
            && note.verdict != VerdictKind::Denied
        {
            let sent = bytes(note.size);
            let address = &note.address;
            notes.push(format!("{sent} to {address} do not pass today either, because the broker has named a limit of {size} bytes."));
        }

        // MQTT names one limit for all topics, and AMQP 1.0 one for each link.
        let limits = note.limits(change.then.judge.policy());
        let others = limits
            .all(Direction::ToBroker)
            .take_while(|_| note.syntax == AddressSyntax::Topic);
        let is_above_broker = |limit: &&Limit| {
            limit.size.0 > size && !rules.serves_others(&limit.rule, None, protocol_of(note.syntax))
        };
        let above_broker = [&own].into_iter().chain(others).filter(is_above_broker);
        for Limit { rule, .. } in above_broker.take(MAX_ABOVE_BROKER) {
            if named.insert(rule.clone()) {
                notes.push(format!(
                    "{rule} permits more than the broker's own limit of {size} bytes."
                ));
            }
        }
    }

    notes
}

fn about_flags(change: &PlannedChange, observed: &[&Observed]) -> Vec<String> {
    let (now, then) = (&change.now.line.flags, &change.then.line.flags);
    let is_undated = |process: &&Observed| process.has_only_peaks && process.window.is_some();
    let has_problem = |kind| observed.iter().any(|process| process.has_problem(&kind));
    let has_unreadable_clients =
        has_problem(ProblemKind::Malformed) || has_problem(ProblemKind::UnknownForwarded);

    let mut notes = Vec::new();
    if observed.iter().any(is_undated) {
        notes.push(UNDATED);
    }
    if change.replaces_flags {
        notes.push("As the file asks, it replaces --max-message-size, --limit and --group on the command line.");
    }
    if then.dry_run {
        notes.push(
            "With --dry-run nothing is refused. The limits are judged as if they were enforced.",
        );
    } else if now.dry_run {
        notes.push("The file ends a dry run, in which every message passes.");
    }

    if now.max_control_size != then.max_control_size || has_problem(ProblemKind::ControlOversize) {
        notes.push("Not judged: packets that are not messages, for which any limit enforces --max-control-size.");
    }
    if change.now.judge.policy().only_observes() && has_unreadable_clients {
        notes.push("Not judged: clients whose data sizegate cannot read. A limit closes them, and sizegate top lists them.");
    }
    notes.into_iter().map(str::to_owned).collect()
}

pub(super) const SUSPENDS: &str =
    "This file suspends the default limit and all rules with --dry-run.";
/// Follows the verdict that something would be refused.
pub(super) const NOT_YET: &str = "While --dry-run is set, sizegate refuses no message.";
/// An operator who has mended these learns of the others then.
const MAX_ABOVE_BROKER: usize = 8;
