//! What the relay asks of a socket.
//!
//! `tcp` answers for real sockets, and the relay's simulation for its own.

use std::io;
use std::num::NonZeroUsize;
use std::task::{Context, Poll};
use std::time::Duration;

use gate::Reason;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::Records;

/// A stream with the TCP socket below it. Reads return 0 at the end of the stream.
pub(crate) trait Socket: AsyncRead + AsyncWrite + Unpin {
    /// Holds bytes on their way from one socket to another.
    type Pipe: Send;

    /// Whether the socket carries the stream's bytes unchanged. Only then can they be peeked at, spliced and
    /// discarded.
    fn is_plain(&self) -> bool;

    /// Whether the peer's first bytes have to wait for the last message of our handshake, as in WebSocket and TLS 1.2.
    fn begins_after_our_handshake(&self) -> bool {
        false
    }

    /// None without TLS.
    fn records(&mut self) -> Option<&mut Records> {
        None
    }

    /// With TLS, divides each write into records of at most this many bytes. None lifts that bound.
    fn divide_writes(&mut self, _record_len: Option<NonZeroUsize>) {}

    /// Pending if a read would be pending, and this can be found out at a lower cost.
    fn poll_input(&self, cx: &mut Context<'_>) -> Poll<()>;

    /// False if a read would be pending. It costs less than [`Socket::poll_input`], but arranges no wake-up.
    fn may_have_input(&self) -> bool;

    /// Reads bytes and leaves them in the socket. With TLS, they are still encrypted.
    fn poll_peek(&self, cx: &mut Context<'_>, room: &mut ReadBuf<'_>) -> Poll<io::Result<()>>;

    /// Drops up to `most` received bytes without copying them.
    fn poll_discard(&self, cx: &mut Context<'_>, most: usize) -> Poll<io::Result<usize>>;

    /// An empty pipe, if one is free.
    fn pipe(&self) -> Option<Self::Pipe>;

    /// Moves up to `most` received bytes into a pipe. If the pipe holds bytes, pending means that it is to be
    /// emptied, and wakes no task. Fails with `Unsupported` if the bytes have to be read instead.
    fn poll_fill(
        &self,
        cx: &mut Context<'_>,
        pipe: &mut Self::Pipe,
        most: usize,
    ) -> Poll<io::Result<usize>>;

    /// Sends bytes from a pipe.
    fn poll_empty(&self, cx: &mut Context<'_>, pipe: &mut Self::Pipe) -> Poll<io::Result<usize>>;

    /// Waits until less than half of [`SocketOption::MaxUnsent`] is unsent, or the socket is broken.
    fn poll_room(&self, cx: &mut Context<'_>) -> Poll<()>;

    /// Whether the peer's FIN or reset has arrived, even behind unread bytes.
    fn disconnect_reason(&self) -> Option<Reason>;

    fn loopback_ends(&self) -> LoopbackEnds;

    /// The round trip to a peer so far away that the window limits its speed, and not only the cost of reading.
    /// On a slow host, even loopback takes some milliseconds.
    fn distance(&self) -> Option<Duration> {
        Some(self.status().round_trip).filter(|round_trip| match round_trip.as_micros() {
            ..300 => false,
            300..10_000 => self.loopback_ends() == LoopbackEnds::default(),
            _ => true,
        })
    }

    /// Zeros where the system does not tell.
    fn status(&self) -> TcpStatus;

    /// The further bytes that the peer's host takes even if the peer does not read; none where the system does not tell.
    fn window(&self) -> Option<usize>;

    /// The whole time in which written bytes were unacknowledged; none where the system does not tell.
    fn busy_time(&self) -> Option<Duration> {
        None
    }

    /// Whether [`SocketOption::WakeAfter`] is reliable: the socket wakes its task also for a full buffer, and for a
    /// lowered mark.
    fn wakes_at_mark(&self) -> bool;

    /// The received bytes that wait in the socket.
    fn unread(&self) -> u64;

    /// Roughly what the kernel charges for the bytes that wait in the socket, in both directions.
    fn memory(&self) -> usize;

    /// Stops the kernel from enlarging the receive buffer, and returns its size. None if the size is better left
    /// to the kernel.
    fn fix_receive_size(&self) -> Option<usize>;

    /// Errors are ignored, because the next read or write reports a broken socket.
    fn set(&self, option: SocketOption);
}

/// A setting of a socket.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SocketOption {
    /// Sets the fixed receive buffer and the window clamp. The buffer must still hold the window that has been announced.
    ReceiveSize(usize),
    /// Tells the sender about new room in the receive buffer, without a read. Bytes must be waiting there.
    AnnounceWindow,
    /// The bytes that the socket accepts although it cannot send them yet.
    MaxUnsent(usize),
    /// The socket is readable only with this many bytes, a full buffer, or the end of its stream.
    WakeAfter(usize),
    /// For a client on this host: resends a dropped segment about every 200 ms, instead of doubling that pause.
    ///
    /// On loopback, a receiver's window assumes segments of 64 KiB, and leaves no room for the overhead of smaller ones.
    /// So a fixed buffer can overflow at the window's last bytes while its owner pauses. The open window does not end
    /// the sender's pause, so the receiver would then wait about as long again.
    ResendSteadily,
    /// TCP keepalive, with the system's timers.
    KeepAlive,
    /// Asks the peer's host now whether it still has the connection. If not, it answers with a reset.
    Probe,
    /// Closing resets the connection, and frees its unsent bytes at once.
    Abort,
    /// Resets the connection now, and frees its buffers in the kernel. The socket stays open.
    Disconnect,
}

/// What TCP knows about a connection.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TcpStatus {
    /// The shortest round trip so far.
    pub(crate) round_trip: Duration,
    /// The bytes that the peer's host has acknowledged.
    pub(crate) acknowledged: u64,
    /// Sent segments that it has not acknowledged.
    pub(crate) segments_in_flight: u32,
    /// Written bytes that have not been sent.
    pub(crate) unsent: u64,
    /// The peer's bytes that the kernel has accepted.
    pub(crate) received: u64,
    /// The peer's segments with bytes, also those that were dropped. This count wraps around.
    pub(crate) data_segments: u32,
    /// The time since the peer's last bytes arrived.
    pub(crate) since_data: Duration,
    /// Roughly how long its host has left resent segments unanswered.
    pub(crate) unanswered: Duration,
}

impl TcpStatus {
    /// Whether the peer's host has all that was written. A system that reports only zeros cannot show that.
    pub(crate) fn has_delivered(&self) -> bool {
        self.received > 0 && self.unsent == 0 && self.segments_in_flight == 0
    }
}

/// Which ends of a connection have a loopback address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct LoopbackEnds {
    pub(crate) own: bool,
    pub(crate) peer: bool,
}
