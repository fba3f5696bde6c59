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
mod head_start;
mod width;

use std::num::NonZeroUsize;
use std::time::Duration;

use tokio::time::Instant;

use self::borrowed::BorrowedSize;
use self::flight::RecentFlight;
use self::head_start::HeadStart;
use self::width::{Width, WidthRequest, keeps_up};
use super::Memory;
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
        let advance = self.growth.as_ref().map_or(0, |it| it.advance.bytes());
        self.batch().max(advance)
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
        self.growth.as_ref().map_or(0, |it| it.width.bytes())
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
            let taken = growth.recent.saturating_add(self.read as usize);
            growth.width.request(size, taken);
        }
    }

    /// Widens if the receiver has taken a message that did not fit. Returns to small reads if the fleet has grown or
    /// memory is short, because the sizing rule has no room for wide ones. Call this before each read.
    #[inline]
    pub(crate) fn adjust_width<S: Socket>(&mut self, source: &S, sink: &S, memory: &Memory) {
        let Some(growth) = &mut self.growth else {
            return;
        };
        if growth.width.bytes() > 0 && !memory.allows_widening() {
            growth.width.narrow();
            growth.limit_unsent(sink);
        }
        if let Some(request) = growth.width.take_request() {
            // A client's first buffer is large enough, and the sizing rule counts on its size.
            let broker = (!self.is_to_broker).then_some(source);
            growth.widen(request, broker, sink, memory);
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
            let now = Instant::now();
            Box::new(Growth {
                batches: BorrowedSize::new(2 * MIN_BATCH),
                advance: Loan::default(),
                width: Width::default(),
                receive: source.fix_receive_size().map(BorrowedSize::new),
                head_start: HeadStart::default(),
                flight: source.distance().map(|trip| RecentFlight::new(trip, now)),
                recent: 0,
                halved: now,
                arrivals: Arrivals::default(),
            })
        });
    }

    /// Gives a [`HeadStart`] to a client that has just logged in, if it needs one.
    pub(crate) fn give_head_start<S: Socket>(&mut self, source: &S, sink: &S, memory: &Memory) {
        let Some(reservation) = HeadStart::reserve(source, memory) else {
            return;
        };
        self.limit(source, sink);
        if let Some(growth) = &mut self.growth
            && let Some(receive) = &mut growth.receive
        {
            let budget = memory.budget();
            growth.head_start.give(reservation, receive, source, budget);
        }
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
            && rest > USUAL_BATCH.max(growth.max_unsent())
        {
            let wanted = (rest - MIN_BATCH).min(MAX_BATCH);
            growth.advance.raise(budget, wanted, Priority::Spare);
        }
    }

    /// Makes room for the segments that the source's full buffer has dropped. Call this repeatedly during a stall.
    pub(crate) fn relieve_overflow(&mut self, source: &impl Socket, budget: &Budget) {
        if let Some(growth) = &mut self.growth
            && let Some(receive) = &mut growth.receive
            && receive.size() < MAX_RELIEVED_SIZE
            && growth.arrivals.overflow(source.status())
        {
            growth.head_start.keep();
            // A small step lets the sender's backlog close the window exactly, which ends the drops.
            let wanted = receive.size() + (receive.size() / 4).max(MIN_RELIEF);
            if receive.enlarge(budget, wanted, Priority::Low) {
                source.set(SocketOption::ReceiveSize(receive.size()));
                source.set(SocketOption::AnnounceWindow);
            }
        }
    }

    /// The most that the direction holds while its receiver does not read.
    pub(crate) fn held(&self) -> usize {
        let receive = self.growth.as_ref().and_then(|it| it.receive.as_ref());
        let wide = self.growth.as_ref().map_or(0, |it| it.width.held());
        self.batch().max(wide) + self.length() + receive.map_or(USUAL_RECEIVE_SIZE, |it| it.size())
    }

    /// Whether [`BufferSizes::repay`] may have something to return.
    #[inline]
    pub(crate) fn has_loan(&self) -> bool {
        self.growth.as_ref().is_some_and(|growth| {
            let lent = growth.receive.as_ref().map_or(0, |it| it.lent());
            growth.batches.lent() + growth.advance.bytes() > 0 || lent > growth.lasting()
        })
    }

    /// Returns the loans that a slower or quiet connection does not need. The source must be empty.
    pub(crate) fn repay<S: Socket>(&mut self, source: &S, sink: &S) {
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
            growth.limit_unsent(sink);
        }
        if growth.recent < USUAL_BATCH && growth.flight.as_ref().is_none_or(|it| it.is_over(now)) {
            let lasting = growth.lasting();
            growth.batches.lower_loan(0);
            if let Some(receive) = &mut growth.receive {
                growth.head_start.take_back(receive, source);
                receive.lower_loan(lasting);
            }
        }
    }
}

impl Growth {
    #[inline]
    fn batch(&self) -> usize {
        self.batches.size() / 2
    }

    fn max_unsent(&self) -> usize {
        self.batches.size().max(self.width.bytes())
    }

    fn limit_unsent(&self, sink: &impl Socket) {
        sink.set(SocketOption::MaxUnsent(self.max_unsent()));
    }

    /// `source` is none if its receive buffer is to keep its size.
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

    fn grow<S: Socket>(&mut self, read: usize, source: &S, sink: &S, budget: &Budget) {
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
}

/// The batch of a connection without a loan.
const MIN_BATCH: usize = 4 << 10;
/// A batch shrinks back to this size when its receiver takes less.
const USUAL_BATCH: usize = 32 << 10;
/// The largest batch: the size of a pipe.
const MAX_BATCH: usize = 1 << 20;
/// Linux's default.
const USUAL_RECEIVE_SIZE: usize = 128 << 10;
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
#[cfg(test)]
mod width_tests;
