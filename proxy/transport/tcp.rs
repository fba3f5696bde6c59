//! [`Socket`] for real sockets, and the options with which they begin.

use std::io::{self, ErrorKind};
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use gate::Reason;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use socket2::SockRef;
use tokio::io::{Interest, ReadBuf};
use tokio::net::{TcpListener, TcpStream};

use super::pipes::SplicePipe;
use super::{LoopbackEnds, Records, Socket, SocketOption, SocketStream, TcpStatus, system};

impl Socket for SocketStream {
    type Pipe = SplicePipe;

    #[inline]
    fn is_plain(&self) -> bool {
        system::IS_LINUX && self.plain().is_some()
    }

    fn begins_after_our_handshake(&self) -> bool {
        match self {
            Self::Plain(_) => false,
            Self::Tls(stream) => !stream.is_version_1_3(),
            Self::WebSocket(_) => true,
        }
    }

    #[inline]
    fn records(&mut self) -> Option<&mut Records> {
        match self {
            Self::Plain(_) => None,
            Self::Tls(stream) => Some(stream.records()),
            Self::WebSocket(stream) => stream.inner_mut().records(),
        }
    }

    fn divide_writes(&mut self, record_len: Option<NonZeroUsize>) {
        match self {
            Self::Plain(_) => {}
            Self::Tls(stream) => stream.divide_writes(record_len),
            Self::WebSocket(stream) => stream.inner_mut().divide_writes(record_len),
        }
    }

    #[inline]
    fn poll_input(&self, cx: &mut Context<'_>) -> Poll<()> {
        self.poll_readable(cx)
    }

    #[inline]
    fn may_have_input(&self) -> bool {
        self.plain()
            .is_none_or(|socket| socket.try_io(Interest::READABLE, || Ok(())).is_ok())
    }

    fn poll_peek(&self, cx: &mut Context<'_>, room: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.socket().poll_peek(cx, room).map_ok(drop)
    }

    fn poll_discard(&self, cx: &mut Context<'_>, most: usize) -> Poll<io::Result<usize>> {
        let socket = self.socket();
        loop {
            ready!(socket.poll_read_ready(cx))?;
            let mut result = Err(ErrorKind::WouldBlock.into());
            let _ = socket.try_io(Interest::READABLE, || {
                result = system::discard(socket, most);
                // After a short count the socket is empty, which saves a call that would only find this out.
                match result {
                    Ok(len) if len == most => Ok(()),
                    _ => Err(ErrorKind::WouldBlock.into()),
                }
            });
            if !matches!(&result, Err(error) if error.kind() == ErrorKind::WouldBlock) {
                return Poll::Ready(result);
            }
        }
    }

    fn pipe(&self) -> Option<SplicePipe> {
        SplicePipe::borrow()
    }

    fn poll_fill(
        &self,
        cx: &mut Context<'_>,
        pipe: &mut SplicePipe,
        most: usize,
    ) -> Poll<io::Result<usize>> {
        pipe.poll_fill(cx, self.socket(), most)
    }

    fn poll_empty(&self, cx: &mut Context<'_>, pipe: &mut SplicePipe) -> Poll<io::Result<usize>> {
        pipe.poll_empty(cx, self.socket())
    }

    /// tokio by itself assumes that there is room until a write has failed.
    fn poll_room(&self, cx: &mut Context<'_>) -> Poll<()> {
        let socket = self.socket();
        let check = || match events(socket, PollFlags::OUT).is_empty() {
            true => Err(ErrorKind::WouldBlock.into()),
            false => Ok(()),
        };
        while ready!(socket.poll_write_ready(cx)).is_ok()
            && socket.try_io(Interest::WRITABLE, check).is_err()
        {}
        Poll::Ready(())
    }

    fn disconnect_reason(&self) -> Option<Reason> {
        match events(self.socket(), system::PEER_CLOSED) {
            events if events.contains(PollFlags::ERR) => Some(Reason::Reset),
            events => (!events.is_empty()).then_some(Reason::Closed),
        }
    }

    fn loopback_ends(&self) -> LoopbackEnds {
        let is_loopback =
            |end: io::Result<SocketAddr>| end.is_ok_and(|it| it.ip().to_canonical().is_loopback());
        LoopbackEnds {
            own: is_loopback(self.socket().local_addr()),
            peer: is_loopback(self.socket().peer_addr()),
        }
    }

    fn status(&self) -> TcpStatus {
        system::status(self.socket())
    }

    fn window(&self) -> Option<usize> {
        system::window(self.socket())
    }

    fn busy_time(&self) -> Option<Duration> {
        system::busy_time(self.socket())
    }

    fn wakes_at_mark(&self) -> bool {
        system::wakes_at_mark()
    }

    fn unread(&self) -> u64 {
        rustix::io::ioctl_fionread(self.socket()).unwrap_or(0)
    }

    fn memory(&self) -> usize {
        let queues = [self.unread(), self.status().unsent].into_iter();
        let charges = queues
            .filter(|bytes| *bytes > 0)
            .map(|bytes| bytes + QUEUE_OVERHEAD);
        charges.sum::<u64>() as usize
    }

    fn fix_receive_size(&self) -> Option<usize> {
        system::fix_receive_size(self.socket(), || self.distance().is_some())
    }

    fn set(&self, option: SocketOption) {
        let socket = self.socket();
        let _ = match option {
            SocketOption::ReceiveSize(size) => system::resize_receive_buffer(socket, size),
            // The kernel reconsiders its window after each call that receives.
            SocketOption::AnnounceWindow => SockRef::from(socket)
                .peek(&mut [MaybeUninit::uninit()])
                .map(drop),
            SocketOption::MaxUnsent(bytes) => system::limit_unsent(socket, bytes),
            SocketOption::WakeAfter(bytes) => system::wake_after(socket, bytes),
            SocketOption::ResendSteadily if is_on_this_host(socket) => {
                system::resend_steadily(socket)
            }
            SocketOption::ResendSteadily => Ok(()),
            SocketOption::KeepAlive => SockRef::from(socket).set_keepalive(true),
            SocketOption::Probe => system::probe(socket),
            SocketOption::Abort => SockRef::from(socket).set_linger(Some(Duration::ZERO)),
            #[cfg(target_os = "linux")]
            SocketOption::Disconnect => rustix::net::connect_unspec(socket).map_err(Into::into),
            // Only Linux has the memory limits and the status of TCP on which the callers act.
            #[cfg(not(target_os = "linux"))]
            SocketOption::Disconnect => Ok(()),
        };
    }
}

fn is_on_this_host(socket: &TcpStream) -> bool {
    socket.peer_addr().is_ok_and(|peer| {
        peer.ip().to_canonical().is_loopback()
            || socket
                .local_addr()
                .is_ok_and(|local| local.ip() == peer.ip())
    })
}

/// The events that a socket has now, errors included.
fn events(socket: &TcpStream, wanted: PollFlags) -> PollFlags {
    let mut sockets = [PollFd::new(socket, wanted)];
    while poll(&mut sockets, Some(&Timespec::default())) == Err(Errno::INTR) {}
    let [socket] = sockets;
    socket.revents()
}

/// Disables Nagle's algorithm.
///
/// Accepted sockets inherit this from their listening socket.
pub(crate) fn tune<'a>(socket: impl Into<SockRef<'a>>) -> io::Result<()> {
    let socket = socket.into();
    socket.set_tcp_nodelay(true)
}

/// How the connection to a broker begins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct BrokerSizes {
    /// The largest segment that the broker is offered; none for that of the route to the broker.
    segment: Option<u32>,
    /// The first receive buffer, which grows only as the client reads; none for the system's.
    buffer: Option<usize>,
}

impl BrokerSizes {
    /// Offers the broker the segment size that this client would have offered it.
    ///
    /// A broker's kernel sizes its send buffer by that: 2.5 MiB on loopback, and under 100 KiB on Ethernet. With
    /// larger segments, each slow client would cost the broker more memory than it does directly. With smaller ones, a
    /// slow client on the broker's host would be dropped sooner.
    pub(crate) fn like(client: &TcpStream, buffer: usize) -> Self {
        // Linux reports the size without the timestamps in each segment, and at most half of the client's window.
        let offered = segment_len(client).filter(|len| *len > 0);
        // Under gVisor, one in four downloads with loopback's large segments stalls for seconds.
        let offered = offered.filter(|_| !system::is_gvisor());
        let offered = offered.map_or(ETHERNET_SEGMENT, |len| len.saturating_add(TIMESTAMPS));
        Self {
            segment: (offered <= MAX_NETWORK_SEGMENT).then(|| offered.max(MIN_SEGMENT) as u32),
            buffer: Some(buffer),
        }
    }

    /// Connects a socket that does not block.
    pub(crate) async fn connect(
        self,
        socket: socket2::Socket,
        broker: SocketAddr,
    ) -> io::Result<TcpStream> {
        if let Some(segment) = self.segment {
            let _ = socket.set_tcp_mss(segment);
        }
        if let Some(size) = self.buffer {
            system::begin_with_receive_size(&(&socket).into(), size);
        }

        if let Err(error) = socket.connect(&broker.into())
            && Errno::from_io_error(&error) != Some(Errno::INPROGRESS)
        {
            return Err(error);
        }
        let stream = TcpStream::from_std(socket.into())?;
        // The event tells whether the attempt has failed. tokio's own `connect` also asks each healthy socket.
        if stream.ready(Interest::WRITABLE).await?.is_write_closed() {
            let error = stream.take_error()?;
            return Err(error.unwrap_or(ErrorKind::ConnectionReset.into()));
        }

        if self.buffer.is_some() {
            system::keep_receive_size(&stream);
        }
        Ok(stream)
    }
}

/// The receive buffer that a listener passes on to its clients. Its window is promised in the handshake.
#[derive(Debug)]
pub(crate) struct FirstWindow {
    system: usize,
    current: usize,
}

impl FirstWindow {
    pub(crate) fn of(listener: &TcpListener) -> Self {
        let system = SockRef::from(listener).recv_buffer_size().unwrap_or(0);
        Self {
            system,
            current: system,
        }
    }

    /// Applies to the clients that connect from now on. No buffer begins larger than the system's.
    ///
    /// The size must change rarely, because a client whose SYN arrives during a change gets no window scale.
    pub(crate) fn set(&mut self, listener: &TcpListener, size: usize) {
        let size = size.min(self.system);
        if std::mem::replace(&mut self.current, size) != size {
            system::begin_with_receive_size(&listener.into(), size);
        }
    }

    /// Call this with each accepted client. One that has waited in the queue keeps the window of that time.
    pub(crate) fn keep(&self, client: &TcpStream) {
        if self.current != self.system {
            system::keep_receive_size(client);
        }
    }
}

/// What the kernel charges beyond the bytes of a queue, at least: its records, and the rest of a page.
const QUEUE_OVERHEAD: u64 = 2 << 10;
const ETHERNET_SEGMENT: usize = 1_460;
/// Jumbo frames are smaller. Only loopback and its like have larger segments.
const MAX_NETWORK_SEGMENT: usize = 16 << 10;
/// TCP's default (RFC 9293 §3.7.1). A client must not make the broker's connection costlier than that.
const MIN_SEGMENT: usize = 536;
/// The length of TCP's timestamp option with its padding (RFC 7323).
const TIMESTAMPS: usize = 12;

/// The segment size of a socket's connection, if the kernel provides it.
pub(crate) fn segment_len(socket: &TcpStream) -> Option<usize> {
    let len = SockRef::from(socket).tcp_mss().ok()?;
    usize::try_from(len).ok()
}

#[cfg(all(test, target_os = "linux", not(portable)))]
mod tests {
    use tokio::io::AsyncWriteExt;

    use super::*;

    #[tokio::test]
    async fn a_window_shrinks_by_the_bytes_that_the_peer_has_not_read() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap());
        let mut stream = SocketStream::Plain(socket.await.unwrap());
        let _peer = listener.accept().await.unwrap();
        // Small segments count by their bytes, although a segment of loopback could fill the window.
        for _ in 0..3 {
            stream.write_all(&[0; 100]).await.unwrap();
        }
        assert!(stream.window() > Some(20_000), "{:?}", stream.window());
        while stream.socket().try_write(&[0; 64 << 10]).is_ok() {}
        assert_eq!(stream.window(), Some(0));
    }
}
