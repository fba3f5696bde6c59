//! One TCP connection to one address of a broker.
//!
//! Each connection from one address to another needs an ephemeral port of its own. When these ports
//! are used up, connections to a loopback broker come from further loopback addresses.

use std::cell::RefCell;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{LazyLock, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use rustix::io::Errno;
use socket2::{Domain, SockRef, Socket, Type};
use tokio::net::{TcpSocket, TcpStream};

use super::ConnectError;
use super::source::{connect_for_remote, loopback_behind};
use crate::services::lock::lock;
use crate::transport::descriptors::{DescriptorReserve, DescriptorUse};
use crate::transport::{BrokerSizes, canonical, tune, use_all_local_ports};

/// What a connection is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DialPurpose {
    /// It carries data.
    Traffic {
        sizes: BrokerSizes,
        /// The address that a remote client has dialled; none if the client may seem local to its broker.
        remote_at: Option<IpAddr>,
    },
    /// It shows that the port is open, and is dropped at once. On Linux a reset replaces the last ACK
    /// of the TCP handshake, so the broker never accepts the connection and has nothing to log.
    PortCheck,
    /// A port check on which the listeners depend. It gets as much from the name service as a client does.
    Watch,
}

impl DialPurpose {
    pub(super) fn remote_at(self) -> Option<IpAddr> {
        match self {
            Self::Traffic { remote_at, .. } => remote_at,
            Self::PortCheck | Self::Watch => None,
        }
    }
}

/// Connects to an address.
pub(super) async fn open(
    address: SocketAddr,
    purpose: DialPurpose,
) -> Result<TcpStream, ConnectError> {
    let connected = match (purpose.remote_at(), loopback_behind(address)) {
        // Boxed, so that no other client pays for this state.
        (Some(at), Some(broker)) => Box::pin(connect_for_remote(broker, purpose, at)).await,
        _ => connect(canonical(address), purpose).await,
    };
    connected.map_err(|error| match error.kind() {
        ErrorKind::ConnectionRefused => ConnectError::Refused(error),
        _ => ConnectError::Unreachable(error),
    })
}

async fn connect(address: SocketAddr, purpose: DialPurpose) -> io::Result<TcpStream> {
    if !SpareSources::lock().are_needed_for(address, purpose, Instant::now()) {
        match dial(new_socket(address, purpose)?, address, purpose).await {
            Err(error) if error.kind() == ErrorKind::AddrNotAvailable && has_source(address) => {}
            result => return result,
        }
        if !(address.is_ipv4() && address.ip().is_loopback()) {
            return Err(io::Error::other(NoLocalPort));
        }
        SpareSources::lock().exhausted = Some((address, Instant::now()));
    }
    let socket = new_socket(address, purpose)?;
    let bound = SpareSources::lock().bind(&socket);
    bound.map_err(|_| io::Error::other(NoLocalPort))?;
    dial(socket, address, purpose).await
}

/// Connects to a loopback address, if possible not from 127.0.0.1, which many access rules name. IPv6 has only one
/// loopback address, and so have some systems for IPv4.
pub(super) async fn connect_from_loopback(
    address: SocketAddr,
    purpose: DialPurpose,
) -> io::Result<TcpStream> {
    if address.is_ipv4() {
        let socket = new_socket(address, purpose)?;
        let bound = SpareSources::lock().bind(&socket);
        match bound {
            Ok(()) => return dial(socket, address, purpose).await,
            Err(error) if error.kind() == ErrorKind::AddrNotAvailable => {}
            Err(_) => return Err(io::Error::other(NoLocalPort)),
        }
    }
    connect(address, purpose).await
}

pub(super) async fn dial(
    socket: TcpSocket,
    address: SocketAddr,
    purpose: DialPurpose,
) -> io::Result<TcpStream> {
    let stream = match purpose {
        DialPurpose::Traffic { sizes, .. } => sizes.connect(socket, address).await?,
        DialPurpose::PortCheck | DialPurpose::Watch => socket.connect(address).await?,
    };
    unless_connected_to_itself(stream, address)
}

/// If a closed port of this host is in the ephemeral range, a socket sooner or later gets it and connects to itself.
fn unless_connected_to_itself(stream: TcpStream, address: SocketAddr) -> io::Result<TcpStream> {
    // A dial to 0.0.0.0 reaches another address, so only the ports can be compared without a further call.
    let local = stream.local_addr()?;
    if local.port() == address.port() && local == stream.peer_addr()? {
        // After an orderly close, TIME-WAIT would keep the broker from binding its port for a minute.
        SockRef::from(&stream).set_linger(Some(Duration::ZERO))?;
        return Err(ErrorKind::ConnectionRefused.into());
    }
    Ok(stream)
}

/// A socket with its options, unless only reserved descriptors are left.
pub(super) fn new_socket(address: SocketAddr, purpose: DialPurpose) -> io::Result<TcpSocket> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    if are_even_ports_scarce(socket.as_raw_fd()) {
        use_all_local_ports(&SockRef::from(&socket));
    }
    match purpose {
        DialPurpose::Traffic { .. }
            if RESERVE.with_borrow_mut(|it| it.includes(&socket, DescriptorUse::Broker)) =>
        {
            return Err(Errno::MFILE.into());
        }
        DialPurpose::Traffic { .. } => tune(&socket)?,
        DialPurpose::PortCheck | DialPurpose::Watch => {
            SockRef::from(&socket).set_linger(Some(Duration::ZERO))?;
            #[cfg(all(target_os = "linux", not(portable)))]
            SockRef::from(&socket).set_tcp_quickack(false)?;
        }
    }
    Ok(socket)
}

/// Whether the clients have nearly used up the even ephemeral ports, now or earlier.
///
/// Linux assigns even ports to connections first, and odd ports to programs that bind any port. Such a program may bind
/// the same port again after a restart, so sizegate uses no odd port until the even ports are scarce.
fn are_even_ports_scarce(new_descriptor: RawFd) -> bool {
    static PORTS: LazyLock<RawFd> = LazyLock::new(|| ephemeral_ports().unwrap_or(DEFAULT_PORTS));
    static WERE_SCARCE: AtomicBool = AtomicBool::new(false);
    // A new descriptor has the lowest free number. Each client needs two descriptors, and half of the ports are even, so
    // the two numbers can be compared. The search for a port is short until seven eighths of the even ports are in use.
    if new_descriptor >= *PORTS / 8 * 7 {
        // Later clients of a large fleet can get the low numbers of those that have left.
        WERE_SCARCE.store(true, Relaxed);
    }
    WERE_SCARCE.load(Relaxed)
}

/// The number of ports in `net.ipv4.ip_local_port_range`.
fn ephemeral_ports() -> Option<RawFd> {
    let range = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").ok()?;
    let mut ends = range
        .split_whitespace()
        .map(|port| port.parse::<u16>().ok());
    let (lowest, highest) = (ends.next()??, ends.next()??);
    Some(RawFd::from(highest) - RawFd::from(lowest) + 1)
}

/// Whether this host has a source address for a destination. A host without IPv6 addresses returns the
/// same error as one without free ports. Connecting a UDP socket sends nothing.
fn has_source(destination: SocketAddr) -> bool {
    Socket::new(Domain::for_address(destination), Type::DGRAM, None)
        .is_ok_and(|socket| socket.connect(&destination.into()).is_ok())
}

/// All ephemeral ports towards an address are in use.
#[derive(Debug, thiserror::Error)]
#[error(
    "all ephemeral ports of this host towards the broker are in use: widen \
     net.ipv4.ip_local_port_range, or give the broker's name further addresses"
)]
pub(super) struct NoLocalPort;

/// Further loopback source addresses, which are used one after the other.
#[derive(Debug)]
struct SpareSources {
    /// The latest destination without a free port, and when the kernel reported that.
    exhausted: Option<(SocketAddr, Instant)>,
    /// The address that was used last: `index < SPARE_ADDRESSES`.
    index: u32,
    /// The port that was used last.
    port: u16,
}

impl SpareSources {
    fn lock() -> MutexGuard<'static, Self> {
        static SOURCES: Mutex<SpareSources> = Mutex::new(SpareSources {
            exhausted: None,
            index: 0,
            port: 0,
        });
        lock(&SOURCES)
    }

    fn are_needed_for(&self, destination: SocketAddr, purpose: DialPurpose, now: Instant) -> bool {
        let pause = match purpose {
            DialPurpose::Traffic { .. } => SEARCH_PAUSE,
            DialPurpose::PortCheck | DialPurpose::Watch => SEARCH_PAUSE_OF_CHECKS,
        };
        self.exhausted
            .is_some_and(|(full, since)| full == destination && now < since + pause)
    }

    /// Binds a socket to the next address, with the same port as long as possible: the kernel withholds
    /// each bound port from the outgoing connections of all programs.
    fn bind(&mut self, socket: &TcpSocket) -> io::Result<()> {
        self.index = (self.index + 1) % SPARE_ADDRESSES;
        let ip = Ipv4Addr::from_bits(FIRST_SPARE.to_bits() + self.index);
        let bind = |port| socket.bind((ip, port).into());
        bind(self.port).or_else(|_| bind(0))?;
        self.port = socket.local_addr()?.port();
        Ok(())
    }
}

thread_local! {
    static RESERVE: RefCell<DescriptorReserve> = RefCell::new(DescriptorReserve::read());
}

/// The size of the default range of Linux.
const DEFAULT_PORTS: RawFd = 28_232;
/// The first spare address. Resolvers and service meshes use lower ones.
const FIRST_SPARE: Ipv4Addr = Ipv4Addr::new(127, 1, 0, 0);
/// The number of spare addresses.
const SPARE_ADDRESSES: u32 = 1024;
/// The pause after the kernel has found no free port. Each such search visits all ports.
const SEARCH_PAUSE: Duration = Duration::from_secs(1);
/// Checks never end, so they would stop the thread of an idle fleet for that search each second.
const SEARCH_PAUSE_OF_CHECKS: Duration = Duration::from_secs(600);

#[cfg(all(test, target_os = "linux", not(portable)))]
mod tests {
    use super::*;

    #[test]
    fn a_port_check_does_not_repeat_a_vain_search_for_a_port_each_second() {
        let (broker, since) = ((Ipv4Addr::LOCALHOST, 1).into(), Instant::now());
        let sources = SpareSources {
            exhausted: Some((broker, since)),
            index: 0,
            port: 0,
        };
        let are_needed = |seconds| {
            let now = since + Duration::from_secs(seconds);
            sources.are_needed_for(broker, DialPurpose::Watch, now)
        };
        assert_eq!([10, 1_000].map(are_needed), [true, false]);
    }

    #[test]
    fn a_port_check_withholds_its_ack_and_ends_with_a_reset() {
        let socket = new_socket((Ipv4Addr::LOCALHOST, 1).into(), DialPurpose::PortCheck).unwrap();
        let socket = SockRef::from(&socket);
        assert!(!socket.tcp_quickack().unwrap());
        assert_eq!(socket.linger().unwrap(), Some(Duration::ZERO));
    }
}
