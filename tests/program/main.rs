//! Tests of the complete program, with scripted peers over sockets.
//!
//! They need no root, no broker and nothing installed. Tests that need more are in `system`.

#![allow(
    clippy::indexing_slicing,
    clippy::print_stderr,
    clippy::unwrap_used,
    unreachable_pub,
    reason = "a test must fail on unexpected results"
)]
#![cfg_attr(
    not(target_os = "linux"),
    allow(unused, reason = "some tests need Linux")
)]

use support::{self, generate};

mod admin;
#[cfg(target_os = "linux")]
mod blame;
mod bulk;
mod cli;
mod connection;
mod debug;
mod defaults;
mod deny;
mod docs;
mod drain;
mod excess;
mod explain;
#[cfg(target_os = "linux")]
mod failover;
#[cfg(target_os = "linux")]
mod faults;
#[cfg(target_os = "linux")]
mod fleet;
mod hints;
#[cfg(target_os = "linux")]
mod journal;
mod layers;
mod limits;
mod limits_file;
mod live;
mod local_user;
mod log;
#[cfg(target_os = "linux")]
mod losses;
mod manifests;
#[cfg(target_os = "linux")]
mod memory;
#[cfg(target_os = "linux")]
mod named_limits;
#[cfg(target_os = "linux")]
mod plan;
#[cfg(target_os = "linux")]
mod plan_agrees;
mod presettled;
mod proxy_protocol;
mod quotas;
mod recipes;
mod refusal_names;
#[cfg(target_os = "linux")]
mod refusals;
mod released;
mod rule_metrics;
mod rules;
#[cfg(target_os = "linux")]
mod search_agrees;
#[cfg(target_os = "linux")]
mod service;
#[cfg(target_os = "linux")]
mod snapshot;
#[cfg(target_os = "linux")]
mod state;
#[cfg(target_os = "linux")]
mod terminal;
mod tls;
mod tokens;
mod traces;
mod unread_log;
#[cfg(target_os = "linux")]
mod verify;
mod warn;
mod websocket;
