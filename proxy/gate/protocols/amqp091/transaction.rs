//! The transaction of a channel, and the consumer that it may block.
//!
//! In a transaction, sizegate's reject takes effect with the client's next commit. Until then the refused delivery
//! counts against the prefetch. A client commits after it has received something, so a consumer whose prefetch is full
//! of refused deliveries would wait for ever. sizegate must not commit on its behalf, so it closes the channel.
//!
//! That is the last resort, because the broker then keeps the message, and it blocks the next consumer too. With a
//! prefetch of 2 and one refused delivery, the next message still arrives, and its commit removes both.

use std::time::{Duration, Instant};

use parsers::amqp091::Channel;

use super::channel::{ChannelMode, CloseState, Refused};
use super::connection::Connection;
use super::incoming::ContentMethod;
use super::prefetch::{Delivered, Fill};
use crate::guard::Circumstances;
use crate::timer::{Timer, earliest};

/// What has happened on a channel since its last commit.
#[derive(Debug, Default)]
pub(super) struct Transaction {
    /// The number of earlier commits.
    number: u64,
    /// The acknowledgements and rejects that sizegate has sent on the client's behalf.
    settled: Vec<u8>,
    /// Whether the client has received or sent a message, and so has a reason of its own to commit.
    has_work: bool,
    /// Whether it may commit without such a reason, as a timer does. It has done so before, or it publishes, or
    /// the refused message has come back, perhaps because an earlier channel was closed before its timer.
    may_commit_by_itself: bool,
    /// Why the latest delivery was refused.
    refusal: Option<Refused>,
    /// Whether a prefetch is full, and holds a refused delivery.
    is_blocked: bool,
    /// Runs while it is blocked and the client holds no job.
    timer: Timer,
}

/// A delivery that sizegate rejects in a transaction.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RefusedDelivery {
    pub(super) consumer: Box<[u8]>,
    pub(super) why: Refused,
    pub(super) is_redelivered: bool,
}

impl Transaction {
    /// Records the client's commit, which begins the next transaction.
    pub(super) fn commit(&mut self) {
        *self = Self {
            number: self.number + 1,
            may_commit_by_itself: self.may_commit_by_itself || !self.has_work,
            ..Self::default()
        };
    }

    pub(super) fn number(&self) -> u64 {
        self.number
    }

    /// Keeps a frame that sizegate has sent on the client's behalf.
    pub(super) fn keep(&mut self, settles: &[u8]) {
        self.settled.extend_from_slice(settles);
    }

    /// The kept frames. A rollback undoes them, so they have to be sent again.
    pub(super) fn settled(&self) -> &[u8] {
        &self.settled
    }

    /// Records a message that is forwarded in either direction.
    pub(super) fn record_work(&mut self, method: &ContentMethod<'_>) {
        (self.has_work, self.timer) = (true, Timer::default());
        // A client can publish without a delivery, and the commit of that message also frees its consumer.
        self.may_commit_by_itself |= matches!(method, ContentMethod::Publish(_));
    }

    /// Records how a delivery has filled its prefetch.
    pub(super) fn record_fill(&mut self, fill: Fill) {
        match fill {
            Fill::Unblocked => {}
            Fill::Blocked => self.is_blocked = true,
            Fill::Exceeded => self.unblock(),
        }
    }

    /// Forgets a blocked consumer, because the consumers or the prefetch have changed.
    pub(super) fn unblock(&mut self) {
        (self.is_blocked, self.timer) = (false, Timer::default());
    }

    /// The memory in bytes that grows with refusals.
    pub(super) fn weight(&self) -> usize {
        self.settled.len() + self.refusal.as_ref().map_or(0, |it| it.text.len())
    }

    /// How long a blocked client may take to commit by itself.
    fn patience(&self, has_other_consumers: bool) -> Duration {
        if self.has_work || self.may_commit_by_itself || has_other_consumers {
            BATCH_WAIT
        } else {
            IDLE_WAIT
        }
    }
}

impl Connection {
    /// Records a delivery that sizegate has just rejected in a transaction.
    pub(super) fn refused_in_transaction(&mut self, channel: Channel, delivery: RefusedDelivery) {
        let blocking = Circumstances {
            blocks_its_consumer: true,
            ..Circumstances::default()
        };
        if self.guard.escalation(blocking).is_some()
            && let Some(state) = self.channels.get_mut(&channel)
            && let ChannelMode::Tx(transaction) = &mut state.mode
        {
            let (consumer, number) = (&delivery.consumer, transaction.number);
            transaction.record_fill(state.consumers.fill(consumer, number, Delivered::Refused));
            transaction.refusal = Some(delivery.why);
            transaction.may_commit_by_itself |= delivery.is_redelivered;
            self.uncommitted.insert(channel);
        }
    }

    /// When the next blocked channel is to be closed.
    #[cold]
    pub(super) fn next_blocked_tick(&mut self, now: Instant) -> Option<Instant> {
        let mut next = None;
        self.uncommitted.retain(|channel| {
            let Some(state) = self.channels.get_mut(channel) else {
                return false;
            };
            let ChannelMode::Tx(transaction) = &mut state.mode else {
                return false;
            };
            if transaction.refusal.is_none() || state.close_state != CloseState::Open {
                return false;
            }
            // A client that holds a job commits when it is done, however long that takes.
            let waits = transaction.is_blocked && state.jobs.is_empty();
            let wait = waits.then(|| transaction.patience(state.consumers.are_several()));
            next = earliest(next, transaction.timer.set(wait, now));
            true
        });
        next
    }

    /// Closes the channels whose clients have not committed in time.
    pub(super) fn close_blocked(&mut self, now: Instant) {
        for channel in self.uncommitted.clone() {
            if let Some(state) = self.channels.get_mut(&channel)
                && state.close_state == CloseState::Open
                && let ChannelMode::Tx(transaction) = &mut state.mode
                && transaction.timer.is_over(now)
                && let Some(why) = transaction.refusal.take()
            {
                self.refuse_channel(channel, why);
            }
        }
    }
}

/// The wait for a client that has nothing to commit. Some commit every second all the same.
const IDLE_WAIT: Duration = Duration::from_secs(3);
/// The wait for a client that is likely to commit: after a message for another consumer, or with a timer, as for a batch
/// that is one message short. A close before that commit would undo the reject again and again.
const BATCH_WAIT: Duration = Duration::from_secs(60);
