//! The tables of sessions and links, with a type of key for each.

use std::ops::{Index, IndexMut};

use slab::Slab;

/// At most `MAX` values. A key is valid until its value is removed, and is then used again.
///
/// Keys never come from the network, so indexing with an invalid one is a bug, and panics.
///
/// The values are kept in chunks. A single table would copy them all when it is full, and need twice their memory at
/// once. A box for each value would take a tenth more.
#[derive(Debug)]
pub(super) struct Store<T, const MAX: usize> {
    /// Each has at most `CHUNK` places, and all but the last have that many.
    chunks: Vec<Slab<T>>,
    /// The values in all chunks; `len <= MAX`.
    len: usize,
}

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
        if self.len == MAX {
            return None;
        }
        let (number, growth) = (self.next_chunk(), self.next_growth());
        // Most stores never get a second value, so the first one gets no spare room.
        if number == self.chunks.len() {
            self.chunks.reserve_exact(1);
            self.chunks.push(Slab::new());
        }
        self.len += 1;
        let chunk = self.chunk_mut(number);
        chunk.reserve_exact(growth);
        Some(Key(number * CHUNK + chunk.insert(value)))
    }

    pub(super) fn remove(&mut self, key: Key<MAX>) -> T {
        self.len -= 1;
        self.chunk_mut(key.0 / CHUNK).remove(key.0 % CHUNK)
    }

    /// The value of a key that may be outdated.
    pub(super) fn find(&self, key: Key<MAX>) -> Option<&T> {
        self.chunks.get(key.0 / CHUNK)?.get(key.0 % CHUNK)
    }

    /// The value, if there is exactly one.
    pub(super) fn only(&self) -> Option<&T> {
        (self.len == 1).then(|| self.values().next())?
    }

    /// The values for which it has a place. A full chunk doubles, and none shrinks. With smaller steps, many small
    /// stores that grow in turn take up to a third more memory.
    pub(super) fn capacity(&self) -> usize {
        self.chunks.iter().map(Slab::capacity).sum()
    }

    /// By how much the next [`Store::insert`] raises that.
    pub(super) fn next_growth(&self) -> usize {
        match self.chunks.get(self.next_chunk()) {
            Some(chunk) if chunk.len() < chunk.capacity() => 0,
            Some(chunk) => chunk.capacity(),
            None => 1,
        }
    }

    /// The number of the chunk for the next value, which may be a new one.
    fn next_chunk(&self) -> usize {
        let is_full = |chunk: &&Slab<T>| chunk.len() == CHUNK;
        self.chunks.iter().take_while(is_full).count()
    }

    fn chunk_mut(&mut self, number: usize) -> &mut Slab<T> {
        self.chunks.get_mut(number).expect("a valid key")
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Key<MAX>, &T)> {
        self.chunks.iter().enumerate().flat_map(|(number, chunk)| {
            let key = move |index| Key(number * CHUNK + index);
            chunk.iter().map(move |(index, value)| (key(index), value))
        })
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &T> {
        self.chunks.iter().flatten().map(|(_, value)| value)
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.chunks.iter_mut().flatten().map(|(_, value)| value)
    }
}

impl<T, const MAX: usize> Default for Store<T, MAX> {
    fn default() -> Self {
        Self {
            chunks: Vec::new(),
            len: 0,
        }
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
        let chunk = self.chunk_mut(key.0 / CHUNK);
        chunk.get_mut(key.0 % CHUNK).expect("a valid key")
    }
}

/// The most sessions of a connection. Each side can begin one on each of its 65,536 channels.
pub(super) const MAX_SESSIONS: usize = 1 << 17;

/// The most links of a connection, and so of a session. `room` counts them.
pub(super) const MAX_LINKS: usize = 1 << 22;

/// The most places in a chunk, a power of two. With fewer, the search for a free place would be slow among
/// millions of links.
const CHUNK: usize = 1 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_doubles_only_its_last_chunk_and_announces_that() {
        let mut store = Store::<usize, MAX_LINKS>::default();
        for value in 0..3 * CHUNK {
            let announced = store.capacity() + store.next_growth();
            assert_eq!(store.insert(value), Some(Key(value)));
            assert_eq!(store.capacity(), announced);
            let in_last_chunk = (value % CHUNK + 1).next_power_of_two();
            assert_eq!(announced, value / CHUNK * CHUNK + in_last_chunk);
        }
        assert!(store.iter().all(|(key, value)| key.0 == *value));
    }

    #[test]
    fn the_free_places_of_all_chunks_are_used_before_a_store_grows() {
        let mut store = Store::<usize, MAX_LINKS>::default();
        for value in 0..2 * CHUNK {
            store.insert(value);
        }
        for key in [Key(7), Key(CHUNK + 8)] {
            assert_eq!(store.remove(key), key.0);
            assert_eq!(store.find(key), None);
            assert_eq!(store.insert(0), Some(key));
        }
        assert_eq!(store.capacity(), 2 * CHUNK);
    }
}
