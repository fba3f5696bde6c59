//! `sizegate refusals`: lists the records of a running sizegate.

use std::io::{Write, stderr};
use std::time::SystemTime;

use policy::VerdictKind;

use super::live::ask::Instance;
use super::live::facts::{LiveQuestion, MEMORY_SHORT};
use super::report::records::{FoundRecords, caveat, to_the_second};
use super::shared::text::{Heading, TitledTable, json_text, printable};
use crate::services::telemetry::records::{ReadFile, Record, Timestamp};
use crate::settings::cli::EarlyExit;
use crate::settings::cli::subcommands::RefusalsArgs;

pub(crate) fn refusals(args: &RefusalsArgs) -> Result<EarlyExit, EarlyExit> {
    let instance = Instance::find("refusals", args.listen.as_deref())?;
    let json = instance.json(LiveQuestion::Refusals)?;
    if json == MEMORY_SHORT {
        return Err(EarlyExit::failed(json));
    }
    let read = ReadFile::parse(json.as_bytes(), Timestamp::now()).ok();
    let mut list = read
        .filter(|it| !it.is_damaged)
        .ok_or_else(|| {
            EarlyExit::failed(
                "another version of sizegate is running; restart it with this version",
            )
        })?
        .list;

    if let Some(start) = args
        .since
        .and_then(|period| SystemTime::now().checked_sub(period))
    {
        // Equal messages of one second have the time of the first.
        list.records
            .retain(|record| record.timestamp.second() >= Timestamp(start).second());
    }
    let filter = args.filter.as_deref().unwrap_or_default().trim();
    let found = FoundRecords::search(&list, filter, usize::MAX);
    let coverage = printable(&found.coverage().to_string());
    let found = Vec::from_iter(found.records.iter().map(|record| &**record));
    let caveat = found
        .first()
        .and_then(|it| caveat(it, filter, &format!("{filter:?}")));
    let caveat = caveat.map_or_default(|text| printable(&text) + "\n");

    if args.json {
        _ = writeln!(stderr(), "{caveat}{coverage}");
        let lines = Vec::from_iter(found.iter().map(|record| json_text(&record.as_logged())));
        return Ok(EarlyExit::done(lines.join("\n")));
    }
    let period = args
        .since
        .map_or_default(|it| format!(" in the last {}", humantime::format_duration(it)));
    let table = match (&found[..], filter) {
        ([], "") if period.is_empty() && list.coverage.gaps.is_empty() => {
            "No message has been refused.".to_owned()
        }
        ([], "") => format!("No refusal is recorded{period}."),
        ([], _) => printable(&format!("No refusal{period} matches {filter:?}.")),
        _ => table(&found).lines(usize::MAX).join("\n"),
    };
    Ok(EarlyExit::done(format!("{caveat}{table}\n\n{coverage}")))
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
    let (sender, event, message) = (&record.sender, &record.event, &record.message);
    let bound = if message.size_is_lower_bound {
        "≥"
    } else {
        ""
    };
    let action = match event.verdict {
        VerdictKind::WouldDeny => format!("would {}", event.action.as_str()),
        VerdictKind::Allowed | VerdictKind::Denied => event.action.as_str().to_owned(),
    };
    let claimed = |name| format!("{name} (claimed)");
    [
        message.size.map(|size| format!("{bound}{size}")),
        event.limit.map(|limit| limit.to_string()),
        Some(record.messages.to_string()),
        Some(to_the_second(record.timestamp)),
        message.message_id.clone(),
        message.correlation_id.clone(),
        sender.vhost.clone(),
        (sender.user.clone()).or_else(|| sender.claimed_name.as_ref().map(claimed)),
        (sender.client.clone()).or_else(|| sender.claimed_client.as_ref().map(claimed)),
        Some(sender.peer.ip().to_string()),
        message.address.clone(),
        Some(event.direction.as_str().to_owned()),
        Some(action),
        event.reason.field().map(str::to_owned),
        event.rule.as_deref().map(str::to_owned),
    ]
}

const HEADINGS: [Heading; 15] = [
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
    Heading::text("Reason"),
    Heading::text("Rule"),
];
