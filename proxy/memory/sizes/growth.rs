//! The sizes that a direction has earned, and the loans that cover them.
//!
//! Most connections never fill a batch, so they do without this record. [`BufferSizes`](super::BufferSizes) counts the
//! bytes of the current batch, and explains when the relay calls each method.

use std::time::Duration;

use tokio::time::Instant;

use super::borrowed::BorrowedSize;
use super::flight::RecentFlight;
use super::head_start::{HeadStart, Reservation};
use super::width::{Width, WidthRequest, keeps_up};
use super::{MAX_BATCH, MIN_BATCH, USUAL_BATCH, USUAL_RECEIVE_SIZE};
use crate::memory::Memory;
use crate::memory::budget::{Budget, Loan, Priority};
use crate::memory::overflow::Arrivals;
use crate::transport::{Socket, SocketOption};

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
    head_start: HeadStart,
    /// None for a sender nearby.
    flight: Option<RecentFlight>,
    /// The bytes that the receiver has taken, halved for each [`HALF_LIFE`].
    recent: usize,
    halved: Instant,
    arrivals: Arrivals,
}

impl Growth {
    /// Fixes the size of the source's receive buffer.
    pub(super) fn new(source: &impl Socket) -> Self {
        let now = Instant::now();
        Self {
            batches: BorrowedSize::new(2 * MIN_BATCH),
            advance: Loan::default(),
            width: Width::default(),
            receive: source.fix_receive_size().map(BorrowedSize::new),
            head_start: HeadStart::default(),
            flight: source.distance().map(|trip| RecentFlight::new(trip, now)),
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

    #[inline]
    pub(super) fn has_loan(&self) -> bool {
        let lent = self.receive.as_ref().map_or(0, |it| it.lent());
        self.batches.lent() + self.advance.bytes() > 0 || lent > self.lasting()
    }

    /// Asks for the width that a message of this size needs. `read` is the part of the current batch that has been read.
    pub(super) fn request_width(&mut self, size: usize, read: usize) {
        self.width.request(size, self.recent.saturating_add(read));
    }

    /// `source` is none if its receive buffer is to keep its size.
    #[inline]
    pub(super) fn adjust_width<S: Socket>(
        &mut self,
        source: Option<&S>,
        sink: &S,
        memory: &Memory,
    ) {
        if self.width.bytes() > 0 && !memory.allows_widening() {
            self.width.narrow();
            self.limit_unsent(sink);
        }
        if let Some(request) = self.width.take_request() {
            self.widen(request, source, sink, memory);
        }
    }

    pub(super) fn give_head_start(
        &mut self,
        reservation: Reservation,
        source: &impl Socket,
        budget: &Budget,
    ) {
        if let Some(receive) = &mut self.receive {
            self.head_start.give(reservation, receive, source, budget);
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
    pub(super) fn grow<S: Socket>(&mut self, read: usize, source: &S, sink: &S, budget: &Budget) {
        // An advance may have taken long, and a pause may have followed a wide read. So their bytes count as if they had
        // been read at the beginning of the batch.
        let early = if read > 2 * self.batch() { read } else { 0 };
        self.recent = self.recent.saturating_add(early);
        let now = self.decay();
        self.recent = self.recent.saturating_add(read - early);
        // The buffers of a receiver that never reads take the first bytes just as fast.
        let priority = match self.recent {
            MIN_TAKEN_BY_READER.. => Priority::High,
            _ => Priority::Low,
        };
        let wanted = 2 * self.wanted_batch();
        // Batches within the width need no loan, and so no timer that repays one.
        let exceeds_width = wanted.max(self.batches.size()) > self.width.bytes();
        if exceeds_width && self.batches.enlarge(budget, wanted, priority) {
            self.limit_unsent(sink);
        }
        let Some(receive) = &mut self.receive else {
            return;
        };
        let has_grown = match (&mut self.flight, self.recent) {
            (Some(flight), _) => {
                self.head_start.keep();
                // A head start opens the window earlier, so it would otherwise shrink within the second flight.
                let wanted = flight.wanted_size(read, now) + self.head_start.bytes();
                receive.enlarge(budget, wanted, Priority::High)
            }
            (None, ..USUAL_RECEIVE_SIZE) => false,
            (None, _) if 2 * receive.size() <= USUAL_RECEIVE_SIZE => {
                receive.enlarge(budget, wanted.min(USUAL_RECEIVE_SIZE), priority)
            }
            (None, ..VERY_FAST) => receive.enlarge(budget, wanted, Priority::Low),
            (None, _) => receive.enlarge(budget, 4 * MAX_BATCH, Priority::Low),
        };
        if has_grown {
            source.set(SocketOption::ReceiveSize(receive.size()));
        }
    }

    pub(super) fn relieve_overflow(&mut self, source: &impl Socket, budget: &Budget) {
        if let Some(receive) = &mut self.receive
            && receive.size() < MAX_RELIEVED_SIZE
            && self.arrivals.overflow(source.status())
        {
            self.head_start.keep();
            // A small step lets the sender's backlog close the window exactly, which ends the drops.
            let wanted = receive.size() + (receive.size() / 4).max(MIN_RELIEF);
            if receive.enlarge(budget, wanted, Priority::Low) {
                source.set(SocketOption::ReceiveSize(receive.size()));
                source.set(SocketOption::AnnounceWindow);
            }
        }
    }

    pub(super) fn repay<S: Socket>(&mut self, source: &S, sink: &S) {
        self.end_advance();
        let now = self.decay();
        let is_slower =
            self.recent < USUAL_BATCH || self.wanted_batch().max(USUAL_BATCH) < self.batch();
        if !is_slower || sink.status().unsent > 0 {
            return;
        }
        // Small writes after large ones can overrun a receiver on loopback, which has sized its window by the latter.
        let needed = 2 * self.wanted_batch().max(USUAL_BATCH);
        if self.batches.shrink(needed) {
            self.limit_unsent(sink);
        }
        if self.recent < USUAL_BATCH && self.flight.as_ref().is_none_or(|it| it.is_over(now)) {
            let lasting = self.lasting();
            self.batches.lower_loan(0);
            if let Some(receive) = &mut self.receive {
                self.head_start.take_back(receive, source);
                receive.lower_loan(lasting);
            }
        }
    }

    fn max_unsent(&self) -> usize {
        self.batches.size().max(self.width.bytes())
    }

    fn limit_unsent(&self, sink: &impl Socket) {
        sink.set(SocketOption::MaxUnsent(self.max_unsent()));
    }

    #[cold]
    fn widen<S: Socket>(
        &mut self,
        request: WidthRequest,
        source: Option<&S>,
        sink: &S,
        memory: &Memory,
    ) {
        if !memory.allows_widening() || !keeps_up(sink.status(), sink.busy_time()) {
            return;
        }
        let receive = self.receive.as_mut().zip(source);
        let more_window = receive.as_ref().map_or(0, |(buffer, _)| {
            request.receive_size().saturating_sub(buffer.first())
        });
        let budget = memory.width_budget();
        if !self.width.grant(request, more_window, budget) {
            return;
        }
        if let Some((buffer, source)) = receive
            && buffer.raise_first(more_window)
        {
            source.set(SocketOption::ReceiveSize(buffer.size()));
        }
        self.limit_unsent(sink);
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

    /// Lets earlier bytes count less, and returns the time.
    fn decay(&mut self) -> Instant {
        let now = Instant::now();
        let halvings = (now - self.halved).as_millis() / HALF_LIFE.as_millis();
        if halvings > 0 {
            (self.recent, self.halved) = (self.recent >> halvings.min(31), now);
        }
        now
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

#[cfg(test)]
impl Growth {
    /// Replaces what the source's socket has reported, which depends on the host.
    pub(super) fn assume_source(&mut self, receive_size: usize, distance: Option<Duration>) {
        self.receive = Some(BorrowedSize::new(receive_size));
        self.flight = distance.map(|trip| RecentFlight::new(trip, Instant::now()));
    }

    pub(super) fn receive_size(&self) -> usize {
        self.receive.as_ref().unwrap().size()
    }
}
