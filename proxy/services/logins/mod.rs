//! What all connections share until their brokers accept them.
//!
//! `unidentified` lists the clients that may be closed to make room. In `logins`, a client finds the connection that it
//! will replace. The relay does the closing and the waiting.

mod registry;
mod unidentified;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use tokio::sync::Semaphore;

use self::registry::LoginRegistry;
pub(crate) use self::registry::{LoginKey, Registration, Release};
pub(crate) use self::unidentified::{Silence, UnidentifiedClients, UnidentifiedSlot};

/// The clients that their broker has not accepted yet.
#[derive(Debug)]
pub(crate) struct PendingClients {
    pub(crate) accepted_total: AtomicUsize,
    /// Connected clients that have no broker connection yet.
    pub(crate) without_broker: Arc<AtomicUsize>,
    /// Connected clients that have not identified themselves.
    pub(crate) unidentified: Arc<UnidentifiedClients>,
    /// Free large buffers for clients that the broker has not accepted.
    pub(crate) large_buffers: Arc<Semaphore>,
    /// The connections that their logins may replace.
    pub(crate) logins: Arc<LoginRegistry>,
}

impl Default for PendingClients {
    fn default() -> Self {
        Self {
            accepted_total: AtomicUsize::default(),
            without_broker: Arc::default(),
            unidentified: Arc::default(),
            large_buffers: Arc::new(Semaphore::new(LARGE_BUFFERS)),
            logins: Arc::default(),
        }
    }
}

impl PendingClients {
    /// Clients without a broker connection: each will need another socket.
    pub(crate) fn without_broker(&self) -> u64 {
        self.without_broker.load(Relaxed) as u64
    }
}

/// Large buffers for clients that the broker has not accepted: 16 MiB with the default of
/// `--max-control-size`.
pub(crate) const LARGE_BUFFERS: usize = 64;
