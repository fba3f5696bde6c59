//! The connections with large tables, so that a shortage is blamed on the largest of them.

use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::Duration;

use tokio::time::Instant;

use super::pressure::Pressure;
use crate::services::lock::lock;

/// Each has megabytes of tables, so they are few.
#[derive(Debug, Default)]
pub(super) struct LargeTables(Mutex<Vec<Entry>>);

/// Stands for one connection. Dropping it says that the connection has ended.
#[derive(Debug, Default)]
pub(crate) struct TableOwner(OnceLock<Arc<()>>);

#[derive(Debug)]
struct Entry {
    owner: Weak<()>,
    /// Its bytes when it last asked for room.
    held: usize,
    /// When its end was noticed.
    ended_at: Option<Instant>,
}

impl LargeTables {
    /// Records the bytes of a connection's tables, and returns whether they are the cause of a lasting shortage. `idle`
    /// is what the program and its clients use without large tables and without bytes in flight.
    pub(super) fn is_to_blame(
        &self,
        owner: &TableOwner,
        held: usize,
        idle: usize,
        limit: usize,
    ) -> bool {
        let owner = Arc::downgrade(owner.0.get_or_init(Arc::default));
        let now = Instant::now();
        let mut entries = lock(&self.0);
        entries.retain_mut(|it| match it.owner.strong_count() {
            0 => now < *it.ended_at.get_or_insert(now) + RETURN_TIME,
            _ => !it.owner.ptr_eq(&owner),
        });

        // Without the margin, a leaker that reconnects would get a little further each time.
        let is_largest = entries.iter().all(|it| it.held < held + held / 4);
        entries.push(Entry {
            owner,
            held,
            ended_at: None,
        });

        let together: usize = entries.iter().map(|it| it.held).sum();
        // Otherwise buffers are the cause. A burst fills most of a well-sized limit, but it passes.
        let is_lasting = Pressure::at(idle + together, limit) > Pressure::None;
        is_largest && is_lasting && together >= limit / NOTABLE_PART
    }
}

/// Tables with less than this part of the limit are not the cause of a shortage.
const NOTABLE_PART: usize = 8;
/// Freed tables still count as used memory, until the allocator has returned them to the system.
pub(super) const RETURN_TIME: Duration = Duration::from_secs(10);
