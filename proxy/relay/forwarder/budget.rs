//! Limits on what one forwarder takes from other connections: memory and processing time.

use std::task::{Context, Poll};

use gate::{Gate, Phase};
use tokio::task::coop;

use super::sink::SinkState;
use super::{Forwarder, ForwarderState};
use crate::memory::Sockets;
use crate::relay::buffers::{LARGE, ReceiveBuffer, SMALL};
use crate::relay::handshake::HandshakeMemory;
use crate::transport::Duplex;

impl Forwarder {
    /// Limits the forwarder's buffer until the broker accepts the client.
    pub(in crate::relay) fn with_memory(mut self, memory: HandshakeMemory) -> Self {
        self.memory = Some(Box::new(memory));
        self
    }

    /// Removes that limit once the broker has accepted the client; returns whether it was removed now,
    /// so that the forwarder may continue.
    pub(in crate::relay) fn release_handshake_memory(&mut self, gate: &dyn Gate) -> bool {
        let ends = self.memory.is_some() && gate.phase() == Phase::Accepted;
        if ends {
            self.memory = None;
        }
        ends
    }

    /// The number of bytes that may be read now; pending while the sink has no room for them.
    pub(super) fn poll_allowed<R: Duplex, W: Duplex>(
        &mut self,
        cx: &mut Context<'_>,
        source: &R,
        sink: Option<&W>,
    ) -> Poll<usize> {
        let is_forwarding = self.state == ForwarderState::Open && self.sink == SinkState::Open;
        match sockets(Some(source), sink) {
            Some(sockets) if is_forwarding => self.allowance.poll_left(cx, sockets),
            _ => Poll::Ready(LARGE),
        }
    }

    /// Settles the memory before the task sleeps: only a loan pays for keeping a pooled buffer.
    #[inline(always)]
    pub(in crate::relay) fn end_turn<R: Duplex, W: Duplex>(
        &mut self,
        source: Option<&R>,
        sink: Option<&W>,
    ) {
        if self.allowance.end_turn()
            && let Some(sockets) = sockets(source, sink)
        {
            self.allowance.cover_growth(sockets);
        }
        if let Some(buffer) = &self.buffer
            && (buffer.bytes().len() <= SMALL || self.allowance.batch() < LARGE)
        {
            self.buffer = self.buffer.take().and_then(ReceiveBuffer::shrink);
        }
        if let Some(memory) = &mut self.memory {
            memory.release_unneeded(self.buffer.as_ref().map_or(0, |it| it.bytes().len()));
        }
    }

    /// Whether the forwarder has borrowed from the memory budget.
    pub(in crate::relay) fn has_loan(&self) -> bool {
        self.allowance.has_loan()
    }

    /// Returns borrowed memory that is no longer needed.
    pub(in crate::relay) fn repay<R: Duplex, W: Duplex>(
        &mut self,
        source: Option<&R>,
        sink: Option<&W>,
    ) {
        let holds_batch = self.undecided().len() > SMALL || self.splicing.holds_bytes();
        if let Some(sockets) = sockets(source, sink).filter(|_| !holds_batch) {
            self.allowance.repay(sockets);
        }
    }
}

/// The sockets below two streams; none if the source has no socket.
pub(super) fn sockets<'a>(
    source: Option<&'a impl Duplex>,
    sink: Option<&'a impl Duplex>,
) -> Option<Sockets<'a>> {
    Some(Sockets {
        source: source?.carrier()?,
        sink: sink.and_then(Duplex::carrier),
    })
}

/// Charges the bytes that a gate will process to this task's time slice.
///
/// The runtime counts only socket calls, and one call may return a hundred thousand frames. After half
/// a MiB, the sockets report that they are not ready, so that other connections can run.
pub(super) fn charge_time_slice(cx: &mut Context<'_>, bytes: usize) {
    for _ in 0..bytes / CHARGED {
        match coop::poll_proceed(cx) {
            Poll::Ready(call) => call.made_progress(),
            Poll::Pending => return,
        }
    }
}

/// The number of bytes that count as one socket call. The runtime allows 128 calls in a time slice.
const CHARGED: usize = 4096;
