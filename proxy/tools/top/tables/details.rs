//! All that a report knows about one user, client, address or rule. The terminal and the page draw the same parts.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::addresses::{address_note, address_row};
use super::peak::Peak;
use super::profile::profile;
use super::{
    Cell, Listing, Row, Subject, TableScope, Tone, cell, limits, problems, records, traffic,
};
use crate::services::names::without_signatures;
use crate::services::traffic::ProblemReport;
use crate::tools::report::links::linked;
use crate::tools::report::marks::SAMPLED;
use crate::tools::report::{AddressReport, GroupReport, OversizedReport, RuleReport};
use crate::tools::shared::rich::{Named, RowKind, Text};
use crate::tools::shared::text::Heading;
use crate::tools::top::headings::*;
use crate::tools::top::query::{Measure, Query, Sort, Span};

pub(crate) enum Part<'a> {
    Facts(Vec<Fact>),
    /// What was sent, and what was received.
    Ways([Way; 2]),
    List(ListKind, Title, Listing<'a>),
    Note(Text),
}

pub(crate) struct Way {
    pub(crate) title: Title,
    pub(crate) limit: Text,
    pub(crate) facts: Vec<Fact>,
}

/// An empty one is left out.
pub(crate) enum Fact {
    Named(&'static str, Text),
    /// It has the name of its column.
    Cell(Cell),
    /// A text to copy, and sentences about its use.
    Selector(String, Vec<&'static str>),
}

/// A name, which a terminal writes in capitals, and further words.
pub(crate) struct Title(pub(crate) &'static str, pub(crate) Text);

#[derive(Clone, Copy)]
pub(crate) enum ListKind {
    Refusals,
    Records,
    Problems,
    Clients,
    Shares,
}

/// The query for details, which ignore the chosen filter and order.
pub(crate) fn query(chosen: &Query) -> Query {
    Query {
        filter: String::new(),
        sort: Sort::Now(Measure::Bytes),
        ..*chosen
    }
}

pub(crate) fn user<'a>(scope: &TableScope<'a>, user: &'a GroupReport) -> Vec<Part<'a>> {
    let report = scope.report;
    let mut parts = profile(scope, user);
    parts.push(problems(scope, linked(&report.problems, &user.problems)));
    let listed = linked(&report.oversized, &user.refusals);
    parts.push(refusals(scope, listed, Some(user)));

    parts.extend(clients(scope, user));
    parts
}

pub(crate) fn client<'a>(scope: &TableScope<'a>, client: &'a GroupReport) -> Vec<Part<'a>> {
    let report = scope.report;
    let mut parts = profile(scope, client);
    parts.push(problems(scope, linked(&report.problems, &client.problems)));
    parts.push(records(scope, &client.into()).unwrap_or_else(|| {
        // A sum of several clients may have the size of another client.
        let own = linked(&report.oversized, &client.refusals).filter(|it| !it.several_clients);
        refusals(scope, own, Some(client))
    }));
    parts
}

pub(crate) fn address<'a>(scope: &TableScope<'a>, entry: &'a AddressReport) -> Vec<Part<'a>> {
    let (report, notation) = (scope.report, scope.notation);
    // A cell has only the first of many names.
    let known = BTreeSet::from_iter(report.by_user.iter().map(|row| &row.name));
    let users = entry.users.iter().map(|user| match known.contains(user) {
        true => RowKind::User.link(user),
        false => user.into(),
    });
    let largest = Peak::of_address(entry).in_words(notation);
    let largest = notation.bound(entry.largest_is_lower_bound) + largest;
    let mut facts = vec![
        Fact::Named(USERS.name, Text::joined(users, ", ")),
        Fact::Named(VHOST.name, Text::joined(&entry.vhosts, ", ")),
        Fact::Named(LARGEST.name, largest),
    ];
    let row = address_row(scope, entry, entry.load.is_some());
    let headings = [
        LIMIT,
        RULE,
        OVER,
        ESTIMATED_BYTES,
        ESTIMATED_MESSAGES,
        SENDERS,
    ];
    facts.extend(cells(row, headings));

    let exactness = match entry.load {
        Some(_) => address_note(scope),
        None => SAMPLED.into(),
    };
    let incomplete = entry.is_lower_bound.then_some(INCOMPLETE_ADDRESS);
    vec![
        Part::Facts(facts),
        Part::Note(Text::joined([incomplete.into(), exactness], " ")),
        refusals(scope, linked(&report.oversized, &entry.refusals), None),
    ]
}

pub(crate) fn rule<'a>(scope: &TableScope<'a>, rule: &'a RuleReport) -> Vec<Part<'a>> {
    let report = scope.report;
    let headings = [LIMIT, LARGEST, APPLIED, OVER_IN_WORDS, WARNING];
    let facts = cells(limits::rule_row(scope, rule), headings);
    let mut parts = vec![Part::Facts(facts.into())];

    // Only a rate, a connection limit and a denial have an amount.
    if rule.amount.is_some() {
        let own = Some(rule.rule.retyped(without_signatures));
        let own = report.problems.iter().filter(|it| it.rule == own);
        parts.push(problems(scope, own));
        return parts;
    }

    parts.push(shares(scope, rule));
    let own = report.oversized.iter();
    let own = own.filter(|it| it.message.rule == rule.rule);
    parts.push(refusals(scope, own, None));
    parts
}

/// The row of a user or a client has counted its messages, and so can tell whether the list lacks some.
pub(crate) fn refusals<'a>(
    scope: &TableScope<'a>,
    entries: impl Iterator<Item = &'a OversizedReport> + Clone,
    row: Option<&GroupReport>,
) -> Part<'a> {
    let listed = entries.clone().map(|it| it.message.messages);
    let listed = listed.fold(0, u64::saturating_add);
    let counted = |span: Span| {
        let ways = row.iter().flat_map(|row| [&row.sent, &row.received]);
        ways.map(|way| span.of(&way.traffic.latest).oversized())
            .sum()
    };
    let caveat = match [Span::Hour, Span::Day].map(counted) {
        [hour, _] if hour > listed => {
            let [hour, listed] = [hour, listed].map(|it| scope.notation.count(it));
            Some(format!(
                "Its row counts {hour}, of which the list still has {listed}."
            ))
        }
        [_, day] if day > 0 && listed == 0 => Some(EARLIER.to_owned()),
        _ => None,
    };
    let may_lack_some = row.is_none() && scope.report.unlisted_oversized > 0;

    let listing = Listing {
        sorted_by: Some(AGO),
        caveat,
        total: may_lack_some.then(|| LIST_IS_FULL.into()),
        ..problems::these_refusals(scope, entries)
    };
    let period = Text::of(", ") + scope.covered(Span::Hour);
    Part::List(ListKind::Refusals, Title("Over the limit", period), listing)
}

/// None for a snapshot.
pub(crate) fn records<'a>(scope: &TableScope<'a>, client: &Named) -> Option<Part<'a>> {
    let known = records::known_of(scope, client)?;
    let listing = records::these_records(scope, Some(known));
    let title = Title("Records", " of its messages over a limit or lost".into());
    Some(Part::List(ListKind::Records, title, listing))
}

pub(crate) fn problems<'a>(
    scope: &TableScope<'a>,
    own: impl Iterator<Item = &'a ProblemReport>,
) -> Part<'a> {
    let listing = problems::these_problems(scope, own);
    let title = Title("Problems", Text::default());
    Part::List(ListKind::Problems, title, listing)
}

/// None without rows.
fn clients<'a>(scope: &TableScope<'a>, user: &GroupReport) -> Option<Part<'a>> {
    let is_own = |it: &&GroupReport| it.user == user.user && it.vhosts.is_subset(&user.vhosts);
    let own = Vec::from_iter(scope.report.by_client.iter().filter(is_own));
    let mut listing = traffic::groups(scope, CLIENT, &own);
    listing.paged.retain(|it| ![LARGEST, VHOST].contains(it));

    // A snapshot has no current rates.
    let now = scope.report.now.as_ref().map(|_| " now");
    let order = Text::of(" by bytes ") + scope.query.verb() + now + "; sums: ";
    let title = Title("Clients", order + scope.covered(scope.query.span));
    (!own.is_empty()).then_some(Part::List(ListKind::Clients, title, listing))
}

/// The users, or else the clients, whose largest message was under this rule. That message may be of any age.
fn shares<'a>(scope: &TableScope<'a>, rule: &RuleReport) -> Part<'a> {
    let (heading, kind, groups) = match scope.report.has_users {
        true => (USER, RowKind::User, &scope.report.by_user),
        false => (CLIENT, RowKind::Client, &scope.report.by_client),
    };
    let ways = groups
        .iter()
        .flat_map(|it| [(it, &it.sent), (it, &it.received)]);
    let mut own =
        Vec::from_iter(ways.filter(|(_, way)| way.traffic.rule == rule.rule && way.largest > 0));
    own.sort_by_key(|(_, way)| Reverse(way.largest));

    let rows = own.into_iter().map(|(group, way)| {
        let peak = Peak::of_way(way);
        let cells = [
            cell(heading, scope.row_name(kind, group)),
            cell(LARGEST, peak.largest(scope)).by(way.largest),
            peak.share(scope.notation, Text::default()),
        ];
        let cells = cells.into_iter().chain(scope.vhosts(&group.vhosts));
        let key = (&group.name, &group.user, &group.vhosts);
        Row::new(key, Subject::Cells, Tone::Plain, cells)
    });
    let listing = Listing {
        paged: vec![heading, LARGEST, SHARE, VHOST],
        sorted_by: Some(LARGEST),
        rows: rows.collect(),
        ..Listing::default()
    };
    let title = Title(
        "Shares of this limit",
        ", by the largest message of each".into(),
    );
    Part::List(ListKind::Shares, title, listing)
}

fn cells<const N: usize>(mut row: Row<'_>, headings: [Heading; N]) -> [Fact; N] {
    headings.map(|heading| Fact::Cell(row.take(heading)))
}

const EARLIER: &str = "Some earlier messages were over their limit, as the counts above show. Search for their records.";
const LIST_IS_FULL: &str =
    "The list of these messages is full, so some may be missing. Search the records for them.";
const INCOMPLETE_ADDRESS: &str =
    "A table was full, so its largest size and its refusals may be too low.";
