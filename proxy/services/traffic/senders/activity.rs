//! What has passed in the last seconds, and in the current slots of the [`timeline`](crate::services::traffic::timeline).
//!
//! Both are differences to earlier readings of counters that exist anyway, so a message costs nothing.

use crate::services::traffic::figures::history::Period;
use crate::services::traffic::{Figures, Latest, Load, Loads, LoginFigures};

/// What only a running sizegate knows about a client or a user.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Recent {
    /// The forwarded messages of the last seconds.
    pub(crate) loads: Loads,
    /// The messages that were really refused, and not forwarded by a dry run.
    pub(crate) denied: Figures<Load>,
    /// Whether its sums may lack messages from a time without a row.
    pub(crate) is_partial: Latest<bool>,
    pub(crate) logins: Option<LoginFigures>,
    /// Whether it is a user with messages in several vhosts.
    pub(crate) has_several_vhosts: bool,
}

/// Earlier readings of the counters of a client or a user. `now` is the current reading.
#[derive(Debug, Default)]
pub(super) struct Activity {
    seconds: LastSeconds<Loads>,
    before_slot: Latest<Loads>,
}

impl Activity {
    pub(crate) fn end_second(&mut self, now: Loads) {
        self.seconds.push(now);
    }

    /// Ends a slot with the second that has just ended, and returns its messages.
    pub(crate) fn end_slot(&mut self, period: Period) -> Loads {
        let [now, ..] = self.seconds.0;
        now.since(std::mem::replace(self.before_slot.of_mut(period), now))
    }

    /// Leaves out messages that were added to the counters now, but have passed earlier.
    pub(crate) fn skip(&mut self, earlier: Loads) {
        let Latest { hour, day } = &mut self.before_slot;
        for reading in self.seconds.0.iter_mut().chain([hour, day]) {
            *reading = reading.plus(earlier);
        }
    }

    pub(crate) fn recent(&self, now: Loads) -> Loads {
        now.since(self.seconds.oldest())
    }

    pub(crate) fn in_slot(&self, period: Period, now: Loads) -> Loads {
        now.since(*self.before_slot.of(period))
    }
}

/// A value from the beginning of each of the last ten seconds, the newest first.
#[derive(Debug, Default)]
pub(crate) struct LastSeconds<T>([T; 10]);

impl<T: Copy> LastSeconds<T> {
    pub(crate) fn push(&mut self, value: T) {
        self.0.rotate_right(1);
        let [newest, ..] = &mut self.0;
        *newest = value;
    }

    pub(crate) fn oldest(&self) -> T {
        let [.., oldest] = self.0;
        oldest
    }
}
