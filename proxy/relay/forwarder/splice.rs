//! Large payloads that the kernel moves from socket to socket.
//!
//! Once the gate has allowed a large payload, its bytes need no further checks. If both sides are plain
//! TCP, the unread part of the payload is moved through a pipe. The next message is likely to be large
//! as well. So its head is peeked at and left in the socket, because bytes that have been read cannot
//! be spliced.

use std::io;
use std::task::{Context, Poll, ready};

use gate::{Ending, Gate, Meter, Reason};
use tokio::io::ReadBuf;

use super::discard::Dropping;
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
    /// Bytes wait in the pipe, or the forwarder has ended.
    Done,
    /// A socket is not ready.
    Halted(ForwarderHalt),
}

impl Forwarder {
    /// Moves the rest of a step into a pipe, if that is possible and worthwhile, and with it the further frames
    /// that have already arrived. One write for all of them costs much less than one for each.
    #[inline(never)]
    pub(super) fn poll_splice<R: Duplex, W: Duplex>(
        &mut self,
        cx: &mut Context<'_>,
        stream: &R,
        sink: Option<&W>,
        gate: &mut dyn Gate,
        meter: &mut Meter,
    ) -> SpliceResult {
        let least = if self.splicing.peeks > 0 {
            FIRST as u64
        } else {
            LEAST
        };
        let is_large = matches!(self.run, RunningStep::Forward(left) if left >= least);
        if !is_large || self.splicing.is_refused || !self.undecided().is_empty() {
            return SpliceResult::Nothing;
        }
        let (Some(source), sink @ Some(_)) = (stream.plain(), sink.and_then(Duplex::plain)) else {
            return SpliceResult::Nothing;
        };
        let Poll::Ready(allowed) = self.allowance.poll_left(cx, Sockets { source, sink }) else {
            return SpliceResult::Halted(ForwarderHalt::Blocked);
        };
        let Some(mut pipe) = SplicePipe::borrow() else {
            self.splicing.peeks = 0;
            return SpliceResult::Nothing;
        };
        self.buffer = None;
        if matches!(self.run, RunningStep::Forward(LEAST..)) {
            self.splicing.peeks = PEEKS;
        }
        while let RunningStep::Forward(left) = self.run {
            match pipe.poll_fill(cx, source, left.min((allowed - pipe.held()) as u64)) {
                Poll::Ready(Ok(0)) => self.finish(Ending::by(self.from, Reason::Closed)),
                Poll::Ready(Ok(len)) => {
                    self.record_read(len);
                    self.record_written(len);
                }
                Poll::Ready(Err(error)) if error.kind() == io::ErrorKind::InvalidInput => {
                    self.splicing.is_refused = true;
                }
                Poll::Ready(Err(_)) => self.finish(Ending::by(self.from, Reason::Reset)),
                Poll::Pending if pipe.held() == 0 => {
                    return SpliceResult::Halted(ForwarderHalt::Idle);
                }
                Poll::Pending => {}
            }
            if !self.can_take_step() || pipe.held() == allowed {
                break;
            }
            self.peek_and_step(cx, stream, gate, meter);
        }
        self.splicing.pipe = Some(pipe).filter(|pipe| pipe.held() > 0);
        SpliceResult::Done
    }

    /// Writes the bytes in the pipe to the sink.
    pub(super) fn poll_empty_pipe<W: Duplex>(
        &mut self,
        cx: &mut Context<'_>,
        sink: Option<&W>,
    ) -> Poll<()> {
        while let (Some(pipe), Some(sink)) = (&mut self.splicing.pipe, sink.and_then(Duplex::plain))
            && pipe.held() > 0
        {
            if !matches!(ready!(pipe.poll_empty(cx, sink)), Ok(1..)) {
                self.sink = SinkState::Failed;
                break;
            }
        }
        self.splicing.pipe = None;
        Poll::Ready(())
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
        let window = self.window.map_or(LARGE, |it| it.get() as usize);
        match self.run {
            RunningStep::Forward(left) if self.splicing.peeks > 0 => {
                usize::try_from(left).map_or(window, |left| left.min(window))
            }
            RunningStep::Idle if self.splicing.peeks > 0 => FIRST,
            RunningStep::Idle if self.dropping == Dropping::Many => PEEK_LEN,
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
