//! The record of a message that was over its limit, or that has not arrived. Its keys are the fields of its log line.
//!
//! **Users keep records in their state folder, so every later version must read them.** A new field needs
//! `#[serde(default)]`. Any other change needs a new version of the [file](super::file), and a migration.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use gate::{Refusal, RefusalReason, Retry};
use policy::{Action, Direction, RuleLabel, VerdictKind};
use serde::{Deserialize, Serialize};

use super::sender::Sender;
use crate::services::names::{into_bounded, without_signatures};

/// One message, or equal ones of one second.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Record {
    /// Its place in the table, which orders records although the clock may be set back. 0 until it is added.
    #[serde(skip)]
    pub(crate) number: u64,
    pub(crate) timestamp: Timestamp,
    pub(crate) messages: u64,
    #[serde(flatten)]
    pub(crate) sender: Arc<Sender>,
    #[serde(flatten)]
    pub(crate) event: Arc<Event>,
    #[serde(flatten)]
    pub(crate) message: RecordedMessage,
}

/// What has happened to a message. Most records share that with the one before them.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Event {
    pub(crate) direction: Direction,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) reason: Cause,
    /// Whether the message is larger than the burst of its rate.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) over_burst: bool,
    /// Only a message over its size limit has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) limit: Option<u64>,
    /// Only a refused message has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) rule: Option<RuleLabel>,
    pub(crate) action: Action,
    /// [`VerdictKind::Allowed`] for a message that was lost although it was within its limits.
    pub(crate) verdict: VerdictKind,
    /// Whether the refusal has cost the message's transaction.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) rolls_back: bool,
    /// Only a pre-settled message of AMQP 1.0 has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) outcome: Option<Cow<'static, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) hint: Option<String>,
}

/// Why a message has a record.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, strum::IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Cause {
    /// It was over its size limit. Neither a line nor a record names this cause.
    #[default]
    Size,
    /// It was beyond a refusing rate.
    Rate,
    /// Another message of its transaction was refused.
    Rollback,
    /// Its channel or link was closed.
    Detached,
    /// It was pre-settled, and the broker has not accepted it.
    NotAccepted,
    /// It was waiting for a rate when its connection ended.
    Backlog,
    /// Its connection was ending.
    Disconnected,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct RecordedMessage {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) address: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) message_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) correlation_id: Option<String>,
    /// Only a message over its size limit has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) size: Option<u64>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) size_is_lower_bound: bool,
    /// The bytes that were lost with a connection. sizegate may have counted only some of their messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) lost_bytes: Option<u64>,
}

/// A time of the system's clock, as the log writes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct Timestamp(pub(crate) SystemTime);

impl Record {
    /// A record of the present.
    pub(crate) fn new(
        sender: &Arc<Sender>,
        event: Event,
        message: RecordedMessage,
        messages: u64,
    ) -> Self {
        let bounded = |text: Option<String>| text.map(into_bounded);
        Self {
            number: 0,
            timestamp: Timestamp::now(),
            messages,
            sender: Arc::clone(sender),
            event: Arc::new(event),
            message: RecordedMessage {
                address: bounded(message.address),
                message_id: bounded(message.message_id),
                correlation_id: bounded(message.correlation_id),
                ..message
            },
        }
    }

    /// The record without the names that only a search needs.
    pub(crate) fn as_logged(&self) -> Cow<'_, Self> {
        let mut record = Cow::Borrowed(self);
        if self.sender.judged.is_some() {
            Arc::make_mut(&mut record.to_mut().sender).judged = None;
        }
        record
    }

    /// About the length of its texts in JSON, which has six bytes for a control character.
    pub(super) fn text_len(&self) -> usize {
        let message = &self.message;
        let own = [
            &message.address,
            &message.message_id,
            &message.correlation_id,
            &self.event.hint,
        ];
        let own = own.into_iter().flatten().map(String::as_str);
        let texts = own
            .chain(self.event.rule.as_deref())
            .chain(self.sender.texts());
        let escaped_len = |byte| match byte {
            ..b' ' => 6,
            b'"' | b'\\' => 2,
            _ => 1,
        };
        texts
            .map(|text| text.bytes().map(escaped_len).sum::<usize>())
            .sum()
    }
}

impl Event {
    /// The event and the message of a refusal.
    pub(crate) fn of_refusal(refusal: Refusal) -> (Self, RecordedMessage) {
        let is_oversized = refusal.reason == RefusalReason::Size;
        let event = Self {
            over_burst: refusal.reason == RefusalReason::Rate(Retry::Never),
            limit: is_oversized.then_some(refusal.limit),
            rule: Some(shown_rule(refusal.rule)),
            action: refusal.action,
            verdict: refusal.verdict,
            ..Self::of_loss(
                refusal.direction,
                if is_oversized {
                    Cause::Size
                } else {
                    Cause::Rate
                },
            )
        };
        let message = RecordedMessage {
            address: refusal.address,
            message_id: refusal.ids.message_id,
            correlation_id: refusal.ids.correlation_id,
            size: is_oversized.then_some(refusal.size),
            ..RecordedMessage::default()
        };
        (event, message)
    }

    /// The event of a message that was lost, but not refused.
    pub(crate) fn of_loss(direction: Direction, reason: Cause) -> Self {
        Self {
            direction,
            reason,
            over_burst: false,
            limit: None,
            rule: None,
            action: Action::Drop,
            verdict: VerdictKind::Allowed,
            rolls_back: false,
            outcome: None,
            hint: None,
        }
    }
}

impl Cause {
    /// The value of the field `reason`.
    pub(crate) fn field(self) -> Option<&'static str> {
        (self != Self::Size).then(|| self.into())
    }
}

impl RecordedMessage {
    /// Its message id and its correlation id, as far as it has them.
    pub(crate) fn ids(&self) -> impl Iterator<Item = &String> {
        self.message_id.iter().chain(&self.correlation_id)
    }
}

/// A rule may name a user by a token.
fn shown_rule(rule: RuleLabel) -> RuleLabel {
    match gate::find_signature(&rule) {
        Some(_) => RuleLabel::of_stored(&without_signatures(&rule)),
        None => rule,
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Timestamp {
    pub(crate) fn now() -> Self {
        Self(SystemTime::now())
    }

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
