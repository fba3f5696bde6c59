//! The table of single refusals. Each row has only the facts of its own message.

use std::cmp::Reverse;
use std::sync::Arc;

use policy::{Direction, VerdictKind};

use super::{Cell, Listing, Row, Subject, TableScope, Tone, cell, rule_cell};
use crate::services::telemetry::records::Record;
use crate::tools::report::records::{caveat, fields, matching, moment};
use crate::tools::report::wanted::Match;
use crate::tools::shared::rich::{Emphasis, Named, RowKind, Run, Text, quiet};
use crate::tools::shared::text::{Heading, bytes};
use crate::tools::top::headings::*;

/// The known records that match a filter.
pub(crate) struct KnownRecords<'a> {
    pub(crate) records: Vec<&'a Arc<Record>>,
    /// Whether all records have been searched.
    covers_all: bool,
    /// Says which records may be missing.
    pub(crate) coverage: Text,
}

/// The matches in sizegate's answer to this filter, or else those among the newest records. None for a snapshot.
pub(crate) fn known<'a>(scope: &TableScope<'a>, filter: &str) -> Option<KnownRecords<'a>> {
    let answer = scope.found.filter(|found| found.filter == filter);
    let source = answer.or(scope.report.records.as_ref())?;
    let listed = source.records.len();
    let coverage = match source.matches {
        all if all == listed => source.coverage(),
        _ if source.filter != filter => {
            format!("Only the newest {listed} records have been searched so far.").into()
        }
        all => {
            let part =
                format!("These are {listed} of {all} records; sizegate refusals lists all. ");
            Text::of(part) + source.coverage()
        }
    };
    Some(KnownRecords {
        records: matching(&source.records, filter),
        covers_all: source.filter == filter || source.has_all(),
        coverage,
    })
}

/// A filter that finds the records of a client, and perhaps those of others.
pub(crate) fn filter_for(client: &Named) -> String {
    let is_nameless = client.user.is_empty() && client.id.is_empty();
    let names = [
        ("vhost", &*client.vhost),
        ("user", &client.user),
        ("client", &client.id),
        ("peer", if is_nameless { &client.name } else { "" }),
    ];
    // A comma in a name could begin another selector. In a vhost, a star cannot stand for it.
    let is_usable =
        |kind: &str, name: &str| !name.is_empty() && (kind != "vhost" || !name.contains(','));
    let names = names
        .into_iter()
        .filter(|(kind, name)| is_usable(kind, name));
    let selectors = names.map(|(kind, name)| format!("{kind}:{}", name.replace(',', "*")));
    Vec::from_iter(selectors).join(",")
}

/// The known records of one client. A sum for its user and an address may have the size of another client.
pub(super) fn known_of<'a>(scope: &TableScope<'a>, client: &Named) -> Option<KnownRecords<'a>> {
    let mut known = known(scope, &filter_for(client))?;
    let has_name = !client.user.is_empty() || !client.id.is_empty();
    known.records.retain(|record| {
        let own = Named::from(&***record);
        (&own.vhost, &own.user, &own.id) == (&client.vhost, &client.user, &client.id)
            && (has_name || own.name == client.name)
    });
    Some(known)
}

pub(crate) fn records<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let filter = scope.query.filter.trim();
    let known = known(scope, filter);
    let searched = known.as_ref().filter(|known| known.covers_all);
    let best = searched.and_then(|known| known.records.first());
    Listing {
        caveat: best.and_then(|record| caveat(record, filter, &scope.notation.quoted(filter))),
        ..these_records(scope, known)
    }
}

/// Without any, these are the ids in a snapshot.
pub(crate) fn these_records<'a>(
    scope: &TableScope<'a>,
    known: Option<KnownRecords<'a>>,
) -> Listing<'a> {
    let (title, rows, total): (_, Vec<_>, _) = match known {
        Some(known) => {
            let rows = known.records.iter().map(|record| record_row(scope, record));
            (
                "RECORDS of messages over a limit or lost",
                rows.collect(),
                Some(known.coverage),
            )
        }
        None => (
            "LATEST IDS of messages over their limit",
            stored_ids(scope),
            None,
        ),
    };

    // A phone shows only the first columns, and an id says more than its client.
    let has_id = |row: &Row<'_>| row.find(MESSAGE_ID).is_some();
    let [first, later] = match rows.iter().all(has_id) {
        true => [MESSAGE_ID, CLIENT],
        false => [CLIENT, MESSAGE_ID],
    };
    Listing {
        title: title.to_owned(),
        printed: vec![
            COUNT,
            SIZE,
            LIMIT,
            NODE,
            TIME,
            MESSAGE_ID,
            CORRELATION_ID,
            VHOST,
            CLIENT,
            ADDRESS,
            RULE,
            RESULT,
        ],
        shown: vec![
            (WHO, 0),
            (MESSAGE_ID, 1),
            (CORRELATION_ID, 4),
            (VHOST, 2),
            (ADDRESS, 3),
            (NODE, 7),
            (SIZE, 1),
            (LIMIT, 2),
            (COUNT, 7),
            (UTC, 3),
            (RULE, 5),
            (RESULT, 6),
        ],
        paged: vec![
            first, SIZE, LIMIT, TIME, later, VHOST, ADDRESS, RULE, RESULT,
        ],
        total,
        rows,
        ..Listing::default()
    }
}

fn record_row<'a>(scope: &TableScope<'a>, record: &'a Record) -> Row<'a> {
    let (sender, event, message) = (&record.sender, &record.event, &record.message);
    let notation = scope.notation;
    let name = scope.link(record.into());

    let time = moment(record.timestamp);
    // The month, the day and the time of day leave more room for the ids.
    let short_time = time.to_string().get(5..19).map(|it| it.replace('T', " "));
    let size = match message.size {
        Some(size) => notation.size(size, event.limit.unwrap_or(0)),
        None => notation.none().into(),
    };
    let mut cells = vec![
        cell(WHO, name.clone()),
        cell(CLIENT, name),
        cell(TIME, time).by(record.timestamp.second()),
        cell(UTC, short_time),
        cell(SIZE, notation.bound(message.size_is_lower_bound) + size).by(message.size),
        match event.limit {
            Some(limit) => scope.limit(limit),
            None => cell(LIMIT, notation.none()).by(None),
        },
        cell(COUNT, notation.count(record.messages)),
    ];
    cells.extend(event.rule.as_deref().map(rule_cell));
    let address = message.address.as_ref();
    cells.extend(address.map(|it| cell(ADDRESS, RowKind::Address.link(it))));
    cells.extend(present([(VHOST, &sender.vhost)]));
    if notation.is_page() {
        cells.extend(folded_cells(scope, record));
    } else {
        cells.push(cell(RESULT, outcome(record)));
        cells.extend(present([
            (MESSAGE_ID, &message.message_id),
            (CORRELATION_ID, &message.correlation_id),
        ]));
    }

    let tone = match event.verdict == VerdictKind::WouldDeny {
        true => Tone::Warning,
        false => Tone::Alarm,
    };
    let key = (record.timestamp, sender.connection, event.reason, message);
    Row::new(key, Subject::Record(record), tone, cells)
}

/// The page has both ids in one cell, and the count and all further fields with the result.
fn folded_cells(scope: &TableScope<'_>, record: &Record) -> Vec<Cell> {
    let further = fields(record).filter(|(name, _)| !IN_COLUMNS.contains(&&**name));
    let lines = further.map(|(name, value)| quiet(name.replace('_', " ") + ": ") + value);
    let count = record.messages > 1;
    let count = count.then(|| format!("{} × ", scope.notation.count(record.messages)));
    let result = Run::Fold {
        text: Text::of(count) + outcome(record),
        lines: lines.collect(),
    };

    let (id, other) = (&record.message.message_id, &record.message.correlation_id);
    let other = other.as_ref().filter(|_| other != id);
    let other = quiet(other.map(|other| format!("correlation id {other}")));
    let ids = Text::of(id.as_ref()) + other.marked(Emphasis::Line);
    let mut cells = vec![cell(RESULT, result)];
    cells.extend((!ids.is_empty()).then(|| cell(MESSAGE_ID, ids)));
    cells
}

fn outcome(record: &Record) -> String {
    let event = &record.event;
    let is_delivery = event.direction == Direction::ToClient;
    let subject = if is_delivery { "delivery " } else { "" };
    let verb = match event.verdict {
        VerdictKind::WouldDeny => "forwarded",
        VerdictKind::Denied => "refused",
        VerdictKind::Allowed => "lost",
    };
    match event.reason.field() {
        Some(reason) => format!("{subject}{verb} ({reason})"),
        None => format!("{subject}{verb}"),
    }
}

/// A snapshot has no records, but the latest ids of each sum. It knows neither their times nor their limits.
fn stored_ids<'a>(scope: &TableScope<'a>) -> Vec<Row<'a>> {
    let mut rows = Vec::new();
    for (at, entry) in scope.report.oversized.iter().enumerate() {
        let client = &entry.message.client;
        for ids in &entry.ids {
            let own = [
                (MESSAGE_ID, &ids.message_id),
                (CORRELATION_ID, &ids.correlation_id),
            ];
            let fields = ["message_id", "correlation_id"].into_iter().zip(own);
            let terms = Vec::from_iter(
                fields.filter_map(|(key, (_, id))| Some(format!("{key}:{}", id.as_ref()?))),
            );
            let quality = scope.filter.compare(&entry.found_by, &terms);

            let mut cells = vec![
                cell(WHO, scope.name(client)),
                cell(CLIENT, scope.name(client)),
                cell(SIZE, bytes(ids.size)),
                cell(ADDRESS, &entry.message.address),
            ];
            cells
                .extend(present(own).chain(present([(VHOST, &client.vhost), (NODE, &entry.node)])));
            let row = Row::new((at, terms), Subject::Cells, Tone::Plain, cells);
            rows.extend((quality != Match::Missing).then_some((quality, row)));
        }
    }
    rows.sort_by_key(|(quality, _)| Reverse(*quality));
    rows.into_iter().map(|(_, row)| row).collect()
}

fn present<const N: usize>(cells: [(Heading, &Option<String>); N]) -> impl Iterator<Item = Cell> {
    let cells = cells.into_iter();
    cells.filter_map(|(heading, text)| Some(cell(heading, text.as_ref()?)))
}

/// The fields of a record that the page shows in its columns.
#[rustfmt::skip]
const IN_COLUMNS: [&str; 13] = [
    "timestamp", "messages", "reason", "vhost", "user", "client", "limit", "rule", "address", "message_id",
    "correlation_id", "size", "size_is_lower_bound",
];
