//! Buffers for bytes on their way.
//!
//! Each thread has a pool of large buffers. A stream borrows one only while its task runs, so an idle connection
//! has none. Bytes that have to wait are copied to a buffer of at most twice their size.

use std::cell::RefCell;
use std::io;
use std::ops::Range;
use std::task::{Poll, ready};

use tokio::io::ReadBuf;

/// Bytes that are not processed yet.
#[derive(Debug, Default)]
pub(in crate::relay) struct Buffer {
    bytes: Box<[u8]>,
    /// The index of the first unprocessed byte; less than `end`, or both are 0.
    start: u32,
    /// The index after the last byte; at most the length of `bytes`.
    end: u32,
}

impl Buffer {
    #[inline]
    pub(in crate::relay) fn bytes(&self) -> &[u8] {
        self.bytes
            .get(self.start as usize..self.end as usize)
            .unwrap_or_default()
    }

    #[inline]
    pub(in crate::relay) fn len(&self) -> usize {
        (self.end - self.start) as usize
    }

    #[inline]
    pub(in crate::relay) fn is_empty(&self) -> bool {
        self.end == 0
    }

    pub(in crate::relay) fn capacity(&self) -> usize {
        self.bytes.len()
    }

    /// Marks the first `len` bytes as processed.
    #[inline]
    pub(in crate::relay) fn consume(&mut self, len: usize) {
        assert!(len <= self.len(), "only held bytes are consumed");
        self.start += len as u32;
        if self.start == self.end {
            (self.start, self.end) = (0, 0);
        }
    }

    /// Makes sure that there is space for `len` more bytes.
    #[inline(always)]
    pub(in crate::relay) fn reserve(&mut self, len: usize) {
        if self.capacity() == 0 && (1..=LARGE).contains(&len) {
            self.bytes = allocate(LARGE);
        } else if self.len() + len > self.capacity() {
            self.resize(LARGE.max((self.len() + len).next_power_of_two()));
        }
    }

    /// Lets `read` add up to `most` bytes, for which there must be space. Returns their number.
    // Each read passes here. With two callers, the compiler would not inline it.
    #[inline(always)]
    pub(in crate::relay) fn poll_add(
        &mut self,
        most: usize,
        read: impl FnOnce(&mut ReadBuf<'_>) -> Poll<io::Result<()>>,
    ) -> Poll<io::Result<usize>> {
        let mut room = ReadBuf::new(self.space(most));
        ready!(read(&mut room))?;
        let len = room.filled().len();
        self.end += len as u32;
        Poll::Ready(Ok(len))
    }

    pub(super) fn append(&mut self, bytes: &[u8]) {
        self.reserve(bytes.len());
        self.space(bytes.len()).copy_from_slice(bytes);
        self.end += bytes.len() as u32;
    }

    /// Moves these parts of the bytes to another buffer. The ranges are in ascending order.
    pub(in crate::relay) fn extract(&mut self, parts: &[Range<usize>], into: &mut Self) {
        let (start, len, mut gap) = (self.start as usize, self.len(), 0);
        let nexts = parts.iter().skip(1).map(|part| part.start).chain([len]);
        for (part, next) in parts.iter().zip(nexts) {
            into.append(self.bytes().get(part.clone()).expect("a part of the bytes"));
            gap += part.len();
            self.bytes
                .copy_within(start + part.end..start + next, start + part.end - gap);
        }
        self.end -= gap as u32;
        self.consume(0);
    }

    /// Frees what the bytes do not need while they wait.
    #[inline]
    pub(in crate::relay) fn shrink(&mut self) {
        if self.capacity() == 0 {
            return;
        }
        if self.is_empty() {
            release(std::mem::take(&mut self.bytes));
        } else if self.capacity() > 2 * self.len() {
            self.resize(self.len());
        }
    }

    /// Moves the bytes to a buffer of this capacity, which must hold them.
    pub(in crate::relay) fn resize(&mut self, capacity: usize) {
        let mut bytes = allocate(capacity);
        if !self.is_empty() {
            bytes
                .split_at_mut(self.len())
                .0
                .copy_from_slice(self.bytes());
            self.end -= std::mem::take(&mut self.start);
        }
        release(std::mem::replace(&mut self.bytes, bytes));
    }

    /// The `len` bytes after the held ones, which are moved to the front if necessary.
    #[inline]
    fn space(&mut self, len: usize) -> &mut [u8] {
        if self.end as usize + len > self.capacity() {
            self.bytes
                .copy_within(self.start as usize..self.end as usize, 0);
            (self.start, self.end) = (0, self.end - self.start);
        }
        let end = self.end as usize;
        self.bytes
            .get_mut(end..end + len)
            .expect("space was reserved")
    }
}

impl Drop for Buffer {
    #[inline]
    fn drop(&mut self) {
        release(std::mem::take(&mut self.bytes));
    }
}

#[inline(always)]
fn allocate(capacity: usize) -> Box<[u8]> {
    let spare = match capacity {
        0 => Some(Box::default()),
        LARGE => POOL.with_borrow_mut(Vec::pop),
        _ => None,
    };
    spare.unwrap_or_else(|| vec![0; capacity].into())
}

#[inline(always)]
fn release(bytes: Box<[u8]>) {
    if bytes.len() == LARGE {
        // The pool no longer exists while the thread ends.
        let _ = POOL.try_with(|pool| {
            let mut pool = pool.borrow_mut();
            if pool.len() < POOLED {
                pool.push(bytes);
            }
        });
    }
}

thread_local! {
    /// Free buffers. The last one returned is reused first, because it is most likely in the cache.
    static POOL: RefCell<Vec<Box<[u8]>>> = const { RefCell::new(Vec::new()) };
}

/// The size of a pooled buffer. Larger reads are not cheaper and no longer fit into the cache.
pub(in crate::relay) const LARGE: usize = 256 * 1024;
/// The maximum number of free buffers in the pool: one for each source and sink of the running task.
const POOLED: usize = 4;
