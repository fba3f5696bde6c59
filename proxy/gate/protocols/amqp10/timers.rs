//! Limits how long a close waits.

use std::time::{Duration, Instant};

use super::connection::Connection;
use crate::walk;

impl Connection {
    /// When a side may need an empty frame, or something has waited long enough.
    pub(super) fn next_timer(&mut self, now: Instant) -> Option<Instant> {
        let closes = self.pending_close.is_some().then_some(MOST_WAIT);
        let waits = self.presettled.delays_close.then_some(MOST_WAIT);
        let timers = [
            walk::next_tick(self, now),
            self.reports.next_tick(now),
            self.close_timer.set(closes, now),
            self.presettled.outcome_timer.set(waits, now),
        ];
        timers.into_iter().flatten().min()
    }

    /// Does what is due.
    pub(super) fn end_timers(&mut self, now: Instant) {
        if self.close_timer.is_over(now) {
            self.close_now();
        }
        self.presettled.has_waited |= self.presettled.outcome_timer.is_over(now);
        self.reports.tick(now);
        walk::tick(self, now);
    }
}

/// How long a close waits for the end of its message, and a detach, an end or a close for outcomes.
const MOST_WAIT: Duration = Duration::from_secs(1);
