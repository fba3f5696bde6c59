//! Sends the nack, return or reject for a refused message after its last byte. `oversize` has chosen that answer.
//!
//! A nack may be held back to keep a worker's job. The states of such waits, and their reasons, are in `channel`.

use parsers::amqp091::{Channel, encode};

use super::channel::{
    ChannelMode, CloseState, DroppedGet, Nack, Refused, RefusedDelivery, Replies,
};
use super::connection::Connection;
use super::texts::single;
use crate::contract::{Notice, Side};
use crate::guard::Circumstances;

impl Connection {
    /// Answers a refused message whose last byte has been dropped.
    pub(super) fn answer(&mut self, channel: Channel, replies: Replies) {
        let is_open = match self.channels.get(channel).map(|state| &state.close_state) {
            Some(state) if state.is_open() => true,
            // sizegate has closed the channel, but the client does not know that yet, and still waits for answers.
            Some(CloseState::Refused(_)) => false,
            _ => return,
        };
        self.send(Side::Client, channel, &replies.client);
        if let Some(nack) = replies.nack {
            self.send_or_hold_nack(channel, nack);
        }
        // The broker takes back the deliveries of a closed channel by itself.
        if is_open {
            self.settle(channel, &replies.settles);
            if let Some(delivery) = replies.in_transaction {
                self.refused_in_transaction(channel, delivery);
            }
        }
        if let Some(dropped_get) = &replies.dropped_get {
            self.repeat_get(channel, dropped_get);
        }
    }

    /// Nacks a publish after its last byte, or holds the nack back to keep a worker's job.
    fn send_or_hold_nack(&mut self, channel: Channel, nack: Nack) {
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

    /// Sends the held nack of a channel, if there is one. Returns the reason for a close that may follow it.
    pub(super) fn release_nack(&mut self, channel: Channel) -> Option<Refused> {
        let nack = self.channels.get_mut(channel)?.nack_wait.release()?;
        self.send_nack(channel, nack.number);
        Some(nack.why)
    }

    /// Closes the channel of a worker that has acknowledged its job before it saw the held nack.
    #[cold]
    pub(super) fn keep_job(&mut self, channel: Channel) {
        if let Some(why) = self.release_nack(channel) {
            self.refuse_channel(channel, why);
            self.guard.notify(Notice::JobKept);
        }
    }

    pub(super) fn send_nack(&mut self, channel: Channel, number: u64) {
        let mut frame = Vec::new();
        encode::basic_nack(&mut frame, channel, &single(number));
        self.send(Side::Client, channel, &frame);
    }

    /// Records a delivery that sizegate has just rejected in a transaction.
    fn refused_in_transaction(&mut self, channel: Channel, delivery: RefusedDelivery) {
        if self.escalation_of_uncommitted_reject().is_some()
            && let Some(state) = self.channels.get_mut(channel)
        {
            state.record_refused_delivery(delivery);
            self.channels.mark_waiting(channel);
        }
    }

    /// Settles a delivery on the client's behalf. In a transaction the frame is kept, because a rollback
    /// undoes it.
    fn settle(&mut self, channel: Channel, settles: &[u8]) {
        self.send(Side::Broker, channel, settles);
        let state = self.channels.get_mut(channel);
        if let Some(ChannelMode::Tx(transaction)) = state.map(|state| &mut state.mode) {
            transaction.keep(settles);
        }
    }

    /// Repeats a basic.get after its answer was dropped, unless the refusal closed the channel. If the new
    /// answer would arrive out of order, the client is sent get-empty instead.
    fn repeat_get(&mut self, channel: Channel, dropped_get: &DroppedGet) {
        let Some(state) = self.channels.get_mut(channel) else {
            return;
        };
        let mut frame = Vec::new();
        if !state.consumers.can_repeat_get(dropped_get) {
            encode::basic_get_empty(&mut frame, channel);
            self.send(Side::Client, channel, &frame);
        } else if state.close_state.is_open() {
            state.consumers.get(&dropped_get.get());
            encode::basic_get(&mut frame, channel, &dropped_get.get());
            self.send(Side::Broker, channel, &frame);
        }
    }
}
