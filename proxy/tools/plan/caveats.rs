//! What a forecast has not judged, and where the notes leave it unsure.

use gate::{Direction, Meter};

use super::change::{Change, CompiledLimits};
use crate::telemetry::Incident;
use crate::tools::shared::observed::Observed;
use crate::tools::shared::text::bytes;
use crate::traffic::MOST_CLIENTS;
use crate::traffic::replay::has_selector;

/// The notes on a change, for the nodes that have made these observations.
pub(super) fn of(change: &Change, observed: &[&Observed]) -> Vec<String> {
    let warnings = change.then.warnings.iter().map(ToString::to_string);
    let about_flags = about_flags(change, observed).map(str::to_owned);
    about_flags
        .chain(about_tables(&change.then, observed))
        .chain(warnings)
        .collect()
}

fn about_flags(change: &Change, observed: &[&Observed]) -> impl Iterator<Item = &'static str> {
    let (now, then) = (&change.now.line, &change.then.line);
    let [counts_now, counts_then] = [now, then].map(|it| {
        (
            it.args.mqtt_size,
            it.extra_args().amqp_size,
            it.args.mqtt_vhost,
        )
    });
    let has_problem = |kind| {
        observed
            .iter()
            .flat_map(|it| &it.problems)
            .any(|it| it.kind == kind)
    };
    let notes = [
        (
            then.typed.iter().all(|it| it.line.is_none()),
            "The file is empty. With kubectl exec or docker exec, standard input needs -i.",
        ),
        (
            change.replaces_flags,
            "As the file asks, it replaces --max-message-size, --limit and --group on the command line.",
        ),
        (
            then.args.dry_run,
            "With --dry-run nothing is refused. The limits are judged as if they were enforced.",
        ),
        (
            now.args.dry_run && !then.args.dry_run,
            "The file ends a dry run, in which every message passes.",
        ),
        (
            !then.args.rate.is_empty() || !then.args.connections.is_empty(),
            "Not judged: rates and connection limits (--rate, --connections).",
        ),
        (
            counts_now != counts_then,
            "Not judged: the change of --mqtt-size, --amqp-size or --mqtt-vhost. Sizes and names are read as they are today.",
        ),
        (
            now.args.max_control_size != then.args.max_control_size
                || has_problem(Incident::CONTROL_OVERSIZE),
            "Not judged: packets that are not messages, for which any limit enforces --max-control-size.",
        ),
        (
            change.now.judge.policy().only_observes()
                && (has_problem(Incident::MALFORMED) || has_problem(Incident::UNKNOWN_FORWARDED)),
            "Not judged: clients whose data sizegate cannot read. A limit closes them, and sizegate top lists them.",
        ),
    ];
    notes
        .into_iter()
        .filter_map(|(applies, note)| applies.then_some(note))
}

/// The tables keep the largest message of each group. A smaller one is hidden behind it, but may have a lower limit.
fn about_tables(then: &CompiledLimits, observed: &[&Observed]) -> Vec<String> {
    let limits = |direction| {
        let rules = then
            .judge
            .policy()
            .usage()
            .filter(move |it| it.direction == direction);
        rules.map(|it| it.limit)
    };
    let names = |kind| limits(Direction::ToBroker).any(|it| has_selector(&it.rule, kind));
    let lowest = limits(Direction::ToBroker)
        .map(|it| it.size.0)
        .filter(|size| *size > 0)
        .min()
        .unwrap_or(u64::MAX);
    let classes = || {
        observed
            .iter()
            .flat_map(|it| &it.classes)
            .filter(|it| it.largest.size > lowest)
    };
    let lacks_clients = observed.iter().any(|it| it.clients.len() >= MOST_CLIENTS);
    let mut notes = Vec::new();
    if let Some(size) = classes()
        .filter(|it| it.is_shared())
        .map(|it| it.largest.size)
        .max()
    {
        notes.push(format!(
            "Unsure: a table was full, so some senders and addresses of messages up to {} are unknown.",
            bytes(size)
        ));
    }
    let needs_each_client = names("client") && (names("address") || lacks_clients);
    if needs_each_client && classes().any(|it| it.senders.len() > 1) {
        let cause = if lacks_clients {
            "the table of clients was full"
        } else {
            "several clients share a user and an address"
        };
        notes.push(format!(
            "Unsure: {cause}, so a rule for a client may refuse more."
        ));
    }
    let sent = || classes().map(|it| &it.largest);
    let unnoted = [
        (
            names("peer") && sent().next().is_some(),
            "a client's further IP addresses",
        ),
        (
            (names("user") || names("group")) && sent().any(|it| !it.is_verified),
            "the subjects of tokens",
        ),
        (
            names("address") && sent().any(|it| it.lacks_address()),
            "the ends of very long addresses",
        ),
    ];
    for (_, what) in unnoted.iter().filter(|(applies, _)| *applies) {
        notes.push(format!(
            "Unsure: {what} are not recorded, so a rule for one may refuse more."
        ));
    }
    if lowest < Meter::MAX_UNNOTED && names("address") {
        notes.push(format!(
            "Unsure: the addresses of small messages up to {} are only sampled, so a lower limit may refuse more.",
            bytes(Meter::MAX_UNNOTED)
        ));
    }
    if limits(Direction::ToClient).any(|it| it.size.0 > 0) {
        notes.push("Unsure: receive limits are tried only on the largest delivery of each listed client, without its queue.".to_owned());
    }
    notes
}

pub(super) const UNRECORDED: &str = "Unsure: some limits of today depend on what is not recorded, such as a token or a very long name.";
pub(super) const HIDDEN: &str = "Unsure: before an earlier reload, larger messages have passed, which hide the smaller ones of their senders.";
