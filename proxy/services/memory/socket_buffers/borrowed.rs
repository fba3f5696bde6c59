//! The size of a buffer, with the loan that covers its growth.

use crate::services::memory::budget::{Budget, Loan, Priority};

/// A size that grows only as far as a loan covers it.
#[derive(Debug)]
pub(super) struct BorrowedSize {
    /// The size that needs no loan: `first <= size`.
    first: usize,
    size: usize,
    /// At most `size - first`.
    loan: Loan,
}

impl BorrowedSize {
    pub(super) fn new(size: usize) -> Self {
        Self {
            first: size,
            size,
            loan: Loan::default(),
        }
    }

    #[inline]
    pub(super) fn first(&self) -> usize {
        self.first
    }

    #[inline]
    pub(super) fn size(&self) -> usize {
        self.size
    }

    #[inline]
    pub(super) fn lent(&self) -> usize {
        self.loan.bytes()
    }

    /// Keeps the size, but returns the loan above `needed` bytes.
    pub(super) fn lower_loan(&mut self, needed: usize) {
        self.loan.lower(needed);
    }

    /// Also renews the loan for the present size. Returns whether the size has changed.
    pub(super) fn enlarge(&mut self, budget: &Budget, wanted: usize, priority: Priority) -> bool {
        self.loan
            .raise(budget, wanted.max(self.size) - self.first, priority);
        let covered = self.first + self.loan.bytes();
        let is_worthwhile = covered > self.size + self.size / 8;
        if is_worthwhile {
            self.size = covered;
        }
        debug_assert!(self.first <= self.size);
        self.loan.lower(self.size - self.first);
        is_worthwhile
    }

    /// Adds bytes that another loan covers. Returns whether the size has changed.
    pub(super) fn raise_first(&mut self, more: usize) -> bool {
        self.first += more;
        let has_grown = self.first > self.size;
        self.size = self.size.max(self.first);
        self.loan.lower(self.size - self.first);
        has_grown
    }

    /// Returns whether the size has changed.
    pub(super) fn shrink(&mut self, needed: usize) -> bool {
        let is_worthwhile = needed < self.size;
        if is_worthwhile {
            self.size = needed;
            self.loan.lower(needed - self.first);
        }
        is_worthwhile
    }
}
