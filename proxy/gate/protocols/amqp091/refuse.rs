//! The texts of refusals, and the closes that sizegate sends.

use parsers::amqp091::{Close, Malformed, Version, encode};

use crate::contract::Side;
use crate::guard::cut;
use crate::policy::Limit;

/// The reason for a refusal in RabbitMQ's wording, with the rule that set the limit.
pub(super) fn text(size: u64, limit: &Limit) -> String {
    // Even with the longest numbers, the text fits a short string.
    let (most, rule) = (limit.size, cut(&limit.rule, 128));
    format!("message size {size} is larger than configured max size {most}, set by {rule}")
}

/// The same text for a close.
pub(super) fn precondition_failed(text: &str) -> String {
    format!("PRECONDITION_FAILED - {text}")
}

/// Why a connection is closed.
#[derive(Clone, Debug)]
pub(super) enum CloseReason {
    /// A message was over its limit. Code 530 tells clients not to try again.
    Refused(String),
    /// A side sent something that is not allowed. It is sent this code, and the other side 320.
    Fault {
        /// The side at fault.
        side: Side,
        /// The reply code.
        code: u16,
        /// The reason as text.
        text: String,
    },
}

impl CloseReason {
    /// The fault of a side.
    pub(super) fn malformed(side: Side, fault: &Malformed) -> Self {
        Self::Fault {
            side,
            code: fault.what.reply_code(),
            text: format!("{fault}, sent by the {}", side.as_str()),
        }
    }

    /// Appends connection.close for one side.
    pub(super) fn write(&self, to: Side, version: Version, out: &mut Vec<u8>) {
        let (reply_code, text) = match self {
            Self::Refused(text) => (NOT_ALLOWED, text),
            Self::Fault { side, code, text } if *side == to => (*code, text),
            Self::Fault { text, .. } => (CONNECTION_FORCED, text),
        };
        let close = Close {
            reply_code,
            reply_text: text.as_bytes(),
            failed: (0, 0),
        };
        encode::connection_close(out, version, &close);
    }
}

/// reply-success (AMQP 0-9-1 §1.2): a normal close.
pub(super) const REPLY_SUCCESS: u16 = 200;
/// content-too-large: a returned message.
pub(super) const CONTENT_TOO_LARGE: u16 = 311;
/// connection-forced: closed by an operator. The client may connect again.
pub(super) const CONNECTION_FORCED: u16 = 320;
/// access-refused: a refused login.
pub(super) const ACCESS_REFUSED: u16 = 403;
/// precondition-failed: a channel closed because of a message, as RabbitMQ does it.
pub(super) const PRECONDITION_FAILED: u16 = 406;
/// frame-error: a frame that the peer does not accept.
pub(super) const FRAME_ERROR: u16 = 501;
/// resource-error: too many channels or messages in progress.
pub(super) const RESOURCE_ERROR: u16 = 506;
/// not-allowed: a connection closed because of a message.
const NOT_ALLOWED: u16 = 530;
