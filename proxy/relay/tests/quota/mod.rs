//! Delays and debts.

mod debts;
pub(super) mod rates;
mod refusing;
