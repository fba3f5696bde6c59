//! Tests that need real brokers, real clients, tools or root. `tests/run` installs what they need.
//!
//! All tests are one program, so that it is linked once and each real broker starts once.

#![allow(
    clippy::indexing_slicing,
    clippy::print_stderr,
    clippy::unwrap_used,
    unreachable_pub,
    reason = "a test must fail on unexpected results"
)]

mod support;

use ::support::generate;

mod applications;
mod artemis;
mod choose_a_limit;
mod completions;
mod deploy;
mod devices;
mod drain;
mod failover;
mod faults;
mod for_developers;
mod full_broker;
mod impatient;
mod java_and_go;
mod kubernetes;
mod limits;
mod listeners;
mod local_user;
mod mesh;
mod mistakes;
mod monitoring;
mod name_service;
mod network;
mod polls;
mod pools;
mod pressure;
mod proxy_header;
mod quick_start;
mod rates;
mod real;
mod remote_clients;
mod restarts;
mod returned_jobs;
mod small_devices;
mod small_volume;
mod soak;
mod stop_a_client;
mod syscalls;
mod transactions;
mod verify;
mod vhosts;
mod websocket;
mod width;
mod workers;
