//! The sending side of a direction: gathering, writing, flushing and shutting.
//!
//! Frames that were read together are written together, also around the gate's own bytes. Some clients close
//! if a frame arrives without the next one, and one write costs less than several.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use tokio::task::coop::unconstrained;

use super::buffers::Buffer;
use crate::transport::Socket;

/// The output of one direction. Its calls are pending without a socket, and drop their bytes once it is closed.
pub(super) struct Sink<S: Socket> {
    /// Bytes that precede all others, with their number.
    pipe: Option<(S::Pipe, u32)>,
    /// Bytes that are written next.
    gathered: Buffer,
    /// False once the stream to the receiver has ended, for whatever reason.
    is_open: bool,
    /// Whether a call has failed since [`Sink::take_failure`].
    has_new_failure: bool,
    /// Whether the last call had to wait for the socket.
    is_blocked: bool,
    /// Bytes that were dropped because the receiver had left, or the gate had ended the connection.
    lost: u64,
}

impl<S: Socket> Sink<S> {
    pub(super) fn new() -> Self {
        Self {
            pipe: None,
            gathered: Buffer::default(),
            is_open: true,
            has_new_failure: false,
            is_blocked: false,
            lost: 0,
        }
    }

    /// The bytes that wait for the socket.
    #[inline]
    pub(super) fn held(&self) -> usize {
        self.gathered.len() + self.piped()
    }

    /// The part of those bytes that is in the pipe.
    #[inline]
    pub(super) fn piped(&self) -> usize {
        self.pipe.as_ref().map_or(0, |(_, len)| *len as usize)
    }

    /// The part of those bytes that is not in the pipe.
    pub(super) fn gathered(&self) -> &[u8] {
        self.gathered.bytes()
    }

    /// Whether the gathered bytes have to be written before the next step.
    #[inline]
    pub(super) fn is_full(&self) -> bool {
        self.gathered.len() >= MAX_GATHERED
    }

    pub(super) fn is_blocked(&self) -> bool {
        self.is_blocked
    }

    #[inline]
    pub(super) fn is_open(&self) -> bool {
        self.is_open
    }

    /// Whether a call has failed; true once. Only [`Closing`](crate::relay::closing::Closing) remembers that the
    /// receiver is unreachable.
    #[inline]
    pub(super) fn take_failure(&mut self) -> bool {
        std::mem::take(&mut self.has_new_failure)
    }

    #[inline]
    pub(super) fn dropped(&self) -> u64 {
        self.lost
    }

    /// The bytes that were dropped, or would be if the socket were closed now.
    pub(super) fn lost(&self) -> u64 {
        self.lost + self.held() as u64
    }

    /// Counts bytes that the sink never gets, because the connection ends.
    pub(super) fn lose(&mut self, bytes: u64) {
        self.lost += bytes;
    }

    /// Drops the gathered bytes, which are no loss.
    pub(super) fn withdraw(&mut self) {
        self.gathered = Buffer::default();
    }

    /// Adds the gate's own bytes.
    pub(super) fn inject(&mut self, bytes: &[u8]) {
        if self.is_open {
            self.gathered.append(bytes);
        }
    }

    /// Takes the first of the `wanted` bytes of `input`, and returns their number.
    #[inline]
    pub(super) fn poll_write(
        &mut self,
        cx: &mut Context<'_>,
        mut socket: Option<&mut S>,
        input: &[u8],
        wanted: usize,
    ) -> Poll<usize> {
        let bytes = input.get(..wanted).unwrap_or(input);
        let has_company = bytes.len() < input.len() || !self.gathered.is_empty();
        if !self.is_open {
            self.lost += bytes.len() as u64;
        } else if has_company && self.gathered.len() + bytes.len() <= MAX_GATHERED {
            self.gathered.append(bytes);
        } else {
            ready!(self.poll_write_held(cx, socket.as_deref_mut()));
            return self.poll_call(socket, |socket, _| Pin::new(socket).poll_write(cx, bytes));
        }
        Poll::Ready(bytes.len())
    }

    /// Lets `fill` add bytes to the pipe. None if they cannot be spliced now.
    pub(super) fn poll_splice(
        &mut self,
        socket: &S,
        fill: impl FnOnce(&mut S::Pipe) -> Poll<std::io::Result<usize>>,
    ) -> Option<Poll<std::io::Result<usize>>> {
        if !self.is_open || !self.gathered.is_empty() || !socket.is_plain() {
            return None;
        }
        let (mut pipe, mut len) = self.pipe.take().or_else(|| Some((socket.pipe()?, 0)))?;
        let filled = fill(&mut pipe).map_ok(|more| {
            len += more as u32;
            more
        });
        self.pipe = (len > 0).then_some((pipe, len));
        Some(filled)
    }

    /// Hands all bytes to the kernel.
    ///
    /// Call this before the task sleeps: TLS does not send on its own what a full socket refused, nor its answers
    /// to what it read, such as a key update or an alert.
    #[inline]
    pub(super) fn poll_flush(
        &mut self,
        cx: &mut Context<'_>,
        mut socket: Option<&mut S>,
    ) -> Poll<()> {
        ready!(self.poll_write_held(cx, socket.as_deref_mut()));
        if socket.as_ref().is_some_and(|it| !it.is_plain()) {
            ready!(self.poll_call(socket, |socket, _| {
                Pin::new(socket).poll_flush(cx).map_ok(|()| 1)
            }));
        }
        Poll::Ready(())
    }

    /// Waits until the socket has room for another batch.
    pub(super) fn poll_room(&mut self, cx: &mut Context<'_>, socket: &mut S) -> Poll<()> {
        self.poll_call(Some(socket), |socket, _| {
            socket.poll_room(cx).map(|()| Ok(1))
        })
        .map(drop)
    }

    /// Ends the stream to the receiver, as far as the socket takes that now. Bytes that still wait are not sent.
    /// Returns whether this call has ended the stream.
    pub(super) fn shut(&mut self, cx: &mut Context<'_>, socket: Option<&mut S>) -> bool {
        let Some(socket) = socket.filter(|_| self.is_open) else {
            return false;
        };
        // This may be the last call, so the end of the time slice must not keep back a close_notify.
        let shutdown = poll_fn(|cx| Pin::new(&mut *socket).poll_shutdown(cx));
        let has_shut = pin!(unconstrained(shutdown)).poll(cx).is_ready();
        if has_shut {
            self.is_open = false;
        }
        has_shut
    }

    /// Drops all output from now on.
    pub(super) fn close(&mut self) {
        self.lost = self.lost();
        (self.pipe, self.gathered) = Default::default();
        self.is_open = false;
        self.is_blocked = false;
    }

    /// Frees unused memory before the task sleeps.
    #[inline]
    pub(super) fn shrink(&mut self) {
        self.gathered.shrink();
    }

    /// Writes the bytes in the pipe and the gathered ones.
    #[inline(always)]
    fn poll_write_held(&mut self, cx: &mut Context<'_>, socket: Option<&mut S>) -> Poll<()> {
        self.is_blocked = false;
        if self.gathered.is_empty() && self.pipe.is_none() {
            return Poll::Ready(());
        }
        self.poll_write_until_empty(cx, socket)
    }

    #[inline(never)]
    fn poll_write_until_empty(
        &mut self,
        cx: &mut Context<'_>,
        mut socket: Option<&mut S>,
    ) -> Poll<()> {
        while self.held() > 0 && self.is_open {
            ready!(
                self.poll_call(socket.as_deref_mut(), |socket, sink| match &mut sink.pipe {
                    Some((pipe, len)) => {
                        let sent = ready!(socket.poll_empty(cx, pipe))?;
                        *len -= sent as u32;
                        sink.pipe.take_if(|(_, len)| *len == 0);
                        Poll::Ready(Ok(sent))
                    }
                    None => {
                        let sent = ready!(Pin::new(socket).poll_write(cx, sink.gathered.bytes()))?;
                        sink.gathered.consume(sent);
                        Poll::Ready(Ok(sent))
                    }
                })
            );
        }
        Poll::Ready(())
    }

    /// Makes a call that returns at least 1 unless the socket has failed.
    #[inline]
    fn poll_call(
        &mut self,
        socket: Option<&mut S>,
        call: impl FnOnce(&mut S, &mut Self) -> Poll<std::io::Result<usize>>,
    ) -> Poll<usize> {
        if !self.is_open {
            return Poll::Ready(0);
        }
        let result = socket.map_or(Poll::Pending, |socket| call(socket, self));
        self.is_blocked = result.is_pending();
        let len = ready!(result).unwrap_or(0);
        if len == 0 {
            self.has_new_failure = true;
            self.close();
        }
        Poll::Ready(len)
    }
}

/// The most bytes that are copied for one write: a TLS record.
const MAX_GATHERED: usize = 16 << 10;
