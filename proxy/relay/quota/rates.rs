//! The rates of one connection: whether its next message may pass, and when.

use std::sync::Arc;
use std::task::{Context, Poll};

use gate::policy::QuotaKind;
use tokio::sync::OwnedSemaphorePermit;
use tokio_util::sync::PollSemaphore;

use crate::quotas::{Bucket, Nanos};

/// A rate that applies to a client.
#[derive(Debug)]
pub(super) struct Rate {
    pub(super) kind: QuotaKind,
    pub(super) rule: Arc<str>,
    pub(super) bucket: Arc<Bucket>,
}

/// All rates of a client. A message waits for one after the other.
#[derive(Debug, Default)]
pub(super) struct Rates {
    rates: Vec<Rate>,
    /// The number of rates that the next message has passed.
    passed: usize,
    /// All that was charged.
    charged: Amount,
    /// What was charged when the last message began; `charged_before <= charged` in both fields.
    charged_before: Amount,
    position: Position,
}

/// Traffic in the units of both kinds of rate.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Amount {
    pub(super) messages: u64,
    pub(super) bytes: u64,
}

/// The connection's position among those that wait for one bucket.
///
/// ```text
/// None --no credit--> Queued --> First --credit--> Passing --the message is charged--> None
/// ```
#[derive(Debug, Default)]
enum Position {
    #[default]
    None,
    Queued(PollSemaphore),
    First(OwnedSemaphorePermit),
    /// The others wait until the message is charged, but no longer than this.
    Passing {
        until: Nanos,
        _permit: OwnedSemaphorePermit,
    },
}

impl Rates {
    pub(super) fn new(rates: Vec<Rate>) -> Self {
        Self {
            rates,
            ..Self::default()
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rates.is_empty()
    }

    #[inline]
    pub(super) fn counts_bytes(&self) -> bool {
        self.rates.iter().any(|rate| rate.kind == QuotaKind::Bytes)
    }

    pub(super) fn is_indebted(&self, now: Nanos) -> bool {
        self.rates.iter().any(|rate| rate.bucket.is_indebted(now))
    }

    /// A number of bytes that cannot contain more than the credit allows.
    #[inline]
    pub(super) fn safe_len(&self, now: Nanos) -> usize {
        // Connections that queue at a bucket send one message at a time.
        if !matches!(self.position, Position::None) {
            return 0;
        }
        let lens = self.rates.iter().map(|rate| match rate.kind {
            QuotaKind::Messages => rate.bucket.credit(now).saturating_mul(MIN_MESSAGE),
            _ => rate.bucket.credit(now),
        });
        lens.min()
            .and_then(|len| len.try_into().ok())
            .unwrap_or(usize::MAX)
    }

    /// The rule for which the next message has to wait, if any. The task is woken when it is first in the
    /// queue, and has to wake itself at [`Rates::deadline`].
    pub(super) fn poll_blocking(&mut self, cx: &mut Context<'_>, now: Nanos) -> Option<&Arc<str>> {
        while let Some(Rate { bucket, rule, .. }) = self.rates.get(self.passed) {
            if let Position::Queued(queue) = &mut self.position {
                match queue.poll_acquire(cx) {
                    Poll::Ready(Some(permit)) => self.position = Position::First(permit),
                    _ => return Some(rule),
                }
            }

            if bucket.credit(now) > 0 {
                self.passed += 1;
                debug_assert!(self.passed <= self.rates.len());
                self.position = match std::mem::take(&mut self.position) {
                    Position::First(_permit) => Position::Passing {
                        until: now + MAX_PASSING,
                        _permit,
                    },
                    position => position,
                };
            } else if let Position::First(_) = self.position {
                return Some(rule);
            } else {
                self.position = Position::Queued(PollSemaphore::new(bucket.queue()));
            }
        }

        None
    }

    /// Records that the gate has begun the message that passed.
    pub(super) fn begun(&mut self) {
        (self.passed, self.charged_before) = (0, self.charged);
    }

    /// The messages and the bytes that were charged since [`Rates::begun`].
    pub(super) fn last_charge(&self) -> Amount {
        debug_assert!(self.charged_before.messages <= self.charged.messages);
        debug_assert!(self.charged_before.bytes <= self.charged.bytes);
        Amount {
            messages: self.charged.messages - self.charged_before.messages,
            bytes: self.charged.bytes - self.charged_before.bytes,
        }
    }

    /// When the task has to run again. Lets the queue move on if a message takes too long to pass.
    pub(super) fn deadline(&mut self, now: impl FnOnce() -> Nanos) -> Option<Nanos> {
        let deadline = match self.position {
            Position::None | Position::Queued(_) => return None,
            Position::First(_) => self.rates.get(self.passed)?.bucket.ready_at(),
            Position::Passing { until, .. } => until,
        };
        if deadline <= now() && matches!(self.position, Position::Passing { .. }) {
            self.position = Position::None;
        }
        Some(deadline)
    }

    /// Leaves the queue, because the connection is held up by something else.
    pub(super) fn stand_back(&mut self) {
        if matches!(self.position, Position::Queued(_) | Position::First(_)) {
            self.position = Position::None;
        }
    }

    /// Charges messages and bytes that have passed, with one of the methods of a bucket.
    #[inline]
    pub(super) fn charge(&mut self, amount: Amount, charge: impl Fn(&Bucket, u64)) {
        let Amount { messages, bytes } = amount;
        self.charged.messages = self.charged.messages.saturating_add(messages);
        self.charged.bytes = self.charged.bytes.saturating_add(bytes);
        for rate in &self.rates {
            let is_bytes = rate.kind == QuotaKind::Bytes;
            let units = if is_bytes { bytes } else { messages };
            if units > 0 {
                charge(&rate.bucket, units);
            }
        }
        let is_charged = messages > 0 || self.rates.iter().all(|it| it.kind == QuotaKind::Bytes);
        if is_charged && matches!(self.position, Position::Passing { .. }) {
            self.position = Position::None;
        }
    }

    /// The rule that would delay the next message, in a dry run.
    pub(super) fn exhausted(&self, now: Nanos) -> Option<&Arc<str>> {
        let rate = self.rates.iter().find(|rate| rate.bucket.credit(now) == 0);
        rate.map(|rate| &rate.rule)
    }

    /// A rule under which more than `most` bytes would wait, in a dry run. Also returns the same rate with a burst
    /// that holds twice as much, if there can be one, and the bytes of that.
    pub(super) fn overflowing(
        &self,
        now: Nanos,
        most: u64,
    ) -> Option<(Arc<str>, Option<String>, u64)> {
        let Amount { messages, bytes } = self.charged;
        self.rates.iter().find_map(|rate| {
            let (size, unit) = match rate.kind {
                QuotaKind::Bytes => (1, "B"),
                _ => (bytes / messages.max(1), "msg"),
            };
            let backlog = rate.bucket.dry_backlog(now);
            let bytes = Some(backlog.saturating_mul(size)).filter(|bytes| *bytes > most)?;
            let burst = rate.bucket.burst_for(backlog.saturating_mul(2));
            Some((
                Arc::clone(&rate.rule),
                burst.map(|(amount, seconds)| format!("{amount}{unit}/{seconds}s")),
                bytes.saturating_mul(2),
            ))
        })
    }
}

/// The shortest message of any protocol, in bytes.
const MIN_MESSAGE: u64 = 4;
/// How long the others wait for a message that is counted only at its end.
const MAX_PASSING: Nanos = 250_000_000;
