//! The tables of sessions and links, with a type of key for each.

use std::marker::PhantomData;
use std::ops::{Index, IndexMut};

use slab::Slab;

/// At most `MAX` values. A key is valid until its value is removed, and is then used again.
///
/// Keys never come from the network, so indexing with an invalid one is a bug, and panics.
#[derive(Debug)]
pub(super) struct Store<K, T, const MAX: usize> {
    values: Slab<T>,
    keys: PhantomData<K>,
}

/// The key of a [`Store`].
pub(super) trait Key: Copy {
    fn new(index: usize) -> Self;
    fn index(self) -> usize;
}

/// A session within its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SessionKey(usize);

/// A link within its session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LinkKey(usize);

/// A link within its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LinkId {
    pub(super) session: SessionKey,
    pub(super) link: LinkKey,
}

impl<K: Key, T, const MAX: usize> Store<K, T, MAX> {
    /// Adds a value; `None` if the store is full.
    pub(super) fn insert(&mut self, value: T) -> Option<K> {
        if self.values.capacity() == 0 {
            // Most stores never get a second value.
            self.values.reserve_exact(1);
        }
        (self.values.len() < MAX).then(|| K::new(self.values.insert(value)))
    }

    pub(super) fn remove(&mut self, key: K) -> T {
        self.values.remove(key.index())
    }

    /// The value of a key that may be outdated.
    pub(super) fn find(&self, key: K) -> Option<&T> {
        self.values.get(key.index())
    }

    /// The value, if there is exactly one.
    pub(super) fn only(&self) -> Option<&T> {
        let first = (self.values.len() == 1).then(|| self.iter().next())?;
        first.map(|(_, value)| value)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (K, &T)> {
        self.values
            .iter()
            .map(|(index, value)| (K::new(index), value))
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.values.iter_mut().map(|(_, value)| value)
    }
}

impl<K, T, const MAX: usize> Default for Store<K, T, MAX> {
    fn default() -> Self {
        Self {
            values: Slab::new(),
            keys: PhantomData,
        }
    }
}

impl<K: Key, T, const MAX: usize> Index<K> for Store<K, T, MAX> {
    type Output = T;

    fn index(&self, key: K) -> &T {
        self.find(key).expect("a valid key")
    }
}

impl<K: Key, T, const MAX: usize> IndexMut<K> for Store<K, T, MAX> {
    fn index_mut(&mut self, key: K) -> &mut T {
        self.values.get_mut(key.index()).expect("a valid key")
    }
}

impl Key for SessionKey {
    fn new(index: usize) -> Self {
        Self(index)
    }

    fn index(self) -> usize {
        self.0
    }
}

impl Key for LinkKey {
    fn new(index: usize) -> Self {
        Self(index)
    }

    fn index(self) -> usize {
        self.0
    }
}
