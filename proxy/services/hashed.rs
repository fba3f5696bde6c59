//! Hashes of names, and a table that need not hash them again.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

/// Its key is secret, so that a peer cannot choose names that collide.
#[cfg(not(test))]
pub(crate) type KeyedHasher = std::hash::RandomState;
/// The key decides which names share a place, and which of two equal rows leaves.
/// So a seeded test needs the same one in each run.
#[cfg(test)]
pub(crate) type KeyedHasher = BuildHasherDefault<std::hash::DefaultHasher>;

/// Each key is one `u64` from a hasher with a secret key. Otherwise a peer could choose keys that collide.
pub(crate) type HashedMap<K, V> = HashMap<K, V, BuildHasherDefault<Unchanged>>;

#[derive(Debug, Default)]
pub(crate) struct Unchanged(u64);

impl Hasher for Unchanged {
    fn write_u64(&mut self, hash: u64) {
        self.0 = hash;
    }

    fn write(&mut self, _: &[u8]) {
        unreachable!("a key is one u64");
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
