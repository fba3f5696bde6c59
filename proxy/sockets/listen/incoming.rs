//! The negotiation with a client before its protocol begins: PROXY header, redirect and TLS.
//!
//! The result is a stream that begins with the first byte of the client's protocol, and what is known
//! about the client: its addresses, and the names from TLS.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use certs::ListenerTls;
use gate::Ceiling;
use ipnet::IpNet;
use parsers::proxy_protocol::Malformed;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::redirect::Redirect;
use super::tls::{NegotiatedTls, accept_tls};
use super::websocket::{HandshakeRefusal, accept_websocket};
use super::{answer_http_check, is_http_check, proxy_header};
use crate::transport::{ClientOrigin, ClientTls, HandshakeError, Hop, SocketStream, canonical};

/// What a listener requires before the client's protocol begins.
#[derive(Debug, Default)]
pub(crate) struct ListenerSettings {
    /// The address to which each client has connected; none if the listener has all addresses of the host.
    pub address: Option<SocketAddr>,
    /// Clients from these networks must send a PROXY header.
    pub proxies: Vec<IpNet>,
    /// Finds the original destination of redirected clients; none without `--original-destination`.
    pub redirect: Option<Redirect>,
    /// The certificate for TLS; none is plain TCP.
    pub tls: Option<Arc<ListenerTls>>,
    /// The origins of the pages that may connect. An empty list allows all; `None` is a listener without WebSocket.
    pub websocket: Option<Vec<String>>,
}

impl ListenerSettings {
    /// Whether clients from this address must send a PROXY header.
    fn requires_proxy_header(&self, peer: IpAddr) -> bool {
        self.proxies.iter().any(|network| network.contains(&peer))
    }
}

/// A client that is ready to use its protocol.
#[derive(Debug)]
pub(crate) struct IncomingClient {
    /// The stream, which begins with the first byte of the client's protocol.
    pub stream: SocketStream,
    /// The client's addresses.
    pub origin: ClientOrigin,
    /// The server name that the client requested with TLS (RFC 6066 §3).
    pub server_name: Option<Box<str>>,
    /// The subject of the client's certificate, in the format of RFC 4514.
    pub subject: Option<Box<str>>,
}

/// One negotiation. Its findings remain if it fails or times out.
pub(crate) struct Negotiation<'a> {
    /// The client's address, as far as it is known.
    pub(crate) peer: SocketAddr,
    pub(crate) tls: ClientTls,
    /// The ceiling that the client has exceeded.
    pub(crate) exceeded: Option<Ceiling>,
    /// Whether the address to which the client has connected is worth a system call. If not, it stays unspecified.
    pub(crate) needs_destination: bool,
    /// The proxies whose `X-Forwarded-For` is trusted.
    pub(super) http_proxies: &'a [IpNet],
    /// The budget for long handshakes.
    pub(super) large_buffers: &'a Semaphore,
}

impl<'a> Negotiation<'a> {
    pub(crate) fn new(
        peer: SocketAddr,
        http_proxies: &'a [IpNet],
        large_buffers: &'a Semaphore,
    ) -> Self {
        Self {
            peer,
            tls: ClientTls::default(),
            exceeded: None,
            needs_destination: true,
            http_proxies,
            large_buffers,
        }
    }

    /// Takes all steps that a listener requires.
    pub(crate) async fn run(
        &mut self,
        listener_settings: &ListenerSettings,
        mut client: TcpStream,
    ) -> Result<IncomingClient, Rejection> {
        let mut origin = match origin(listener_settings, &mut client, self).await {
            Ok(origin) => origin,
            Err(
                rejection @ (Rejection::NoHeader
                | Rejection::NotRedirected(_)
                | Rejection::OwnListener(_)),
            ) => {
                let check = Box::pin(timeout(CHECK_WAIT, finish_health_check(client))).await;
                return Err(check.ok().flatten().unwrap_or(rejection));
            }
            Err(rejection) => return Err(rejection),
        };
        self.peer = origin.peer;

        let secured = match &listener_settings.tls {
            Some(server) => Box::pin(accept_tls(server, client, &mut self.tls)).await?,
            None => NegotiatedTls::plain(client),
        };
        let stream = match &listener_settings.websocket {
            Some(_) => Box::pin(accept_websocket(secured.stream, listener_settings, self)).await?,
            None => secured.stream,
        };

        origin.peer = self.peer;
        Ok(IncomingClient {
            stream,
            origin,
            server_name: secured.server_name,
            subject: secured.subject,
        })
    }
}

/// Ends a connection that cannot be served if it is only a health check; none if it is a client.
async fn finish_health_check(mut client: TcpStream) -> Option<Rejection> {
    // The header is optional here, and the read below finds a closed connection as well.
    let _ = proxy_header::read(&mut client).await;
    let mut first = Vec::with_capacity(1024);
    match client.read_buf(&mut first).await {
        Ok(0) => Some(Rejection::Left),
        Ok(_) if is_http_check(&first) => {
            answer_http_check(&mut client).await;
            Some(Rejection::Left)
        }
        Ok(_) => None,
        Err(error) => Some(error.into()),
    }
}

/// Finds the addresses of a client.
///
/// A PROXY header contains the addresses of the client and of its original destination, which may be
/// passed on to the broker. The destination for `--original-destination` always comes from the socket:
/// behind a load balancer, the header contains the address of the load balancer.
async fn origin(
    listener_settings: &ListenerSettings,
    client: &mut TcpStream,
    negotiation: &mut Negotiation<'_>,
) -> Result<ClientOrigin, Rejection> {
    let peer = negotiation.peer;
    let destination = match (&listener_settings.redirect, listener_settings.address) {
        (Some(redirect), _) => redirect.destination(client)?,
        (None, Some(address)) => address,
        (None, None) if negotiation.needs_destination => canonical(client.local_addr()?),
        (None, None) => (Ipv4Addr::UNSPECIFIED, 0).into(),
    };
    let mut origin = ClientOrigin {
        peer,
        destination,
        hop: Hop {
            from: peer,
            to: destination,
        },
    };

    if listener_settings.requires_proxy_header(peer.ip())
        && let (Some(addresses), fields) = proxy_header::read(client).await?
    {
        negotiation.tls.fields = fields;
        origin.peer = canonical(addresses.source);
        origin.destination = canonical(addresses.destination);
    }
    Ok(origin)
}

/// The reason why a client was rejected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Rejection {
    /// The client closed the connection.
    #[error("the client closed the connection")]
    Left,
    /// The connection broke.
    #[error("the connection broke")]
    Reset(#[from] io::Error),
    /// A required PROXY header is missing.
    #[error("PROXY header missing: --proxy-protocol-from requires one from this address")]
    NoHeader,
    /// The client may not send a PROXY header.
    #[error(
        "PROXY header not allowed: the client's address is not in --proxy-protocol-from; \
         if the broker expects such a header, add --send-proxy-protocol too"
    )]
    UntrustedHeader,
    /// The PROXY header is malformed.
    #[error("malformed PROXY header: {0}")]
    MalformedHeader(Malformed),
    /// The client was not redirected, so there is no original destination.
    #[error("the client was not redirected: the kernel has no original destination ({0})")]
    NotRedirected(#[source] io::Error),
    /// The original destination is sizegate itself. Connecting to it would cause an endless loop.
    #[error("the client was not redirected: its destination {0} is sizegate itself")]
    OwnListener(SocketAddr),
    /// The client does not use TLS.
    #[error("the client does not use TLS: without it, clients need a tcp:// or ws:// listener")]
    NotTls {
        /// The protocol that the client seems to use.
        looks_like: &'static str,
        /// The client's connection.
        client: TcpStream,
    },
    /// The TLS handshake failed.
    #[error("TLS failed: {error}")]
    Tls {
        /// The cause.
        error: HandshakeError,
        /// The client's connection.
        client: TcpStream,
    },
    /// The client does not use WebSocket.
    #[error(
        "the client does not use WebSocket: without it, clients need a tcp:// or tls:// listener, and \
         with TLS a wss:// listener"
    )]
    NotWebSocket {
        /// The protocol that the client seems to use.
        looks_like: &'static str,
    },
    /// The WebSocket handshake was refused.
    #[error("{refusal}")]
    WebSocket {
        /// The reason, which the client was sent.
        refusal: HandshakeRefusal,
    },
    /// The subject of the client's certificate is malformed.
    #[error("the subject of the client's certificate is malformed")]
    Subject {
        /// The client's connection.
        client: TcpStream,
    },
}

impl Rejection {
    /// The protocol that the client seems to use, if it should have used TLS or WebSocket.
    pub(crate) fn looks_like(&self) -> Option<&'static str> {
        match self {
            Self::NotTls { looks_like, .. } | Self::NotWebSocket { looks_like } => Some(looks_like),
            _ => None,
        }
    }

    /// Closes the connection after the client has closed its side. If unread bytes remained, the socket
    /// would send a reset, which can destroy the last bytes sent to the client.
    pub(crate) async fn close(self) {
        let (Self::NotTls { client, .. } | Self::Tls { client, .. } | Self::Subject { client }) =
            self
        else {
            return;
        };
        // An error means that the client has closed the connection already.
        let _ = shut_and_drain(client).await;
    }
}

/// Ends the stream to the client, and discards its input until it closes the connection.
pub(super) async fn shut_and_drain(
    mut client: impl AsyncRead + AsyncWrite + Unpin,
) -> io::Result<()> {
    client.shutdown().await?;
    let mut room = [0; 1024];
    let mut left = MOST_DISCARDED;
    while left > 0 {
        match client.read(&mut room).await? {
            0 => break,
            read => left = left.saturating_sub(read),
        }
    }
    Ok(())
}

/// The time in which a health check sends its request or closes its connection.
const CHECK_WAIT: Duration = Duration::from_millis(500);
/// The maximum number of bytes to discard from a rejected client.
const MOST_DISCARDED: usize = 256 * 1024;
