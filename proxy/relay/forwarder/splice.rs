//! Large payloads that the kernel moves from socket to socket.
//!
//! Once the gate has allowed a large payload, its bytes need no further checks. If both sides are plain
//! TCP, the unread part of the payload is moved through a pipe. The next message is likely to be large
//! as well. So its head is peeked at and left in the socket, because bytes that have been read cannot
//! be spliced.

use std::io;
use std::num::NonZeroUsize;
use std::task::{Context, Poll};

use gate::{Ending, Reason};
use tokio::io::ReadBuf;

use super::sink::SinkState;
use super::{Forwarder, ForwarderHalt, RunningStep};
use crate::memory::Sockets;
use crate::relay::buffers::LARGE;
use crate::relay::pipes::SplicePipe;
use crate::transport::Duplex;

/// The state of splicing.
#[derive(Debug, Default)]
pub(super) struct SpliceState {
    /// A pipe that holds bytes; none while there are no such bytes.
    pipe: Option<SplicePipe>,
    /// How many times the next head is still peeked at before it is read.
    peeks: u8,
    /// Whether the kernel has refused to splice these sockets.
    is_refused: bool,
}

impl SpliceState {
    /// Whether bytes wait in a pipe.
    pub(super) fn holds_bytes(&self) -> bool {
        self.pipe.is_some()
    }
}

/// The result of an attempt to splice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SpliceResult {
    /// Splicing is not possible or not worthwhile; the bytes are read instead.
    Nothing,
    /// The step is complete, or the forwarder has ended.
    Done,
    /// A socket is not ready.
    Halted(ForwarderHalt),
}

impl Forwarder {
    /// Moves the rest of a step from socket to socket, if that is possible and worthwhile.
    pub(super) fn poll_splice<R: Duplex, W: Duplex>(
        &mut self,
        cx: &mut Context<'_>,
        source: &R,
        sink: Option<&W>,
    ) -> SpliceResult {
        let RunningStep::Forward(mut left) = self.run else {
            return SpliceResult::Nothing;
        };
        let started = self.splicing.pipe.take();
        if started.is_none()
            && (left < LEAST || self.splicing.is_refused || !self.undecided().is_empty())
        {
            return SpliceResult::Nothing;
        }
        let (Some(source), Some(sink)) = (source.plain(), sink.and_then(Duplex::plain)) else {
            return SpliceResult::Nothing;
        };
        let Some(mut pipe) = started.or_else(SplicePipe::borrow) else {
            return SpliceResult::Nothing;
        };
        self.buffer = None;
        let sockets = Sockets {
            source,
            sink: Some(sink),
        };
        loop {
            if pipe.held() == 0 {
                let Poll::Ready(allowed) = self.allowance.poll_left(cx, sockets) else {
                    return SpliceResult::Halted(ForwarderHalt::Blocked);
                };
                match pipe.poll_fill(cx, source, left.min(allowed as u64)) {
                    Poll::Ready(Ok(0)) => {
                        self.finish(Ending::by(self.from, Reason::Closed));
                        return SpliceResult::Done;
                    }
                    Poll::Ready(Ok(len)) => self.record_read(len),
                    Poll::Ready(Err(error)) if error.kind() == io::ErrorKind::InvalidInput => {
                        self.splicing.is_refused = true;
                        return SpliceResult::Nothing;
                    }
                    Poll::Ready(Err(_)) => {
                        self.finish(Ending::by(self.from, Reason::Reset));
                        return SpliceResult::Done;
                    }
                    Poll::Pending => {
                        return SpliceResult::Halted(ForwarderHalt::Idle);
                    }
                }
            }
            match pipe.poll_empty(cx, sink) {
                Poll::Ready(Ok(moved @ 1..)) => self.record_written(moved),
                Poll::Ready(_) => {
                    self.sink = SinkState::Failed;
                    return SpliceResult::Done;
                }
                Poll::Pending => {
                    self.splicing.pipe = Some(pipe);
                    return SpliceResult::Halted(ForwarderHalt::Blocked);
                }
            }
            match self.run {
                RunningStep::Forward(rest) => left = rest,
                _ => break,
            }
        }
        self.splicing.peeks = PEEKS;
        SpliceResult::Done
    }

    /// Whether to peek at the next bytes before they are read.
    #[inline]
    pub(super) fn should_peek(&self) -> bool {
        self.splicing.peeks > 0 && self.undecided().is_empty()
    }

    /// Peeks at the next bytes of the source; returns their number, or `None` if they should be read.
    pub(super) fn peek<R: Duplex>(
        &mut self,
        cx: &mut Context<'_>,
        source: &R,
        room: &mut [u8; PEEK_LEN],
    ) -> Option<usize> {
        match source.plain()?.poll_peek(cx, &mut ReadBuf::new(room)) {
            Poll::Ready(Ok(len @ 1..)) => Some(len),
            _ => None,
        }
    }

    /// Counts attempts to peek that led to no large payload. After several of these, the stream is read
    /// as usual.
    pub(super) fn update_peeks(&mut self) {
        self.splicing.peeks = match self.run {
            RunningStep::Forward(LEAST..) => PEEKS,
            RunningStep::Forward(_) => self.splicing.peeks.saturating_sub(1),
            _ => 0,
        };
    }

    /// The maximum number of bytes to read, so that the rest can be spliced.
    pub(super) fn room(&self) -> usize {
        let window = self.window.map_or(LARGE, NonZeroUsize::get);
        match self.run {
            RunningStep::Forward(left) if self.splicing.peeks > 0 => {
                usize::try_from(left).map_or(window, |left| left.min(window))
            }
            RunningStep::Idle if self.splicing.peeks > 0 => FIRST,
            _ => window,
        }
    }
}

/// The smallest payload that is worth splicing.
const LEAST: u64 = 32 * 1024;
/// How many heads are peeked at after a large payload. A large message in several frames ends with a
/// small frame.
const PEEKS: u8 = 4;
/// The size of the first read after a pause, if the rest may be spliced.
const FIRST: usize = 4 * 1024;
/// The number of bytes to peek at. The heads of most messages are shorter.
pub(super) const PEEK_LEN: usize = 512;
