//! Transfers that are on no attached link, because sizegate or their own sender has closed it.

use super::super::Halt;
use super::super::connection::Context;
use super::super::delivery::Delivery;
use super::super::dropped::{ClosedBy, DroppedDelivery};
use super::super::incoming::{IncomingTransfer, txn_id};
use super::super::refuse::{Cause, OwnFrame, OwnOutcome};
use super::Session;
use crate::contract::{Ceiling, Recorder, Side};

/// What is known of a link that sizegate has closed.
struct ClosedLink<'a> {
    cause: &'a Cause,
    /// The id of the delivery that was under way at the close.
    unfinished: Option<u32>,
    address: Option<&'a str>,
}

impl Session {
    /// Reads a transfer that is on no attached link.
    #[cold]
    pub(super) fn stray(
        &mut self,
        incoming: &IncomingTransfer<'_>,
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let from = incoming.from;
        let transfer = incoming.transfer;
        let link = self.key(from, transfer.handle).map(|key| &self.links[key]);
        let closed = match link.filter(|link| link.sender() == from) {
            Some(link) => link.drops_for().map(|cause| ClosedLink {
                cause,
                unfinished: link.current().map(Delivery::id),
                address: link.address(),
            }),
            None => self
                .retired
                .of(from)
                .get(&transfer.handle)
                .map(|link| ClosedLink {
                    cause: &link.cause,
                    unfinished: link.unfinished,
                    address: link.address.as_deref(),
                }),
        };
        // The attach of this link may have been dropped.
        let of_session = self.ended_for.as_ref().map(|cause| ClosedLink {
            cause,
            unfinished: None,
            address: None,
        });

        let Some(ClosedLink {
            cause,
            unfinished,
            address,
        }) = closed.or(of_session)
        else {
            return match incoming.needs_link(cx.guard) {
                true => Err(self.drop_late(incoming, cx, recorder)),
                false => Ok(self.pass_unread(incoming)),
            };
        };

        // A broker that does not read the detach would empty its queue into this link.
        let is_later = transfer
            .delivery_id
            .is_some_and(|id| Some(id) != unfinished);
        if from == Side::Broker && is_later && transfer.settled == Some(true) {
            let lost = &mut cx.shared.lost_after_detach;
            if *lost as usize > MAX_LOST_AFTER_DETACH {
                let what = "bytes of deliveries after a detach";
                return Err(cx.too_many(Ceiling::new(what, MAX_LOST_AFTER_DETACH)));
            }
            *lost += incoming.len().min(MAX_COUNTED_LEN) as u32;
        }

        let deliveries = self.deliveries.of_mut(from);
        deliveries.window.receive();
        // A delivery that was sent before the detach arrived has used up a delivery-id.
        if let Some(id) = transfer.delivery_id.filter(|&id| Some(id) != unfinished) {
            // Further frames of a delivery may repeat its id.
            if deliveries.begin(id) {
                let is_settled = transfer.settled == Some(true);
                let dropped = DroppedDelivery {
                    from,
                    is_settled,
                    address,
                };
                dropped.record(ClosedBy::Sizegate, recorder);
            }
            deliveries.number_from(id).refuse(id);
        }

        if let (Side::Client, Some(txn_id)) = (from, txn_id(transfer)) {
            cx.shared.transactions.add(txn_id, cause, recorder);
        }

        self.keep_window_open(from, cx);
        Err(Halt::drop(incoming.len()))
    }

    /// Drops a transfer that the client has sent after its own detach.
    fn drop_late(
        &mut self,
        incoming: &IncomingTransfer<'_>,
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Halt {
        let late = cx.shared.drop_late(incoming, recorder);
        self.has_dropped_late = true;
        let deliveries = &mut self.deliveries.client;
        deliveries.window.receive();
        if let Some(id) = late.begins {
            deliveries.number_from(id).refuse(id);
        }

        // rhea frees a session's deliveries in order, and has room for 2,048. One without an outcome would stop all links.
        if let Some(id) = late.awaits_outcome {
            let rejection = OwnFrame::Outcome {
                id,
                settled: true,
                txn_id: txn_id(incoming.transfer).map(Box::from),
                outcome: OwnOutcome::Rejected(Cause::too_late()),
            };
            self.send(Side::Client, rejection, cx);
        }

        match late.uses_credit_up(self.credit_after_close) {
            true => self.end_both(Cause::too_late(), cx),
            false => self.keep_window_open(Side::Client, cx),
        }
        Halt::drop(incoming.len())
    }

    /// Forwards a transfer that can evade no limit, and leaves it to its receiver. Returns its length.
    fn pass_unread(&mut self, incoming: &IncomingTransfer<'_>) -> usize {
        let transfer = incoming.transfer;
        let deliveries = self.deliveries.of_mut(incoming.from);
        deliveries.window.pass(1);
        if let (Some(translator), Some(id)) = (&mut deliveries.translator, transfer.delivery_id) {
            translator.pass(id);
            if transfer.settled == Some(true) {
                translator.forget(id);
            }
        }
        incoming.len()
    }
}

/// Linux's largest send buffer by default. A broker may have written this much before the detach reached it.
const MAX_LOST_AFTER_DETACH: usize = 4 << 20;
/// A broker that reads may still use up its credit, which is up to 1,000 by default. So many deliveries must stay
/// below that ceiling, however large they are.
const MAX_COUNTED_LEN: usize = 4 << 10;
