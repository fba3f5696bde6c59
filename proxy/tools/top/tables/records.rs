//! The table of single refusals. Each row has only the facts of its own message.

use std::cmp::Reverse;
use std::sync::Arc;

use policy::{Direction, VerdictKind};

use super::{Listing, Row, Subject, TableScope, Tone, bound};
use crate::services::telemetry::Record;
use crate::tools::report::GroupReport;
use crate::tools::report::records::{is_exact, matching, to_the_second};
use crate::tools::report::wanted::Match;
use crate::tools::shared::text::{Heading, bytes, count};
use crate::tools::top::headings::*;

/// The known records that match a filter.
pub(crate) struct KnownRecords<'a> {
    pub(crate) records: Vec<&'a Arc<Record>>,
    /// Whether all records have been searched.
    covers_all: bool,
    /// Says which records may be missing.
    pub(crate) coverage: String,
}

/// The matches in sizegate's answer to this filter, or else those among the newest records. None for a snapshot.
pub(crate) fn known<'a>(scope: &TableScope<'a>, filter: &str) -> Option<KnownRecords<'a>> {
    let answer = scope.found.filter(|found| found.filter == filter);
    let source = answer.or(scope.report.records.as_ref())?;
    let listed = source.records.len();
    let coverage = match source.matches {
        all if all == listed => source.coverage(),
        _ if source.filter != filter => {
            format!("Only the newest {listed} records have been searched so far.")
        }
        all => format!(
            "These are {listed} of {all} records; sizegate refusals lists all. {}",
            source.coverage()
        ),
    };
    Some(KnownRecords {
        records: matching(&source.records, filter),
        covers_all: source.filter == filter || source.has_all(),
        coverage,
    })
}

/// A filter that finds the records of a client, and perhaps those of others.
pub(crate) fn filter_for(client: &GroupReport) -> String {
    let names = [
        ("vhost", client.vhost()),
        ("user", client.user.as_deref()),
        ("client", client.client.as_deref()),
    ];
    let is_nameless = client.user.is_none() && client.client.is_none();
    let peer = ("peer", is_nameless.then_some(&*client.from));
    let names = names.into_iter().chain([peer]);
    // A comma in a name could begin another selector.
    let selectors =
        names.filter_map(|(kind, name)| Some(format!("{kind}:{}", name?.replace(',', "*"))));
    Vec::from_iter(selectors).join(",")
}

/// Whether a record is from the client with this row.
pub(crate) fn is_from(record: &Record, client: &GroupReport) -> bool {
    let context = &record.context;
    let names = [&context.vhost, &context.user, &context.client];
    let names = names.map(|name| name.as_deref().filter(|name| !name.is_empty()));
    let has_name = client.user.is_some() || client.client.is_some();
    names
        == [
            client.vhost(),
            client.user.as_deref(),
            client.client.as_deref(),
        ]
        && (has_name || context.peer.ip().to_string() == client.from)
}

pub(crate) fn records<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let filter = scope.query.filter.trim();
    let known = known(scope, filter);
    let searched = known.as_ref().filter(|known| known.covers_all);
    let best = searched.and_then(|known| known.records.first());
    let caveat = best
        .is_some_and(|record| !is_exact(record, filter))
        .then(|| format!("No record has exactly \"{filter}\"."));

    let (title, rows, total) = match known {
        Some(known) => {
            let rows = known.records.iter().map(|record| record_row(scope, record));
            ("RECORDS", rows.collect(), Some(known.coverage))
        }
        None => ("LATEST IDS", stored_ids(scope), None),
    };
    Listing {
        title: format!("{title} of messages over their limit"),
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
        caveat,
        total,
        rows,
        ..Listing::default()
    }
}

fn record_row<'a>(scope: &TableScope<'a>, record: &'a Record) -> Row<'a> {
    let (context, message) = (&record.context, &record.message);
    let names = [&context.user, &context.client].into_iter().flatten();
    let mut names = Vec::from_iter(names.map(String::as_str).filter(|name| !name.is_empty()));
    names.dedup();
    let name = match &names[..] {
        [] => context.peer.ip().to_string(),
        names => scope.separated(&names.join(" "), context.user.as_deref()),
    };

    let time = to_the_second(record.timestamp);
    // The month, the day and the time of day leave more room for the ids.
    let short_time = time.get(5..19).unwrap_or(&time).replace('T', " ");
    let mut cells = vec![
        (WHO, name.clone()),
        (CLIENT, name),
        (TIME, time),
        (UTC, short_time),
        (SIZE, size(record)),
        (LIMIT, context.limit.map_or("-".into(), scope.limit)),
        (COUNT, count(record.messages)),
        (RULE, context.rule.clone()),
        (RESULT, outcome(record)),
    ];
    cells.extend(present([
        (MESSAGE_ID, &message.message_id),
        (CORRELATION_ID, &message.correlation_id),
        (VHOST, &context.vhost),
        (ADDRESS, &message.address),
    ]));

    let tone = match is_forwarded(record) {
        true => Tone::Warning,
        false => Tone::Alarm,
    };
    let key = (record.timestamp, context.connection, message);
    Row::new(key, Subject::Record(record), tone, cells)
}

fn size(record: &Record) -> String {
    let message = &record.message;
    let size = message.size.map_or("-".into(), bytes);
    format!("{}{size}", bound(message.size_is_lower_bound))
}

pub(crate) fn outcome(record: &Record) -> String {
    let is_delivery = record.context.direction == Direction::ToClient.as_str();
    let subject = if is_delivery { "delivery " } else { "" };
    let verb = match is_forwarded(record) {
        true => "forwarded",
        false => "refused",
    };
    match &record.context.reason {
        Some(reason) => format!("{subject}{verb} ({reason})"),
        None => format!("{subject}{verb}"),
    }
}

fn is_forwarded(record: &Record) -> bool {
    record.context.verdict == VerdictKind::WouldDeny.as_str()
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
            let terms = Vec::from_iter(present(own).map(|(_, id)| format!("text:{id}")));
            let quality = scope.filter.compare(&entry.found_by, &terms);

            let mut cells = vec![
                (WHO, scope.name(client)),
                (CLIENT, scope.name(client)),
                (SIZE, bytes(ids.size)),
                (ADDRESS, entry.message.address.clone()),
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

fn present<const N: usize>(
    cells: [(Heading, &Option<String>); N],
) -> impl Iterator<Item = (Heading, String)> {
    let cells = cells.into_iter();
    cells.filter_map(|(heading, text)| Some((heading, text.clone()?)))
}
