//! Opens and closes channels, for the peers or after a refusal.
//!
//! After a refusal, sizegate closes the channel towards the broker first, and waits for close-ok before
//! it closes the channel towards the client. Otherwise the client could open the same number again too
//! early, and the broker would close the connection. Until close-ok, the broker's frames are forwarded,
//! and the close itself waits for outstanding confirms (see `waits`).

use parsers::amqp091::{Channel, Method, encode};

use super::Halt;
use super::channel::{ChannelMode, CloseState, Refused};
use super::confirms::Confirms;
use super::connection::Connection;
use super::refuse::{PRECONDITION_FAILED, close};
use crate::contract::{Ceiling, PerSide, Side};
use crate::guard::NackHandling;
use crate::timer::Timer;

impl Connection {
    /// The client opens a channel. If its number is in use, the broker refuses it.
    pub(super) fn channel_open(&mut self, channel: Channel) -> Result<(), Halt> {
        match self.channels.get(&channel).map(|state| &state.close_state) {
            Some(CloseState::Open) => return Ok(()),
            // For the client the channel is closed, although a close-ok is still missing.
            Some(_) => self.forget(channel),
            None if self.channels.len() >= Self::MOST_CHANNELS => {
                return Err(self.too_many(Ceiling::new("channels", Self::MOST_CHANNELS)));
            }
            None => {}
        }
        debug_assert!(self.channels.len() < Self::MOST_CHANNELS);
        let state = self.channels.entry(channel).or_default();
        state.awaited = 1;
        // The client believes that this channel still has confirms, and would wait for the next one for ever.
        if self.lost_confirms.remove(&channel) {
            state.mode = ChannelMode::Confirm(Confirms::default());
            let mut frame = Vec::new();
            let no_wait = true;
            encode::confirm_select(&mut frame, channel, no_wait);
            self.send(Side::Broker, channel, &frame);
        }
        Ok(())
    }

    /// A side closes a channel.
    pub(super) fn channel_close(
        &mut self,
        from: Side,
        channel: Channel,
        len: usize,
    ) -> Result<usize, Halt> {
        // The broker confirms nothing after its own close.
        if self
            .channels
            .get(&channel)
            .is_some_and(|it| it.close_awaits_confirms)
        {
            self.release_close(channel);
        }
        let Some(state) = self.channels.get_mut(&channel) else {
            return Ok(len);
        };
        let is_unsaid = !state.parked.broker.is_empty();
        match &mut state.close_state {
            // The broker has not been sent sizegate's close yet, so its own comes first.
            CloseState::Refused(_) | CloseState::Left(_) if !is_unsaid => {
                if let Some(to_send) = self.sides.broker.outgoing() {
                    encode::channel_close_ok(to_send, channel);
                }
                return Err(Halt::drop(len));
            }
            CloseState::Closing(owes) => *owes.of_mut(from.other()) = true,
            _ => {
                let mut owes = PerSide::default();
                *owes.of_mut(from.other()) = true;
                state.close_state = CloseState::Closing(owes);
            }
        }
        state.parked = PerSide::default();
        state.held_nack = None;
        Ok(len)
    }

    /// A side sends close-ok.
    pub(super) fn channel_close_ok(
        &mut self,
        from: Side,
        channel: Channel,
        len: usize,
    ) -> Result<usize, Halt> {
        let Some(state) = self.channels.get_mut(&channel) else {
            return Ok(len);
        };
        match &mut state.close_state {
            CloseState::Open | CloseState::AwaitingCloseOk => {}
            CloseState::Closing(owes) => {
                *owes.of_mut(from) = false;
                if !owes.client && !owes.broker {
                    self.forget(channel);
                }
            }
            CloseState::Refused(refused) | CloseState::Left(refused) => {
                let close = close(PRECONDITION_FAILED, &refused.text, refused.failed);
                if let Some(to_send) = self.sides.client.outgoing() {
                    to_send.append(&mut state.parked.client);
                    encode::channel_close(to_send, channel, &close);
                    // A client that publishes and closes at once still learns the reason, as from RabbitMQ.
                    if matches!(state.close_state, CloseState::Left(_)) {
                        encode::channel_close_ok(to_send, channel);
                    }
                }
                state.close_state = CloseState::AwaitingCloseOk;
                return Err(Halt::drop(len));
            }
        }
        Ok(len)
    }

    /// Closes a channel on both sides because of a message.
    pub(super) fn refuse_channel(&mut self, channel: Channel, refused: Refused) {
        let why = close(PRECONDITION_FAILED, &refused.text, (0, 0));
        let mut frame = Vec::new();
        encode::channel_close(&mut frame, channel, &why);
        self.release_nack(channel);
        if let Some(state) = self.channels.get_mut(&channel) {
            state.close_state = CloseState::Refused(refused);
            if state.has_unconfirmed() {
                (state.close_awaits_confirms, state.timer) = (true, Timer::default());
                self.waiting.insert(channel);
            }
            let forgets_confirms =
                self.guard.nack_handling() == NackHandling::RetriesAndForgetsConfirms;
            if forgets_confirms && matches!(state.mode, ChannelMode::Confirm(_)) {
                self.lost_confirms.insert(channel);
            }
        }
        self.send(Side::Broker, channel, &frame);
    }

    /// Handles a client's method on a channel that is closed towards the broker. Returns whether it is forwarded.
    pub(super) fn discarded_method(
        &mut self,
        channel: Channel,
        method: &Method<'_>,
    ) -> Result<bool, Halt> {
        let Some(state) = self.channels.get_mut(&channel) else {
            return Ok(false);
        };
        match (&state.close_state, method) {
            (CloseState::Refused(refused), Method::ChannelClose(_)) => {
                state.close_state = CloseState::Left(refused.clone());
                self.release_close(channel);
            }
            (CloseState::AwaitingCloseOk, Method::ChannelClose(_)) => {
                if let Some(to_send) = self.sides.client.outgoing() {
                    encode::channel_close_ok(to_send, channel);
                }
            }
            (CloseState::AwaitingCloseOk, Method::ChannelCloseOk) => self.forget(channel),
            (CloseState::AwaitingCloseOk, Method::ChannelOpen) => {
                return self.channel_open(channel).map(|()| true);
            }
            _ => {}
        }
        Ok(false)
    }
}
