//! A forecast as text for a terminal.

use std::collections::HashSet;

use super::forecast::{Forecast, Row};
use crate::cli::counted;
use crate::tools::shared::draft::size_text;
use crate::tools::shared::text::{Fit, TitledTable, bytes, printable};

pub(super) fn text(forecast: &Forecast<'_>) -> String {
    let verb = if forecast.nodes == 1 { "has" } else { "have" };
    let mut lines = vec![format!(
        "{} {verb} watched for {}.",
        counted(forecast.nodes, "node"),
        time(forecast.watched_seconds)
    )];
    if !forecast.has_traffic {
        lines.push("No messages were seen, so the file could not be tried. Let sizegate watch the traffic first.".to_owned());
        return lines.join("\n");
    }
    if forecast.newly_refused.is_empty() {
        lines.push("Each observed message that passes today would still pass.".to_owned());
    }
    let rules = forecast.unmatched_rules.iter().map(|rule| [rule.clone()]);
    let tables = [
        table("NEWLY REFUSED", &forecast.newly_refused),
        table("NEAR THE LIMIT, at 80 % or more", &forecast.near_limit),
        table("NEWLY PERMITTED", &forecast.newly_permitted),
        TitledTable::new("NEW RULES THAT MATCH NOTHING SEEN", "RULE", rules),
    ];
    for table in tables.iter().filter(|table| table.len() > 0) {
        lines.push(String::new());
        lines.extend(
            table
                .lines(0, MAX_ROWS, usize::MAX, Fit::Shorten)
                .into_iter()
                .map(|it| it.text),
        );
        lines.extend(omitted(table.len()));
    }
    if !forecast.notes.is_empty() {
        lines.push(String::new());
        lines.extend(forecast.notes.iter().take(MAX_ROWS).cloned());
        lines.extend(omitted(forecast.notes.len()));
    }
    Vec::from_iter(lines.iter().map(|line| printable(line))).join("\n")
}

fn table(title: &str, rows: &[Row<'_>]) -> TitledTable {
    // In a table that is cut, the many addresses of one user must not hide the other users.
    let mut users = HashSet::new();
    let (first, further): (Vec<_>, Vec<_>) = rows
        .iter()
        .partition(|row| rows.len() <= MAX_ROWS || users.insert(row.user));
    let cells = first.into_iter().chain(further).map(|row| {
        [
            bytes(row.largest),
            size_text(row.now),
            size_text(row.then),
            row.names(),
            row.address.to_owned(),
            row.rule.clone(),
        ]
    });
    TitledTable::new(title, "LARGEST,NOW,THEN|USER,ADDRESS,RULE", cells)
}

fn omitted(all: usize) -> Option<String> {
    (all > MAX_ROWS).then(|| format!("and {} more, which --json lists", all - MAX_ROWS))
}

fn time(seconds: u64) -> String {
    let units = [(86_400, "day"), (3_600, "hour"), (60, "minute")];
    let (length, unit) = units
        .into_iter()
        .find(|(length, _)| seconds >= 2 * length)
        .unwrap_or((1, "second"));
    counted((seconds / length) as usize, unit)
}

/// A table has to fit on a screen or two.
const MAX_ROWS: usize = 40;
