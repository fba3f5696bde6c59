//! One delivery: its size, and what happens to its frames.

use parsers::amqp10::Transfer;

use super::incoming::txn_id;
use super::presettled::DeliveryChange;
use super::refuse::Cause;
use super::reports::Precision;
use crate::policy::{Action, Limit};

/// A delivery whose last frame has not arrived.
#[derive(Debug)]
pub(super) struct Delivery {
    /// The sender's delivery-id.
    pub(super) id: u32,
    /// The receiver's delivery-id, once the first frame has been forwarded.
    pub(super) received_id: u32,
    /// Payload bytes of all frames so far.
    octets: u64,
    /// The size that the message announces; 0 if it announces none.
    announced: u64,
    /// Whether the sender has settled it. Once settled, it stays settled (AMQP 1.0 §2.7.5).
    pub(super) settled: bool,
    /// Whether the sender has aborted it. Some brokers ignore that and process the message, so it is
    /// counted like any other.
    pub(super) is_aborted: bool,
    /// Whether the receiver settles it second (§2.8.3).
    pub(super) second: bool,
    /// Its transaction.
    pub(super) txn_id: Option<Box<[u8]>>,
    /// The limit that applies to it; none for exempt and unlimited messages.
    pub(super) limit: Option<Limit>,
    /// The action, once it is over its limit. A dry run only reports it.
    pub(super) action: Option<Action>,
    /// The change to make to it.
    pub(super) change: DeliveryChange,
    /// Payload bytes that this change removes.
    shortening: u64,
    /// What happens to its frames.
    pub(super) fate: Fate,
}

/// What happens to the frames of a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// They are forwarded.
    Passing,
    /// They are dropped. The receiver has been sent none.
    Refused,
    /// They are dropped. The receiver has been sent some.
    CutOff,
}

impl Delivery {
    /// A delivery with its first frame. [`Delivery::count`] counts the frame.
    pub(super) fn new(
        id: u32,
        transfer: &Transfer<'_>,
        second: bool,
        limit: Option<Limit>,
        announced: u64,
    ) -> Self {
        Self {
            id,
            received_id: id,
            octets: 0,
            announced,
            settled: transfer.settled == Some(true),
            is_aborted: false,
            second,
            txn_id: None,
            limit,
            action: None,
            change: DeliveryChange::Nothing,
            shortening: 0,
            fate: Fate::Passing,
        }
    }

    /// Sets the change to make. Bytes that the change removes are not counted.
    pub(super) fn set_change(&mut self, change: DeliveryChange) {
        self.shortening = change.shortening();
        // A delivery that is sent to the broker unsettled remains settled for its sender, even if
        // `settled` is missing in later frames.
        self.settled |= change.unsettles();
        self.change = change;
    }

    /// The size for the limit: the announced size, or the received size if that is larger. Bytes that
    /// sizegate removes are not counted, and neither is the mark that it adds.
    pub(super) fn size(&self) -> u64 {
        self.octets
            .max(self.announced)
            .saturating_sub(self.shortening)
    }

    /// The reason for its refusal after this frame, if it is over its limit.
    pub(super) fn cause(&self, transfer: &Transfer<'_>) -> Option<Cause> {
        let precision = match transfer.more && self.octets >= self.announced {
            true => Precision::LowerBound,
            false => Precision::Exact,
        };
        Some(Cause::too_large(self.size(), precision, self.exceeded()?))
    }

    /// The received size. After the last frame, this is the size of the message.
    pub(super) fn size_so_far(&self) -> u64 {
        self.octets.saturating_sub(self.shortening)
    }

    /// Counts a frame.
    pub(super) fn count(&mut self, transfer: &Transfer<'_>, payload_len: usize) {
        self.octets += payload_len as u64;
        self.settled |= transfer.settled == Some(true);
        self.is_aborted |= transfer.aborted;
        if let Some(txn_id) = txn_id(transfer) {
            self.txn_id.get_or_insert_with(|| txn_id.into());
        }
    }

    /// The limit, if the delivery exceeds it.
    pub(super) fn exceeded(&self) -> Option<&Limit> {
        self.limit
            .as_ref()
            .filter(|limit| !limit.allows(self.size()))
    }
}
