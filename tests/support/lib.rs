//! Shared parts of the tests and the benchmarks of the program.
//!
//! [`Sidecar`] is the program as a process of its own. [`FakeBroker`] and [`Peer`] are its two sides.
//! [`mqtt`], [`amqp10`], [`amqp091`] and [`websocket`] write packets and frames without code of the product.
//! [`brokers`] starts real brokers.
//! No wait is without a deadline.

#![allow(
    clippy::indexing_slicing,
    clippy::print_stderr,
    clippy::unwrap_used,
    reason = "a test must fail on unexpected results"
)]
#![allow(
    missing_docs,
    clippy::new_without_default,
    reason = "only the tests use this crate"
)]

pub mod brokers;
mod certificates;
mod conversation;
pub mod generate;
mod installed;
pub mod large_frames;
pub mod manual;
mod peer;
mod sidecar;

use std::time::{Duration, Instant};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

pub use certificates::{AsClient, Certificates, HERE, as_server, chain};
pub use conversation::{
    Conversation, From, LINK, PROTOCOLS, amqp10_client, amqp091_client, expect_quiet, greeting,
    greeting_as, message,
};
pub use installed::{JAVA, installed};
pub use peer::{FakeBroker, Peer, free_port, pass};
pub use sidecar::{Metrics, Sidecar, field, program};
pub use wire::{amqp10, amqp091, mqtt, websocket};

/// How long an event may take: far more than it needs on a busy machine.
pub const DEADLINE: Duration = Duration::from_secs(180);

/// The descriptors of pipes for large messages, of which each thread keeps 16.
pub const PIPES: usize = 2 * 16;

/// Checks again and again until there is a result, and panics after [`DEADLINE`].
///
/// For states that can only be polled: a metric, a process, a port.
pub fn wait_for<T>(what: &str, check: impl FnMut() -> Option<T>) -> T {
    wait_within(DEADLINE, what, check)
}

/// Checks again and again until there is a result, and panics after this deadline.
pub fn wait_within<T>(deadline: Duration, what: &str, mut check: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(result) = check() {
            return result;
        }
        assert!(start.elapsed() < deadline, "{what}: not in time");
        // Leaves the processor to the other processes.
        std::thread::park_timeout(Duration::from_millis(2));
    }
}

/// Raises the soft limit of open files of this process to the hard one, and returns it.
pub fn raise_descriptor_limit() -> usize {
    let maximum = getrlimit(Resource::Nofile).maximum;
    let current = maximum;
    setrlimit(Resource::Nofile, Rlimit { current, maximum }).unwrap();
    maximum.map_or(usize::MAX, |limit| usize::try_from(limit).unwrap())
}
