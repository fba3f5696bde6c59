//! The tables of users and clients.

use std::cmp::Reverse;

use policy::Direction;

use super::addresses::addresses;
use super::peak::Peak;
use super::{Listing, Row, Subject, TableScope, Tone, cell, rule_cell};
use crate::services::traffic::Count;
use crate::tools::report::GroupReport;
use crate::tools::report::busiest::ClientShare;
use crate::tools::report::row_search::{FurtherRows, FurtherSums};
use crate::tools::report::wanted::Match;
use crate::tools::shared::rich::{RowKind, Text, quiet};
use crate::tools::shared::text::Heading;
use crate::tools::top::filter::TrafficTable;
use crate::tools::top::headings::*;
use crate::tools::top::query::{Sort, Span};

pub(crate) fn users<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let report = scope.report;
    let further = searched(scope).map(|it| it.users);
    whole_table(
        scope,
        (USER, &report.by_user),
        report.unlisted_users,
        further,
    )
}

pub(crate) fn clients<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let report = scope.report;
    let further = searched(scope).map(|it| it.clients);
    whole_table(
        scope,
        (CLIENT, &report.by_client),
        report.unlisted_clients,
        further,
    )
}

/// None unless sizegate has searched all its rows for the filter.
fn searched<'a>(scope: &TableScope<'a>) -> Option<&'a FurtherRows> {
    let further = scope.report.further.as_ref();
    further.filter(|it| it.filter == scope.query.filter.trim())
}

/// The rows that the filter keeps, with a sentence about them and about those that the report does not list.
fn whole_table<'a>(
    scope: &TableScope<'a>,
    (heading, rows): (Heading, &'a [GroupReport]),
    unlisted: usize,
    further: Option<FurtherSums>,
) -> Listing<'a> {
    let kept = scope.filter.groups(rows);
    let mut listing = groups(scope, heading, &kept);
    let table = table_of(heading);
    let is_filtered = !scope.filter.is_empty();
    listing.unlisted = match further {
        Some(further) => further.rows,
        None if is_filtered => 0,
        None => unlisted,
    };

    let are_exact = !kept.is_empty() && listing.rows.iter().all(|row| row.is_exact);
    let may_lack_rows = is_full(scope, table) || further.is_none() && unlisted > 0;
    let further = further.unwrap_or_default();
    let sums = (is_filtered && are_exact).then(|| total(scope, &kept, further, may_lack_rows));
    let extent = (listing.unlisted > 0).then(|| {
        let all = (kept.len() + listing.unlisted) as u64;
        let all = scope.notation.counted(all, &heading.name.to_lowercase());
        let rest = match (is_filtered, scope.report.now.is_some()) {
            (true, _) => " that match; sizegate top --json --filter lists them all",
            (false, true) => "; a filter finds the others",
            (false, false) => "",
        };
        Text::of(format!("These are the heaviest of {all}{rest}."))
    });
    let sentences = Text::joined([sums, extent].map(Text::of), " ");
    listing.total = (!sentences.is_empty()).then_some(sentences);
    listing
}

fn table_of(heading: Heading) -> TrafficTable {
    match heading {
        USER => TrafficTable::Users,
        _ => TrafficTable::Clients,
    }
}

/// These rows of users or of clients.
pub(crate) fn groups<'a>(
    scope: &TableScope<'a>,
    heading: Heading,
    groups: &[&'a GroupReport],
) -> Listing<'a> {
    let query = scope.query;
    let sort = match query.sort {
        Sort::Now(measure) if scope.report.now.is_none() => {
            measure.pick(Sort::Bytes, Sort::Messages)
        }
        sort => sort,
    };
    let matches = Vec::from_iter(groups.iter().map(|row| scope.filter.own_match(row)));
    let rows = groups.iter().map(|row| group(scope, heading, row, sort));
    let mut rows = Vec::from_iter(rows);
    for (quality, (_, row)) in matches.iter().zip(&mut rows) {
        row.is_exact = *quality == Match::Exact;
    }
    rows.sort_by_key(|(order, row)| Reverse((row.is_exact, *order)));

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
        Sort::Logins => (LOGINS, format!("logins {}", scope.within(Span::Hour))),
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
    printed.push(OVER_RATE);

    // The overview sorts by the current rates, and has fewer columns.
    let mut paged = match sort {
        Sort::Now(_) => vec![heading, NOW, MESSAGES_NOW, volume],
        _ => vec![heading, volume, MESSAGES, NOW, MESSAGES_NOW, PER_SECOND],
    };
    paged.extend([LARGEST, SHARE, refused(scope), VHOST, FROM]);
    if !matches!(sort, Sort::Now(_)) {
        paged.extend((heading == CLIENT).then_some(PROTOCOL));
        paged.extend([CONNECTIONS, LOGINS]);
    }

    Listing {
        title: format!(
            "{}S by {order}{sums} {}",
            heading.name.to_uppercase(),
            scope.covered(query.span)
        ),
        printed,
        paged,
        caveat: without_own_row(scope, table_of(heading), &matches),
        total: None,
        unlisted: 0,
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
            (OVER_RATE, 3),
            (RULE, 10),
        ],
        sorted_by: Some(sorted_by),
        rows: rows.into_iter().map(|(_, row)| row).collect(),
    }
}

/// The page's column for the messages over their limit. It counts only real refusals, except in a dry run.
fn refused(scope: &TableScope<'_>) -> Heading {
    if scope.report.dry_run { OVER } else { REFUSED }
}

/// Says that the kept rows of a table, which match so well, are not what was searched for.
pub(super) fn without_own_row(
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
        "{} has no row among the {}{why}. These rows are only similar or related.",
        scope.notation.quoted(scope.query.filter.trim()),
        table.name()
    ))
}

pub(crate) fn is_full(scope: &TableScope<'_>, table: TrafficTable) -> bool {
    let mut full = scope.report.full_tables.iter();
    full.any(|name| name == table.name())
}

/// The sums of all matches, also of those that are not listed.
fn total(
    scope: &TableScope<'_>,
    groups: &[&GroupReport],
    further: FurtherSums,
    may_lack_rows: bool,
) -> Text {
    let (query, notation) = (scope.query, scope.notation);
    let ways = groups.iter().map(|group| group.way(query.direction));
    let counts = ways.clone().map(|way| *query.span.of(&way.traffic.latest));
    let sums = counts.fold(
        *query.span.of(further.counts.of(query.direction)),
        Count::plus,
    );
    let mut bounds = groups
        .iter()
        .map(|it| &it.is_lower_bound)
        .chain([&further.is_lower_bound]);
    let bound = notation.bound(may_lack_rows || bounds.any(|it| *query.span.of(it)));

    let volume = format!("{} {} in ", notation.bytes(sums.bytes), query.verb());
    let messages = format!("{}, ", notation.counted(sums.messages, "message"));
    let figures = [volume, messages, over_limit(scope, sums)].into_iter();
    let start = Text::of(match further.rows {
        0 => "Total of these rows: ",
        _ => "Total of all matches: ",
    });
    let total = figures.fold(start, |text, figure| text + bound.clone() + figure);

    // A terminal has the period in its title, and no room for more.
    let rates = ways
        .filter_map(|way| way.now)
        .chain([*further.now.of(query.direction)]);
    let rate = notation.byte_rate(rates.map(|now| now.bytes_per_second).sum());
    let more = Text::of(" ")
        + scope.within(query.span)
        + ". Their rate is now "
        + notation.bound(may_lack_rows)
        + rate;
    total + notation.is_page().then_some(more) + "."
}

/// How many of some messages were over a size limit, and how many beyond a rate.
pub(crate) fn over_limit(scope: &TableScope<'_>, sums: Count) -> String {
    let [sizes, rates] = [sums.oversized(), sums.over_rate].map(|it| scope.notation.count(it));
    match sums.over_rate {
        0 => format!("{sizes} over the limit"),
        _ => format!("{sizes} over the size limit and {rates} beyond a rate"),
    }
}

/// The part of some refusals that a rate has caused, as the end of a sentence.
pub(crate) fn for_rate(scope: &TableScope<'_>, refused: u64, over_rate: u64) -> Option<String> {
    match over_rate {
        0 => None,
        all if all >= refused => Some("for a rate".to_owned()),
        some => Some(format!("{} for a rate", scope.notation.count(some))),
    }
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
    let denied = *span.of(&way.denied.unwrap_or_default());
    // Refused deliveries must not look like 0 in a terminal's view of sent messages. The page counts one direction.
    let counted = scope.notation.pick(sent.plus(*received), *own);
    let (messages, over_limit) = (counted.messages, counted.refused);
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

    let notation = scope.notation;
    let is_bound = *span.of(&group.is_lower_bound);
    let marked = |heading, figure: u64, text: Text| {
        cell(heading, notation.bound(is_bound) + text).by(figure)
    };
    // A terminal has a column for the rates.
    let refusals = |heading, all: u64| {
        let rate = for_rate(scope, all, counted.over_rate).filter(|_| notation.is_page());
        marked(
            heading,
            all,
            notation.over(all) + quiet(rate.map(|it| format!(" ({it})"))),
        )
    };
    let peak = Peak {
        percent,
        ..Peak::of_way(way)
    };
    let kind = match heading {
        USER => RowKind::User,
        _ => RowKind::Client,
    };
    let mut cells = vec![
        cell(heading, scope.row_name(kind, group)),
        cell(PROTOCOL, &group.protocol),
        scope.optional(CONNECTIONS, group.connections, false),
        scope.optional(LOGINS, group.logins, group.logins_is_lower_bound),
        cell(FROM, &group.from),
        marked(LARGEST, way.largest, peak.largest(scope)),
        scope.limit(way.traffic.limit),
        peak.share(notation, Text::default()),
        rule_cell(&way.traffic.rule),
        refusals(OVER, over_limit),
        marked(MESSAGES, messages, notation.count(messages).into()),
        scope.optional(PER_SECOND, per_second, is_bound),
        marked(SENT, sent.bytes, notation.bytes(sent.bytes).into()),
        marked(
            RECEIVED,
            received.bytes,
            notation.bytes(received.bytes).into(),
        ),
        refusals(REFUSED, denied.messages),
    ];

    if let Some(now) = way.now {
        let (bytes, messages) = (now.bytes_per_second, now.messages_per_second);
        cells.push(cell(NOW, notation.byte_rate(bytes)).by_rate(bytes));
        cells.push(cell(MESSAGES_NOW, notation.message_rate(messages)).by_rate(messages));
    }
    if scope.report.sent.latest.day.over_rate > 0 {
        cells.push(marked(
            OVER_RATE,
            counted.over_rate,
            notation.over(counted.over_rate),
        ));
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
    let forwarded = measure
        .pick(own.bytes, own.messages)
        .saturating_sub(measure.of(denied));
    ([order, forwarded], row)
}

/// The percentage, the name and a remark on a client with a large share of the current rate. None unless the filter
/// keeps it.
pub(crate) fn busiest_now(
    scope: &TableScope<'_>,
    share: ClientShare,
) -> Option<(u64, Text, String)> {
    let row = scope.report.by_client.get(share.index)?;
    // The connections of a user that have no client id share one row.
    let several = row
        .connections
        .filter(|count| *count > 1 && row.client.is_none());
    let several = several.map_or_else(String::new, |count| format!(" ({count} connections)"));
    let remark = match share.rivals {
        0 => several,
        _ if share.percent >= MIN_LEADING_PERCENT => several,
        rivals => {
            let least = if scope.report.has_all_clients() {
                ""
            } else {
                "at least "
            };
            format!(
                " ({least}{} about as busy)",
                scope.notation.counted(rivals, "other")
            )
        }
    };
    let parts = (share.percent, scope.row_name(RowKind::Client, row), remark);
    scope.filter.keeps(&row.found_by).then_some(parts)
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
    listing.paged.retain(|it| ![USERS, RULE].contains(it));
    listing.paged.insert(1, SENDERS);
    listing
}

/// With a smaller share, the busiest client may be just one of a fleet that floods together.
const MIN_LEADING_PERCENT: u64 = 10;
