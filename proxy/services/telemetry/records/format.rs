//! A record, and the list in which records are stored and sent.
//!
//! **Users keep that list in their state folder, so every later version must read it.** A new field needs
//! `#[serde(default)]`. Any other change needs a new [`VERSION`], and a migration from this one.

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
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    pub(crate) limit: u64,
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
    pub(crate) size: u64,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) size_is_lower_bound: bool,
}

/// A time of the system's clock, as the log writes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct Timestamp(pub(crate) SystemTime);

/// All records, as they are stored, and sent to `sizegate refusals`.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RecordList {
    pub(super) format: String,
    pub(super) version: u64,
    /// No later refusal is missing, except for the senders in `shortened`.
    pub(crate) complete_since: Timestamp,
    /// The senders that have lost later records, each with the time of the latest of these.
    pub(crate) shortened: Vec<(Account, Timestamp)>,
    /// The newest first.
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
    pub(super) fn account(&self) -> Account {
        match self.user.clone().filter(|name| !name.is_empty()) {
            Some(name) => Account::User {
                name,
                vhost: self.vhost.clone(),
            },
            None => Account::Peer(self.peer.ip()),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let names = [
            &self.vhost,
            &self.user,
            &self.group,
            &self.client,
            &self.claimed_name,
        ];
        let texts = names.into_iter().chain([&self.library, &self.hint]);
        size_of::<Self>() + self.rule.len() + texts.flatten().map(String::len).sum::<usize>()
    }
}

impl RecordedMessage {
    /// The memory of its record, without the context.
    pub(super) fn bytes(&self) -> usize {
        let texts = [&self.address, &self.message_id, &self.correlation_id];
        size_of::<Record>() + texts.into_iter().flatten().map(String::len).sum::<usize>()
    }
}

impl RecordList {
    pub(crate) fn json(&self) -> String {
        serde_json::to_string(self).expect("all keys are strings")
    }

    /// Reads a list. An error is the end of a sentence about its file.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Header {
            format: String,
            version: u64,
        }

        let damaged = |error| format!("is no list of refusals: {error}");
        match serde_json::from_slice(bytes).map_err(damaged)? {
            Header { format, .. } if format != FORMAT => Err("is no list of refusals".to_owned()),
            Header {
                version: VERSION, ..
            } => serde_json::from_slice(bytes).map_err(damaged),
            Header { version, .. } => Err(format!("has the format {version} of a later sizegate")),
        }
    }
}

impl Timestamp {
    pub(super) fn second(self) -> u64 {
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
