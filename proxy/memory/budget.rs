//! The memory that all connections share, and the loans from it.
//!
//! A loan covers the size to which a buffer may fill, not the bytes that it holds now: peers fill socket
//! buffers faster than sizegate could react.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// The budget of the process. A memory limit applies to the process, so there is only one.
pub(crate) static BUDGET: Budget = Budget::new(DEFAULT_SIZE);

/// Memory that can be borrowed, in bytes.
#[derive(Debug)]
pub(crate) struct Budget {
    size: AtomicUsize,
    /// The sum of all loans; `used <= size`.
    used: AtomicUsize,
}

impl Budget {
    const fn new(size: usize) -> Self {
        Self {
            size: AtomicUsize::new(size),
            used: AtomicUsize::new(0),
        }
    }

    /// Sets the size, before the first loan.
    pub(crate) fn set_size(&self, size: usize) {
        self.size.store(size, Relaxed);
    }

    /// The most that all loans together may take.
    pub(crate) fn size(&self) -> usize {
        self.size.load(Relaxed)
    }

    /// The sum of all loans.
    pub(crate) fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// Whether so much is lent that quiet connections have to return their socket buffers.
    pub(super) fn is_scarce(&self) -> bool {
        self.used() > self.size() / 2
    }

    /// Whether next to nothing is left for slow connections.
    pub(super) fn is_spent(&self) -> bool {
        self.used() + MIN_LEFT > self.available(Pace::Slow)
    }

    /// The last quarter is only for fast connections, so that many stalled ones do not slow these down.
    fn available(&self, pace: Pace) -> usize {
        match pace {
            Pace::Fast => self.size(),
            Pace::Slow => self.size() - self.size() / 4,
        }
    }

    /// Raises a loan of `held` bytes towards `wanted`, and returns its new size.
    ///
    /// A loan takes at most half of what the other loans leave, so the next borrower gets something too.
    fn lend(&self, held: usize, wanted: usize, pace: Pace) -> usize {
        let available = self.available(pace);
        let wanted = wanted.min(MAX_LOAN.max(self.size() / 4));
        let mut lent = held;
        let _ = self.used.fetch_update(Relaxed, Relaxed, |used| {
            let others = used - held;
            lent = wanted.min(available.saturating_sub(others) / 2).max(held);
            Some(others + lent)
        });
        lent
    }
}

/// Whether the receiver of a connection has shown that it keeps up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pace {
    Slow,
    Fast,
}

/// A part of [`BUDGET`], which is returned when this is dropped.
#[derive(Debug, Default)]
pub(crate) struct Loan(usize);

impl Loan {
    pub(crate) fn bytes(&self) -> usize {
        self.0
    }

    /// Raises the loan to `wanted` bytes, or as far as the budget allows.
    pub(crate) fn raise(&mut self, wanted: usize, pace: Pace) {
        self.0 = BUDGET.lend(self.0, wanted, pace);
    }

    /// Returns everything above `needed` bytes.
    pub(crate) fn lower(&mut self, needed: usize) {
        if needed < self.0 {
            BUDGET.used.fetch_sub(self.0 - needed, Relaxed);
            self.0 = needed;
        }
    }
}

impl Drop for Loan {
    fn drop(&mut self) {
        self.lower(0);
    }
}

/// The budget of a process without a memory limit.
pub(super) const DEFAULT_SIZE: usize = 24 << 20;
/// The largest loan, unless a quarter of the budget is more. A receive buffer of this size holds all that
/// a Linux sender keeps in flight by default.
const MAX_LOAN: usize = 8 << 20;
/// With less than this left, the budget counts as spent.
const MIN_LEFT: usize = 2 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_loan_leaves_as_much_as_it_takes() {
        let budget = Budget::new(1_024);
        let loans = [(); 4].map(|()| budget.lend(0, 1_000, Pace::Fast));
        assert_eq!((loans, budget.used()), ([512, 256, 128, 64], 960));
        assert_eq!(budget.lend(512, 600, Pace::Fast), 512);
        assert_eq!(budget.used(), 960);
    }

    #[test]
    fn slow_connections_leave_a_quarter_for_fast_ones() {
        let budget = Budget::new(1_024);
        while budget.lend(0, 10, Pace::Slow) > 0 {}
        assert_eq!(budget.lend(0, 1_000, Pace::Fast), 128);
    }
}
