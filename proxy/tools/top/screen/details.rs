//! The text behind Enter. A terminal must not cut anything here, so it writes each row of a list as a sentence.

use policy::Direction;

use super::sheet::Sheet;
use crate::tools::report::attention::{Attention, RowIndex};
use crate::tools::report::links::{is_row_of, linked};
use crate::tools::report::records::fields;
use crate::tools::report::timeline::SlotReport;
use crate::tools::report::{GroupReport, RuleReport};
use crate::tools::shared::rich::Text;
use crate::tools::shared::text::{Heading, age, time_of_day};
use crate::tools::top::headings::*;
use crate::tools::top::tables::details::{self, Fact, ListKind, Part, Title};
use crate::tools::top::tables::profile::{SELECTOR, profile, rates, sums};
use crate::tools::top::tables::timeline::ago;
use crate::tools::top::tables::{Listing, Row, Subject, TableScope, records};

/// Returns the filter for the records that it shows, if any.
pub(super) fn details(sheet: &mut Sheet, chosen: &TableScope<'_>, row: &Row<'_>) -> Option<String> {
    let report = chosen.report;
    let query = &details::query(chosen.query);
    let scope = &TableScope {
        found: chosen.found,
        ..TableScope::new(report, query, chosen.notation)
    };
    let mut view = Details {
        sheet,
        scope,
        wanted: None,
    };

    match row.subject {
        Subject::User(user) => view.draw(details::user(scope, user)),
        Subject::Client(client) => view.client(client),
        Subject::Record(record) => {
            fields(record).for_each(|(name, value)| view.sheet.field(&name, &value));
        }
        Subject::Slot(slot) => view.slot(chosen, slot),
        Subject::Attention(attention) => view.attention(attention, row),
        Subject::Cells => view.cells(row, |_| true),
        Subject::Rule(rule) => view.rule(rule),
        Subject::Address(address) => {
            view.sheet.field(ADDRESS.name, &address.address);
            view.draw(details::address(scope, address));
        }
        Subject::Message(message) => {
            view.cells(row, |heading| heading != WHO);
            let mut clients = report.by_client.iter();
            if let Some(client) = clients.find(|row| is_row_of(row, &message.client)) {
                view.sheet.title("ITS CLIENT");
                view.client(client);
            }
        }
    }
    view.wanted
}

struct Details<'a> {
    sheet: &'a mut Sheet,
    scope: &'a TableScope<'a>,
    wanted: Option<String>,
}

impl Details<'_> {
    fn cells(&mut self, row: &Row<'_>, is_wanted: impl Fn(Heading) -> bool) {
        for cell in row.cells.iter().filter(|it| is_wanted(it.heading)) {
            self.sheet.field(cell.heading.name, &cell.text.to_string());
        }
    }

    fn attention(&mut self, entry: &Attention, row: &Row<'_>) {
        let (scope, report) = (self.scope, self.scope.report);
        let problems = || details::problems(scope, linked(&report.problems, &entry.problems));
        let refusals =
            || details::refusals(scope, linked(&report.oversized, &entry.refusals), None);
        match entry.client_row.map(RowIndex::ByClient).or(entry.row) {
            Some(RowIndex::ByClient(at)) if !entry.problems.is_empty() => {
                self.draw([problems()]);
                self.sheet.title("ITS CLIENT");
                linked(&report.by_client, &[at]).for_each(|it| self.draw(profile(scope, it)));
            }
            // The client has lost its row, and that of its user would offer the selector of the whole fleet.
            Some(RowIndex::ByUser(_)) if entry.who.is_some() => self.draw([refusals()]),
            Some(RowIndex::ByUser(at)) => {
                linked(&report.by_user, &[at]).for_each(|it| self.draw(details::user(scope, it)))
            }
            Some(RowIndex::ByClient(at)) => {
                linked(&report.by_client, &[at]).for_each(|it| self.client(it))
            }
            Some(RowIndex::Rules(at)) => {
                self.cells(row, |heading| [WHO, WHAT, AGO, DETAIL].contains(&heading));
                linked(&report.rules, &[at]).for_each(|it| self.rule(it));
            }
            None if entry.problems.is_empty() => self.draw([refusals()]),
            None => self.draw([problems()]),
        }
    }

    fn client(&mut self, client: &GroupReport) {
        let has_records = self.scope.report.records.is_some();
        self.wanted = has_records.then(|| records::filter_for(&client.into()));
        self.draw(details::client(self.scope, client));
    }

    fn rule(&mut self, rule: &RuleReport) {
        self.sheet.field(RULE.name, &rule.rule);
        self.draw(details::rule(self.scope, rule));
    }

    fn draw<'a>(&mut self, parts: impl IntoIterator<Item = Part<'a>>) {
        for part in parts {
            match part {
                Part::Facts(facts) => self.facts(facts),
                Part::Ways(ways) => {
                    // The limit shares the title's line, so that the problems fit the first screen.
                    for way in ways {
                        let Title(name, rest) = way.title;
                        let separator = if rest.is_empty() { ":" } else { ";" };
                        self.title(Title(name, rest + separator + " limit " + way.limit));
                        self.facts(way.facts);
                    }
                }
                Part::List(kind, title, listing) => self.list(kind, title, listing),
                Part::Note(words) => self.sheet.text(&words.to_string()),
            }
        }
    }

    fn title(&mut self, Title(name, rest): Title) {
        self.sheet.title(&format!("{}{rest}", name.to_uppercase()));
    }

    fn facts(&mut self, facts: Vec<Fact>) {
        for fact in facts {
            match fact {
                Fact::Named(label, text) => self.sheet.field(label, &text.to_string()),
                Fact::Cell(cell) => self.sheet.field(cell.heading.name, &cell.text.to_string()),
                Fact::Selector(text, uses) if self.sheet.whole_field(SELECTOR, &text) => {
                    uses.into_iter().for_each(|it| self.sheet.field("", it));
                }
                // A copy of several lines would be another rule.
                Fact::Selector(..) => self.sheet.field(
                    SELECTOR,
                    "It is too long for this terminal. Widen it, or use top --json.",
                ),
            }
        }
    }

    fn list(&mut self, kind: ListKind, Title(name, rest): Title, listing: Listing<'_>) {
        let none = listing.rows.is_empty().then_some(": none listed");
        self.title(Title(name, rest + none));
        self.sheet.text(&listing.caveat.unwrap_or_default());
        for row in &listing.rows {
            let sentence = sentence(kind, row);
            match kind {
                ListKind::Refusals | ListKind::Problems => {
                    self.sheet.field(&(row.cell(AGO) + " ago"), &sentence);
                }
                ListKind::Shares => self.sheet.field(&row.cell(SHARE), &sentence),
                ListKind::Records | ListKind::Clients => self.sheet.text(&sentence),
            }
        }
        let remark = listing.total.unwrap_or_default();
        self.sheet.text(&remark.to_string());
    }

    /// Unlike the other details, these have only the names that the filter keeps.
    fn slot(&mut self, scope: &TableScope<'_>, slot: &SlotReport) {
        let began = format!(
            "{} from {} UTC, {} ago",
            age(slot.seconds),
            time_of_day(slot.began_at),
            ago(slot)
        );
        self.sheet.field("Slot", &began);

        for (direction, title) in Direction::ALL.into_iter().zip(["SENT", "RECEIVED"]) {
            let (total, lists) = slot.way(direction);
            self.sheet
                .title(&format!("{title}: {}", sums(scope, total)));

            for (mut label, list) in ["Users", "Clients"]
                .into_iter()
                .zip(scope.filter.busy(lists))
            {
                for it in list {
                    let facts = [
                        Some(
                            scope.notation.bound(it.is_lower_bound).to_string()
                                + &rates(scope, slot.rate(it.bytes), slot.rate(it.messages)),
                        ),
                        it.vhost.as_ref().map(|vhost| format!("in {vhost}")),
                        it.peer.map(|peer| format!("from {peer}")),
                    ];
                    let name = scope.separated(&it.name, it.user.as_deref());
                    let text = format!("{name}: {}", Text::joined(facts, ", "));
                    self.sheet.field(label, &text);
                    label = "";
                }
            }
        }
    }
}

/// The cells of a row, each in its phrase. An empty cell, a missing figure and 0 are left out.
fn sentence(kind: ListKind, row: &Row<'_>) -> String {
    #[rustfmt::skip]
    let phrases: &[(&str, Heading)] = match kind {
        ListKind::Refusals => &[
            ("{}", COUNT), (" {}", RESULT), (": {}", SIZE), (" to {}", ADDRESS), ("; {}", WHO), ("; limit {}", LIMIT),
            (", set by {}", RULE),
        ],
        ListKind::Records => &[
            ("{}", TIME), (" {}", COUNT), (" {}", RESULT), (", {}", SIZE), (", to {}", ADDRESS),
            (", message id {}", MESSAGE_ID), (", correlation id {}", CORRELATION_ID), (", limit {}", LIMIT),
            (", by {}", RULE),
        ],
        ListKind::Problems => &[
            ("{}", PROBLEM), (", {}", CLIENT), (", on {}", NODE), (", count {}", COUNT), (": {}", DETAIL),
        ],
        ListKind::Clients => &[
            ("{}", CLIENT), (" from {}", FROM), (", {} now", NOW), (", {} sent", SENT), (", {} received", RECEIVED),
        ],
        ListKind::Shares => &[("{}", USER), ("{}", CLIENT), (" in {}", VHOST), (", {}", LARGEST)],
    };
    String::from_iter(phrases.iter().filter_map(|(phrase, heading)| {
        let cell = row.find(*heading)?;
        let has_value = !cell.text.is_empty() && cell.order.is_none_or(|figure| figure > 0.0);
        has_value.then(|| phrase.replace("{}", &cell.text.to_string()))
    }))
}
