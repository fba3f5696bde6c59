//! Reads the methods of a channel that matter for its contents.

use parsers::amqp091::{Ack, Channel, Consume, FrameHeader, Get, Method, encode};

use super::Halt;
use super::channel::{ChannelMode, CloseState, Content};
use super::confirms::Confirms;
use super::connection::{Connection, Layer};
use super::consumers::DroppedGet;
use super::handshake::unexpected;
use super::incoming::ContentMethod;
use crate::contract::{Meter, Side};

impl Connection {
    /// Reads a complete method on a channel.
    pub(super) fn channel_method(
        &mut self,
        from: Side,
        header: &FrameHeader,
        method: &Method<'_>,
        input: &[u8],
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        use Method as M;
        let (channel, len) = (header.channel, header.frame_len());
        if self.sides.of(from).layer < Layer::Opened {
            return Err(unexpected());
        }
        let state = self.channels.get(&channel);
        if state.is_some_and(|state| !matches!(state.contents.of(from), Content::None)) {
            // No method may interrupt a content (AMQP 0-9-1 §4.2.6).
            return Err(unexpected());
        }
        let is_request = !matches!(
            method,
            M::BasicGet(_)
                | M::BasicPublish(_)
                | M::BasicAck(_)
                | M::BasicReject(_)
                | M::BasicNack(_)
        );
        if let (Side::Client, true, Some(state)) =
            (from, is_request, self.channels.get_mut(&channel))
        {
            state.consumers.request();
        }
        if let M::BasicConsume(Consume { no_ack: false, .. })
        | M::BasicGet(Get { no_ack: false, .. }) = method
            && let Some(state) = self.channels.get_mut(&channel)
        {
            state.acknowledges = true;
        }
        match (from, method) {
            (Side::Client, M::ChannelOpen) => self.channel_open(channel)?,
            (_, M::ChannelClose(_)) => return self.channel_close(from, channel, len),
            (_, M::ChannelCloseOk) => return self.channel_close_ok(from, channel, len),
            (Side::Broker, M::ChannelOpenOk | M::ConfirmSelectOk) => self.answered(channel),
            (Side::Client, M::ConfirmSelect { no_wait }) => self.confirms(channel, *no_wait),
            (Side::Broker, M::BasicAck(ack) | M::BasicNack(ack)) => {
                return self.confirmed(channel, ack, input, len);
            }
            (Side::Client, M::TxSelect | M::TxCommit | M::TxRollback) => {
                self.transacts(channel, method);
            }
            (Side::Client, M::BasicPublish(publish)) => {
                let method = ContentMethod::Publish(*publish);
                return self.content_method(from, header, method, input, meter);
            }
            (Side::Broker, M::BasicDeliver(deliver)) => {
                let method = ContentMethod::Deliver(*deliver);
                return self.content_method(from, header, method, input, meter);
            }
            (Side::Broker, M::BasicGetOk(get_ok)) => {
                let method = ContentMethod::GetOk(*get_ok);
                return self.content_method(from, header, method, input, meter);
            }
            (Side::Broker, M::BasicReturn(_)) => {
                return self.content_method(from, header, ContentMethod::Return, input, meter);
            }
            (_, M::BasicPublish(_) | M::BasicDeliver(_) | M::BasicGetOk(_) | M::BasicReturn(_)) => {
                return Err(unexpected());
            }
            _ if self.answers_broker => self.consumes(from, channel, method)?,
            _ => {}
        }
        Ok(len)
    }

    /// The broker has answered channel.open or confirm.select.
    fn answered(&mut self, channel: Channel) {
        if let Some(state) = self.channels.get_mut(&channel) {
            state.awaited = state.awaited.saturating_sub(1);
            self.send_parked(Side::Client, channel);
        }
    }

    /// The client turns on confirms. A second confirm.select changes nothing, and in a transaction the
    /// broker refuses it.
    fn confirms(&mut self, channel: Channel, no_wait: bool) {
        if let Some(state) = self.channels.get_mut(&channel) {
            if matches!(state.mode, ChannelMode::Plain) {
                state.mode = ChannelMode::Confirm(Confirms::default());
            }
            state.awaited = state.awaited.saturating_add(u32::from(!no_wait));
        }
    }

    /// Forwards a confirm from the broker, with the client's number of the publish.
    fn confirmed(
        &mut self,
        channel: Channel,
        ack: &Ack,
        input: &[u8],
        len: usize,
    ) -> Result<usize, Halt> {
        let Some(ChannelMode::Confirm(confirms)) =
            self.channels.get_mut(&channel).map(|state| &mut state.mode)
        else {
            return Ok(len);
        };
        let tag = confirms.confirm(ack.delivery_tag, ack.multiple);
        self.weigh(channel)?;
        if tag == ack.delivery_tag {
            return Ok(len);
        }
        let client = &mut self.sides.client;
        let (tag_at, start) = (Ack::DELIVERY_TAG_AT, client.stream.to_send.len());
        client
            .stream
            .to_send
            .extend_from_slice(input.get(..len).unwrap_or_default());
        client.stream.released += len;
        let place = start + tag_at..start + tag_at + 8;
        if let Some(place) = client.stream.to_send.get_mut(place) {
            place.copy_from_slice(&tag.to_be_bytes());
        }
        Err(Halt::drop(len))
    }

    /// The client begins or ends a transaction.
    ///
    /// A rollback also undoes the acknowledgements and rejects that sizegate sent in the client's place,
    /// so they are sent again.
    fn transacts(&mut self, channel: Channel, method: &Method<'_>) {
        let Some(state) = self.channels.get_mut(&channel) else {
            return;
        };
        match (&mut state.mode, method) {
            (ChannelMode::Plain, Method::TxSelect) => {
                state.mode = ChannelMode::Tx {
                    settled: Vec::new(),
                }
            }
            (ChannelMode::Tx { settled }, Method::TxCommit) => settled.clear(),
            (ChannelMode::Tx { settled }, Method::TxRollback) => {
                let again = settled.clone();
                self.send(Side::Broker, channel, &again);
            }
            _ => {}
        }
    }

    /// Settles a delivery in the client's place. In a transaction the frame is kept, because a rollback
    /// undoes it.
    pub(super) fn settle(&mut self, channel: Channel, settles: &[u8]) {
        self.send(Side::Broker, channel, settles);
        let state = self.channels.get_mut(&channel);
        if let Some(ChannelMode::Tx { settled }) = state.map(|state| &mut state.mode) {
            settled.extend_from_slice(settles);
        }
    }

    /// Repeats a basic.get after its answer was dropped, unless this closed the channel. If the new
    /// answer would arrive out of order, the client is sent get-empty instead.
    pub(super) fn repeat_get(&mut self, channel: Channel, dropped_get: &DroppedGet) {
        let Some(state) = self.channels.get_mut(&channel) else {
            return;
        };
        let mut frame = Vec::new();
        if !state.consumers.can_repeat_get(dropped_get) {
            encode::basic_get_empty(&mut frame, channel);
            self.send(Side::Client, channel, &frame);
        } else if state.close_state == CloseState::Open {
            state.consumers.get(&dropped_get.get());
            encode::basic_get(&mut frame, channel, &dropped_get.get());
            self.send(Side::Broker, channel, &frame);
        }
    }

    /// Whether a receive limit may depend on the queue of a consumer.
    pub(super) fn needs_queues(&self) -> bool {
        self.guard.settings().may_change
            || self
                .guard
                .limits()
                .is_some_and(|it| it.heeds_addresses(Side::Broker.direction()))
    }

    /// Records which deliveries are acknowledged.
    fn consumes(&mut self, from: Side, channel: Channel, method: &Method<'_>) -> Result<(), Halt> {
        // The names of queues alone never take a connection to its ceiling.
        let keeps_queue = self.needs_queues() && self.kept < Self::MOST_KEPT / 2;
        let Some(state) = self.channels.get_mut(&channel) else {
            return Ok(());
        };
        let consumers = &mut state.consumers;
        match (from, method) {
            (Side::Client, Method::BasicConsume(consume)) => {
                let queue = if keeps_queue { consume.queue } else { b"" };
                consumers.consume(&Consume { queue, ..*consume });
            }
            (Side::Broker, Method::BasicConsumeOk(tag)) => consumers.consume_ok(tag),
            (Side::Client, Method::BasicCancel(cancel)) => consumers.cancel(cancel),
            (Side::Broker, Method::BasicCancelOk(consumer_tag)) => {
                consumers.cancel_ok(consumer_tag);
            }
            (Side::Broker, Method::BasicCancel(cancel)) => {
                consumers.cancel_ok(cancel.consumer_tag);
            }
            (Side::Client, Method::BasicGet(get)) => consumers.get(get),
            (Side::Broker, Method::BasicGetEmpty) => {
                consumers.get_answered();
            }
            _ => return Ok(()),
        }
        self.weigh(channel)
    }
}
