//! A record, and the list in which records are stored and sent.
//!
//! **Users keep that list in their state folder, so every later version must read it.** A new field needs
//! `#[serde(default)]`. Any other change needs a new [`VERSION`], and a migration from this one.

use std::collections::HashSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

/// One refusal, or equal ones of one second. The keys are the fields of the log line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) timestamp: Timestamp,
    pub(crate) messages: u64,
    #[serde(flatten)]
    pub(crate) context: Arc<RecordContext>,
    #[serde(flatten)]
    pub(crate) message: RecordedMessage,
}

/// The fields that most records share with the one before them.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct RecordContext {
    pub(crate) connection: u64,
    pub(crate) peer: SocketAddr,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) protocol: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) vhost: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) user: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) client: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) claimed_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) library: Option<String>,
    pub(crate) direction: String,
    /// `rate` for a message beyond a rate. Such a record has no `limit` and no `size`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) limit: Option<u64>,
    pub(crate) rule: String,
    pub(crate) action: String,
    pub(crate) verdict: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) hint: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecordedMessage {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) address: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) message_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) correlation_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) size: Option<u64>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) size_is_lower_bound: bool,
}

/// A time of the system's clock, as the log writes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct Timestamp(pub(crate) SystemTime);

/// All records, as they are stored, and sent to `sizegate refusals`: this object, and then a line for each record.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RecordList {
    pub(super) format: String,
    pub(super) version: u64,
    /// No later refusal is missing, except for the senders in `shortened`.
    pub(crate) complete_since: Timestamp,
    /// The senders that have lost later records, each with the time of the latest of these.
    pub(crate) shortened: Vec<(Account, Timestamp)>,
    /// The newest first.
    #[serde(skip)]
    pub(crate) records: Vec<Arc<Record>>,
}

/// A user that the broker has accepted, or else an IP address.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Account {
    User { name: String, vhost: Option<String> },
    Peer(IpAddr),
}

impl RecordContext {
    pub(crate) fn account(&self) -> Account {
        match self.user.clone().filter(|name| !name.is_empty()) {
            Some(name) => Account::User {
                name,
                vhost: self.vhost.clone(),
            },
            None => Account::Peer(self.peer.ip()),
        }
    }
}

impl Record {
    /// The length of its texts.
    pub(super) fn text_len(&self) -> usize {
        let (context, message) = (&self.context, &self.message);
        let names = [
            &context.vhost,
            &context.user,
            &context.group,
            &context.client,
            &context.claimed_name,
        ];
        let remarks = [&context.library, &context.hint];
        let own = [
            &message.address,
            &message.message_id,
            &message.correlation_id,
        ];
        let texts = names.into_iter().chain(remarks).chain(own).flatten();
        context.rule.len() + texts.map(String::len).sum::<usize>()
    }
}

impl RecordList {
    pub(crate) fn json(&self) -> String {
        let mut text = serde_json::to_string(self).expect("all keys are strings");
        // A text that doubles while it grows would take three times its length.
        text.reserve(self.records.iter().map(|it| it.text_len() + KEYS_LEN).sum());
        for record in &self.records {
            text.push('\n');
            text.push_str(&serde_json::to_string(record).expect("all keys are strings"));
        }
        text + "\n"
    }

    /// Reads a list. An error is the end of a sentence about its file.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Header {
            format: String,
            version: u64,
        }

        let damaged = |error| format!("is no list of refusals: {error}");
        let mut json = serde_json::Deserializer::from_slice(bytes);
        let header = Header::deserialize(&mut serde_json::Deserializer::from_slice(bytes));
        let mut list = match header.map_err(damaged)? {
            Header { format, .. } if format != FORMAT => Err("is no list of refusals".to_owned()),
            Header {
                version: VERSION, ..
            } => Self::deserialize(&mut json).map_err(damaged),
            Header { version, .. } => Err(format!("has the format {version} of a later sizegate")),
        }?;

        let mut contexts = HashSet::new();
        for record in json.into_iter::<Record>() {
            let mut record = record.map_err(damaged)?;
            match contexts.get(&record.context) {
                Some(known) => record.context = Arc::clone(known),
                None => _ = contexts.insert(Arc::clone(&record.context)),
            }
            list.records.push(Arc::new(record));
        }
        Ok(list)
    }
}

impl Timestamp {
    pub(crate) fn second(self) -> u64 {
        self.0
            .duration_since(UNIX_EPOCH)
            .map_or(0, |it| it.as_secs())
    }
}

impl From<Timestamp> for String {
    fn from(time: Timestamp) -> Self {
        humantime::format_rfc3339_micros(time.0.max(UNIX_EPOCH)).to_string()
    }
}

impl TryFrom<String> for Timestamp {
    type Error = humantime::TimestampError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        humantime::parse_rfc3339(&text).map(Self)
    }
}

pub(super) const FORMAT: &str = "sizegate-refusals";
pub(super) const VERSION: u64 = 1;
/// About the length of a record in JSON, without its texts.
const KEYS_LEN: usize = 360;
