//! The tables of the tabs Traffic, Refusals, Limits and Problems, with their titles and notes.

use policy::Direction;
use serde::Serialize;

use super::answer::Tab;
use super::blocks::{ALL, Block, Card, capitalized, note, nothing, paragraph, table};
use crate::tools::shared::rich::Text;
use crate::tools::top::filter::TrafficTable;
use crate::tools::top::headings::{AGO, OVER_IN_WORDS, WHAT};
use crate::tools::top::query::{Query, Sort, Span};
use crate::tools::top::tables::{
    Listing, Subject, TableScope, addresses, attention, limits, problems, records, traffic,
};

/// One table of the tab Traffic.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct TrafficChoice {
    /// The number of its rows.
    count: String,
    card: Card,
}

pub(super) fn traffic(overview: &TableScope<'_>) -> Vec<TrafficChoice> {
    let query = &Query {
        sort: Sort::Bytes,
        ..overview.query.clone()
    };
    let scope = &TableScope {
        query,
        filter: overview.filter.clone(),
        ..*overview
    };
    let report = scope.report;
    let listeners = report.listen.join(" or ");
    let why = format!("No messages yet. Point a client at {listeners} instead of the broker.");
    let choice = |key, title: &str, listing: Listing<'_>, intro: Option<Text>, most| {
        let count = scope
            .notation
            .count((listing.rows.len() + listing.unlisted) as u64);
        let blocks = introduced(listing, intro, title, most);
        let blocks = blocks.unwrap_or_else(|| nothing(scope, &why, &report.no_match_notes));
        let card = Card::new(key, title, blocks);
        TrafficChoice { count, card }
    };
    let of_names = |table: TrafficTable, listing, intro| {
        let name = table.name();
        let mut choice = choice(name, &capitalized(name), listing, intro, MAX_TRAFFIC_ROWS);
        if table != TrafficTable::Addresses && traffic::is_full(scope, table) {
            let remark = format!("Some {name} that have left no longer have a row.");
            choice.card.remark = remark.into();
        }
        choice
    };

    let listing = addresses::addresses(scope, Sort::Bytes);
    let mut addresses = of_names(
        TrafficTable::Addresses,
        listing,
        Some(addresses::address_note(scope)),
    );
    if query.direction == Direction::ToClient {
        let why = Text::of("Addresses are listed only for messages that clients send. ");
        addresses.card.blocks = vec![paragraph(
            why + Text::of("Show these").choosing("way", "sent"),
        )];
    }

    let covered = match report.has_earlier_sizes {
        true => Text::of("in the last day"),
        false => scope.within(Span::Day),
    };
    let intro = Text::of("These are the largest messages ") + covered + ", in both directions.";
    vec![
        of_names(TrafficTable::Users, traffic::users(scope), None),
        of_names(TrafficTable::Clients, traffic::clients(scope), None),
        addresses,
        choice(
            "largest",
            "Largest messages",
            limits::largest(scope),
            Some(intro),
            ALL,
        ),
    ]
}

/// A table after its total, or else after this note. None without rows.
pub(super) fn introduced(
    mut listing: Listing<'_>,
    intro: Option<Text>,
    label: &str,
    most: usize,
) -> Option<Vec<Block>> {
    let intro = listing.total.take().or(intro);
    let mut blocks = table(listing, label, most)?;
    // A warning that these are other rows comes first.
    let at = blocks.len() - 1;
    blocks.splice(at..at, intro.map(note));
    Some(blocks)
}

pub(super) fn refusals(scope: &TableScope<'_>) -> Vec<Card> {
    let report = scope.report;
    let mut senders = attention::attention(scope);
    senders.rows.retain(
        |row| matches!(row.subject, Subject::Attention(it) if Tab::of(it) == Tab::Refusals),
    );
    senders.sorted_by = Some(WHAT);
    let senders = table(senders, "Refusals by sender", MAX_SENDERS);
    let mut cards = Vec::from_iter(senders.map(|blocks| Card::new("senders", "By sender", blocks)));

    let records = records::records(scope);
    let has_records = !records.rows.is_empty();
    cards.push(record_card(records, "Records", MAX_RECORDS));

    let mut newest_first = problems::oversized(scope);
    newest_first.sorted_by = Some(AGO);
    let sums = table(newest_first, "Refusals", ALL);
    // An id finds nothing but its record.
    if sums.is_some() || !has_records {
        let none = || {
            nothing(
                scope,
                "sizegate has seen no such message.",
                &report.no_match_notes,
            )
        };
        let title = Text::of("By user and address, ") + scope.within(Span::Hour);
        let card = Card::new("sums", title, sums.unwrap_or_else(none));
        cards.push(card.remarking(unlisted(scope, report.unlisted_oversized, "more message")));
    }
    cards
}

/// The records, and which ones may be missing.
pub(super) fn record_card(mut listing: Listing<'_>, label: &str, most: usize) -> Card {
    let coverage = listing.total.take().map(note);
    let none = || vec![paragraph("sizegate has no such record.")];
    let mut blocks = table(listing, label, most).unwrap_or_else(none);
    blocks.extend(coverage);
    Card::new(
        "records",
        "Records of messages over a limit or lost",
        blocks,
    )
}

pub(super) fn rules(scope: &TableScope<'_>) -> Card {
    let mut listing = limits::rules(scope);
    listing.sorted_by = Some(OVER_IN_WORDS);
    let none = || nothing(scope, "No rules.", &scope.report.no_match_notes);
    let blocks = table(listing, "Rules", MAX_RULES).unwrap_or_else(none);
    let unlisted = unlisted(scope, scope.report.unlisted_rules as u64, "more rule");
    Card::new("rules", "Rules", blocks).remarking(unlisted)
}

pub(super) fn problems(scope: &TableScope<'_>) -> Card {
    let none = || nothing(scope, "No problems.", &[]);
    let mut blocks = table(problems::problems(scope), "Problems", ALL).unwrap_or_else(none);
    blocks.push(note(PROBLEMS_STAY));
    Card::new(
        "problems",
        "Problems with brokers, files and connections",
        blocks,
    )
}

fn unlisted(scope: &TableScope<'_>, number: u64, noun: &str) -> Option<String> {
    (number > 0).then(|| format!("{} not listed.", scope.notation.counted(number, noun)))
}

const PROBLEMS_STAY: &str = "A client's error and a past outage stay listed for an hour. A fault of a broker or a file stays until it is repaired.";
/// With all rows of a full table, typing into the filter would lag.
const MAX_TRAFFIC_ROWS: usize = 100;
const MAX_SENDERS: usize = 8;
const MAX_RECORDS: usize = 10;
const MAX_RULES: usize = 10;
