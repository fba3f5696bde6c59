//! Signs of life for a side while the other side's bytes are dropped.
//!
//! A peer that sends messages sends no heartbeats. If its bytes are dropped, sizegate sends a sign of life
//! in their place, but only for bytes that have arrived. So the other side still notices when the peer is
//! gone.

use std::time::{Duration, Instant};

use crate::timer::Timer;

/// Decides when one side is sent a sign of life.
#[derive(Debug, Default)]
pub(crate) struct KeepAlive {
    /// Milliseconds from dropped bytes to the sign of life; 0 if the side expects none.
    delay: u32,
    /// Whether bytes for this side were dropped, and nothing was sent to it since.
    is_owed: bool,
    timer: Timer,
}

impl KeepAlive {
    /// Sets by how many milliseconds a sign of life may be late; 0 if the side expects none.
    pub(crate) fn set_delay(&mut self, milliseconds: u32) {
        self.delay = milliseconds;
    }

    /// Records that bytes for this side were dropped.
    #[inline]
    pub(crate) fn dropped(&mut self) {
        self.is_owed = self.delay > 0;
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
        self.is_owed = false;
    }

    /// When the next sign of life is due.
    #[inline]
    pub(crate) fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        let delay = || Duration::from_millis(self.delay.into());
        self.timer.set(self.is_owed.then(delay), now)
    }

    /// Whether a sign of life is due. If so, it counts as sent.
    pub(crate) fn take_due(&mut self, now: Instant) -> bool {
        self.timer.is_over(now) && std::mem::take(&mut self.is_owed)
    }
}
