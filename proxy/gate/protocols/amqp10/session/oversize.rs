//! Refuses a delivery over its limit, and also closes its link, session or connection if needed.
//!
//! Its frames are dropped as they arrive. This file decides which answer the sender gets, and when;
//! `refuse` writes the answer.

use parsers::amqp10::Transfer;
use policy::Action;

use super::super::connection::Context;
use super::super::delivery::HeldJobs;
use super::super::incoming::IncomingTransfer;
use super::super::pending_close::PendingClose;
use super::super::refuse::{Cause, OwnFrame};
use super::super::reports::Precision;
use super::super::store::LinkKey;
use super::super::{FollowUp, Halt};
use super::Session;
use crate::contract::{Escalation, Recorder, Side};

impl Session {
    /// Decides on a frame of a delivery over its limit; `None` if the frame is forwarded.
    #[cold]
    pub(super) fn over_limit(
        &mut self,
        key: LinkKey,
        incoming: &IncomingTransfer<'_>,
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Option<Halt> {
        let jobs = self.jobs_of(incoming.from);
        let link = cx.link_id(key);
        let delivery = self.links[key].delivery();
        cx.shared.reports.grow(link, delivery.size());
        let escalation = delivery.escalation(cx.guard, incoming.from, jobs);

        if incoming.is_last() {
            let precision = match delivery.is_aborted() {
                true => Precision::LowerBound,
                false => Precision::Exact,
            };
            cx.shared
                .reports
                .finish(link, precision, cx.guard, recorder);
        }

        let drop = || {
            let then = incoming.is_last().then_some(FollowUp::Answer(link));
            Some(Halt::withhold(incoming.len(), then))
        };
        cx.upload_continues(link);
        if delivery.is_refused() && delivery.txn_id().is_none() {
            return drop();
        }

        let cause = delivery.cause(incoming.transfer)?;
        if let (Some(Escalation::RollBack), Some(txn_id)) = (escalation, delivery.txn_id()) {
            cx.shared.transactions.add(txn_id, &cause, recorder);
        }
        if !delivery.is_refused() {
            let has_outcome = delivery.needs_outcome_first(cx.guard.on_oversize());
            match delivery.action()? {
                Action::Detach if escalation == Some(Escalation::ReturnJobs) => {
                    cx.shared
                        .reports
                        .finish(link, Precision::LowerBound, cx.guard, recorder);
                    self.cut(key, cx);
                    self.end_both(cause, cx);
                    return Some(Halt::drop(incoming.len()));
                }
                Action::Detach if !has_outcome => {
                    cx.shared
                        .reports
                        .finish(link, Precision::LowerBound, cx.guard, recorder);
                    return Some(self.refuse_link(key, incoming, &cause, cx));
                }
                // The receiver drops its incomplete part when the connection closes.
                Action::Close => cx.close_after(PendingClose::new(incoming.from, link, delivery)?),
                Action::Reject | Action::Drop | Action::Detach => {}
            }
            self.cut(key, cx);
        }

        drop()
    }

    /// Whether a side holds jobs that it could accept after one of its own messages was refused.
    #[inline]
    pub(super) fn jobs_of(&self, from: Side) -> HeldJobs {
        if from == Side::Client && !self.jobs.is_empty() {
            HeldJobs::Some
        } else {
            HeldJobs::None
        }
    }

    /// Ends the session on both sides, as RabbitMQ does. The broker keeps the client's unsettled deliveries.
    pub(super) fn end_both(&mut self, cause: Cause, cx: &mut Context<'_>) {
        for side in [Side::Client, Side::Broker] {
            self.send(side, OwnFrame::End(cause.clone()), cx);
        }
        for link in self.links.values_mut() {
            link.close_for(cause.clone());
        }
        self.ended_for = Some(cause);
    }

    /// See [`Gate::refused_ahead`](crate::contract::Gate::refused_ahead).
    pub(in super::super) fn refused_ahead(&self, from: Side) -> u64 {
        let frames = u64::try_from(self.deliveries.of(from).window.left()).unwrap_or(0);
        let only = self.links.only().filter(|link| link.carries(from));
        let delivery = only.and_then(|link| link.current());
        delivery.map_or(0, |delivery| delivery.refused_within(frames))
    }

    /// Whether a transfer that is dropped at the end of the connection belongs to a refused delivery.
    pub(in super::super) fn continues_refusal(
        &mut self,
        from: Side,
        transfer: &Transfer<'_>,
    ) -> bool {
        // Only the first frame of a delivery must have an id (AMQP 1.0 §2.7.5).
        let continues = |id: u32| transfer.delivery_id.is_none_or(|its| its == id);
        if let Some(key) = self.key(from, transfer.handle) {
            let link = &mut self.links[key];
            let Some(id) = link.refused_id().filter(|_| link.sender() == from) else {
                return false;
            };
            if !continues(id) {
                link.forget_refused();
            }
            return continues(id);
        }
        let Some(retired) = self.retired.of_mut(from).get_mut(&transfer.handle) else {
            return false;
        };
        retired.unfinished.take_if(|id| !continues(*id));
        retired.unfinished.is_some()
    }

    /// Stops forwarding the current delivery of a link.
    fn cut(&mut self, key: LinkKey, cx: &mut Context<'_>) {
        let link = &mut self.links[key];
        link.refuse();
        let (from, id) = (link.sender(), link.delivery().id());
        let deliveries = self.deliveries.of_mut(from);
        let Some(received_id) = link.delivery().received_id() else {
            return deliveries.number_from(id).refuse(id);
        };
        if let Some(translator) = &mut deliveries.translator {
            translator.refuse(id);
        }
        self.forget_unsettled(from, received_id, cx);
    }

    /// Sends the outcome of a refused delivery to its sender. This has to wait for the last frame: some
    /// client libraries hang if it comes earlier.
    pub(in super::super) fn answer(&mut self, key: LinkKey, cx: &mut Context<'_>) {
        let link = &mut self.links[key];
        let Some((delivery, cause)) = link.end_refused() else {
            return;
        };
        let from = link.sender();
        if let Some(rejection) = delivery.rejection(from, &cause) {
            self.send(from, rejection, cx);
        }
        match delivery.action() {
            Some(Action::Detach) => self.detach_both(key, &cause, cx),
            // New credit would draw the next message into the close, and a broker counts that as a failed delivery.
            // Only a client's transaction needs the credit, to reach the commit for which the close waits.
            Some(Action::Close) if from == Side::Broker || delivery.txn_id().is_none() => {
                self.keep_window_open(from, cx)
            }
            _ => self.restore_credit(key, cx),
        }
        cx.answered(key);
    }

    /// Drops a frame and closes its link at once.
    pub(super) fn refuse_link(
        &mut self,
        key: LinkKey,
        incoming: &IncomingTransfer<'_>,
        cause: &Cause,
        cx: &mut Context<'_>,
    ) -> Halt {
        self.cut(key, cx);
        self.detach_both(key, cause, cx);
        Halt::drop(incoming.len())
    }

    fn detach_both(&mut self, key: LinkKey, cause: &Cause, cx: &mut Context<'_>) {
        self.links[key].close_for(cause.clone());
        for side in [Side::Client, Side::Broker] {
            if let Some(handle) = self.links[key].handle(side) {
                let cause = cause.clone();
                self.send(side.other(), OwnFrame::Detach(handle, cause), cx);
            }
        }
    }
}
