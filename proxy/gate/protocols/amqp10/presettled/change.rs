//! Decides how a delivery is changed: its settlement, and the mark in its annotations.

use std::sync::Arc;

use parsers::amqp10::{Edit, SenderSettleMode, Transfer};

use super::super::Halt;
use super::super::delivery::Delivery;
use super::super::incoming::IncomingTransfer;
use super::super::link::Link;
use super::KEY;
use crate::contract::Side;

/// The changes to a delivery.
#[derive(Debug)]
pub(in super::super) struct Rewrite {
    /// The change to its settlement.
    pub(in super::super) how: How,
    /// Whether the receiver settles second (AMQP 1.0 §2.8.3).
    pub(in super::super) second: bool,
    /// The change to its payload; none after the first frame, or if the payload stays as it is.
    pub(in super::super) edit: Option<Edit>,
    /// The address of the message if it has its own; only for the first frame.
    pub(in super::super) address: Option<Arc<str>>,
}

/// The change to the settlement of a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) enum How {
    /// It becomes unsettled, and is marked.
    Unsettled,
    /// It becomes settled again, and the mark is removed.
    Restored,
    /// sizegate answers it: it is a commit that became a rollback.
    RolledBack,
}

impl Rewrite {
    /// The changes to the current frame.
    pub(in super::super) fn for_frame(&mut self) -> Box<Self> {
        Box::new(Self {
            edit: self.edit.take(),
            address: self.address.take(),
            ..*self
        })
    }
}

/// How the settlement of a delivery may be changed, by the link and the first transfer.
///
/// Never changed are deliveries on links for management and transactions, deliveries with a state (which
/// belong to a transaction), resumed deliveries, and payloads that are not AMQP 1.0 messages and have no
/// annotations.
fn candidate(from: Side, link: &Link, transfer: &Transfer<'_>) -> Option<How> {
    let is_plain = transfer.message_format.unwrap_or(0) == 0
        && transfer.state.is_none()
        && !transfer.resume
        && !transfer.aborted
        && !link.keeps_settlement();
    let modes = link.snd_settle_modes();
    let is_settled = transfer.settled == Some(true)
        // Only the last frame has to contain `settled` (AMQP 1.0 §2.7.5).
        || modes.client == Some(SenderSettleMode::Settled);
    let how = match from {
        Side::Client if !is_settled || modes.broker == Some(SenderSettleMode::Settled) => None,
        Side::Client => Some(How::Unsettled),
        // Such a link has no settled deliveries (AMQP 1.0 §2.8.2).
        Side::Broker if modes.client == Some(SenderSettleMode::Unsettled) => None,
        Side::Broker => Some(How::Restored),
    };
    how.filter(|_| is_plain)
}

/// Decides how a delivery is changed, by its first frame. Nothing is recorded before all needed bytes
/// have arrived.
///
/// A message stays unchanged if its annotations are not complete in that frame.
#[inline(never)]
pub(in super::super) fn change(
    incoming: &IncomingTransfer<'_>,
    link: &Link,
    delivery: &Delivery,
    ceiling: usize,
) -> Result<Option<Box<Rewrite>>, Halt> {
    let Some(how) = candidate(incoming.from, link, incoming.transfer) else {
        return Ok(None);
    };

    let Some(found) = incoming.annotations(ceiling)? else {
        return Ok(None);
    };

    let mark = found.value(KEY);
    let is_marked = matches!(mark, Some([0x41] | [0x56, 0x01]));
    let edit = match how {
        How::Restored if is_marked => found.without(KEY),
        How::Unsettled if is_marked => None,
        // A key with another value cannot be added a second time.
        How::Unsettled if mark.is_none() => match found.with_true(KEY) {
            None => return Ok(None),
            edit => edit,
        },
        _ => return Ok(None),
    };

    let payload_len = incoming.payload_len();
    let growth = edit.as_ref().map_or(0, Edit::growth);
    if !incoming.is_last() && payload_len.checked_add_signed(growth) == Some(0) {
        // An empty frame is never sent, because some receivers take it for the last one.
        return Ok(None);
    }
    // The mark must not make a message larger than its receiver accepts.
    let grown = (delivery.size().max(payload_len as u64)).saturating_add_signed(growth as i64);
    if growth > 0 && link.max_message_size().is_some_and(|most| grown > most) {
        return Ok(None);
    }

    Ok(Some(Box::new(Rewrite {
        how,
        second: delivery.is_second(),
        edit,
        address: link.own_address(),
    })))
}
