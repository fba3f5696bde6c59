//! Searches the records, for `sizegate refusals`, `top`, the page and the pages of teams.
//!
//! A report has only the newest records, because the views ask for it every two seconds. They ask for a search separately.

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::sync::Arc;

use policy::{Identity, NotedNames, SelectorKind as Kind, VerdictKind, fold_case};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::wanted::{Match, Wanted, Word};
use crate::services::names::as_sent;
use crate::services::telemetry::records::{Account, Gap, Record, RecordList, Timestamp};
use crate::tools::shared::rich::{Run, Text};

/// The answer to a search.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct FoundRecords {
    /// What was searched for; empty for the newest records.
    pub(crate) filter: String,
    /// The number of all matching records, of which `records` may have only the first.
    pub(crate) matches: usize,
    /// Exact matches first, and otherwise the newest first.
    #[cfg_attr(test, ts(type = "Array<object>"))]
    pub(crate) records: Vec<Arc<Record>>,
    /// No later record is missing, except for the senders in `shortened`.
    #[cfg_attr(test, ts(as = "String"))]
    pub(crate) complete_since: Timestamp,
    /// The senders that have lost later records, in words, each with the time of the latest of these.
    #[cfg_attr(test, ts(as = "Vec<(String, String)>"))]
    pub(crate) shortened: Vec<(String, Timestamp)>,
    /// The earlier times of which records may be missing.
    pub(crate) gaps: Vec<Gap>,
}

impl FoundRecords {
    /// Up to `most` records of a list that match a filter.
    pub(crate) fn search(list: &RecordList, filter: &str, most: usize) -> Self {
        let found = matching(&list.records, filter);
        let complete_since = list.coverage.complete_since();
        let senders = list
            .coverage
            .shortened
            .iter()
            .filter(|(_, until)| *until > complete_since);
        let shortened = senders
            .take(MAX_NAMED + 1)
            .enumerate()
            .map(|(at, (account, until))| match at {
                MAX_NAMED => ("further senders".to_owned(), *until),
                _ => (sender(account), *until),
            });
        Self {
            filter: filter.to_owned(),
            matches: found.len(),
            records: first(&found, most).cloned().collect(),
            complete_since,
            shortened: shortened.collect(),
            gaps: list.coverage.gaps.clone(),
        }
    }

    /// Whether these are all records, so that any search can do without sizegate.
    pub(crate) fn has_all(&self) -> bool {
        self.filter.is_empty() && self.matches == self.records.len()
    }

    /// Says since when no record is missing.
    pub(crate) fn coverage(&self) -> Text {
        let mut text = Text::of("The records are complete since ") + moment(self.complete_since);
        for (sender, until) in &self.shortened {
            text = text + format!(". Those of {sender} are complete only after ") + moment(*until);
        }
        for gap in latest_gaps(&self.gaps) {
            text = text
                + ". Some may be missing in the gap from "
                + moment(gap.from)
                + " to "
                + moment(gap.until);
            text = text + format!(", because {}", gap.cause.explanation());
        }
        text + "."
    }
}

/// The first `most` records. Lost messages leave up to half of the places to refusals, because one refusal can
/// cause thousands of them.
pub(crate) fn first<'a>(
    records: &[&'a Arc<Record>],
    most: usize,
) -> impl Iterator<Item = &'a Arc<Record>> {
    let is_loss = |record: &Record| record.event.verdict == VerdictKind::Allowed;
    let refusals = records.iter().filter(|it| !is_loss(it)).count();
    let mut losses = 0..most - refusals.min(most / 2);
    let chosen = records
        .iter()
        .filter(move |it| !is_loss(it) || losses.next().is_some());
    chosen.take(most).copied()
}

/// The gaps that a view names, the latest first.
pub(crate) fn latest_gaps(gaps: &[Gap]) -> impl Iterator<Item = &Gap> {
    gaps.iter().rev().take(MAX_NAMED)
}

/// The records that match a filter. Exact matches come first, and otherwise the order stays.
pub(crate) fn matching<'a>(records: &'a [Arc<Record>], filter: &str) -> Vec<&'a Arc<Record>> {
    let wanted = Wanted::new(filter);
    let judged = records.iter().map(|it| (compare(&wanted, it), it));
    let mut found = Vec::from_iter(judged.filter(|(quality, _)| *quality != Match::Missing));
    found.sort_by_key(|(quality, _)| Reverse(*quality));
    found.into_iter().map(|(_, record)| record).collect()
}

/// What a view says before the records of a search, if even the first one is no exact match. It quotes the filter.
pub(crate) fn caveat(first: &Record, filter: &str, quoted: &str) -> Option<String> {
    match compare(&Wanted::new(filter), first) {
        Match::Exact => None,
        Match::Shortened => Some("This is a shortened match, because a record keeps only the first 256 bytes of a name or an id.".to_owned()),
        Match::Partial | Match::Missing => Some(format!("No record has exactly {quoted}.")),
    }
}

/// How well a search matches a record. All of its selectors have to match one reading of the names, as in a rule.
pub(crate) fn compare(wanted: &Wanted, record: &Record) -> Match {
    if wanted.is_empty() {
        return Match::Exact;
    }

    let (sender, message) = (&record.sender, &record.message);
    let (judged, peer) = (sender.judged(), sender.peer.ip().to_canonical().to_string());
    let names = [
        (Kind::Peer, Some(&peer)),
        (Kind::Address, message.address.as_ref()),
        (Kind::Client, judged.client.as_ref()),
        (Kind::User, judged.own.user.as_ref()),
        (Kind::Group, sender.group.as_ref()),
        (Kind::Vhost, judged.own.vhost.as_ref()),
    ];
    let names = Vec::from_iter(
        names
            .into_iter()
            .filter_map(|(kind, name)| Some((kind, fold_case(name?)))),
    );
    let ids = Vec::from_iter(message.ids().map(|id| fold_case(id)));
    let fields = LazyCell::new(|| Vec::from_iter(fields(record)));

    let as_text = |word: &Word| {
        let of_names = names
            .iter()
            .map(|(kind, name)| match word.compare_text(name) {
                _ if word.spells(*kind, name) => Match::Exact,
                // A rule for `user:7` does not match the address `cache/user:7`.
                Match::Partial if word.kind.is_some() => Match::Missing,
                quality => quality,
            });
        let of_ids = ids.iter().map(|id| word.compare_text(id));
        let is_field =
            word.field().is_some() && fields.iter().any(|(key, value)| word.is_field(key, value));
        let best = of_names
            .chain(of_ids)
            .chain(is_field.then_some(Match::Exact));
        best.fold(compare_rule(word, record), Match::max)
    };

    let address = message.address.as_deref().map(as_sent);
    let client = judged.client.as_deref().map(as_sent);
    let of_readings = judged.readings().map(|reading| {
        let [vhost, user] = [&reading.vhost, &reading.user].map(|it| it.as_deref().map(as_sent));
        let noted = NotedNames {
            who: Identity {
                peer: Some(sender.peer.ip()),
                vhost: vhost.as_deref(),
                user: user.as_deref(),
                client: client.as_deref(),
            },
            groups: &reading.groups,
            address: address.as_deref(),
            syntax: sender.syntax(),
            may_imply_vhost: reading.may_imply_vhost,
        };
        wanted.judge(
            &|word| match word.selections.iter().any(|it| it.matches(&noted)) {
                true => Match::Exact,
                false => as_text(word),
            },
        )
    });
    of_readings.max().unwrap_or(Match::Missing)
}

/// How well a word matches the rule that has refused a message.
fn compare_rule(word: &Word, record: &Record) -> Match {
    let Some(rule) = &record.event.rule else {
        return Match::Missing;
    };
    // That rule may have matched what a record lacks, such as the queue of a delivery or a key in `CC`.
    let mut selectors = word.selections.iter().map(policy::Selection::selector);
    if selectors.any(|it| rule.selectors().contains(it)) {
        return Match::Exact;
    }

    // Any other word, such as `limit`, would be a part of most rules.
    let is_rule = word.text.starts_with("--") || word.text.contains('=');
    let texts = [Some(&**rule), rule.argument()]
        .into_iter()
        .flatten()
        .filter(|_| is_rule);
    texts
        .map(|text| word.compare_text(&fold_case(text)))
        .max()
        .unwrap_or(Match::Missing)
}

/// All fields of a record, with their names in the log.
pub(crate) fn fields(record: &Record) -> impl Iterator<Item = (String, String)> + use<> {
    let Ok(Value::Object(fields)) = serde_json::to_value(record.as_logged()) else {
        unreachable!("a record is an object");
    };
    fields.into_iter().map(|(name, value)| match value {
        Value::String(text) => (name, text),
        other => (name, other.to_string()),
    })
}

fn sender(account: &Account) -> String {
    match account {
        Account::User {
            name,
            vhost: Some(vhost),
        } => format!("the user {name} in {vhost}"),
        Account::User { name, vhost: None } => format!("the user {name}"),
        Account::Peer(ip) => ip.to_string(),
    }
}

pub(crate) fn moment(time: Timestamp) -> Text {
    let moment = time.second();
    Run::Moment { moment }.into()
}

/// A time as in the log, without its fraction.
pub(crate) fn to_the_second(time: Timestamp) -> String {
    moment(time).to_string()
}

/// The records in each report.
pub(crate) const MAX_NEWEST: usize = 20;
/// The records in the answer to a view's search.
pub(crate) const MAX_FOUND: usize = 200;
const MAX_NAMED: usize = 3;
