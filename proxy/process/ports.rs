//! Opens the ports of a configuration, and gives each thread its sockets with the routes to their brokers.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use crate::settings::cli::{Flags, ListenAddress, OnBrokerDown};
use crate::settings::config::{Destination, ListenerConfig};
use crate::sockets::listen::{
    self, ClosablePort, Families, ListenerSettings, PortSharing, PortState, Redirect,
};
use crate::sockets::upstream::{OwnConnections, Route, Sources};
use crate::transport::canonical;

/// The ports for clients.
pub(crate) struct ClientPorts {
    /// Their addresses, in the order of the configuration.
    pub(crate) listen: Vec<SocketAddr>,
    pub(crate) routes: Vec<Arc<Route>>,
    pub(crate) sources: Arc<Sources>,
    /// For each thread, a socket for each port.
    pub(crate) threads: Vec<Vec<ListeningSocket>>,
    /// The ports that close while their brokers are away. They are still closed.
    pub(crate) closable: Vec<(ClosablePort, Arc<Route>)>,
}

/// The socket on which one thread accepts the clients of a listener.
#[derive(Debug)]
pub(crate) struct ListeningSocket {
    pub(crate) socket: TcpListener,
    pub(crate) port: PortState,
    pub(crate) route: Arc<Route>,
}

/// The port of one listener.
struct BoundPort {
    address: SocketAddr,
    /// One for each thread.
    sockets: Vec<(TcpListener, PortState)>,
    closable: Option<ClosablePort>,
}

/// A port that could not be opened.
#[derive(Debug)]
pub(crate) struct PortError {
    pub(crate) address: SocketAddr,
    pub(crate) source: io::Error,
}

impl ClientPorts {
    pub(crate) fn open(flags: &Flags, listeners: &[ListenerConfig]) -> Result<Self, PortError> {
        let bound = listeners.iter().map(|listener| {
            BoundPort::new(flags, listener)
                .map_err(|error| listen_error("--listen", listener.listen.address, &error))
        });
        let bound = bound.collect::<Result<Vec<_>, _>>()?;
        let mut ports = Self {
            listen: bound.iter().map(|port| port.address).collect(),
            threads: (0..flags.threads).map(|_| Vec::new()).collect(),
            routes: Vec::new(),
            sources: Arc::default(),
            closable: Vec::new(),
        };

        let outgoing = Arc::new(OwnConnections::default());
        for (listener, bound) in listeners.iter().zip(bound) {
            let route = Arc::new(route(flags, listener, bound.address, &ports, &outgoing));
            for (thread, (socket, port)) in ports.threads.iter_mut().zip(bound.sockets) {
                thread.push(ListeningSocket {
                    socket,
                    port,
                    route: Arc::clone(&route),
                });
            }
            ports.routes.push(Arc::clone(&route));
            ports.closable.extend(bound.closable.zip(Some(route)));
        }

        Ok(ports)
    }
}

impl BoundPort {
    fn new(flags: &Flags, listener: &ListenerConfig) -> io::Result<Self> {
        let (address, threads) = (listener.listen.address, flags.threads);
        let has_port_for_ipv4 =
            |it: &ListenAddress| it.address.is_ipv4() && it.address.port() == address.port();
        let families = match address.is_ipv6()
            && address.port() != 0
            && flags.listen.iter().any(has_port_for_ipv4)
        {
            true => Families::OnlyIpv6,
            false => Families::Default,
        };
        if flags.on_broker_down == OnBrokerDown::Refuse
            && listener.destination != Destination::Original
        {
            let port = ClosablePort::bind(address, families, threads)?;
            return Ok(Self {
                address: port.address(),
                sockets: port.share()?,
                closable: Some(port),
            });
        }
        let sockets = listen::bind_for_threads(address, families, threads)?;
        Ok(Self {
            address: sockets.first().expect("at least one thread").local_addr()?,
            sockets: Vec::from_iter(sockets.into_iter().map(|it| (it, PortState::default()))),
            closable: None,
        })
    }
}

/// The route of a listener.
fn route(
    flags: &Flags,
    listener: &ListenerConfig,
    address: SocketAddr,
    ports: &ClientPorts,
    outgoing: &Arc<OwnConnections>,
) -> Route {
    let uses_websocket = listener.listen.uses_websocket;
    let is_original = listener.destination == Destination::Original;
    let has_proxies = !listener.proxies.is_empty() || !flags.forwarded_for_from.is_empty();
    let is_exposed = has_proxies || !listener.listen.address.ip().is_loopback();
    Route {
        has_remote_clients: is_exposed && !flags.all_clients_local,
        incoming: ListenerSettings {
            address: Some(canonical(address)).filter(|it| !it.ip().is_unspecified()),
            proxies: listener.proxies.clone(),
            redirect: is_original.then(|| Redirect {
                listeners: ports.listen.clone(),
            }),
            tls: listener.tls.clone(),
            websocket: uses_websocket.then(|| flags.websocket_origin.clone()),
        },
        destination: listener.destination.clone(),
        proxy_header: listener.proxy_header,
        own: Arc::clone(outgoing),
        sources: Arc::clone(&ports.sources),
        tls: listener.upstream_tls.clone(),
    }
}

/// Opens a port for operators, and returns its address.
pub(crate) fn open(
    flag: &str,
    address: SocketAddr,
) -> Result<(TcpListener, SocketAddr), PortError> {
    let socket = listen::bind(address, PortSharing::Exclusive);
    let opened = socket.and_then(|socket| socket.local_addr().map(|address| (socket, address)));
    opened.map_err(|error| listen_error(flag, address, &error))
}

fn listen_error(flag: &str, address: SocketAddr, error: &io::Error) -> PortError {
    let source = io::Error::new(error.kind(), format!("{error}; change {flag}"));
    PortError { address, source }
}
