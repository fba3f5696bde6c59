//! The facts as tables.
//!
//! Counters include the messages of a dry run, so their heading is `OVER`: over the limit.

use std::cmp::Reverse;

use super::full_report::FullReport;
use super::groups::GroupReport;
use super::report::LiveReport;
use super::text::{Table, age, bytes, count, limit};

/// A time that sums cover.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Span {
    #[default]
    Hour,
    Day,
}

/// The order of users and clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Sort {
    #[default]
    Sent,
    Received,
    Messages,
    OverLimit,
    Largest,
}

pub(super) fn headline(report: &LiveReport) -> String {
    let mode = if report.dry_run { ", dry run" } else { "" };
    format!(
        "sizegate {} on {}, up {}, {} clients{mode}",
        report.version,
        report.listen.join(" "),
        age(report.uptime_seconds),
        count(report.connections),
    )
}

pub(super) fn problems(full: &FullReport) -> Table {
    let mut kinds = Vec::new();
    let oversized = full.oversized.iter().map(|it| {
        if it.dry_run {
            "messages over their limit"
        } else {
            "messages refused"
        }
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
    let kinds = if kinds.is_empty() {
        "none".to_owned()
    } else {
        kinds.join(", ")
    };
    Table::new(
        format!("PROBLEMS: {kinds}"),
        ["AGO", "COUNT", "PROBLEM", "CLIENT", "DETAIL"],
        2,
        rows,
    )
}

pub(super) fn oversized(full: &FullReport) -> Table {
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
            format!("{} {}", message.client.name, message.client.peer),
            message.address.clone(),
            message.rule.clone(),
            result.to_owned(),
        ]
    });
    let headings = [
        "AGO", "COUNT", "SIZE", "LIMIT", "CLIENT", "ADDRESS", "RULE", "RESULT",
    ];
    Table::new("OVER THE LIMIT, last hour", headings, 4, rows)
}

/// Users or clients. Sizes and limits are those of sent messages, unless the order is by bytes received.
pub(super) fn groups(heading: &str, groups: &[GroupReport], sort: Sort, span: Span) -> Table {
    let mut rows = Vec::from_iter(groups.iter().map(|group| {
        let [sent, received] = [&group.sent, &group.received].map(|it| match span {
            Span::Hour => it.traffic.latest.hour,
            Span::Day => it.traffic.latest.day,
        });
        let (messages, over_limit) = (
            sent.messages + received.messages,
            sent.refused + received.refused,
        );
        let (key, shown) = match sort {
            Sort::Sent => (sent.bytes, &group.sent),
            Sort::Received => (received.bytes, &group.received),
            Sort::Messages => (messages, &group.sent),
            Sort::OverLimit => (over_limit, &group.sent),
            Sort::Largest => (group.sent.largest, &group.sent),
        };
        let row = [
            bytes(shown.largest),
            limit(shown.traffic.limit),
            count(over_limit),
            count(messages),
            bytes(sent.bytes),
            bytes(received.bytes),
            group.name.clone(),
            group.from.clone(),
        ];
        (Reverse(key), row)
    }));
    rows.sort_by_key(|(key, _)| *key);
    let sort = match sort {
        Sort::Sent => "bytes sent",
        Sort::Received => "bytes received",
        Sort::Messages => "messages",
        Sort::OverLimit => "messages over their limit",
        Sort::Largest => "largest message",
    };
    let span = if span == Span::Hour { "hour" } else { "day" };
    let headings = [
        "LARGEST", "LIMIT", "OVER", "MESSAGES", "SENT", "RECEIVED", heading, "FROM",
    ];
    Table::new(
        format!("{heading}S by {sort}, last {span}"),
        headings,
        6,
        rows.into_iter().map(|(_, it)| it),
    )
}

pub(super) fn addresses(full: &FullReport) -> Table {
    let rows = full.by_address.iter().map(|it| {
        let users = match &it.users[..] {
            [first, others @ ..] if others.len() > 2 => {
                format!("{first} and {} more", others.len())
            }
            users => users.join(", "),
        };
        [
            bytes(it.largest),
            limit(it.limit),
            count(it.over_limit),
            it.address.clone(),
            users,
        ]
    });
    Table::new(
        "ADDRESSES by largest message, since the start",
        ["LARGEST", "LIMIT", "OVER", "ADDRESS", "USERS"],
        3,
        rows,
    )
}

pub(super) fn rules(full: &FullReport) -> Table {
    let rows = full.rules.iter().map(|it| {
        let applied = if it.has_applied { "yes" } else { "never" };
        let result = match [it.refused, it.would_refuse]
            .map(|it| (it.messages, count(it.messages), bytes(it.bytes)))
        {
            [(0, ..), (0, ..)] => "0".to_owned(),
            [(_, refused, bytes), (0, ..)] => format!("{refused} refused ({bytes})"),
            [(0, ..), (_, passed, bytes)] => format!("{passed} in dry run ({bytes})"),
            [(_, refused, bytes), (_, passed, _)] => {
                format!("{refused} refused ({bytes}), {passed} in dry run")
            }
        };
        [applied.to_owned(), limit(it.limit), it.rule.clone(), result]
    });
    let title = match full.unlisted_rules {
        0 => "RULES".to_owned(),
        more => format!("RULES, {more} more are not listed"),
    };
    Table::new(title, ["APPLIED", "LIMIT", "RULE", "OVER"], 2, rows)
}

pub(super) fn largest(report: &LiveReport) -> Table {
    let rows = report.largest.iter().map(|message| {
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
    Table::new("LARGEST MESSAGES, last day", headings, 3, rows)
}

pub(super) fn other_limits(report: &LiveReport, sort: Sort) -> Table {
    let (traffic, flag) = match sort {
        Sort::Received => (&report.received, "--max-receive-size"),
        _ => (&report.sent, "--max-message-size"),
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
        [
            bytes(other.limit),
            count(other.refused.hour.messages),
            count(other.refused.day.messages),
            clients.join(", "),
        ]
    });
    let title = format!("WHAT ANOTHER {flag} WOULD REFUSE");
    Table::new(title, ["LIMIT", "HOUR", "DAY", "MOST FROM"], 3, rows)
}
