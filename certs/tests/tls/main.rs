//! Tests of the crate's public interface, with files on disk and handshakes in memory.

#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a test must fail on unexpected results"
)]

mod damage;
mod devices;
mod folder;
mod handshake;
mod keys;
mod lifetimes;
mod refusals;
mod renewal;
mod resumption;
mod subjects;
mod tlv;
mod version_1;

use support::generate;
