//! The list of stalled connections. It is sorted by their memory, so that the largest can be closed first.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll};

use tokio::sync::oneshot;

use crate::services::lock::lock;

/// All stalled connections of a process.
#[derive(Clone, Debug, Default)]
pub(super) struct Stalls(Arc<Mutex<StallTable>>);

#[derive(Debug, Default)]
struct StallTable {
    /// At most one for each connection. Dropping the sender closes the connection.
    open: BTreeMap<StallKey, oneshot::Sender<()>>,
    /// The bytes that closed connections will free as soon as their tasks run.
    closing: usize,
    last_serial: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct StallKey {
    bytes: usize,
    /// Tells stalls of the same size apart.
    serial: u64,
}

/// Lists a stalled connection until this is dropped.
#[derive(Debug)]
pub(crate) struct Stall {
    stalls: Stalls,
    key: StallKey,
    closed: oneshot::Receiver<()>,
}

impl Stalls {
    /// Lists a connection whose buffers may hold this many bytes.
    pub(super) fn add(&self, bytes: usize) -> Stall {
        let (sender, closed) = oneshot::channel();
        let mut table = self.lock();
        table.last_serial += 1;
        let serial = table.last_serial;
        let key = StallKey { bytes, serial };
        table.open.insert(key, sender);
        let stalls = self.clone();
        Stall {
            stalls,
            key,
            closed,
        }
    }

    /// Closes the largest ones, until they will free this many bytes.
    pub(super) fn close(&self, excess: usize) {
        let mut table = self.lock();
        while table.closing < excess
            && let Some((key, _closes)) = table.open.pop_last()
        {
            table.closing += key.freed();
        }
    }

    fn lock(&self) -> MutexGuard<'_, StallTable> {
        lock(&self.0)
    }
}

impl StallKey {
    /// What closing the connection frees.
    fn freed(self) -> usize {
        self.bytes + super::room::IDLE_CLIENT
    }
}

impl Stall {
    pub(crate) fn bytes(&self) -> usize {
        self.key.bytes
    }

    /// Ready when the connection has to be closed. Do not poll it again after that.
    pub(crate) fn poll_closed(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        Pin::new(&mut self.closed).poll(cx).map(drop)
    }
}

impl Drop for Stall {
    fn drop(&mut self) {
        let mut table = self.stalls.lock();
        if table.open.remove(&self.key).is_none() {
            debug_assert!(
                self.key.freed() <= table.closing,
                "it was counted as closing"
            );
            table.closing -= self.key.freed();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    #[test]
    fn only_the_largest_stalls_are_closed_and_only_as_many_as_needed() {
        let stalls = Stalls::default();
        let mut all = [20, 900, 20, 300].map(|kib| stalls.add(kib << 10));
        stalls.close(1 << 20);
        stalls.close(1 << 20);
        let mut cx = Context::from_waker(Waker::noop());
        let closed = all.each_mut().map(|it| it.poll_closed(&mut cx).is_ready());
        assert_eq!(closed, [false, true, false, true]);
        drop(all);
        assert_eq!(stalls.lock().closing, 0);
    }
}
