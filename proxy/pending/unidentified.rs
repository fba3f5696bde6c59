//! The clients that have not identified themselves, in the order in which they are closed to make room.
//!
//! Anybody can open such connections, without credentials. Their number has no ceiling of its own, because in a
//! reconnect storm a whole fleet is unidentified at once. Memory bounds them like all other clients.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll};
use std::time::Duration;

use gate::contract::Ceiling;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::lock::lock;

/// The clients that may be closed.
#[derive(Debug, Default)]
pub(crate) struct UnidentifiedClients(Mutex<SilenceTables>);

/// Both tables have the client with the longest silence first.
#[derive(Debug, Default)]
struct SilenceTables {
    /// The clients that have sent nothing.
    mute: SilenceTable,
    /// The others.
    heard: SilenceTable,
}

type SilenceTable = BTreeMap<SilenceKey, oneshot::Sender<Ceiling>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SilenceKey {
    since: Instant,
    connection: u64,
}

/// How long a client must have been silent to be closed.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Silence {
    /// If it has sent nothing at all.
    pub(crate) from_the_start: Duration,
    /// If it has stopped in the middle of its handshake.
    pub(crate) after_input: Duration,
}

impl UnidentifiedClients {
    /// Closes the client with the longest silence, if that is long enough. Returns whether there was one.
    pub(crate) fn close_silent(&self, silence: Silence, ceiling: Ceiling) -> bool {
        let SilenceTables { mute, heard } = &mut *self.lock();
        let tables = [(mute, silence.from_the_start), (heard, silence.after_input)];
        let candidates = tables.into_iter().filter_map(|(table, least)| {
            let longest = table.first_entry();
            longest.filter(|it| it.key().since.elapsed() >= least)
        });
        let Some(longest) = candidates.min_by_key(|it| *it.key()) else {
            return false;
        };
        // The client may be leaving already.
        let _ = longest.remove().send(ceiling);
        true
    }

    fn lock(&self) -> MutexGuard<'_, SilenceTables> {
        lock(&self.0)
    }
}

impl SilenceTables {
    fn remove(&mut self, key: SilenceKey) -> Option<oneshot::Sender<Ceiling>> {
        self.mute.remove(&key).or_else(|| self.heard.remove(&key))
    }
}

/// The entry of one client.
#[derive(Debug)]
pub(crate) struct UnidentifiedSlot {
    clients: Arc<UnidentifiedClients>,
    key: SilenceKey,
    /// Ready when the client is closed to make room; none while it cannot be.
    closed: Option<oneshot::Receiver<Ceiling>>,
    has_been_polled: bool,
}

impl UnidentifiedSlot {
    /// Lists a new client.
    pub(crate) fn new(clients: &Arc<UnidentifiedClients>, connection: u64) -> Self {
        let since = Instant::now();
        let key = SilenceKey { since, connection };
        let (sender, closed) = oneshot::channel();
        clients.lock().mute.insert(key, sender);
        Self {
            clients: Arc::clone(clients),
            key,
            closed: Some(closed),
            has_been_polled: false,
        }
    }

    /// Lists the client again after [`UnidentifiedSlot::release`].
    pub(crate) fn occupy(&mut self) {
        if self.closed.is_none() {
            let (sender, closed) = oneshot::channel();
            self.key.since = Instant::now();
            self.clients.lock().heard.insert(self.key, sender);
            self.closed = Some(closed);
        }
    }

    /// Keeps the client from being closed.
    pub(crate) fn release(&mut self) {
        if self.closed.take().is_some() {
            self.clients.lock().remove(self.key);
        }
    }

    /// Ready with the reason when the client has to be closed. Call this once in each run of the client's task.
    pub(crate) fn poll_closed(&mut self, cx: &mut Context<'_>) -> Poll<Option<Ceiling>> {
        let Some(closed) = &mut self.closed else {
            return Poll::Pending;
        };
        if let Poll::Ready(ceiling) = Pin::new(closed).poll(cx) {
            self.closed = None;
            return Poll::Ready(ceiling.ok());
        }
        // After its first run, the task of a handshake runs when bytes have arrived. That holds on every layer, from
        // the PROXY header to the protocol, and needs no look at the socket.
        if std::mem::replace(&mut self.has_been_polled, true) {
            self.end_silence();
        }
        Poll::Pending
    }

    fn end_silence(&mut self) {
        let mut tables = self.clients.lock();
        if let Some(sender) = tables.remove(self.key) {
            self.key.since = Instant::now();
            tables.heard.insert(self.key, sender);
        }
    }
}

impl Drop for UnidentifiedSlot {
    fn drop(&mut self) {
        self.release();
    }
}
