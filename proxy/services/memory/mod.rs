//! The memory of the process: what its container is charged for, and what sizegate does when that is short.
//!
//! `container` reads the limit and the use. `pressure` derives a level from them, and [`Memory`] keeps that level current
//! for all connections. Each direction of a connection has small buffers, and borrows larger ones from the `budget`
//! while its receiver keeps up (`socket_buffers`). `permits` bounds the clients that hold large TLS records. `stalls`
//! lists the connections that are closed first, and `room` decides whether another client fits, and with which window it
//! begins. `tables` decides whether large tables may grow. `heap` returns freed memory to the system.

mod budget;
mod container;
mod heap;
mod overflow;
mod permits;
mod pressure;
mod room;
mod run_queue;
mod socket_buffers;
mod stalls;
mod state;
mod tables;
#[cfg(test)]
pub(crate) mod tests;

pub(crate) use budget::{Budget, Loan, Priority};
pub(crate) use container::{CgroupLimit, Container, Gauge, MemoryUsage};
pub(crate) use heap::{avoid_huge_pages, return_freed_memory};
pub(crate) use permits::{Permit, PermitOrder, Permits, WindowFit};
pub(crate) use pressure::{Pressure, Rest, TurnMemory};
pub(crate) use room::{ChargedBuffers, ClientCost, FirstBuffers, Reservation, Room};
pub(crate) use run_queue::RunQueue;
pub(crate) use socket_buffers::{BufferSizes, ReceiverKind, Resize, SinkFacts, SourceFacts};
pub(crate) use stalls::Stall;
pub(crate) use state::Memory;
pub(crate) use tables::TableRoom;
