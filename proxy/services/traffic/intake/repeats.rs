//! Recognizes messages that add nothing to an earlier sample, without an allocation or a lock.
//!
//! A message is a *repeat* if its connection has had a similar one that is at least as large, to the same address and in the
//! same second, or minute. All connections share one table, because a table in each would cost more than the connection. An
//! entry may be overwritten at any time, which only costs a further sample.
//!
//! ```text
//! to a     10,000   9,000   10,000   10,001   next second: 9,000
//! repeat   no       yes     yes      no                    no
//! ```

use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use gate::internal::JudgedMessage;

use crate::services::traffic::smallest_similar;

pub(super) struct RepeatFilter {
    /// The upper half of a hash, and below it the largest size. One word, so that no thread reads a mix of two.
    entries: Box<[AtomicU64]>,
    /// Keyed, so that a client cannot hide one address behind another.
    hasher: RandomState,
    latest_scope: AtomicU64,
}

/// Only messages of the same scope repeat each other.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct RepeatScope(u64);

/// How long a message has repeats.
#[derive(Clone, Copy, Debug)]
pub(super) enum RepeatPeriod {
    Second,
    Minute,
}

impl RepeatScope {
    /// The part of this scope that a second belongs to.
    pub(super) fn within(self, period: RepeatPeriod, second: u32) -> Self {
        let second = u64::from(second);
        let part = match period {
            RepeatPeriod::Second => 2 * second,
            // The minutes of two scopes begin at different times, so that their samples are spread.
            RepeatPeriod::Minute => 2 * ((second + self.0 % 60) / 60) + 1,
        };
        Self(self.0 ^ part.rotate_right(u32::BITS))
    }
}

impl RepeatFilter {
    /// A scope that has had no message.
    pub(super) fn new_scope(&self) -> RepeatScope {
        RepeatScope(self.latest_scope.fetch_add(1, Relaxed) + 1)
    }

    /// Whether a message is a repeat. If it is not, it is remembered.
    pub(super) fn is_repeated(&self, scope: RepeatScope, message: &JudgedMessage<'_>) -> bool {
        let Ok(size) = u32::try_from(message.size) else {
            return false;
        };
        // The size classes keep dissimilar sizes apart, and those under different rules too.
        let class = (smallest_similar(message.size), message.set_by);
        let hash = self
            .hasher
            .hash_one((scope, message.direction, class, message.address));
        let entry = self.entries.get(hash as usize % ENTRIES);
        let entry = entry.expect("an index below the length");
        let (known, own) = (entry.load(Relaxed), hash & TAG | u64::from(size));
        if known & TAG == own & TAG && own <= known {
            return true;
        }
        entry.store(own, Relaxed);
        false
    }
}

impl Default for RepeatFilter {
    fn default() -> Self {
        Self {
            entries: (0..ENTRIES).map(|_| AtomicU64::new(0)).collect(),
            hasher: RandomState::new(),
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
