//! Refuses a delivery over its limit, and also closes its link or connection if configured.
//!
//! Its frames are dropped as they arrive. This file decides which answer the sender gets, and when;
//! `refuse` writes the answer.

use super::connection::Connection;
use super::delivery::Fate;
use super::incoming::IncomingTransfer;
use super::link::LinkState;
use super::refuse::{Cause, OwnFrame, close_for};
use super::reports::Precision;
use super::{FollowUp, Halt};
use crate::contract::{Ending, Reason, Side};
use crate::policy::{Action, Limit};
use crate::walk::Decision;

/// A refusal that closes the connection, once its sender has been sent the outcome.
#[derive(Debug)]
pub(super) struct PendingClose {
    /// The side that sends the message.
    pub(super) from: Side,
    /// The indices of its session and link, and its delivery-id.
    pub(super) at: (usize, usize, u32),
    /// The close for the client.
    pub(super) close: Vec<u8>,
    /// Whether the sender has been sent the outcome.
    pub(super) is_answered: bool,
}

impl Connection {
    /// Refuses one delivery, and drops the rest of it as it arrives.
    pub(super) fn reject(&mut self, incoming: &IncomingTransfer<'_>, is_first: bool) -> Halt {
        self.cut(incoming, is_first);
        self.drop_frame(incoming)
    }

    /// Stops forwarding a delivery.
    fn cut(&mut self, incoming: &IncomingTransfer<'_>, is_first: bool) {
        let fate = match is_first {
            true => Fate::Refused,
            false => Fate::CutOff,
        };
        let IncomingTransfer { from, at, .. } = *incoming;
        let session = self.session_at(at.0);
        let (link, _) = session.link_and_deliveries(at.1);
        let delivery = link.delivery();
        let (id, received_id) = (delivery.id, delivery.received_id);
        let unsettles = delivery.change.unsettles();
        delivery.fate = fate;
        if fate == Fate::Refused {
            link.credit.refuse();
            if unsettles {
                link.change_nothing();
            }
            session.deliveries.of_mut(from).number_from(id).refuse(id);
        } else {
            session.forget_unsettled(from, received_id);
            if let Some(translator) = &mut session.deliveries.of_mut(from).translator {
                translator.refuse(id);
            }
        }
    }

    /// Drops a frame of a refused delivery. The sender is sent the outcome after the last frame.
    pub(super) fn drop_frame(&mut self, incoming: &IncomingTransfer<'_>) -> Halt {
        Halt::decided(Decision {
            drop: incoming.len() as u64,
            then: incoming.is_last().then_some(FollowUp::Answer(incoming.at)),
            ..Decision::default()
        })
    }

    /// Sends the outcome of a refused delivery to its sender. This has to wait for the last frame: some
    /// client libraries hang if it comes earlier.
    pub(super) fn answer(&mut self, from: Side, at: (usize, usize)) {
        let Some(link) = self.link_at(at) else {
            return;
        };
        let Some(delivery) = link.current.take() else {
            return;
        };
        let (Some(limit), Fate::Refused | Fate::CutOff) = (&delivery.limit, delivery.fate) else {
            return;
        };
        let cause = Cause::too_large(delivery.size_so_far(), Precision::Exact, limit);
        if delivery.fate == Fate::CutOff {
            link.state = LinkState::Left(cause.clone());
        }
        // Without an outcome, the broker keeps the message when the connection closes.
        let stays_queued = from == Side::Broker && delivery.action == Some(Action::Close);
        if !(delivery.settled || delivery.is_aborted || stays_queued) {
            let frame = OwnFrame::Rejected {
                id: delivery.id,
                settled: !delivery.second,
                txn_id: delivery.txn_id.clone(),
                cause: cause.clone(),
            };
            self.send(from, at.0, frame);
        }
        if delivery.action == Some(Action::Detach) {
            return self.detach_both(at, &cause);
        }
        self.restore_credit(from, at);
        let awaited = Some((from, (at.0, at.1, delivery.id)));
        if self
            .pending_close
            .as_ref()
            .map(|pending_close| (pending_close.from, pending_close.at))
            == awaited
        {
            self.has_answered();
        }
    }

    /// Detaches the link of a delivery over its limit, on both sides.
    pub(super) fn refuse_link(
        &mut self,
        incoming: &IncomingTransfer<'_>,
        is_first: bool,
        cause: &Cause,
    ) -> Halt {
        self.cut(incoming, is_first);
        self.detach_both(incoming.at, cause);
        Halt::drop(incoming.len())
    }

    fn detach_both(&mut self, at: (usize, usize), cause: &Cause) {
        let (link, _) = self.session_at(at.0).link_and_deliveries(at.1);
        link.state = LinkState::Detached(cause.clone());
        let handles = link.handles.clone();
        for side in [Side::Client, Side::Broker] {
            if let Some(handle) = *handles.of(side) {
                let cause = cause.clone();
                self.send(side.other(), at.0, OwnFrame::Detach { handle, cause });
            }
        }
    }

    /// Closes the connection of a delivery over its limit. The close waits until the sender has the
    /// outcome and all earlier deliveries are settled, for at most a second.
    pub(super) fn refuse_connection(
        &mut self,
        incoming: &IncomingTransfer<'_>,
        is_first: bool,
        limit: &Limit,
    ) -> Halt {
        let IncomingTransfer { from, at, .. } = *incoming;
        let (link, _) = self.session_at(at.0).link_and_deliveries(at.1);
        let delivery = link.delivery();
        let close = close_for(delivery.size(), limit);
        let at = (at.0, at.1, delivery.id);
        self.pending_close.get_or_insert(PendingClose {
            from,
            at,
            close,
            is_answered: false,
        });
        // The receiver drops its incomplete part when the connection closes.
        self.reject(incoming, is_first)
    }

    /// Records that the sender has been sent the outcome of the message that closes the connection.
    fn has_answered(&mut self) {
        if let Some(pending_close) = &mut self.pending_close {
            pending_close.is_answered = true;
        }
        self.close_if_settled();
    }

    /// Sends a waiting close if there is nothing left to wait for.
    pub(super) fn close_if_settled(&mut self) {
        let Some(pending_close) = &self.pending_close else {
            return;
        };
        let from = pending_close.from;
        let unsettled = self.sessions.iter().flatten().any(|session| {
            let translator = &session.deliveries.of(from).translator;
            translator.as_ref().is_some_and(|it| !it.is_settled()) || !session.rollbacks.is_empty()
        });
        if pending_close.is_answered && !unsettled && self.unsettled_deliveries() == 0 {
            self.close_now();
        }
    }

    /// Sends a waiting close.
    pub(super) fn close_now(&mut self) {
        if let Some(pending_close) = self.pending_close.take() {
            self.end(
                Ending::by(pending_close.from, Reason::Oversize),
                &pending_close.close,
            );
        }
    }
}
