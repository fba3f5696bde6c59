//! All about one user, client, address or rule, for a dialog.

use std::collections::BTreeSet;

use policy::Direction;

use super::blocks::{Block, Card, Fact, capitalized, facts, note, paragraph, table};
use super::columns::Column;
use super::tabs::{address_note, record_card, refusal_table};
use crate::services::names::without_signatures;
use crate::services::traffic::ProblemReport;
use crate::tools::report::links::linked;
use crate::tools::report::marks::SAMPLED;
use crate::tools::report::records::FoundRecords;
use crate::tools::report::{GroupReport, OversizedReport, Report};
use crate::tools::shared::rich::{Emphasis, Named, RowKind, Text, quiet};
use crate::tools::shared::text::Heading;
use crate::tools::top::headings::*;
use crate::tools::top::query::{Measure, Query, Sort, Span};
use crate::tools::top::tables::peak::Peak;
use crate::tools::top::tables::profile::{Line, SELECTOR, profile};
use crate::tools::top::tables::{
    Notation, Row, Subject, TableScope, addresses, limits, problems, records, traffic,
};

/// The filter does not apply to details. `found` has the records of a client.
pub(super) fn details(
    report: &Report,
    chosen: &Query,
    found: Option<&FoundRecords>,
    row: &Named,
) -> Card {
    let mut rules = report.rules.iter();
    let rule = rules.find(|it| row.details == RowKind::Rule && *it.rule == *row.name);
    let query = &Query {
        filter: String::new(),
        sort: Sort::Now(Measure::Bytes),
        span: chosen.span,
        direction: match rule {
            Some(rule) if rule.direction == Direction::ToClient.as_str() => Direction::ToClient,
            Some(_) => Direction::ToBroker,
            None => chosen.direction,
        },
    };
    let scope = &TableScope {
        found,
        ..TableScope::new(report, query, Notation::Page)
    };

    let blocks = match row.details {
        RowKind::User => user(scope, &row.name),
        RowKind::Client => client(scope, row),
        RowKind::Address => address(scope, &row.name),
        RowKind::Rule => self::rule(scope, &row.name),
    };
    let kind = quiet(capitalized(row.details.name()));
    let title = kind + " " + scope.separated(&row.name, Some(&row.user));
    Card::new("details", title, blocks)
}

fn user(scope: &TableScope<'_>, name: &str) -> Vec<Block> {
    let report = scope.report;
    let Some(user) = report.by_user.iter().find(|row| row.name == name) else {
        let own = report.oversized.iter();
        let own = own.filter(|it| it.message.client.user.as_deref() == Some(name));
        return vec![without_row(RowKind::User), refusals(scope, own)];
    };

    let mut blocks = figures(scope, user);
    blocks.push(refusals(scope, linked(&report.oversized, &user.refusals)));
    let over_limit = [&user.sent, &user.received].map(|way| way.traffic.latest.day.refused);
    if user.refusals.is_empty() && over_limit != [0, 0] {
        blocks.push(paragraph(Text::of(UNLISTED).marked(Emphasis::Alarm)));
    }
    blocks.push(problems(scope, linked(&report.problems, &user.problems)));
    let clients = report.by_client.iter().filter(|row| row.user == user.user);
    blocks.extend(members(scope, CLIENT, clients));
    blocks
}

fn client(scope: &TableScope<'_>, named: &Named) -> Vec<Block> {
    let report = scope.report;
    let listing = records::these_records(scope, records::known_of(scope, named));
    let records = Block::Section(Card {
        title: "Records of its messages over their limit".into(),
        ..record_card(listing, "Its records", MAX_ROWS)
    });
    if let Some(row) = report
        .by_client
        .iter()
        .find(|row| Named::from(*row) == *named)
    {
        let mut blocks = figures(scope, row);
        blocks.extend([
            records,
            problems(scope, linked(&report.problems, &row.problems)),
        ]);
        return blocks;
    }

    // A refusal or the timeline may still know its address.
    let senders = report.oversized.iter().map(|it| &it.message.client);
    let senders = senders.map(|it| (Named::from(it), Some(it.peer)));
    let slots = report
        .timeline
        .iter()
        .flat_map(|it| it.hour.iter().chain(&it.day));
    let busy = slots.flat_map(|slot| slot.senders.clients.iter().chain(&slot.receivers.clients));
    let mut traces = senders.chain(busy.map(|it| (Named::from(it), it.peer)));
    let peer = traces
        .find(|(it, _)| it == named)
        .and_then(|(_, peer)| peer);
    let user = (!named.user.is_empty()).then(|| RowKind::User.link(&named.user));
    let names = facts([
        (USER.name, user.into()),
        (VHOST.name, Text::of(&named.vhost)),
        (FROM.name, peer.map(|peer| peer.to_string()).into()),
    ]);
    vec![Block::Facts(names), without_row(RowKind::Client), records]
}

fn address(scope: &TableScope<'_>, name: &str) -> Vec<Block> {
    let report = scope.report;
    let listing = addresses::addresses(scope, Sort::Bytes);
    let found = listing.rows.into_iter().find_map(|row| match row.subject {
        Subject::Address(entry) if entry.address == name => Some((entry, row)),
        _ => None,
    });
    let Some((entry, row)) = found else {
        let own = report
            .oversized
            .iter()
            .filter(|it| it.message.address == name);
        return vec![
            without_row(RowKind::Address),
            note(SAMPLED),
            refusals(scope, own),
        ];
    };

    // A cell has only the first of many names.
    let known = BTreeSet::from_iter(report.by_user.iter().map(|row| &row.name));
    let users = entry.users.iter().map(|user| match known.contains(user) {
        true => RowKind::User.link(user),
        false => user.into(),
    });
    let mut all = facts([
        (USERS.name, Text::joined(users, ", ")),
        (VHOST.name, Text::joined(&entry.vhosts, ", ")),
    ]);
    let largest = Peak::of_address(entry).in_words(scope.notation);
    let largest = scope.notation.bound(entry.largest_is_lower_bound) + largest;
    all.extend(facts([(LARGEST.name, largest)]));
    all.extend(cells(
        row,
        &[
            LIMIT,
            RULE,
            OVER,
            ESTIMATED_BYTES,
            ESTIMATED_MESSAGES,
            SENDERS,
        ],
    ));

    let mut blocks = Vec::from_iter(entry.is_lower_bound.then(|| note(INCOMPLETE_ADDRESS)));
    blocks.extend([Block::Facts(all), note(address_note(scope))]);
    blocks.push(refusals(scope, linked(&report.oversized, &entry.refusals)));
    blocks
}

fn rule(scope: &TableScope<'_>, name: &str) -> Vec<Block> {
    let report = scope.report;
    let own_refusals = report
        .oversized
        .iter()
        .filter(|it| *it.message.rule == *name);
    let mut listing = limits::rules(scope);
    listing
        .rows
        .retain(|row| matches!(row.subject, Subject::Rule(it) if *it.rule == *name));
    let Some(Subject::Rule(rule)) = listing.rows.first().map(|row| row.subject) else {
        return vec![without_row(RowKind::Rule), refusals(scope, own_refusals)];
    };

    listing.paged.retain(|heading| *heading != RULE);
    let rows = listing.rows.into_iter();
    let mut blocks = Vec::from_iter(rows.map(|row| Block::Facts(cells(row, &listing.paged))));
    // Only a rate, a connection limit and a denial have an amount.
    blocks.push(match rule.amount {
        Some(_) => {
            let own = Some(rule.rule.retyped(without_signatures));
            problems(scope, report.problems.iter().filter(|it| it.rule == own))
        }
        None => refusals(scope, own_refusals),
    });

    let (heading, senders) = match report.has_users {
        true => (USER, &report.by_user),
        false => (CLIENT, &report.by_client),
    };
    let has_rule = |row: &&GroupReport| row.way(scope.query.direction).traffic.rule == rule.rule;
    blocks.extend(members(scope, heading, senders.iter().filter(has_rule)));
    blocks
}

/// The names of a user or a client, and then its two directions side by side.
fn figures(scope: &TableScope<'_>, group: &GroupReport) -> Vec<Block> {
    let mut parts = vec![(Text::default(), Vec::new())];
    for line in profile(scope, group) {
        let (_, current) = parts.last_mut().expect("the names come first");
        match line {
            Line::Title(title) => parts.push((title, Vec::new())),
            Line::Fact(term, value) => current.extend(facts([(term, value)])),
            Line::Selector(text, uses) => {
                let uses = uses
                    .into_iter()
                    .chain(["Add such a rule to the limits file."]);
                let uses = uses.map(|it| quiet(it).marked(Emphasis::Line));
                current.push(Fact {
                    term: SELECTOR,
                    copy: Some(text),
                    value: Text::joined(uses, ""),
                });
            }
        }
    }

    let (_, names) = parts.remove(0);
    let ways = parts.into_iter().zip([SENT, RECEIVED]);
    let ways =
        ways.map(|((title, facts), way)| section(way.name, title, vec![Block::Facts(facts)]));
    vec![Block::Facts(names), Block::Pair(ways.collect())]
}

fn cells(mut row: Row<'_>, headings: &[Heading]) -> Vec<Fact> {
    facts(
        headings
            .iter()
            .map(|&it| (Column::of(it).name, row.take(it).text)),
    )
}

fn refusals<'a>(
    scope: &TableScope<'a>,
    entries: impl Iterator<Item = &'a OversizedReport>,
) -> Block {
    let listing = problems::these_refusals(scope, entries);
    let blocks = refusal_table(listing, "Its refusals", MAX_ROWS);
    let mut blocks = blocks.unwrap_or_else(|| vec![note("None is listed.")]);
    blocks.extend((scope.report.unlisted_oversized > 0).then(|| note(LIST_IS_FULL)));
    section(
        "refusals",
        Text::of("Over the limit ") + scope.within(Span::Hour),
        blocks,
    )
}

fn problems<'a>(scope: &TableScope<'a>, own: impl Iterator<Item = &'a ProblemReport>) -> Block {
    let blocks = table(
        problems::these_problems(scope, own),
        "Its problems",
        MAX_ROWS,
    );
    section(
        "problems",
        "Problems".into(),
        blocks.unwrap_or_else(|| vec![note("None.")]),
    )
}

fn members<'a>(
    scope: &TableScope<'a>,
    heading: Heading,
    rows: impl Iterator<Item = &'a GroupReport>,
) -> Option<Block> {
    let mut listing = traffic::groups(scope, heading, &Vec::from_iter(rows));
    listing.paged.retain(|it| ![LARGEST, VHOST].contains(it));
    let title = format!("{}s", heading.name);
    let blocks = table(listing, &format!("Its {}", title.to_lowercase()), MAX_ROWS)?;
    Some(section("members", title.into(), blocks))
}

fn section(key: &'static str, title: Text, blocks: Vec<Block>) -> Block {
    Block::Section(Card::new(key, title, blocks))
}

fn without_row(kind: RowKind) -> Block {
    paragraph(format!(
        "This {} has no row of its own now. sizegate keeps a limited number of rows, and only until it restarts.",
        kind.name()
    ))
}

const MAX_ROWS: usize = 5;
const UNLISTED: &str = "But some of its messages were over their limit, as the counts above show. Search for its records.";
const LIST_IS_FULL: &str =
    "The list of these messages is full, so some may be missing. Search the records for them.";
const INCOMPLETE_ADDRESS: &str =
    "A table was full, so its largest size and its refusals may be too low.";
