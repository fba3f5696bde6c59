//! The transaction of a channel, and the consumer that it may block.
//!
//! In a transaction, sizegate's reject takes effect with the client's next commit. Until then the refused delivery
//! counts against the prefetch. A client commits after it has received something, so a consumer whose prefetch is full
//! of refused deliveries would wait for ever. sizegate must not commit on its behalf, so it closes the channel.
//!
//! That is the last resort, because the broker then keeps the message, and it blocks the next consumer too. With a
//! prefetch of 2 and one refused delivery, the next message still arrives, and its commit removes both.

use std::time::{Duration, Instant};

use super::prefetch::Fill;
use super::{Consumers, Refused};
use crate::guard::Jobs;
use crate::protocols::amqp091::incoming::ContentMethod;
use crate::timer::Timer;

/// What has happened on a channel since its last commit.
#[derive(Debug, Default)]
pub(crate) struct Transaction {
    /// The number of earlier commits.
    number: u64,
    /// The acknowledgements and rejects that sizegate has sent on the client's behalf.
    settled: Vec<u8>,
    /// The client's messages that the broker stores at the commit.
    published: u64,
    /// Whether the client has received or sent a message, and so has a reason of its own to commit.
    has_work: bool,
    /// Whether the client has acknowledged or rejected a delivery.
    has_answer: bool,
    /// Whether it may commit without such a reason, as a timer does. It has done so before, or it publishes, or
    /// the refused message has come back, perhaps because an earlier channel was closed before its timer.
    may_commit_by_itself: bool,
    /// Whether the broker has not answered the last commit.
    is_committing: bool,
    wait: CommitWait,
}

/// The wait for the commit that makes sizegate's reject count. Each state has the reason for the latest refusal.
///
/// ```text
///      a delivery is refused           its prefetch is full           the time is over
/// None ---------------------> Rejected --------------------> Blocked -----------------> the channel is closed
///  ^                           |    ^                          | |
///  |                           |    +-- the consumers change --+ |
///  +--------- commit ----------+---------------------------------+
/// ```
#[derive(Debug, Default)]
enum CommitWait {
    #[default]
    None,
    Rejected(Refused),
    /// The timer runs while the client holds no job.
    Blocked(Refused, Timer),
}

/// A delivery that sizegate rejects in a transaction.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RefusedDelivery {
    pub(crate) consumer: Box<[u8]>,
    pub(crate) why: Refused,
    pub(crate) is_redelivered: bool,
}

impl Transaction {
    /// Records the client's commit, which begins the next transaction.
    pub(crate) fn commit(&mut self) {
        *self = Self {
            number: self.number + 1,
            is_committing: true,
            may_commit_by_itself: self.may_commit_by_itself || !self.has_work,
            ..Self::default()
        };
    }

    /// Records a rollback. Returns the number of the messages that it discards.
    pub(crate) fn roll_back(&mut self) -> u64 {
        std::mem::take(&mut self.published)
    }

    pub(crate) fn commit_ok(&mut self) {
        self.is_committing = false;
    }

    pub(crate) fn is_committing(&self) -> bool {
        self.is_committing
    }

    pub(crate) fn number(&self) -> u64 {
        self.number
    }

    /// Keeps a frame that sizegate has sent on the client's behalf.
    pub(crate) fn keep(&mut self, settles: &[u8]) {
        self.settled.extend_from_slice(settles);
    }

    /// The kept frames. A rollback undoes them, so they have to be sent again.
    pub(crate) fn settled(&self) -> &[u8] {
        &self.settled
    }

    /// Records a message that is forwarded in either direction.
    pub(crate) fn record_work(&mut self, method: &ContentMethod<'_>) {
        self.has_work = true;
        if let CommitWait::Blocked(_, timer) = &mut self.wait {
            *timer = Timer::default();
        }
        // A client can publish without a delivery, and the commit of that message also frees its consumer.
        if matches!(method, ContentMethod::Publish(_)) {
            self.may_commit_by_itself = true;
            self.published += 1;
        }
    }

    pub(crate) fn record_answer(&mut self) {
        self.has_answer = true;
    }

    /// Whether an acknowledgement or a reject of the client waits for the commit.
    pub(crate) fn has_answer(&self) -> bool {
        self.has_answer
    }

    /// Records a delivery that sizegate has rejected, and how it has filled its prefetch.
    pub(crate) fn record_refusal(&mut self, delivery: RefusedDelivery, fill: Fill) {
        self.may_commit_by_itself |= delivery.is_redelivered;
        match &mut self.wait {
            CommitWait::None => self.wait = CommitWait::Rejected(delivery.why),
            CommitWait::Rejected(why) | CommitWait::Blocked(why, _) => *why = delivery.why,
        }
        self.record_fill(fill);
    }

    /// Records how a delivery has filled its prefetch.
    pub(crate) fn record_fill(&mut self, fill: Fill) {
        if fill == Fill::Unblocked {
            return;
        }
        self.wait = match (std::mem::take(&mut self.wait), fill) {
            (CommitWait::Rejected(why), Fill::Blocked) => {
                CommitWait::Blocked(why, Timer::default())
            }
            (CommitWait::Blocked(why, _), Fill::Exceeded) => CommitWait::Rejected(why),
            (wait, _) => wait,
        };
    }

    /// Forgets a blocked consumer, because the consumers or the prefetch have changed.
    pub(crate) fn unblock(&mut self) {
        self.record_fill(Fill::Exceeded);
    }

    /// Whether a reject waits for the commit.
    pub(crate) fn has_refusal(&self) -> bool {
        !matches!(self.wait, CommitWait::None)
    }

    /// When a blocked channel is to be closed. A client that holds a job commits when it is done, however long that
    /// takes.
    pub(crate) fn next_tick(
        &mut self,
        jobs: &Jobs,
        consumers: &Consumers,
        now: Instant,
    ) -> Option<Instant> {
        let patience = jobs.is_empty().then(|| self.patience(consumers));
        match &mut self.wait {
            CommitWait::Blocked(_, timer) => timer.set(patience, now),
            CommitWait::None | CommitWait::Rejected(_) => None,
        }
    }

    /// The reason for the close, if the client has not committed in time.
    pub(crate) fn take_due(&mut self, now: Instant) -> Option<Refused> {
        let CommitWait::Blocked(why, timer) = &mut self.wait else {
            return None;
        };
        let why = timer.is_over(now).then(|| why.clone())?;
        self.wait = CommitWait::None;
        Some(why)
    }

    /// The memory in bytes that grows with refusals.
    pub(crate) fn weight(&self) -> usize {
        match &self.wait {
            CommitWait::None => self.settled.len(),
            CommitWait::Rejected(why) | CommitWait::Blocked(why, _) => {
                self.settled.len() + why.text.len()
            }
        }
    }

    /// How long a blocked client may take to commit by itself.
    fn patience(&self, consumers: &Consumers) -> Duration {
        if self.has_work || self.may_commit_by_itself || consumers.are_several() {
            BATCH_WAIT
        } else {
            IDLE_WAIT
        }
    }
}

/// The wait for a client that has nothing to commit. Some commit every second all the same.
const IDLE_WAIT: Duration = Duration::from_secs(3);
/// The wait for a client that is likely to commit: after a message for another consumer, or with a timer, as for a batch
/// that is one message short. A close before that commit would undo the reject again and again.
const BATCH_WAIT: Duration = Duration::from_mins(1);
