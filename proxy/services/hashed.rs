//! A table whose keys are hashes already, so that it need not hash them again.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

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
