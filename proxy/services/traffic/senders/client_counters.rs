//! The counters to which the connections of one client add without a lock.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use gate::Meter;

use crate::services::traffic::figures::SharedLoads;
use crate::services::traffic::{Peaks, SizeHistogram, Sums, lock};

/// The counters of one client.
#[derive(Debug, Default)]
pub(super) struct ClientCounters {
    /// By direction.
    counters: [MessageCounters; 2],
    /// How many clients have had these counters.
    pub(crate) owner: AtomicU64,
    pub(crate) denied: SharedLoads,
    pub(crate) peaks: Mutex<Peaks>,
}

#[derive(Debug, Default)]
struct MessageCounters {
    sizes: SizeHistogram,
    /// Messages over their limit.
    refused: AtomicU64,
}

impl ClientCounters {
    /// Begins to count the messages of another client.
    pub(crate) fn begin(&self) {
        self.owner.fetch_add(1, Relaxed);
        self.denied.take();
        *lock(&self.peaks) = Peaks::default();
        for counters in &self.counters {
            counters.sizes.clear();
            counters.refused.store(0, Relaxed);
        }
    }

    /// Adds the messages of one turn.
    #[inline]
    pub(crate) fn add(&self, meter: &Meter) {
        let seen = meter.messages.iter().zip(&meter.sizes);
        for (counters, (&[allowed, denied, would_deny], sizes)) in self.counters.iter().zip(seen) {
            let refused = denied + would_deny;
            counters.sizes.add(sizes, allowed + refused);
            if refused != 0 {
                counters.refused.fetch_add(refused, Relaxed);
            }
        }
    }

    pub(crate) fn sums(&self) -> [Sums; 2] {
        self.counters.each_ref().map(|counters| Sums {
            counts: counters.sizes.counts(),
            bytes: counters.sizes.sum(),
            refused: counters.refused.load(Relaxed),
        })
    }
}
