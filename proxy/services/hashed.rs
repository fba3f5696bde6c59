//! Hashes of names, and a table that need not hash them again.

use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, Hash, Hasher};

/// Its key is secret, so that a peer cannot choose names that collide.
#[cfg(not(test))]
pub(crate) type KeyedHasher = std::hash::RandomState;
/// The key decides which names share a place, and which of two equal rows leaves.
/// So a seeded test needs the same one in each run.
#[cfg(test)]
pub(crate) type KeyedHasher = BuildHasherDefault<std::hash::DefaultHasher>;

/// A keyed hash as in wyhash, for the path of a message. SipHash would cost more than all other work on it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct QuickHasher(u64);

impl QuickHasher {
    pub(crate) fn with_secret_key() -> Self {
        Self(KeyedHasher::default().hash_one(0))
    }

    #[inline]
    pub(crate) fn hash_one(mut self, value: impl Hash) -> u64 {
        value.hash(&mut self);
        self.finish()
    }
}

impl Hasher for QuickHasher {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks::<8>();
        for word in words {
            self.0 = fold(self.0 ^ u64::from_le_bytes(*word));
        }
        let last = rest.iter().fold(rest.len() as u64, |word, byte| {
            (word << 8) | u64::from(*byte)
        });
        self.0 = fold(self.0 ^ last);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

/// Mixes a word: both halves of its product with an odd constant, which is 2^64 divided by the golden ratio.
#[inline]
pub(crate) fn fold(word: u64) -> u64 {
    let product = u128::from(word) * 0x9E37_79B9_7F4A_7C15;
    (product >> u64::BITS) as u64 ^ product as u64
}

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
