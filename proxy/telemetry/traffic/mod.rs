//! Who sends what: facts for `sizegate top` and the live page, in a fixed amount of memory.
//!
//! [`clients`] counts the messages of the clients that send and receive the most, [`latest`] keeps the
//! largest and the refused messages with their addresses, and [`history`] turns counters into the sums of
//! the last hour and the last day. [`users`] counts by user, and [`flows`] keeps the sizes for
//! `sizegate suggest`. [`notes`] decides which messages they learn about.

mod clients;
mod flows;
mod guests;
mod history;
mod latest;
mod note;
mod notes;
mod problems;
pub(crate) mod shape;
#[cfg(test)]
pub(crate) mod tests;
mod users;

use std::cell::LazyCell;
use std::hash::RandomState;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use gate::{Meter, Refusal, VerdictKind};
use tokio::time::Instant;

pub use clients::ClientSums;
pub(crate) use clients::MOST_CLIENTS;
pub(crate) use flows::{MIN_SUGGESTED, SizeClass, with_room, with_room_below_floor};
pub(crate) use guests::RemoteGuestReport;
pub use history::Sums;
pub use latest::NotedMessage;
pub(crate) use note::{Note, Peak, Peaks};
pub(crate) use problems::ProblemReport;

use clients::{KnownCounters, ListedClients};
use flows::FlowTable;
use guests::RemoteGuests;
use history::{History, Period};
use latest::NotedMessages;
use notes::{LatestNote, MAX_SAMPLES, SAMPLES_A_SECOND};
use problems::ProblemList;
use users::{ListedUsers, UserCounters, UserSums};

use super::report::ConnectionFields;

/// The traffic of all clients.
#[derive(Debug)]
pub struct Traffic {
    clients: ListedClients,
    users: Mutex<ListedUsers>,
    flows: Mutex<FlowTable>,
    hasher: RandomState,
    /// The small messages that may still be noted as samples.
    samples: AtomicU64,
    remote_guests: RemoteGuests,
    problems: ProblemList,
    noted: Mutex<NotedMessages>,
    /// The size that a message must exceed to be among the largest.
    large: AtomicU64,
    started: Instant,
    /// The number of the current second, from 1.
    second: AtomicU64,
    /// The sums of all clients, by direction.
    history: Mutex<[History; 2]>,
    /// The sizes of the messages over the default limit since the last reload, by direction.
    over_default: Mutex<[(Sums, History); 2]>,
    reloads: AtomicU32,
}

/// What a connection keeps from one turn to the next.
#[derive(Debug, Default)]
pub struct ConnectionTraffic {
    counters: KnownCounters,
    user: UserCounters,
    /// The size of its largest message, by direction.
    largest: [u64; 2],
    /// The same for allowed messages to the broker up to [`Meter::MAX_UNNOTED`].
    largest_small: u64,
    /// Its messages until the broker accepts it.
    early: Vec<Arc<Note>>,
    /// Its latest note in this second.
    latest: Option<LatestNote>,
    /// The latest second in which it had a turn; 0 before the first turn.
    second: u32,
    /// The reloads of the limits before that turn.
    reloads: u32,
    /// A number for this connection and this second alone.
    pub(crate) scope: u64,
    /// The messages that it has noted in this second.
    notes: u32,
    /// See [`Meter::noted_from`].
    noted_from: [u64; 2],
}

impl Traffic {
    /// No traffic yet.
    pub fn new(now: Instant) -> Self {
        Self {
            clients: ListedClients::default(),
            users: Mutex::default(),
            flows: Mutex::default(),
            hasher: RandomState::new(),
            samples: AtomicU64::new(MAX_SAMPLES),
            remote_guests: RemoteGuests::default(),
            problems: ProblemList::default(),
            noted: Mutex::default(),
            large: AtomicU64::new(0),
            started: now,
            second: AtomicU64::new(1),
            history: Mutex::default(),
            over_default: Mutex::default(),
            reloads: AtomicU32::new(0),
        }
    }

    /// The meter for the next turn of a connection.
    #[inline]
    pub fn meter(&self, connection: &mut ConnectionTraffic) -> Meter {
        if connection.reloads != self.reloads() {
            (connection.reloads, connection.second) = (self.reloads(), 0);
            connection.note_anew();
        }
        let second = self.second.load(Relaxed) as u32;
        if second != connection.second {
            connection.second = second;
            connection.scope = NEXT_SCOPE.fetch_add(1, Relaxed);
            connection.notes = 0;
            connection.latest = None;
            self.choose_notes(connection);
        }
        Meter {
            noted_from: connection.noted_from,
            ..Meter::default()
        }
    }

    /// Adds the messages of a turn.
    #[inline]
    pub fn add<'a>(
        &self,
        connection: &mut ConnectionTraffic,
        meter: &Meter,
        fields: impl FnOnce() -> ConnectionFields<'a>,
    ) {
        let fields = LazyCell::new(fields);
        if meter.messages != [[0; 3]; 2] {
            self.clients.add(connection, meter, || *fields);
            connection.user.add(meter);
        }
        if !connection.early.is_empty() && fields.is_accepted {
            self.add_early(connection, &fields);
        }
    }

    /// Adds a message over its limit.
    pub fn refused(&self, fields: &ConnectionFields<'_>, refusal: &Refusal) {
        let refused = NotedMessage::refused(fields, refusal);
        self.add_large(refused.clone());
        lock(&self.noted).refuse(refused, refusal.verdict);
    }

    fn add_large(&self, large: NotedMessage) {
        let smallest = lock(&self.noted).add_large(large);
        self.large.store(smallest, Relaxed);
    }

    /// Begins a new second. `sums` returns the messages of all clients since the start, by direction.
    pub fn begin_second(&self, now: Instant, sums: impl Fn() -> [Sums; 2]) {
        let earlier = Duration::from_secs(self.second.load(Relaxed) - 1);
        let uptime = now.saturating_duration_since(self.started);
        self.second.store(uptime.as_secs() + 1, Relaxed);
        let samples = self.samples.load(Relaxed) + SAMPLES_A_SECOND;
        self.samples.store(samples.min(MAX_SAMPLES), Relaxed);
        for period in Period::ALL {
            if period.number(uptime) == period.number(earlier) {
                continue;
            }
            self.clients.begin(period);
            lock(&self.users).begin(period);
            for (history, sums) in lock(&self.history).iter_mut().zip(sums()) {
                history.begin(period, sums);
            }
            for (sums, history) in lock(&self.over_default).iter_mut() {
                history.begin(period, *sums);
            }
            let smallest = lock(&self.noted).forget(now);
            self.large.store(smallest, Relaxed);
        }
    }

    /// Records that earlier verdicts were made under other limits.
    pub(crate) fn limits_reloaded(&self) {
        self.reloads.fetch_add(1, Relaxed);
        *lock(&self.over_default) = Default::default();
    }

    #[inline]
    pub(crate) fn reloads(&self) -> u32 {
        self.reloads.load(Relaxed)
    }

    /// The messages over the default limit in the last hour and the last day, by direction.
    pub(crate) fn over_default(&self) -> [[Sums; 2]; 2] {
        lock(&self.over_default)
            .each_ref()
            .map(|(now, before)| before.latest(*now))
    }

    /// The remote clients that a loopback broker accepted as `guest`.
    pub(crate) fn remote_guests(&self) -> &RemoteGuests {
        &self.remote_guests
    }

    /// The problems other than oversized messages.
    pub(crate) fn problems(&self) -> &ProblemList {
        &self.problems
    }

    /// The time since the start.
    pub fn uptime(&self) -> Duration {
        self.started.elapsed()
    }

    /// What the sums of the last hour and the last day cover: at least that time, and at most a third or a
    /// sixth more.
    pub fn covered(&self) -> [Duration; 2] {
        Period::ALL.map(|period| period.covered(self.uptime()))
    }

    /// The messages of all clients in the last hour and the last day, by direction, from those since the
    /// start.
    pub fn latest(&self, now: [Sums; 2]) -> [[Sums; 2]; 2] {
        let [sent_before, received_before] = &*lock(&self.history);
        let [sent, received] = now;
        [sent_before.latest(sent), received_before.latest(received)]
    }

    /// The clients that send and receive the most, in no order.
    pub fn clients(&self) -> Vec<ClientSums> {
        Vec::from_iter(self.clients.latest().into_iter().map(|it| it.0))
    }

    /// The same with their largest sizes, by direction.
    pub(crate) fn clients_with_largest(&self) -> Vec<(ClientSums, Peaks)> {
        self.clients.latest()
    }

    /// The users with the largest messages, in no order.
    pub(crate) fn users(&self) -> Vec<UserSums> {
        lock(&self.users).latest()
    }

    /// The largest sizes by user and address.
    pub(crate) fn flows(&self) -> Vec<SizeClass> {
        lock(&self.flows).seen()
    }

    /// The messages that were refused in the last hour, the newest first.
    pub fn latest_refused(&self) -> Vec<NotedMessage> {
        Vec::from_iter(self.latest_oversized().into_iter().map(|it| it.0))
    }

    /// The same with their verdicts.
    pub(crate) fn latest_oversized(&self) -> Vec<(NotedMessage, VerdictKind)> {
        lock(&self.noted).refused.iter().rev().cloned().collect()
    }

    /// The largest messages of the last day, the largest first.
    pub fn largest(&self) -> Vec<NotedMessage> {
        let mut largest = lock(&self.noted).largest.clone();
        largest.sort_by_key(|large| std::cmp::Reverse(large.size));
        largest
    }
}

static NEXT_SCOPE: AtomicU64 = AtomicU64::new(1);

pub(super) fn lock<T>(table: &Mutex<T>) -> MutexGuard<'_, T> {
    table.lock().unwrap_or_else(PoisonError::into_inner)
}
