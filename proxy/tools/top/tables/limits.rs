//! The tables that help to choose limits: the rules, the largest messages, and the effect of another default.

use policy::Direction;

use super::{Listing, Row, Subject, TableScope, Tone, bound, dated};
use crate::settings::cli::counted;
use crate::tools::report::RuleReport;
use crate::tools::shared::text::{age, bytes, count};
use crate::tools::top::headings::*;
use crate::tools::top::query::Span;

pub(crate) fn rules<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let report = scope.report;
    let kept = report
        .rules
        .iter()
        .filter(|it| !it.is_duplicate && scope.filter.keeps(&it.found_by));
    let rows = kept.map(|rule| {
        let tone = match rule.refused.messages + rule.would_refuse.messages {
            0 if rule.mark.is_some() || !rule.throttled.is_empty() => Tone::Warning,
            over_limit => Tone::of(over_limit),
        };
        let largest = match rule.largest {
            0 => "-".to_owned(),
            size => {
                bound(rule.largest_is_lower_bound).to_owned()
                    + &dated(size, rule.largest_age_seconds)
            }
        };
        let limit = rule.amount.clone();
        let cells = [
            (RULE, rule.rule.to_string()),
            (LIMIT, limit.unwrap_or_else(|| (scope.limit)(rule.limit))),
            (LARGEST, largest),
            (APPLIED, rule.applied.clone()),
            (OVER_IN_WORDS, over(rule)),
        ];
        Row::new((&rule.rule, &rule.kind), Subject::Rule(rule), tone, cells)
    });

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
        sorted_by: None,
        caveat: None,
        total: None,
        rows: rows.collect(),
    }
}

fn over(rule: &RuleReport) -> String {
    let mut parts = Vec::new();
    for (load, what) in [(rule.refused, "refused"), (rule.would_refuse, "in dry run")] {
        if load.messages > 0 {
            let (messages, total) = (count(load.messages), bytes(load.bytes));
            parts.push(format!("{messages} {what} ({total} in total)"));
        }
    }
    for (label, &events) in &rule.throttled {
        let reworded = EVENT_TEXTS.iter().find(|(other, _)| other == label);
        let text = reworded.map_or(&**label, |(_, text)| text);
        parts.push(format!("{} {text}", count(events)));
    }

    match rule.mark {
        None if parts.is_empty() => "0".to_owned(),
        None => parts.join(", "),
        Some(mark) if parts.is_empty() => format!("0, but {mark}"),
        Some(mark) => format!("{}, {mark}", parts.join(", ")),
    }
}

pub(crate) fn largest<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let kept = scope
        .filter
        .rows(&scope.report.largest, &scope.report.search.largest)
        .into_iter();

    let rows = kept.map(|entry| {
        let cells = [
            (CLIENT, scope.name(&entry.client)),
            (FROM, entry.client.peer.to_string()),
            (ADDRESS, entry.address.clone()),
            (DIRECTION, entry.direction.clone()),
            (SIZE, bytes(entry.size)),
            (LIMIT, (scope.limit)(entry.limit)),
            (RULE, entry.rule.to_string()),
            (AGO, age(entry.age_seconds)),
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
        true => scope.whole(Span::Day),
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
        sorted_by: Some(SIZE),
        caveat: None,
        total: None,
        rows: rows.collect(),
    }
}

pub(crate) fn other_limits<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let report = scope.report;
    let [sent, received] = report.exact_from;
    let (traffic, exact_from, flag) = match scope.query.direction {
        Direction::ToBroker => (&report.sent, sent, "--max-message-size"),
        Direction::ToClient => (&report.received, received, "--max-receive-size"),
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
        let clients = Vec::from_iter(other.refused.day.clients.iter().filter_map(|client| {
            let messages = scope
                .filter
                .over_other_limit(client, scope.query.direction, position);
            // The name is that of a user, or of its only client with such messages.
            let mut rows = report.by_user.iter().chain(&report.by_client);
            let user = rows
                .find(|row| row.name == client.name)
                .and_then(|row| row.user.as_deref());
            let name = scope.separated(&client.name, user);
            (messages > 0).then(|| format!("{name} ({})", count(messages)))
        }));
        let refused = |span: Span| {
            let covered = *span.of(&report.covered_seconds);
            let bound = match report.reload_age_seconds {
                _ if other.limit < exact_from => "at most ",
                Some(age) if exact_from > 0 && age <= covered => "at least ",
                _ => "",
            };
            format!("{bound}{}", count(span.of(&other.refused).messages))
        };
        let cells = [
            (LIMIT, bytes(other.limit)),
            (HOUR, refused(Span::Hour)),
            (DAY, refused(Span::Day)),
            (MOST_FROM, clients.join(", ")),
        ];
        (scope.filter.is_empty() || !clients.is_empty())
            .then(|| Row::new(other.limit, Subject::Cells, Tone::Plain, cells))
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
    // Unless the numbers are exact, they need the verdicts under the default in force, which a reload forgets.
    let covered = report.covered_seconds.day;
    if let Some(seconds) = report.reload_age_seconds
        && seconds <= covered
        && exact_from > 0
        && traffic.limit > 0
    {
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
        sorted_by: None,
        caveat: None,
        total: None,
        rows: rows.collect(),
    }
}
