//! Connections to the broker.
//!
//! A connection takes these steps: resolve the name, try its addresses, send the PROXY header, and
//! complete TLS. Probes take the same steps without a client. Whether a client tries again is decided in
//! `relay/start/dial_and_retry.rs`.

mod mismatch;
mod own;
mod probe;
mod proxy_header;
mod refuse_while_down;
mod resolve;
mod socket;
mod source;
mod stagger;
mod tls;

use std::fmt;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use certs::BrokerTls;
use parsers::proxy_protocol::{TlsFields, Version};
use rustix::io::Errno;
use tokio::net::TcpStream;
use tokio_rustls::rustls::{self, AlertDescription, ClientConfig};

pub(crate) use mismatch::{BrokerLeg, FIRST_BYTES};
pub(crate) use own::OwnConnections;
pub(crate) use probe::BrokerProbes;
pub(crate) use refuse_while_down::BrokerWatch;
pub(crate) use source::Sources;

use self::own::OwnConnectionEntry;
use self::resolve::BrokerName;
use self::socket::DialPurpose;
use self::source::{BorrowedAddress, Opened};
use self::tls::connect_tls;
use crate::services::memory::ClientCost;
use crate::settings::cli::Upstream;
use crate::settings::config::{Destination, UpstreamTls};
use crate::sockets::listen::ListenerSettings;
use crate::transport::{
    BrokerSizes, ClientOrigin, ClientTls, HandshakeError, Hop, LoopbackEnds, SocketStream,
    canonical,
};

/// How the clients of a listener are connected to their broker.
#[derive(Debug)]
pub(crate) struct Route {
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
    /// Whether clients can come from other hosts, and are not to be treated as local ones.
    pub has_remote_clients: bool,
    /// Shared by all routes.
    pub sources: Arc<Sources>,
}

impl Route {
    pub(crate) fn client_cost(&self) -> ClientCost {
        ClientCost {
            has_client_tls: self.incoming.tls.is_some(),
            has_broker_tls: self.tls.is_some(),
        }
    }

    /// The error of an attempt that has run out of time.
    pub(crate) fn timeout_error(&self) -> ConnectError {
        if self.name().is_some_and(|name| name.is_unanswered()) {
            return ConnectError::Resolve(io::ErrorKind::TimedOut.into());
        }
        ConnectError::Timeout
    }

    /// The broker's name; none if it needs no look-up.
    fn name(&self) -> Option<Arc<BrokerName>> {
        let upstream = self.destination.upstream()?;
        upstream.ip().is_none().then(|| BrokerName::of(upstream))
    }

    /// The broker's address for the log.
    pub(crate) fn broker<'a>(&'a self, client: &'a Hop) -> &'a (dyn fmt::Display + Sync) {
        match &self.destination {
            Destination::Upstream(upstream) => upstream,
            Destination::Original => &client.to,
        }
    }
}

/// A connection to a broker.
#[derive(Debug)]
pub(crate) struct Connected {
    /// The stream, ready for the client's bytes.
    pub stream: SocketStream,
    /// Drop it before the stream. Most connections have none.
    pub entry: Option<Box<UpstreamEntry>>,
    /// None if only the socket can tell.
    pub ends: Option<LoopbackEnds>,
}

/// Keeps a connection to a broker in the tables that all connections share.
#[derive(Debug)]
pub(crate) struct UpstreamEntry {
    _own: Option<OwnConnectionEntry>,
    borrowed: Option<Arc<BorrowedAddress>>,
}

impl UpstreamEntry {
    /// Whether the host has lost the address from which the connection comes.
    pub(crate) fn has_lost_source(&self) -> bool {
        self.borrowed.as_ref().is_some_and(|it| it.is_lost())
    }
}

/// Connects a client to its broker, and passes on what is known about the TLS and the socket of the client. If it is
/// remote, the broker sees a loopback address only where nothing else works.
pub(crate) async fn connect(
    route: &Route,
    origin: &ClientOrigin,
    client: &ClientTls,
    sizes: BrokerSizes,
    is_remote: bool,
) -> Result<Connected, ConnectError> {
    let remote_at = is_remote.then_some(origin.hop.to.ip());
    let purpose = DialPurpose::Traffic { sizes, remote_at };
    let (opened, own) = match &route.destination {
        Destination::Upstream(upstream) => {
            let opened = connect_to_any(&route.sources, upstream, purpose).await?;
            (opened, None)
        }
        Destination::Original => {
            let (opened, own) = connect_to_original(route, origin.hop, purpose).await?;
            (opened, Some(own))
        }
    };
    let Opened {
        stream: broker,
        borrowed,
        ends,
    } = opened;
    let has_entry = own.is_some() || borrowed.is_some();
    let entry = has_entry.then(|| {
        Box::new(UpstreamEntry {
            _own: own,
            borrowed,
        })
    });

    let config = |tls: &BrokerTls| tls.for_client(client.certificate.as_ref());
    let stream = negotiate(route, broker, origin, &client.fields, config).await?;
    Ok(Connected {
        stream,
        entry,
        ends,
    })
}

/// Sends the PROXY header and completes the TLS handshake, if the route has them.
async fn negotiate(
    route: &Route,
    mut broker: TcpStream,
    origin: &ClientOrigin,
    fields: &TlsFields,
    config: impl FnOnce(&BrokerTls) -> Result<Arc<ClientConfig>, rustls::Error>,
) -> Result<SocketStream, ConnectError> {
    if let Some(version) = route.proxy_header {
        proxy_header::write(&mut broker, version, origin, fields)
            .await
            .map_err(ConnectError::Unreachable)?;
    }
    let host = route.destination.upstream().map(|it| &*it.host);
    let Some(tls) = &route.tls else {
        return Ok(SocketStream::Plain(broker));
    };
    let config =
        config(&tls.certificates).map_err(|it| ConnectError::Tls(HandshakeError::Fault(it)))?;
    let stream = connect_tls(tls, config, broker, host).await;
    stream.map(SocketStream::Tls).map_err(ConnectError::Tls)
}

/// Connects to the original destination of a client, unless the client is sizegate itself.
///
/// A redirect that applies to all users also redirects sizegate's own connections back to sizegate.
/// Connections are registered before any data is sent, and a client that gets here has sent data. So a
/// connection of sizegate itself is always found.
async fn connect_to_original(
    route: &Route,
    hop: Hop,
    purpose: DialPurpose,
) -> Result<(Opened, OwnConnectionEntry), ConnectError> {
    if route.own.contains(hop) {
        return Err(ConnectError::Loop);
    }
    let opened = route.sources.open(hop.to, purpose).await?;
    let entry = route.own.register(Hop {
        from: canonical(opened.stream.local_addr()?),
        to: hop.to,
    });
    Ok((opened, entry))
}

/// Tries each address of a broker until one accepts the connection.
async fn connect_to_any(
    sources: &Sources,
    upstream: &Upstream,
    purpose: DialPurpose,
) -> Result<Opened, ConnectError> {
    if let Some(ip) = upstream.ip() {
        let address = SocketAddr::new(ip, upstream.port);
        return sources.open(address, purpose).await;
    }
    let open_any = |mut addresses: Vec<SocketAddr>| {
        if let Some(dialled) = purpose.remote_at() {
            sources.sort_for_remote(&mut addresses, dialled);
        }
        stagger::first_connected(addresses, move |address| sources.open(address, purpose))
    };
    // Boxed, so that a client of a broker without a name does not pay for this state.
    Box::pin(BrokerName::of(upstream).connect(purpose, open_any)).await
}

/// The addresses of a broker, without a look-up.
fn known_addresses(upstream: &Upstream) -> Option<Vec<SocketAddr>> {
    match upstream.ip() {
        Some(ip) => Some(vec![SocketAddr::new(ip, upstream.port)]),
        None => BrokerName::of(upstream).last_known(),
    }
}

/// Whether all known addresses of a broker are on loopback.
fn is_on_loopback(upstream: &Upstream) -> bool {
    let is_loopback = |address| source::loopback_behind(address).is_some();
    known_addresses(upstream).is_some_and(|known| known.into_iter().all(is_loopback))
}

/// The reason why a broker could not be reached.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectError {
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
    /// All ephemeral ports towards the broker are in use.
    #[error(
        "all ephemeral ports of this host towards the broker are in use: widen \
         net.ipv4.ip_local_port_range, or give the broker's name further addresses"
    )]
    NoLocalPort,
    /// The broker's port is open for its own address, but not for this source.
    #[error(
        "the broker is up, but a firewall stops the source address {0}: let all of 127.0.0.0/8 reach the broker, \
         or add --all-clients-local"
    )]
    SourceBlocked(IpAddr),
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

impl From<io::Error> for ConnectError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::ConnectionRefused => Self::Refused(error),
            _ => Self::Unreachable(error),
        }
    }
}

impl ConnectError {
    /// Whether another attempt may succeed. A restarting broker will be back, but a loop or a rejected
    /// certificate needs a configuration change.
    pub(crate) fn may_recover(&self) -> bool {
        !matches!(self, Self::Loop | Self::Tls(HandshakeError::Fault(_)))
    }

    /// Whether the broker has sent an alert with which servers refuse a client without a certificate.
    pub(crate) fn may_lack_certificate(&self) -> bool {
        use AlertDescription::{BadCertificate, CertificateRequired, HandshakeFailure};
        let Self::Tls(HandshakeError::Fault(rustls::Error::AlertReceived(alert))) = self else {
            return false;
        };
        matches!(
            alert,
            CertificateRequired | HandshakeFailure | BadCertificate
        )
    }

    /// Whether the broker may have rejected a client certificate. Only an alert shows that: a broker that is full or
    /// stopping ends a handshake without one.
    pub(crate) fn may_reject_certificate(&self) -> bool {
        matches!(
            self,
            Self::Tls(HandshakeError::Fault(rustls::Error::AlertReceived(_)))
        )
    }

    /// Whether this host lacks ports or descriptors, or stops a source, which says nothing about the broker.
    pub(crate) fn is_local(&self) -> bool {
        match self {
            Self::NoLocalPort | Self::SourceBlocked(_) => true,
            Self::Unreachable(error) => matches!(
                Errno::from_io_error(error),
                Some(Errno::MFILE | Errno::NFILE)
            ),
            _ => false,
        }
    }

    /// The value of the `reason` label and log field.
    pub(crate) fn reason(&self) -> &'static str {
        match self {
            Self::Resolve(_) => "resolve",
            Self::Refused(_) => "refused",
            Self::NoLocalPort | Self::SourceBlocked(_) => "other",
            Self::Unreachable(_) => "unreachable",
            Self::Timeout => "timeout",
            Self::Loop => "loop",
            Self::Tls(_) => "tls",
        }
    }
}
