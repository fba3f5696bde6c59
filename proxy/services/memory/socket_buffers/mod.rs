//! How much one direction of a connection may read, and how large the receive buffer of its source is.
//!
//! Bytes are read in batches. The next batch begins only when the sink has room, so the bytes for a
//! stalled receiver stay with their sender:
//!
//! ```text
//! sender -> source's receive buffer -> one batch -> unsent in the sink -> in flight -> receiver
//!                                      \____ two batches in total ___/
//! ```
//!
//! Both begin small and grow with the bytes that the receiver has recently taken. A large batch shrinks again. A
//! receive buffer never shrinks below its window, which has been promised to the sender.
//!
//! Clients often stall, but a broker nearly always reads. So most of a large payload from a client nearby is read as
//! one *advance*, instead of many growing batches.
//!
//! Empty buffers take no memory, and idle clients must not slow down all later ones. So a quiet direction keeps the
//! usual sizes without a loan, and a distant sender's window too.
//!
//! Apart from its speed, a direction *widens* for the size of its messages: see `width`.
//!
//! Nothing here has a socket or a clock. Each event comes with its facts and its time, and returns a [`Resize`].
//! `relay/forwarder/sizing.rs` asks the sockets for those facts, and applies the result.

mod borrowed;
mod flight;
mod growth;
mod width;

use std::num::NonZeroUsize;
use std::time::Duration;

use tokio::time::Instant;

use self::growth::Growth;
use super::budget::Budget;
use crate::transport::TcpStatus;

/// The sizes of one direction.
#[derive(Debug, Default)]
pub(crate) struct BufferSizes {
    /// Bytes read in the current batch.
    read: u32,
    receiver: ReceiverKind,
    /// None during the first batch.
    growth: Option<Box<Growth>>,
}

/// Who gets the bytes of a direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ReceiverKind {
    Broker,
    LocalClient,
    #[default]
    RemoteClient,
}

/// What the source's socket reports after the first batch.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SourceFacts {
    /// Its receive buffer; none if the kernel sizes that.
    pub(crate) receive_size: Option<usize>,
    /// The round trip; none for a sender nearby.
    pub(crate) distance: Option<Duration>,
}

/// What the sink's socket reports about its receiver.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SinkFacts {
    pub(crate) status: TcpStatus,
    /// The whole time in which written bytes were unacknowledged; none where the system does not tell.
    pub(crate) busy_time: Option<Duration>,
}

/// The sizes that an event has changed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[must_use]
pub(crate) struct Resize {
    /// The receive buffer of the source.
    pub(crate) receive: Option<usize>,
    /// The bytes that the sink accepts although it cannot send them yet.
    pub(crate) unsent: Option<usize>,
}

impl BufferSizes {
    /// Any read may take this much, so the end of a batch cuts no message of this size.
    pub(crate) const MIN_READ: usize = MIN_BATCH / 2;

    pub(crate) fn towards(receiver: ReceiverKind) -> Self {
        Self {
            receiver,
            ..Self::default()
        }
    }

    #[inline]
    pub(crate) fn is_to_broker(&self) -> bool {
        self.receiver == ReceiverKind::Broker
    }

    /// Whether [`BufferSizes::fix`] has been called. Until then, no event changes a size.
    #[inline]
    pub(crate) fn are_fixed(&self) -> bool {
        self.growth.is_some()
    }

    #[inline]
    pub(crate) fn batch(&self) -> usize {
        self.growth.as_ref().map_or(MIN_BATCH, |it| it.batch())
    }

    /// The length of the current batch, which may be an advance.
    #[inline]
    fn length(&self) -> usize {
        self.growth.as_ref().map_or(MIN_BATCH, |it| it.length())
    }

    /// The bytes that may be read now; 0 if the next batch has to begin first.
    #[inline]
    pub(crate) fn left(&self) -> usize {
        match self.length().saturating_sub(self.read as usize) {
            0 => 0,
            left => left.max(Self::MIN_READ).max(self.width()),
        }
    }

    /// The bytes that may join those that the sink has gathered for one write. The last frames of a message that fits
    /// the width must not take a segment of their own.
    #[inline]
    pub(crate) fn left_beside(&self, gathered: usize) -> usize {
        match self.left() {
            0 if gathered > 0 => self.width().saturating_sub(gathered),
            left => left,
        }
    }

    /// What one read may take; 0 while the direction is narrow.
    #[inline]
    pub(crate) fn width(&self) -> usize {
        self.growth.as_ref().map_or(0, |it| it.width())
    }

    /// The longest TLS record for a wide read. Some devices have a small buffer, and do not ask for short records. They
    /// work as long as their messages are too small and too rare to earn the usual batch.
    #[inline]
    pub(crate) fn record_len(&self) -> Option<NonZeroUsize> {
        let is_only_wide = self.width() > 0 && self.batch() < USUAL_BATCH;
        NonZeroUsize::new(MIN_BATCH).filter(|_| is_only_wide && !self.is_to_broker())
    }

    /// Records that the last byte of a message above [`BufferSizes::MIN_READ`] has been forwarded.
    pub(crate) fn message_forwarded(&mut self, size: usize, now: Instant) {
        if let Some(growth) = &mut self.growth {
            growth.request_width(size, self.read as usize, now);
        }
    }

    /// Whether a message did not fit, so that [`BufferSizes::widen`] or [`BufferSizes::narrow`] is due.
    #[inline]
    pub(crate) fn wants_width(&self) -> bool {
        self.growth.as_ref().is_some_and(|it| it.wants_width())
    }

    /// Widens for that message, if the receiver keeps up, and the budget covers the width.
    pub(crate) fn widen(&mut self, sink: SinkFacts, budget: &Budget) -> Resize {
        let receiver = self.receiver;
        self.resize(|growth| growth.widen(receiver, sink, budget))
    }

    /// Returns to small reads, because memory has no room for wide ones.
    pub(crate) fn narrow(&mut self) -> Resize {
        self.resize(Growth::narrow)
    }

    /// Counts bytes from the source.
    #[inline]
    pub(crate) fn count(&mut self, bytes: usize) {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        self.read = self.read.saturating_add(bytes);
    }

    /// Takes the sizes over from the kernel, at the end of the first batch.
    pub(crate) fn fix(&mut self, source: SourceFacts, now: Instant) -> Resize {
        debug_assert!(!self.are_fixed());
        self.growth = Some(Box::new(Growth::new(source, now)));
        Resize {
            receive: None,
            unsent: Some(MIN_BATCH),
        }
    }

    /// Begins the next batch, because the receiver has taken the last one.
    pub(crate) fn batch_taken(&mut self, budget: &Budget, now: Instant) -> Resize {
        let read = self.read as usize;
        self.next_batch();
        self.resize(|growth| growth.grow(read, budget, now))
    }

    /// Begins the next batch without growing.
    pub(crate) fn next_batch(&mut self) {
        self.read = 0;
        if let Some(growth) = &mut self.growth {
            growth.end_advance();
        }
    }

    /// Makes the batch that has just begun an advance on this rest of a payload, if the budget has memory to spare.
    ///
    /// The advance leaves out the end of the payload, and the sink's socket accepts no more than before. So the gate
    /// finishes the message only when the broker has taken all but that end. Otherwise a refusal or a shutdown could
    /// end the connection while a slow broker is still far behind.
    ///
    /// A distant sender gets no advance. Its window grows only between two batches, so a long one would take several
    /// round trips through a small window.
    pub(crate) fn prepare_for(&mut self, rest: usize, budget: &Budget) {
        if self.is_to_broker()
            && let Some(growth) = &mut self.growth
        {
            growth.advance_on(rest, budget);
        }
    }

    /// Makes room for the segments that the source's full buffer has dropped. Call this repeatedly during a stall.
    pub(crate) fn stalled(&mut self, source: TcpStatus, budget: &Budget) -> Resize {
        self.resize(|growth| growth.relieve_overflow(source, budget))
    }

    /// The most that the direction holds while its receiver does not read.
    pub(crate) fn held(&self) -> usize {
        let at_first = 2 * MIN_BATCH + USUAL_RECEIVE_SIZE;
        self.growth.as_ref().map_or(at_first, |it| it.held())
    }

    /// Whether the receive buffer has a fixed size, and holds this many bytes besides those that the sender has in flight.
    pub(crate) fn may_leave_unread(&self, bytes: usize) -> bool {
        let growth = self.growth.as_ref();
        growth.is_some_and(|growth| growth.may_leave_unread(bytes))
    }

    /// Whether [`BufferSizes::repay`] may have something to return.
    #[inline]
    pub(crate) fn has_loan(&self) -> bool {
        self.growth.as_ref().is_some_and(|it| it.has_loan())
    }

    /// Returns the loans that a slower or quiet connection does not need. The source must be empty.
    pub(crate) fn repay(&mut self, sink: TcpStatus, now: Instant) -> Resize {
        self.resize(|growth| growth.repay(sink, now))
    }

    fn resize(&mut self, event: impl FnOnce(&mut Growth) -> Resize) -> Resize {
        self.growth.as_deref_mut().map(event).unwrap_or_default()
    }
}

/// The batch of a connection without a loan.
const MIN_BATCH: usize = 4 << 10;
/// A batch shrinks back to this size when its receiver takes less.
const USUAL_BATCH: usize = 32 << 10;
/// The largest batch: the size of a pipe.
const MAX_BATCH: usize = 1 << 20;
/// Linux's default.
const USUAL_RECEIVE_SIZE: usize = 128 << 10;

#[cfg(test)]
mod tests;
