//! The facts as tables.
//!
//! Counters include the messages of a dry run, so their heading is `OVER`: over the limit.

use std::cmp::Reverse;
use std::collections::HashSet;

use super::columns::*;
use crate::cli::counted;
use crate::tools::shared::draft::size_text as limit;
use crate::tools::shared::marks::NO_USER;
use crate::tools::shared::report::{ClientName, FullReport, GroupDirection, GroupReport, Latest};
use crate::tools::shared::text::{Heading, Style, TitledTable, age, bytes, count, notable_age};

/// A time that sums cover.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Span {
    #[default]
    Hour,
    Day,
}

impl Span {
    fn of<T>(self, latest: Latest<T>) -> T {
        match self {
            Self::Hour => latest.hour,
            Self::Day => latest.day,
        }
    }
}

/// The order of users and clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Sort {
    #[default]
    Sent,
    Received,
    Messages,
    PerSecond,
    OverLimit,
    Largest,
}

pub(super) fn headline(full: &FullReport) -> String {
    let report = &full.report;
    let mode = if report.dry_run { ", dry run" } else { "" };
    if let (Some(oldest), Some(newest)) = (full.sources.first(), full.sources.last()) {
        let mut ages = vec![age(newest.age_seconds), age(oldest.age_seconds)];
        ages.dedup();
        let nodes = HashSet::<&str>::from_iter(full.sources.iter().map(|it| &*it.node));
        let [snapshots, nodes] =
            [(full.sources.len(), "snapshot"), (nodes.len(), "node")].map(|(n, it)| counted(n, it));
        return format!(
            "{snapshots} of {nodes}, taken {} ago{mode}",
            ages.join(" to ")
        );
    }
    let clients = if report.connections == 1 {
        "client"
    } else {
        "clients"
    };
    format!(
        "sizegate {} on {}, up {}, {} {clients}{mode}",
        report.version,
        report.listen.join(" "),
        age(report.uptime_seconds),
        count(report.connections),
    )
}

/// The time that a table covers. For a snapshot, it ends when that was taken.
fn covered(full: &FullReport, span: Span) -> String {
    let span = if span == Span::Hour { "hour" } else { "day" };
    match full.sources.len() {
        0 => format!("last {span}"),
        1 => format!("the {span} before the snapshot"),
        _ => format!("the {span} before each snapshot"),
    }
}

/// The time that a table covers if it forgets nothing.
fn covered_entirely(full: &FullReport) -> &'static str {
    match full.sources.len() {
        0 => "since the start",
        1 => "from the start to the snapshot",
        _ => "from each start to its snapshot",
    }
}

/// The snapshots; none for a running sizegate.
pub(super) fn sources(full: &FullReport) -> Option<TitledTable> {
    let rows = full.sources.iter().map(|it| {
        let [node, taken, digest, file] =
            [&it.node, &it.taken, &it.digest, &it.file].map(String::clone);
        [
            age(it.age_seconds),
            age(it.watched_seconds),
            node,
            taken,
            digest,
            file,
        ]
    });
    let [node, taken, digest, file] =
        [NODE.name, "Taken", "Digest of limits", "File"].map(Heading::text);
    let headings = [AGO, WATCHED, node, taken, digest, file];
    (!full.sources.is_empty()).then(|| TitledTable::new("SNAPSHOTS", headings, rows))
}

pub(super) fn problems(full: &FullReport) -> TitledTable {
    let mut kinds = Vec::new();
    let oversized = full.oversized.iter().map(|it| match it.dry_run {
        true => "messages over their limit",
        false => "messages refused",
    });
    for kind in full.problems.iter().map(|it| &*it.kind).chain(oversized) {
        if !kinds.contains(&kind) {
            kinds.push(kind);
        }
    }
    let rows = full.problems.iter().map(|it| {
        let peer = it.peer.map(|it| it.to_string());
        let client: Vec<_> = it.client.iter().cloned().chain(peer).collect();
        [
            age(it.age_seconds),
            count(it.count),
            it.kind.clone(),
            client.join(" "),
            it.text.clone(),
        ]
    });
    let style = if kinds.is_empty() {
        Style::Title
    } else {
        Style::AlarmTitle
    };
    kinds.extend(kinds.is_empty().then_some("none"));
    let time = if full.sources.is_empty() {
        ""
    } else {
        " at the time"
    };
    let title = format!("PROBLEMS{time}: {}", kinds.join(", "));
    let nodes = full.problems.iter().filter_map(|it| it.node.clone());
    TitledTable::new(title, [AGO, COUNT, PROBLEM, CLIENT, DETAIL], rows)
        .with_title_style(style)
        .with_column(NODE, nodes)
}

/// One line about the messages that sizegate cannot list, as a table without rows.
pub(super) fn withheld_note(full: &FullReport) -> Option<TitledTable> {
    let note = "A client may hold back a message over its limit unseen; see --no-advertise.";
    let table = TitledTable::new(note, [], std::iter::empty::<[String; 0]>());
    full.advertises_limits
        .then(|| table.with_title_style(Style::Quiet))
}

pub(super) fn oversized(full: &FullReport) -> TitledTable {
    let rows = full.oversized.iter().map(|it| {
        let message = &it.message;
        let result = match (it.dry_run, message.is_repeated) {
            (true, _) => "dry run",
            (false, true) => "refused; same message again?",
            (false, false) => "refused",
        };
        [
            age(message.age_seconds),
            count(message.messages),
            bytes(message.size),
            limit(message.limit),
            with_address(full, &message.client),
            message.address.clone(),
            message.rule.clone(),
            result.to_owned(),
        ]
    });
    let styles = full.oversized.iter().map(|it| {
        if it.dry_run {
            Style::Warning
        } else {
            Style::Alarm
        }
    });
    let headings = [AGO, COUNT, SIZE, LIMIT, CLIENT, ADDRESS, RULE, RESULT];
    let mut title = format!("OVER THE LIMIT, {}", covered(full, Span::Hour));
    if full.unlisted_oversized > 0 {
        title += &format!(", {} more not listed", count(full.unlisted_oversized));
    }
    let nodes = full.oversized.iter().filter_map(|it| it.node.clone());
    let vhosts = full.oversized.iter().map(|it| &it.message.client.vhost);
    with_vhosts(full, TitledTable::new(title, headings, rows), vhosts)
        .with_row_styles(styles)
        .with_column(NODE, nodes)
}

/// The names and the address of a client. The address is also the name of a client that has no other.
fn with_address(full: &FullReport, client: &ClientName) -> String {
    match client.peer.to_string() {
        address if address == client.name => address,
        address => format!("{} {address}", name(full, client)),
    }
}

fn name(full: &FullReport, client: &ClientName) -> String {
    match client.user {
        Some(_) => client.name.clone(),
        None => anonymous(full, &client.name),
    }
}

/// The name of a client without a user, which must not look like that of a user.
fn anonymous(full: &FullReport, name: &str) -> String {
    match full.has_users {
        true => format!("{NO_USER} {name}"),
        false => name.to_owned(),
    }
}

/// Adds the vhosts of each row, on a site that has several.
fn with_vhosts<'a>(
    full: &FullReport,
    table: TitledTable,
    rows: impl Iterator<Item = impl IntoIterator<Item = &'a String>>,
) -> TitledTable {
    table.with_column(VHOST, rows.take_while(|_| full.has_vhosts).map(listed))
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

/// Users or clients. Sizes, limits and messages a second are those of sent messages, unless the order is by bytes received.
pub(super) fn groups(
    full: &FullReport,
    heading: Heading,
    groups: &[GroupReport],
    sort: Sort,
    span: Span,
) -> TitledTable {
    let mut rows = Vec::from_iter(groups.iter().map(|group| {
        let [sent, received] = [&group.sent, &group.received].map(|it| span.of(it.traffic.latest));
        let per_second = |it: &GroupDirection| it.peak_messages_per_second.map(|it| span.of(it));
        let messages = sent.messages + received.messages;
        let over_limit = sent.refused + received.refused;
        let (key, shown) = match sort {
            Sort::Sent => (sent.bytes, &group.sent),
            Sort::Received => (received.bytes, &group.received),
            Sort::Messages => (messages, &group.sent),
            Sort::PerSecond => (per_second(&group.sent).unwrap_or(0), &group.sent),
            Sort::OverLimit => (over_limit, &group.sent),
            Sort::Largest => (group.sent.largest, &group.sent),
        };
        let is_earlier = shown.largest_is_earlier.is_some_and(|it| span.of(it));
        let row = [
            if is_earlier {
                "-".into()
            } else {
                dated(shown.largest, shown.largest_age_seconds)
            },
            limit(shown.traffic.limit),
            count(over_limit),
            count(messages),
            per_second(shown).map_or("-".into(), count),
            bytes(sent.bytes),
            bytes(received.bytes),
            match group.is_anonymous {
                true => anonymous(full, &group.name),
                false => group.name.clone(),
            },
            group.from.clone(),
        ];
        (Reverse(key), row, group, style_for(over_limit))
    }));
    rows.sort_by_key(|(key, ..)| *key);
    let sort = match sort {
        Sort::Sent => "bytes sent",
        Sort::Received => "bytes received",
        Sort::Messages => "messages",
        Sort::PerSecond => "messages a second",
        Sort::OverLimit => "messages over their limit",
        Sort::Largest => "largest message",
    };
    let headings = [
        LARGEST, LIMIT, OVER, MESSAGES, PER_SECOND, SENT, RECEIVED, heading, FROM,
    ];
    let title = format!(
        "{}S by {sort}, {}",
        heading.name.to_uppercase(),
        covered(full, span)
    );
    let table = TitledTable::new(title, headings, rows.iter().map(|(_, row, ..)| row.clone()));
    let table = with_vhosts(
        full,
        table,
        rows.iter().map(|(_, _, group, _)| &group.vhosts),
    );
    table.with_row_styles(rows.iter().map(|(.., style)| *style))
}

/// The style of a row with this number of messages over their limit.
fn style_for(over_limit: u64) -> Style {
    if over_limit > 0 {
        Style::Alarm
    } else {
        Style::Plain
    }
}

pub(super) fn addresses(full: &FullReport) -> TitledTable {
    let rows = full.by_address.iter().map(|it| {
        [
            dated(it.largest, it.largest_age_seconds),
            limit(it.limit),
            count(it.over_limit),
            it.address.clone(),
            listed(&it.users),
        ]
    });
    let styles = full.by_address.iter().map(|it| style_for(it.over_limit));
    let title = format!("ADDRESSES by largest message, {}", covered_entirely(full));
    let table = TitledTable::new(title, [LARGEST, LIMIT, OVER, ADDRESS, USERS], rows);
    with_vhosts(full, table, full.by_address.iter().map(|it| &it.vhosts)).with_row_styles(styles)
}

pub(super) fn rules(full: &FullReport) -> TitledTable {
    let rules = Vec::from_iter(full.rules.iter().filter(|it| !it.is_duplicate));
    let styles = rules
        .iter()
        .map(|it| match it.refused.messages + it.would_refuse.messages {
            0 if it.mark.is_some() || !it.throttled.is_empty() => Style::Warning,
            over_limit => style_for(over_limit),
        });
    let rows = rules.iter().map(|it| {
        let volumes = [(it.refused, "refused"), (it.would_refuse, "in dry run")].into_iter();
        let volumes = volumes.filter(|(it, _)| it.messages > 0);
        let volumes = volumes.map(|(it, what)| {
            format!(
                "{} {what} ({} in total)",
                count(it.messages),
                bytes(it.bytes)
            )
        });
        let events = it
            .throttled
            .iter()
            .map(|(what, &it)| format!("{} {what}", count(it)));
        let over = volumes.chain(events).reduce(|a, b| format!("{a}, {b}"));
        let limit = it.amount.clone().unwrap_or_else(|| limit(it.limit));
        let largest = Some(it.largest)
            .filter(|&it| it > 0)
            .map_or("-".into(), |size| dated(size, it.largest_age_seconds));
        [
            largest,
            it.applied.clone(),
            limit,
            it.rule.clone(),
            match (over, it.mark) {
                (Some(over), Some(mark)) => format!("{over}, {mark}"),
                (None, Some(mark)) => format!("0, but {mark}"),
                (over, None) => over.unwrap_or_else(|| "0".to_owned()),
            },
        ]
    });
    let mut title = "RULES".to_owned();
    if !full.sources.is_empty() {
        title += &format!(", {}", covered_entirely(full));
    }
    if full.unlisted_rules > 0 {
        title += &format!(", {} not listed", counted(full.unlisted_rules, "more rule"));
    }
    TitledTable::new(title, [LARGEST, APPLIED, LIMIT, RULE, OVER], rows).with_row_styles(styles)
}

pub(super) fn largest(full: &FullReport) -> TitledTable {
    let rows = full.report.largest.iter().map(|message| {
        [
            bytes(message.size),
            limit(message.limit),
            age(message.age_seconds),
            name(full, &message.client),
            message.client.peer.to_string(),
            message.direction.clone(),
            message.address.clone(),
        ]
    });
    let headings = [SIZE, LIMIT, AGO, CLIENT, FROM, DIRECTION, ADDRESS];
    let title = format!("LARGEST MESSAGES, {}", covered(full, Span::Day));
    let vhosts = full.report.largest.iter().map(|it| &it.client.vhost);
    with_vhosts(full, TitledTable::new(title, headings, rows), vhosts)
}

pub(super) fn other_limits(full: &FullReport, sort: Sort) -> TitledTable {
    let [sent, received] = full.exact_from;
    let (traffic, exact_from, flag) = match sort {
        Sort::Received => (&full.report.received, received, "--max-receive-size"),
        _ => (&full.report.sent, sent, "--max-message-size"),
    };
    // Limits that would refuse as many messages as the next larger one say nothing new.
    let mut before = 0;
    let limits = traffic.other_limits.iter().rev().filter(|other| {
        let messages = other.refused.day.messages;
        std::mem::replace(&mut before, messages) != messages
    });
    let rows = limits.map(|other| {
        let clients = other.refused.day.clients.iter();
        let clients: Vec<_> = clients
            .map(|client| format!("{} ({})", client.name, count(client.messages)))
            .collect();
        let bound = (other.limit < exact_from).then_some("at most ");
        let bound = bound.unwrap_or_default();
        [
            bytes(other.limit),
            format!("{bound}{}", count(other.refused.hour.messages)),
            format!("{bound}{}", count(other.refused.day.messages)),
            clients.join(", "),
        ]
    });
    let mut title = format!("WHAT ANOTHER {flag} WOULD REFUSE");
    if !full.sources.is_empty() {
        title += ", before each snapshot";
    }
    // Unless the numbers are exact, they need the verdicts under the default in force, which a reload forgets.
    let covered = full.report.covered_seconds.day;
    if let Some(seconds) = full.reload_age_seconds.filter(|&it| it <= covered)
        && exact_from > 0
        && traffic.limit > 0
    {
        title += &format!(
            ", over {} since reload {} ago",
            bytes(traffic.limit),
            age(seconds)
        );
    }
    TitledTable::new(title, [LIMIT, HOUR, DAY, MOST_FROM], rows)
}
