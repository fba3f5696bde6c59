//! A use of memory that a test sets.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use super::{Gauge, Memory, MemoryUsage, Permit};

pub(crate) const LIMIT: usize = 100_000_000;

pub(crate) fn percent(of_the_limit: usize) -> usize {
    LIMIT / 100 * of_the_limit
}

/// Takes all permits but this many, as other connections would.
pub(crate) fn take_permits(memory: &Memory, free: usize) -> Vec<Permit> {
    let (permits, mut taken) = (memory.permits(), Vec::new());
    while !permits.are_all_taken() {
        taken.push(permits.take());
    }
    taken.split_off(free)
}

/// A clone sets the same use.
#[derive(Clone, Debug, Default)]
pub(crate) struct TestGauge(Arc<AtomicUsize>);

impl TestGauge {
    /// A memory with [`LIMIT`], and the gauge for its use.
    pub(crate) fn memory() -> (Memory, Self) {
        let gauge = Self::default();
        (
            Memory::limited(None, Some(LIMIT), Box::new(gauge.clone())),
            gauge,
        )
    }

    pub(crate) fn set(&self, used: usize) {
        self.0.store(used, Relaxed);
    }

    /// Sets the use, and advances the paused clock until the last measurement is outdated.
    pub(crate) async fn set_and_wait(&self, used: usize) {
        self.set(used);
        tokio::time::advance(Duration::from_millis(10)).await;
    }
}

impl Gauge for TestGauge {
    fn usage(&self) -> Option<MemoryUsage> {
        let own = self.0.load(Relaxed);
        Some(MemoryUsage { own, others: 0 })
    }
}
