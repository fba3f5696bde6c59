//! `sizegate refusals`: lists the records of a running sizegate.

use std::io::{Write, stderr};
use std::time::UNIX_EPOCH;

use policy::{SelectorKind, VerdictKind};

use super::live::ask::Instance;
use super::live::facts::{LiveQuestion, MEMORY_SHORT};
use super::shared::text::{Heading, TitledTable, json_text, printable};
use crate::services::telemetry::{Account, Record, RecordList, Timestamp};
use crate::settings::cli::EarlyExit;
use crate::settings::cli::subcommands::RefusalsArgs;

/// How well a record matches a filter, the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Match {
    Exact,
    OtherCase,
    Part,
}

pub(crate) fn refusals(args: &RefusalsArgs) -> Result<EarlyExit, EarlyExit> {
    let instance = Instance::find("refusals", args.listen.as_deref())?;
    let json = instance.json(LiveQuestion::Refusals)?;
    if json == MEMORY_SHORT {
        return Err(EarlyExit::failed(json));
    }
    let list = RecordList::parse(json.as_bytes()).map_err(|_| {
        EarlyExit::failed("another version of sizegate is running; restart it with this version")
    })?;

    let filter = args.filter.as_deref().unwrap_or_default().trim();
    let found = list.records.iter();
    let mut found = Vec::from_iter(found.filter_map(|it| Some((best_match(it, filter)?, &**it))));
    found.sort_by_key(|(quality, _)| *quality);
    let found = Vec::from_iter(found.into_iter().map(|(_, record)| record));

    let coverage = printable(&coverage(&list));
    if args.json {
        _ = writeln!(stderr(), "{coverage}");
        let lines = Vec::from_iter(found.iter().map(json_text));
        return Ok(EarlyExit::done(lines.join("\n")));
    }
    let table = match (&found[..], filter) {
        ([], "") => "No message has been refused.".to_owned(),
        ([], _) => printable(&format!("No refusal matches {filter:?}.")),
        _ => table(&found).lines(usize::MAX).join("\n"),
    };
    Ok(EarlyExit::done(format!("{table}\n\n{coverage}")))
}

fn best_match(record: &Record, filter: &str) -> Option<Match> {
    if filter.is_empty() {
        return Some(Match::Exact);
    }

    let (context, message) = (&record.context, &record.message);
    let peer = Some(context.peer.ip().to_string());
    let name_of = |kind| match kind {
        SelectorKind::Peer => &peer,
        SelectorKind::Address => &message.address,
        SelectorKind::Client => &context.client,
        SelectorKind::User => &context.user,
        SelectorKind::Group => &context.group,
        SelectorKind::Vhost => &context.vhost,
    };
    let selects = |selector: &str| {
        let (kind, name) = selector.split_once(':').unwrap_or_default();
        let kind = kind.trim().parse();
        kind.is_ok_and(|kind| name_of(kind).as_deref() == Some(name.trim()))
    };
    if filter.split(',').all(selects) {
        return Some(Match::Exact);
    }

    let lower_filter = filter.to_lowercase();
    let names = <SelectorKind as strum::IntoEnumIterator>::iter().map(name_of);
    let ids = [
        &message.message_id,
        &message.correlation_id,
        &context.claimed_name,
    ];
    let matches = names
        .chain(ids)
        .flatten()
        .filter_map(|text| match text.to_lowercase() {
            _ if text == filter => Some(Match::Exact),
            lower if lower == lower_filter => Some(Match::OtherCase),
            lower => lower.contains(&lower_filter).then_some(Match::Part),
        });
    matches.min()
}

/// The records as a table. A column without any value is left out.
fn table(records: &[&Record]) -> TitledTable {
    let rows = Vec::from_iter(records.iter().map(|record| cells(record)));
    let is_used = |column: usize| {
        rows.iter()
            .any(|row| matches!(row.get(column), Some(Some(_))))
    };
    let used = Vec::from_iter((0..HEADINGS.len()).map(is_used));

    let headings = HEADINGS
        .into_iter()
        .zip(&used)
        .filter(|(_, is_used)| **is_used);
    let headings = Vec::from_iter(headings.map(|(heading, _)| heading));
    let rows = rows.into_iter().map(|row| {
        let cells = row.into_iter().zip(&used).filter(|(_, is_used)| **is_used);
        cells.map(|(cell, _)| cell.unwrap_or_else(|| "-".to_owned()))
    });
    TitledTable::new("REFUSALS, with sizes in bytes", headings, rows)
}

fn cells(record: &Record) -> [Option<String>; HEADINGS.len()] {
    let (context, message) = (&record.context, &record.message);
    let bound = if message.size_is_lower_bound {
        "≥"
    } else {
        ""
    };
    let action = match context.verdict == VerdictKind::WouldDeny.as_str() {
        true => format!("would {}", context.action),
        false => context.action.clone(),
    };
    let claimed = context.claimed_name.as_ref();
    [
        message.size.map(|size| format!("{bound}{size}")),
        context.limit.map(|limit| limit.to_string()),
        Some(record.messages.to_string()),
        Some(seconds(record.timestamp)),
        message.message_id.clone(),
        message.correlation_id.clone(),
        context.vhost.clone(),
        (context.user.clone()).or_else(|| claimed.map(|name| format!("{name} (claimed)"))),
        context.client.clone(),
        Some(context.peer.ip().to_string()),
        message.address.clone(),
        Some(context.direction.clone()),
        Some(action),
        Some(context.rule.clone()),
    ]
}

/// Says since when no record is missing.
fn coverage(list: &RecordList) -> String {
    let mut text = format!(
        "The records are complete since {}.",
        seconds(list.complete_since)
    );
    for (account, until) in list.shortened.iter().take(MAX_NAMED) {
        let sender = match account {
            Account::User {
                name,
                vhost: Some(vhost),
            } => format!("the user {name} in {vhost}"),
            Account::User { name, vhost: None } => format!("the user {name}"),
            Account::Peer(ip) => ip.to_string(),
        };
        text += &format!(
            " Those of {sender} are complete only after {}.",
            seconds(*until)
        );
    }
    if let Some((_, until)) = list.shortened.get(MAX_NAMED) {
        text += &format!(
            " Further senders have lost records up to {}.",
            seconds(*until)
        );
    }
    text
}

fn seconds(time: Timestamp) -> String {
    humantime::format_rfc3339_seconds(time.0.max(UNIX_EPOCH)).to_string()
}

const HEADINGS: [Heading; 14] = [
    Heading::number("Size"),
    Heading::number("Limit"),
    Heading::number("Count"),
    Heading::text("Time"),
    Heading::text("Message id"),
    Heading::text("Correlation id"),
    Heading::text("Vhost"),
    Heading::text("User"),
    Heading::text("Client"),
    Heading::text("From"),
    Heading::text("Address"),
    Heading::text("Direction"),
    Heading::text("Action"),
    Heading::text("Rule"),
];
const MAX_NAMED: usize = 3;
