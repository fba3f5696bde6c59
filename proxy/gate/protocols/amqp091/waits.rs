//! The bounded waits after a refusal: a close waits for earlier confirms, and a nack for its worker.
//!
//! RabbitMQ confirms nothing after a close. Its own limit closes the channel after the large body, by when it has
//! mostly confirmed the earlier publishes. sizegate knows the size sooner, so it has to wait for them. Otherwise their
//! sender would take stored messages for failed ones, and send them again.

use std::time::{Duration, Instant};

use parsers::amqp091::Channel;

use super::connection::Connection;
use super::refuse::CloseReason;
use crate::contract::{Ending, Reason, Side};
use crate::timer::{Timer, earliest};

/// The end of a connection that waits for the broker. Meanwhile the client is not read.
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
        !self.is_accepted() || self.channels.values().any(|state| state.has_unconfirmed())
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
        if let Some(state) = self.channels.get_mut(&channel) {
            state.close_awaits_confirms = false;
        }
        self.send_parked(Side::Broker, channel);
    }

    /// The same for all channels. A client that closes its connection still learns why its channel was closed.
    pub(super) fn release_closes(&mut self) {
        for channel in self.waiting.clone() {
            self.release_close(channel);
        }
    }

    /// When the next wait ends.
    #[cold]
    pub(super) fn next_wait_tick(&mut self, now: Instant) -> Option<Instant> {
        let wait = self.is_accepted().then_some(CONFIRM_WAIT);
        let mut next = self
            .pending_close
            .as_mut()
            .and_then(|close| close.timer.set(wait, now));
        self.waiting.retain(|channel| {
            let Some(state) = self.channels.get_mut(channel) else {
                return false;
            };
            let wait = match state.held_nack {
                Some(_) => Some(NACK_WAIT),
                None => state.close_awaits_confirms.then_some(CONFIRM_WAIT),
            };
            next = earliest(next, state.timer.set(wait, now));
            wait.is_some()
        });
        next
    }

    /// Ends the waits whose time is over.
    pub(super) fn end_waits(&mut self, now: Instant) {
        if self
            .pending_close
            .as_mut()
            .is_some_and(|close| close.timer.is_over(now))
        {
            self.close_now();
        }
        for channel in self.waiting.clone() {
            if let Some(state) = self.channels.get_mut(&channel)
                && state.timer.is_over(now)
            {
                state.awaits_nacks = true;
                self.release_nack(channel);
                self.release_close(channel);
            }
        }
    }
}

/// A healthy broker confirms within milliseconds. One that is blocked would never let the sender learn of the refusal.
const CONFIRM_WAIT: Duration = Duration::from_secs(2);
/// A worker that does not wait acknowledges within milliseconds, unless its runtime pauses. One that waits often gives
/// up after a second.
const NACK_WAIT: Duration = Duration::from_millis(500);
