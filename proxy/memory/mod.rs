//! The memory for bytes in flight: socket buffers, pipes and the relay's own buffers.
//!
//! A container is charged for all of these. Each direction of a connection has a small fixed amount, and
//! borrows the rest from one budget while its receiver keeps up (`sizes`). `crowd` keeps the fixed amounts within
//! the container's limit, and `pressure` acts when the container comes close to that limit.

mod budget;
mod container;
mod crowd;
mod pressure;
mod sizes;

pub(crate) use budget::{Loan, Priority, budget};
pub(crate) use container::{Container, default_budget};
pub(crate) use crowd::CROWD;
pub(crate) use pressure::{Pressure, Stall, guard};
pub(crate) use sizes::BufferSizes;
