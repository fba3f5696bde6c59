//! The address from which a broker is dialled.
//!
//! Brokers grant rights to loopback addresses, so a remote client is connected to a broker on loopback from another
//! address of this host. The broker then decides on a true fact. If the host has no such address, or it has no free port,
//! or a firewall stops it, the client gets a spare loopback address, and its gate refuses the logins that only a local
//! client may use. Other connections get a spare address when the ports of the usual source are used up.
//!
//! This file dials, and `table` remembers what the dials have shown.

mod table;

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use socket2::Socket;
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tracing::warn;

pub(super) use self::table::BorrowedAddress;
use self::table::{FIRST_SPARE, Path, PathState, SHORT_MEMORY, SourceTable};
use super::ConnectError;
use super::socket::{DialPurpose, LocalPorts, has_source};
use crate::services::blocking::run_blocking;
use crate::services::lifecycle::Lifecycle;
use crate::services::lock::lock;
use crate::transport::{LoopbackEnds, bind_without_port, canonical, host_addresses};

/// Opens the connections of one sizegate to its brokers.
#[derive(Debug, Default)]
pub(crate) struct Sources {
    table: Mutex<SourceTable>,
    ports: LocalPorts,
    /// Held while a path is tried out, so that a crowd of clients shares one trial.
    trial: tokio::sync::Mutex<()>,
    on_borrow: Notify,
}

/// A TCP connection to a broker.
#[derive(Debug)]
pub(super) struct Opened {
    pub(super) stream: TcpStream,
    pub(super) borrowed: Option<Arc<BorrowedAddress>>,
    /// None if only the socket can tell, because the kernel may have chosen its source.
    pub(super) ends: Option<LoopbackEnds>,
}

impl From<TcpStream> for Opened {
    fn from(stream: TcpStream) -> Self {
        Self {
            stream,
            borrowed: None,
            ends: None,
        }
    }
}

impl Sources {
    /// Connects to an address.
    pub(super) async fn open(
        &self,
        address: SocketAddr,
        purpose: DialPurpose,
    ) -> Result<Opened, ConnectError> {
        if let (Some(dialled), Some(broker)) = (purpose.remote_at(), loopback_behind(address)) {
            // Boxed, so that no other client pays for this state.
            return Box::pin(self.open_for_remote(broker, purpose, dialled)).await;
        }
        Ok(self.connect(canonical(address), purpose).await?.into())
    }

    /// Sorts the addresses of a broker for a remote client that has dialled the address `dialled`.
    ///
    /// `localhost` has two addresses, and many hosts have no IPv6 address besides loopback. In the family of the dialled
    /// address, the client needs to borrow no source.
    pub(super) fn sort_for_remote(&self, addresses: &mut [SocketAddr], dialled: IpAddr) {
        addresses.sort_by_cached_key(|&address| {
            let Some(broker) = loopback_behind(address) else {
                return (false, false);
            };
            let lacks_source = self.candidates(broker, dialled).next().is_none();
            (lacks_source, broker.is_ipv4() != dialled.is_ipv4())
        });
    }

    /// Tells the connections whose borrowed address the host has lost. The kernel would keep them open, although they
    /// carry nothing. Never returns.
    pub(crate) async fn report_losses(self: Arc<Self>, lifecycle: Arc<Lifecycle>) {
        loop {
            if !self.table().keep_used() {
                self.on_borrow.notified().await;
            }
            sleep(SHORT_MEMORY).await;

            // A node of Kubernetes can have thousands of addresses. A failure to read them is no loss.
            let Ok(Ok(present)) = run_blocking(host_addresses).await else {
                continue;
            };
            let lost = self.table().take_lost(&present, Instant::now());
            for source in &lost {
                let hint = "the connections to the broker from this address are closed, so that their clients reconnect";
                warn!(%source, hint, "source address lost");
            }
            if !lost.is_empty() {
                lifecycle.notify_connections().wake_in_turn().await;
            }
        }
    }

    /// Connects from the source that the kernel chooses, or from a spare one if that has no free port.
    async fn connect(
        &self,
        address: SocketAddr,
        purpose: DialPurpose,
    ) -> Result<TcpStream, ConnectError> {
        if !self.table().is_exhausted(address, purpose, Instant::now()) {
            let socket = self.ports.socket(address, purpose)?;
            match self.ports.dial(socket, address, purpose).await {
                Err(error)
                    if error.kind() == ErrorKind::AddrNotAvailable && has_source(address) => {}
                result => return Ok(result?),
            }
            if !(address.is_ipv4() && address.ip().is_loopback()) {
                return Err(ConnectError::NoLocalPort);
            }
            self.table().set_exhausted(address, Instant::now());
        }

        let socket = self.ports.socket(address, purpose)?;
        self.bind_spare(&socket)
            .or(Err(ConnectError::NoLocalPort))?;
        Box::pin(self.dial_from_spare(socket, address, purpose)).await
    }

    /// Connects to a broker on loopback for a remote client that has dialled the address `dialled`.
    async fn open_for_remote(
        &self,
        broker: SocketAddr,
        purpose: DialPurpose,
        dialled: IpAddr,
    ) -> Result<Opened, ConnectError> {
        let socket = self.ports.socket(broker, purpose)?;
        let mut candidates = self.candidates(broker, dialled);
        if let Some(source) = candidates.find(|&ip| bind_without_port(&socket, ip).is_ok()) {
            match self.dial_by(Path { source, broker }, socket, purpose).await {
                Ok(stream) => {
                    // A client that has dialled its source loses its own connection with that address, as it does directly.
                    let borrowed = (source != dialled).then(|| self.borrow(source));
                    let ends = Some(LoopbackEnds {
                        own: false,
                        peer: true,
                    });
                    return Ok(Opened {
                        stream,
                        borrowed,
                        ends,
                    });
                }
                Err(ConnectError::SourceBlocked(_)) => self.warn_of_firewall(source, broker),
                Err(ConnectError::NoLocalPort) => {}
                Err(error) => return Err(error),
            }
        }

        Ok(self.connect_from_loopback(broker, purpose).await?.into())
    }

    /// Connects to a loopback address, if possible not from 127.0.0.1, which many access rules name. IPv6 has only one
    /// loopback address, and so have some systems for IPv4.
    async fn connect_from_loopback(
        &self,
        broker: SocketAddr,
        purpose: DialPurpose,
    ) -> Result<TcpStream, ConnectError> {
        if broker.is_ipv4() {
            let socket = self.ports.socket(broker, purpose)?;
            match self.bind_spare(&socket) {
                Ok(()) => return self.dial_from_spare(socket, broker, purpose).await,
                Err(error) if error.kind() == ErrorKind::AddrNotAvailable => {}
                Err(_) => return Err(ConnectError::NoLocalPort),
            }
        }
        self.connect(broker, purpose).await
    }

    fn bind_spare(&self, socket: &Socket) -> io::Result<()> {
        let mut table = self.table();
        let spare = table.next_spare();
        socket
            .bind(&spare.into())
            .or_else(|_| socket.bind(&SocketAddr::new(spare.ip(), 0).into()))?;
        let bound = socket.local_addr()?.as_socket().expect("an IP socket");
        table.set_spare_port(bound.port());
        Ok(())
    }

    /// One path stands for all spare addresses, because a firewall treats them alike.
    async fn dial_from_spare(
        &self,
        socket: Socket,
        broker: SocketAddr,
        purpose: DialPurpose,
    ) -> Result<TcpStream, ConnectError> {
        let source = FIRST_SPARE.into();
        self.dial_by(Path { source, broker }, socket, purpose).await
    }

    /// Dials with a socket that is bound to the path's source, and tells a fault of that source from one of the broker.
    async fn dial_by(
        &self,
        path: Path,
        socket: Socket,
        purpose: DialPurpose,
    ) -> Result<TcpStream, ConnectError> {
        let blocked = ConnectError::SourceBlocked(path.source);
        match self.table().state(path, Instant::now()) {
            Some(PathState::Blocked) => return Err(blocked),
            Some(PathState::Full) => return Err(ConnectError::NoLocalPort),
            Some(PathState::Open) | None => {}
        }

        let mut attempt = pin!(self.ports.dial(socket, path.broker, purpose));
        let mut patience = ANSWER_TIME;
        loop {
            match timeout(patience, &mut attempt).await {
                Ok(Ok(stream)) => return Ok(stream),
                // A spare address is bound to its port, so the next one may still work.
                Ok(Err(error)) if error.kind() == ErrorKind::AddrNotAvailable => {
                    if path.source != FIRST_SPARE {
                        self.table().remember(path, PathState::Full, Instant::now());
                    }
                    return Err(ConnectError::NoLocalPort);
                }
                _ if self.try_out(path).await == PathState::Blocked => return Err(blocked),
                Ok(Err(error)) => return Err(error.into()),
                Err(_) => patience = SHORT_MEMORY,
            }
        }
    }

    /// Finds out whether the source is the reason for a failure, and not a broker that is down or busy.
    async fn try_out(&self, path: Path) -> PathState {
        let _one_at_a_time = self.trial.lock().await;
        if let Some(state) = self.table().state(path, Instant::now()) {
            return state;
        }

        let usual = Path {
            source: path.broker.ip(),
            ..path
        };
        let mut state = PathState::Blocked;
        // The backlog of a busy broker has room now and then, so one comparison proves nothing.
        for _ in 0..COMPARISONS {
            if !self.answers(usual).await || self.answers(path).await {
                state = PathState::Open;
                break;
            }
        }
        self.table().remember(path, state, Instant::now());
        state
    }

    /// Whether the broker's port is open for a source.
    async fn answers(&self, Path { source, broker }: Path) -> bool {
        let check = async {
            let socket = self.ports.socket(broker, DialPurpose::PortCheck)?;
            bind_without_port(&socket, source)?;
            self.ports
                .dial(socket, broker, DialPurpose::PortCheck)
                .await
        };
        matches!(timeout(ANSWER_TIME, check).await, Ok(Ok(_)))
    }

    fn warn_of_firewall(&self, source: IpAddr, broker: SocketAddr) {
        if self.table().take_warning(Instant::now()) {
            let hint = "remote clients are connected from 127.0.0.0/8 or ::1 instead, so sizegate refuses guest and MQTT \
                        logins without a name; let this source reach the broker, or add --all-clients-local";
            warn!(%broker, %source, hint, "source address blocked");
        }
    }

    /// The possible sources, the best first. Behind a proxy on this host, or in another family, the dialled address is none.
    fn candidates(&self, broker: SocketAddr, dialled: IpAddr) -> impl Iterator<Item = IpAddr> {
        let read = || host_addresses().unwrap_or_default();
        let of_host = std::iter::once_with(move || self.table().of_host(Instant::now(), read));
        let all = std::iter::once(dialled).chain(of_host.flatten());
        all.filter(move |ip| {
            // Such an address is valid only on its own interface.
            let has_scope = matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local());
            let is_remote = !ip.is_loopback() && !ip.is_unspecified();
            ip.is_ipv4() == broker.is_ipv4() && is_remote && !has_scope
        })
    }

    fn borrow(&self, source: IpAddr) -> Arc<BorrowedAddress> {
        let address = self.table().borrow(source);
        self.on_borrow.notify_one();
        address
    }

    fn table(&self) -> MutexGuard<'_, SourceTable> {
        lock(&self.table)
    }
}

/// The loopback address that a dial to this address reaches, if any.
pub(super) fn loopback_behind(mut address: SocketAddr) -> Option<SocketAddr> {
    match address.ip().to_canonical() {
        IpAddr::V4(ip) if ip.is_unspecified() => address.set_ip(Ipv4Addr::LOCALHOST.into()),
        IpAddr::V6(ip) if ip.is_unspecified() => address.set_ip(Ipv6Addr::LOCALHOST.into()),
        ip => address.set_ip(ip),
    }
    address.ip().is_loopback().then_some(address)
}

/// Within one host, the kernel answers a dial before the call returns.
const ANSWER_TIME: Duration = Duration::from_millis(25);
const COMPARISONS: usize = 4;

#[cfg(test)]
#[test]
fn a_remote_client_first_tries_the_loopback_address_of_its_own_family() {
    let sources = Sources::default();
    let of_host = ["192.0.2.1", "2001:db8::1"].map(|ip| crate::transport::HostAddress {
        ip: ip.parse().unwrap(),
        is_usable: true,
        is_temporary: false,
        is_on_loopback: false,
    });
    let always = Instant::now() + Duration::from_hours(1);
    sources.table().of_host(always, || of_host.into());

    let [v4, v6] = ["127.0.0.1:1", "[::1]:1"].map(|it| it.parse::<SocketAddr>().unwrap());
    for (dialled, first) in [(of_host[0].ip, v4), (of_host[1].ip, v6)] {
        for mut addresses in [[v4, v6], [v6, v4]] {
            sources.sort_for_remote(&mut addresses, dialled);
            assert_eq!(addresses[0], first);
        }
    }
}
