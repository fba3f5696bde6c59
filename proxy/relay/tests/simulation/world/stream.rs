//! The relay's streams in tests: a simulated socket or an in-memory pipe, under TLS or WebSocket or not.

use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};

use gate::Reason;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Instant;

use super::network::SimSocket;
use super::scene::Splicing;
use crate::transport::{Records, Socket, SocketOption, TcpStatus, TlsSocket};

pub(in crate::relay::tests) trait Io:
    AsyncRead + AsyncWrite + Unpin + Send
{
}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Io for S {}

enum Transport {
    Tls(TlsSocket<SimSocket>),
    Other(Box<dyn Io>),
}

pub(in crate::relay::tests) struct TestStream {
    transport: Transport,
    socket: Option<SimSocket>,
    /// None unless the socket carries the bytes of the stream unchanged.
    splicing: Option<Splicing>,
}

impl TestStream {
    /// A stream without a socket.
    pub(in crate::relay::tests) fn new(io: impl Io + 'static) -> Self {
        Self {
            transport: Transport::Other(Box::new(io)),
            socket: None,
            splicing: None,
        }
    }

    pub(in crate::relay::tests) fn over(
        io: Box<dyn Io>,
        socket: SimSocket,
        splicing: Option<Splicing>,
    ) -> Self {
        Self {
            transport: Transport::Other(io),
            socket: Some(socket),
            splicing,
        }
    }

    pub(in crate::relay::tests) fn tls(stream: TlsSocket<SimSocket>, socket: SimSocket) -> Self {
        Self {
            transport: Transport::Tls(stream),
            socket: Some(socket),
            splicing: None,
        }
    }

    fn io(&mut self) -> Pin<&mut dyn Io> {
        Pin::new(match &mut self.transport {
            Transport::Tls(stream) => stream,
            Transport::Other(io) => &mut **io,
        })
    }

    fn plain(&self) -> &SimSocket {
        assert!(self.splicing.is_some(), "the stream is not plain TCP");
        self.socket.as_ref().unwrap()
    }
}

impl Socket for TestStream {
    type Pipe = Vec<u8>;

    fn is_plain(&self) -> bool {
        self.splicing.is_some()
    }

    fn records(&mut self) -> Option<&mut Records> {
        match &mut self.transport {
            Transport::Tls(stream) => Some(stream.records()),
            Transport::Other(_) => None,
        }
    }

    fn poll_input(&self, cx: &mut Context<'_>) -> Poll<()> {
        match self.is_plain() {
            true => self.plain().poll_input(cx),
            false => Poll::Ready(()),
        }
    }

    fn may_have_input(&self) -> bool {
        !self.is_plain() || self.plain().with(|end| end.is_readable())
    }

    fn poll_peek(&self, cx: &mut Context<'_>, room: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let socket = match &self.transport {
            Transport::Tls(stream) => stream.inner(),
            Transport::Other(_) => self.plain(),
        };
        (socket.poll_peek(cx, room.remaining())).map_ok(|bytes| room.put_slice(&bytes))
    }

    fn poll_discard(&self, cx: &mut Context<'_>, most: usize) -> Poll<io::Result<usize>> {
        let len = ready!(self.plain().poll_take(cx, most))?.len();
        self.plain().with(|it| it.discarded += len);
        Poll::Ready(Ok(len))
    }

    fn pipe(&self) -> Option<Vec<u8>> {
        (self.splicing != Some(Splicing::NoPipe)).then(Vec::new)
    }

    fn poll_fill(
        &self,
        cx: &mut Context<'_>,
        pipe: &mut Vec<u8>,
        most: usize,
    ) -> Poll<io::Result<usize>> {
        if self.splicing == Some(Splicing::Forbidden) {
            return Poll::Ready(Err(ErrorKind::Unsupported.into()));
        }
        let bytes = match pipe.len() {
            0 => ready!(self.plain().poll_take(cx, most))?,
            // A pipe may be full at any length.
            len if len % 3 == 0 => return Poll::Pending,
            _ => ready!(
                self.plain()
                    .poll_take(&mut Context::from_waker(Waker::noop()), most)
            )?,
        };
        pipe.extend_from_slice(&bytes);
        self.plain().with(|it| it.spliced += bytes.len());
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_empty(&self, cx: &mut Context<'_>, pipe: &mut Vec<u8>) -> Poll<io::Result<usize>> {
        self.plain()
            .poll_give(cx, pipe)
            .map_ok(|len| pipe.drain(..len).len())
    }

    fn poll_room(&self, cx: &mut Context<'_>) -> Poll<()> {
        self.socket
            .as_ref()
            .map_or(Poll::Ready(()), |it| it.poll_room(cx))
    }

    fn disconnect_reason(&self) -> Option<Reason> {
        self.socket.as_ref()?.disconnect_reason()
    }

    fn loopback_ends(&self) -> crate::transport::LoopbackEnds {
        Default::default()
    }

    fn status(&self) -> TcpStatus {
        self.socket
            .as_ref()
            .map_or_else(TcpStatus::default, |socket| TcpStatus {
                round_trip: socket.with(|it| it.round_trip),
                acknowledged: socket.acknowledged(),
                received: socket.with(|it| it.arrived),
                since_data: socket
                    .with(|it| it.last_arrival)
                    .map(|time| time.elapsed())
                    .unwrap_or_default(),
                unsent: socket.with(|it| it.unsent.len() as u64),
                ..TcpStatus::default()
            })
    }

    fn window(&self) -> Option<usize> {
        self.socket.as_ref().map(SimSocket::room_at_the_peer)
    }

    fn wakes_at_mark(&self) -> bool {
        self.socket.is_some()
    }

    fn unread(&self) -> u64 {
        let socket = self.socket.as_ref();
        socket.map_or(0, |socket| socket.with(|it| it.unread.len() as u64))
    }

    fn memory(&self) -> usize {
        self.socket.as_ref().map_or(0, |socket| {
            socket.with(|it| it.unread.len() + it.unsent.len())
        })
    }

    fn fix_receive_size(&self) -> Option<usize> {
        Some(self.socket.as_ref()?.with(|end| {
            end.is_window_fixed = true;
            end.window
        }))
    }

    fn set(&self, option: SocketOption) {
        let Some(socket) = &self.socket else {
            return;
        };
        socket.with(|end| {
            match option {
                SocketOption::ReceiveSize(size) => {
                    assert!(size >= end.window, "a window is taken back");
                    end.window = size;
                }
                // A simulated sender always knows the window, and no segment is dropped.
                SocketOption::AnnounceWindow | SocketOption::ResendSteadily => {}
                SocketOption::MaxUnsent(bytes) => end.max_unsent = bytes.min(SEND_BUFFER),
                SocketOption::WakeAfter(bytes) => {
                    assert!(end.is_window_fixed, "Linux may clamp the window to a mark");
                    end.low_mark = bytes;
                    end.batched = (bytes > 1).then(Instant::now).or(end.batched);
                }
                SocketOption::KeepAlive => end.has_keepalive = true,
                SocketOption::Probe => (end.has_keepalive, end.probes) = (true, true),
                SocketOption::Abort => end.aborts = true,
                SocketOption::Disconnect => end.sends_reset = true,
            }
            end.wake();
        });
    }
}

impl Drop for TestStream {
    fn drop(&mut self) {
        self.socket.iter().for_each(SimSocket::close);
    }
}

impl AsyncRead for TestStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.io().poll_read(cx, buffer)
    }
}

impl AsyncWrite for TestStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        WRITES.set(WRITES.get() + 1);
        self.io().poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io().poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io().poll_shutdown(cx)
    }
}

/// The most that a simulated socket ever accepts.
const SEND_BUFFER: usize = 100_000;

thread_local! {
    /// The writes of all relays on this thread.
    pub(in crate::relay::tests) static WRITES: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}
