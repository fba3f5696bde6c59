//! The tables of the timeline: its slots, and who was busy in one of them.

use std::cmp::Reverse;
use std::time::{Duration, UNIX_EPOCH};

use super::{Listing, Row, Scope, Subject, Tone, byte_rate, message_rate};
use crate::tools::shared::marks::NO_USER;
use crate::tools::shared::text::count;
use crate::tools::shared::timeline::{BusyReport, SlotReport};
use crate::tools::top::columns::*;
use crate::tools::top::query::Measure;

/// The slots, the newest first. A filter keeps those that name a match.
pub(crate) fn slots<'a>(scope: &Scope<'a>) -> Listing<'a> {
    let query = scope.query;
    let Some(timeline) = &scope.full.timeline else {
        return Listing {
            title: format!("TIMELINE: {}", scope.unavailable()),
            ..Listing::default()
        };
    };
    let rows = query.span.of(timeline).iter().rev().filter_map(|slot| {
        let (total, lists) = slot.way(query.direction);
        let [users, clients] = scope.filter.busy(lists);
        let cells = [
            (AGO, ago(slot)),
            (UTC, clock(scope, slot)),
            (BYTE_RATE, byte_rate(slot.rate(total.bytes))),
            (MESSAGE_RATE, message_rate(slot.rate(total.messages))),
            (OVER, count(total.refused)),
            (
                MOST_BYTES,
                leader(&users, &clients, Measure::Bytes).unwrap_or_default(),
            ),
            (
                MOST_MESSAGES,
                leader(&users, &clients, Measure::Messages).unwrap_or_default(),
            ),
        ];
        let began = scope
            .full
            .report
            .uptime_seconds
            .saturating_sub(slot.age_seconds);
        let is_kept = scope.filter.is_empty() || !users.is_empty() || !clients.is_empty();
        is_kept.then(|| Row::new(began, Subject::Slot(slot), Tone::of(total.refused), cells))
    });
    let [bytes, messages] = query.measure().pick([1, 2], [2, 1]);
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
        ],
        shown: vec![
            (AGO, 0),
            (UTC, 4),
            (BYTE_RATE, bytes),
            (MESSAGE_RATE, messages),
            (OVER, 3),
            (MOST_BYTES, bytes),
            (MOST_MESSAGES, messages),
        ],
        sorted_by: None,
        rows: rows.collect(),
    }
}

/// The busiest users of a slot, if the site has any, and its busiest clients.
pub(crate) fn busiest<'a>(scope: &Scope<'a>, slot: &SlotReport) -> Vec<Listing<'a>> {
    let measure = scope.query.measure();
    let (_, lists) = slot.way(scope.query.direction);
    let tables = [USER, CLIENT].into_iter().zip(scope.filter.busy(lists));
    let tables = tables.filter(|(heading, _)| scope.full.has_users || *heading == CLIENT);
    let listings = tables.map(|(heading, mut busy)| {
        busy.sort_by_key(|it| Reverse(measure.pick(it.bytes, it.messages)));
        let rows = busy.iter().take(RANKED).map(|it| {
            let cells = [
                (heading, it.name.clone()),
                (BYTE_RATE, byte_rate(slot.rate(it.bytes))),
                (MESSAGE_RATE, message_rate(slot.rate(it.messages))),
            ];
            let cells = cells
                .into_iter()
                .chain(it.peer.map(|it| (FROM, it.to_string())));
            Row::new(&it.name, Subject::Cells, Tone::Plain, cells)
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
    users: &[&BusyReport],
    clients: &[&BusyReport],
    measure: Measure,
) -> Option<String> {
    let load = |it: &BusyReport| measure.pick(it.bytes, it.messages);
    let user = users
        .iter()
        .filter(|it| it.name != NO_USER)
        .min_by_key(|it| Reverse(load(it)));
    let client = clients.iter().filter(|client| {
        user.is_none_or(|user| match client.user.as_ref() == Some(&user.name) {
            true => load(client) > load(user) / 2,
            false => load(client) > load(user),
        })
    });
    let leader = client.min_by_key(|it| Reverse(load(it))).or(user);
    leader.map(|it| it.name.clone())
}

/// The time since a slot began. Whole hours would not tell the slots of a day apart.
pub(crate) fn ago(slot: &SlotReport) -> String {
    match slot.age_seconds / 60 {
        0 => format!("{}s", slot.age_seconds),
        minutes @ 1..60 => format!("{minutes}m"),
        minutes => format!("{}h{:02}m", minutes / 60, minutes % 60),
    }
}

/// The time of day at which a slot began, in UTC as in the log.
pub(crate) fn clock(scope: &Scope<'_>, slot: &SlotReport) -> String {
    let now = scope.taken.duration_since(UNIX_EPOCH).unwrap_or_default();
    let minutes = now
        .saturating_sub(Duration::from_secs(slot.age_seconds))
        .as_secs()
        / 60;
    format!("{:02}:{:02}", minutes / 60 % 24, minutes % 60)
}

/// A slot knows this many of the busiest by each measure.
pub(crate) const RANKED: usize = 5;
