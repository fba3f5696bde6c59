//! Copies one team's part of the records and of the observed sizes.
//!
//! Each fact comes from a single message of the team. The sums of rules and tables mix teams, so none is used. The names
//! of groups and the texts of rules are the operator's, and may name other teams, so some of them are left out.

use std::cell::LazyCell;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use policy::{AddressSyntax, Direction, RuleLabel, Selector};
use serde::Serialize;

use super::members::{LoggedNames, Team};
use crate::services::Services;
use crate::services::telemetry::{Record, RecordList, Timestamp};
use crate::services::traffic::Note;
use crate::services::traffic::sizes::replay::{self, Judge};
use crate::tools::report::records::matching;

/// The records of a team that match a search. This is also `refusals.json`.
#[derive(Debug, Serialize)]
pub(super) struct TeamRefusals<'a> {
    pub(super) team: String,
    pub(super) filter: &'a str,
    /// No later refusal of the team is missing.
    pub(super) complete_since: Timestamp,
    /// Exact matches first, and otherwise the newest first.
    pub(super) records: Vec<Arc<Record>>,
}

/// A limit in force, with the team's largest messages that it applies to.
#[derive(Debug)]
pub(super) struct LimitMet {
    pub(super) direction: Direction,
    /// In bytes; 0 is no limit.
    pub(super) limit: u64,
    pub(super) rule: String,
    pub(super) largest_within: Option<SeenMessage>,
    pub(super) largest_over: Option<SeenMessage>,
}

/// Ordered by its size.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SeenMessage {
    pub(super) size: u64,
    pub(super) address: String,
}

impl<'a> TeamRefusals<'a> {
    pub(super) fn find(team: &Team, list: RecordList, filter: &'a str) -> Self {
        let mut own = list.records;
        own.retain(|record| team.has(names_of(record)));

        let accounts = HashSet::<_>::from_iter(own.iter().map(|it| it.context.account()));
        let losses = list.shortened.iter();
        let losses = losses.filter(|(account, _)| accounts.contains(account));
        let complete_since = losses.fold(list.complete_since, |since, (_, at)| since.max(*at));

        // The search sees only what is shown. Otherwise its results would reveal the rest.
        let shown = Vec::from_iter(own.into_iter().map(|record| shown_record(team, record)));

        Self {
            team: team.to_string(),
            filter,
            complete_since,
            records: matching(&shown, filter).into_iter().cloned().collect(),
        }
    }
}

/// The limits for sending, and then those for receiving; the lowest first.
pub(super) fn limits_met(team: &Team, services: &Services) -> Vec<LimitMet> {
    let traffic = &services.traffic;
    let classes = [traffic.size_classes(), traffic.deliveries()].concat();
    let (clients, users) = (traffic.clients_with_largest(), traffic.users());
    let judge = Judge::new(&services.settings.current().policy);

    let mut rows = BTreeMap::new();
    for note in replay::notes(&classes, &clients, &users) {
        // A note has no group, and only the page of a group needs to look it up.
        let limits = LazyCell::new(|| note.limits(judge.policy()));
        let group = team.group().and_then(|_| limits.group());
        let names = names_in_note(note, group);
        if !team.has(names) {
            continue;
        }

        let (direction, limit) = (note.direction, judge.limit(note));
        if direction == Direction::ToClient && limit.size.0 == 0 {
            continue;
        }

        let rule = shown_rule(team, names, &limit.rule);
        let key = (direction as usize, limit.ceiling(), rule.clone());
        let row = rows.entry(key).or_insert(LimitMet {
            direction,
            limit: limit.size.0,
            rule,
            largest_within: None,
            largest_over: None,
        });
        let (size, address) = (note.counted_size(), note.address.clone());
        let largest = match limit.allows(size) {
            true => &mut row.largest_within,
            false => &mut row.largest_over,
        };
        *largest = largest.take().max(Some(SeenMessage { size, address }));
    }
    rows.into_values().collect()
}

fn names_of(record: &Record) -> LoggedNames<'_> {
    let context = &record.context;
    LoggedNames {
        syntax: match context.protocol.as_deref() {
            Some("mqtt") => AddressSyntax::Topic,
            Some("amqp091") => AddressSyntax::Name,
            _ => AddressSyntax::Node,
        },
        vhost: context.vhost.as_deref(),
        group: context.group.as_deref(),
        user: context.user.as_deref(),
        client: context.client.as_deref(),
    }
}

fn names_in_note<'a>(note: &'a Note, group: Option<&'a str>) -> LoggedNames<'a> {
    LoggedNames {
        syntax: note.syntax,
        vhost: note.client.vhost.as_deref(),
        group,
        user: note.client.user.as_deref(),
        client: note.client.client.as_deref(),
    }
}

/// A record without the texts that may name another team.
fn shown_record(team: &Team, mut record: Arc<Record>) -> Arc<Record> {
    let label = RuleLabel::of_stored(&record.context.rule);
    let rule = shown_rule(team, names_of(&record), &label);
    let group = record.context.group.as_deref().and(team.group());

    if rule != record.context.rule || group != record.context.group.as_deref() {
        let context = Arc::make_mut(&mut Arc::make_mut(&mut record).context);
        context.rule = rule;
        context.group = group.map(str::to_owned);
    }
    record
}

/// The text of a rule that has applied to a client, if it names only that client and the addresses of its message.
fn shown_rule(team: &Team, names: LoggedNames<'_>, rule: &RuleLabel) -> String {
    let is_own = |selector: &Selector| {
        let text = selector.to_string();
        let name = text.split_once(':').map(|(_, name)| name);
        match selector {
            Selector::Address(_) => true,
            Selector::Client(_) => name == names.client,
            Selector::User(_) => name == names.user || name == names.split_user().map(|it| it.1),
            Selector::Group(_) => name == team.group(),
            Selector::Vhost(_) => name == names.broker_vhost(),
            Selector::Peer(_) => false,
        }
    };

    // A record's rule may have lost a token, and then no longer be readable.
    let is_unread = rule.typed().is_some() && rule.selectors().is_empty();
    if !is_unread && rule.selectors().iter().all(is_own) {
        return rule.to_string();
    }

    // No other field of a record has the rate.
    match rule.value().filter(|_| rule.flag() == "--rate") {
        Some(rate) => format!("{SHARED_RULE} of {rate}"),
        None => SHARED_RULE.to_owned(),
    }
}

/// Stands for the text of a rule that may name another team.
pub(super) const SHARED_RULE: &str = "a shared rule";
