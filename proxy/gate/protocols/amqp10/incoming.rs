//! A received transfer, with its frame.

use parsers::amqp10::{DeliveryState, FrameHeader, Transfer, delivery_state};

use crate::contract::Side;

/// A received transfer, with its frame.
#[derive(Clone, Copy)]
pub(super) struct IncomingTransfer<'a> {
    pub(super) from: Side,
    pub(super) header: &'a FrameHeader,
    pub(super) transfer: &'a Transfer<'a>,
    /// The bytes of the frame that have arrived, possibly with later frames.
    pub(super) input: &'a [u8],
}

impl<'a> IncomingTransfer<'a> {
    pub(super) fn len(&self) -> usize {
        self.header.frame_len()
    }

    pub(super) fn payload_len(&self) -> usize {
        self.len() - self.transfer.payload_at
    }

    /// The payload bytes that have arrived.
    pub(super) fn payload(&self) -> &'a [u8] {
        let frame = self.input.get(..self.len()).unwrap_or(self.input);
        frame.get(self.transfer.payload_at..).unwrap_or_default()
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
