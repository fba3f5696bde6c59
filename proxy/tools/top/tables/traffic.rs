//! The tables of users, clients and addresses.

use std::cmp::Reverse;

use policy::Direction;

use super::{
    Listing, Row, Subject, TableScope, Tone, bound, byte_rate, dated, listed, message_rate, share,
};
use crate::services::traffic::Count;
use crate::settings::cli::counted;
use crate::tools::report::wanted::Match;
use crate::tools::report::{AddressReport, GroupReport};
use crate::tools::shared::text::{Heading, bytes, count};
use crate::tools::top::filter::TrafficTable;
use crate::tools::top::headings::*;
use crate::tools::top::query::{Measure, Sort, Span};

pub(crate) fn users<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    groups(scope, USER, &scope.filter.groups(&scope.report.by_user))
}

pub(crate) fn clients<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    groups(scope, CLIENT, &scope.filter.groups(&scope.report.by_client))
}

fn groups<'a>(scope: &TableScope<'a>, heading: Heading, groups: &[&'a GroupReport]) -> Listing<'a> {
    let query = scope.query;
    let sort = match query.sort {
        Sort::Now(measure) if scope.report.now.is_none() => {
            measure.pick(Sort::Bytes, Sort::Messages)
        }
        sort => sort,
    };
    let matches = Vec::from_iter(groups.iter().map(|row| scope.filter.own_match(row)));
    let rows = groups.iter().map(|row| group(scope, heading, row, sort));
    let mut rows = Vec::from_iter(matches.iter().zip(rows));
    rows.sort_by_key(|(quality, (order, _))| Reverse((**quality == Match::Exact, *order)));
    let table = match heading {
        USER => TrafficTable::Users,
        _ => TrafficTable::Clients,
    };
    let counts_only_matches = matches.iter().all(|it| *it == Match::Exact);

    let (volume, opposite) = match query.direction {
        Direction::ToBroker => (SENT, RECEIVED),
        Direction::ToClient => (RECEIVED, SENT),
    };
    let verb = query.verb();
    let (sorted_by, order) = match sort {
        Sort::Now(it) => (
            it.pick(NOW, MESSAGES_NOW),
            format!("{} {verb} now", it.pick("bytes", "messages")),
        ),
        Sort::Bytes => (volume, format!("bytes {verb}")),
        Sort::Messages => (MESSAGES, "messages".to_owned()),
        Sort::PerSecond => (PER_SECOND, "messages a second".to_owned()),
        Sort::OverLimit => (OVER, "messages over their limit".to_owned()),
        Sort::Logins => (LOGINS, format!("logins {}", scope.within_hour())),
        Sort::Connections => (CONNECTIONS, "open connections".to_owned()),
        Sort::Largest => (LARGEST, "largest message".to_owned()),
        Sort::Share => (SHARE, format!("share of the limit for messages {verb}")),
    };

    let sums = if matches!(sort, Sort::Now(_) | Sort::Logins | Sort::Connections) {
        "; sums:"
    } else {
        ","
    };

    let mut printed = vec![
        LARGEST, LIMIT, OVER, MESSAGES, PER_SECOND, SENT, RECEIVED, VHOST, heading, FROM,
    ];
    if heading == CLIENT {
        printed.extend([PROTOCOL, CONNECTIONS, LOGINS]);
    }

    Listing {
        title: format!(
            "{}S by {order}{sums} {}",
            heading.name.to_uppercase(),
            scope.covered(query.span)
        ),
        printed,
        caveat: without_own_row(scope, table, &matches),
        total: total(scope, table, groups).filter(|_| counts_only_matches),
        shown: vec![
            (heading, 0),
            (VHOST, 5),
            (FROM, 9),
            (PROTOCOL, if heading == CLIENT { 9 } else { 11 }),
            (CONNECTIONS, if heading == CLIENT { 8 } else { 11 }),
            (LOGINS, if heading == CLIENT { 7 } else { 11 }),
            (NOW, 2),
            (MESSAGES_NOW, 3),
            (volume, 6),
            (opposite, 8),
            (MESSAGES, 8),
            (PER_SECOND, 9),
            (LARGEST, 4),
            (LIMIT, 4),
            (SHARE, 7),
            (OVER, 2),
            (RULE, 10),
        ],
        sorted_by: Some(sorted_by),
        rows: rows.into_iter().map(|(_, (_, row))| row).collect(),
    }
}

/// Says that the kept rows of a table, which match so well, are not what was searched for.
fn without_own_row(
    scope: &TableScope<'_>,
    table: TrafficTable,
    matches: &[Match],
) -> Option<String> {
    if matches.is_empty() || matches.contains(&Match::Exact) {
        return None;
    }

    let why = match table {
        _ if is_full(scope, table) => ", whose table is full",
        TrafficTable::Addresses => ", which are sampled",
        TrafficTable::Users | TrafficTable::Clients => "",
    };
    Some(format!(
        "\"{}\" has no row among the {}{why}. {ONLY_SIMILAR}",
        scope.query.filter.trim(),
        table.name()
    ))
}

fn is_full(scope: &TableScope<'_>, table: TrafficTable) -> bool {
    let mut full = scope.report.full_tables.iter();
    full.any(|name| name == table.name())
}

fn total(scope: &TableScope<'_>, table: TrafficTable, groups: &[&GroupReport]) -> Option<String> {
    if scope.filter.is_empty() || groups.is_empty() {
        return None;
    }

    let query = scope.query;
    let counts = groups
        .iter()
        .map(|group| *query.span.of(&group.way(query.direction).traffic.latest));
    let sums = counts.fold(Count::default(), Count::plus);
    let is_partial = |group: &&GroupReport| *query.span.of(&group.is_lower_bound);
    let bound = bound(is_full(scope, table) || groups.iter().any(is_partial));
    Some(format!(
        "Total of these rows: {bound}{} {} in {bound}{}, {bound}{} over the limit.",
        bytes(sums.bytes),
        query.verb(),
        counted(sums.messages as usize, "message"),
        count(sums.refused)
    ))
}

/// A row, after the figures by which it is sorted.
fn group<'a>(
    scope: &TableScope<'a>,
    heading: Heading,
    group: &'a GroupReport,
    sort: Sort,
) -> ([u64; 2], Row<'a>) {
    let span = scope.query.span;
    let way = group.way(scope.query.direction);
    let [sent, received, own] =
        [&group.sent, &group.received, way].map(|way| span.of(&way.traffic.latest));
    let messages = sent.messages + received.messages;
    // Refused deliveries must not look like 0 in a view of sent messages.
    let over_limit = sent.refused + received.refused;
    let per_second = way.peak_messages_per_second.map(|peaks| *span.of(&peaks));
    let is_earlier = *span.of(&way.largest_is_earlier);
    let percent = way.limit_percent.filter(|_| !is_earlier);

    let order = match sort {
        Sort::Now(measure) => {
            let rate = way.now.map_or(0.0, |now| {
                measure.pick(now.bytes_per_second, now.messages_per_second)
            });
            (rate * 100.0) as u64
        }
        Sort::Bytes => own.bytes,
        Sort::Messages => messages,
        Sort::PerSecond => per_second.unwrap_or(0),
        Sort::OverLimit => over_limit,
        Sort::Logins => group.logins.unwrap_or(0),
        Sort::Connections => group.connections.unwrap_or(0),
        Sort::Largest => way.largest,
        Sort::Share => percent.unwrap_or(0),
    };

    let largest = dated(way.largest, way.largest_age_seconds);

    let marked = |figure: String| format!("{}{figure}", bound(*span.of(&group.is_lower_bound)));
    let logins = group
        .logins
        .map(|logins| format!("{}{}", bound(group.logins_is_lower_bound), count(logins)));
    let peak = per_second.map_or("-".into(), |most| marked(count(most)));
    let mut cells = vec![
        (heading, scope.row_name(group)),
        (PROTOCOL, group.protocol.clone()),
        (CONNECTIONS, group.connections.map_or("-".into(), count)),
        (LOGINS, logins.unwrap_or("-".into())),
        (FROM, group.from.clone()),
        (LARGEST, marked(largest)),
        (LIMIT, (scope.limit)(way.traffic.limit)),
        (SHARE, share(percent)),
        (RULE, way.traffic.rule.to_string()),
        (OVER, marked(count(over_limit))),
        (MESSAGES, marked(count(messages))),
        (PER_SECOND, peak),
        (SENT, marked(bytes(sent.bytes))),
        (RECEIVED, marked(bytes(received.bytes))),
    ];

    if let Some(now) = way.now {
        cells.push((NOW, byte_rate(now.bytes_per_second)));
        cells.push((MESSAGES_NOW, message_rate(now.messages_per_second)));
    }
    cells.extend(scope.vhosts(&group.vhosts));

    let tone = match over_limit {
        0 if way.standing.is_some() && !is_earlier => Tone::Warning,
        _ => Tone::of(over_limit),
    };
    let row = if heading == USER {
        let key = (&group.name, group.vhosts.first());
        Row::new(key, Subject::User(group), tone, cells)
    } else {
        let key = (&group.name, &group.user, &group.client, &group.vhosts);
        Row::new(key, Subject::Client(group), tone, cells)
    };

    // Among idle rows, the one that has loaded the broker most comes first.
    let measure = scope.query.measure();
    let denied = *span.of(&way.denied.unwrap_or_default());
    let forwarded = measure
        .pick(own.bytes, own.messages)
        .saturating_sub(measure.of(denied));
    ([order, forwarded], row)
}

/// The table that answers the filter best, for the first screen. An address has its senders there.
pub(crate) fn best<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let mut listing = match scope.filter.best_table() {
        TrafficTable::Users => return users(scope),
        TrafficTable::Clients => return clients(scope),
        TrafficTable::Addresses => addresses(scope, scope.query.sort),
    };
    for column in &mut listing.shown {
        if column.0 == USERS {
            *column = (SENDERS, 1);
        }
    }
    listing
}

pub(crate) fn addresses<'a>(scope: &TableScope<'a>, sort: Sort) -> Listing<'a> {
    let has_estimates = scope
        .report
        .by_address
        .iter()
        .any(|entry| entry.load.is_some());
    let (sorted_by, title, order) = address_order(scope, sort, has_estimates);
    let quality = |entry: &AddressReport| scope.filter.address_match(entry);
    let mut kept = scope.filter.addresses(&scope.report.by_address);
    kept.sort_by_cached_key(|entry| Reverse((quality(entry) == Match::Exact, order(entry))));
    let matches = Vec::from_iter(kept.iter().map(|entry| quality(entry)));

    let rows = kept.into_iter().map(|entry| {
        let sampled = bound(entry.largest_is_lower_bound);
        let percent = entry
            .limit_percent
            .map(|percent| format!("{sampled}{percent}%"));
        let senders = Vec::from_iter(entry.senders.iter().map(|client| scope.name(client)));
        let largest = dated(entry.largest, entry.largest_age_seconds);
        let mut cells = vec![
            (ADDRESS, entry.address.clone()),
            (USERS, listed(&entry.users)),
            (SENDERS, senders.join(", ")),
            (LARGEST, format!("{sampled}{largest}")),
            (LIMIT, (scope.limit)(entry.limit)),
            (SHARE, percent.unwrap_or("-".into())),
            (RULE, entry.rule.to_string()),
            (
                OVER,
                bound(entry.is_lower_bound).to_owned() + &count(entry.over_limit),
            ),
        ];
        if has_estimates {
            let [messages, bytes] = match entry.load {
                None => ["-"; 2].map(str::to_owned),
                // Scripts read the numbers.
                Some(_) if entry.is_quiet && !scope.is_printed => ["<1%"; 2].map(str::to_owned),
                Some(load) => [count(load.messages), bytes(load.bytes)],
            };
            cells.extend([(ESTIMATED_MESSAGES, messages), (ESTIMATED_BYTES, bytes)]);
        }
        cells.extend(scope.vhosts(&entry.vhosts));

        let tone = Tone::of(entry.over_limit);
        Row::new(&entry.address, Subject::Address(entry), tone, cells)
    });

    Listing {
        title: format!("ADDRESSES by {title}"),
        printed: vec![
            LARGEST,
            LIMIT,
            OVER,
            VHOST,
            ADDRESS,
            USERS,
            ESTIMATED_MESSAGES,
            ESTIMATED_BYTES,
        ],
        shown: vec![
            (ADDRESS, 0),
            (USERS, 3),
            (VHOST, 4),
            (ESTIMATED_MESSAGES, 2),
            (ESTIMATED_BYTES, 3),
            (LARGEST, 1),
            (LIMIT, 2),
            (SHARE, 5),
            (OVER, 2),
            (RULE, 6),
        ],
        sorted_by: Some(sorted_by),
        caveat: without_own_row(scope, TrafficTable::Addresses, &matches),
        total: None,
        rows: rows.collect(),
    }
}

/// The column by which addresses are sorted, its words in the title, and its figure.
fn address_order(
    scope: &TableScope<'_>,
    sort: Sort,
    has_estimates: bool,
) -> (Heading, String, fn(&AddressReport) -> u64) {
    let estimated = |noun| format!("estimated {noun}, {}", scope.covered(Span::Hour));
    let entirely = |order| format!("{order}, {}", scope.covered_entirely());
    match sort {
        Sort::Now(Measure::Bytes) | Sort::Bytes if has_estimates => {
            (ESTIMATED_BYTES, estimated("bytes"), |entry| {
                entry.load.map_or(0, |load| load.bytes)
            })
        }
        Sort::Now(Measure::Messages) | Sort::Messages | Sort::PerSecond if has_estimates => {
            (ESTIMATED_MESSAGES, estimated("messages"), |entry| {
                entry.load.map_or(0, |load| load.messages)
            })
        }
        Sort::OverLimit => (OVER, entirely("messages over their limit"), |entry| {
            entry.over_limit
        }),
        Sort::Share => (SHARE, entirely("share of the limit"), |entry| {
            entry.limit_percent.unwrap_or(0)
        }),
        _ => (LARGEST, entirely("largest message"), |entry| entry.largest),
    }
}
