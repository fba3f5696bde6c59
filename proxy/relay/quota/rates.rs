//! The rates of one connection: whether its next message may pass, and when.
//!
//! A message passes without credit in two cases:
//!
//! - A dry run delays nothing, and only reports what it would have done.
//! - In an *overdraft*, waiting would lose messages, for example because the client has left. They pass at once, and
//!   their client pays later. With 10 messages a second, a backlog of 30 is 3 seconds of *debt*.

use std::task::{Context, Poll};
use std::time::Duration;

use policy::{Mode, QuotaKind, RuleLabel};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;
use tokio_util::sync::PollSemaphore;

use super::rate::Rate;
use crate::services::quotas::{Nanos, OpenDebt, nanos_since};

/// All rates of a client. A message waits for one after the other.
#[derive(Debug)]
pub(super) struct Rates {
    /// The time from which buckets count.
    start: Instant,
    mode: Mode,
    rates: Vec<Rate>,
    /// The number of rates that the next message has passed.
    passed: usize,
    /// All that was charged.
    charged: Amount,
    /// The messages that were charged when the last one began; `messages_before <= charged.messages`.
    messages_before: u64,
    position: QueuePosition,
    overdraft: Overdraft,
}

/// The messages that pass at once although the rate has no room for them. Their client is charged later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Overdraft {
    None,
    /// Those that were read ahead, because the cancel of a consumer waits behind them.
    Cancel,
    /// Those that were read ahead, because the client's next login would make the broker drop them.
    Takeover,
    /// All further ones, because the connection ends.
    All,
}

/// Traffic in the units of both kinds of rate.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Amount {
    pub(super) messages: u64,
    pub(super) bytes: u64,
}

impl Amount {
    /// The number that a rate of this kind counts.
    #[inline]
    pub(super) fn of(self, kind: QuotaKind) -> u64 {
        match kind {
            QuotaKind::Bytes => self.bytes,
            QuotaKind::Messages | QuotaKind::Connections => self.messages,
        }
    }
}

/// The connection's position among those that wait for one bucket.
///
/// ```text
/// None --no credit--> Queued --> First --credit--> Passing --the message is charged--> None
///   +--debt--> Indebted --it is paid--> None
/// ```
#[derive(Debug, Default)]
enum QueuePosition {
    #[default]
    None,
    /// It waits for its own debt until this time. Meanwhile it must not keep the others from the bucket.
    Indebted(Nanos),
    Queued(PollSemaphore),
    First(OwnedSemaphorePermit),
    /// The others wait until the message is charged, but no longer than this.
    Passing {
        until: Nanos,
        _permit: OwnedSemaphorePermit,
    },
}

impl Rates {
    pub(super) fn new(rates: Vec<Rate>, mode: Mode, start: Instant) -> Self {
        Self {
            start,
            mode,
            rates,
            passed: 0,
            charged: Amount::default(),
            messages_before: 0,
            position: QueuePosition::None,
            overdraft: Overdraft::None,
        }
    }

    /// Sets the rates of new rules. A reload must not forgive what the client owes under an unchanged rule, nor stop
    /// messages that may pass at once.
    pub(super) fn replace(&mut self, mut rates: Vec<Rate>, mode: Mode) {
        for rate in &mut rates {
            for earlier in &self.rates {
                rate.continue_from(earlier);
            }
        }
        *self = Self {
            overdraft: self.overdraft,
            ..Self::new(rates, mode, self.start)
        };
    }

    /// The time for the calls of one step.
    #[inline]
    pub(super) fn now(&self) -> Nanos {
        nanos_since(self.start)
    }

    pub(super) fn is_dry_run(&self) -> bool {
        self.mode == Mode::DryRun
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rates.is_empty()
    }

    #[inline]
    pub(super) fn counts_bytes(&self) -> bool {
        self.rates.iter().any(|rate| rate.kind == QuotaKind::Bytes)
    }

    /// Records the end of the connection, and returns the rules that its client has helped to evade.
    pub(super) fn leave(&self) -> impl Iterator<Item = RuleLabel> {
        let now = self.now();
        let evaded = self.rates.iter().filter(move |rate| rate.leave(now));
        evaded.map(|rate| rate.rule.clone())
    }

    /// Lets waiting messages pass at once. Returns whether more of them do than before.
    pub(super) fn allow_overdraft(&mut self, overdraft: Overdraft) -> bool {
        let mut rates = self.rates.iter();
        let lets_more_pass = match (self.overdraft, overdraft) {
            (current, Overdraft::All) => current != Overdraft::All,
            // Cancelling or logging in again and again would otherwise be a way around the rate.
            (Overdraft::None, Overdraft::Cancel) => {
                rates.all(|rate| rate.permits_cancel(self.now()))
            }
            (Overdraft::None, Overdraft::Takeover) => {
                !rates.any(|rate| rate.debt().is_large(self.now()))
            }
            _ => false,
        };
        if lets_more_pass {
            self.stand_back();
            self.overdraft = overdraft;
        }
        lets_more_pass
    }

    /// Whether these messages take so little time at each rate that a cancel behind them can hold no login.
    pub(super) fn is_small(&self, amount: Amount) -> bool {
        let mut rates = self.rates.iter();
        rates.all(|rate| rate.bucket.is_small_backlog(amount.of(rate.kind)))
    }

    /// The time that the slowest rate needs for these messages.
    pub(super) fn time_for(&self, amount: Amount) -> Duration {
        let times = self
            .rates
            .iter()
            .map(|it| it.bucket.time(amount.of(it.kind)));
        Duration::from_nanos(times.max().unwrap_or(0))
    }

    /// Makes the client wait again once the buffered messages that were allowed to pass at once are gone.
    #[inline]
    pub(super) fn slow_down(&mut self) {
        if self.overdraft != Overdraft::All {
            self.overdraft = Overdraft::None;
        }
    }

    pub(super) fn has_overdraft(&self) -> bool {
        self.overdraft != Overdraft::None
    }

    /// The debt for which the next message waits, if that is the reason.
    pub(super) fn delaying_debt(&self, now: Nanos) -> Option<OpenDebt> {
        let rate = self.rates.iter().find(|rate| rate.debt_ready_at() > now)?;
        rate.debt().open(now)
    }

    /// A number of bytes that cannot contain more than the credit allows.
    #[inline]
    pub(super) fn safe_len(&self, now: Nanos) -> usize {
        // Connections that queue at a bucket send one message at a time.
        if !matches!(self.position, QueuePosition::None) {
            return 0;
        }
        let lens = self.rates.iter().map(|rate| match rate.kind {
            QuotaKind::Messages => rate.credit(now).saturating_mul(MIN_MESSAGE),
            _ => rate.credit(now),
        });
        lens.min()
            .and_then(|len| len.try_into().ok())
            .unwrap_or(usize::MAX)
    }

    /// The rule for which the next message has to wait, if any. The task is woken when it is first in the
    /// queue, and has to wake itself at [`Rates::deadline`].
    pub(super) fn poll_blocking(&mut self, cx: &mut Context<'_>, now: Nanos) -> Option<&RuleLabel> {
        if let Some(rate) = self.rates.iter().find(|rate| rate.debt_ready_at() > now) {
            self.position = QueuePosition::Indebted(rate.debt_ready_at());
            return Some(&rate.rule);
        }
        if let QueuePosition::Indebted(_) = self.position {
            self.position = QueuePosition::None;
        }

        while let Some(Rate { bucket, rule, .. }) = self.rates.get(self.passed) {
            if let QueuePosition::Queued(queue) = &mut self.position {
                match queue.poll_acquire(cx) {
                    Poll::Ready(Some(permit)) => self.position = QueuePosition::First(permit),
                    _ => return Some(rule),
                }
            }

            if bucket.credit(now) > 0 {
                self.passed += 1;
                debug_assert!(self.passed <= self.rates.len());
                self.position = match std::mem::take(&mut self.position) {
                    QueuePosition::First(_permit) => QueuePosition::Passing {
                        until: now + MAX_PASSING,
                        _permit,
                    },
                    position => position,
                };
            } else if let QueuePosition::First(_) = self.position {
                return Some(rule);
            } else {
                self.position = QueuePosition::Queued(PollSemaphore::new(bucket.queue()));
            }
        }

        None
    }

    /// Records that the gate has begun the message that passed.
    pub(super) fn begun(&mut self) {
        self.passed = 0;
        self.messages_before = self.charged.messages;
        self.rates.iter_mut().for_each(Rate::begun);
    }

    /// Gives the allowance back for a message that the client has given up because sizegate had stopped reading. The
    /// client will try again, and its attempts would otherwise use up the rate.
    pub(super) fn waive_last_message(&mut self) {
        let now = self.now();
        // Several messages that have passed in one step cannot be told apart.
        if self.charged.messages - self.messages_before <= 1 {
            for rate in &mut self.rates {
                rate.waive_last_message(now);
            }
        }
    }

    /// When the task has to run again. Lets the queue move on if a message takes too long to pass.
    pub(super) fn deadline(&mut self) -> Option<Instant> {
        let deadline = match self.position {
            QueuePosition::None | QueuePosition::Queued(_) => return None,
            QueuePosition::First(_) => self.rates.get(self.passed)?.bucket.ready_at(),
            QueuePosition::Indebted(until) | QueuePosition::Passing { until, .. } => until,
        };
        if matches!(self.position, QueuePosition::Passing { .. }) && deadline <= self.now() {
            self.position = QueuePosition::None;
        }
        Some(self.start + Duration::from_nanos(deadline))
    }

    /// Leaves the queue, because the connection is held up by something else.
    pub(super) fn stand_back(&mut self) {
        if !matches!(self.position, QueuePosition::Passing { .. }) {
            self.position = QueuePosition::None;
        }
    }

    /// Charges messages and bytes that have passed.
    #[inline]
    pub(super) fn charge(&mut self, messages: u64, bytes: u64) {
        if messages == 0 && bytes == 0 {
            return;
        }
        let charge = match (self.mode, self.overdraft) {
            (Mode::DryRun, _) => Rate::charge_dry,
            (Mode::Enforce, Overdraft::None) => Rate::charge,
            (Mode::Enforce, Overdraft::Cancel) => Rate::charge_cancelled,
            (Mode::Enforce, Overdraft::Takeover | Overdraft::All) => Rate::charge_backlog,
        };

        let now = self.now();
        self.charged.messages = self.charged.messages.saturating_add(messages);
        self.charged.bytes = self.charged.bytes.saturating_add(bytes);
        for rate in &mut self.rates {
            let units = Amount { messages, bytes }.of(rate.kind);
            if units > 0 {
                charge(rate, now, units);
            }
        }

        let is_charged = messages > 0 || self.rates.iter().all(|it| it.kind == QuotaKind::Bytes);
        if is_charged && matches!(self.position, QueuePosition::Passing { .. }) {
            self.position = QueuePosition::None;
        }
    }

    /// The rule that would delay the next message, in a dry run.
    pub(super) fn exhausted(&self, now: Nanos) -> Option<&RuleLabel> {
        let rate = self.rates.iter().find(|rate| rate.bucket.credit(now) == 0);
        rate.map(|rate| &rate.rule)
    }

    /// A rule under which more than `most` bytes would wait, in a dry run. Also returns the same rate with a burst
    /// that holds twice as much, if there can be one, and the bytes of that.
    pub(super) fn overflowing(
        &self,
        now: Nanos,
        most: u64,
    ) -> Option<(RuleLabel, Option<String>, u64)> {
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
                rate.rule.clone(),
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

#[cfg(test)]
mod tests {
    use policy::Quota;

    use super::*;
    use crate::services::quotas::{Debtor, QuotaUsage};

    #[tokio::test(start_paused = true)]
    async fn only_a_message_that_has_passed_alone_is_waived() {
        let quota = Quota {
            kind: QuotaKind::Bytes,
            amount: 1_000,
            period: Duration::from_secs(1),
            rule: "--rate".into(),
        };
        for (messages, credit) in [(1, 1_000), (2, 400)] {
            let usage = std::sync::Arc::new(QuotaUsage::default());
            let bucket = usage
                .buckets
                .get(&quota, policy::OnExcess::Delay, [0; 2], 0);
            let rate = Rate::new(&quota, bucket, Debtor(0), &usage);
            let mut rates = Rates::new(vec![rate], Mode::Enforce, usage.start);
            rates.charge(messages, 600);
            rates.waive_last_message();
            assert_eq!(rates.safe_len(0), credit);
        }
    }
}
