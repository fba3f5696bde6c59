//! sizegate: a transparent TCP proxy that keeps oversized messages away from a broker.
//!
//! [`listen`] accepts clients, [`relay`] moves their bytes, and [`upstream`] connects to the broker.
//! The crate `gate` decides what happens to the bytes, as plain functions without sockets, tasks and
//! clocks.

pub mod admin;
pub mod cli;
pub mod config;
mod deprecated;
pub mod lifecycle;
pub mod listen;
pub mod live;
mod memory;
pub mod relay;
pub mod run;
pub mod telemetry;
pub mod transport;
pub mod upstream;

pub use deprecated::gate::{self, policy, protocols};
