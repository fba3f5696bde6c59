//! The facts as tables, filtered and sorted. The screen, `--once` and the page each choose their columns from the same
//! rows, and differ in their [`Notation`].
//!
//! Counters include the messages of a dry run, so their heading is `OVER`: over the limit.

pub(super) mod addresses;
pub(super) mod attention;
pub(super) mod details;
pub(super) mod limits;
mod names;
mod notation;
mod peak;
pub(super) mod problems;
pub(super) mod profile;
pub(super) mod records;
pub(super) mod timeline;
pub(super) mod traffic;

use std::collections::HashSet;

pub(super) use self::notation::Notation;
use super::filter::Filter;
use super::headings::{AGO, LIMIT, OUTAGES, RULE, VHOST};
use super::query::{Query, Span};
use crate::services::telemetry::records::Record;
use crate::services::traffic::{Outdated, ProblemKind, ProblemReport};
use crate::settings::cli::counted;
use crate::tools::report::attention::Attention;
use crate::tools::report::records::FoundRecords;
use crate::tools::report::timeline::SlotReport;
use crate::tools::report::{AddressReport, GroupReport, MessageReport, Report, RuleReport};
use crate::tools::shared::rich::{Emphasis, RowKind, Run, Text};
use crate::tools::shared::text::{Heading, age, count, printable};

#[derive(Debug, Default)]
pub(crate) struct Listing<'a> {
    /// For a terminal.
    pub(super) title: String,
    /// The columns of `--once`. Scripts read them, so new ones come last.
    pub(super) printed: Vec<Heading>,
    /// The columns of the screen, each with its rank. A narrow screen drops the highest ranks, and 0 is the row's name.
    pub(super) shown: Vec<(Heading, u8)>,
    /// The columns of the page. A phone shows only the first ones.
    pub(super) paged: Vec<Heading>,
    pub(super) sorted_by: Option<Heading>,
    /// What the reader must know before the rows, such as that none of them was searched for.
    pub(super) caveat: Option<String>,
    /// A sentence beside the rows, such as their sums.
    pub(super) total: Option<Text>,
    pub(super) rows: Vec<Row<'a>>,
    /// The further rows that sizegate has.
    pub(super) unlisted: usize,
}

impl Listing<'_> {
    /// Only some sites have a column such as that of vhosts.
    pub(super) fn has(&self, heading: Heading) -> bool {
        self.rows.iter().any(|row| row.find(heading).is_some())
    }
}

#[derive(Debug)]
pub(super) struct Row<'a> {
    /// Finds the row again in the next report.
    pub(super) key: String,
    pub(super) subject: Subject<'a>,
    pub(super) tone: Tone,
    /// Whether the filter matches its own names. Such rows come first in any order.
    pub(super) is_exact: bool,
    pub(super) cells: Vec<Cell>,
}

impl<'a> Row<'a> {
    fn new(
        key: impl std::fmt::Debug,
        subject: Subject<'a>,
        tone: Tone,
        cells: impl IntoIterator<Item = Cell>,
    ) -> Self {
        Self {
            key: format!("{key:?}"),
            subject,
            tone,
            is_exact: false,
            cells: cells.into_iter().collect(),
        }
    }

    pub(super) fn find(&self, heading: Heading) -> Option<&Cell> {
        self.cells.iter().find(|cell| cell.heading == heading)
    }

    /// The printable words of a cell, for a terminal.
    pub(super) fn cell(&self, heading: Heading) -> String {
        let words = self.find(heading).map(|cell| cell.text.to_string());
        printable(&words.unwrap_or_default())
    }

    /// Removes a cell. A missing one is empty.
    pub(super) fn take(&mut self, heading: Heading) -> Cell {
        match self.cells.iter().position(|cell| cell.heading == heading) {
            Some(at) => self.cells.swap_remove(at),
            None => cell(heading, ""),
        }
    }
}

#[derive(Debug)]
pub(super) struct Cell {
    pub(super) heading: Heading,
    pub(super) text: Text,
    /// The figure by which the page sorts it. Without one, the words decide.
    pub(super) order: Option<f64>,
}

fn cell(heading: Heading, text: impl Into<Text>) -> Cell {
    Cell {
        heading,
        text: text.into(),
        order: None,
    }
}

impl Cell {
    /// A missing figure is the lowest.
    fn by(self, figure: impl Into<Option<u64>>) -> Self {
        self.by_rate(figure.into().map_or(-1.0, |it| it as f64))
    }

    fn by_rate(self, figure: f64) -> Self {
        let order = Some(figure);
        Self { order, ..self }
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
    pub(super) notation: Notation,
}

impl<'a> TableScope<'a> {
    pub(super) fn new(report: &'a Report, query: &'a Query, notation: Notation) -> Self {
        Self {
            report,
            query,
            filter: Filter::new(report, &query.filter),
            found: None,
            notation,
        }
    }

    /// What to say if the filter leaves no row.
    pub(super) fn no_match(&self) -> Vec<String> {
        let first = format!("Nothing matches \"{}\".", printable(&self.query.filter));
        [&[first], &self.report.no_match_notes[..]].concat()
    }

    /// The time that a table covers. For a snapshot, it ends when that was taken.
    pub(super) fn covered(&self, span: Span) -> Text {
        match self.is_cut(span) {
            true => self.since_start(),
            false => self.whole(span).into(),
        }
    }

    /// Whether sizegate has started within a span, so that its counts cover less.
    pub(super) fn is_cut(&self, span: Span) -> bool {
        self.report.uptime_seconds < span.seconds()
    }

    /// The time that a running sizegate covers, as part of a sentence.
    pub(super) fn within(&self, span: Span) -> Text {
        match self.is_cut(span) {
            true => self.since_start(),
            false => format!("in the last {}", span.name()).into(),
        }
    }

    fn since_start(&self) -> Text {
        match self.report.started_at {
            Some(minute) => Text::of("since ") + Run::Minute { minute },
            None => self.covered_entirely().into(),
        }
    }

    fn whole(&self, span: Span) -> String {
        let span = span.name();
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

    /// The cell with the vhosts of a row, on a site that has several.
    fn vhosts<'b>(&self, names: impl IntoIterator<Item = &'b String>) -> Option<Cell> {
        self.report.has_vhosts.then(|| cell(VHOST, listed(names)))
    }

    /// The cell of a size limit. No limit is the highest.
    fn limit(&self, limit: u64) -> Cell {
        let order = if limit == 0 { u64::MAX } else { limit };
        cell(LIMIT, self.notation.limit(limit)).by(order)
    }

    fn ago(&self, seconds: u64) -> Cell {
        cell(AGO, self.notation.when(seconds)).by(seconds)
    }

    /// The age of a problem. That of an outage is the time since it began.
    fn ago_or_for(&self, kind: &str, seconds: u64) -> Cell {
        match self.notation.is_page() && OUTAGES.iter().any(|it| it.name() == kind) {
            true => cell(AGO, format!("for {}", self.notation.duration(seconds))).by(seconds),
            false => self.ago(seconds),
        }
    }

    /// The bytes that wait for a rate. Scripts compare the text of a problem, so only the views add these.
    fn backlog(&self, waiting: Option<u64>) -> Option<String> {
        waiting.map(|it| format!("{} waiting", self.notation.bytes(it)))
    }

    /// A figure that some rows lack.
    fn optional(&self, heading: Heading, figure: Option<u64>, is_lower_bound: bool) -> Cell {
        let text = match figure {
            Some(figure) => self.notation.bound(is_lower_bound) + self.notation.count(figure),
            None => self.notation.none().into(),
        };
        cell(heading, text).by(figure)
    }
}

fn rule_cell(rule: &str) -> Cell {
    cell(RULE, RowKind::Rule.link(rule))
}

/// A text about a problem or a refusal, after the mark of an outdated one. A narrow screen cuts off the end.
fn with_mark(text: impl Into<Text>, outdated: Option<Outdated>) -> Text {
    let mark = outdated.map(|mark| Text::of(mark.to_string()).marked(Emphasis::Strong) + "; ");
    Text::of(mark) + text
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
    let outage = outage(report).map(|it| format!("{} for {}", it.kind, age(it.age_seconds)));
    outage.into_iter().chain(shutdown).chain(block).collect()
}

/// The problem with which no client can log in.
pub(super) fn outage(report: &Report) -> Option<&ProblemReport> {
    report.problems.iter().find(|it| OUTAGES.contains(&it.kind))
}

fn listed<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    match &Vec::from_iter(names.into_iter().map(String::as_str))[..] {
        [first, others @ ..] if others.len() > 2 => format!("{first} and {} more", others.len()),
        names => names.join(", "),
    }
}

/// Why there are neither rates nor a timeline.
pub(super) const UNAVAILABLE: &str = "unavailable in a snapshot";
