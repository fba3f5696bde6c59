//! The counters to which the connections of one user add without a lock.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use gate::Meter;
use policy::Direction;

use super::row_history::RowReading;
use crate::services::traffic::figures::SharedLoads;
use crate::services::traffic::figures::histogram::plausible;
use crate::services::traffic::{ByDirection, Count, Load, Loads};

pub(super) type Counts<T = u64> = ByDirection<Count<T>>;

/// Where a connection counts: in the row of its user, or for itself while there is none. None before the first message.
#[derive(Debug, Default)]
pub(crate) struct UserCounters(pub(crate) Option<Arc<Counters>>);

#[derive(Debug, Default)]
pub(crate) struct Counters {
    counts: Counts<AtomicU64>,
    pub(crate) denied: SharedLoads,
    is_listed: AtomicBool,
    /// Without a row: the traffic with which it has applied for one, and the period in which it first did, from 1.
    offered_bytes: AtomicU64,
    offered_messages: AtomicU64,
    first_period: AtomicU64,
}

impl UserCounters {
    /// Adds the messages of one turn. Returns whether the bytes or messages of an unlisted user have doubled, which only a sample
    /// can tell the list.
    #[inline]
    pub(crate) fn add(&mut self, meter: &Meter) -> bool {
        let counters = self.0.get_or_insert_default();
        let seen = meter.messages.iter().zip(&meter.sizes);
        let mut has_doubled = false;
        let tallies = [&counters.counts.sent, &counters.counts.received];
        for (tally, (&[allowed, denied, would_deny], sizes)) in tallies.into_iter().zip(seen) {
            let over = denied.wrapping_add(would_deny);
            if allowed | over != 0 {
                let bytes = plausible(sizes.sum);
                let messages = allowed.wrapping_add(over);
                let messages_before = tally.messages.fetch_add(messages, Relaxed);
                let bytes_before = tally.bytes.fetch_add(bytes, Relaxed);

                if !counters.is_listed.load(Relaxed) {
                    has_doubled |= doubles(bytes_before, bytes, MIN_DOUBLED_BYTES)
                        || doubles(messages_before, messages, MIN_DOUBLED_MESSAGES);
                }
                if over != 0 {
                    tally.refused.fetch_add(over, Relaxed);
                }
            }
        }

        has_doubled
    }
}

/// Whether a sum passes another power of two, from `least` on.
#[inline]
fn doubles(before: u64, more: u64, least: u64) -> bool {
    let after = before.wrapping_add(more);
    after >= least && after.leading_zeros() < before.leading_zeros()
}

impl Counters {
    pub(super) fn of_row() -> Arc<Self> {
        Arc::new(Self {
            is_listed: true.into(),
            ..Self::default()
        })
    }

    /// Records that the row is removed in this period. Its connections keep counting here.
    pub(super) fn unlist(&self, period: u64) {
        self.is_listed.store(false, Relaxed);
        self.restart(period);
    }

    /// Applies for a row, and returns the traffic since the last call. A new row would show old messages as those of
    /// the last hour, so these are forgotten.
    pub(super) fn offer(&self, period: u64) -> Load {
        let Load { messages, bytes } = self.loads().total();
        let further = Load {
            messages: messages.saturating_sub(self.offered_messages.swap(messages, Relaxed)),
            bytes: bytes.saturating_sub(self.offered_bytes.swap(bytes, Relaxed)),
        };
        match self.first_period.load(Relaxed) {
            0 => self.first_period.store(period, Relaxed),
            first if period - first > PERIODS_OF_HOUR => _ = self.restart(period),
            _ => {}
        }
        further
    }

    /// Whether it has been without a row before.
    pub(super) fn has_waited(&self) -> bool {
        self.first_period.load(Relaxed) > 0
    }

    /// Moves its counts into the counters of a row.
    pub(super) fn move_into(&self, row: &Self, period: u64) {
        row.denied.add(self.denied.take());
        let counts = self.restart(period);
        for direction in Direction::ALL {
            let (sum, own) = (row.counts.of(direction), counts.of(direction));
            sum.messages.fetch_add(own.messages, Relaxed);
            sum.bytes.fetch_add(own.bytes, Relaxed);
            sum.refused.fetch_add(own.refused, Relaxed);
        }
    }

    pub(crate) fn read(&self) -> Counts {
        self.map(|counter| counter.load(Relaxed))
    }

    pub(crate) fn loads(&self) -> Loads {
        let counts = self.read();
        Loads::new(|direction| Load {
            messages: counts.of(direction).messages,
            bytes: counts.of(direction).bytes,
        })
    }

    pub(crate) fn reading(&self) -> RowReading {
        RowReading {
            all: self.loads(),
            denied: self.denied.read(),
        }
    }

    /// Begins at zero, and returns the earlier counts.
    fn restart(&self, period: u64) -> Counts {
        self.denied.take();
        self.offered_bytes.store(0, Relaxed);
        self.offered_messages.store(0, Relaxed);
        self.first_period.store(period, Relaxed);
        self.map(|counter| counter.swap(0, Relaxed))
    }

    fn map(&self, read: impl Fn(&AtomicU64) -> u64) -> Counts {
        Counts::new(|direction| {
            let tally = self.counts.of(direction);
            Count {
                messages: read(&tally.messages),
                bytes: read(&tally.bytes),
                refused: read(&tally.refused),
            }
        })
    }
}

const PERIODS_OF_HOUR: u64 = 3;
/// Each device of a fleet doubles its sums a dozen times in its first minute, and none of them deserves a row for that.
/// A flood passes these within a second.
const MIN_DOUBLED_BYTES: u64 = 128 << 10;
const MIN_DOUBLED_MESSAGES: u64 = 128;
