//! Keeps the job of a worker that selects confirms and does not wait for them, as a listener in Spring does.
//!
//! Such a worker publishes its result and acknowledges its job at once. RabbitMQ's own limit closes the channel in
//! between, so the job stays. To tell this worker from one that waits, sizegate holds the nack back for a moment.
//! If the job is acknowledged meanwhile, the worker cannot have seen the nack, and sizegate closes the channel instead.
//!
//! A result does not name its job, and a close returns all open jobs to their queue. So this is done only if a prefetch
//! of 1 allows the channel just one. A client that has waited once gets its later nacks on that channel at once.

use std::time::{Duration, Instant};

use parsers::amqp091::Ack;

use super::{Refused, acknowledged};
use crate::guard::Jobs;
use crate::timer::Timer;

/// The nack for a message that may be the result of a job.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Nack {
    /// The client's number of the publish.
    pub(crate) number: u64,
    /// The reason for a close that may follow it.
    pub(crate) why: Refused,
}

/// The test of whether a worker waits for its nacks.
///
/// ```text
///         a result is refused beside the only job          the time is over
/// Untried ---------------------------------------> Holding ----------------> ClientWaits
///    ^                                                |
///    +---- the nack is released early, as at a close -+
/// ```
#[derive(Debug, Default)]
pub(crate) enum NackWait {
    #[default]
    Untried,
    Holding(Box<HeldNack>),
    ClientWaits,
}

/// A nack that the client has not been sent.
#[derive(Debug)]
pub(crate) struct HeldNack {
    nack: Nack,
    /// The tag of the channel's only job.
    job: u64,
    timer: Timer,
}

impl NackWait {
    /// A worker that does not wait acknowledges within milliseconds, unless its runtime pauses. One that waits often
    /// gives up after a second.
    const MAX: Duration = Duration::from_millis(500);

    pub(crate) fn is_untried(&self) -> bool {
        matches!(self, Self::Untried)
    }

    /// Holds the nack for what may be the result of the job with this tag.
    pub(crate) fn hold(&mut self, nack: Nack, job: u64) {
        debug_assert!(self.is_untried());
        let timer = Timer::default();
        *self = Self::Holding(Box::new(HeldNack { nack, job, timer }));
    }

    /// The number of the held nack.
    pub(crate) fn held(&self) -> Option<u64> {
        match self {
            Self::Holding(held) => Some(held.nack.number),
            Self::Untried | Self::ClientWaits => None,
        }
    }

    /// Whether an ack of the client is for the job of a held nack, and no other is `open`.
    pub(crate) fn is_overtaken_by(&self, ack: Ack, open: &Jobs) -> bool {
        matches!(self, Self::Holding(held) if open.only() == Some(held.job) && acknowledged(ack).contains(&held.job))
    }

    /// Returns the held nack before its time is over.
    pub(crate) fn release(&mut self) -> Option<Nack> {
        match std::mem::take(self) {
            Self::Holding(held) => Some(held.nack),
            other => {
                *self = other;
                None
            }
        }
    }

    pub(crate) fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        match self {
            Self::Holding(held) => held.timer.set(Some(Self::MAX), now),
            Self::Untried | Self::ClientWaits => None,
        }
    }

    /// Returns the held nack if the client has waited long enough.
    pub(crate) fn take_due(&mut self, now: Instant) -> Option<Nack> {
        let Self::Holding(held) = self else {
            return None;
        };
        if !held.timer.is_over(now) {
            return None;
        }
        let nack = self.release();
        *self = Self::ClientWaits;
        nack
    }
}
