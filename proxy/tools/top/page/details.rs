//! The dialog about one user, client, address or rule. A URL can also name one that has no row.

use super::blocks::{Block, Card, Fact as ShownFact, capitalized, facts, note, paragraph, table};
use super::columns::Column;
use crate::tools::report::marks::SAMPLED;
use crate::tools::report::records::FoundRecords;
use crate::tools::report::{MessageReport, Report};
use crate::tools::shared::rich::{Emphasis, Named, RowKind, Text, quiet};
use crate::tools::top::headings::{FROM, LIMIT, USER, VHOST};
use crate::tools::top::query::Query;
use crate::tools::top::tables::details::{self, Fact, ListKind, Part, Title};
use crate::tools::top::tables::profile::SELECTOR;
use crate::tools::top::tables::{Notation, TableScope};

/// `found` has the records of a client.
pub(super) fn details(
    report: &Report,
    chosen: &Query,
    found: Option<&FoundRecords>,
    row: &Named,
) -> Card {
    let query = &details::query(chosen);
    let scope = &TableScope {
        found,
        ..TableScope::new(report, query, Notation::Page)
    };

    let parts = match row.details {
        RowKind::User => {
            let user = report.by_user.iter().find(|it| it.name == row.name);
            user.map(|it| details::user(scope, it))
        }
        RowKind::Client => {
            let client = report.by_client.iter().find(|it| Named::from(*it) == *row);
            client.map(|it| details::client(scope, it))
        }
        RowKind::Address => {
            let address = report.by_address.iter().find(|it| it.address == row.name);
            address.map(|it| details::address(scope, it))
        }
        RowKind::Rule => {
            let rule = report.rules.iter().find(|it| *it.rule == *row.name);
            rule.map(|it| details::rule(scope, it))
        }
    };
    let parts = parts.unwrap_or_else(|| without_row(scope, row));

    let kind = quiet(capitalized(row.details.name()));
    let title = kind + " " + scope.separated(&row.name, Some(&row.user));
    Card::new("details", title, parts.into_iter().map(block).collect())
}

fn without_row<'a>(scope: &TableScope<'a>, row: &Named) -> Vec<Part<'a>> {
    let kind = row.details.name();
    let why = Part::Note(Text::of(format!(
        "This {kind} has no row of its own now. sizegate keeps a limited number of addresses, and of users and clients that have left."
    )));
    let refusals = |name_in: fn(&MessageReport) -> Option<&str>| {
        let all = scope.report.oversized.iter();
        let own = all.filter(|it| name_in(&it.message) == Some(&row.name));
        details::refusals(scope, own, None)
    };

    match row.details {
        RowKind::User => vec![why, refusals(|it| it.client.user.as_deref())],
        RowKind::Rule => vec![why, refusals(|it| Some(&it.rule))],
        RowKind::Address => vec![
            why,
            Part::Note(SAMPLED.into()),
            refusals(|it| Some(&it.address)),
        ],
        RowKind::Client => {
            let parts = [traces(scope.report, row), why].into_iter();
            parts.chain(details::records(scope, row)).collect()
        }
    }
}

/// The names of a client without a row. A refusal or the timeline may still know its IP address.
fn traces<'a>(report: &Report, client: &Named) -> Part<'a> {
    let senders = report.oversized.iter().map(|it| &it.message.client);
    let senders = senders.map(|it| (Named::from(it), Some(it.peer)));
    let slots = report.timeline.iter();
    let slots = slots.flat_map(|it| it.hour.iter().chain(&it.day));
    let busy = slots.flat_map(|slot| slot.senders.clients.iter().chain(&slot.receivers.clients));
    let mut traces = senders.chain(busy.map(|it| (Named::from(it), it.peer)));
    let peer = traces.find(|(it, _)| it == client).and_then(|it| it.1);

    let user = (!client.user.is_empty()).then(|| RowKind::User.link(&client.user));
    Part::Facts(vec![
        Fact::Named(USER.name, user.into()),
        Fact::Named(VHOST.name, Text::of(&client.vhost)),
        Fact::Named(FROM.name, peer.map(|peer| peer.to_string()).into()),
    ])
}

fn block(part: Part<'_>) -> Block {
    match part {
        Part::Facts(all) => fact_list(all),
        Part::Ways(ways) => {
            let sections = ways.map(|mut way| {
                way.facts.insert(0, Fact::Named(LIMIT.name, way.limit));
                section(way.title, vec![fact_list(way.facts)])
            });
            Block::Pair(sections.into())
        }
        Part::List(kind, title, mut listing) => {
            let label = match kind {
                ListKind::Refusals => "Its refusals",
                ListKind::Records => "Its records",
                ListKind::Problems => "Its problems",
                ListKind::Clients => "Its clients",
                ListKind::Shares => "Its shares",
            };
            let (caveat, remark) = (listing.caveat.take(), listing.total.take());
            let caveat = caveat.map(|it| paragraph(Text::of(it).marked(Emphasis::Alarm)));
            let rows = table(listing, label, MAX_ROWS);
            let mut blocks = Vec::from_iter(caveat);
            blocks.extend(rows.unwrap_or_else(|| vec![note("None is listed.")]));
            blocks.extend(remark.map(note));
            section(title, blocks)
        }
        Part::Note(words) => note(words),
    }
}

fn fact_list(all: Vec<Fact>) -> Block {
    let shown = all.into_iter().flat_map(|fact| match fact {
        Fact::Named(term, value) => facts([(term, value)]),
        Fact::Cell(cell) => facts([(Column::of(cell.heading).name, cell.text)]),
        Fact::Selector(text, mut uses) => {
            uses.push("Add such a rule to the limits file.");
            let lines = uses.into_iter().map(|it| quiet(it).marked(Emphasis::Line));
            vec![ShownFact {
                term: SELECTOR,
                copy: Some(text),
                value: Text::joined(lines, ""),
            }]
        }
    });
    Block::Facts(shown.collect())
}

fn section(Title(name, rest): Title, blocks: Vec<Block>) -> Block {
    Block::Section(Card::new(name, Text::of(name) + rest, blocks))
}

const MAX_ROWS: usize = 5;
