//! Decides whether a client's next message is delayed, and charges the messages that pass.
//!
//! `rates` knows whether the buckets have credit. This file adds the two cases in which a message passes without it:
//!
//! - A dry run delays nothing, and only reports what it would have done.
//! - In an *overdraft*, waiting would lose messages, for example because the client has left. They pass at once, and
//!   their client pays later. With 10 messages a second, a backlog of 30 is 3 seconds of *debt*.

use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use gate::policy::Mode;
use tokio::time::Instant;

use super::events::Events;
use super::rate::Rate;
use super::rates::{Amount, Rates};
use crate::quotas::{Nanos, nanos_since};

/// The rates of one client, and how they apply now.
#[derive(Debug)]
pub(in crate::relay) struct Throttle {
    /// The time from which buckets count.
    start: Instant,
    mode: Mode,
    rates: Rates,
    overdraft: Overdraft,
    /// Whether the delay of the next message has been reported.
    is_reported: bool,
    /// In a dry run: the backlog in bytes that the burst of the latest forecast would hold.
    forecast: u64,
}

/// The messages that pass without their delay, as debt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::relay) enum Overdraft {
    None,
    /// Those that were read ahead, because the cancel of a consumer waits behind them.
    Cancel,
    /// Those that were read ahead, because the client's next login would make the broker drop them.
    Takeover,
    /// All further ones, because the connection ends.
    All,
}

impl Throttle {
    pub(super) fn new(start: Instant, mode: Mode) -> Self {
        Self {
            start,
            mode,
            rates: Rates::default(),
            overdraft: Overdraft::None,
            is_reported: false,
            forecast: 0,
        }
    }

    pub(super) fn set_mode(&mut self, mode: Mode) {
        self.mode = mode;
    }

    /// Sets the first rates, with the debts of the client's earlier connections.
    pub(super) fn log_in(&mut self, rates: Rates) {
        self.rates = rates;
        self.rates.log_in();
    }

    /// Sets the rates of new rules.
    pub(super) fn replace_rates(&mut self, mut rates: Rates) {
        rates.continue_from(&mut self.rates);
        self.rates = rates;
    }

    pub(super) fn has_rates(&self) -> bool {
        !self.rates.is_empty()
    }

    /// Whether one of the rates is for bytes.
    #[inline]
    pub(in crate::relay) fn counts_bytes(&self) -> bool {
        self.rates.counts_bytes()
    }

    /// The time for the calls of one step.
    #[inline]
    pub(in crate::relay) fn now(&self) -> Nanos {
        nanos_since(self.start)
    }

    /// See [`Rates::safe_len`].
    #[inline]
    pub(super) fn safe_len(&self, now: Nanos) -> usize {
        self.rates.safe_len(now)
    }

    /// The rule for which the next message has to wait, if any. At most `max_ahead` bytes can be read ahead.
    pub(super) fn poll_delay(
        &mut self,
        cx: &mut Context<'_>,
        now: Nanos,
        max_ahead: usize,
        events: &mut Events,
    ) -> Option<Arc<str>> {
        if self.has_overdraft() {
            return None;
        }

        let rule = match self.mode {
            Mode::Enforce => self.rates.poll_blocking(cx, now),
            Mode::DryRun => self.rates.exhausted(now),
        };
        let rule = Arc::clone(rule?);

        // The pacer asks again and again while one message waits.
        if !self.is_reported {
            self.is_reported = true;
            let debt = self.rates.delaying_debt(now).filter(|_| !self.is_dry_run());
            events.report_delay(Arc::clone(&rule), debt);
        }

        if self.is_dry_run() {
            self.forecast_overflow(now, max_ahead, events);
            return None;
        }
        Some(rule)
    }

    /// Records that the gate has begun the next message.
    pub(in crate::relay) fn begun(&mut self) {
        self.is_reported = false;
        self.rates.begun();
    }

    /// Charges messages and bytes that have passed.
    #[inline]
    pub(in crate::relay) fn charge(&mut self, messages: u64, bytes: u64) {
        if messages == 0 && bytes == 0 || self.rates.is_empty() {
            return;
        }
        let charge = match self.mode {
            Mode::DryRun => Rate::charge_dry,
            Mode::Enforce => match self.overdraft {
                Overdraft::None => Rate::charge,
                Overdraft::Cancel => Rate::charge_cancelled,
                Overdraft::Takeover | Overdraft::All => Rate::charge_backlog,
            },
        };
        let (amount, now) = (Amount { messages, bytes }, self.now());
        self.rates
            .charge(amount, |rate, units| charge(rate, now, units));
    }

    /// Makes the last message mere debt, because a full read-ahead has cut it off. Its sender will try again, and
    /// the attempts would otherwise use up the rate.
    pub(in crate::relay) fn waive_last_message(&mut self) {
        self.rates.waive_last_message(self.now());
    }

    /// Begins an overdraft. Returns whether more messages pass at once than before.
    pub(in crate::relay) fn allow_overdraft(&mut self, overdraft: Overdraft) -> bool {
        let lets_more_pass = match (self.overdraft, overdraft) {
            (current, Overdraft::All) => current != Overdraft::All,
            // Cancelling or logging in again and again would otherwise be a way around the rate.
            (Overdraft::None, Overdraft::Cancel) => self.rates.permit_cancel(self.now()),
            (Overdraft::None, Overdraft::Takeover) => !self.rates.has_large_debt(self.now()),
            _ => false,
        };
        if lets_more_pass {
            self.rates.stand_back();
            self.overdraft = overdraft;
        }
        lets_more_pass
    }

    /// Ends an overdraft for the messages that were read ahead.
    #[inline]
    pub(in crate::relay) fn slow_down(&mut self) {
        if self.overdraft != Overdraft::All {
            self.overdraft = Overdraft::None;
        }
    }

    pub(in crate::relay) fn has_overdraft(&self) -> bool {
        self.overdraft != Overdraft::None
    }

    /// Lets the owner's other connections go first, because this one cannot send now.
    pub(in crate::relay) fn stand_back(&mut self) {
        self.rates.stand_back();
    }

    /// See [`Rates::deadline`].
    pub(super) fn deadline(&mut self) -> Option<Instant> {
        let start = self.start;
        let deadline = self.rates.deadline(|| nanos_since(start))?;
        Some(start + Duration::from_nanos(deadline))
    }

    pub(super) fn is_dry_run(&self) -> bool {
        self.mode == Mode::DryRun
    }

    /// Reports if the messages that would wait no longer fit into the read-ahead, nor into the latest forecast.
    fn forecast_overflow(&mut self, now: Nanos, max_ahead: usize, events: &mut Events) {
        let room = self.forecast.max(max_ahead as u64);
        if let Some((rule, burst, bytes)) = self.rates.overflowing(now, room) {
            self.forecast = bytes;
            events.report_forecast(burst, rule);
        }
    }
}

#[cfg(test)]
mod tests {
    use gate::policy::{Quota, QuotaKind};

    use super::*;
    use crate::quotas::{DebtKeys, QuotaUsage};

    #[tokio::test(start_paused = true)]
    async fn only_a_message_that_has_passed_alone_is_waived() {
        let quota = Quota {
            kind: QuotaKind::Bytes,
            selectors: Vec::new(),
            amount: 1_000,
            period: Duration::from_secs(1),
            rule: "--rate".into(),
        };
        for (messages, credit) in [(1, 1_000), (2, 400)] {
            let usage = Arc::new(QuotaUsage::default());
            let bucket = usage.buckets.get(&quota, [0; 2], 0);
            let keys = DebtKeys {
                client: 0,
                address: 0,
            };
            let mut throttle = Throttle::new(usage.start, Mode::Enforce);
            throttle.log_in(Rates::new(vec![Rate::new(&quota, bucket, keys, &usage)]));
            throttle.charge(messages, 600);
            throttle.waive_last_message();
            assert_eq!(throttle.safe_len(0), credit);
        }
    }
}
