//! The sizes that earlier starts have seen, for `--state-dir`.
//!
//! They return to their tables. Clients and users begin as departed rows, without counts.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::Instant;

use crate::services::traffic::{
    ClientRow, NotedMessage, Omitted, SizeClass, Traffic, UserSums, lock,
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
    pub(crate) omitted_clients: Omitted,
    pub(crate) omitted_users: Omitted,
}

impl Traffic {
    /// Counts the start as a reload, so that a note with 0 reloads is judged again. Call it before the first message.
    pub(crate) fn expect_earlier_sizes(&self) {
        self.reloads.fetch_add(1, Relaxed);
    }

    /// Adds the sizes of earlier starts. Call it only once.
    pub(crate) fn restore(&self, starts: EarlierStarts, tables: EarlierTables) {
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

        let omitted = [tables.omitted_users, tables.omitted_clients];
        self.senders
            .restore(&tables.clients, &tables.users, omitted);
        self.earlier.get_or_init(|| starts);
    }

    /// An older note is from an earlier start.
    pub(crate) fn started(&self) -> Instant {
        self.started
    }

    pub(crate) fn earlier_starts(&self) -> Option<EarlierStarts> {
        self.earlier.get().cloned()
    }
}
