//! The sizes that a direction has earned, and the loans that cover them.
//!
//! Most connections never fill a batch, so they do without this record. [`BufferSizes`](super::BufferSizes) counts the
//! bytes of the current batch, and explains when the relay calls each method.

use std::time::Duration;

use tokio::time::Instant;

use super::borrowed::BorrowedSize;
use super::flight::RecentFlight;
use super::width::{Width, keeps_up};
use super::{
    MAX_BATCH, MIN_BATCH, ReceiverKind, Resize, SinkFacts, SourceFacts, USUAL_BATCH,
    USUAL_RECEIVE_SIZE,
};
use crate::services::memory::budget::{Budget, Loan, Priority};
use crate::services::memory::overflow::Arrivals;
use crate::transport::TcpStatus;

/// The speed and the sizes of a direction.
#[derive(Debug)]
pub(super) struct Growth {
    /// Two batches.
    batches: BorrowedSize,
    /// The length of the current batch, if that is an advance.
    advance: Loan,
    width: Width,
    /// None if the kernel sizes the buffer.
    receive: Option<BorrowedSize>,
    /// None for a sender nearby.
    flight: Option<RecentFlight>,
    /// The bytes that the receiver has taken, halved for each [`HALF_LIFE`].
    recent: usize,
    halved: Instant,
    arrivals: Arrivals,
}

impl Growth {
    pub(super) fn new(source: SourceFacts, now: Instant) -> Self {
        Self {
            batches: BorrowedSize::new(2 * MIN_BATCH),
            advance: Loan::default(),
            width: Width::default(),
            receive: source.receive_size.map(BorrowedSize::new),
            flight: source.distance.map(|trip| RecentFlight::new(trip, now)),
            recent: 0,
            halved: now,
            arrivals: Arrivals::default(),
        }
    }

    #[inline]
    pub(super) fn batch(&self) -> usize {
        self.batches.size() / 2
    }

    /// The length of the current batch, which may be an advance.
    #[inline]
    pub(super) fn length(&self) -> usize {
        self.batch().max(self.advance.bytes())
    }

    #[inline]
    pub(super) fn width(&self) -> usize {
        self.width.bytes()
    }

    pub(super) fn held(&self) -> usize {
        let receive = self.receive.as_ref().map(BorrowedSize::size);
        self.batch().max(self.width.held()) + self.length() + receive.unwrap_or(USUAL_RECEIVE_SIZE)
    }

    pub(super) fn may_leave_unread(&self, bytes: usize) -> bool {
        match (&self.flight, &self.receive) {
            (Some(flight), Some(buffer)) => flight.needed_size(bytes) <= buffer.size(),
            _ => true,
        }
    }

    #[inline]
    pub(super) fn has_loan(&self) -> bool {
        let lent = self.receive.as_ref().map_or(0, |it| it.lent());
        self.batches.lent() + self.advance.bytes() > 0 || lent > self.lasting()
    }

    /// `read` is the part of the current batch that has been read.
    pub(super) fn request_width(&mut self, size: usize, read: usize, now: Instant) {
        self.width
            .request(size, self.recent.saturating_add(read), now);
    }

    #[inline]
    pub(super) fn wants_width(&self) -> bool {
        self.width.has_request()
    }

    #[cold]
    pub(super) fn widen(
        &mut self,
        receiver: ReceiverKind,
        sink: SinkFacts,
        budget: &Budget,
    ) -> Resize {
        let Some(request) = self.width.take_request().filter(|_| keeps_up(sink)) else {
            return Resize::default();
        };

        let more_window = self.receive.as_ref().map_or(0, |buffer| {
            request
                .receive_size(receiver)
                .saturating_sub(buffer.first())
        });
        if !self.width.grant(request, more_window, budget) {
            return Resize::default();
        }

        let buffer = self.receive.as_mut();
        Resize {
            receive: buffer
                .and_then(|buffer| buffer.raise_first(more_window).then(|| buffer.size())),
            unsent: Some(self.max_unsent()),
        }
    }

    pub(super) fn narrow(&mut self) -> Resize {
        let was_wide = self.width.bytes() > 0;
        self.width.narrow();
        Resize {
            receive: None,
            unsent: was_wide.then(|| self.max_unsent()),
        }
    }

    pub(super) fn advance_on(&mut self, rest: usize, budget: &Budget) {
        if self.flight.is_none() && rest > USUAL_BATCH.max(self.max_unsent()) {
            let wanted = (rest - MIN_BATCH).min(MAX_BATCH);
            self.advance.raise(budget, wanted, Priority::Spare);
        }
    }

    pub(super) fn end_advance(&mut self) {
        self.advance.lower(0);
    }

    /// Counts a batch of `read` bytes that the receiver has taken, and enlarges the sizes for that speed.
    pub(super) fn grow(&mut self, read: usize, budget: &Budget, now: Instant) -> Resize {
        // An advance may have taken long, and a pause may have followed a wide read. So their bytes count as if they had
        // been read at the beginning of the batch.
        let early = if read > 2 * self.batch() { read } else { 0 };
        self.recent = self.recent.saturating_add(early);
        self.decay(now);
        self.recent = self.recent.saturating_add(read - early);

        // Batches within the width need no loan, and so no timer that repays one.
        let wanted = 2 * self.wanted_batch();
        let exceeds_width = wanted.max(self.batches.size()) > self.width.bytes();
        let has_grown = exceeds_width && self.batches.enlarge(budget, wanted, self.priority());

        Resize {
            unsent: has_grown.then(|| self.max_unsent()),
            receive: self.grow_receive_buffer(read, budget, now),
        }
    }

    pub(super) fn relieve_overflow(&mut self, source: TcpStatus, budget: &Budget) -> Resize {
        let mut resize = Resize::default();
        if let Some(receive) = &mut self.receive
            && receive.size() < MAX_RELIEVED_SIZE
            && self.arrivals.overflow(source)
        {
            // A small step lets the sender's backlog close the window exactly, which ends the drops.
            let wanted = receive.size() + (receive.size() / 4).max(MIN_RELIEF);
            if receive.enlarge(budget, wanted, Priority::Low) {
                resize.receive = Some(receive.size());
            }
        }
        resize
    }

    pub(super) fn repay(&mut self, sink: TcpStatus, now: Instant) -> Resize {
        self.end_advance();
        self.decay(now);
        let is_slower =
            self.recent < USUAL_BATCH || self.wanted_batch().max(USUAL_BATCH) < self.batch();
        if !is_slower || sink.unsent > 0 {
            return Resize::default();
        }

        // Small writes after large ones can overrun a receiver on loopback, which has sized its window by the latter.
        let needed = 2 * self.wanted_batch().max(USUAL_BATCH);
        let has_shrunk = self.batches.shrink(needed);

        if self.recent < USUAL_BATCH
            && self
                .flight
                .as_ref()
                .is_none_or(|flight| flight.is_over(now))
        {
            let lasting = self.lasting();
            self.batches.lower_loan(0);
            if let Some(receive) = &mut self.receive {
                receive.lower_loan(lasting);
            }
        }

        Resize {
            receive: None,
            unsent: has_shrunk.then(|| self.max_unsent()),
        }
    }

    /// Returns the new size, if the buffer has grown.
    fn grow_receive_buffer(&mut self, read: usize, budget: &Budget, now: Instant) -> Option<usize> {
        let two_batches = 2 * self.wanted_batch();
        let earned = self.priority();
        let receive = self.receive.as_mut()?;

        let (wanted, priority) = match (&mut self.flight, self.recent) {
            (Some(flight), _) => (flight.wanted_size(read, now), Priority::High),
            (None, ..USUAL_RECEIVE_SIZE) => return None,
            (None, _) if 2 * receive.size() <= USUAL_RECEIVE_SIZE => {
                (two_batches.min(USUAL_RECEIVE_SIZE), earned)
            }
            (None, ..VERY_FAST) => (two_batches, Priority::Low),
            (None, _) => (4 * MAX_BATCH, Priority::Low),
        };
        receive
            .enlarge(budget, wanted, priority)
            .then(|| receive.size())
    }

    /// The buffers of a receiver that never reads take the first bytes just as fast.
    fn priority(&self) -> Priority {
        match self.recent {
            MIN_TAKEN_BY_READER.. => Priority::High,
            _ => Priority::Low,
        }
    }

    fn max_unsent(&self) -> usize {
        self.batches.size().max(self.width.bytes())
    }

    fn wanted_batch(&self) -> usize {
        1 << (self.recent / 4).clamp(MIN_BATCH, MAX_BATCH).ilog2()
    }

    /// The loan that a quiet direction keeps, because a broker nearby can fill all its buffers at once.
    fn lasting(&self) -> usize {
        let nearby = self.receive.as_ref().filter(|_| self.flight.is_none());
        nearby.map_or(0, |it| {
            it.size().saturating_sub(USUAL_RECEIVE_SIZE.max(it.first()))
        })
    }

    /// Lets earlier bytes count less.
    fn decay(&mut self, now: Instant) {
        let halvings = (now - self.halved).as_millis() / HALF_LIFE.as_millis();
        if halvings > 0 {
            self.recent >>= halvings.min(31);
            self.halved = now;
        }
    }
}

/// The kernel opens a window only for a whole segment, and an overflowing buffer is already a segment over its size.
const MIN_RELIEF: usize = 8 << 10;
/// A sender could feign drops, so they enlarge a buffer only this far. It then holds over ten thousand small messages.
const MAX_RELIEVED_SIZE: usize = 1 << 20;
/// A receiver that has recently taken this much is reading.
const MIN_TAKEN_BY_READER: usize = 512 << 10;
/// A sender that is this fast would often wait for a window of two batches, and its segments would then be processed
/// during sizegate's reads instead of its own writes.
pub(super) const VERY_FAST: usize = 8 << 20;
pub(super) const HALF_LIFE: Duration = Duration::from_millis(100);
