//! The text behind Enter: all that the report knows about one row.

use std::cmp::Reverse;

use policy::Direction;

use super::sheet::Sheet;
use crate::services::names::without_signatures;
use crate::settings::cli::counted;
use crate::tools::report::attention::{Attention, RowIndex};
use crate::tools::report::links::{indexes, is_row_of, linked};
use crate::tools::report::records::moment;
use crate::tools::report::timeline::SlotReport;
use crate::tools::report::{GroupReport, RuleReport};
use crate::tools::shared::rich::Named;
use crate::tools::shared::text::{Heading, age, bytes, count, exact_limit, time_of_day};
use crate::tools::top::headings::{SEVERAL, USERS, VHOST, WHO};
use crate::tools::top::query::{Measure, Span};
use crate::tools::top::tables::problems::{client_names, problem_detail, result};
use crate::tools::top::tables::profile::{Line, SELECTOR, profile, rates, sums};
use crate::tools::top::tables::timeline::{ago, unattributed};
use crate::tools::top::tables::{Row, Subject, TableScope, records};

/// Returns the filter for the records that it shows, if any.
pub(super) fn details(sheet: &mut Sheet, scope: &TableScope<'_>, row: &Row<'_>) -> Option<String> {
    let mut details = Details {
        sheet,
        scope,
        wanted: None,
    };

    match row.subject {
        Subject::User(user) => details.user(user),
        Subject::Client(client) => details.client(client),
        Subject::Record(record) => {
            records::fields(record).for_each(|(name, value)| details.sheet.field(&name, &value));
        }
        Subject::Slot(slot) => details.slot(slot),
        Subject::Attention(attention) => details.attention(attention, row),
        Subject::Cells => details.cells(row, &[]),
        Subject::Rule(rule) => {
            details.cells(row, &[]);
            details.rule(rule);
        }
        Subject::Address(address) => {
            details.cells(row, &[USERS, VHOST]);
            details.sheet.field("Users", &joined(&address.users));
            details.sheet.field("Vhost", &joined(&address.vhosts));
            details.refusals(&address.refusals, 0);
        }
        Subject::Message(message) => {
            details.cells(row, &[WHO]);
            let mut clients = scope.report.by_client.iter();
            if let Some(client) = clients.find(|row| is_row_of(row, &message.client)) {
                details.sheet.title("ITS CLIENT");
                details.client(client);
            }
        }
    }
    details.wanted
}

struct Details<'a> {
    sheet: &'a mut Sheet,
    scope: &'a TableScope<'a>,
    wanted: Option<String>,
}

impl Details<'_> {
    fn cells(&mut self, row: &Row<'_>, except: &[Heading]) {
        for cell in row.cells.iter().filter(|it| !except.contains(&it.heading)) {
            self.sheet.field(cell.heading.name, &cell.text.to_string());
        }
    }

    fn attention(&mut self, attention: &Attention, row: &Row<'_>) {
        let report = self.scope.report;
        let client = attention.client_row.map(RowIndex::ByClient);
        match client.or(attention.row) {
            Some(RowIndex::ByClient(at)) if !attention.problems.is_empty() => {
                self.problems(&attention.problems);
                self.sheet.title("ITS CLIENT");
                linked(&report.by_client, &[at]).for_each(|it| self.figures(it));
            }
            // The client has lost its row, and that of its user would offer the selector of the whole fleet.
            Some(RowIndex::ByUser(_)) if attention.who.is_some() => {
                self.refusals(&attention.refusals, 0)
            }
            Some(RowIndex::ByUser(at)) => {
                linked(&report.by_user, &[at]).for_each(|it| self.user(it))
            }
            Some(RowIndex::ByClient(at)) => {
                linked(&report.by_client, &[at]).for_each(|it| self.client(it))
            }
            Some(RowIndex::Rules(at)) => {
                self.cells(row, &[]);
                linked(&report.rules, &[at]).for_each(|it| self.rule(it));
            }
            None if attention.problems.is_empty() => self.refusals(&attention.refusals, 0),
            None => self.problems(&attention.problems),
        }
    }

    fn user(&mut self, user: &GroupReport) {
        self.figures(user);
        self.problems(&user.problems);
        self.refusals(&user.refusals, over_limit(user));

        let mut clients = Vec::from_iter(&self.scope.report.by_client);
        clients.retain(|it| it.user == user.user && it.vhosts.is_subset(&user.vhosts));
        clients.sort_by_key(|it| Reverse(it.sent.traffic.latest.hour.bytes));
        self.sheet.title(&format!(
            "ITS CLIENTS by bytes sent, {}",
            self.scope.covered(Span::Hour)
        ));
        for it in clients {
            let name = it.client.as_ref().unwrap_or(&it.name);
            let sent = bytes(it.sent.traffic.latest.hour.bytes);
            self.sheet.field(&sent, &format!("{name} from {}", it.from));
        }
    }

    fn figures(&mut self, group: &GroupReport) {
        for line in profile(self.scope, group) {
            match line {
                Line::Title(title) => self.sheet.title(&title.to_string()),
                Line::Fact(label, text) => self.sheet.field(label, &text.to_string()),
                Line::Selector(text, uses) if self.sheet.whole_field(SELECTOR, &text) => {
                    uses.into_iter().for_each(|it| self.sheet.field("", it));
                }
                // A copy of several lines would be another rule.
                Line::Selector(..) => self.sheet.field(
                    SELECTOR,
                    "It is too long for this terminal. Widen it, or use top --json.",
                ),
            }
        }
    }

    fn client(&mut self, client: &GroupReport) {
        self.figures(client);
        self.problems(&client.problems);

        let named = Named::from(client);
        let Some(known) = records::known_of(self.scope, &named) else {
            // A sum of several clients may have the size of another client.
            let mut own = client.refusals.clone();
            let sums = &self.scope.report.oversized;
            own.retain(|&at| sums.get(at).is_some_and(|sum| !sum.several_clients));
            return self.refusals(&own, over_limit(client));
        };
        self.wanted = Some(records::filter_for(&named));

        self.sheet.title(match known.records[..] {
            [] => "RECORDS of its messages over their limit: none",
            _ => "RECORDS of its messages over their limit",
        });
        for record in known.records {
            let (context, message) = (&record.context, &record.message);
            let facts = [
                Some(format!(
                    "{} {}",
                    count(record.messages),
                    records::outcome(record)
                )),
                message.size.map(bytes),
                message.address.as_ref().map(|it| format!("to {it}")),
                message
                    .message_id
                    .as_ref()
                    .map(|it| format!("message id {it}")),
                message
                    .correlation_id
                    .as_ref()
                    .map(|it| format!("correlation id {it}")),
                context.limit.map(|it| format!("limit {}", exact_limit(it))),
                Some(format!("by {}", context.rule)),
            ];
            let time = moment(record.timestamp);
            self.sheet
                .text(&format!("{time} {}", joined(facts.iter().flatten())));
        }
        self.sheet.text(&known.coverage.to_string());
    }

    fn rule(&mut self, rule: &RuleReport) {
        let report = self.scope.report;
        if rule.amount.is_some() {
            let own = Some(rule.rule.retyped(without_signatures));
            return self.problems(&indexes(&report.problems, |it| it.rule == own));
        }

        let senders = if report.has_users {
            &report.by_user
        } else {
            &report.by_client
        };
        self.sheet
            .title("SHARES OF THIS LIMIT, by the largest message of each");
        for group in senders {
            for way in [&group.sent, &group.received] {
                if way.traffic.rule == rule.rule && way.largest > 0 {
                    let text = format!("{}, {}", group.name, bytes(way.largest));
                    let share = way
                        .limit_percent
                        .map_or("-".to_owned(), |it| format!("{it}%"));
                    self.sheet.field(&share, &text);
                }
            }
        }

        let refusals = indexes(&report.oversized, |it| it.message.rule == rule.rule);
        self.refusals(&refusals, 0);
    }

    /// `in_row` is the number of such messages that the row has counted, or 0.
    fn refusals(&mut self, indexes: &[usize], in_row: u64) {
        let entries = linked(&self.scope.report.oversized, indexes);
        let listed = entries
            .clone()
            .map(|it| it.message.messages)
            .fold(0, u64::saturating_add);
        let remark = match listed {
            _ if in_row > listed => {
                format!(": {}, of which the list still has {listed}", count(in_row))
            }
            0 => ": none listed".to_owned(),
            _ => String::new(),
        };
        self.sheet.title(&format!(
            "OVER THE LIMIT, {}{remark}",
            self.scope.covered(Span::Hour)
        ));

        let mut cause_before = None;
        for entry in entries {
            let it = &entry.message;
            let name = self
                .scope
                .separated(&it.client.name, it.client.user.as_deref())
                + if entry.several_clients { SEVERAL } else { "" };
            let cause = (
                &it.client.name,
                entry.several_clients,
                it.way(),
                it.limit,
                &it.rule,
            );
            if cause_before.replace(cause) != Some(cause) {
                let role = match it.way() {
                    Direction::ToBroker => "Sender",
                    Direction::ToClient => "Receiver",
                };
                let limit = exact_limit(it.limit);
                let text = format!("{name}; limit {limit}, set by {}", it.rule);
                self.sheet.field(role, &text);
            }

            let text = format!(
                "{} {}: {} to {}",
                count(it.messages),
                result(self.scope.notation, entry),
                bytes(it.size),
                it.address
            );
            self.sheet
                .field(&format!("  {} ago", age(it.age_seconds)), &text);
        }
    }

    fn problems(&mut self, indexes: &[usize]) {
        self.sheet.title(if indexes.is_empty() {
            "PROBLEMS: none"
        } else {
            "PROBLEMS"
        });
        for it in linked(&self.scope.report.problems, indexes) {
            let circumstances = [
                Some(client_names(self.scope, it).to_string()).filter(|names| !names.is_empty()),
                it.node.clone(),
                Some(counted(it.count as usize, "time")),
            ];
            let text = format!(
                "{} ({}): {}",
                it.kind,
                joined(circumstances.iter().flatten()),
                problem_detail(self.scope, it)
            );
            self.sheet
                .field(&format!("{} ago", age(it.age_seconds)), &text);
        }
    }

    fn slot(&mut self, slot: &SlotReport) {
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
                .title(&format!("{title}: {}", sums(self.scope, total)));
            if lists.unattributed.messages > 0 {
                let [bytes, messages] = [Measure::Bytes, Measure::Messages]
                    .map(|measure| unattributed(self.scope, slot, direction, measure));
                self.sheet.field("Unattributed", &format!("{bytes} of the bytes and {messages} of the messages, so the rates below may be too low"));
            }

            for (mut label, list) in ["Users", "Clients"]
                .into_iter()
                .zip(self.scope.filter.busy(lists))
            {
                for it in list {
                    let facts = [
                        Some(rates(
                            self.scope,
                            slot.rate(it.bytes),
                            slot.rate(it.messages),
                        )),
                        it.vhost.as_ref().map(|vhost| format!("in {vhost}")),
                        it.peer.map(|peer| format!("from {peer}")),
                    ];
                    let name = self.scope.separated(&it.name, it.user.as_deref());
                    let text = format!("{name}: {}", joined(facts.iter().flatten()));
                    self.sheet.field(label, &text);
                    label = "";
                }
            }
        }
    }
}

/// Its messages over their limit in the last hour, in both directions.
fn over_limit(group: &GroupReport) -> u64 {
    group.sent.traffic.latest.hour.refused + group.received.traffic.latest.hour.refused
}

fn joined<'a>(texts: impl IntoIterator<Item = &'a String>) -> String {
    Vec::from_iter(texts.into_iter().map(String::as_str)).join(", ")
}
