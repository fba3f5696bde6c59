//! The bytes behind a delayed message.
//!
//! sizegate keeps reading while a message waits. Many libraries lose what they have not sent when their ping gets
//! no answer, when their window stays closed, or when they close. The memory comes from the common budget. When
//! that is spent, sizegate reads as much as it has forwarded.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use gate::{FrameKind, FrameRole, Gate, Outline};
use tokio::io::AsyncRead;

use super::rates::Amount;
use crate::relay::forwarder::buffers::Buffer;
use crate::services::memory::{Budget, Loan, Priority};

/// The bytes that were read ahead.
#[derive(Debug, Default)]
pub(in crate::relay) struct ReadAhead {
    buffer: Buffer,
    /// Covers the buffer beyond [`MIN_CAPACITY`].
    loan: Loan,
    /// The start of the first frame that was not looked at. It may be beyond the bytes.
    scanned: usize,
    /// The end of the last cancel that still waits, or 0; `cancel_end <= scanned`.
    cancel_end: usize,
    /// What was looked at since the buffer was last empty.
    batch: Amount,
}

/// What reading ahead has found.
#[derive(Clone, Copy, Debug)]
pub(in crate::relay) struct AheadFindings {
    /// Whether frames were moved in front of the waiting message.
    pub(in crate::relay) has_overtaken: bool,
    /// Whether the client has closed its connection, by its protocol or its socket.
    pub(in crate::relay) has_left: bool,
    /// Whether the new frames include the cancel of a consumer.
    pub(in crate::relay) has_cancelled: bool,
    /// Whether any cancel waits behind the messages, even one that was reported before.
    pub(in crate::relay) has_waiting_cancel: bool,
    pub(in crate::relay) is_full: bool,
    /// All bytes that wait.
    pub(in crate::relay) bytes: usize,
    /// All that has waited since the client last caught up.
    pub(super) batch: Amount,
}

impl AheadFindings {
    /// What still waits, if it is like the rest of its batch.
    pub(super) fn backlog(&self) -> Amount {
        let bytes = self.batch.bytes.min(self.bytes as u64);
        let part = bytes as f64 / self.batch.bytes.max(1) as f64;
        let messages = (part * self.batch.messages as f64) as u64;
        Amount { messages, bytes }
    }
}

impl ReadAhead {
    /// The most that one connection can read ahead.
    pub(in crate::relay) fn max_len(budget: &Budget) -> usize {
        // Loans of normal priority share three quarters of the budget, and one loan gets at most half of that.
        max_len(MIN_CAPACITY + budget.size() / 8 * 3)
    }

    pub(in crate::relay) fn bytes(&self) -> &[u8] {
        self.buffer.bytes()
    }

    pub(in crate::relay) fn consume(&mut self, len: usize) {
        self.buffer.consume(len);
        self.scanned = self.scanned.saturating_sub(len);
        self.cancel_end = self.cancel_end.saturating_sub(len);
        if self.buffer.is_empty() {
            self.batch = Amount::default();
        }
        if self.buffer.capacity() > MIN_CAPACITY.max(4 * self.buffer.len()) {
            self.resize(2 * self.buffer.len());
        }
    }

    /// Moves the first waiting message and the bytes after it here.
    pub(in crate::relay) fn adopt(&mut self, first: &mut Buffer, budget: &Budget) {
        if !first.is_empty() {
            assert!(
                self.buffer.is_empty(),
                "frames that overtake are no messages"
            );
            first.shrink();
            self.buffer = std::mem::take(first);
            self.loan.raise(
                budget,
                self.buffer.capacity().saturating_sub(MIN_CAPACITY),
                Priority::High,
            );
        }
    }

    /// Reads once. Pending without a wake-up if there is no room.
    pub(in crate::relay) fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        source: &mut (impl AsyncRead + Unpin),
        budget: &Budget,
    ) -> Poll<io::Result<usize>> {
        if self.room() == 0 {
            self.grow(budget);
        }
        let most = self.room();
        if most == 0 {
            return Poll::Pending;
        }
        self.buffer
            .poll_add(most, |room| Pin::new(source).poll_read(cx, room))
    }

    /// Looks at the new frames, and moves pings and acknowledgements to `front`.
    pub(in crate::relay) fn scan(&mut self, gate: &dyn Gate, front: &mut Buffer) -> AheadFindings {
        let bytes = self.buffer.bytes();
        let mut at = self.scanned;
        let mut frames = Vec::new();
        let mut has_left = false;
        let mut has_cancelled = false;
        let mut overtaken = 0;

        while let Some(rest) = bytes.get(at..)
            && let Outline::Frame(len, role) = gate.outline(rest)
            && let Some((_, kind)) = gate.frame_kind(rest)
        {
            has_left |= kind == FrameKind::Close;
            if kind == FrameKind::Cancel {
                has_cancelled = true;
                self.cancel_end = at + len - overtaken;
            }
            if role == FrameRole::Overtakes {
                if len > rest.len() || frames.len() == MAX_OVERTAKING {
                    break;
                }
                frames.push(at..at + len);
                overtaken += len;
            }
            self.batch.messages += u64::from(role == FrameRole::Message);
            if kind == FrameKind::Payload {
                self.batch.bytes += len as u64;
            }
            at += len;
        }

        self.buffer.extract(&frames, front);
        debug_assert!(front.len() <= at, "only scanned frames overtake");
        self.scanned = at - front.len();
        AheadFindings {
            has_overtaken: !frames.is_empty(),
            has_left,
            has_cancelled,
            has_waiting_cancel: self.cancel_end > 0,
            is_full: self.room() == 0,
            bytes: self.buffer.len(),
            batch: self.batch,
        }
    }

    fn room(&self) -> usize {
        max_len(self.buffer.capacity()).saturating_sub(self.buffer.len())
    }

    /// Growing copies all bytes, so it has to be worthwhile.
    fn grow(&mut self, budget: &Budget) {
        let capacity = self.buffer.capacity();
        let more = (capacity / 4).max(MIN_GROWTH.min(capacity + 512));
        let wanted = MAX_CAPACITY.min(capacity + more);
        self.loan.raise(
            budget,
            wanted.saturating_sub(MIN_CAPACITY),
            Priority::Normal,
        );
        match wanted.min(MIN_CAPACITY + self.loan.bytes()) {
            granted if granted >= capacity + (more / 4).max(more.min(MIN_GROWTH)) => {
                self.resize(granted)
            }
            _ => self.loan.lower(capacity.saturating_sub(MIN_CAPACITY)),
        }
    }

    fn resize(&mut self, capacity: usize) {
        self.buffer.resize(capacity);
        self.loan.lower(capacity.saturating_sub(MIN_CAPACITY));
    }
}

/// The most bytes in a buffer. Making space at its end moves all bytes, so a sixteenth stays free.
fn max_len(capacity: usize) -> usize {
    capacity - capacity / 16
}

/// The capacity that needs no loan.
const MIN_CAPACITY: usize = 32 << 10;
const MIN_GROWTH: usize = 12 << 10;
const MAX_CAPACITY: usize = 1 << 30;
/// The most frames that are moved at once.
const MAX_OVERTAKING: usize = 4_096;
