//! The facts as tables, filtered and sorted. The screen and `--once` each choose their columns from the same rows.
//!
//! Counters include the messages of a dry run, so their heading is `OVER`: over the limit.

pub(super) mod limits;
pub(super) mod problems;
pub(super) mod records;
pub(super) mod timeline;
pub(super) mod traffic;

use std::collections::HashSet;

use super::filter::Filter;
use super::headings::{OUTAGES, VHOST};
use super::query::{Query, Span};
use crate::services::telemetry::Record;
use crate::services::traffic::ProblemKind;
use crate::settings::cli::counted;
use crate::tools::report::attention::Attention;
use crate::tools::report::marks::NO_USER;
use crate::tools::report::records::FoundRecords;
use crate::tools::report::timeline::SlotReport;
use crate::tools::report::{
    AddressReport, ClientName, GroupReport, MessageReport, Report, RuleReport,
};
use crate::tools::shared::text::{AFTER_USER, Heading, age, bytes, count, notable_age, printable};

#[derive(Debug, Default)]
pub(crate) struct Listing<'a> {
    pub(super) title: String,
    /// The columns of `--once`. Scripts read them, so new ones come last.
    pub(super) printed: Vec<Heading>,
    /// The columns of the screen, each with its rank. A narrow screen drops the highest ranks, and 0 is the row's name.
    pub(super) shown: Vec<(Heading, u8)>,
    pub(super) sorted_by: Option<Heading>,
    /// What the reader must know before the rows, such as that none of them was searched for.
    pub(super) caveat: Option<String>,
    /// A sentence below the rows, such as their sums.
    pub(super) total: Option<String>,
    pub(super) rows: Vec<Row<'a>>,
}

impl Listing<'_> {
    /// Only some sites have a column such as that of vhosts.
    pub(super) fn has(&self, heading: Heading) -> bool {
        self.rows
            .iter()
            .any(|row| row.cells.iter().any(|(it, _)| *it == heading))
    }
}

#[derive(Debug)]
pub(super) struct Row<'a> {
    /// Finds the row again in the next report.
    pub(super) key: String,
    pub(super) subject: Subject<'a>,
    pub(super) tone: Tone,
    /// Their texts are printable.
    cells: Vec<(Heading, String)>,
}

impl<'a> Row<'a> {
    fn new(
        key: impl std::fmt::Debug,
        subject: Subject<'a>,
        tone: Tone,
        cells: impl IntoIterator<Item = (Heading, String)>,
    ) -> Self {
        let cells = cells
            .into_iter()
            .map(|(heading, text)| (heading, printable(&text)));
        Self {
            key: format!("{key:?}"),
            subject,
            tone,
            cells: cells.collect(),
        }
    }

    pub(super) fn cells(&self) -> &[(Heading, String)] {
        &self.cells
    }

    pub(super) fn cell(&self, heading: Heading) -> &str {
        let found = self.cells.iter().find(|(it, _)| *it == heading);
        found.map_or("", |(_, text)| text)
    }
}

/// What the details of a row describe.
#[derive(Clone, Copy, Debug)]
pub(super) enum Subject<'a> {
    User(&'a GroupReport),
    Client(&'a GroupReport),
    Address(&'a AddressReport),
    Message(&'a MessageReport),
    Record(&'a Record),
    Rule(&'a RuleReport),
    Attention(&'a Attention),
    Slot(&'a SlotReport),
    /// The cells are all that is known.
    Cells,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tone {
    Plain,
    /// Close to a limit.
    Warning,
    /// Over a limit, or another problem.
    Alarm,
    /// A problem that has ended.
    Faded,
}

impl Tone {
    fn of(over_limit: u64) -> Self {
        if over_limit > 0 {
            Self::Alarm
        } else {
            Self::Plain
        }
    }
}

/// A report with the operator's choices.
#[derive(Debug)]
pub(crate) struct TableScope<'a> {
    pub(super) report: &'a Report,
    pub(super) query: &'a Query,
    pub(super) filter: Filter<'a>,
    /// The answer to the latest search in the records.
    pub(super) found: Option<&'a FoundRecords>,
    /// Writes a limit. `--once` has no decimal units.
    pub(super) limit: fn(u64) -> String,
    /// Whether the rows are for `--once`, whose names scripts read.
    pub(super) is_printed: bool,
}

impl TableScope<'_> {
    /// What to say if the filter leaves no row.
    pub(super) fn no_match(&self) -> Vec<String> {
        let first = format!("Nothing matches \"{}\".", printable(&self.query.filter));
        [&[first], &self.report.no_match_notes[..]].concat()
    }

    /// The time that a table covers. For a snapshot, it ends when that was taken.
    pub(super) fn covered(&self, span: Span) -> String {
        match self.is_cut(span) {
            true => self.since_start(),
            false => self.whole(span),
        }
    }

    /// Whether sizegate has started within a span, so that its counts cover less.
    pub(super) fn is_cut(&self, span: Span) -> bool {
        self.report.uptime_seconds < span.seconds()
    }

    /// The period of the logins, as part of a sentence.
    pub(super) fn within_hour(&self) -> String {
        match self.is_cut(Span::Hour) {
            true => self.since_start(),
            false => "in the last hour".to_owned(),
        }
    }

    fn since_start(&self) -> String {
        match self.report.started_at {
            Some(start) => format!("since {} UTC", time_of_day(start)),
            None => self.covered_entirely().to_owned(),
        }
    }

    fn whole(&self, span: Span) -> String {
        let span = if span == Span::Hour { "hour" } else { "day" };
        match self.report.sources.len() {
            0 => format!("last {span}"),
            1 => format!("the {span} before the snapshot"),
            _ => format!("the {span} before each snapshot"),
        }
    }

    /// The time that a table covers if it forgets nothing.
    fn covered_entirely(&self) -> &'static str {
        match self.report.sources.len() {
            0 => "since the start",
            1 => "from the start to the snapshot",
            _ => "from each start to its snapshot",
        }
    }

    pub(super) fn name(&self, client: &ClientName) -> String {
        match client.user {
            Some(_) => self.separated(&client.name, client.user.as_deref()),
            None => self.anonymous(&client.name),
        }
    }

    /// The name of a user or a client, in which a screen shows where the user ends.
    pub(super) fn separated(&self, name: &str, user: Option<&str>) -> String {
        let id = user.and_then(|user| name.strip_prefix(user)?.strip_prefix(' '));
        match user.zip(id) {
            Some((user, id)) if !self.is_printed => format!("{user}{AFTER_USER}{id}"),
            _ => name.to_owned(),
        }
    }

    /// The name in a row of users or clients.
    pub(super) fn row_name(&self, row: &GroupReport) -> String {
        match row.is_anonymous {
            true => self.anonymous(&row.name),
            false => self.separated(&row.name, row.user.as_deref()),
        }
    }

    /// The name of a client without a user, which must not look like that of a user.
    fn anonymous(&self, name: &str) -> String {
        match self.report.has_users {
            true => format!("{NO_USER} {name}"),
            false => name.to_owned(),
        }
    }

    /// The cell with the vhosts of a row, on a site that has several.
    fn vhosts<'b>(&self, names: impl IntoIterator<Item = &'b String>) -> Option<(Heading, String)> {
        self.report.has_vhosts.then(|| (VHOST, listed(names)))
    }
}

pub(super) fn headline(report: &Report) -> String {
    let mode = if report.dry_run { ", dry run" } else { "" };

    if let (Some(oldest), Some(newest)) = (report.sources.first(), report.sources.last()) {
        let mut ages = vec![age(newest.age_seconds), age(oldest.age_seconds)];
        ages.dedup();
        let nodes = HashSet::<&str>::from_iter(report.sources.iter().map(|it| &*it.node));
        let [snapshots, nodes] = [(report.sources.len(), "snapshot"), (nodes.len(), "node")]
            .map(|(n, noun)| counted(n, noun));
        return format!(
            "{snapshots} of {nodes}, taken {} ago{mode}",
            ages.join(" to ")
        );
    }

    let alarms = String::from_iter(alarms(report).iter().map(|text| format!(", {text}")));
    format!(
        "sizegate {} on {}, up {}, {}{mode}{alarms}",
        report.version,
        report.listen.join(" "),
        age(report.uptime_seconds),
        clients(report),
    )
}

/// The clients that the broker has accepted, and the other connections.
pub(super) fn clients(report: &Report) -> String {
    let accepted = counted(report.connections as usize, "client");
    match report.waiting_logins {
        0 => accepted,
        waiting => format!("{accepted} and {} not logged in", count(waiting)),
    }
}

/// What the first line says during an outage or a shutdown, and while the broker blocks publishers.
pub(super) fn alarms(report: &Report) -> Vec<String> {
    let shutdown = report.shutting_down.then(|| "shutting down".to_owned());
    let reason = report.blocked_reason.as_ref();
    let block = reason.map(|reason| format!("{}: {}", ProblemKind::Blocked, printable(reason)));
    let outage = report.problems.iter().find(|it| OUTAGES.contains(&it.kind));
    let outage = outage.map(|it| format!("{} for {}", it.kind, age(it.age_seconds)));
    outage.into_iter().chain(shutdown).chain(block).collect()
}

/// The hour and the minute of some seconds since 1970, in UTC as in the log.
pub(super) fn time_of_day(seconds: u64) -> String {
    format!("{:02}:{:02}", seconds / 3_600 % 24, seconds / 60 % 60)
}

/// The mark before a figure that may be too low.
pub(super) fn bound(is_lower_bound: bool) -> &'static str {
    if is_lower_bound { "≥" } else { "" }
}

fn listed<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    match &Vec::from_iter(names.into_iter().map(String::as_str))[..] {
        [first, others @ ..] if others.len() > 2 => format!("{first} and {} more", others.len()),
        names => names.join(", "),
    }
}

/// A size with its age, as in `28.7Mi (90d)`.
fn dated(size: u64, age_seconds: Option<u64>) -> String {
    match age_seconds.and_then(notable_age) {
        Some(age) => format!("{} ({age})", bytes(size)),
        None => bytes(size),
    }
}

pub(super) fn byte_rate(per_second: f64) -> String {
    match per_second.ceil() as u64 {
        0 => "0".to_owned(),
        few @ 1..1024 => format!("{few}B/s"),
        many => format!("{}/s", bytes(many)),
    }
}

/// Messages a second. Many devices send less than one.
pub(super) fn message_rate(per_second: f64) -> String {
    match per_second {
        0.0 => "0".to_owned(),
        ..0.095 => "<0.1".to_owned(),
        ..10.0 => ((per_second * 10.0).round() / 10.0).to_string(),
        _ => count(per_second.round() as u64),
    }
}

pub(super) fn share(percent: Option<u64>) -> String {
    percent.map_or("-".to_owned(), |it| format!("{it}%"))
}

/// Why there are neither rates nor a timeline.
pub(super) const UNAVAILABLE: &str = "unavailable in a snapshot";
