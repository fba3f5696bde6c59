//! The table of addresses.

use std::cmp::Reverse;

use super::peak::Peak;
use super::traffic::{is_full, without_own_row};
use super::{Listing, Notation, Row, Subject, TableScope, Tone, cell, listed, rule_cell};
use crate::tools::report::AddressReport;
use crate::tools::report::marks::SAMPLED;
use crate::tools::report::wanted::Match;
use crate::tools::shared::rich::{RowKind, Text};
use crate::tools::shared::text::Heading;
use crate::tools::top::filter::TrafficTable;
use crate::tools::top::headings::*;
use crate::tools::top::query::{Measure, Sort, Span};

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

    let rows = kept.into_iter().map(|entry| Row {
        is_exact: quality(entry) == Match::Exact,
        ..address_row(scope, entry, has_estimates)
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
        paged: vec![
            ADDRESS,
            ESTIMATED_BYTES,
            ESTIMATED_MESSAGES,
            LARGEST,
            SHARE,
            OVER,
            RULE,
            USERS,
            VHOST,
        ],
        sorted_by: Some(sorted_by),
        caveat: without_own_row(scope, TrafficTable::Addresses, &matches),
        total: is_full(scope, TrafficTable::Addresses).then(|| incomplete(scope)),
        unlisted: 0,
        rows: rows.collect(),
    }
}

pub(super) fn address_row<'a>(
    scope: &TableScope<'a>,
    entry: &'a AddressReport,
    has_estimates: bool,
) -> Row<'a> {
    let notation = scope.notation;
    let sampled = || notation.bound(entry.largest_is_lower_bound);
    let peak = Peak::of_address(entry);
    let senders = entry.senders.iter().map(|client| scope.name(client));
    let over = notation.bound(entry.is_lower_bound) + notation.over(entry.over_limit);
    let mut cells = vec![
        cell(ADDRESS, RowKind::Address.link(&entry.address)),
        cell(USERS, listed(&entry.users)),
        cell(SENDERS, Text::joined(senders, ", ")),
        cell(LARGEST, sampled() + peak.largest(scope)).by(entry.largest),
        scope.limit(entry.limit),
        peak.share(notation, sampled()),
        rule_cell(&entry.rule),
        cell(OVER, over).by(entry.over_limit),
    ];
    if has_estimates {
        let [messages, bytes] = match entry.load {
            None => [notation.none(), notation.none()],
            // Scripts read the numbers.
            Some(_) if entry.is_quiet && notation != Notation::Printed => {
                [notation.pick("<1%", "< 1 %"); 2].map(str::to_owned)
            }
            Some(load) => [
                notation.estimated_count(load.messages),
                notation.estimated_bytes(load.bytes),
            ],
        };
        cells.push(cell(ESTIMATED_MESSAGES, messages).by(entry.load.map(|it| it.messages)));
        cells.push(cell(ESTIMATED_BYTES, bytes).by(entry.load.map(|it| it.bytes)));
    }
    cells.extend(scope.vhosts(&entry.vhosts));

    let tone = Tone::of(entry.over_limit);
    Row::new(&entry.address, Subject::Address(entry), tone, cells)
}

fn incomplete(scope: &TableScope<'_>) -> Text {
    let full = Text::of("The table of addresses is full, so some have no row of their own.");
    full + scope
        .notation
        .is_page()
        .then(|| Text::of(" ") + address_note(scope))
}

/// Says how exact the figures of a running sizegate are.
pub(crate) fn address_note(scope: &TableScope<'_>) -> Text {
    let rest = format!(" are estimates, and the other figures count since the start. {SAMPLED}");
    Text::of("The messages and bytes ") + scope.within(Span::Hour) + rest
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
