//! The connections with large tables, so that a shortage is blamed on the largest of them.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock, Weak};

use super::pressure::Pressure;
use crate::services::lock::lock;

/// The bytes of each connection that has asked for room. That takes megabytes of tables, so they are few.
#[derive(Debug, Default)]
pub(super) struct LargeTables(Mutex<Vec<Weak<AtomicUsize>>>);

/// The bytes of one connection's tables, once it has asked for room. They count until this is dropped.
#[derive(Debug, Default)]
pub(crate) struct TableOwner(OnceLock<Arc<AtomicUsize>>);

impl TableOwner {
    pub(crate) fn shrink_to(&self, held: usize) {
        if let Some(known) = self.0.get() {
            known.store(held, Relaxed);
        }
    }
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
        let mut entries = lock(&self.0);
        let own = owner.0.get_or_init(|| {
            let own = Arc::default();
            entries.push(Arc::downgrade(&own));
            own
        });
        own.store(held, Relaxed);
        entries.retain(|it| it.strong_count() > 0);

        let sizes = entries.iter().filter_map(Weak::upgrade);
        let sizes = sizes.map(|it| it.load(Relaxed));
        // Of several similar leakers, the first one that asks is blamed.
        let is_largest = sizes.clone().all(|it| it < held + held / 4);
        let together: usize = sizes.sum();
        // Otherwise buffers are the cause. A burst fills most of a well-sized limit, but it passes.
        let is_lasting = Pressure::at(idle + together, limit) > Pressure::None;
        is_largest && is_lasting && together >= limit / NOTABLE_PART
    }
}

/// Tables with less than this part of the limit are not the cause of a shortage.
const NOTABLE_PART: usize = 8;
