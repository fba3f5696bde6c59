//! `sizegate top --once`: the tables at their full width.

use super::headings::{
    ADDRESS, AGO, ESTIMATED_BYTES, ESTIMATED_MESSAGES, MESSAGE_RATE, NODE, OVER, USERS, VHOST,
    WATCHED, legend,
};
use super::query::{Query, Sort};
use super::tables::{
    Listing, Notation, Row, TableScope, addresses, headline, limits, problems, records, timeline,
    traffic,
};
use crate::tools::report::Report;
use crate::tools::report::marks::WITHHELD;
use crate::tools::shared::text::{Heading, TitledTable, age, printable};

pub(crate) fn everything(report: &Report, filter: &str) -> Vec<String> {
    let query = Query::new(filter, Sort::Bytes);
    let scope = &TableScope::new(report, &query, Notation::Printed);

    let troubles = match (problems::oversized(scope), problems::problems(scope)) {
        (oversized, problems) if oversized.rows.is_empty() => vec![problems],
        // Without rows, the title of the problems is the heading of the refusals.
        (oversized, problems) if problems.rows.is_empty() => vec![problems, oversized],
        (oversized, problems) => vec![oversized, problems],
    };

    let mut slots = timeline::slots(scope);
    slots
        .rows
        .retain(|it| it.cell(MESSAGE_RATE) != "0" || it.cell(OVER) != "0");

    let others = [
        traffic::users(scope),
        addresses::addresses(scope, Sort::Largest),
        traffic::clients(scope),
        limits::rules(scope),
        limits::largest(scope),
        limits::other_limits(scope),
        slots,
    ];
    let most = if scope.filter.is_empty() {
        PRINTED
    } else {
        ALL
    };

    let records = records::records(scope);
    let mut all = troubles.iter().chain([&records]).chain(&others);
    let note = match !scope.filter.is_empty() && all.all(|listing| listing.rows.is_empty()) {
        true => Some(scope.no_match()),
        false => report.advertises_limits.then(|| vec![WITHHELD.to_owned()]),
    };

    let mut sections = vec![vec![headline(report)]];
    sections.extend(troubles.iter().map(|it| table(it).lines(most)));
    sections.extend(note);
    // A search for an id finds nothing else, so it needs to know which records exist even if none matches.
    if !records.rows.is_empty() || !scope.filter.is_empty() && records.total.is_some() {
        sections.extend(records.caveat.clone().map(|caveat| vec![caveat]));
        sections.push(section(&records, most));
    }
    for listing in &others {
        sections.extend(listing.caveat.clone().map(|caveat| vec![caveat]));
        sections.push(section(listing, most));
    }
    sections.extend(busiest_addresses(scope, Sort::Messages));
    sections.extend(busiest_addresses(scope, Sort::Bytes));
    sections.extend(sources(report).map(|it| it.lines(ALL)));
    let terms = legend().map(|(term, meaning)| [term, meaning.to_owned()]);
    sections
        .push(TitledTable::new("LEGEND", ["Term", "Meaning"].map(Heading::text), terms).lines(ALL));

    sections
        .join(&String::new())
        .iter()
        .map(|it| printable(it))
        .collect()
}

/// The first addresses by an estimate. Scripts read the table of all addresses, so that one keeps its order by size.
///
/// None without estimates, or if the table of all addresses is just as short.
fn busiest_addresses(scope: &TableScope<'_>, sort: Sort) -> Option<Vec<String>> {
    let mut listing = addresses::addresses(scope, sort);
    if !listing.has(ESTIMATED_MESSAGES) || listing.rows.len() <= PRINTED_BUSIEST {
        return None;
    }

    listing.title.insert_str(0, "BUSIEST ");
    listing.printed = vec![ESTIMATED_MESSAGES, ESTIMATED_BYTES, VHOST, ADDRESS, USERS];
    Some(table(&listing).lines(PRINTED_BUSIEST))
}

fn section(listing: &Listing<'_>, most: usize) -> Vec<String> {
    let mut lines = table(listing).lines(most);
    lines.extend(listing.total.as_ref().map(ToString::to_string));
    lines
}

fn table(listing: &Listing<'_>) -> TitledTable {
    let mut headings = listing.printed.clone();
    headings.retain(|heading| listing.has(*heading));
    // Scripts read the numbers, so a last column replaces their marks.
    let is_bound = |row: &Row<'_>| {
        headings
            .iter()
            .any(|heading| heading.is_number && row.cell(*heading).starts_with('≥'))
    };
    let note = listing
        .rows
        .iter()
        .any(is_bound)
        .then_some(Heading::text("Figures"));

    let rows = listing.rows.iter().map(|row| {
        let cells = headings.iter().map(|heading| match heading.is_number {
            true => row.cell(*heading).trim_start_matches('≥').to_owned(),
            false => row.cell(*heading),
        });
        cells.chain(is_bound(row).then(|| "at least".to_owned()))
    });
    TitledTable::new(&listing.title, [&headings, note.as_slice()].concat(), rows)
        .with_unlisted(listing.unlisted)
}

/// The snapshots; none for a running sizegate.
fn sources(report: &Report) -> Option<TitledTable> {
    let rows = report.sources.iter().map(|it| {
        let [node, taken, digest, file] =
            [&it.node, &it.taken, &it.digest, &it.file].map(String::clone);
        [
            age(it.age_seconds),
            age(it.watched_seconds),
            node,
            taken,
            digest,
            file,
        ]
    });
    let [node, taken, digest, file] =
        [NODE.name, "Taken", "Digest of limits", "File"].map(Heading::text);
    let headings = [AGO, WATCHED, node, taken, digest, file];
    (!report.sources.is_empty()).then(|| TitledTable::new("SNAPSHOTS", headings, rows))
}

const ALL: usize = usize::MAX;
/// The rows of each table without a filter.
const PRINTED: usize = 20;
const PRINTED_BUSIEST: usize = 5;
