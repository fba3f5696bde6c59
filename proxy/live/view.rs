//! The facts as lines of text.

use std::cmp::Reverse;

use super::report::{
    ClientName, ClientReport, Count, FullReport, Latest, LiveReport, MessageReport,
};

/// What is shown, and how much of it.
#[derive(Clone, Copy, Debug)]
pub(super) struct View {
    /// The time that the sums cover.
    pub(super) span: Span,
    sort: Sort,
    /// The most characters of a line.
    width: usize,
    /// The most rows of a short table, and of the table of clients.
    rows: [usize; 2],
}

/// A time that sums cover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Span {
    /// The last hour.
    Hour,
    /// The last day.
    Day,
}

impl Span {
    fn of<T: Copy>(self, latest: &Latest<T>) -> T {
        match self {
            Self::Hour => latest.hour,
            Self::Day => latest.day,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Hour => "last hour",
            Self::Day => "last day",
        }
    }
}

/// The order of clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sort {
    Sent,
    Received,
    Messages,
    Refused,
}

impl Sort {
    fn name(self) -> &'static str {
        match self {
            Self::Sent => "bytes sent",
            Self::Received => "bytes received",
            Self::Messages => "messages",
            Self::Refused => "refused messages",
        }
    }

    fn key(self, [sent, received]: [Count; 2]) -> u64 {
        match self {
            Self::Sent => sent.bytes,
            Self::Received => received.bytes,
            Self::Messages => sent.messages + received.messages,
            Self::Refused => sent.refused + received.refused,
        }
    }
}

impl Default for View {
    fn default() -> Self {
        Self {
            span: Span::Hour,
            sort: Sort::Sent,
            width: usize::MAX,
            rows: [10, 20],
        }
    }
}

impl View {
    /// Fits the view into a terminal.
    pub(super) fn fit(&mut self, width: usize, height: usize) {
        let short = (height / 8).clamp(1, 10);
        // The first line, and for each table a title, a line of headings and an empty line. The last line is
        // for the keys.
        let others = 3 * short + 4 * 3 + 2;
        self.width = width;
        self.rows = [short, height.saturating_sub(others).max(1)];
    }

    /// Sorts the clients by the column of a key.
    pub(super) fn sort(&mut self, key: u8) {
        self.sort = match key {
            b's' => Sort::Sent,
            b'r' => Sort::Received,
            b'm' => Sort::Messages,
            b'x' => Sort::Refused,
            _ => self.sort,
        };
    }

    /// The facts, a line each.
    pub(super) fn draw(&self, full: &FullReport) -> Vec<String> {
        let report = &full.report;
        let mut lines = vec![headline(report)];
        lines.extend(self.problems(full));
        lines.extend(self.clients(report));
        lines.extend(self.largest(report));
        lines.extend(self.other_limits(report));
        for line in &mut lines {
            *line = printable(line, self.width);
        }
        lines
    }

    fn problems(&self, full: &FullReport) -> Vec<String> {
        let FullReport {
            report,
            remote_guest,
            ..
        } = full;
        let [short, _] = self.rows;
        let short = short - usize::from(remote_guest.is_some());
        let refused = if report.dry_run {
            "messages would be refused"
        } else {
            "messages refused"
        };
        let problems = [
            (!report.broker_reachable).then_some("broker unreachable"),
            remote_guest.map(|_| "remote guest accepted"),
            (!report.refused.is_empty()).then_some(refused),
        ];
        let problems: Vec<_> = problems.into_iter().flatten().collect();
        let title = if problems.is_empty() {
            "PROBLEMS: none".to_owned()
        } else {
            format!("PROBLEMS: {}", problems.join(", "))
        };
        let rows = report.refused.iter().take(short).map(|message| {
            let MessageReport {
                client, address, ..
            } = message;
            let note = if message.is_repeated {
                "same message again?"
            } else {
                ""
            };
            [
                age(message.age_seconds),
                count(message.messages),
                bytes(message.size),
                bytes(message.limit),
                client.name.clone(),
                client.peer.to_string(),
                address.clone(),
                message.rule.clone(),
                note.to_owned(),
            ]
        });
        let headings = [
            "AGO", "COUNT", "SIZE", "LIMIT", "CLIENT", "FROM", "ADDRESS", "RULE", "",
        ];
        let mut lines = table(title, headings, 4, rows);
        lines.extend(remote_guest.map(|guest| {
            let (peer, ago) = (guest.peer, age(guest.age_seconds));
            format!("{peer} logged in as guest {ago} ago: add --local-user guest")
        }));
        lines
    }

    fn clients(&self, report: &LiveReport) -> Vec<String> {
        let [_, most] = self.rows;
        let counts = |client: &ClientReport| {
            [&client.sent, &client.received].map(|traffic| self.span.of(&traffic.latest))
        };
        let mut clients: Vec<_> = report.clients.iter().collect();
        clients.sort_by_key(|client| Reverse(self.sort.key(counts(client))));
        let rows = clients.into_iter().take(most).map(|client| {
            let [sent, received] = counts(client);
            let ClientName { name, peer, .. } = &client.client;
            [
                bytes(sent.bytes),
                count(sent.messages),
                bytes(received.bytes),
                count(received.messages),
                count(sent.refused + received.refused),
                limit(client.sent.limit),
                name.clone(),
                peer.to_string(),
            ]
        });
        let headings = [
            "SENT", "MESSAGES", "RECEIVED", "MESSAGES", "REFUSED", "LIMIT", "CLIENT", "FROM",
        ];
        let title = format!("CLIENTS by {}, {}", self.sort.name(), self.span.name());
        table(title, headings, 6, rows)
    }

    fn largest(&self, report: &LiveReport) -> Vec<String> {
        let [short, _] = self.rows;
        let rows = report.largest.iter().take(short).map(|message| {
            [
                bytes(message.size),
                limit(message.limit),
                age(message.age_seconds),
                message.client.name.clone(),
                message.client.peer.to_string(),
                message.direction.clone(),
                message.address.clone(),
            ]
        });
        let headings = [
            "SIZE",
            "LIMIT",
            "AGO",
            "CLIENT",
            "FROM",
            "DIRECTION",
            "ADDRESS",
        ];
        table("LARGEST MESSAGES, last day".to_owned(), headings, 3, rows)
    }

    fn other_limits(&self, report: &LiveReport) -> Vec<String> {
        let [short, _] = self.rows;
        let (traffic, flag) = match self.sort {
            Sort::Received => (&report.received, "--max-receive-size"),
            _ => (&report.sent, "--max-message-size"),
        };
        // Limits that would refuse as many messages as the next larger one say nothing new.
        let mut before = 0;
        let limits = traffic.other_limits.iter().rev().filter(|other| {
            let messages = other.refused.day.messages;
            std::mem::replace(&mut before, messages) != messages
        });
        let rows = limits.take(short).map(|other| {
            let clients = other.refused.day.clients.iter();
            let clients: Vec<_> = clients
                .map(|client| format!("{} ({})", client.name, count(client.messages)))
                .collect();
            [
                bytes(other.limit),
                count(other.refused.hour.messages),
                count(other.refused.day.messages),
                clients.join(", "),
            ]
        });
        let title = format!("WHAT ANOTHER {flag} WOULD REFUSE");
        table(title, ["LIMIT", "HOUR", "DAY", "MOST FROM"], 3, rows)
    }
}

fn headline(report: &LiveReport) -> String {
    let mode = if report.dry_run { ", dry run" } else { "" };
    format!(
        "sizegate {} on {}, up {}, {} clients{mode}",
        report.version,
        report.listen.join(" "),
        age(report.uptime_seconds),
        count(report.connections),
    )
}

/// A table with a title. The first `numbers` columns are aligned to the right.
fn table<const N: usize>(
    title: String,
    headings: [&str; N],
    numbers: usize,
    rows: impl Iterator<Item = [String; N]>,
) -> Vec<String> {
    let rows: Vec<_> = rows
        .map(|mut row| {
            // The last column can use the rest of the line.
            let widths = [WIDEST; N].into_iter().take(N - 1).chain([usize::MAX]);
            row.iter_mut()
                .zip(widths)
                .for_each(|(cell, width)| *cell = printable(cell, width));
            row
        })
        .collect();
    let mut lines = vec![String::new(), title];
    if rows.is_empty() {
        return lines;
    }
    let headings = headings.map(str::to_owned);
    let all = || std::iter::once(&headings).chain(&rows);
    let mut widths = [0; N];
    for row in all() {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = cell.chars().count().max(*width);
        }
    }
    lines.extend(all().map(|row| {
        let cells = row
            .iter()
            .zip(widths)
            .enumerate()
            .map(|(at, (cell, width))| {
                if at < numbers {
                    format!("{cell:>width$}")
                } else {
                    format!("{cell:<width$}")
                }
            });
        let cells: Vec<_> = cells.collect();
        cells.join("  ").trim_end().to_owned()
    }));
    lines
}

/// A text without characters that a terminal could obey, and with at most this many.
fn printable(text: &str, longest: usize) -> String {
    let shown = |c: char| if c.is_control() { '\u{FFFD}' } else { c };
    text.chars().map(shown).take(longest).collect()
}

fn age(seconds: u64) -> String {
    match seconds {
        0..60 => format!("{seconds}s"),
        60..3600 => format!("{}m", seconds / 60),
        3600..172_800 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86_400),
    }
}

fn limit(size: u64) -> String {
    match size {
        0 => "none".to_owned(),
        _ => bytes(size),
    }
}

/// A size as it would be typed: `1Mi`, or with one decimal place.
fn bytes(size: u64) -> String {
    scaled(size, 1024, &["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"])
}

fn count(number: u64) -> String {
    scaled(number, 1000, &["", "k", "M", "G", "T", "P", "E"])
}

fn scaled(number: u64, step: u64, units: &[&str]) -> String {
    let mut tenths = u128::from(number) * 10;
    let mut units = units.iter();
    let mut unit = units.next();
    while tenths >= u128::from(step) * 10 {
        tenths /= u128::from(step);
        unit = units.next();
    }
    let unit = unit.copied().unwrap_or_default();
    match tenths % 10 {
        0 => format!("{}{unit}", tenths / 10),
        rest => format!("{}.{rest}{unit}", tenths / 10),
    }
}

/// The most characters of a cell.
const WIDEST: usize = 40;
