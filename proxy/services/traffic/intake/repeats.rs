//! Recognizes messages that add nothing to an earlier sample, without an allocation or a lock.
//!
//! A message is a *repeat* if its scope has had a similar one that is at least as large, to the same address. The usual
//! scope is one connection in one second. All connections share one table, because a table in each would cost more than the connection. An
//! entry may be overwritten at any time, which only costs a further sample.
//!
//! ```text
//! to a     10,000   9,000   10,000   10,001   next second: 9,000
//! repeat   no       yes     yes      no                    no
//! ```

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use policy::JudgedMessage;

use crate::services::hashed::{QuickHasher, fold};
use crate::services::traffic::smallest_similar;

pub(super) struct RepeatFilter {
    /// The upper half of a hash, and below it the largest size. One word, so that no thread reads a mix of two.
    entries: Box<[AtomicU64]>,
    /// Keyed, so that a client cannot hide one address behind another.
    hasher: QuickHasher,
    latest_scope: AtomicU64,
}

/// Only messages of the same scope repeat each other.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RepeatScope(u64);

/// What is compared of a message, in any scope.
#[derive(Clone, Copy, Debug)]
pub(super) struct RepeatKey {
    hash: u64,
    size: u32,
}

/// The latest entry of one connection and direction. In a fleet, the shared table would overwrite too many entries.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct OwnEntry(u64);

impl RepeatScope {
    /// All connections together.
    pub(super) const ALL: Self = Self(u64::MAX);

    /// The part of this scope that is the period with this number.
    pub(super) fn within(self, period: u32) -> Self {
        Self(self.0 ^ u64::from(period) << u32::BITS)
    }
}

impl RepeatFilter {
    /// A scope that has had no message.
    pub(super) fn new_scope(&self) -> RepeatScope {
        RepeatScope(self.latest_scope.fetch_add(1, Relaxed) + 1)
    }

    /// None for a message that is too large to be a repeat.
    pub(super) fn key(&self, message: &JudgedMessage<'_>) -> Option<RepeatKey> {
        let size = u32::try_from(message.size).ok()?;
        // The size classes keep dissimilar sizes apart, and those under different rules too.
        let class = 2 * smallest_similar(message.size) + message.direction as u64;
        let hash =
            self.hasher
                .hash_one((class, message.set_by, message.address, message.has_copies));
        Some(RepeatKey { hash, size })
    }

    /// Remembers a message in a scope. Returns whether it is new there.
    pub(super) fn insert(&self, scope: RepeatScope, latest: &mut OwnEntry, key: RepeatKey) -> bool {
        let hash = fold(key.hash ^ scope.0);
        let own = hash & TAG | u64::from(key.size);
        let covers = |known: u64| known & TAG == own & TAG && own <= known;
        if covers(latest.0) {
            return false;
        }

        let entry = self.entries.get(hash as usize % ENTRIES);
        let entry = entry.expect("an index below the length");
        let known = Some(entry.load(Relaxed)).filter(|known| covers(*known));
        latest.0 = known.unwrap_or(own);
        entry.store(latest.0, Relaxed);
        known.is_none()
    }
}

impl Default for RepeatFilter {
    fn default() -> Self {
        Self {
            entries: (0..ENTRIES).map(|_| AtomicU64::new(0)).collect(),
            hasher: QuickHasher::with_secret_key(),
            latest_scope: AtomicU64::new(0),
        }
    }
}

impl fmt::Debug for RepeatFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RepeatFilter").finish_non_exhaustive()
    }
}

/// Enough for a few thousand busy pairs of connection and address, in 64 KiB.
const ENTRIES: usize = 8192;
/// The bits of an entry that hold the hash.
const TAG: u64 = u64::MAX << u32::BITS;
