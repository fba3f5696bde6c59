//! One channel. Each of its parts is a type of its own, and [`ChannelState`] answers what depends on several.
//!
//! A channel has three timed waits, each a small state machine: [`NackWait`], [`ConfirmWait`], and that of a
//! [`Transaction`] for its commit.

mod close;
mod confirms;
mod consumers;
mod content;
mod nack_wait;
mod outbox;
mod prefetch;
mod transaction;

use std::ops::RangeInclusive;
use std::time::Instant;

use parsers::amqp091::{Ack, Method, MethodId};

pub(super) use self::close::{CloseOk, CloseState, ConfirmWait, Refused};
pub(super) use self::confirms::Confirms;
pub(super) use self::consumers::{Consumers, DroppedGet, Supply};
pub(super) use self::content::{Content, Fate, Replies};
pub(super) use self::nack_wait::Nack;
use self::nack_wait::NackWait;
use self::outbox::Outbox;
use self::prefetch::Delivered;
pub(super) use self::transaction::RefusedDelivery;
use self::transaction::Transaction;
use super::incoming::ContentMethod;
use super::temporary::ChannelQueues;
use crate::contract::{PerSide, Side};
use crate::guard::Jobs;
use crate::timer::earliest;

/// The state of a channel.
#[derive(Debug, Default)]
pub(super) struct ChannelState {
    pub(super) close_state: CloseState,
    /// Whether its publishes are confirmed, or part of a transaction.
    pub(super) mode: ChannelMode,
    /// The content that each side is sending.
    pub(super) contents: PerSide<Content>,
    pub(super) outbox: Outbox,
    pub(super) nack_wait: NackWait,
    pub(super) confirm_wait: ConfirmWait,
    /// The deliveries that the client has not acknowledged, by their tags.
    pub(super) jobs: Jobs,
    /// Which deliveries are acknowledged.
    pub(super) consumers: Consumers,
    pub(super) queues: ChannelQueues,
}

/// What applies to the publishes of a channel.
#[derive(Debug, Default)]
pub(super) enum ChannelMode {
    /// Nothing.
    #[default]
    Plain,
    /// The broker confirms each.
    Confirm(Confirms),
    /// They are part of a transaction.
    Tx(Box<Transaction>),
}

impl ChannelState {
    /// Whether nothing can be sent to a side on this channel now: a content is on its way to it, which
    /// no other frame may interrupt (AMQP 0-9-1 §4.2.6), or an answer of the broker has to come first.
    pub(super) fn must_wait(&self, to: Side) -> bool {
        let awaits_broker = match to {
            Side::Client => self.outbox.awaits_answer(),
            Side::Broker => self.confirm_wait.is_waiting(),
        };
        self.contents.of(to.other()).passes() || awaits_broker
    }

    /// Whether the broker has not confirmed all forwarded publishes.
    pub(super) fn has_unconfirmed(&self) -> bool {
        matches!(&self.mode, ChannelMode::Confirm(confirms) if !confirms.are_complete())
    }

    /// Whether the frames of a side are dropped, because sizegate has closed the channel towards the
    /// other.
    pub(super) fn discards(&self, from: Side) -> bool {
        match (&self.close_state, from) {
            (CloseState::Open | CloseState::Closing(_), _) => false,
            (CloseState::Refused(_) | CloseState::Left(_), Side::Broker) => false,
            (CloseState::Refused(_), Side::Client) => !self.contents.client.passes(),
            (CloseState::Left(_) | CloseState::AwaitingCloseOk, _) => true,
        }
    }

    /// Whether the next frames of a side's content are dropped because of a refusal.
    pub(super) fn drops_content(&self, from: Side) -> bool {
        match self.contents.of(from) {
            Content::Header(Fate::Dropped(_)) | Content::Body(Fate::Dropped(_), _) => true,
            _ => self.discards(from),
        }
    }

    /// Records a message that is forwarded in either direction. Returns whether the broker will confirm it.
    #[inline(always)]
    pub(super) fn record_forwarded(
        &mut self,
        method: &ContentMethod<'_>,
        follows_jobs: bool,
    ) -> bool {
        if let (ContentMethod::Publish(_), ChannelMode::Confirm(confirms)) =
            (method, &mut self.mode)
        {
            confirms.forward();
            return true;
        }
        self.record_in_transaction(method);
        if method.sender() == Side::Broker && follows_jobs {
            self.record_delivery(method);
        }
        false
    }

    /// See [`Transaction::roll_back`].
    pub(super) fn roll_back(&mut self) -> u64 {
        match &mut self.mode {
            ChannelMode::Tx(transaction) => transaction.roll_back(),
            ChannelMode::Plain | ChannelMode::Confirm(_) => 0,
        }
    }

    /// Records a delivery that sizegate has just rejected, if the channel has a transaction.
    pub(super) fn record_refused_delivery(&mut self, delivery: RefusedDelivery) {
        if let ChannelMode::Tx(transaction) = &mut self.mode {
            let fill =
                self.consumers
                    .fill(&delivery.consumer, transaction.number(), Delivered::Refused);
            transaction.record_refusal(delivery, fill);
        }
    }

    /// Records a message that is forwarded to the client. It is a job if the broker expects an acknowledgement.
    #[inline]
    fn record_delivery(&mut self, method: &ContentMethod<'_>) {
        let (tag, is_job) = match method {
            ContentMethod::Deliver(it) => (it.delivery_tag, self.consumers.serve(it.consumer_tag)),
            ContentMethod::GetOk(it) => (it.delivery_tag, self.consumers.is_answered(method)),
            ContentMethod::Publish(_) | ContentMethod::Return => return,
        };
        if is_job {
            self.jobs.add(tag, ());
        }
    }

    /// Records a message that is forwarded in either direction, if the channel has a transaction.
    #[inline]
    fn record_in_transaction(&mut self, method: &ContentMethod<'_>) {
        let ChannelMode::Tx(transaction) = &mut self.mode else {
            return;
        };
        transaction.record_work(method);
        if let ContentMethod::Deliver(deliver) = method
            && self.consumers.is_answered(method)
        {
            let (consumer, number) = (deliver.consumer_tag, transaction.number());
            transaction.record_fill(self.consumers.fill(consumer, number, Delivered::Forwarded));
        }
    }

    /// Records a method of the client, which may end jobs.
    pub(super) fn finish_jobs(&mut self, method: &Method<'_>) {
        let tags = match *method {
            Method::BasicAck(ack) | Method::BasicNack(ack) => acknowledged(ack),
            Method::BasicReject(reject) => reject.delivery_tag..=reject.delivery_tag,
            Method::Other(id) if BASIC_RECOVER.contains(&id) => 0..=u64::MAX,
            _ => return,
        };
        self.jobs.finish(tags);
        if let ChannelMode::Tx(transaction) = &mut self.mode {
            transaction.record_answer();
        }
    }

    /// Whether a method of the client has the tag of a job that the client holds.
    pub(super) fn names_open_job(&self, method: &Method<'_>) -> bool {
        let tag = match method {
            Method::BasicAck(ack) | Method::BasicNack(ack) => ack.delivery_tag,
            Method::BasicReject(reject) => reject.delivery_tag,
            _ => return false,
        };
        self.jobs.within(tag..=tag).next().is_some()
    }

    /// Whether the broker still counts a delivery as unacknowledged. In a transaction, it does so until the commit.
    pub(super) fn has_open_jobs(&self) -> bool {
        let awaits_commit =
            matches!(&self.mode, ChannelMode::Tx(transaction) if transaction.has_answer());
        self.close_state.is_open() && (self.jobs.is_any_surely_open() || awaits_commit)
    }

    /// The tag of the open job, if a prefetch of 1 rules out any other.
    pub(super) fn only_job(&self) -> Option<u64> {
        self.jobs
            .only()
            .filter(|_| self.consumers.allow_only_one_job())
    }

    /// The bytes that are missing from a refused body. On a closing channel, they may never arrive.
    pub(super) fn refused_left(&self, from: Side) -> u64 {
        match self.contents.of(from) {
            Content::Body(Fate::Dropped(_), left) if self.close_state.is_open() => *left,
            _ => 0,
        }
    }

    /// Whether one of its timed waits has begun, or may begin without a further refusal.
    pub(super) fn has_wait(&self) -> bool {
        let awaits_commit =
            matches!(&self.mode, ChannelMode::Tx(transaction) if transaction.has_refusal());
        self.nack_wait.held().is_some()
            || self.confirm_wait.is_waiting()
            || awaits_commit && self.close_state.is_open()
    }

    /// When its next wait ends.
    pub(super) fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        match &mut self.mode {
            ChannelMode::Tx(transaction) => transaction.next_tick(&self.jobs, &self.consumers, now),
            _ => earliest(
                self.nack_wait.next_tick(now),
                self.confirm_wait.next_tick(now),
            ),
        }
    }

    /// The reason to close an open channel whose client has not committed in time.
    pub(super) fn take_overdue_commit(&mut self, now: Instant) -> Option<Refused> {
        match &mut self.mode {
            ChannelMode::Tx(transaction) if self.close_state.is_open() => transaction.take_due(now),
            _ => None,
        }
    }

    /// The memory in bytes that grows with what the peers send.
    pub(super) fn weight(&self) -> usize {
        let mode = match &self.mode {
            ChannelMode::Plain => 0,
            ChannelMode::Confirm(confirms) => confirms.weight(),
            ChannelMode::Tx(transaction) => transaction.weight(),
        };
        let contents = self.contents.client.weight() + self.contents.broker.weight();
        mode + contents
            + self.outbox.len(Side::Client)
            + self.outbox.len(Side::Broker)
            + self.consumers.weight()
    }
}

/// The tags of the deliveries that a client's ack or nack is for.
pub(super) fn acknowledged(ack: Ack) -> RangeInclusive<u64> {
    match (ack.multiple, ack.delivery_tag) {
        (false, tag) => tag..=tag,
        // With `multiple`, the tag 0 stands for all deliveries (AMQP 0-9-1, basic.ack).
        (true, 0) => 0..=u64::MAX,
        (true, tag) => 0..=tag,
    }
}

/// basic.recover-async and basic.recover. Both return all unacknowledged deliveries to the broker.
const BASIC_RECOVER: [MethodId; 2] = [
    MethodId {
        class: 60,
        method: 100,
    },
    MethodId {
        class: 60,
        method: 110,
    },
];
