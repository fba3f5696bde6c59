//! Finds the records of one team, and streams them as JSON.
//!
//! A reader may stall, so an answer holds only the numbers of its records, and fetches each one when its turn has come.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::sync::Arc;

use serde_json::json;

use super::members::{Member, Team};
use crate::services::Services;
use crate::services::telemetry::records::{Account, Coverage, Gap, Record, Timestamp};
use crate::tools::report::records::{compare, first};
use crate::tools::report::wanted::{Match, Wanted};
use crate::tools::shared::text::json_text;

/// The records of a team that match a search.
#[derive(Debug)]
pub(super) struct TeamRecords {
    pub(super) team: Team,
    pub(super) filter: String,
    /// Exact matches first, and otherwise the newest first.
    pub(super) numbers: Vec<u64>,
    /// The [`first`] [`MAX_SHOWN`] of these records.
    pub(super) first: Vec<Record>,
    /// Whether the team has any record, also beside the search.
    pub(super) has_any: bool,
    /// No later record of the team is missing.
    pub(super) complete_since: Timestamp,
    pub(super) gaps: Vec<Gap>,
}

impl TeamRecords {
    pub(super) fn find(team: Team, filter: &str, services: &Services) -> Self {
        let list = services.refusals.records().list();
        let wanted = Wanted::new(filter);
        let mut accounts = HashSet::new();
        let mut found = Vec::new();
        for record in list.records.iter().filter(|it| team.has_record(it)) {
            accounts.insert(record.sender.account());
            // The search sees only what is shown. Otherwise its results would reveal the rest.
            let quality = match wanted.is_empty() {
                true => Match::Exact,
                false => compare(&wanted, &shown(&team, record)),
            };
            found.extend((quality != Match::Missing).then_some((quality, record)));
        }
        found.sort_by_key(|(quality, _)| Reverse(*quality));

        let found = Vec::from_iter(found.into_iter().map(|(_, record)| record));
        let first = first(&found, MAX_SHOWN).map(|it| shown(&team, it));
        Self {
            filter: filter.to_owned(),
            numbers: Vec::from_iter(found.iter().map(|record| record.number)),
            first: first.collect(),
            has_any: !accounts.is_empty(),
            complete_since: complete_since(&list.coverage, &accounts),
            gaps: list.coverage.gaps,
            team,
        }
    }

    /// The text of `refusals.json`, in pieces.
    pub(super) fn into_json(self, services: Arc<Services>) -> impl Iterator<Item = String> + use<> {
        let Self {
            team,
            filter,
            numbers,
            gaps,
            mut complete_since,
            ..
        } = self;
        let mut start = Some(format!(
            r#"{{"team":{},"filter":{},"records":["#,
            json!(team.to_string()),
            json!(filter)
        ));
        let mut gaps = Some(gaps);
        let mut numbers = numbers.into_iter();
        let mut separator = "";

        std::iter::from_fn(move || {
            let records = services.refusals.records();
            let mut piece = start.take().unwrap_or_default();
            while piece.len() < PIECE_LEN
                && let Some(number) = numbers.next()
            {
                let Some(record) = records.get(number) else {
                    // A flood has displaced it meanwhile, and its time is no longer known.
                    complete_since = Timestamp::now();
                    continue;
                };
                piece.push_str(std::mem::replace(&mut separator, ","));
                piece.push_str(&json_text(&shown(&team, &record).as_logged()));
            }
            if numbers.len() == 0 {
                let gaps = json!(gaps.take()?);
                piece += &format!(
                    r#"],"complete_since":{},"gaps":{gaps}}}"#,
                    json!(complete_since)
                );
            }
            Some(piece)
        })
    }
}

/// The time after which none of these accounts has lost a record.
fn complete_since(coverage: &Coverage, accounts: &HashSet<Account>) -> Timestamp {
    let losses = coverage
        .shortened
        .iter()
        .filter(|(account, _)| accounts.contains(account));
    losses.fold(coverage.complete_since(), |since, (_, until)| {
        since.max(*until)
    })
}

/// A record without the texts that may name another team.
fn shown(team: &Team, record: &Record) -> Record {
    let mut shown = record.clone();
    let (sender, judged) = (&record.sender, record.sender.judged());
    let member = Member::of_record(sender, &judged);
    let rule = record
        .event
        .rule
        .as_ref()
        .map(|it| team.shown_rule(&member, it));
    if rule != record.event.rule {
        Arc::make_mut(&mut shown.event).rule = rule;
    }

    if team.group().is_some()
        || judged.readings().any(|it| !it.groups.is_empty())
        || sender.group.is_some()
    {
        let mut judged = judged.into_owned();
        for reading in judged.others.iter_mut().chain([&mut judged.own]) {
            reading
                .groups
                .retain(|group| Some(&**group) == team.group());
        }
        let sender = Arc::make_mut(&mut shown.sender);
        (sender.group, sender.judged) = (team.group().map(str::to_owned), Some(judged));
    }
    shown
}

/// A longer list answers no question, and the search finds the others.
pub(super) const MAX_SHOWN: usize = 50;
/// A stalled reader holds about three pieces.
const PIECE_LEN: usize = 16 << 10;
