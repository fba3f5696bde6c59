//! Who sends what: facts for `sizegate top` and the live page, in a fixed amount of memory.
//!
//! The gate counts each message in a [`Meter`], and reports a few with their address ([`chooser`]). Each such report
//! becomes a note ([`notes`]).
//!
//! | table | from counts | from notes |
//! | --- | --- | --- |
//! | [`clients`], [`users`] | the sums of each | its largest message |
//! | [`history`] | the sums of the last hour and the last day | |
//! | [`flows`] | | the largest sizes by user and address, for `sizegate suggest` |
//! | [`latest`] | | the largest and the refused messages |
//!
//! [`problems`] and [`guests`] list events that are not messages.

mod chooser;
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

use chooser::{NoteChooser, SharedNeeds};
use clients::{KnownCounters, ListedClients};
use flows::FlowTable;
use guests::RemoteGuests;
use history::{History, Period};
use latest::NotedMessages;
use problems::ProblemList;
use users::{ListedUsers, UserCounters, UserSums};

use super::report::ConnectionFields;

/// The traffic of all clients.
#[derive(Debug)]
pub struct Traffic {
    clients: ListedClients,
    users: Mutex<ListedUsers>,
    flows: Mutex<FlowTable>,
    needs: SharedNeeds,
    remote_guests: RemoteGuests,
    problems: ProblemList,
    noted: Mutex<NotedMessages>,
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
    chooser: NoteChooser,
    /// Its messages until the broker accepts it.
    early: Vec<Arc<Note>>,
    /// The reloads of the limits before its latest turn.
    reloads: u32,
}

impl ConnectionTraffic {
    /// The number within which the gate skips repeated notes in this turn.
    #[inline]
    pub(crate) fn scope(&self) -> u64 {
        self.chooser.scope()
    }
}

impl Traffic {
    /// No traffic yet.
    pub fn new(now: Instant) -> Self {
        Self {
            clients: ListedClients::default(),
            users: Mutex::default(),
            flows: Mutex::default(),
            needs: SharedNeeds::default(),
            remote_guests: RemoteGuests::default(),
            problems: ProblemList::default(),
            noted: Mutex::default(),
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
            connection.reloads = self.reloads();
            connection.chooser.begin_anew();
        }
        let second = self.second.load(Relaxed);
        Meter {
            noted_from: connection.chooser.thresholds(second, &self.needs),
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
        connection.chooser.end_turn(meter, &self.needs);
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
        self.needs.least_of_largest.store(smallest, Relaxed);
    }

    /// Begins a new second. `sums` returns the messages of all clients since the start, by direction.
    pub fn begin_second(&self, now: Instant, sums: impl Fn() -> [Sums; 2]) {
        let earlier = Duration::from_secs(self.second.load(Relaxed) - 1);
        let uptime = now.saturating_duration_since(self.started);
        self.second.store(uptime.as_secs() + 1, Relaxed);
        self.needs.samples.refill();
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
            self.needs.least_of_largest.store(smallest, Relaxed);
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

pub(super) fn lock<T>(table: &Mutex<T>) -> MutexGuard<'_, T> {
    table.lock().unwrap_or_else(PoisonError::into_inner)
}
