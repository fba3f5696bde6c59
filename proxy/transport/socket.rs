//! Socket options for both sides.

use std::io;

use socket2::SockRef;
use tokio::io::Interest;
use tokio::net::TcpStream;

/// Disables Nagle's algorithm.
///
/// TCP keepalive stays off. A sleeping device answers no probes, and only the client and its broker
/// know how long their connection may be idle.
///
/// Accepted sockets inherit these options from their listening socket.
pub fn tune<'a>(socket: impl Into<SockRef<'a>>) -> io::Result<()> {
    let socket = socket.into();
    socket.set_tcp_nodelay(true)
}

/// Whether the runtime has seen input that is not known to be read. Cheaper than polling, and wakes no task.
#[inline]
pub(crate) fn is_readable(socket: &TcpStream) -> bool {
    socket.try_io(Interest::READABLE, || Ok(())).is_ok()
}

/// The segment size of a socket's connection, if the kernel provides it.
pub fn segment_len(socket: &TcpStream) -> Option<usize> {
    let len = SockRef::from(socket).tcp_mss().ok()?;
    usize::try_from(len).ok()
}
