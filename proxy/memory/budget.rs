//! The memory that all connections share, and the loans from it.
//!
//! A loan covers the size to which a buffer may fill, not the bytes that it holds now: peers fill socket
//! buffers faster than sizegate could react.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// The budget of the process. A memory limit applies to the process, so there is only one.
#[cfg(not(test))]
pub(crate) fn budget() -> &'static Budget {
    static BUDGET: Budget = Budget::new(DEFAULT_SIZE);
    &BUDGET
}

/// Each test has its own.
#[cfg(test)]
pub(crate) fn budget() -> &'static Budget {
    thread_local!(static BUDGET: &'static Budget = Box::leak(Box::new(Budget::new(DEFAULT_SIZE))));
    BUDGET.with(|budget| *budget)
}

/// Memory that can be borrowed, in bytes.
#[derive(Debug)]
pub(crate) struct Budget {
    size: AtomicUsize,
    /// The sum of all loans; `used <= size`.
    used: AtomicUsize,
    /// What the container can spare; no loan grows beyond it.
    spare: AtomicUsize,
}

impl Budget {
    const fn new(size: usize) -> Self {
        Self {
            size: AtomicUsize::new(size),
            used: AtomicUsize::new(0),
            spare: AtomicUsize::new(usize::MAX),
        }
    }

    /// Sets the size, before the first loan.
    pub(crate) fn set_size(&self, size: usize) {
        self.size.store(size, Relaxed);
    }

    pub(super) fn set_spare(&self, spare: usize) {
        self.spare.store(spare, Relaxed);
    }

    /// The most that all loans together may take.
    pub(crate) fn size(&self) -> usize {
        self.size.load(Relaxed)
    }

    /// The sum of all loans.
    pub(crate) fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// Raises a loan of `held` bytes towards `wanted`, and returns its new size.
    ///
    /// A loan takes at most half of what the other loans leave, so the next borrower gets something too.
    fn lend(&self, held: usize, wanted: usize, priority: Priority) -> usize {
        let size = self.size().min(self.spare.load(Relaxed));
        let available = match priority {
            Priority::Low => size / 2,
            Priority::Normal => size - size / 4,
            Priority::High => size,
        };
        let mut lent = held;
        let _ = self.used.fetch_update(Relaxed, Relaxed, |used| {
            let others = used - held;
            lent = wanted.min(available.saturating_sub(others) / 2).max(held);
            Some(others + lent)
        });
        lent
    }
}

/// How much of the budget a borrower may use up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Priority {
    /// The first half: for memory that may stay lent for long, and only saves CPU.
    Low,
    /// Three quarters.
    Normal,
    /// The whole budget.
    High,
}

/// A part of the [`budget`], which is returned when this is dropped.
#[derive(Debug, Default)]
pub(crate) struct Loan(usize);

impl Loan {
    pub(crate) fn bytes(&self) -> usize {
        self.0
    }

    /// Raises the loan to `wanted` bytes, or as far as the budget allows.
    pub(crate) fn raise(&mut self, wanted: usize, priority: Priority) {
        if wanted > self.0 {
            self.0 = budget().lend(self.0, wanted, priority);
        }
    }

    /// Returns everything above `needed` bytes.
    pub(crate) fn lower(&mut self, needed: usize) {
        if needed < self.0 {
            budget().used.fetch_sub(self.0 - needed, Relaxed);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_loan_leaves_as_much_as_it_takes() {
        let budget = Budget::new(1_024);
        let loans = [(); 4].map(|()| budget.lend(0, 1_000, Priority::High));
        assert_eq!((loans, budget.used()), ([512, 256, 128, 64], 960));
        assert_eq!(budget.lend(512, 600, Priority::High), 512);
        assert_eq!(budget.used(), 960);
    }

    #[test]
    fn loans_stay_within_what_the_container_can_spare() {
        let budget = Budget::new(1_024);
        budget.set_spare(100);
        assert_eq!(budget.lend(0, 1_000, Priority::High), 50);
        budget.set_spare(0);
        assert_eq!(budget.lend(50, 1_000, Priority::High), 50);
    }

    #[test]
    fn loans_of_low_priority_leave_half_of_the_budget() {
        let budget = Budget::new(1_024);
        while budget.lend(0, 10, Priority::Low) > 0 {}
        assert_eq!(budget.lend(0, 1_000, Priority::High), 256);
    }
}
