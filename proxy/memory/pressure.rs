//! Keeps sizegate below the memory limit of its container, also with more clients than fit.
//!
//! The kernel would kill the process, and with it all connections. So sizegate first stops lending, then lets new
//! clients wait, and at last closes the stalled connections that hold most. New clients also wait if the connected
//! ones could fill the limit at once.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::thread::sleep;
use std::time::{Duration, Instant};

use tokio::sync::oneshot;
use tracing::{info, warn};

use super::{CROWD, Container, budget};
use crate::transport::tls_streams;

/// The measures against a shortage of memory. Each level includes the lower levels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pressure {
    None,
    NoLoans,
    NoClients,
    Closing,
}

impl Pressure {
    const ALL: [Self; 4] = [Self::None, Self::NoLoans, Self::NoClients, Self::Closing];

    pub(crate) fn now() -> Self {
        *Self::ALL
            .get(usize::from(LEVEL.load(Relaxed)))
            .expect("a level")
    }

    /// Whether each connection closes as soon as it stalls, because closing the largest ones takes too long.
    pub(crate) fn is_critical() -> bool {
        IS_CRITICAL.load(Relaxed)
    }

    fn at(used: usize, limit: usize) -> Self {
        let begun = |level: &Self| used >= level.begins_at(limit);
        Self::ALL.into_iter().rfind(begun).unwrap_or(Self::None)
    }

    fn begins_at(self, limit: usize) -> usize {
        let percent = match self {
            Self::None => 0,
            Self::NoLoans => 70,
            Self::NoClients => 80,
            Self::Closing => 92,
        };
        limit / 100 * percent
    }
}

/// Sets the pressure until `connections` no longer returns the number of clients.
///
/// Give this a thread of its own. A task would wait behind thousands of connections just when it is needed.
pub(crate) fn guard(container: &Container, connections: impl Fn() -> Option<usize>) {
    let limit = container.limit();
    let (mut logged, mut logged_at) = (Pressure::None, Instant::now());
    while let Some(clients) = connections() {
        let stalled = stalls().bytes;
        let fixed = Container::resident() + KERNEL_MEMORY * clients;
        let used = fixed + container.in_sockets().max(stalled);
        let promised = fixed + CROWD.count(clients, limit) + tls_streams() * TLS_RECORDS;
        let spare = (limit / 100 * MAX_PROMISED).saturating_sub(promised);
        let level = match spare {
            0 => Pressure::at(used, limit).max(Pressure::NoClients),
            _ => Pressure::at(used, limit),
        };
        budget().set_spare(if level == Pressure::None { spare } else { 0 });
        LEVEL.store(level as u8, Relaxed);
        IS_CRITICAL.store(used >= limit / 100 * CRITICAL, Relaxed);
        stalls().close(used.saturating_sub(Pressure::Closing.begins_at(limit)));
        if level > logged || level < logged && logged_at.elapsed() > LOG_INTERVAL {
            match level {
                Pressure::None => info!(used_bytes = used, limit, "memory sufficient"),
                _ => warn!(
                    level = level as u8,
                    used_bytes = used,
                    clients,
                    limit,
                    "memory short"
                ),
            }
            (logged, logged_at) = (level, Instant::now());
        }
        sleep(if used > limit / 2 { PAUSE } else { 4 * PAUSE });
    }
}

/// Lists a stalled connection until this is dropped.
#[derive(Debug)]
pub(crate) struct Stall {
    key: StallKey,
    closed: oneshot::Receiver<()>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct StallKey {
    bytes: usize,
    /// Tells stalls of the same size apart.
    serial: u64,
}

impl Stall {
    pub(crate) fn new(bytes: usize) -> Self {
        let (sender, closed) = oneshot::channel();
        let key = stalls().add(bytes, sender);
        Self { key, closed }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.key.bytes
    }

    /// Ready when the connection has to be closed.
    pub(crate) fn poll_closed(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        Pin::new(&mut self.closed).poll(cx).map(drop)
    }
}

impl Drop for Stall {
    fn drop(&mut self) {
        stalls().remove(self.key);
    }
}

struct Stalls {
    /// At most one for each connection.
    all: BTreeMap<StallKey, oneshot::Sender<()>>,
    /// The sum of all stalls, also of the ones that are closing.
    bytes: usize,
    /// What these will free as soon as their tasks run.
    closing: usize,
    last_serial: u64,
}

impl Stalls {
    const EMPTY: Self = Self {
        all: BTreeMap::new(),
        bytes: 0,
        closing: 0,
        last_serial: 0,
    };

    /// Dropping `closes` closes the connection.
    fn add(&mut self, bytes: usize, closes: oneshot::Sender<()>) -> StallKey {
        self.bytes += bytes;
        self.last_serial += 1;
        let serial = self.last_serial;
        self.all.insert(StallKey { bytes, serial }, closes);
        StallKey { bytes, serial }
    }

    fn remove(&mut self, key: StallKey) {
        self.bytes -= key.bytes;
        if self.all.remove(&key).is_none() {
            self.closing -= key.bytes + KERNEL_MEMORY;
        }
    }

    /// Closes the largest, until they will free this many bytes.
    fn close(&mut self, excess: usize) {
        while self.closing < excess
            && let Some((key, _closes)) = self.all.pop_last()
        {
            self.closing += key.bytes + KERNEL_MEMORY;
        }
    }
}

fn stalls() -> MutexGuard<'static, Stalls> {
    static STALLS: Mutex<Stalls> = Mutex::new(Stalls::EMPTY);
    STALLS.lock().unwrap_or_else(PoisonError::into_inner)
}

static LEVEL: AtomicU8 = AtomicU8::new(0);
static IS_CRITICAL: AtomicBool = AtomicBool::new(false);

/// The percentage of the limit for [`Pressure::is_critical`].
const CRITICAL: usize = 95;
/// The percentage of the limit that connections may fill if all stall at once, with their loans.
const MAX_PROMISED: usize = 95;
/// What the kernel needs for the two sockets of a connection, without their bytes.
const KERNEL_MEMORY: usize = 7 << 10;
/// A stalled TLS stream holds a record before and after its decryption.
const TLS_RECORDS: usize = 44 << 10;
const PAUSE: Duration = Duration::from_millis(25);
/// The shortest time before a lower level is logged.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_largest_stalls_are_closed_and_only_as_many_as_needed() {
        let mut stalls = Stalls::EMPTY;
        let keys = [20, 900, 20, 300].map(|kib| stalls.add(kib << 10, oneshot::channel().0));
        stalls.close(1 << 20);
        stalls.close(1 << 20);
        let left: Vec<_> = stalls.all.keys().map(|key| key.serial).collect();
        stalls.remove(keys[1]);
        stalls.remove(keys[3]);
        assert_eq!((left, stalls.bytes), (vec![1, 3], 40 << 10));
        assert_eq!(stalls.closing, 0);
    }
}
