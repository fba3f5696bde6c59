//! How much one direction of a connection may read.
//!
//! Bytes are read in batches. A batch begins only when the sink has room for it, so the bytes for a
//! stalled receiver stay with their sender:
//!
//! ```text
//! sender -> source's receive buffer -> one batch -> unsent in the sink -> in flight -> receiver
//!           `receive`                  \____ two batches in total ___/   `send`
//! ```
//!
//! The batch doubles while the receiver keeps up, and returns to its minimum when the connection is quiet.

use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::Instant;

use super::budget::{BUDGET, Loan, Pace};
use super::options::limit_unsent;
use super::socket::{BufferKind, SocketBuffer, has_room, is_local, poll_room};

/// The memory of one direction.
#[derive(Debug, Default)]
pub(crate) struct Allowance {
    /// Bytes read in the current batch.
    read: u32,
    /// Bytes read in the current turn since the socket buffers were last looked at.
    unchecked: u32,
    /// None until the connection has carried about one batch.
    flow: Option<Box<Flow>>,
}

/// The sockets of one direction.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sockets<'a> {
    pub(crate) source: &'a TcpStream,
    /// None before the broker is connected.
    pub(crate) sink: Option<&'a TcpStream>,
}

/// The speed and the loans of a direction.
#[derive(Debug)]
struct Flow {
    /// Covers two batches, less two of [`MIN_BATCH`].
    batches: Loan,
    receive: SocketBuffer,
    /// None before the sink is connected.
    send: Option<SocketBuffer>,
    /// Bytes read since `since`; less than [`SAMPLE`] batches.
    sample: usize,
    since: Instant,
    /// Bytes read since the connection was last quiet.
    streak: usize,
}

impl Allowance {
    /// The size of a batch.
    #[inline]
    pub(crate) fn batch(&self) -> usize {
        self.flow.as_ref().map_or(MIN_BATCH, |flow| flow.batch())
    }

    /// The number of bytes that may be read for the sink now; pending while the sink has no room.
    #[inline]
    pub(crate) fn poll_left(&mut self, cx: &mut Context<'_>, sockets: Sockets<'_>) -> Poll<usize> {
        let batch = self.batch();
        match batch.saturating_sub(self.read as usize) {
            left if left > batch / 8 => Poll::Ready(left),
            _ => self.poll_batch(cx, sockets),
        }
    }

    /// Counts bytes from the source.
    #[inline]
    pub(crate) fn count(&mut self, bytes: usize) {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        self.read = self.read.saturating_add(bytes);
        self.unchecked = self.unchecked.saturating_add(bytes);
    }

    /// Ends a turn; returns whether so much was read that [`Allowance::cover_growth`] is due.
    #[inline]
    pub(crate) fn end_turn(&mut self) -> bool {
        std::mem::take(&mut self.unchecked) >= MIN_GROWING
    }

    /// Accounts for socket buffers that the kernel has enlarged.
    pub(crate) fn cover_growth(&mut self, sockets: Sockets<'_>) {
        self.flow(sockets).cover_growth(sockets);
    }

    /// Whether anything is borrowed.
    #[inline]
    pub(crate) fn has_loan(&self) -> bool {
        self.flow.as_ref().is_some_and(|flow| {
            let mut buffers = flow.send.iter().chain([&flow.receive]);
            flow.batches.bytes() > 0 || buffers.any(SocketBuffer::has_loan)
        })
    }

    /// Returns the loans that a quiet connection does not need. The relay must not hold a batch.
    pub(crate) fn repay(&mut self, sockets: Sockets<'_>) {
        if let Some(flow) = &mut self.flow
            && flow.since.elapsed() >= QUIET
        {
            flow.repay(sockets);
        }
    }

    /// Begins the next batch when the sink has room, and returns its size.
    fn poll_batch(&mut self, cx: &mut Context<'_>, sockets: Sockets<'_>) -> Poll<usize> {
        if self.end_turn() {
            self.cover_growth(sockets);
        }
        let read = self.read as usize;
        let flow = self.flow(sockets);
        if let Some(sink) = sockets.sink {
            ready!(poll_room(cx, sink));
        }
        flow.sample += read;
        if flow.sample >= SAMPLE * flow.batch() {
            flow.adapt(sockets);
        }
        self.read = 0;
        Poll::Ready(self.batch())
    }

    fn flow(&mut self, sockets: Sockets<'_>) -> &mut Flow {
        let flow = self
            .flow
            .get_or_insert_with(|| Box::new(Flow::new(sockets.source)));
        if let Some(sink) = sockets.sink.filter(|_| flow.send.is_none()) {
            let kind = match limit_unsent(sink, 2 * flow.batch()) && is_local(sink) {
                true => BufferKind::LocalSend,
                false => BufferKind::Send,
            };
            flow.send = Some(SocketBuffer::new(kind));
            flow.cover_growth(sockets);
        }
        flow
    }
}

impl Flow {
    fn new(source: &TcpStream) -> Self {
        let kind = match is_local(source) {
            true => BufferKind::LocalReceive,
            false => BufferKind::Receive,
        };
        Self {
            batches: Loan::default(),
            receive: SocketBuffer::new(kind),
            send: None,
            sample: 0,
            since: Instant::now(),
            streak: 0,
        }
    }

    fn batch(&self) -> usize {
        MIN_BATCH + self.batches.bytes() / 2
    }

    /// The socket buffers that can grow, each with its socket.
    fn buffers<'a>(
        &mut self,
        sockets: Sockets<'a>,
    ) -> impl Iterator<Item = (&mut SocketBuffer, &'a TcpStream)> {
        let send = self.send.as_mut().zip(sockets.sink);
        send.into_iter()
            .chain([(&mut self.receive, sockets.source)])
    }

    fn cover_growth(&mut self, sockets: Sockets<'_>) {
        let pace = self.pace();
        for (buffer, socket) in self.buffers(sockets) {
            buffer.cover_growth(socket, pace);
        }
    }

    fn pace(&self) -> Pace {
        match self.streak {
            FAST_STREAK.. => Pace::Fast,
            _ => Pace::Slow,
        }
    }

    /// Borrows more if the last sample passed quickly.
    fn adapt(&mut self, sockets: Sockets<'_>) {
        let now = Instant::now();
        let took = now - std::mem::replace(&mut self.since, now);
        let sample = std::mem::take(&mut self.sample);
        self.cover_growth(sockets);
        if took >= QUIET {
            self.streak = 0;
            return;
        }
        self.streak = self.streak.saturating_add(sample);
        let (batch, pace) = (self.batch(), self.pace());
        if let Some(sink) = sockets.sink.filter(|_| took < QUICK && batch < MAX_BATCH) {
            let wanted = MAX_BATCH.min(2 * batch);
            self.batches.raise(2 * (wanted - MIN_BATCH), pace);
            limit_unsent(sink, 2 * self.batch());
        }
        for (buffer, socket) in self.buffers(sockets) {
            buffer.enlarge(socket, batch, pace);
        }
    }

    fn repay(&mut self, sockets: Sockets<'_>) {
        self.streak = 0;
        if let Some(sink) = sockets.sink.filter(|_| self.batches.bytes() > 0) {
            limit_unsent(sink, 2 * MIN_BATCH);
            if has_room(sink) {
                self.batches.lower(0);
            } else {
                limit_unsent(sink, 2 * self.batch());
            }
        }
        if BUDGET.is_scarce() {
            for (buffer, socket) in self.buffers(sockets) {
                buffer.repay(socket);
            }
        }
    }
}

/// The batch of a connection without a loan.
const MIN_BATCH: usize = 32 << 10;
/// The largest batch: the size of a pipe.
pub(super) const MAX_BATCH: usize = 1 << 20;
/// The number of batches over which speed is measured.
const SAMPLE: usize = 4;
/// The batch grows if a sample takes less than this.
const QUICK: Duration = Duration::from_millis(100);
/// A connection is quiet if a sample takes longer than this.
pub(crate) const QUIET: Duration = Duration::from_secs(1);
/// A receiver that takes this much without a pause is reading: its own buffers are smaller.
const FAST_STREAK: usize = 4 << 20;
/// The kernel does not enlarge a buffer after fewer bytes than this.
const MIN_GROWING: u32 = 12 << 10;
