//! Byte streams over TCP, TLS and WebSocket. This is the lowest folder, so it uses only the other crates.
//!
//! The relay reads and writes a [`SocketStream`] on each side. `sockets` creates these. [`ClientOrigin`] holds the
//! addresses of a client, always in their [`canonical`] form.

mod decrypt;
pub(crate) mod descriptors;
pub(crate) mod expected_panic;
mod host_address;
pub(crate) mod open_ports;
pub(crate) mod pipes;
mod records;
mod socket;
mod system;
mod tcp;
mod tls;
mod websocket;

use std::io::{self, IoSlice};
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

pub(crate) use host_address::{HostAddress, host_addresses};
pub(crate) use records::Records;
pub(crate) use socket::{LoopbackEnds, Socket, SocketOption, TcpStatus};
pub(crate) use system::can_choose_first_buffer;
pub(crate) use system::{
    IS_LINUX, bind_without_port, is_gvisor, stream_socket, use_all_local_ports,
};
pub(crate) use tcp::tune;
pub(crate) use tcp::{BrokerSizes, FirstWindow};
pub(crate) use tls::ClientTls;
pub(crate) use tls::{HandshakeError, TlsSocket, fault};
pub(crate) use websocket::{WebSocket, is_websocket_fault};

/// The stream to one side of a connection.
#[derive(Debug)]
pub(crate) enum SocketStream {
    /// Plain TCP.
    Plain(TcpStream),
    /// TLS.
    Tls(TlsSocket<TcpStream>),
    /// WebSocket over one of the above.
    WebSocket(Box<WebSocket<SocketStream>>),
}

impl SocketStream {
    /// The TCP socket that carries the stream.
    pub(crate) fn socket(&self) -> &TcpStream {
        match self {
            Self::Plain(socket) => socket,
            Self::Tls(stream) => stream.inner(),
            Self::WebSocket(stream) => stream.inner().socket(),
        }
    }

    /// The TCP socket, if it carries the stream's bytes unchanged. These can then be peeked at and spliced.
    #[inline]
    fn plain(&self) -> Option<&TcpStream> {
        match self {
            Self::Plain(socket) => Some(socket),
            Self::Tls(_) | Self::WebSocket(_) => None,
        }
    }

    /// Pending if a read would be pending and this can be found out at a lower cost. Wakes the task like a read.
    #[inline]
    fn poll_readable(&self, cx: &mut Context<'_>) -> Poll<()> {
        match self {
            // Cheaper than polling.
            Self::Plain(_) if self.may_have_input() => Poll::Ready(()),
            // The next read returns the error, if there is one.
            Self::Plain(socket) => socket.poll_read_ready(cx).map(|_| ()),
            Self::Tls(_) => Poll::Ready(()),
            Self::WebSocket(stream) if stream.has_input() => Poll::Ready(()),
            Self::WebSocket(stream) => stream.inner().poll_readable(cx),
        }
    }
}

impl AsyncRead for SocketStream {
    #[inline]
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(socket) => Pin::new(socket).poll_read(cx, buffer),
            Self::Tls(stream) => Pin::new(stream).poll_read(cx, buffer),
            Self::WebSocket(stream) => Pin::new(stream).poll_read(cx, buffer),
        }
    }
}

impl AsyncWrite for SocketStream {
    #[inline]
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Self::Plain(socket) => Pin::new(socket).poll_write(cx, bytes),
            Self::Tls(stream) => Pin::new(stream).poll_write(cx, bytes),
            Self::WebSocket(stream) => Pin::new(stream).poll_write(cx, bytes),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Self::Plain(socket) => Pin::new(socket).poll_write_vectored(cx, slices),
            Self::Tls(stream) => Pin::new(stream).poll_write_vectored(cx, slices),
            Self::WebSocket(stream) => Pin::new(stream).poll_write_vectored(cx, slices),
        }
    }

    #[inline]
    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(socket) => Pin::new(socket).poll_flush(cx),
            Self::Tls(stream) => Pin::new(stream).poll_flush(cx),
            Self::WebSocket(stream) => Pin::new(stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(socket) => Pin::new(socket).poll_shutdown(cx),
            Self::Tls(stream) => Pin::new(stream).poll_shutdown(cx),
            Self::WebSocket(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }
}

/// The addresses of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClientOrigin {
    /// The client's address.
    pub peer: SocketAddr,
    /// The address to which the client connected.
    pub destination: SocketAddr,
    /// The TCP connection to sizegate. It has the same addresses unless the client is behind a proxy.
    pub hop: Hop,
}

impl ClientOrigin {
    /// The address by which rules, logs and tools know the client. Another host cannot claim a loopback address.
    pub(crate) fn client(&self) -> SocketAddr {
        match is_loopback(self.peer) && !is_loopback(self.hop.from) {
            true => self.hop.from,
            false => self.peer,
        }
    }

    /// Whether the client may be on another host. The sidecar of a service mesh connects from loopback, but to the
    /// pod's address.
    pub(crate) fn is_remote(&self) -> bool {
        ![self.peer, self.hop.from, self.hop.to]
            .into_iter()
            .all(is_loopback)
    }
}

fn is_loopback(address: SocketAddr) -> bool {
    address.ip().to_canonical().is_loopback()
}

/// The two ends of a TCP connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Hop {
    /// The address that opened the connection.
    pub from: SocketAddr,
    /// The address that was connected to, before any redirect.
    pub to: SocketAddr,
}

/// The canonical form of an address: an IPv4-mapped IPv6 address becomes IPv4 (RFC 4291 §2.5.5.2).
pub(crate) fn canonical(address: SocketAddr) -> SocketAddr {
    match address.ip().to_canonical() {
        IpAddr::V4(ip) => SocketAddr::from((ip, address.port())),
        // A link-local address needs its scope id.
        IpAddr::V6(_) => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_is_local_only_if_all_its_addresses_are_loopback() {
        let [local, near, far] = [127, 10, 192].map(|it| SocketAddr::from(([it, 0, 2, 1], 1)));
        for (peer, from, to, client, is_remote) in [
            (local, local, local, local, false),
            (local, local, near, local, true),
            (local, near, near, near, true),
            (far, local, local, far, true),
            (far, near, near, far, true),
        ] {
            let origin = ClientOrigin {
                peer,
                destination: local,
                hop: Hop { from, to },
            };
            assert_eq!((origin.client(), origin.is_remote()), (client, is_remote));
        }
    }

    #[test]
    fn an_address_has_one_form() {
        for (address, expected) in [
            ("127.0.0.1:1", "127.0.0.1:1"),
            ("[::ffff:10.8.0.1]:1883", "10.8.0.1:1883"),
            ("[::1]:1883", "[::1]:1883"),
            ("[fe80::1%3]:1883", "[fe80::1%3]:1883"),
            ("[::10.8.0.1]:1883", "[::10.8.0.1]:1883"),
        ] {
            let parsed = |text: &str| text.parse::<SocketAddr>().unwrap();
            assert_eq!(canonical(parsed(address)), parsed(expected));
        }
    }
}
