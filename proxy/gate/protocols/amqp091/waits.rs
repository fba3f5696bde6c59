//! Begins and ends the timed waits after a refusal. Their states and their reasons are in `channel`.

use std::time::Instant;

use parsers::amqp091::{Channel, encode};

use super::channel::{ConfirmWait, Nack, Refused, RefusedDelivery};
use super::connection::Connection;
use super::texts::{CloseReason, single};
use crate::contract::{Ending, Notice, Reason, Side};
use crate::guard::Circumstances;
use crate::timer::{Timer, earliest};

/// The end of a connection that waits for the broker, as a channel does in [`ConfirmWait`]. Meanwhile the client is not read.
#[derive(Debug)]
pub(super) struct PendingClose {
    ending: Ending,
    why: CloseReason,
    /// Runs once the broker has accepted the client.
    timer: Timer,
}

impl Connection {
    /// Ends the connection because of a side's message or frame over its limit. If that side is the client, the end
    /// waits until the broker has accepted it, and has confirmed its publishes.
    pub(super) fn end_for_oversize(&mut self, side: Side, why: CloseReason) {
        let ending = Ending::by(side, Reason::Oversize);
        if side == Side::Client && self.is_client_open() && self.awaits_broker() {
            let timer = Timer::default();
            self.pending_close
                .get_or_insert_with(|| Box::new(PendingClose { ending, why, timer }));
        } else {
            self.end(ending, &why);
        }
    }

    fn awaits_broker(&self) -> bool {
        !self.is_accepted()
            || self
                .channels
                .iter()
                .any(|(_, state)| state.has_unconfirmed())
    }

    /// Ends the connection if its pending close has nothing left to wait for.
    pub(super) fn close_if_confirmed(&mut self) {
        if self.pending_close.is_some() && !self.awaits_broker() {
            self.close_now();
        }
    }

    fn close_now(&mut self) {
        if let Some(close) = self.pending_close.take() {
            self.end(close.ending, &close.why);
        }
    }

    /// Sends the broker the close of a channel that has waited for confirms.
    pub(super) fn release_close(&mut self, channel: Channel) {
        if let Some(state) = self.channels.get_mut(channel) {
            state.confirm_wait.end();
        }
        self.send_parked(Side::Broker, channel);
    }

    /// Sends all waiting closes. A client that closes its connection still learns why its channel was closed.
    pub(super) fn release_closes(&mut self) {
        for channel in self.channels.waiting() {
            self.release_close(channel);
        }
    }

    /// Nacks a publish after its last byte, or holds the nack back to keep a worker's job.
    pub(super) fn send_or_hold_nack(&mut self, channel: Channel, nack: Nack) {
        let at_stake = Circumstances {
            has_job_at_stake: true,
            ..Circumstances::default()
        };
        let may_close = self.guard.escalation(at_stake).is_some()
            && !self.guard.library_quirks().awaits_confirms;
        let Some(state) = self.channels.get_mut(channel) else {
            return;
        };
        let is_untried = state.close_state.is_open() && state.nack_wait.is_untried();
        let Some(job) = state.only_job().filter(|_| may_close && is_untried) else {
            return self.send_nack(channel, nack.number);
        };
        state.nack_wait.hold(nack, job);
        self.channels.mark_waiting(channel);
    }

    /// Sends the held nack of a channel, if there is one. Returns the close that could have taken its place.
    pub(super) fn release_nack(&mut self, channel: Channel) -> Option<Refused> {
        let nack = self.channels.get_mut(channel)?.nack_wait.release()?;
        self.send_nack(channel, nack.number);
        Some(nack.why)
    }

    /// Closes a channel on which an ack has overtaken the held nack.
    #[cold]
    pub(super) fn keep_job(&mut self, channel: Channel) {
        if let Some(why) = self.release_nack(channel) {
            self.refuse_channel(channel, why);
            self.guard.notify(Notice::JobKept);
        }
    }

    fn send_nack(&mut self, channel: Channel, number: u64) {
        let mut frame = Vec::new();
        encode::basic_nack(&mut frame, channel, &single(number));
        self.send(Side::Client, channel, &frame);
    }

    /// Records a delivery that sizegate has just rejected in a transaction.
    pub(super) fn refused_in_transaction(&mut self, channel: Channel, delivery: RefusedDelivery) {
        let blocking = Circumstances {
            blocks_its_consumer: true,
            ..Circumstances::default()
        };
        if self.guard.escalation(blocking).is_some()
            && let Some(state) = self.channels.get_mut(channel)
        {
            state.record_refused_delivery(delivery);
            self.channels.mark_waiting(channel);
        }
    }

    /// When the next wait ends.
    #[cold]
    pub(super) fn next_wait_tick(&mut self, now: Instant) -> Option<Instant> {
        let wait = self.is_accepted().then_some(ConfirmWait::MAX);
        let close = self.pending_close.as_mut();
        earliest(
            close.and_then(|close| close.timer.set(wait, now)),
            self.channels.next_tick(now),
        )
    }

    /// Ends the waits whose time is over.
    pub(super) fn end_waits(&mut self, now: Instant) {
        for channel in self.channels.waiting() {
            if let Some(why) = self
                .channels
                .get_mut(channel)
                .and_then(|state| state.take_overdue_commit(now))
            {
                self.refuse_channel(channel, why);
            }
        }
        if self
            .pending_close
            .as_mut()
            .is_some_and(|close| close.timer.is_over(now))
        {
            self.close_now();
        }
        for channel in self.channels.waiting() {
            let Some(state) = self.channels.get_mut(channel) else {
                continue;
            };
            if let Some(nack) = state.nack_wait.take_due(now) {
                self.send_nack(channel, nack.number);
            } else if state.confirm_wait.is_over(now) {
                self.release_close(channel);
            }
        }
    }
}
