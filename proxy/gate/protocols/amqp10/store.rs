//! The tables of sessions and links, with a type of key for each.

use std::ops::{Index, IndexMut};

use slab::Slab;

/// At most `MAX` values. A key is valid until its value is removed, and is then used again.
///
/// Keys never come from the network, so indexing with an invalid one is a bug, and panics.
///
/// The values are boxed. Otherwise a full table would copy them all, and need twice their memory at once.
#[derive(Debug)]
pub(super) struct Store<T, const MAX: usize>(Slab<Box<T>>);

/// The key of a [`Store`]. The keys of stores with different ceilings cannot be mixed up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key<const MAX: usize>(pub(super) usize);

/// A session within its connection.
pub(super) type SessionKey = Key<MAX_SESSIONS>;

/// A link within its session.
pub(super) type LinkKey = Key<MAX_LINKS>;

/// A link within its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LinkId {
    pub(super) session: SessionKey,
    pub(super) link: LinkKey,
}

impl<T, const MAX: usize> Store<T, MAX> {
    /// Adds a value; `None` if the store is full.
    pub(super) fn insert(&mut self, value: T) -> Option<Key<MAX>> {
        if self.0.len() == MAX {
            return None;
        }
        // Most stores never get a second value, so the first one gets no spare room.
        self.0.reserve_exact(self.next_growth());
        Some(Key(self.0.insert(Box::new(value))))
    }

    pub(super) fn remove(&mut self, key: Key<MAX>) -> T {
        *self.0.remove(key.0)
    }

    /// The value of a key that may be outdated.
    pub(super) fn find(&self, key: Key<MAX>) -> Option<&T> {
        self.0.get(key.0).map(|value| &**value)
    }

    /// The value, if there is exactly one.
    pub(super) fn only(&self) -> Option<&T> {
        (self.0.len() == 1).then(|| self.values().next())?
    }

    /// The values for which it has a place. That doubles when it is full, and never shrinks.
    pub(super) fn capacity(&self) -> usize {
        self.0.capacity()
    }

    /// By how much the next [`Store::insert`] raises that.
    pub(super) fn next_growth(&self) -> usize {
        match self.0.len() == self.capacity() {
            true => self.capacity().max(1),
            false => 0,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Key<MAX>, &T)> {
        self.0.iter().map(|(index, value)| (Key(index), &**value))
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &T> {
        self.0.iter().map(|(_, value)| &**value)
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.iter_mut().map(|(_, value)| &mut **value)
    }
}

impl<T, const MAX: usize> Default for Store<T, MAX> {
    fn default() -> Self {
        Self(Slab::new())
    }
}

impl<T, const MAX: usize> Index<Key<MAX>> for Store<T, MAX> {
    type Output = T;

    fn index(&self, key: Key<MAX>) -> &T {
        self.find(key).expect("a valid key")
    }
}

impl<T, const MAX: usize> IndexMut<Key<MAX>> for Store<T, MAX> {
    fn index_mut(&mut self, key: Key<MAX>) -> &mut T {
        self.0.get_mut(key.0).expect("a valid key")
    }
}

/// The most sessions of a connection. Each side can begin one on each of its 65,536 channels.
pub(super) const MAX_SESSIONS: usize = 1 << 17;

/// The most links of a connection, and so of a session. `room` counts them.
pub(super) const MAX_LINKS: usize = 1 << 22;
