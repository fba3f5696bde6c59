//! Receive buffers.
//!
//! Each thread has a pool of large buffers. A stream borrows one only while bytes are pending, so an
//! idle connection has none. A frame header that arrived in part is copied to a small buffer, of at
//! most twice the size of the received bytes.

use std::cell::RefCell;
use std::io;
use std::ops::Range;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, ReadBuf};

/// Bytes that were received and not yet processed.
#[derive(Debug)]
pub(super) struct ReceiveBuffer {
    bytes: Box<[u8]>,
    /// The index of the first unprocessed byte; less than `end`, or both are 0.
    start: usize,
    /// The index after the last received byte; at most the length of `bytes`.
    end: usize,
    source: BufferSource,
}

/// The owner of a buffer's memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BufferSource {
    /// The thread's pool.
    Pool,
    /// The buffer itself.
    Own,
}

impl ReceiveBuffer {
    /// An empty buffer of [`LARGE`] bytes.
    pub(super) fn pooled() -> Self {
        let spare = POOL.with_borrow_mut(Vec::pop);
        Self {
            bytes: spare.unwrap_or_else(|| vec![0; LARGE].into_boxed_slice()),
            start: 0,
            end: 0,
            source: BufferSource::Pool,
        }
    }

    /// The unprocessed bytes.
    pub(super) fn bytes(&self) -> &[u8] {
        self.bytes.get(self.start..self.end).unwrap_or_default()
    }

    /// Marks the first `len` bytes as processed.
    pub(super) fn consume(&mut self, len: usize) {
        self.start = self.end.min(self.start + len);
        if self.start == self.end {
            (self.start, self.end) = (0, 0);
        }
    }

    /// Reads the available bytes, so that the buffer holds at most `window` bytes; 0 is the end of the
    /// stream.
    ///
    /// The buffer grows when it is full, so the caller must limit how much it waits for.
    pub(super) fn poll_read<R: AsyncRead + Unpin>(
        &mut self,
        cx: &mut Context<'_>,
        source: &mut R,
        window: usize,
    ) -> Poll<io::Result<usize>> {
        self.make_room(window);
        let end = match window {
            window if window > self.end => self.bytes.len().min(window),
            // A caller that reads although the window is full needs more than a window.
            _ => self.bytes.len(),
        };
        let mut room = ReadBuf::new(self.bytes.get_mut(self.end..end).unwrap_or_default());
        ready!(Pin::new(source).poll_read(cx, &mut room))?;
        let len = room.filled().len();
        self.end += len;
        Poll::Ready(Ok(len))
    }

    /// The buffer to keep while no bytes arrive: none if it is empty, a small one for a few bytes.
    pub(super) fn shrink(self) -> Option<Self> {
        if self.bytes().is_empty() {
            return None;
        }
        if self.source == BufferSource::Own && self.bytes().len() >= self.bytes.len() / 2 {
            return Some(self);
        }
        Some(self.with_capacity(self.bytes().len()))
    }

    /// The size of the memory that the buffer owns.
    pub(super) fn owned(&self) -> usize {
        match self.source {
            BufferSource::Own => self.bytes.len(),
            BufferSource::Pool => 0,
        }
    }

    /// Moves these parts of the unprocessed bytes before all others. The ranges are in ascending order.
    pub(super) fn move_to_front(&mut self, parts: &[Range<usize>]) {
        let bytes = self.bytes.get_mut(self.start..self.end).unwrap_or_default();
        let moved = parts.iter().filter_map(|part| bytes.get(part.clone()));
        let moved = moved.collect::<Vec<_>>().concat();
        let (mut parts, mut shift) = (parts.iter().rev().peekable(), 0);
        while let Some(part) = parts.next() {
            let start = parts.peek().map_or(0, |before| before.end);
            shift += part.len();
            bytes.copy_within(start..part.start, start + shift);
        }
        bytes.split_at_mut(shift).0.copy_from_slice(&moved);
    }

    /// Makes space after the held bytes, up to a total of `window`.
    fn make_room(&mut self, window: usize) {
        if self.source == BufferSource::Own && self.bytes().len() <= SMALL {
            let mut large = Self::pooled();
            large.copy_from(self.bytes());
            *self = large;
        }
        if self.end < self.bytes.len().min(window) {
            return;
        }
        if self.start > 0 {
            self.bytes.copy_within(self.start..self.end, 0);
            self.end -= self.start;
            self.start = 0;
        } else if self.end == self.bytes.len() {
            *self = self.with_capacity(2 * self.end);
        }
    }

    /// A copy that owns its memory.
    pub(super) fn with_capacity(&self, capacity: usize) -> Self {
        let mut own = Self {
            bytes: vec![0; capacity].into_boxed_slice(),
            start: 0,
            end: 0,
            source: BufferSource::Own,
        };
        own.copy_from(self.bytes());
        own
    }

    fn copy_from(&mut self, bytes: &[u8]) {
        if let Some(room) = self.bytes.get_mut(..bytes.len()) {
            room.copy_from_slice(bytes);
            self.end = bytes.len();
        }
    }
}

impl Drop for ReceiveBuffer {
    fn drop(&mut self) {
        if self.source == BufferSource::Pool {
            let bytes = std::mem::take(&mut self.bytes);
            // The pool no longer exists while the thread ends.
            let _ = POOL.try_with(|pool| {
                let mut pool = pool.borrow_mut();
                if pool.len() < POOLED {
                    pool.push(bytes);
                }
            });
        }
    }
}

/// The maximum number of bytes to hold for a socket with this segment size: a multiple of the segment
/// size, so that no write ends with a small segment.
pub(super) fn window(segment_len: Option<usize>) -> usize {
    match segment_len {
        Some(len) if (1..=LARGE).contains(&len) => LARGE / len * len,
        _ => LARGE,
    }
}

thread_local! {
    /// Free buffers. The last one returned is reused first, because it is most likely in the cache.
    static POOL: RefCell<Vec<Box<[u8]>>> = const { RefCell::new(Vec::new()) };
}

/// The size of a pooled buffer. Larger reads are not cheaper and no longer fit into the cache.
pub(super) const LARGE: usize = 256 * 1024;

/// The maximum number of free buffers in the pool: 4 MiB per thread.
const POOLED: usize = 16;

/// Up to this number of held bytes, the next read uses a pooled buffer and copies them.
pub(super) const SMALL: usize = 4096;

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn bytes_survive_settling_growing_and_moving() {
        let mut expected = Vec::new();
        let mut buffer = ReceiveBuffer::pooled();
        for round in 0..200_u32 {
            let piece: Vec<u8> = (0..5000).map(|n| (n + round) as u8).collect();
            expected.extend_from_slice(&piece);
            let mut source = &piece[..];
            while !source.is_empty() {
                std::future::poll_fn(|cx| buffer.poll_read(cx, &mut source, LARGE))
                    .await
                    .expect("memory does not fail");
            }
            buffer.consume(7);
            expected.drain(..7);
            buffer = buffer.shrink().expect("bytes are held");
            assert_eq!(buffer.bytes(), expected);
        }
    }

    #[tokio::test]
    async fn a_settled_buffer_is_as_large_as_what_it_holds() {
        let mut buffer = ReceiveBuffer::pooled();
        let mut source = &[1, 2, 3][..];
        std::future::poll_fn(|cx| buffer.poll_read(cx, &mut source, LARGE))
            .await
            .expect("memory does not fail");
        buffer.consume(1);
        let mut buffer = buffer.shrink().expect("bytes are held");
        assert_eq!(buffer.bytes.len(), 2);
        buffer.consume(2);
        assert!(buffer.shrink().is_none());
    }

    #[tokio::test]
    async fn each_read_has_room_for_a_window_once_the_bytes_before_it_are_gone() {
        let window = 100_000;
        let mut buffer = ReceiveBuffer::pooled();
        let mut source = &vec![7; 10 * window][..];
        for held in [0, 0, 40_000, 1, 99_999, 0, 0] {
            std::future::poll_fn(|cx| buffer.poll_read(cx, &mut source, window))
                .await
                .expect("memory does not fail");
            assert_eq!(buffer.bytes().len(), window);
            buffer.consume(window - held);
        }
        // A short read leaves as much space for the next one.
        let mut few = &[7; 60_000][..];
        std::future::poll_fn(|cx| buffer.poll_read(cx, &mut few, window))
            .await
            .expect("memory does not fail");
        buffer.consume(window);
        let read = std::future::poll_fn(|cx| buffer.poll_read(cx, &mut source, window)).await;
        assert_eq!(read.expect("memory does not fail"), window);
    }

    #[tokio::test]
    async fn more_than_a_window_takes_few_reads() {
        let mut buffer = ReceiveBuffer::pooled();
        let mut source = &vec![7; 4 * LARGE][..];
        let mut reads = 0;
        while buffer.bytes().len() < 3 * LARGE {
            std::future::poll_fn(|cx| buffer.poll_read(cx, &mut source, 100_000))
                .await
                .expect("memory does not fail");
            reads += 1;
        }
        assert!(reads < 10, "{reads} reads");
    }

    #[test]
    fn a_window_is_the_largest_multiple_of_the_segment() {
        assert_eq!(window(Some(65_483)), 4 * 65_483);
        assert_eq!(window(Some(1448)), 181 * 1448);
        assert_eq!(window(Some(LARGE + 1)), LARGE);
        assert_eq!(window(Some(0)), LARGE);
        assert_eq!(window(None), LARGE);
    }
}
