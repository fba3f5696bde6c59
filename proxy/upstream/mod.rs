//! Connections to the broker.
//!
//! The broker's name is resolved for each connection, because the address of a broker in a cluster can
//! change.

mod own;
mod proxy_header;

mod tls;

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use parsers::proxy_protocol::Version;
use rustix::io::Errno;
use tokio::net::{TcpSocket, TcpStream, lookup_host};

pub use own::{OwnConnectionEntry, OwnConnections};

use self::tls::connect_tls;
use crate::config::{Destination, Upstream, UpstreamTls};
pub use crate::deprecated::upstream::*;
use crate::listen::ListenerSettings;
use crate::transport::descriptors::{DescriptorReserve, DescriptorUse};
use crate::transport::{ClientOrigin, HandshakeError, Hop, SocketStream, canonical, tune};

/// How the clients of a listener are connected to their broker.
#[derive(Debug)]
pub struct Route {
    /// What the listener requires before the client's protocol begins.
    pub incoming: ListenerSettings,
    /// The broker's address.
    pub destination: Destination,
    /// The version of the PROXY header for the broker; none sends no header.
    pub proxy_header: Option<Version>,
    /// TLS with the broker; none is plain TCP.
    pub tls: Option<UpstreamTls>,
    /// The open connections to brokers, to detect loops. Only [`Destination::Original`] needs them.
    pub own: Arc<OwnConnections>,
}

impl Route {
    /// The broker's address for the log.
    pub fn broker<'a>(&'a self, client: &'a Hop) -> &'a (dyn fmt::Display + Sync) {
        match &self.destination {
            Destination::Upstream(upstream) => upstream,
            Destination::Original => &client.to,
        }
    }
}

/// A connection to a broker.
#[derive(Debug)]
pub struct Connected {
    /// The stream, ready for the client's bytes.
    pub stream: SocketStream,
    /// Registers the connection as one of sizegate's own. Drop it before the stream.
    pub entry: Option<OwnConnectionEntry>,
}

/// Connects a client to its broker, including the PROXY header and TLS.
pub async fn connect(route: &Route, origin: &ClientOrigin) -> Result<Connected, ConnectError> {
    let (mut broker, host, entry) = match &route.destination {
        Destination::Upstream(upstream) => {
            (connect_to_any(upstream).await?, Some(&*upstream.host), None)
        }
        Destination::Original => {
            let (broker, entry) = connect_to_original(origin.hop, &route.own).await?;
            (broker, None, Some(entry))
        }
    };
    if let Some(version) = route.proxy_header {
        proxy_header::write(&mut broker, version, origin)
            .await
            .map_err(ConnectError::Unreachable)?;
    }
    let stream = match &route.tls {
        Some(tls) => SocketStream::Tls(
            connect_tls(tls, broker, host)
                .await
                .map_err(ConnectError::Tls)?,
        ),
        None => SocketStream::Plain(broker),
    };
    Ok(Connected { stream, entry })
}

/// Connects to the original destination of a client, unless the client is sizegate itself.
///
/// A redirect that applies to all users also redirects sizegate's own connections back to sizegate.
/// Connections are registered before any data is sent, and a client that gets here has sent data. So a
/// connection of sizegate itself is always found.
async fn connect_to_original(
    hop: Hop,
    own: &Arc<OwnConnections>,
) -> Result<(TcpStream, OwnConnectionEntry), ConnectError> {
    if own.contains(hop) {
        return Err(ConnectError::Loop);
    }
    let broker = open(hop.to).await.map_err(not_connected)?;
    let from = broker.local_addr().map_err(ConnectError::Unreachable)?;
    let entry = own.register(Hop {
        from: canonical(from),
        to: hop.to,
    });
    Ok((broker, entry))
}

/// Tries each address of a broker until one accepts the connection.
async fn connect_to_any(upstream: &Upstream) -> Result<TcpStream, ConnectError> {
    let addresses = lookup_host((&*upstream.host, upstream.port))
        .await
        .map_err(ConnectError::Resolve)?;
    let mut last = None;
    for address in addresses {
        match open(address).await {
            Ok(stream) => return Ok(stream),
            Err(error) => last = Some(error),
        }
    }
    Err(match last {
        Some(error) => not_connected(error),
        None => ConnectError::Resolve(io::Error::from(io::ErrorKind::NotFound)),
    })
}

/// Connects to an address, unless only reserved descriptors are left.
async fn open(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    if DescriptorReserve::read().includes(&socket, DescriptorUse::Broker) {
        return Err(Errno::MFILE.into());
    }
    tune(&socket)?;
    socket.connect(address).await
}

fn not_connected(error: io::Error) -> ConnectError {
    match error.kind() {
        io::ErrorKind::ConnectionRefused => ConnectError::Refused(error),
        _ => ConnectError::Unreachable(error),
    }
}

/// The reason why a broker could not be reached.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// The name has no address.
    #[error("the broker's name cannot be resolved")]
    Resolve(#[source] io::Error),
    /// Nothing listens on the port.
    #[error("the broker refuses connections")]
    Refused(#[source] io::Error),
    /// There is no route to the broker, or its connection broke.
    #[error("the broker cannot be reached")]
    Unreachable(#[source] io::Error),
    /// The broker did not answer within `--connect-timeout`.
    #[error("the broker does not answer")]
    Timeout,
    /// The client is one of sizegate's own connections to the broker.
    #[error(
        "loop: a connection of sizegate to the broker was redirected back to sizegate; \
         exclude sizegate's user from the redirect"
    )]
    Loop,
    /// The TLS handshake failed, or the broker ended TLS before it sent any data.
    #[error("TLS with the broker failed: {0}")]
    Tls(HandshakeError),
}

impl ConnectError {
    /// Whether another attempt may succeed. A restarting broker will be back, but a loop or a rejected
    /// certificate needs a configuration change.
    pub fn may_recover(&self) -> bool {
        !matches!(self, Self::Loop | Self::Tls(HandshakeError::Fault(_)))
    }

    /// The value of the `reason` label and log field.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Resolve(_) => "resolve",
            Self::Refused(_) => "refused",
            Self::Unreachable(_) => "unreachable",
            Self::Timeout => "timeout",
            Self::Loop => "loop",
            Self::Tls(_) => "tls",
        }
    }
}
