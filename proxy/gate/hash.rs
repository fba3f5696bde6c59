//! A hash in place of a value that is only compared.

use std::hash::{DefaultHasher, Hash, Hasher};

/// The hash of a value. It is the same in each run.
pub(crate) fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
