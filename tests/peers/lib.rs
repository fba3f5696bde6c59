//! Strict clients and brokers without I/O, for the gate's random schedules and the relay's simulation.
//!
//! Each sends only what its protocol allows, and panics at the first frame that it may not be sent.

#![allow(
    missing_docs,
    clippy::indexing_slicing,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "only tests use this crate"
)]

pub mod amqp091;
pub mod amqp10;
pub mod mqtt;

/// The part that a peer plays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Client,
    Broker,
}
