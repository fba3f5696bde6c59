//! The open connections and the recent logins of each client, or of each user.
//!
//! A client often logs in long before it gets a row, so this table knows all connected ones, but only by a hash of
//! their names. A client in a reconnect loop may never send a message. So those with the most logins keep their names
//! here, and the report makes rows for them.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hash, Hasher};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use crate::services::hashed::KeyedHasher;
use crate::services::names::{ClientKey, ConnectionFields, names};
use crate::services::traffic::Note;
use crate::services::traffic::figures::history::HOUR_PERIODS;

/// The logins of all clients and all users.
#[derive(Debug, Default)]
pub(crate) struct LoginTables {
    hasher: KeyedHasher,
    pub(crate) users: LoginTable,
    pub(crate) clients: LoginTable,
}

#[derive(Debug, Default)]
pub(crate) struct LoginTable {
    /// Those with a connection or a row, and a limited number of others.
    entries: BTreeMap<NameHash, LoginRow>,
    /// The number of entries after the last pruning.
    kept: usize,
    /// The minute of the last pruning; 0 before the first.
    pruned_at: u32,
    /// The periods for which the counts may lack pruned logins.
    doubtful_periods: u8,
    /// At most [`MAX_RETURNING`].
    returning: BTreeMap<NameHash, Arc<Note>>,
    /// No entry of a full `returning` has fewer logins.
    fewest_logins: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct NameHash(u64);

#[derive(Debug)]
struct LoginRow {
    presence: Arc<ClientPresence>,
    /// By period, the newest first.
    logins: [u32; HOUR_PERIODS],
    doubtful_periods: u8,
    can_be_told: bool,
}

/// What the connections of a client share with its row.
#[derive(Debug)]
pub(crate) struct ClientPresence {
    connections: AtomicU32,
    /// The last minute with a message that its row may lack; 0 if there was none.
    missed_at: AtomicU32,
}

/// Counts a connection as open until it is dropped.
#[derive(Debug)]
pub(crate) struct OpenConnection {
    user: Arc<ClientPresence>,
    pub(crate) client: Arc<ClientPresence>,
}

/// The figures of one client or user.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LoginFigures {
    pub(crate) connections: u64,
    /// In the last hour.
    pub(crate) logins: u64,
    /// Whether there may have been more logins.
    pub(crate) is_partial: bool,
    /// Whether its protocol can advertise a limit to it.
    pub(crate) can_be_told: bool,
}

/// A client or a user that has logged in again and again.
#[derive(Debug)]
pub(crate) struct Returning {
    /// It has the names, but no message.
    pub(crate) note: Arc<Note>,
    pub(crate) figures: LoginFigures,
}

/// A login that the broker has accepted.
pub(crate) struct AcceptedLogin<'a> {
    pub(crate) fields: &'a ConnectionFields<'a>,
    pub(crate) can_be_told: bool,
    pub(crate) minute: u32,
    pub(crate) note: &'a dyn Fn() -> Note,
}

impl LoginTables {
    pub(crate) fn add(&mut self, login: &AcceptedLogin<'_>) -> OpenConnection {
        let [vhost, user, _, id, _] = names(login.fields);
        let names = [user.as_deref(), vhost.as_deref(), id.as_deref()];
        let [user, client] = self.hashes(names, login.fields.peer.ip());
        OpenConnection {
            user: self.users.add(user, login),
            client: self.clients.add(client, login),
        }
    }

    pub(crate) fn of_client(&self, key: &ClientKey, peer: IpAddr) -> Option<LoginFigures> {
        let names = [&key.user, &key.vhost, &key.client].map(Option::as_deref);
        let [_, client] = self.hashes(names, peer);
        self.clients.entries.get(&client).map(LoginRow::figures)
    }

    pub(crate) fn of_user(&self, name: &str) -> Option<LoginFigures> {
        let user = NameHash(self.hasher.hash_one(name));
        self.users.entries.get(&user).map(LoginRow::figures)
    }

    /// Begins another part of the hour.
    pub(crate) fn begin_period(&mut self) {
        self.users.begin_period();
        self.clients.begin_period();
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

impl LoginTable {
    pub(crate) fn returning(&self) -> Vec<Returning> {
        let all = self.returning.iter().filter_map(|(name, note)| {
            Some(Returning {
                note: Arc::clone(note),
                figures: self.entries.get(name)?.figures(),
            })
        });
        all.collect()
    }

    pub(crate) fn connections(&self) -> u64 {
        let rows = self.entries.values();
        rows.map(|row| u64::from(row.presence.connections.load(Relaxed)))
            .sum()
    }

    fn add(&mut self, name: NameHash, login: &AcceptedLogin<'_>) -> Arc<ClientPresence> {
        if self.entries.len() >= self.kept + MAX_DEPARTED.max(self.kept / 4) {
            self.prune(login.minute);
        }

        // A new entry may replace a pruned one.
        let entry = self.entries.entry(name).or_insert_with(|| LoginRow {
            presence: Arc::new(ClientPresence {
                connections: 0.into(),
                missed_at: self.pruned_at.into(),
            }),
            logins: [0; HOUR_PERIODS],
            doubtful_periods: self.doubtful_periods,
            can_be_told: false,
        });
        let presence = Arc::clone(&entry.presence);
        let others = presence.connections.fetch_add(1, Relaxed);
        let [current, ..] = &mut entry.logins;
        *current = current.saturating_add(1);
        entry.can_be_told = login.can_be_told || entry.can_be_told && others > 0;

        let logins = entry.logins();
        if logins >= others + MIN_RETURNING
            && logins > self.fewest_logins
            && !self.returning.contains_key(&name)
            && self.make_room_for(logins)
        {
            self.returning.insert(name, Arc::new((login.note)()));
        }
        presence
    }

    /// Removes a returning name with fewer logins, if these are full. Returns whether there is room.
    fn make_room_for(&mut self, logins: u32) -> bool {
        let logins_of = |name| self.entries.get(name).map_or(0, LoginRow::logins);
        if self.returning.len() >= MAX_RETURNING
            && let Some((fewest, name)) = self
                .returning
                .keys()
                .map(|name| (logins_of(name), *name))
                .min()
        {
            self.fewest_logins = fewest;
            if fewest < logins {
                self.returning.remove(&name);
            }
        }
        self.returning.len() < MAX_RETURNING
    }

    /// Forgets the entries without a connection or a row, except for those with the most logins.
    #[cold]
    fn prune(&mut self, minute: u32) {
        let unused = self
            .entries
            .iter()
            .filter(|(_, entry)| Arc::strong_count(&entry.presence) == 1);
        let mut unused =
            Vec::from_iter(unused.map(|(name, entry)| (Reverse(entry.logins()), *name)));
        unused.sort_unstable();

        for (Reverse(logins), name) in unused.into_iter().skip(MAX_DEPARTED) {
            self.entries.remove(&name);
            self.pruned_at = minute;
            if logins > 0 {
                self.doubtful_periods = HOUR_PERIODS as u8;
            }
        }
        self.kept = self.entries.len();
    }

    fn begin_period(&mut self) {
        for entry in self.entries.values_mut() {
            entry.logins.rotate_right(1);
            let [current, ..] = &mut entry.logins;
            *current = 0;
            entry.doubtful_periods = entry.doubtful_periods.saturating_sub(1);
        }
        self.doubtful_periods = self.doubtful_periods.saturating_sub(1);

        self.fewest_logins = 0;
        self.returning.retain(|name, _| {
            self.entries
                .get(name)
                .is_some_and(|entry| entry.logins() >= MIN_RETURNING)
        });
    }
}

impl LoginRow {
    fn logins(&self) -> u32 {
        self.logins.into_iter().fold(0, u32::saturating_add)
    }

    fn figures(&self) -> LoginFigures {
        LoginFigures {
            connections: self.presence.connections.load(Relaxed).into(),
            logins: self.logins().into(),
            is_partial: self.doubtful_periods > 0,
            can_be_told: self.can_be_told,
        }
    }
}

impl ClientPresence {
    pub(super) fn has_departed(&self) -> bool {
        self.connections.load(Relaxed) == 0
    }

    /// Records that no row has some messages up to this minute.
    pub(crate) fn miss(&self, minute: u32) {
        self.missed_at.store(minute, Relaxed);
    }

    pub(super) fn missed_at(&self) -> u32 {
        self.missed_at.load(Relaxed)
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.user.connections.fetch_sub(1, Relaxed);
        self.client.connections.fetch_sub(1, Relaxed);
    }
}

/// The departed names that a pruning keeps. As many new ones cause the next pruning, or a quarter of a large table.
const MAX_DEPARTED: usize = 1_024;
/// One reconnect is no loop.
const MIN_RETURNING: u32 = 3;
const MAX_RETURNING: usize = 32;

#[cfg(test)]
#[test]
fn a_loop_keeps_its_count_and_its_name_among_random_ids() {
    use crate::services::traffic::tests::{fields_of, unlimited};

    let limits = Arc::new(unlimited()).identify(&Default::default(), policy::AddressSyntax::Topic);
    let mut tables = LoginTables::default();
    for number in 0..5_000 {
        let random = number.to_string();
        for name in [&random, &random, &random, "loop"] {
            let fields = &fields_of(name);
            tables.add(&AcceptedLogin {
                fields,
                can_be_told: false,
                minute: 1,
                note: &|| Note::of_sender(fields, &limits, ""),
            });
        }
    }

    assert!(tables.clients.entries.len() <= 2 * MAX_DEPARTED);
    assert!(tables.of_user("4999").unwrap().is_partial);
    assert_eq!(tables.clients.returning.len(), MAX_RETURNING);
    let counts = tables
        .clients
        .returning()
        .into_iter()
        .map(|client| (client.figures.logins, client.figures.is_partial));
    assert_eq!(counts.max(), Some((5_000, false)));

    (0..HOUR_PERIODS).for_each(|_| tables.begin_period());
    assert_eq!(tables.of_user("loop").unwrap().logins, 0);
    assert!(tables.clients.returning.is_empty());
}
