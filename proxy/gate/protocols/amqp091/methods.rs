//! Reads the methods of a channel that matter for its contents.

use parsers::amqp091::{
    Ack, BASIC_QOS, Channel, Consume, Fault, FrameHeader, Get, Method, QUEUE_DECLARE,
    QUEUE_DECLARE_OK, basic_qos, declared_queue, temporary_queue,
};

use super::Halt;
use super::channel::{ChannelMode, Confirms, Content, Supply};
use super::channels::Channels;
use super::connection::{Connection, Layer};
use super::frames::fault;
use super::handshake::unexpected;
use super::incoming::ContentMethod;
use super::stopping::TX_COMMIT_OK;
use super::temporary::QueueKind;
use crate::contract::{BrokerLimit, LimitSign, QueueId, Recorder, Side};
use crate::quirks::rabbitmq::exceeded_size;
use crate::walk::MAX_TO_SEND;

impl Connection {
    /// Reads a complete method on a channel.
    pub(super) fn channel_method(
        &mut self,
        from: Side,
        header: &FrameHeader,
        method: &Method<'_>,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        use {ChannelMode as Mode, Method as M};
        let channel = header.channel;
        let len = header.frame_len();
        if self.sides.of(from).layer < Layer::Opened {
            return Err(unexpected());
        }

        let content = ContentMethod::of(method);
        let Some(state) = self.channels.get_mut(channel) else {
            return match (from, method, content) {
                (Side::Client, M::ChannelOpen, _) => self.channel_open(channel).map(|()| len),
                (_, _, Some(it)) if it.sender() == from => {
                    Err(fault(1, Fault::ChannelNotOpen(channel.0)))
                }
                (_, _, Some(_)) => Err(unexpected()),
                _ => Ok(len),
            };
        };

        // No method may interrupt a content (AMQP 0-9-1 §4.2.6).
        if !matches!(state.contents.of(from), Content::None)
            || content.is_some_and(|it| it.sender() != from)
        {
            return Err(unexpected());
        }
        if let Some(content) = content {
            if from == Side::Client && state.outbox.len(Side::Client) > MAX_TO_SEND {
                return Err(Halt::Wait);
            }
            return self.content_method(from, header, content, input, recorder);
        }

        if let M::BasicConsume(Consume { no_ack, .. }) | M::BasicGet(Get { no_ack, .. }) = method {
            match no_ack {
                true => self.no_ack_channels.add(channel),
                false => self.guard.deliveries.add_jobs(),
            }
        }

        let is_settling = matches!(method, M::BasicAck(_) | M::BasicReject(_) | M::BasicNack(_));
        if from == Side::Client && !is_settling && !matches!(method, M::BasicGet(_)) {
            state.consumers.request();
        }

        if from == Side::Client {
            // Any other tag, such as 0 for all jobs, could cover skipped jobs, which the client has never seen.
            if is_settling && self.skips_jobs && !state.names_open_job(method) {
                return Err(Halt::drop(len));
            }
            if let M::BasicAck(ack) = method
                && state.nack_wait.is_overtaken_by(*ack, &state.jobs)
            {
                self.keep_job(channel);
                return Err(Halt::drop(len));
            }
            state.finish_jobs(method);
        }

        if let ChannelMode::Tx(transaction) = &mut state.mode
            && matches!(method, M::BasicCancel(_) | M::Other(BASIC_QOS))
        {
            transaction.unblock();
        }

        match (from, method, &mut state.mode) {
            (Side::Client, M::ChannelOpen, _) => self.channel_open(channel)?,
            (_, M::ChannelClose(close), _) => {
                if from == Side::Broker
                    && let Some(size) = exceeded_size(close.reply_text)
                {
                    self.guard
                        .report_limit(BrokerLimit::new(LimitSign::Refused, Some(size)));
                }
                return self.channel_close(from, channel, len);
            }
            (_, M::ChannelCloseOk, _) => {
                return self.channel_close_ok(from, channel, len, recorder);
            }
            (Side::Broker, M::ChannelOpenOk | M::ConfirmSelectOk, _) => {
                state.outbox.answered();
                self.send_parked(Side::Client, channel);
            }
            // A second confirm.select changes nothing, and in a transaction the broker refuses it.
            (Side::Client, M::ConfirmSelect { no_wait }, mode) => {
                if matches!(mode, Mode::Plain) {
                    *mode = Mode::Confirm(Confirms::default());
                }
                if !no_wait {
                    state.outbox.expect_answer();
                }
            }
            (Side::Broker, M::BasicAck(ack) | M::BasicNack(ack), Mode::Confirm(_)) => {
                self.confirm(channel, *ack, input.get(..len).unwrap_or_default())?;
            }
            (Side::Client, M::TxSelect, mode @ Mode::Plain) => *mode = Mode::Tx(Box::default()),
            (Side::Client, M::TxCommit, Mode::Tx(transaction)) => transaction.commit(),
            (Side::Broker, M::Other(TX_COMMIT_OK), Mode::Tx(transaction)) => {
                transaction.commit_ok();
                self.resume_stop(channel);
            }
            // A rollback also undoes sizegate's own acknowledgements and rejects, so they are sent again.
            (Side::Client, M::TxRollback, Mode::Tx(transaction)) => {
                transaction.roll_back();
                let again = transaction.settled().to_vec();
                self.send(Side::Broker, channel, &again);
            }
            (Side::Client, M::Other(BASIC_QOS), _) => {
                if let Some((count, scope)) = basic_qos(input.get(..len).unwrap_or_default()) {
                    state.consumers.set_prefetch(count, scope);
                }
            }
            (Side::Client, M::Other(QUEUE_DECLARE), _) => {
                let queue = input.get(..len).and_then(temporary_queue);
                self.temporary.declare(&mut state.queues, queue);
            }
            (Side::Broker, M::Other(QUEUE_DECLARE_OK), _) => {
                let name = input.get(..len).and_then(declared_queue);
                self.temporary
                    .declare_ok(&mut state.queues, name.unwrap_or_default());
            }
            _ => self.consumes(from, header, method)?,
        }

        Ok(len)
    }

    /// Reads an ack or a nack of the broker, and replaces its frame if the client needs other numbers.
    fn confirm(&mut self, channel: Channel, ack: Ack, frame: &[u8]) -> Result<(), Halt> {
        let weight = self.channels.weight();
        let Some(state) = self.channels.get_mut(channel) else {
            return Ok(());
        };
        let ChannelMode::Confirm(confirms) = &mut state.mode else {
            return Ok(());
        };

        // Confirms out of order must not end the connection, nor the watch over its jobs.
        if weight >= Channels::MAX_WEIGHT / 4 {
            confirms.forget_gaps();
        }
        let held = state.nack_wait.held();
        let cannot_split =
            |held| confirms.published() - held > MAX_PAST_HELD_NACK || !confirms.are_exact();
        if ack.multiple && held.is_some_and(cannot_split) {
            self.release_nack(channel);
            return self.confirm(channel, ack, frame);
        }

        let (earlier, last) = confirms.confirm(ack, held);
        let is_replaced = !earlier.is_empty() || last != ack;
        if is_replaced {
            let stream = &mut self.sides.client.stream;
            for part in earlier {
                stream.to_send.extend_from_slice(frame);
                set_last_confirm(&mut stream.to_send, frame.len(), part);
            }
            stream.release(frame);
            set_last_confirm(&mut stream.to_send, frame.len(), last);
        }

        if state.confirm_wait.is_waiting() && !state.has_unconfirmed() {
            self.release_close(channel);
        }
        self.weigh(channel)?;
        self.close_if_confirmed();
        match is_replaced {
            true => Err(Halt::drop(frame.len())),
            false => Ok(()),
        }
    }

    /// Whether a receive limit may depend on the queue of a consumer.
    pub(super) fn needs_queues(&self) -> bool {
        self.guard.settings().may_change || self.guard.heeds_addresses(Side::Broker)
    }

    /// Whether sizegate knows which deliveries are acknowledged. It must know that to answer the broker.
    /// Watching the jobs of workers needs it too, but that watch stops before the connection reaches its ceiling.
    #[inline]
    pub(super) fn follows_consumers(&self) -> bool {
        self.answers_broker || self.watches_jobs
    }

    /// Records which deliveries are acknowledged. In a shutdown, it drops requests for jobs and the answers to sizegate.
    fn consumes(
        &mut self,
        from: Side,
        header: &FrameHeader,
        method: &Method<'_>,
    ) -> Result<(), Halt> {
        let channel = header.channel;
        if self.watches_jobs && self.channels.weight() >= Channels::MAX_WEIGHT / 2 {
            self.watches_jobs = false;
        }
        if !self.follows_consumers() {
            return Ok(());
        }

        // Queue names and prefetches are kept only below half the ceiling, so that they never end a connection.
        let has_room = self.channels.weight() < Channels::MAX_WEIGHT / 2;
        let has_spare_room = self.channels.weight() < Channels::MAX_WEIGHT / 8;
        let keeps_queue = self.needs_queues() && has_room;
        let Some(state) = self.channels.get_mut(channel) else {
            return Ok(());
        };

        let mut supply = Supply::Other;
        if let Method::BasicConsume(Consume {
            queue,
            no_ack: false,
            ..
        })
        | Method::BasicGet(Get {
            queue,
            no_ack: false,
        }) = method
        {
            let kind = self.temporary.consume(&mut state.queues, queue);
            if kind == QueueKind::Lasting {
                let id = || QueueId::new(self.guard.identity().vhost, queue);
                match method {
                    Method::BasicGet(_) => state.consumers.poll(id),
                    _ => supply = Supply::LastingJobs(id()),
                }
                if !self.guard.job_supply.is_open() {
                    self.withhold_jobs();
                    return Err(Halt::drop(header.frame_len()));
                }
            }
        }

        let consumers = &mut state.consumers;
        match (from, method) {
            (Side::Client, Method::BasicConsume(consume)) => {
                let queue = if keeps_queue { consume.queue } else { b"" };
                let prefetch = has_room.then(|| consumers.next_prefetch());
                consumers.consume(&Consume { queue, ..*consume }, prefetch, supply);
            }
            (Side::Broker, Method::BasicConsumeOk(tag)) => {
                consumers.consume_ok(tag);
                self.resume_stop(channel);
            }
            (Side::Client, Method::BasicCancel(it)) if it.no_wait => {
                consumers.cancel(it.consumer_tag)
            }
            (Side::Client, Method::BasicCancel(it)) => consumers.await_cancel_ok(it.consumer_tag),
            (Side::Broker, Method::BasicCancelOk(tag)) if consumers.is_stopping(tag) => {
                consumers.end(tag);
                return Err(Halt::drop(header.frame_len()));
            }
            // The broker has cancelled it too, but still answers sizegate.
            (Side::Broker, Method::BasicCancel(it)) if consumers.is_stopping(it.consumer_tag) => {}
            (Side::Broker, Method::BasicCancelOk(tag)) => consumers.cancel_ok(tag),
            // Most of these never return, so they must leave room for the queue names of running consumers.
            (Side::Broker, Method::BasicCancel(it)) if has_spare_room => {
                consumers.suspend(it.consumer_tag)
            }
            (Side::Broker, Method::BasicCancel(it)) => consumers.end(it.consumer_tag),
            (Side::Client, Method::BasicGet(get)) => consumers.get(get),
            (Side::Broker, Method::BasicGetEmpty) => consumers.get_answered(),
            _ => return Ok(()),
        }

        self.weigh(channel)
    }
}

/// Changes the ack or nack of `len` bytes at the end of `out`. All its other bits are kept.
fn set_last_confirm(out: &mut [u8], len: usize, ack: Ack) {
    let at = out.len() - len + Ack::DELIVERY_TAG_AT;
    if let Some([tag @ .., bits]) = out.get_mut(at..at + 9) {
        tag.copy_from_slice(&ack.delivery_tag.to_be_bytes());
        *bits = *bits & !1 | u8::from(ack.multiple);
    }
}

/// Behind a held nack, each publish is confirmed in a frame of its own. With more of them, the nack is sent instead.
const MAX_PAST_HELD_NACK: u64 = 1_024;
