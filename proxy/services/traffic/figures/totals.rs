//! The messages of all clients together, in the last hour and the last day.
//!
//! The metrics count all messages since the start, so only their earlier sums are kept here. The messages over the
//! default limit are counted here, because they show what a higher default would still refuse.

use gate::{Direction, Histogram};
use tokio::time::Instant;

use super::history::{History, Period, Sums, SumsHistory};
use crate::services::traffic::{Figures, Load, Loads};

#[derive(Debug, Default)]
pub(crate) struct Totals {
    directions: [DirectionTotals; 2],
    denied_before: History<Loads>,
    /// The last reload of the limits.
    reloaded: Option<Instant>,
}

#[derive(Debug, Default)]
struct DirectionTotals {
    all_before: SumsHistory,
    /// Since the last reload. Only the sizes are counted.
    over_default: Sums,
    over_default_before: SumsHistory,
}

impl Totals {
    /// Keeps the sums at the beginning of a period. `all` are the messages since the start, by direction.
    pub(crate) fn begin(&mut self, period: Period, all: [Sums; 2], denied: Loads) {
        self.denied_before.begin(period, denied);
        for (totals, all) in self.directions.iter_mut().zip(all) {
            totals.all_before.begin(period, all);
            totals
                .over_default_before
                .begin(period, totals.over_default);
        }
    }

    pub(crate) fn add_over_default(&mut self, direction: Direction, size: u64) {
        if let Some(totals) = self.directions.get_mut(direction as usize)
            && let Some(count) = totals.over_default.counts.get_mut(Histogram::bucket(size))
        {
            *count += 1;
        }
    }

    /// Forgets the messages over the default, because that may have changed.
    pub(crate) fn forget_over_default(&mut self, now: Instant) {
        self.reloaded = Some(now);
        for totals in &mut self.directions {
            totals.over_default = Sums::default();
            totals.over_default_before = SumsHistory::default();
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
        let [to_broker, to_client] = &self.directions;
        Figures {
            sent: to_broker.all_before.latest(sent),
            received: to_client.all_before.latest(received),
        }
    }

    /// The messages over the default limit by direction, for the last hour and the last day.
    pub(crate) fn over_default(&self) -> Figures<Sums> {
        let directions = self.directions.each_ref();
        let [sent, received] =
            directions.map(|totals| totals.over_default_before.latest(totals.over_default));
        Figures { sent, received }
    }
}
