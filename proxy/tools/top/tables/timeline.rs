//! The tables of the timeline: its slots, and who was busy in one of them.

use std::cmp::Reverse;

use super::{Listing, Row, Subject, TableScope, Tone, UNAVAILABLE, cell};
use crate::tools::report::marks::NO_USER;
use crate::tools::report::timeline::{BusyLists, BusyReport, SlotReport};
use crate::tools::shared::rich::{RowKind, Text};
use crate::tools::shared::text::{count, time_of_day};
use crate::tools::top::headings::*;
use crate::tools::top::query::Measure;

/// The slots, the newest first. A filter keeps those that name a match.
pub(crate) fn slots<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let query = scope.query;
    let Some(timeline) = &scope.report.timeline else {
        return Listing {
            title: format!("TIMELINE: {UNAVAILABLE}"),
            ..Listing::default()
        };
    };

    let slots = query.span.of(timeline);
    let has_rates = slots
        .iter()
        .any(|slot| slot.way(query.direction).0.over_rate > 0);

    let rows = slots.iter().rev().filter_map(|slot| {
        let (total, lists) = slot.way(query.direction);
        let [users, clients] = scope.filter.busy(lists);
        let forwarded = slot.forwarded(query.direction);
        let most = |measure| leader(scope, lists, &users, &clients, measure).unwrap_or_default();
        let mut cells = vec![
            cell(AGO, ago(slot)),
            cell(UTC, time_of_day(slot.began_at)),
            cell(
                BYTE_RATE,
                scope.notation.byte_rate(slot.rate(forwarded.bytes)),
            ),
            cell(
                MESSAGE_RATE,
                scope.notation.message_rate(slot.rate(forwarded.messages)),
            ),
            cell(OVER, count(total.refused)),
            cell(MOST_BYTES, most(Measure::Bytes)),
            cell(MOST_MESSAGES, most(Measure::Messages)),
        ];
        cells.extend(has_rates.then(|| cell(OVER_RATE, count(total.over_rate))));

        let is_kept = scope.filter.is_empty() || !users.is_empty() || !clients.is_empty();
        is_kept.then(|| {
            Row::new(
                slot.began_at,
                Subject::Slot(slot),
                Tone::of(total.refused),
                cells,
            )
        })
    });

    let [bytes, messages] = query.measure().pick([1, 2], [2, 1]);
    // A narrow screen may have room for only one of the two names.
    let [most_bytes, most_messages] = query.measure().pick([1, 5], [5, 1]);
    let names = if scope.filter.is_empty() {
        ""
    } else {
        "; MOST among matches"
    };
    Listing {
        title: format!(
            "TIMELINE of all that was {}, {}{names}",
            query.verb(),
            scope.covered(query.span)
        ),
        printed: vec![
            AGO,
            BYTE_RATE,
            MESSAGE_RATE,
            OVER,
            MOST_BYTES,
            MOST_MESSAGES,
            UTC,
            OVER_RATE,
        ],
        shown: vec![
            (AGO, 0),
            (UTC, 1),
            (BYTE_RATE, bytes),
            (MESSAGE_RATE, messages),
            (OVER, 3),
            (OVER_RATE, 4),
            (MOST_BYTES, most_bytes),
            (MOST_MESSAGES, most_messages),
        ],
        rows: rows.collect(),
        ..Listing::default()
    }
}

/// The busiest users of a slot, if the site has any, and its busiest clients.
pub(crate) fn busiest<'a>(scope: &TableScope<'a>, slot: &SlotReport) -> Vec<Listing<'a>> {
    let measure = scope.query.measure();
    let (_, lists) = slot.way(scope.query.direction);
    let tables = [USER, CLIENT].into_iter().zip(scope.filter.busy(lists));
    let tables = tables.filter(|(heading, _)| scope.report.has_users || *heading == CLIENT);

    let listings = tables.map(|(heading, mut busy)| {
        busy.sort_by_key(|it| Reverse(measure.of(it.load())));
        let notation = scope.notation;
        let rows = busy.iter().take(RANKED).map(|&party| {
            let bound = || notation.bound(party.is_lower_bound);
            let bytes = bound() + notation.byte_rate(slot.rate(party.bytes));
            let messages = match notation.message_rate(slot.rate(party.messages)) {
                few if few == "<0.1" && party.is_lower_bound => Text::of(">0"),
                rate => bound() + rate,
            };
            let name = match heading {
                USER => RowKind::User.link(&party.name),
                _ => scope.link(party.into()),
            };
            let mut cells = vec![
                cell(heading, name),
                cell(BYTE_RATE, bytes),
                cell(MESSAGE_RATE, messages),
            ];
            cells.extend(party.peer.map(|peer| cell(FROM, peer.to_string())));
            Row::new(&party.name, Subject::Cells, Tone::Plain, cells)
        });

        Listing {
            title: format!(
                "BUSIEST {}S, {} ago",
                heading.name.to_uppercase(),
                ago(slot)
            ),
            shown: vec![(heading, 0), (FROM, 3), (BYTE_RATE, 2), (MESSAGE_RATE, 2)],
            sorted_by: Some(measure.pick(BYTE_RATE, MESSAGE_RATE)),
            rows: rows.collect(),
            ..Listing::default()
        }
    });
    listings.collect()
}

/// The busiest user, or its client if that has caused most of the user's load.
pub(crate) fn leader(
    scope: &TableScope<'_>,
    lists: &BusyLists,
    users: &[&BusyReport],
    clients: &[&BusyReport],
    measure: Measure,
) -> Option<String> {
    let load = |busy: &BusyReport| measure.of(busy.load());
    let user = users.iter().min_by_key(|user| Reverse(load(user)));
    let clients = clients.iter().filter(|client| {
        user.is_none_or(
            |user| match client.user.as_deref().unwrap_or(NO_USER) == user.name {
                // On a site without users, only the name of a client says anything.
                true => {
                    load(client) > load(user) / 2 || client.user.is_none() && lists.users.len() == 1
                }
                false => load(client) > load(user),
            },
        )
    });
    let client = clients.min_by_key(|client| Reverse(load(client)));

    let leader = client.or(user)?;
    Some(
        scope
            .separated(&leader.name, leader.user.as_deref())
            .to_string(),
    )
}

/// The height of a slot's bar: what all clients have got through, in the chosen direction and measure.
pub(crate) fn total(scope: &TableScope<'_>, slot: &SlotReport) -> u64 {
    let query = scope.query;
    query.measure().of(slot.forwarded(query.direction))
}

/// The index and the rate of the slot with the highest load for each second. That rate is also the top of the scale.
pub(crate) fn peak(
    slots: &[SlotReport],
    load: impl Fn(&SlotReport) -> u64,
) -> Option<(usize, f64)> {
    let settled = |slot: &SlotReport| load(slot) as f64 / slot.seconds.max(MIN_SECONDS) as f64;
    let rates = slots.iter().map(settled).enumerate();
    rates.max_by(|(_, one), (_, other)| one.total_cmp(other))
}

/// A rate in the chosen measure, with its unit.
pub(crate) fn rate_text(scope: &TableScope<'_>, rate: f64) -> String {
    match scope.query.measure() {
        Measure::Bytes => scope.notation.byte_rate(rate),
        Measure::Messages => scope.notation.message_rate(rate) + " msg/s",
    }
}

/// The time since a slot began. Whole hours would not tell the slots of a day apart.
pub(crate) fn ago(slot: &SlotReport) -> String {
    match slot.age_seconds / 60 {
        0 => format!("{}s", slot.age_seconds),
        minutes @ 1..60 => format!("{minutes}m"),
        minutes => format!("{}h{:02}m", minutes / 60, minutes % 60),
    }
}

/// In a younger slot, one message would look like a flood.
const MIN_SECONDS: u64 = 10;
/// A slot knows this many of the busiest by each measure.
pub(crate) const RANKED: usize = 5;
