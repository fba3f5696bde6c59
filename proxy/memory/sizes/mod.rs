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

mod borrowed;
mod flight;
mod growth;
mod head_start;
mod width;

use std::num::NonZeroUsize;

use self::growth::Growth;
use self::head_start::HeadStart;
use super::Memory;
use super::budget::Budget;
use crate::transport::{Socket, SocketOption};

/// The sizes of one direction.
#[derive(Debug, Default)]
pub(crate) struct BufferSizes {
    /// Bytes read in the current batch.
    read: u32,
    is_to_broker: bool,
    /// None during the first batch.
    growth: Option<Box<Growth>>,
}

impl BufferSizes {
    /// Any read may take this much, so the end of a batch cuts no message of this size.
    pub(crate) const MIN_READ: usize = MIN_BATCH / 2;

    pub(crate) fn to_broker() -> Self {
        Self {
            is_to_broker: true,
            ..Self::default()
        }
    }

    #[inline]
    pub(crate) fn is_to_broker(&self) -> bool {
        self.is_to_broker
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

    #[inline]
    fn width(&self) -> usize {
        self.growth.as_ref().map_or(0, |it| it.width())
    }

    /// The longest TLS record for a wide read. Some devices have a small buffer, and do not ask for short records. They
    /// work as long as their messages are too small and too rare to earn the usual batch.
    #[inline]
    pub(crate) fn record_len(&self) -> Option<NonZeroUsize> {
        let is_only_wide = self.width() > 0 && self.batch() < USUAL_BATCH;
        NonZeroUsize::new(MIN_BATCH).filter(|_| is_only_wide && !self.is_to_broker)
    }

    /// Records that the last byte of a message above [`BufferSizes::MIN_READ`] has been forwarded.
    pub(crate) fn message_forwarded(&mut self, size: usize) {
        if let Some(growth) = &mut self.growth {
            growth.request_width(size, self.read as usize);
        }
    }

    /// Widens if the receiver has taken a message that did not fit. Returns to small reads if the fleet has grown or
    /// memory is short, because the sizing rule has no room for wide ones. Call this before each read.
    #[inline]
    pub(crate) fn adjust_width<S: Socket>(&mut self, source: &S, sink: &S, memory: &Memory) {
        if let Some(growth) = &mut self.growth {
            // A client's first buffer is large enough, and the sizing rule counts on its size.
            let broker = (!self.is_to_broker).then_some(source);
            growth.adjust_width(broker, sink, memory);
        }
    }

    /// Counts bytes from the source.
    #[inline]
    pub(crate) fn count(&mut self, bytes: usize) {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        self.read = self.read.saturating_add(bytes);
    }

    /// Fixes the sizes of both sockets at the first call, so that the kernel no longer enlarges them.
    pub(crate) fn limit<S: Socket>(&mut self, source: &S, sink: &S) {
        self.growth.get_or_insert_with(|| {
            sink.set(SocketOption::MaxUnsent(MIN_BATCH));
            // With Reno, the end of an upload would wait for the broker, and the client's next login could overtake it.
            if !self.is_to_broker {
                sink.set(SocketOption::ResendSteadily);
            }
            Box::new(Growth::new(source))
        });
    }

    /// Gives a [`HeadStart`] to a client that has just logged in, if it needs one.
    pub(crate) fn give_head_start<S: Socket>(&mut self, source: &S, sink: &S, memory: &Memory) {
        let Some(reservation) = HeadStart::reserve(source, memory) else {
            return;
        };
        self.limit(source, sink);
        if let Some(growth) = &mut self.growth {
            growth.give_head_start(reservation, source, memory.budget());
        }
    }

    /// Begins the next batch, because the sink has taken the last one. Before there is a sink, nothing grows.
    pub(crate) fn next_batch<S: Socket>(&mut self, source: &S, sink: Option<&S>, budget: &Budget) {
        let read = std::mem::take(&mut self.read) as usize;
        let Some(growth) = &mut self.growth else {
            return;
        };
        growth.end_advance();
        if let Some(sink) = sink {
            growth.grow(read, source, sink, budget);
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
        if let Some(growth) = &mut self.growth
            && self.is_to_broker
        {
            growth.advance_on(rest, budget);
        }
    }

    /// Makes room for the segments that the source's full buffer has dropped. Call this repeatedly during a stall.
    pub(crate) fn relieve_overflow(&mut self, source: &impl Socket, budget: &Budget) {
        if let Some(growth) = &mut self.growth {
            growth.relieve_overflow(source, budget);
        }
    }

    /// The most that the direction holds while its receiver does not read.
    pub(crate) fn held(&self) -> usize {
        let at_first = 2 * MIN_BATCH + USUAL_RECEIVE_SIZE;
        self.growth.as_ref().map_or(at_first, |it| it.held())
    }

    /// Whether [`BufferSizes::repay`] may have something to return.
    #[inline]
    pub(crate) fn has_loan(&self) -> bool {
        self.growth.as_ref().is_some_and(|it| it.has_loan())
    }

    /// Returns the loans that a slower or quiet connection does not need. The source must be empty.
    pub(crate) fn repay<S: Socket>(&mut self, source: &S, sink: &S) {
        if let Some(growth) = &mut self.growth {
            growth.repay(source, sink);
        }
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
#[cfg(test)]
mod width_tests;
