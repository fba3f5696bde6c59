//! The texts of refusals, and the closes that sizegate sends.

use parsers::amqp091::{Ack, Close, Version, encode};

use crate::contract::Side;
use crate::guard::Excess;
use crate::text::cut;

/// The reason for a refusal, with its rule. For a size, it has RabbitMQ's wording.
pub(super) fn text(excess: &Excess) -> String {
    if excess.is_by_rate() {
        return excess.text();
    }
    // Even with the longest numbers, the text fits a short string.
    let (size, most, rule) = (excess.size, excess.limit.size, cut(&excess.limit.rule, 128));
    format!("message size {size} is larger than configured max size {most}, set by {rule}")
}

/// The fields of a close. `failed` is the class and the method that caused it.
pub(super) fn close(reply_code: u16, text: &str, failed: (u16, u16)) -> Close<'_> {
    Close {
        reply_code,
        reply_text: text.as_bytes(),
        failed,
    }
}

/// The fields of an ack or a nack for one message.
pub(super) fn single(delivery_tag: u64) -> Ack {
    Ack {
        delivery_tag,
        multiple: false,
    }
}

/// Why a connection is closed.
#[derive(Clone, Debug)]
pub(super) struct CloseReason {
    /// The side at fault. The other side is sent code 320. Without one, both are sent `code`.
    side: Option<Side>,
    code: u16,
    text: String,
}

impl CloseReason {
    /// A reason for both sides.
    pub(super) fn new(code: u16, text: String) -> Self {
        let side = None;
        Self { side, code, text }
    }

    /// A side sent something that is not allowed.
    pub(super) fn fault(side: Side, code: u16, text: String) -> Self {
        let side = Some(side);
        Self { side, code, text }
    }

    /// Appends connection.close for one side.
    pub(super) fn write(&self, to: Side, version: Version, out: &mut Vec<u8>) {
        let is_other = self.side == Some(to.other());
        let code = if is_other {
            CONNECTION_FORCED
        } else {
            self.code
        };
        encode::connection_close(out, version, &close(code, &self.text, (0, 0)));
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
/// not-allowed: a connection closed because of a message. It tells clients not to try again.
pub(super) const NOT_ALLOWED: u16 = 530;
