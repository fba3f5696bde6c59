//! Every released path and shape, which keep older Rust code working. A reader can skip this folder.
//!
//! `paths` has the released modules. The other files have the names and types that sizegate itself no longer uses, and
//! convert them to its own. This folder may use all others, and only `lib.rs` uses it.
//!
//! Three other folders have a file `compat.rs` of their own. `relay` and `transport` are released paths themselves, and the old
//! methods of `traffic` need its private fields.

#![allow(missing_docs, reason = "each item names its successor")]

mod args;
mod cli;
pub(crate) mod config;
mod lifecycle;
mod listen;
mod live;
pub(crate) mod paths;
mod services;
mod telemetry;
