//! `sizegate refusals`: lists the records of a running sizegate.

use std::io::{Write, stderr};

use policy::VerdictKind;

use super::live::ask::Instance;
use super::live::facts::{LiveQuestion, MEMORY_SHORT};
use super::report::records::{FoundRecords, to_the_second};
use super::shared::text::{Heading, TitledTable, json_text, printable};
use crate::services::telemetry::{Record, RecordList};
use crate::settings::cli::EarlyExit;
use crate::settings::cli::subcommands::RefusalsArgs;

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
    let found = FoundRecords::search(&list, filter, usize::MAX);
    let coverage = printable(&found.coverage().to_string());
    let found = Vec::from_iter(found.records.iter().map(|record| &**record));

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
        Some(to_the_second(record.timestamp)),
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
