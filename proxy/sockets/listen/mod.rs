//! Listening sockets and everything that precedes a client's protocol: PROXY header, redirect,
//! TLS and WebSocket.
//!
//! The relay receives each client after that and detects its protocol.

mod accept;
mod client_hello;
mod forwarded_for;
mod health_check;
mod incoming;
mod keepalive;
mod looks_like;
mod old_go;
mod page_origin;
mod port;
mod proxy_header;
mod redirect;
#[cfg(test)]
mod tests;
mod tls;
mod websocket;

use std::io;
use std::net::SocketAddr;

use socket2::{Domain, Protocol, SockRef, Socket, Type};

pub(crate) use accept::{Newcomer, Reception, accept_for};
pub(crate) use health_check::{answer_http_check, is_http_check};
pub(crate) use incoming::Negotiation;
pub(crate) use incoming::{IncomingClient, ListenerSettings, Rejection};
pub(crate) use keepalive::keep_alive;
pub(crate) use looks_like::looks_like;
pub(crate) use looks_like::requests_websocket;
pub(crate) use port::{ClosablePort, PortState};
pub(crate) use proxy_header::read as read_proxy_header;
pub(crate) use proxy_header::{ProxyHeaderMatch, match_proxy_header};
pub(crate) use redirect::Redirect;

use crate::transport::tune;

/// Whether several sockets of this program listen on the same address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PortSharing {
    /// One socket: an address in use is an error.
    Exclusive,
    /// One socket for each thread; the kernel distributes the connections.
    PerThread,
}

/// Opens a listening socket; port 0 picks a free port.
pub(crate) fn bind(address: SocketAddr, sharing: PortSharing) -> io::Result<std::net::TcpListener> {
    bind_families(address, sharing, Families::Default)
}

/// Whether a port with an IPv6 address also takes IPv4 clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Families {
    /// As the system is set. Linux lets `[::]` take both.
    Default,
    /// It does not, because another listener has that port for IPv4.
    OnlyIpv6,
}

impl Families {
    fn socket(self, address: SocketAddr) -> io::Result<Socket> {
        let domain = Domain::for_address(address);
        let socket = Socket::new(domain, Type::STREAM, Some(Protocol::TCP))?;
        if self == Self::OnlyIpv6 {
            socket.set_only_v6(true)?;
        }
        Ok(socket)
    }
}

fn bind_families(
    address: SocketAddr,
    sharing: PortSharing,
    families: Families,
) -> io::Result<std::net::TcpListener> {
    let socket = families.socket(address)?;
    // Allows a restart while connections of the previous run are still in TIME_WAIT.
    socket.set_reuse_address(true)?;
    if sharing == PortSharing::PerThread {
        socket.set_reuse_port(true)?;
    }
    socket.set_nonblocking(true)?;
    tune(&socket)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// Opens a port with one listening socket for each thread.
pub(crate) fn bind_for_threads(
    address: SocketAddr,
    families: Families,
    threads: usize,
) -> io::Result<Vec<std::net::TcpListener>> {
    let first = bind_families(address, PortSharing::Exclusive, families)?;
    let further = (1..threads).map(|_| share(&first, families));
    let mut sockets = further.collect::<io::Result<Vec<_>>>()?;
    sockets.push(first);
    Ok(sockets)
}

/// Opens a further socket on the address of `first`, for another thread.
///
/// Open `first` as [`PortSharing::Exclusive`]. It is shared only once it listens, so the first socket
/// of a second sizegate finds the address in use.
///
/// gVisor cannot share a port after the bind. The threads then accept from one socket.
fn share(first: &std::net::TcpListener, families: Families) -> io::Result<std::net::TcpListener> {
    let shared = SockRef::from(first).set_reuse_port(true);
    let further =
        shared.and_then(|()| bind_families(first.local_addr()?, PortSharing::PerThread, families));
    further.or_else(|_| first.try_clone())
}

/// The maximum number of clients in the kernel's queue, which is also limited by net.core.somaxconn.
const BACKLOG: i32 = 4096;
