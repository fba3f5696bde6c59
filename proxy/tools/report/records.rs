//! Searches the records of refusals, for `sizegate refusals`, `top` and the page.
//!
//! A report has only the newest records, because the views ask for it every two seconds. They ask for a search separately.

use std::cmp::Reverse;
use std::sync::Arc;

use policy::SelectorKind as Kind;
use serde::{Deserialize, Serialize};

use super::search::{selector_terms, shown, terms};
use super::wanted::{Match, Wanted};
use crate::services::telemetry::{Account, Record, RecordList, Timestamp};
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
    /// No later refusal is missing, except for the senders in `shortened`.
    #[cfg_attr(test, ts(as = "String"))]
    pub(crate) complete_since: Timestamp,
    /// The senders that have lost later records, in words, each with the time of the latest of these.
    #[cfg_attr(test, ts(as = "Vec<(String, String)>"))]
    pub(crate) shortened: Vec<(String, Timestamp)>,
}

impl FoundRecords {
    /// Up to `most` records of a list that match a filter.
    pub(crate) fn search(list: &RecordList, filter: &str, most: usize) -> Self {
        let found = matching(&list.records, filter);
        let senders = list.shortened.iter().take(MAX_NAMED + 1).enumerate();
        let shortened = senders.map(|(at, (account, until))| match at {
            MAX_NAMED => ("further senders".to_owned(), *until),
            _ => (sender(account), *until),
        });
        Self {
            filter: filter.to_owned(),
            matches: found.len(),
            records: found.into_iter().take(most).cloned().collect(),
            complete_since: list.complete_since,
            shortened: shortened.collect(),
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
        text + "."
    }
}

/// The records that match a filter. Exact matches come first, and otherwise the order stays.
pub(crate) fn matching<'a>(records: &'a [Arc<Record>], filter: &str) -> Vec<&'a Arc<Record>> {
    let wanted = Wanted::new(filter);
    if wanted.is_empty() {
        return records.iter().collect();
    }

    let judged = records.iter().map(|it| (wanted.compare(terms_of(it)), it));
    let mut found = Vec::from_iter(judged.filter(|(quality, _)| *quality != Match::Missing));
    found.sort_by_key(|(quality, _)| Reverse(*quality));
    found.into_iter().map(|(_, record)| record).collect()
}

/// Whether a filter matches whole names or ids of a record.
pub(crate) fn is_exact(record: &Record, filter: &str) -> bool {
    Wanted::new(filter).compare(terms_of(record)) == Match::Exact
}

fn terms_of(record: &Record) -> Vec<String> {
    let (context, message) = (&record.context, &record.message);
    let texts = [
        &message.message_id,
        &message.correlation_id,
        &context.claimed_name,
    ];
    let peer = context.peer.ip();
    let names = selector_terms(|kind| match kind {
        Kind::Peer => Some(&peer),
        Kind::Address => shown(&message.address),
        Kind::Client => shown(&context.client),
        Kind::User => shown(&context.user),
        Kind::Group => shown(&context.group),
        Kind::Vhost => shown(&context.vhost),
    });
    terms("text", texts.into_iter().flatten())
        .chain(names)
        .collect()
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
/// The bytes of a filter that a running sizegate reads. Each word costs a comparison with all records.
pub(crate) const MAX_FILTER: usize = 1_024;
const MAX_NAMED: usize = 3;
