//! The sizes that earlier starts have seen, for `--state-dir`.
//!
//! Size classes and the largest messages return to their tables. The peaks of clients and users stay apart, because a
//! row of those tables is earned by traffic, and counts begin anew. They join each copy of these tables instead.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::Instant;

use crate::services::names::ClientKey;
use crate::services::traffic::{
    ClientRow, ClientSums, MAX_USERS, MOST_CLIENTS, NotedMessage, Peaks, SizeClass, Traffic,
    UserSums, lock,
};

/// The starts that a process continues.
#[derive(Clone, Debug)]
pub(crate) struct EarlierStarts {
    /// The id of the first of them.
    pub(crate) first: String,
    /// The time that they have watched together.
    pub(crate) watched: Duration,
    /// When they last had each kind of problem that matters for a first limit, by the name of the kind.
    pub(crate) problems: BTreeMap<String, Instant>,
    /// Until this time, other flags have decided how sizes are counted and names are read.
    pub(crate) counting_changed_at: Option<Instant>,
}

/// The tables of the last start.
pub(crate) struct EarlierTables {
    pub(crate) classes: Vec<SizeClass>,
    pub(crate) deliveries: Vec<SizeClass>,
    pub(crate) job_copies: Vec<SizeClass>,
    pub(crate) largest: Vec<NotedMessage>,
    pub(crate) clients: Vec<ClientRow>,
    pub(crate) users: Vec<UserSums>,
}

/// The part of earlier starts that is in no other table. Both lists have the largest first.
#[derive(Debug)]
pub(crate) struct Earlier {
    starts: EarlierStarts,
    clients: Vec<(ClientKey, IpAddr, Peaks)>,
    users: Vec<(String, Peaks)>,
}

impl Traffic {
    /// Counts the start as a reload, so that a note with 0 reloads is judged again. Call it before the first message.
    pub(crate) fn expect_earlier_sizes(&self) {
        self.reloads.fetch_add(1, Relaxed);
    }

    /// Adds the sizes of earlier starts. Call it only once.
    pub(crate) fn restore(&self, starts: EarlierStarts, mut tables: EarlierTables) {
        for (table, classes) in [
            (&self.classes, tables.classes),
            (&self.deliveries, tables.deliveries),
            (&self.copies, tables.job_copies),
        ] {
            for mut class in classes {
                class.over_limit = 0;
                lock(table).add_class(class);
            }
        }

        for message in tables.largest {
            self.add_large(message);
        }
        let smallest = lock(&self.noted).forget(Instant::now());
        self.sampling.follow_largest(smallest);

        tables.clients.sort_by_key(|row| Reverse(row.peaks.sizes()));
        tables.users.sort_by_key(|user| Reverse(user.peaks.sizes()));
        let clients = tables.clients.into_iter().take(MOST_CLIENTS);
        let users = tables.users.into_iter().take(MAX_USERS);
        self.earlier.get_or_init(|| Earlier {
            starts,
            clients: Vec::from_iter(clients.map(|row| (row.sums.client, row.sums.peer, row.peaks))),
            users: Vec::from_iter(users.map(|user| (user.name, user.peaks))),
        });
    }

    /// An older note is from an earlier start.
    pub(crate) fn started(&self) -> Instant {
        self.started
    }

    pub(crate) fn earlier_starts(&self) -> Option<EarlierStarts> {
        self.earlier.get().map(|earlier| earlier.starts.clone())
    }

    pub(crate) fn with_earlier_clients(&self, rows: Vec<ClientRow>) -> Vec<ClientRow> {
        let stored = self
            .earlier
            .get()
            .into_iter()
            .flat_map(|earlier| &earlier.clients);
        let earlier = stored.map(|(client, peer, peaks)| ClientRow {
            sums: ClientSums {
                client: client.clone(),
                peer: *peer,
                figures: Default::default(),
            },
            // Earlier IP addresses have no dates, so they would never expire.
            peers: Default::default(),
            peaks: peaks.clone(),
            busiest: Default::default(),
            recent: Default::default(),
        });
        joined(rows, earlier, MOST_CLIENTS, |row| {
            (&row.sums.client, &mut row.peaks)
        })
    }

    pub(crate) fn with_earlier_users(&self, rows: Vec<UserSums>) -> Vec<UserSums> {
        let stored = self
            .earlier
            .get()
            .into_iter()
            .flat_map(|earlier| &earlier.users);
        let earlier = stored.map(|(name, peaks)| UserSums {
            name: name.clone(),
            peaks: peaks.clone(),
            counts: Default::default(),
            busiest: Default::default(),
            recent: Default::default(),
        });
        joined(rows, earlier, MAX_USERS, |row| (&row.name, &mut row.peaks))
    }
}

/// Adds the peaks of each earlier row to the row with its name. Without one, it is added itself while there is room.
fn joined<Row, Name: Clone + Hash + Eq>(
    mut rows: Vec<Row>,
    earlier: impl Iterator<Item = Row>,
    table_size: usize,
    name_and_peaks: fn(&mut Row) -> (&Name, &mut Peaks),
) -> Vec<Row> {
    let most = table_size.max(rows.len() + MIN_EARLIER_ROWS);
    let names = rows.iter_mut().map(|row| name_and_peaks(row).0.clone());
    let positions = HashMap::<_, usize>::from_iter(names.zip(0..));

    for mut old in earlier {
        let (name, peaks) = name_and_peaks(&mut old);
        if let Some(row) = positions.get(name).and_then(|&at| rows.get_mut(at)) {
            let (_, own) = name_and_peaks(row);
            peaks.sightings().for_each(|seen| own.add(seen));
        } else if rows.len() < most {
            rows.push(old);
        }
    }
    rows
}

/// A fleet fills the tables right after a start, and must not hide the rare senders of the largest messages.
const MIN_EARLIER_ROWS: usize = 32;
