//! The messages of all clients together, in the last hour and the last day.
//!
//! The metrics count all messages since the start, so only their earlier sums are kept here. The messages over the
//! default limit are counted here, because they show what a higher default would still refuse.

use gate::Histogram;
use policy::Direction;
use tokio::time::Instant;

use super::history::{History, Period, Sums};
use crate::services::traffic::{ByDirection, Figures, Load, Loads};

#[derive(Debug, Default)]
pub(crate) struct Totals {
    directions: ByDirection<DirectionTotals>,
    denied_before: History<Loads>,
    /// The last reload of the limits.
    reloaded: Option<Instant>,
}

#[derive(Debug, Default)]
struct DirectionTotals {
    all_before: History<Sums>,
    /// Since the last reload. Only the sizes are counted.
    over_default: Sums,
    over_default_before: History<Sums>,
}

impl Totals {
    /// Keeps the sums at the beginning of a period. `all` are the messages since the start, by direction.
    pub(crate) fn begin(&mut self, period: Period, all: [Sums; 2], denied: Loads) {
        self.denied_before.begin(period, denied);
        for (direction, all) in Direction::ALL.into_iter().zip(all) {
            let totals = self.directions.of_mut(direction);
            totals.all_before.begin(period, all);
            totals
                .over_default_before
                .begin(period, totals.over_default);
        }
    }

    pub(crate) fn add_over_default(&mut self, direction: Direction, size: u64) {
        let counts = &mut self.directions.of_mut(direction).over_default.counts;
        if let Some(count) = counts.get_mut(Histogram::bucket(size)) {
            *count += 1;
        }
    }

    /// Forgets the messages over the default, because that may have changed.
    pub(crate) fn forget_over_default(&mut self, now: Instant) {
        self.reloaded = Some(now);
        for totals in [&mut self.directions.sent, &mut self.directions.received] {
            totals.over_default = Sums::default();
            totals.over_default_before = History::default();
        }
    }

    /// The refused messages of the last hour and the last day, from those since the start.
    pub(crate) fn denied(&self, now: Loads) -> Figures<Load> {
        self.denied_before.loads(now)
    }

    pub(crate) fn reloaded(&self) -> Option<Instant> {
        self.reloaded
    }

    /// All messages by direction, for the last hour and the last day, from those since the start.
    pub(crate) fn all(&self, [sent, received]: [Sums; 2]) -> Figures<Sums> {
        Figures {
            sent: self.directions.sent.all_before.latest(sent),
            received: self.directions.received.all_before.latest(received),
        }
    }

    /// The messages over the default limit by direction, for the last hour and the last day.
    pub(crate) fn over_default(&self) -> Figures<Sums> {
        Figures::new(|direction| {
            let totals = self.directions.of(direction);
            totals.over_default_before.latest(totals.over_default)
        })
    }
}
