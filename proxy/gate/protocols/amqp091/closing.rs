//! Opens and closes channels, for the peers or after a refusal. `channel/close.rs` has the states.

use parsers::amqp091::{Channel, Method, Publish, encode, frame_header, method};

use super::channel::{ChannelMode, CloseOk, CloseState, Confirms, Content, Refused};
use super::channels::Channels;
use super::connection::Connection;
use super::incoming::write_address;
use super::texts::{PRECONDITION_FAILED, close};
use super::{DROPPED, Halt};
use crate::contract::{Ceiling, Direction, Ending, Reason, Recorder, Side};
use crate::quirks::libraries::NackHandling;
use crate::walk::arrived;

impl Connection {
    /// The client opens a channel. If its number is in use, the broker refuses it.
    pub(super) fn channel_open(&mut self, channel: Channel) -> Result<(), Halt> {
        // In any other state the channel is closed for the client, although a close-ok is still missing.
        if self
            .channels
            .get(channel)
            .is_some_and(|state| state.close_state.is_open())
        {
            return Ok(());
        }
        let Some(state) = self.channels.open(channel) else {
            return Err(self.too_many(Ceiling::new("channels", Channels::MAX)));
        };
        state.outbox.expect_answer();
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
            .get(channel)
            .is_some_and(|state| state.confirm_wait.is_waiting())
        {
            self.release_close(channel);
        }

        let Some(state) = self.channels.get_mut(channel) else {
            return Ok(len);
        };
        // If sizegate's close is still parked, the broker's own comes first.
        if state.close_state.awaits_broker() && state.outbox.len(Side::Broker) == 0 {
            if let Some(to_send) = self.sides.broker.outgoing() {
                encode::channel_close_ok(to_send, channel);
            }
            return Err(Halt::drop(len));
        }

        state.close_state.closed_by(from);
        state.outbox.drop_frames();
        state.nack_wait.release();
        Ok(len)
    }

    /// A side sends close-ok.
    pub(super) fn channel_close_ok(
        &mut self,
        from: Side,
        channel: Channel,
        len: usize,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let Some(state) = self.channels.get_mut(channel) else {
            return Ok(len);
        };

        match state.close_state.close_ok(from) {
            CloseOk::Passes => {}
            CloseOk::Completes => self.channels.remove(channel),
            CloseOk::AnswersOurs {
                why,
                has_client_left,
            } => {
                recorder.rolled_back(state.roll_back());
                if let Some(to_send) = self.sides.client.outgoing() {
                    state.outbox.move_into(Side::Client, to_send);
                    let close = close(PRECONDITION_FAILED, &why.text, why.failed);
                    encode::channel_close(to_send, channel, &close);
                    // A client that publishes and closes at once still learns the reason, as from RabbitMQ.
                    if has_client_left {
                        encode::channel_close_ok(to_send, channel);
                    }
                }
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
        if let Some(state) = self.channels.get_mut(channel) {
            state.close_state = CloseState::Refused(refused);
            let forgets_confirms = self.guard.library_quirks().nack_handling
                == NackHandling::RetriesAndForgetsConfirms;
            if forgets_confirms && matches!(state.mode, ChannelMode::Confirm(_)) {
                self.lost_confirms.insert(channel);
            }
            if state.has_unconfirmed() {
                state.confirm_wait.begin();
                self.channels.mark_waiting(channel);
            }
        }
        self.send(Side::Broker, channel, &frame);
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

    /// Reports the uncommitted messages at the end of the connection, if sizegate has closed it or their channel.
    pub(super) fn report_uncommitted(&mut self, recorder: &mut Recorder<'_>) {
        recorder.rolled_back(std::mem::take(&mut self.uncommitted).into());
        recorder.rolled_back(self.roll_back(self.close.ending()));
    }

    /// Forgets and counts the uncommitted messages whose loss is due to sizegate. A peer that leaves loses its own.
    pub(super) fn roll_back(&mut self, ending: Option<Ending>) -> u64 {
        let is_ours = ending.is_some_and(|it| !matches!(it.reason, Reason::Closed | Reason::Reset));
        let states = self.channels.states_mut();
        let lost = states.filter(|state| is_ours || state.discards(Side::Client));
        lost.map(|state| state.roll_back()).sum()
    }

    /// Counts a dropped publish if sizegate has closed its channel. A client that never reads does not learn of that
    /// close, and keeps sending.
    pub(super) fn record_dropped(
        &mut self,
        channel: Channel,
        publish: &Publish<'_>,
        recorder: &mut Recorder<'_>,
    ) {
        if self
            .channels
            .get(channel)
            .is_some_and(|state| state.discards(Side::Client))
        {
            write_address(publish.exchange, publish.routing_key, &mut self.address);
            let address = String::from_utf8_lossy(&self.address);
            recorder.own[DROPPED] += 1;
            recorder.dropped_after_detach(Direction::ToBroker, Some(&address));
        }
    }

    /// Counts the publish whose method was waiting for its content header when the channel was closed.
    pub(super) fn discard_held_publish(
        &mut self,
        channel: Channel,
        recorder: &mut Recorder<'_>,
    ) -> Result<(), Halt> {
        if let Some(state) = self.channels.get_mut(channel)
            && let Content::Held {
                frame,
                passes: false,
            } = &mut state.contents.client
        {
            let frame = std::mem::take(frame);
            state.contents.client = Content::None;
            let header = arrived(frame_header(&frame)?)?;
            if let Method::BasicPublish(publish) = method(self.version, &header, &frame)? {
                self.record_dropped(channel, &publish, recorder);
            }
        }
        Ok(())
    }

    /// Handles a client's method on a channel that is closed towards the broker. Returns whether it is forwarded.
    pub(super) fn discarded_method(
        &mut self,
        channel: Channel,
        method: &Method<'_>,
    ) -> Result<bool, Halt> {
        let Some(state) = self.channels.get_mut(channel) else {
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
            (CloseState::AwaitingCloseOk, Method::ChannelCloseOk) => self.channels.remove(channel),
            (CloseState::AwaitingCloseOk, Method::ChannelOpen) => {
                return self.channel_open(channel).map(|()| true);
            }
            _ => {}
        }

        Ok(false)
    }
}
