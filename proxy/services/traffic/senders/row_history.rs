//! What a row of [`clients`](super::clients) or [`users`](super::users) remembers of its counters.
//!
//! The two tables count differently, because only clients have a histogram. But both derive their rates, their busiest
//! second, their part in a slot and their refusals from earlier readings, so a message costs nothing here.

use std::time::Duration;

use super::activity::{Activity, Recent};
use super::pace::{Busiest, Pace};
use crate::services::traffic::figures::history::{History, Period};
use crate::services::traffic::{Latest, Loads};

#[derive(Debug, Default)]
pub(super) struct RowHistory {
    denied_before: History<Loads>,
    pace: Pace,
    activity: Activity,
}

/// A reading of the counters of a row.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RowReading {
    pub(crate) all: Loads,
    /// Those of the messages that were refused.
    pub(crate) denied: Loads,
}

impl RowHistory {
    /// Ends a second. On a busy machine, it has `lasted` longer.
    pub(crate) fn end_second(&mut self, now: RowReading, lasted: Duration) {
        self.pace.end_second(now.messages(), lasted);
        self.activity.end_second(now.forwarded());
    }

    /// Keeps the reading at the beginning of a period.
    pub(crate) fn begin(&mut self, period: Period, now: RowReading) {
        self.denied_before.begin(period, now.denied);
        self.pace.begin(period);
    }

    /// Leaves out messages that were added to the counters now, but have passed earlier.
    pub(crate) fn skip(&mut self, earlier: RowReading) {
        self.pace.skip(earlier.messages());
        self.activity.skip(earlier.forwarded());
    }

    /// The forwarded messages of the current slot.
    pub(crate) fn in_slot(&self, period: Period, now: RowReading) -> Loads {
        self.activity.in_slot(period, now.forwarded())
    }

    /// Ends a slot with the second that has just ended, and returns its forwarded messages.
    pub(crate) fn end_slot(&mut self, period: Period) -> Loads {
        self.activity.end_slot(period)
    }

    pub(crate) fn busiest(&self, now: RowReading) -> Busiest {
        self.pace.busiest(now.messages())
    }

    pub(crate) fn recent(&self, now: RowReading, is_partial: Latest<bool>) -> Recent {
        Recent {
            loads: self.activity.recent(now.forwarded()),
            denied: self.denied_before.loads(now.denied),
            is_partial,
            ..Recent::default()
        }
    }
}

impl RowReading {
    fn forwarded(self) -> Loads {
        self.all.since(self.denied)
    }

    /// By direction.
    fn messages(self) -> [u64; 2] {
        [self.all.sent.messages, self.all.received.messages]
    }
}
