//! Listening sockets and everything that precedes a client's protocol: PROXY header, redirect,
//! TLS and WebSocket.
//!
//! The relay receives each client after that and detects its protocol.

mod client_hello;
mod forwarded_for;
mod health_check;
mod incoming;
mod keepalive;
mod looks_like;
mod page_origin;
mod proxy_header;
mod redirect;
#[cfg(test)]
mod tests;
mod tls;
mod websocket;

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use rustix::io::Errno;
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tracing::warn;

pub(crate) use health_check::{answer_http_check, is_http_check};
pub(crate) use incoming::Negotiation;
pub use incoming::{IncomingClient, ListenerSettings, Rejection, negotiate_client};
pub(crate) use keepalive::keep_alive;
pub use looks_like::looks_like;
pub(crate) use proxy_header::read as read_proxy_header;
pub use proxy_header::{ProxyHeaderMatch, match_proxy_header};
pub use redirect::Redirect;
pub use websocket::HandshakeRefusal;

pub use crate::deprecated::listen::*;
use crate::memory::{CROWD, Pressure};
use crate::transport::descriptors::{DescriptorReserve, DescriptorUse};
use crate::transport::{FirstWindow, canonical, tune};

/// Whether several sockets of this program listen on the same address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortSharing {
    /// One socket: an address in use is an error.
    Exclusive,
    /// One socket for each thread; the kernel distributes the connections.
    PerThread,
}

/// Opens a listening socket; port 0 picks a free port.
pub fn bind(address: SocketAddr, sharing: PortSharing) -> io::Result<std::net::TcpListener> {
    let socket = Socket::new(
        Domain::for_address(address),
        Type::STREAM,
        Some(Protocol::TCP),
    )?;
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

/// Opens a further socket on the address of `first`, for another thread.
///
/// Open `first` as [`PortSharing::Exclusive`]. It is shared only once it listens, so the first socket
/// of a second sizegate finds the address in use.
///
/// gVisor cannot share a port after the bind. The threads then accept from one socket.
pub(crate) fn share(first: &std::net::TcpListener) -> io::Result<std::net::TcpListener> {
    let shared = SockRef::from(first).set_reuse_port(true);
    let further = shared.and_then(|()| bind(first.local_addr()?, PortSharing::PerThread));
    further.or_else(|_| first.try_clone())
}

/// Accepts clients and passes them to `take` until `stop` is cancelled.
///
/// Each client also needs a descriptor for its broker connection; `expected` returns how many clients
/// have none yet. If the process is short of descriptors or memory, clients wait in the kernel's queue.
pub async fn accept(
    listener: TcpListener,
    stop: CancellationToken,
    expected: impl Fn() -> u64,
    mut take: impl FnMut(TcpStream, SocketAddr),
) {
    let mut told: Option<Instant> = None;
    let mut tell = |error: io::Error| {
        if told.is_none_or(|at| at.elapsed() >= QUIET) {
            warn!(%error, "cannot accept clients");
            told = Some(Instant::now());
        }
    };
    let mut reserve = DescriptorReserve::read();
    let (mut is_full, mut window) = (false, FirstWindow::of(&listener));
    loop {
        window.set(&listener, CROWD.next_window());
        let accepted = tokio::select! {
            biased;
            () = stop.cancelled() => return,
            accepted = next(&listener, &mut reserve, &expected, is_full) => accepted,
        };
        match accepted {
            Ok((client, peer)) => {
                window.keep(&client);
                is_full = reserve.includes(
                    &client,
                    DescriptorUse::Client {
                        expected: 1 + expected(),
                    },
                );
                if is_full {
                    tell(Errno::MFILE.into());
                }
                // One client above the reserve is accepted for each listener, but the reserve for
                // brokers stays free.
                if !is_full || !reserve.includes(&client, DescriptorUse::Broker) {
                    take(client, canonical(peer));
                }
            }
            // The client closed the connection before it was accepted.
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
            Err(error) => {
                tell(error);
                sleep(BACK_OFF).await;
            }
        }
    }
}

/// Accepts the next client. If the previous one used a reserved descriptor, waits until another one is
/// free.
async fn next(
    listener: &TcpListener,
    reserve: &mut DescriptorReserve,
    expected: &impl Fn() -> u64,
    is_full: bool,
) -> io::Result<(TcpStream, SocketAddr)> {
    while is_full
        && reserve.includes_next(
            listener,
            DescriptorUse::Client {
                expected: 1 + expected(),
            },
        )
    {
        sleep(BACK_OFF).await;
    }
    while Pressure::now() >= Pressure::NoClients {
        sleep(BACK_OFF).await;
    }
    listener.accept().await
}

/// The maximum number of clients in the kernel's queue, which is also limited by net.core.somaxconn.
const BACKLOG: i32 = 4096;
/// The shortest time between two warnings.
const QUIET: Duration = Duration::from_secs(10);
/// The pause before the next check for free descriptors.
const BACK_OFF: Duration = Duration::from_millis(100);
