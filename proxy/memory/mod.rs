//! The memory for bytes in flight: socket buffers, pipes and the relay's own buffers.
//!
//! A container is charged for all of these. Each direction of a connection has a small fixed amount, and
//! borrows the rest from one budget while its receiver keeps up. The relay asks an [`Allowance`] how much
//! it may read.

mod allowance;
mod budget;
mod container;
pub(crate) mod options;
mod socket;

pub(crate) use allowance::{Allowance, QUIET, Sockets};
pub(crate) use budget::{BUDGET, Loan, Pace};
pub(crate) use container::default_budget;
