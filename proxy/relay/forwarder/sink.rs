//! The sending side of a forwarder: writing, flushing, and shutting the sink.
//!
//! TLS keeps back data when the socket below is full. So the sink is flushed before the task sleeps.

use std::pin::Pin;
use std::task::{Context, Poll};

use gate::{Ending, Gate, Reason, Side};
use tokio::io::AsyncWrite;

use super::{Forwarder, ForwarderHalt, ForwarderState, RunningStep};
use crate::transport::Duplex;

/// The state of the sink's sending side.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SinkState {
    Open,
    /// Writing has failed, and the forwarder has not been ended for that yet.
    Failed,
    /// Writing has failed, but the gate still sees the source's bytes, which are then discarded.
    Discarding,
    Shut,
}

/// When to shut the sink's sending side after the forwarder has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::relay) enum SinkShutdown {
    /// Leave it open until the other direction has ended.
    Later,
    /// Shut it.
    Now,
}

impl Forwarder {
    /// Writes and discards the available bytes; `None` when they are used up or the step is complete,
    /// so that the gate or the source is next.
    pub(super) fn poll_carry_out<W>(
        &mut self,
        cx: &mut Context<'_>,
        mut sink: Option<&mut W>,
    ) -> Option<ForwarderHalt>
    where
        W: AsyncWrite + Unpin,
    {
        if self.sink == SinkState::Discarding {
            self.inject.clear();
            if let RunningStep::Forward(bytes) = self.run {
                self.run = RunningStep::Withhold(bytes);
            }
        }
        loop {
            let own = self
                .inject
                .get(self.injected as usize..)
                .unwrap_or_default();
            let (bytes, limit) = if own.is_empty() {
                match (self.run, &mut self.buffer) {
                    (RunningStep::Forward(left), Some(buffer)) => (buffer.bytes(), left),
                    (RunningStep::Withhold(left), Some(buffer)) => {
                        let len = clamp(left, buffer.bytes().len());
                        buffer.consume(len);
                        self.advance(len);
                        return None;
                    }
                    _ => return None,
                }
            } else {
                (own, u64::MAX)
            };
            let len = clamp(limit, bytes.len());
            let bytes = bytes.get(..len).unwrap_or_default();
            if bytes.is_empty() {
                return None;
            }
            let Some(sink) = sink.as_deref_mut() else {
                return Some(ForwarderHalt::NeedsSink);
            };
            match Pin::new(sink).poll_write(cx, bytes) {
                Poll::Ready(Ok(written @ 1..)) => self.record_written(written),
                Poll::Ready(_) => {
                    self.sink = SinkState::Failed;
                    return None;
                }
                Poll::Pending => return Some(ForwarderHalt::Blocked),
            }
        }
    }

    /// Flushes the sink; returns whether that failed.
    ///
    /// Call this before the task sleeps: TLS does not send on its own what a full socket refused, nor
    /// its answers to what it read, such as a key update or an alert.
    #[inline]
    pub(in crate::relay) fn flush<W>(&mut self, cx: &mut Context<'_>, sink: Option<&mut W>) -> bool
    where
        W: Duplex,
    {
        if self.sink == SinkState::Open
            && let Some(sink) = sink
            && sink.plain().is_none()
            && let Poll::Ready(Err(_)) = Pin::new(sink).poll_flush(cx)
        {
            self.sink = SinkState::Failed;
            return true;
        }
        false
    }

    /// Ends the forwarder after its sink has failed, unless the gate still closes the connection with
    /// the broker.
    pub(super) fn handle_sink_failure(&mut self, gate: &mut dyn Gate) {
        self.sink = SinkState::Shut;
        if self.state == ForwarderState::Open
            && self.from == Side::Broker
            && (self.outlives_sink || gate.client_left())
        {
            self.sink = SinkState::Discarding;
        } else {
            self.end(Ending::by(self.from.other(), Reason::Reset));
        }
    }

    /// Puts off the handling of a failed sink.
    pub(in crate::relay) fn outlive_sink(&mut self) {
        self.outlives_sink = true;
    }

    /// Stops doing so; returns whether a failure is now to be handled.
    pub(in crate::relay) fn stop_outliving_sink(&mut self) -> bool {
        let has_failed =
            std::mem::take(&mut self.outlives_sink) && self.sink == SinkState::Discarding;
        if has_failed {
            self.sink = SinkState::Failed;
        }
        has_failed
    }

    /// Records `len` written bytes.
    pub(super) fn record_written(&mut self, len: usize) {
        if self.inject.is_empty() {
            self.carried += len as u64;
            if let Some(buffer) = &mut self.buffer {
                buffer.consume(len);
            }
            self.advance(len);
        } else {
            self.injected += len as u32;
            if self.injected as usize >= self.inject.len() {
                self.inject = Vec::new();
                self.injected = 0;
            }
        }
    }

    /// Records that `len` bytes of the step are complete.
    fn advance(&mut self, len: usize) {
        let len = len as u64;
        self.run = match self.run {
            RunningStep::Forward(left) if left > len => RunningStep::Forward(left - len),
            RunningStep::Withhold(left) if left > len => RunningStep::Withhold(left - len),
            _ => RunningStep::Idle,
        };
    }

    /// Shuts the sink's sending side if requested and not done yet.
    pub(in crate::relay) fn poll_shut<W>(
        &mut self,
        cx: &mut Context<'_>,
        sink: Option<&mut W>,
        sink_shutdown: SinkShutdown,
    ) -> Poll<()>
    where
        W: AsyncWrite + Unpin,
    {
        if self.sink == SinkState::Open && sink_shutdown == SinkShutdown::Now {
            if let Some(sink) = sink
                && Pin::new(sink).poll_shutdown(cx).is_pending()
            {
                return Poll::Pending;
            }
            self.sink = SinkState::Shut;
        }
        Poll::Ready(())
    }
}

/// The smaller of a step's remaining bytes and the available bytes.
fn clamp(left: u64, there: usize) -> usize {
    usize::try_from(left).map_or(there, |left| left.min(there))
}
