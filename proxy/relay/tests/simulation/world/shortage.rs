//! A shortage of memory during a scene.

use std::time::Duration;

use tokio::time::Instant;

use super::dice::Dice;
use crate::services::memory::{Gauge, Memory, MemoryUsage};

/// Other connections take this part of the limit for a while.
#[derive(Clone, Copy, Debug)]
pub(in crate::relay::tests) struct PlannedShortage {
    percent: usize,
    begins: Duration,
    lasts: Duration,
}

impl PlannedShortage {
    pub(in crate::relay::tests) fn new(seed: u64) -> Self {
        let mut dice = Dice(seed);
        Self {
            percent: dice.pick(&[80, 92, 92, 96, 99, 120]),
            begins: Duration::from_millis(dice.pick(&[0, 5, 20, 100])),
            lasts: Duration::from_millis(dice.pick(&[300, 1_500, 2_500])),
        }
    }

    /// Below 95 %, connections only rest for so short a time.
    pub(in crate::relay::tests) fn may_evict(self) -> bool {
        self.percent >= 95
    }

    /// The memory of a scene that starts now.
    pub(in crate::relay::tests) fn memory(self, budget: usize) -> Memory {
        let gauge = PlannedUse {
            shortage: self,
            start: Instant::now(),
        };
        Memory::limited(Some(budget), Some(LIMIT), Box::new(gauge))
    }
}

#[derive(Debug)]
struct PlannedUse {
    shortage: PlannedShortage,
    start: Instant,
}

impl Gauge for PlannedUse {
    fn usage(&self) -> Option<MemoryUsage> {
        let age = self.start.elapsed().checked_sub(self.shortage.begins);
        let is_short = age.is_some_and(|age| age < self.shortage.lasts);
        let own = usize::from(is_short) * LIMIT / 100 * self.shortage.percent;
        Some(MemoryUsage { own, others: 0 })
    }
}

const LIMIT: usize = 100 << 20;
