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
//! receive buffer never does, because its window has been promised to the sender.
//!
//! Clients often stall, but a broker nearly always reads. So most of a large payload from a client nearby is read as
//! one *advance*, instead of many growing batches.
//!
//! Empty buffers take no memory, and idle clients must not slow down all later ones. So a quiet direction keeps the
//! usual sizes without a loan, and a distant sender's window too.

use std::time::Duration;

use tokio::time::Instant;

use super::budget::{Budget, Loan, Priority};
use super::overflow::Arrivals;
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

/// The speed and the sizes of a direction.
#[derive(Debug)]
struct Growth {
    /// Two batches.
    batches: BorrowedSize,
    /// The length of the current batch, if that is an advance.
    advance: Loan,
    /// None if the kernel sizes the buffer.
    receive: Option<BorrowedSize>,
    /// None for a sender nearby.
    flight: Option<RecentFlight>,
    /// The bytes that the receiver has taken, halved for each [`HALF_LIFE`].
    recent: usize,
    halved: Instant,
    arrivals: Arrivals,
}

/// A size that grows only as far as a loan covers it.
#[derive(Debug)]
struct BorrowedSize {
    /// `first <= size`.
    first: usize,
    size: usize,
    /// At most `size - first`.
    loan: Loan,
}

/// The bytes of a distant sender in its last round trips.
#[derive(Debug)]
struct RecentFlight {
    round_trip: Duration,
    since: Instant,
    bytes: usize,
}

impl BufferSizes {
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
        let advance = self.growth.as_ref().map_or(0, |it| it.advance.bytes());
        self.batch().max(advance)
    }

    /// The bytes that may be read now; 0 if the next batch has to begin first.
    #[inline]
    pub(crate) fn left(&self) -> usize {
        match self.length().saturating_sub(self.read as usize) {
            0 => 0,
            // Small messages are not cut at the end of a batch.
            left => left.max(MIN_BATCH / 2),
        }
    }

    /// Counts bytes from the source.
    #[inline]
    pub(crate) fn count(&mut self, bytes: usize) {
        self.read = self
            .read
            .saturating_add(u32::try_from(bytes).unwrap_or(u32::MAX));
    }

    /// Fixes the sizes of both sockets at the first call, so that the kernel no longer enlarges them.
    pub(crate) fn limit<S: Socket>(&mut self, source: &S, sink: &S) {
        self.growth.get_or_insert_with(|| {
            sink.set(SocketOption::MaxUnsent(MIN_BATCH));
            let now = Instant::now();
            Box::new(Growth {
                batches: BorrowedSize::new(2 * MIN_BATCH),
                advance: Loan::default(),
                receive: source.fix_receive_size().map(BorrowedSize::new),
                flight: source.distance().map(|round_trip| RecentFlight {
                    round_trip,
                    since: now,
                    bytes: 0,
                }),
                recent: 0,
                halved: now,
                arrivals: Arrivals::default(),
            })
        });
    }

    /// Begins the next batch, because the sink has taken the last one. Before there is a sink, nothing grows.
    pub(crate) fn next_batch<S: Socket>(&mut self, source: &S, sink: Option<&S>, budget: &Budget) {
        let read = std::mem::take(&mut self.read) as usize;
        let Some(growth) = &mut self.growth else {
            return;
        };
        growth.advance.lower(0);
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
            && growth.flight.is_none()
            && rest > USUAL_BATCH.max(2 * growth.batch())
        {
            let wanted = (rest - MIN_BATCH).min(MAX_BATCH);
            growth.advance.raise(budget, wanted, Priority::Spare);
        }
    }

    /// Makes room for the segments that the source's full buffer has dropped. Call this repeatedly during a stall.
    pub(crate) fn relieve_overflow(&mut self, source: &impl Socket, budget: &Budget) {
        if let Some(growth) = &mut self.growth
            && let Some(receive) = &mut growth.receive
            && receive.size < MAX_RELIEVED_SIZE
            && growth.arrivals.overflow(source.status())
        {
            // A small step lets the sender's backlog close the window exactly, which ends the drops.
            let wanted = receive.size + (receive.size / 4).max(MIN_RELIEF);
            if receive.enlarge(budget, wanted, Priority::Low) {
                source.set(SocketOption::ReceiveSize(receive.size));
                source.set(SocketOption::AnnounceWindow);
            }
        }
    }

    /// The most that the direction holds while its receiver does not read.
    pub(crate) fn held(&self) -> usize {
        let receive = self.growth.as_ref().and_then(|it| it.receive.as_ref());
        self.batch() + self.length() + receive.map_or(USUAL_RECEIVE_SIZE, |it| it.size)
    }

    /// Whether [`BufferSizes::repay`] may have something to return.
    #[inline]
    pub(crate) fn has_loan(&self) -> bool {
        self.growth.as_ref().is_some_and(|growth| {
            let lent = growth.receive.as_ref().map_or(0, |it| it.loan.bytes());
            growth.batches.loan.bytes() + growth.advance.bytes() > 0 || lent > growth.lasting()
        })
    }

    /// Returns the loans that a slower or quiet connection does not need. The source must be empty.
    pub(crate) fn repay(&mut self, sink: &impl Socket) {
        let Some(growth) = &mut self.growth else {
            return;
        };
        growth.advance.lower(0);
        let now = growth.decay();
        let is_slower =
            growth.recent < USUAL_BATCH || growth.wanted_batch().max(USUAL_BATCH) < growth.batch();
        if !is_slower || sink.status().unsent > 0 {
            return;
        }
        // Small writes after large ones can overrun a receiver on loopback, which has sized its window by the latter.
        let needed = 2 * growth.wanted_batch().max(USUAL_BATCH);
        if growth.batches.shrink(needed) {
            sink.set(SocketOption::MaxUnsent(needed));
        }
        if growth.recent < USUAL_BATCH && growth.flight.as_ref().is_none_or(|it| it.is_over(now)) {
            let lasting = growth.lasting();
            growth.batches.loan.lower(0);
            growth
                .receive
                .iter_mut()
                .for_each(|it| it.loan.lower(lasting));
        }
    }
}

impl Growth {
    #[inline]
    fn batch(&self) -> usize {
        self.batches.size / 2
    }

    fn wanted_batch(&self) -> usize {
        1 << (self.recent / 4).clamp(MIN_BATCH, MAX_BATCH).ilog2()
    }

    /// The loan that a quiet direction keeps, because a broker nearby can fill all its buffers at once.
    fn lasting(&self) -> usize {
        let nearby = self.receive.as_ref().filter(|_| self.flight.is_none());
        nearby.map_or(0, |it| {
            it.size.saturating_sub(USUAL_RECEIVE_SIZE.max(it.first))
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

    fn grow<S: Socket>(&mut self, read: usize, source: &S, sink: &S, budget: &Budget) {
        // An advance may have taken long, so its bytes count as if they had been read at its beginning.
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
        if self.batches.enlarge(budget, wanted, priority) {
            sink.set(SocketOption::MaxUnsent(self.batches.size));
        }
        let Some(receive) = &mut self.receive else {
            return;
        };
        let has_grown = match (&mut self.flight, self.recent) {
            (Some(flight), _) => {
                receive.enlarge(budget, flight.wanted_size(read, now), Priority::High)
            }
            (None, ..USUAL_RECEIVE_SIZE) => false,
            (None, _) if 2 * receive.size <= USUAL_RECEIVE_SIZE => {
                receive.enlarge(budget, wanted.min(USUAL_RECEIVE_SIZE), priority)
            }
            (None, ..VERY_FAST) => receive.enlarge(budget, wanted, Priority::Low),
            (None, _) => receive.enlarge(budget, 4 * MAX_BATCH, Priority::Low),
        };
        if has_grown {
            source.set(SocketOption::ReceiveSize(receive.size));
        }
    }
}

impl BorrowedSize {
    fn new(size: usize) -> Self {
        Self {
            first: size,
            size,
            loan: Loan::default(),
        }
    }

    /// Also renews the loan for the present size. Returns whether the size has changed.
    fn enlarge(&mut self, budget: &Budget, wanted: usize, priority: Priority) -> bool {
        self.loan
            .raise(budget, wanted.max(self.size) - self.first, priority);
        let covered = self.first + self.loan.bytes();
        let is_worthwhile = covered > self.size + self.size / 8;
        if is_worthwhile {
            self.size = covered;
        }
        debug_assert!(self.first <= self.size);
        self.loan.lower(self.size - self.first);
        is_worthwhile
    }

    /// Returns whether the size has changed.
    fn shrink(&mut self, needed: usize) -> bool {
        let is_worthwhile = needed < self.size;
        if is_worthwhile {
            self.size = needed;
            self.loan.lower(needed - self.first);
        }
        is_worthwhile
    }
}

impl RecentFlight {
    fn is_over(&self, now: Instant) -> bool {
        now >= self.since + 2 * self.round_trip
    }

    /// A sender may double its flight with each round trip, and half of a buffer may be the kernel's overhead. The
    /// kernel opens a window only while bytes arrive, so a small buffer has to be two more round trips ahead.
    fn wanted_size(&mut self, read: usize, now: Instant) -> usize {
        if self.is_over(now) {
            (self.since, self.bytes) = (now, 0);
        }
        self.bytes += read;
        (16 * self.bytes)
            .min(2 << 20)
            .max(4 * self.bytes)
            .min(MAX_RECEIVE_SIZE)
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
/// Holds all that a Linux sender keeps in flight by default.
const MAX_RECEIVE_SIZE: usize = 8 << 20;
/// The kernel opens a window only for a whole segment, and an overflowing buffer is already a segment over its size.
const MIN_RELIEF: usize = 8 << 10;
/// A sender could feign drops, so they enlarge a buffer only this far. It then holds over ten thousand small messages.
const MAX_RELIEVED_SIZE: usize = 1 << 20;
/// A receiver that has recently taken this much is reading.
const MIN_TAKEN_BY_READER: usize = 512 << 10;
/// A sender that is this fast would often wait for a window of two batches, and its segments would then be processed
/// during sizegate's reads instead of its own writes.
const VERY_FAST: usize = 8 << 20;
const HALF_LIFE: Duration = Duration::from_millis(100);

#[cfg(test)]
mod tests;
