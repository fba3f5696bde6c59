//! Tests of the complete program, with scripted peers over sockets, real clients and real brokers.
//!
//! All tests are one program, so that it is linked once and each real broker starts once.

#![allow(
    clippy::indexing_slicing,
    clippy::print_stderr,
    clippy::unwrap_used,
    unreachable_pub,
    reason = "a test must fail on unexpected results"
)]

#[path = "../certs/examples/generate/mod.rs"]
mod generate;
mod support;

mod admin;
mod cli;
mod connection;
mod deploy;
mod docs;
mod drain;
mod faults;
mod limits;
mod limits_file;
mod live;
mod local_user;
mod log;
mod memory;
mod network;
mod presettled;
mod proxy_protocol;
mod real;
mod released;
mod restarts;
mod soak;
mod syscalls;
mod tls;
mod unread_log;
mod websocket;
