//! The text behind Enter: all that the report knows about one row.

use std::cmp::Reverse;

use policy::Direction;
use serde_json::Value;

use super::sheet::Sheet;
use crate::services::names::without_signatures;
use crate::services::telemetry::Record;
use crate::services::traffic::Count;
use crate::settings::cli::counted;
use crate::tools::report::attention::{Attention, RowIndex};
use crate::tools::report::links::{indexes, is_row_of, linked};
use crate::tools::report::records::to_the_second;
use crate::tools::report::selector::{INSTEAD, RowSelector};
use crate::tools::report::timeline::SlotReport;
use crate::tools::report::{GroupDirection, GroupReport, RuleReport};
use crate::tools::shared::text::{Heading, age, bytes, count, exact_limit};
use crate::tools::top::headings::{FROM, INCOMPLETE, SEVERAL, USERS, VHOST, WHO};
use crate::tools::top::query::{Measure, Span};
use crate::tools::top::tables::problems::{client_names, problem_detail, result};
use crate::tools::top::tables::timeline::{ago, unattributed};
use crate::tools::top::tables::{
    Row, Subject, TableScope, UNAVAILABLE, bound, byte_rate, message_rate, records, share,
    time_of_day,
};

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
        Subject::Record(record) => details.record(record),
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
        for (heading, text) in row.cells().iter().filter(|(it, _)| !except.contains(it)) {
            self.sheet.field(heading.name, text);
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

    /// The names, the selector and the traffic of a user or a client.
    fn figures(&mut self, group: &GroupReport) {
        self.sheet
            .field("User", group.user.as_deref().unwrap_or("none"));
        self.sheet
            .field("Client id", group.client.as_deref().unwrap_or_default());
        self.sheet.field("Vhost", &joined(&group.vhosts));

        let connections = group
            .connections
            .map(|open| counted(open as usize, "connection"));
        let logins = group.logins.map(|logins| {
            format!(
                "{}{} {}",
                bound(group.logins_is_lower_bound),
                counted(logins as usize, "login"),
                self.scope.within_hour()
            )
        });
        let origin = [&group.from, &group.protocol]
            .into_iter()
            .chain(&connections)
            .chain(&logins);
        self.sheet
            .field(FROM.name, &joined(origin.filter(|text| !text.is_empty())));

        if let Some(rule) = &group.denied_by {
            self.sheet.field("Denied by", rule);
        }
        self.selector(group);
        if group.is_lower_bound.day {
            self.sheet.field("Incomplete", INCOMPLETE);
        }

        self.way("SENT", &group.sent);
        if group.may_withhold {
            self.sheet.field("Unseen", "With MQTT 5.0 or AMQP 1.0, it is told its limit, so its library may hold back a larger message; see --no-advertise.");
        }
        self.way("RECEIVED", &group.received);
    }

    fn client(&mut self, client: &GroupReport) {
        self.figures(client);
        self.problems(&client.problems);

        let filter = records::filter_for(client);
        let Some(mut known) = records::known(self.scope, &filter) else {
            // A sum of several clients may have the size of another client.
            let mut own = client.refusals.clone();
            let sums = &self.scope.report.oversized;
            own.retain(|&at| sums.get(at).is_some_and(|sum| !sum.several_clients));
            return self.refusals(&own, over_limit(client));
        };
        self.wanted = Some(filter);

        known.records.retain(|it| records::is_from(it, client));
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
            let time = to_the_second(record.timestamp);
            self.sheet
                .text(&format!("{time} {}", joined(facts.iter().flatten())));
        }
        self.sheet.text(&known.coverage);
    }

    /// All fields of a record, with their names in the log.
    fn record(&mut self, record: &Record) {
        let Ok(Value::Object(fields)) = serde_json::to_value(record) else {
            unreachable!("a record is an object");
        };
        for (name, value) in fields {
            match value {
                Value::String(text) => self.sheet.field(&name, &text),
                other => self.sheet.field(&name, &other.to_string()),
            }
        }
    }

    fn selector(&mut self, group: &GroupReport) {
        const LABEL: &str = "Selector";
        match &group.selector {
            Some(RowSelector::Selector(text)) if self.sheet.whole_field(LABEL, text) => {
                let flags = "for --limit SELECTOR=SIZE, --rate SELECTOR=RATE or --deny SELECTOR";
                self.sheet.field("", flags);
                if group.client.is_none() {
                    self.sheet.field("", "It matches all clients of this user.");
                }
            }
            // A copy of several lines would be another rule.
            Some(RowSelector::Selector(_)) => self.sheet.field(
                LABEL,
                "It is too long for this terminal. Widen it, or use top --json.",
            ),
            Some(RowSelector::NoSelector(why)) => {
                self.sheet.field(LABEL, &format!("None. {why} {INSTEAD}"))
            }
            None => {}
        }
    }

    fn way(&mut self, title: &str, way: &GroupDirection) {
        let limit = match way.traffic.limit {
            0 => "no limit".to_owned(),
            limit => format!("limit {}, set by {}", exact_limit(limit), way.traffic.rule),
        };
        if way.largest == 0 && way.traffic.latest.day.messages == 0 {
            return self.sheet.title(&format!("{title}: nothing; {limit}"));
        }
        self.sheet.title(&format!("{title}: {limit}"));

        let largest = [
            Some(bytes(way.largest)),
            way.limit_percent
                .map(|percent| format!("{percent}% of the limit")),
            way.largest_age_seconds
                .map(|seconds| format!("{} ago", age(seconds))),
            way.largest_address
                .as_ref()
                .map(|address| format!("to {address}")),
        ];
        self.sheet
            .field("Largest", &joined(largest.iter().flatten()));
        let now = way
            .now
            .map(|it| rates(it.bytes_per_second, it.messages_per_second));
        self.sheet
            .field("Now", now.as_deref().unwrap_or(UNAVAILABLE));

        for (label, span) in [("Last hour", Span::Hour), ("Last day", Span::Day)] {
            let peak = way
                .peak_messages_per_second
                .map(|peaks| format!(", peak {} msg/s", count(*span.of(&peaks))));
            let text = sums(span.of(&way.traffic.latest)) + &peak.unwrap_or_default();
            if self.scope.is_cut(span) {
                // A longer span would repeat these figures.
                return self
                    .sheet
                    .field("In all", &format!("{text}; {}", self.scope.covered(span)));
            }
            self.sheet.field(label, &text);
        }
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
                    self.sheet.field(&share(way.limit_percent), &text);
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
                result(entry),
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
                Some(client_names(self.scope, it)).filter(|names| !names.is_empty()),
                it.node.clone(),
                Some(counted(it.count as usize, "time")),
            ];
            let text = format!(
                "{} ({}): {}",
                it.kind,
                joined(circumstances.iter().flatten()),
                problem_detail(it)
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
            self.sheet.title(&format!("{title}: {}", sums(total)));
            if lists.unattributed.messages > 0 {
                let [bytes, messages] = [Measure::Bytes, Measure::Messages]
                    .map(|measure| unattributed(slot, direction, measure));
                self.sheet.field("Unattributed", &format!("{bytes} of the bytes and {messages} of the messages, so the rates below may be too low"));
            }

            for (mut label, list) in ["Users", "Clients"]
                .into_iter()
                .zip(self.scope.filter.busy(lists))
            {
                for it in list {
                    let facts = [
                        Some(rates(slot.rate(it.bytes), slot.rate(it.messages))),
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

fn sums(sums: &Count) -> String {
    let noun = match sums.messages {
        0 => return "nothing".to_owned(),
        1 => "message",
        _ => "messages",
    };
    format!(
        "{} in {} {noun}, {} over the limit",
        bytes(sums.bytes),
        count(sums.messages),
        count(sums.refused)
    )
}

fn rates(bytes: f64, messages: f64) -> String {
    format!("{}, {} msg/s", byte_rate(bytes), message_rate(messages))
}

fn joined<'a>(texts: impl IntoIterator<Item = &'a String>) -> String {
    Vec::from_iter(texts.into_iter().map(String::as_str)).join(", ")
}
