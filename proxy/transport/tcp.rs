//! [`Socket`] for real sockets, and the options with which they begin.

use std::io::{self, ErrorKind};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use gate::Reason;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use socket2::SockRef;
use tokio::io::{Interest, ReadBuf};
use tokio::net::{TcpSocket, TcpStream};

use super::pipes::SplicePipe;
use super::{Duplex, Socket, SocketOption, SocketStream, TcpStatus, system};

impl Socket for SocketStream {
    type Pipe = SplicePipe;

    #[inline]
    fn is_plain(&self) -> bool {
        system::IS_LINUX && self.plain().is_some()
    }

    #[inline]
    fn poll_input(&self, cx: &mut Context<'_>) -> Poll<()> {
        self.poll_readable(cx)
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

    fn hang_up(&self) -> Option<Reason> {
        match events(self.socket(), system::PEER_CLOSED) {
            events if events.contains(PollFlags::ERR) => Some(Reason::Reset),
            events => (!events.is_empty()).then_some(Reason::Closed),
        }
    }

    fn is_from_loopback(&self) -> bool {
        self.socket()
            .local_addr()
            .is_ok_and(|it| it.ip().to_canonical().is_loopback())
    }

    fn status(&self) -> TcpStatus {
        system::status(self.socket())
    }

    fn fix_receive_size(&self) -> Option<usize> {
        system::fix_receive_size(self.socket(), || self.distance().is_some())
    }

    fn set(&self, option: SocketOption) {
        let socket = self.socket();
        let _ = match option {
            SocketOption::ReceiveSize(size) => system::enlarge_receive_buffer(socket, size),
            SocketOption::MaxUnsent(bytes) => system::limit_unsent(socket, bytes),
            SocketOption::WakeAfter(bytes) => system::wake_after(socket, bytes),
            SocketOption::KeepAlive => SockRef::from(socket).set_keepalive(true),
            SocketOption::Probe => system::probe(socket),
            SocketOption::Abort => SockRef::from(socket).set_linger(Some(Duration::ZERO)),
        };
    }
}

/// The events that a socket has now, errors included.
fn events(socket: &TcpStream, wanted: PollFlags) -> PollFlags {
    let mut sockets = [PollFd::new(socket, wanted)];
    while poll(&mut sockets, Some(&Timespec::default())) == Err(rustix::io::Errno::INTR) {}
    let [socket] = sockets;
    socket.revents()
}

/// Disables Nagle's algorithm.
///
/// Accepted sockets inherit this from their listening socket.
pub fn tune<'a>(socket: impl Into<SockRef<'a>>) -> io::Result<()> {
    let socket = socket.into();
    socket.set_tcp_nodelay(true)
}

/// Keeps the buffers at both ends of a broker connection small. Call this before connecting.
///
/// A broker sizes its buffers by the segments. With loopback's 64 KiB, it takes 2.5 MiB for each client.
///
/// Clients keep the system's window. Many publish and close without reading an answer, and then lose what the
/// window has not taken.
pub(crate) fn tune_upstream(socket: &TcpSocket) {
    let _ = SockRef::from(socket).set_tcp_mss(1_460);
    system::begin_with_receive_size(&socket.into(), 8 << 10);
}

/// The segment size of a socket's connection, if the kernel provides it.
pub fn segment_len(socket: &TcpStream) -> Option<usize> {
    let len = SockRef::from(socket).tcp_mss().ok()?;
    usize::try_from(len).ok()
}
