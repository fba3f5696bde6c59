//! One TCP connection to one address of a broker. `source` chooses the address from which it comes.

use std::cell::RefCell;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::os::fd::{AsRawFd, RawFd};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use rustix::io::Errno;
use socket2::{Domain, SockRef, Socket, Type};
use tokio::net::TcpStream;

use crate::services::lock::lock;
use crate::transport::descriptors::{DescriptorReserve, DescriptorUse};
use crate::transport::{BrokerSizes, stream_socket, tune, use_all_local_ports};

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
    pub(super) fn is_check(self) -> bool {
        matches!(self, Self::PortCheck | Self::Watch)
    }

    pub(super) fn remote_at(self) -> Option<IpAddr> {
        match self {
            Self::Traffic { remote_at, .. } => remote_at,
            Self::PortCheck | Self::Watch => None,
        }
    }
}

/// The ephemeral ports of this host. Each connection from one address to another needs one of its own.
#[derive(Debug)]
pub(super) struct LocalPorts {
    /// None if the system does not tell.
    range: Mutex<Option<RangeInclusive<u16>>>,
    were_scarce: AtomicBool,
}

impl Default for LocalPorts {
    fn default() -> Self {
        Self {
            range: Mutex::new(ephemeral_ports()),
            were_scarce: AtomicBool::new(false),
        }
    }
}

impl LocalPorts {
    /// A socket with its options, unless only reserved descriptors are left.
    pub(super) fn socket(&self, address: SocketAddr, purpose: DialPurpose) -> io::Result<Socket> {
        let socket = stream_socket(Domain::for_address(address))?;
        if self.are_even_ones_scarce(socket.as_raw_fd()) {
            use_all_local_ports(&socket);
        }
        match purpose {
            DialPurpose::Traffic { .. }
                if RESERVE.with_borrow_mut(|it| it.includes(&socket, DescriptorUse::Broker)) =>
            {
                return Err(Errno::MFILE.into());
            }
            DialPurpose::Traffic { .. } => tune(&socket)?,
            DialPurpose::PortCheck | DialPurpose::Watch => {
                socket.set_linger(Some(Duration::ZERO))?;
                #[cfg(all(target_os = "linux", not(portable)))]
                socket.set_tcp_quickack(false)?;
            }
        }
        Ok(socket)
    }

    /// Connects a socket from [`LocalPorts::socket`].
    pub(super) async fn dial(
        &self,
        socket: Socket,
        address: SocketAddr,
        purpose: DialPurpose,
    ) -> io::Result<TcpStream> {
        let sizes = match purpose {
            DialPurpose::Traffic { sizes, .. } => sizes,
            DialPurpose::PortCheck | DialPurpose::Watch => BrokerSizes::default(),
        };

        match sizes.connect(socket, address).await {
            Ok(stream) if self.may_include(address.port()) => {
                unless_connected_to_itself(stream, address)
            }
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => {
                // The range matters while a port is closed, and the operator may have widened it since the start.
                if let Some(range) = ephemeral_ports() {
                    *lock(&self.range) = Some(range);
                }
                Err(error)
            }
            result => result,
        }
    }

    fn may_include(&self, port: u16) -> bool {
        let range = lock(&self.range);
        range.as_ref().is_none_or(|range| range.contains(&port))
    }

    /// Whether the clients have nearly used up the even ports, now or earlier.
    ///
    /// Linux assigns even ports to connections first, and odd ports to programs that bind any port. Such a program may
    /// bind the same port again after a restart, so sizegate uses no odd port until the even ports are scarce.
    fn are_even_ones_scarce(&self, new_descriptor: RawFd) -> bool {
        // A new descriptor has the lowest free number. Each client needs two descriptors, and half of the ports are even, so
        // the two numbers can be compared. The search for a port is short until seven eighths of the even ports are in use.
        let count = lock(&self.range)
            .as_ref()
            .map_or(DEFAULT_PORTS, |it| it.len());
        if usize::try_from(new_descriptor).is_ok_and(|number| number >= count / 8 * 7) {
            // Later clients of a large fleet can get the low numbers of those that have left.
            self.were_scarce.store(true, Relaxed);
        }
        self.were_scarce.load(Relaxed)
    }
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

/// `net.ipv4.ip_local_port_range`, which applies to IPv6 too.
fn ephemeral_ports() -> Option<RangeInclusive<u16>> {
    let range = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").ok()?;
    let mut ends = range.split_whitespace().map(|port| port.parse().ok());
    Some(ends.next()??..=ends.next()??)
}

/// Whether this host has a source address for a destination. A host without IPv6 addresses returns the
/// same error as one without free ports. Connecting a UDP socket sends nothing.
pub(super) fn has_source(destination: SocketAddr) -> bool {
    Socket::new(Domain::for_address(destination), Type::DGRAM, None)
        .is_ok_and(|socket| socket.connect(&destination.into()).is_ok())
}

thread_local! {
    static RESERVE: RefCell<DescriptorReserve> = RefCell::new(DescriptorReserve::read());
}

/// The size of the default range of Linux.
const DEFAULT_PORTS: usize = 28_232;

#[cfg(all(test, target_os = "linux", not(portable)))]
#[test]
fn a_port_check_withholds_its_ack_and_ends_with_a_reset() {
    let broker = ([127, 0, 0, 1], 1).into();
    let socket = LocalPorts::default().socket(broker, DialPurpose::PortCheck);
    let socket = socket.unwrap();
    assert!(!socket.tcp_quickack().unwrap());
    assert_eq!(socket.linger().unwrap(), Some(Duration::ZERO));
}
