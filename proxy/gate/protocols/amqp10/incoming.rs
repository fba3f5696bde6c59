//! A received transfer, with its frame.

use parsers::Parsed;
use parsers::amqp10::{
    Annotations, DeliveryState, FrameHeader, Transfer, annotations, delivery_state,
};

use super::Halt;
use crate::contract::Side;
use crate::guard::Guard;

/// A received transfer, with its frame.
#[derive(Clone, Copy)]
pub(super) struct IncomingTransfer<'a> {
    pub(super) from: Side,
    pub(super) header: &'a FrameHeader,
    pub(super) transfer: &'a Transfer<'a>,
    /// The bytes of the frame that have arrived, possibly with later frames.
    pub(super) input: &'a [u8],
    /// See [`Performative::odd_transfer_len`](parsers::amqp10::Performative::odd_transfer_len).
    pub(super) odd_len: usize,
}

impl<'a> IncomingTransfer<'a> {
    pub(super) fn len(&self) -> usize {
        self.header.frame_len()
    }

    pub(super) fn payload_len(&self) -> usize {
        self.len() - self.transfer.payload_at
    }

    /// The bytes that count towards its message: all but the frame header and the plain fields. So it does not matter where
    /// a broker takes the payload to begin.
    #[inline]
    pub(super) fn counted_len(&self) -> usize {
        let extended_header = self.header.body_at() - FrameHeader::LEN;
        extended_header + self.odd_len + self.payload_len()
    }

    /// The payload bytes that have arrived.
    pub(super) fn payload(&self) -> &'a [u8] {
        let frame = self.input.get(..self.len()).unwrap_or(self.input);
        frame.get(self.transfer.payload_at..).unwrap_or_default()
    }

    /// The message's annotations; `None` if they cannot be read from the first `ceiling` bytes of this frame.
    pub(super) fn annotations(&self, ceiling: usize) -> Result<Option<Annotations<'a>>, Halt> {
        // Bytes beyond the ceiling are ignored, so that the result does not depend on how the stream was cut.
        let (payload, payload_at) = (self.payload(), self.transfer.payload_at);
        let max_len = self.payload_len().min(ceiling.saturating_sub(payload_at));
        match annotations(payload.get(..max_len).unwrap_or(payload)) {
            Ok(Parsed::Value(found)) => Ok(Some(found)),
            Ok(Parsed::NeedMore(len)) if len <= max_len => Err(Halt::NeedMore(payload_at + len)),
            Ok(Parsed::NeedMore(_)) | Err(_) => Ok(None),
        }
    }

    /// Whether it must not be forwarded without a link, because a broker might read it as a message that was not counted.
    pub(super) fn needs_link(&self, guard: &Guard) -> bool {
        self.from == Side::Client && !guard.only_observes()
    }

    /// Whether this is the last frame of the delivery. Brokers that ignore `aborted` wait for more
    /// frames while `more` is set.
    pub(super) fn is_last(&self) -> bool {
        !self.transfer.more
    }
}

/// The transaction that a transfer names.
pub(super) fn txn_id<'a>(transfer: &Transfer<'a>) -> Option<&'a [u8]> {
    match delivery_state(transfer.state?) {
        DeliveryState::Transactional { txn_id, .. } => Some(txn_id),
        _ => None,
    }
}
