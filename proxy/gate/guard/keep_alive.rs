//! Signs of life for a side while the other side's bytes are dropped.
//!
//! A peer that sends messages sends no heartbeats. If its bytes are dropped, sizegate sends a sign of life
//! instead, but only for bytes that have arrived. So the other side still notices when the peer is
//! gone.

use std::time::{Duration, Instant};

use crate::timer::Timer;

/// Decides when one side is sent a sign of life.
#[derive(Debug, Default)]
pub(crate) struct KeepAlive {
    /// The milliseconds within which the side expects bytes; 0 if it expects none.
    period: u32,
    /// A sign of life may be late by the period divided by this; at least 1 if there is a period.
    divisor: u8,
    /// Whether bytes for this side were dropped, and nothing was sent to it since.
    is_owed: bool,
    /// Whether bytes were sent to this side since the last call of [`KeepAlive::take_sent`].
    has_sent: bool,
    timer: Timer,
}

impl KeepAlive {
    /// Sets the period in milliseconds, and the part of it by which a sign of life may be late.
    pub(crate) fn set_period(&mut self, period: u32, divisor: u8) {
        (self.period, self.divisor) = (period, divisor);
    }

    pub(crate) fn period(&self) -> Option<Duration> {
        (self.period > 0).then(|| Duration::from_millis(self.period.into()))
    }

    /// Records that bytes for this side were dropped.
    #[inline]
    pub(crate) fn dropped(&mut self) {
        self.is_owed = self.period > 0;
    }

    /// Records that bytes for this side wait under a rate. The time counts from the last bytes sent.
    pub(crate) fn delayed(&mut self) {
        if !self.is_owed {
            self.timer = Timer::default();
        }
        self.dropped();
    }

    /// Records that bytes were sent to this side.
    #[inline]
    pub(crate) fn sent(&mut self) {
        (self.is_owed, self.has_sent) = (false, true);
    }

    pub(crate) fn take_sent(&mut self) -> bool {
        std::mem::take(&mut self.has_sent)
    }

    /// When the next sign of life is due.
    #[inline]
    pub(crate) fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        let delay = || Duration::from_millis(self.period.div_ceil(self.divisor.into()).into());
        self.timer.set(self.is_owed.then(delay), now)
    }

    /// Whether a sign of life is due. If so, it counts as sent.
    pub(crate) fn take_due(&mut self, now: Instant) -> bool {
        self.timer.is_over(now) && std::mem::take(&mut self.is_owed)
    }
}
