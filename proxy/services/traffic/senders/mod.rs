//! The figures of each client and each user.
//!
//! A row belongs to its client from the first login until the last connection ends, so its figures are exact. It then
//! stays as long as it is among the heaviest or the latest of the departed rows. A user's row gets all that the rows of its
//! clients get.
//!
//! ```text
//! each turn     meter --no lock--> counters of the client
//! each second   counters with traffic --> row of the client, row of its user --> leaders of the timeline
//! ```
//!
//! | module | job |
//! | --- | --- |
//! | `counters` | counts the messages that no row has yet |
//! | `row`, `row_history`, `peaks` | hold the figures of one client or user |
//! | `table` | finds a row by its names, and bounds the departed ones |
//! | `heaviest` | chooses rows where not all have room |
//! | `listing`, `copies` | copy rows for a view or a snapshot |

pub(super) mod copies;
pub(super) mod counters;
mod heaviest;
pub(super) mod listing;
pub(super) mod peaks;
mod row;
pub(super) mod row_history;
mod table;

use std::hash::{BuildHasher, Hash, Hasher};
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gate::Meter;

use self::copies::{ClientRow, Omitted, UserSums};
use self::counters::{ActiveRows, Counters, Tally};
pub(super) use self::row::NameHash;
use self::row::Row;
use self::row_history::Clock;
use self::table::{RowIndex, Table};
use super::figures::history::Period;
use super::timeline::Rankings;
use super::{Note, Sighting, lock};
use crate::services::hashed::KeyedHasher;
use crate::services::names::{ClientKey, ConnectionFields, names};

#[derive(Debug, Default)]
pub(super) struct Senders {
    hasher: KeyedHasher,
    tables: Mutex<Tables>,
}

#[derive(Debug, Default)]
struct Tables {
    clients: Table,
    users: Table,
    active: ActiveRows,
    clock: Clock,
    connections: u64,
    /// Empty between two uses. It spares each second an allocation for each row.
    taken: Tally,
}

/// Counts a connection as open until it is dropped.
#[derive(Debug)]
pub(super) struct Presence {
    senders: Arc<Senders>,
    row: RowIndex,
    counters: Arc<Counters>,
}

impl Senders {
    /// Counts a login that the broker has accepted. `note` has the names for a new row.
    pub(super) fn log_in(
        self: &Arc<Self>,
        fields: &ConnectionFields<'_>,
        can_be_told: bool,
        note: impl Fn() -> Arc<Note>,
    ) -> Presence {
        let [vhost, user, _, id, _] = names(fields);
        let peer = fields.peer.ip();
        let names = self.hashes([user.as_deref(), vhost.as_deref(), id.as_deref()], peer);
        self.join(names, peer, note, |row, clock| {
            row.count_login(can_be_told, clock);
        })
    }

    /// Records a message that may be the largest of its client. If the connection has no row with the names in that note,
    /// it gets one.
    pub(super) fn note(self: &Arc<Self>, presence: &mut Option<Presence>, note: &Arc<Note>) {
        let is_added = |own: &Presence| lock(&self.tables).add_peak(own.row, note);
        if !presence.as_ref().is_some_and(is_added) {
            let names = self.hashes_of(&note.client, note.peer);
            let joined = self.join(names, note.peer, || Arc::clone(note), |_, _| {});
            is_added(presence.insert(joined));
        }
    }

    fn join(
        self: &Arc<Self>,
        names: [NameHash; 2],
        peer: IpAddr,
        note: impl Fn() -> Arc<Note>,
        count: impl Fn(&mut Row, Clock),
    ) -> Presence {
        let tables = &mut *lock(&self.tables);
        let [user, client] = tables.rows_of(names, note);
        tables.connections += 1;
        for row in [tables.users.row(user), tables.clients.row(client)] {
            row.connect(peer);
            count(row, tables.clock);
        }

        let connected = &mut tables.clients.row(client).connected;
        let new = || (Arc::new(tables.active.counters_for(client)), user);
        let (counters, _) = connected.get_or_insert_with(new);
        Presence {
            senders: Arc::clone(self),
            row: client,
            counters: Arc::clone(counters),
        }
    }

    /// Adds the names and the largest sizes of an earlier start.
    pub(super) fn restore(&self, clients: &[ClientRow], users: &[UserSums], omitted: [Omitted; 2]) {
        let tables = &mut *lock(&self.tables);
        for (row, note) in clients.iter().filter_map(|row| Some((row, row.names()?))) {
            let names = self.hashes_of(&note.client, note.peer);
            let [user, client] = tables.rows_of(names, || Arc::clone(note));
            tables.users.restore(user, &row.peaks);
            tables.clients.restore(client, &row.peaks);
        }
        for (row, note) in users.iter().filter_map(|row| Some((row, row.names()?))) {
            let [name, _] = self.hashes_of(&note.client, note.peer);
            let user = tables.users.find_or_add(name, || Arc::clone(note));
            tables.users.restore(user, &row.peaks);
        }
        tables.bound_departed();

        let [of_users, of_clients] = omitted;
        tables.users.inherit(of_users, tables.clock);
        tables.clients.inherit(of_clients, tables.clock);
    }

    /// Ends a second. On a busy machine, it has `lasted` longer.
    pub(super) fn end_second(&self, lasted: Duration) {
        let tables = &mut *lock(&self.tables);
        tables.take_counts(lasted.as_secs_f64().max(1.0));
        tables.clock.second += 1;
    }

    pub(super) fn begin(&self, period: Period) {
        *lock(&self.tables).clock.periods.of_mut(period) += 1;
    }

    /// The busiest users and clients of the current slot of the timeline.
    pub(super) fn in_slot(&self, period: Period) -> Rankings {
        let tables = &mut *lock(&self.tables);
        tables.take_counts(1.0);
        Rankings::new(&tables.users.leaders, &tables.clients.leaders, period)
    }

    /// Begins the next slot, and returns the busiest of the one that ends.
    pub(super) fn end_slot(&self, period: Period) -> Rankings {
        let tables = &mut *lock(&self.tables);
        let ended = Rankings::new(&tables.users.leaders, &tables.clients.leaders, period);
        tables.users.leaders.clear(period);
        tables.clients.leaders.clear(period);
        *tables.clock.slots.of_mut(period) += 1;
        ended
    }

    pub(super) fn connections(&self) -> u64 {
        lock(&self.tables).connections
    }

    fn hashes_of(&self, key: &ClientKey, peer: IpAddr) -> [NameHash; 2] {
        let names = [&key.user, &key.vhost, &key.client];
        self.hashes(names.map(Option::as_deref), peer)
    }

    /// The hashes of a user and of its client. They tell clients apart as a [`ClientKey`] does.
    fn hashes(&self, names: [Option<&str>; 3], peer: IpAddr) -> [NameHash; 2] {
        let [user, vhost, id] = names.map(Option::unwrap_or_default);
        let mut hasher = self.hasher.build_hasher();
        user.hash(&mut hasher);
        let of_user = hasher.finish();

        (vhost, id).hash(&mut hasher);
        if user.is_empty() && id.is_empty() {
            peer.hash(&mut hasher);
        }
        [of_user, hasher.finish()].map(NameHash)
    }
}

impl Tables {
    /// The rows of a user and of its client. Missing ones are made.
    fn rows_of(
        &mut self,
        [user_name, name]: [NameHash; 2],
        note: impl Fn() -> Arc<Note>,
    ) -> [RowIndex; 2] {
        let rows = self.users.len() + self.clients.len();
        let client = self.clients.find_or_add(name, note);
        let own = self.clients.row(client);
        own.user = user_name;
        let user = self.users.find_or_add(user_name, || Arc::clone(&own.names));
        if self.users.len() + self.clients.len() > rows {
            let names = &self.clients.row(client).names;
            self.users.row(user).add_client(names);
        }
        [user, client]
    }

    /// Returns false if the row has other names than the note.
    fn add_peak(&mut self, client: RowIndex, note: &Arc<Note>) -> bool {
        let row = self.clients.row(client);
        let is_own = row.names.client == note.client;
        if is_own && let Some((_, user)) = row.connected {
            let sighting = Sighting::of(note);
            row.add_peak(&sighting);
            self.users.row(user).add_peak(&sighting);
        }
        is_own
    }

    /// Moves all counters into their rows. The current second has lasted so many seconds.
    fn take_counts(&mut self, seconds: f64) {
        for word in 0..self.active.words() {
            self.take_counts_in(word, seconds);
        }
    }

    /// The same for the rows of one word of [`ActiveRows`]. Returns whether it had any.
    fn take_counts_in(&mut self, word: usize, seconds: f64) -> bool {
        let mut has_rows = false;
        for client in self.active.take(word) {
            self.take_counts_of(client, seconds);
            has_rows = true;
        }
        has_rows
    }

    fn take_counts_of(&mut self, client: RowIndex, seconds: f64) {
        // The row may have left since it was marked.
        let connected = self
            .clients
            .get(client)
            .and_then(|it| it.connected.as_ref());
        if let Some((counters, _)) = connected {
            let mut tally = std::mem::take(&mut self.taken);
            counters.move_into(&mut tally);
            self.add(client, &tally, seconds);
            tally.clear();
            self.taken = tally;
        }
    }

    fn add(&mut self, client: RowIndex, tally: &Tally, seconds: f64) {
        if let Some((_, user)) = self.clients.row(client).connected
            && !tally.is_empty()
        {
            self.clients.add(client, tally, self.clock, seconds);
            self.users.add(user, tally, self.clock, seconds);
        }
    }

    fn disconnect(&mut self, client: RowIndex) {
        self.take_counts_of(client, 1.0);
        self.connections -= 1;
        let row = self.clients.row(client);
        let (_, user) = *row.connected.as_ref().expect("a row with a presence");
        self.users.row(user).disconnect();
        row.disconnect();

        self.users.queue_if_departed(user);
        self.clients.queue_if_departed(client);
        self.bound_departed();
    }

    fn bound_departed(&mut self) {
        for client in self.clients.drop_departed(self.clock) {
            if let Some(user) = self.users.find(client.user) {
                self.users.row(user).lose_client(self.clock);
            }
        }
        self.users.drop_departed(self.clock);
    }
}

impl Presence {
    /// Adds the messages of a turn in which all were allowed.
    #[inline]
    pub(super) fn add(&self, meter: &Meter, carried: u64) {
        self.counters.add(meter, carried);
    }

    #[cold]
    pub(super) fn add_tally(&self, tally: &Tally) {
        lock(&self.senders.tables).add(self.row, tally, 1.0);
    }
}

impl Drop for Presence {
    fn drop(&mut self) {
        lock(&self.senders.tables).disconnect(self.row);
    }
}
