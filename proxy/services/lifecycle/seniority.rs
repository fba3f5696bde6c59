//! The order in which a drain ends the connections: the oldest first, so that short jobs can finish.
//!
//! The order must not depend on when a connection learns of the drain. Busy connections learn of it first, and would all
//! end at its beginning.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use crate::services::lock::lock;

/// The numbers of the open connections. An older connection has a lower number.
#[derive(Debug, Default)]
pub(super) struct Seniority(Mutex<BTreeSet<u64>>);

impl Seniority {
    pub(super) fn enrol(self: &Arc<Self>, connection: u64) -> Enrolment {
        lock(&self.0).insert(connection);
        Enrolment {
            seniority: Arc::clone(self),
            connection,
        }
    }

    pub(super) fn oldest_first(&self) -> Box<[u64]> {
        lock(&self.0).iter().copied().collect()
    }
}

/// Counts a connection as open until this is dropped.
#[derive(Debug)]
pub(crate) struct Enrolment {
    seniority: Arc<Seniority>,
    pub(super) connection: u64,
}

impl Drop for Enrolment {
    fn drop(&mut self) {
        lock(&self.seniority.0).remove(&self.connection);
    }
}
