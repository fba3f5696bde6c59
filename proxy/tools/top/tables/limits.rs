//! The tables that help to choose limits: the rules, the largest messages, and the effect of another default.

use policy::Direction;

use super::{Listing, Notation, Row, Subject, TableScope, Tone, cell, rule_cell};
use crate::settings::cli::counted;
use crate::tools::report::{DirectionReport, Mark, OtherLimit, RuleReport};
use crate::tools::shared::rich::{Emphasis, RowKind, Text, quiet, strong};
use crate::tools::shared::text::{age, bytes};
use crate::tools::top::headings::*;
use crate::tools::top::query::Span;

pub(crate) fn rules<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let report = scope.report;
    let kept = report
        .rules
        .iter()
        .filter(|it| !it.is_duplicate && scope.filter.keeps(&it.found_by));
    let rows = kept.map(|rule| rule_row(scope, rule));

    let mut title = "RULES".to_owned();
    if !report.sources.is_empty() {
        title += &format!(", {}", scope.covered_entirely());
    }
    if report.unlisted_rules > 0 {
        title += &format!(
            ", {} not listed",
            counted(report.unlisted_rules, "more rule")
        );
    }

    Listing {
        title,
        printed: vec![LARGEST, APPLIED, LIMIT, RULE, OVER_IN_WORDS],
        shown: vec![
            (RULE, 0),
            (LIMIT, 1),
            (LARGEST, 1),
            (APPLIED, 2),
            (OVER_IN_WORDS, 3),
        ],
        paged: vec![RULE, LIMIT, LARGEST, APPLIED, OVER_IN_WORDS, WARNING],
        sorted_by: None,
        caveat: None,
        total: None,
        unlisted: 0,
        rows: rows.collect(),
    }
}

pub(super) fn rule_row<'a>(scope: &TableScope<'a>, rule: &'a RuleReport) -> Row<'a> {
    let tone = match rule.refused.messages + rule.would_refuse.messages {
        0 if rule.mark.is_some() || !rule.throttled.is_empty() => Tone::Warning,
        over_limit => Tone::of(over_limit),
    };
    let notation = scope.notation;
    let largest = match rule.largest {
        0 => notation.none().into(),
        size => {
            notation.bound(rule.largest_is_lower_bound)
                + notation.dated(size, rule.limit, rule.largest_age_seconds)
        }
    };
    let mut limit = scope.limit(rule.limit);
    if let Some(amount) = &rule.amount {
        limit.text = amount.into();
    }
    let over_limit = rule.refused.messages + rule.would_refuse.messages;
    let events = over_limit + rule.throttled.values().sum::<u64>();
    let (urgency, warning) = match rule.mark {
        None => (0, ""),
        Some(Mark::Near) => (1, "a message came close to this limit"),
        Some(Mark::TooLow) => (2, "too low for a recent message"),
    };
    let cells = [
        rule_cell(&rule.rule),
        limit,
        cell(LARGEST, largest).by(rule.largest),
        cell(APPLIED, &rule.applied),
        cell(OVER_IN_WORDS, over(notation, rule)).by(events),
        cell(WARNING, strong(Emphasis::Warning, warning)).by(urgency),
    ];
    Row::new((&rule.rule, &rule.kind), Subject::Rule(rule), tone, cells)
}

fn over(notation: Notation, rule: &RuleReport) -> Text {
    let mut parts = Vec::new();
    for (load, what) in [(rule.refused, "refused"), (rule.would_refuse, "in dry run")] {
        if load.messages > 0 {
            let messages = notation.count(load.messages);
            let total = notation.beside(load.bytes, rule.limit);
            parts.push(format!("{messages} {what} ({total} in total)"));
        }
    }
    for (label, &events) in &rule.throttled {
        let reworded = EVENT_TEXTS.iter().find(|(other, _)| other == label);
        let text = reworded.map_or(&**label, |(_, text)| text);
        parts.push(format!("{} {text}", notation.count(events)));
    }

    // The page has a column for the mark.
    match rule.mark.filter(|_| !notation.is_page()) {
        None if parts.is_empty() => quiet(notation.pick("0", "none")),
        None => parts.join(", ").into(),
        Some(mark) if parts.is_empty() => format!("0, but {mark}").into(),
        Some(mark) => format!("{}, {mark}", parts.join(", ")).into(),
    }
}

pub(crate) fn largest<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let kept = scope
        .filter
        .rows(&scope.report.largest, &scope.report.search.largest)
        .into_iter();

    let rows = kept.map(|entry| {
        let cells = [
            cell(CLIENT, scope.name(&entry.client)),
            cell(FROM, entry.client.peer.to_string()),
            cell(ADDRESS, RowKind::Address.link(&entry.address)),
            cell(DIRECTION, &entry.direction),
            cell(SIZE, scope.notation.size(entry.size, entry.limit)).by(entry.size),
            scope.limit(entry.limit),
            rule_cell(&entry.rule),
            scope.ago(entry.age_seconds),
        ];
        let cells = cells.into_iter().chain(scope.vhosts(&entry.client.vhost));

        let sender = entry.client.user.as_ref().unwrap_or(&entry.client.name);
        Row::new(
            (sender, &entry.client.vhost, &entry.address, &entry.rule),
            Subject::Message(entry),
            Tone::Plain,
            cells,
        )
    });

    let covered = match scope.report.has_earlier_sizes {
        true => scope.whole(Span::Day).into(),
        false => scope.covered(Span::Day),
    };
    Listing {
        title: format!("LARGEST MESSAGES, {covered}"),
        printed: vec![SIZE, LIMIT, AGO, VHOST, CLIENT, FROM, DIRECTION, ADDRESS],
        shown: vec![
            (CLIENT, 0),
            (ADDRESS, 2),
            (VHOST, 5),
            (FROM, 6),
            (DIRECTION, 4),
            (SIZE, 1),
            (LIMIT, 3),
            (AGO, 3),
        ],
        paged: vec![CLIENT, SIZE, LIMIT, AGO, ADDRESS, DIRECTION, VHOST, FROM],
        sorted_by: Some(SIZE),
        caveat: None,
        total: None,
        unlisted: 0,
        rows: rows.collect(),
    }
}

pub(crate) fn other_limits<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let report = scope.report;
    let (traffic, _) = totals(scope);
    let flag = match scope.query.direction {
        Direction::ToBroker => "--max-message-size",
        Direction::ToClient => "--max-receive-size",
    };

    // Limits that would refuse as many messages as the next larger one say nothing new.
    let mut before = 0;
    let limits = traffic
        .other_limits
        .iter()
        .enumerate()
        .rev()
        .filter(|(_, other)| {
            let messages = other.refused.day.messages;
            std::mem::replace(&mut before, messages) != messages
        });

    let rows = limits.filter_map(|(position, other)| {
        let senders = senders_over(scope, other, position, Span::Day);
        let is_kept = scope.filter.is_empty() || !senders.is_empty();
        let cells = [
            cell(LIMIT, bytes(other.limit)),
            cell(HOUR, refused_by(scope, other, Span::Hour)),
            cell(DAY, refused_by(scope, other, Span::Day)),
            cell(MOST_FROM, senders),
        ];
        is_kept.then(|| Row::new(other.limit, Subject::Cells, Tone::Plain, cells))
    });

    let mut title = format!("WHAT ANOTHER {flag} WOULD REFUSE");
    if !scope.filter.is_empty() {
        title += " of all clients";
    }
    if !report.sources.is_empty() {
        title += ", before each snapshot";
    } else if scope.is_cut(Span::Hour) {
        title += &format!(", {}", scope.since_start());
    } else if scope.is_cut(Span::Day) {
        title += &format!(", DAY {}", scope.since_start());
    }
    if let Some(seconds) = reload_within(scope, Span::Day).filter(|_| traffic.limit > 0) {
        title += &format!(
            ", over {} since reload {} ago",
            bytes(traffic.limit),
            age(seconds)
        );
    }

    Listing {
        title,
        printed: vec![LIMIT, HOUR, DAY, MOST_FROM],
        shown: vec![(LIMIT, 0), (HOUR, 1), (DAY, 1), (MOST_FROM, 2)],
        rows: rows.collect(),
        ..Listing::default()
    }
}

/// All messages in the chosen direction, and the other limit below which their refusals are an upper bound.
pub(crate) fn totals<'a>(scope: &TableScope<'a>) -> (&'a DirectionReport, u64) {
    let [sent, received] = scope.report.exact_from;
    match scope.query.direction {
        Direction::ToBroker => (&scope.report.sent, sent),
        Direction::ToClient => (&scope.report.received, received),
    }
}

/// The age of a reload that has left the numbers of a span incomplete. Unless they are exact, they need the verdicts
/// under the default in force, which a reload forgets.
pub(crate) fn reload_within(scope: &TableScope<'_>, span: Span) -> Option<u64> {
    let (report, (_, exact_from)) = (scope.report, totals(scope));
    let age = report.reload_age_seconds?;
    (exact_from > 0 && age <= *span.of(&report.covered_seconds)).then_some(age)
}

/// The number of messages that another default would refuse.
pub(crate) fn refused_by(scope: &TableScope<'_>, other: &OtherLimit, span: Span) -> String {
    let (_, exact_from) = totals(scope);
    let bound = match reload_within(scope, span) {
        _ if other.limit < exact_from => "at most ",
        Some(_) => "at least ",
        None => "",
    };
    let messages = span.of(&other.refused).messages;
    format!("{bound}{}", scope.notation.count(messages))
}

/// The senders of these messages that the filter keeps. `position` is that of the default in `other_limits`.
pub(crate) fn senders_over(
    scope: &TableScope<'_>,
    other: &OtherLimit,
    position: usize,
    span: Span,
) -> Text {
    let (report, direction) = (scope.report, scope.query.direction);
    let senders = span.of(&other.refused).clients.iter().map(|sender| {
        let messages = scope
            .filter
            .over_other_limit(sender, direction, span, position);
        // The name is that of a user, or of its only client with such messages.
        let mut rows = report.by_user.iter().chain(&report.by_client);
        let row = rows.find(|row| row.name == sender.name);
        let name = scope.separated(&sender.name, row.and_then(|row| row.user.as_deref()));
        (messages > 0).then(|| name + format!(" ({})", scope.notation.count(messages)))
    });
    Text::joined(senders, ", ")
}
