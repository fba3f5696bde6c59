//! The address from which a broker on loopback is dialled for a remote client.
//!
//! Brokers grant rights to loopback addresses, so such a client is connected from another address of this host. The
//! broker then decides on a true fact. If the host has no such address, or it has no free port, or a firewall stops it, the
//! client gets a spare loopback address, and its gate refuses the logins that only a local client may use.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::pin::pin;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;
use tracing::warn;

use super::socket::{DialPurpose, connect_from_loopback, dial, new_socket};
use crate::services::lock::lock;
use crate::transport::{bind_without_port, host_addresses};

/// Connects to a broker on loopback for a remote client that has dialled the address `dialled`.
pub(super) async fn connect_for_remote(
    broker: SocketAddr,
    purpose: DialPurpose,
    dialled: IpAddr,
) -> io::Result<TcpStream> {
    let socket = new_socket(broker, purpose)?;
    let source = sources(broker, dialled).find(|&ip| bind_without_port(&socket, ip).is_ok());
    let path = source.map(|source| Path { source, broker });
    if let Some(path) = path.filter(|path| path.known_state() != Some(PathState::Closed))
        && let Some(result) = path.connect(socket, purpose).await
    {
        return result;
    }
    connect_from_loopback(broker, purpose).await
}

/// Whether the broker at this address would see a remote client as local, for want of another source.
pub(super) fn lacks_source(broker: SocketAddr, dialled: IpAddr) -> bool {
    loopback_behind(broker).is_some_and(|broker| sources(broker, dialled).next().is_none())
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

/// The possible sources, the best first. Behind a proxy on this host, or in another family, the dialled address is none.
fn sources(broker: SocketAddr, dialled: IpAddr) -> impl Iterator<Item = IpAddr> {
    let of_host = std::iter::once_with(recent_host_addresses).flatten();
    std::iter::once(dialled).chain(of_host).filter(move |ip| {
        // Such an address is valid only on its own interface.
        let has_scope = matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local());
        ip.is_ipv4() == broker.is_ipv4() && !ip.is_loopback() && !ip.is_unspecified() && !has_scope
    })
}

fn recent_host_addresses() -> Vec<IpAddr> {
    static KNOWN: Mutex<Option<(Instant, Vec<IpAddr>)>> = Mutex::new(None);
    let mut known = lock(&KNOWN);
    known.take_if(|(since, _)| since.elapsed() > SHORT_MEMORY);
    let (_, addresses) = known.get_or_insert_with(|| (Instant::now(), host_addresses()));
    addresses.clone()
}

/// The way from an address of this host to a broker on loopback.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Path {
    source: IpAddr,
    broker: SocketAddr,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PathState {
    /// It is no worse than the way from loopback.
    Open,
    /// It has no free port, or a firewall stops it, as that of a Kubernetes node does in silence.
    Closed,
}

/// What has been found out about each path, and until when that holds.
static STATES: Mutex<BTreeMap<Path, (PathState, Instant)>> = Mutex::new(BTreeMap::new());

impl Path {
    /// The result of the dial; none if the path is closed.
    async fn connect(
        self,
        socket: TcpSocket,
        purpose: DialPurpose,
    ) -> Option<io::Result<TcpStream>> {
        let mut attempt = pin!(dial(socket, self.broker, purpose));
        let mut patience = ANSWER_TIME;
        loop {
            match timeout(patience, &mut attempt).await {
                Ok(Ok(stream)) => return Some(Ok(stream)),
                Ok(Err(error)) if error.kind() == ErrorKind::AddrNotAvailable => {
                    self.remember(PathState::Closed, SHORT_MEMORY);
                    return None;
                }
                _ if self.state().await == PathState::Closed => return None,
                Ok(error) => return Some(error),
                Err(_) => patience = SHORT_MEMORY,
            }
        }
    }

    /// Whether the source is the reason for a failure, and not a broker that is down or busy.
    async fn state(self) -> PathState {
        static TRIAL: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
        let _one_at_a_time = TRIAL.lock().await;
        if let Some(state) = self.known_state() {
            return state;
        }

        // The backlog of a busy broker has room now and then, so one comparison proves nothing.
        for _ in 0..COMPARISONS {
            if !self.answers(self.broker.ip()).await || self.answers(self.source).await {
                return self.remember(PathState::Open, SHORT_MEMORY);
            }
        }
        static HAS_WARNED: Mutex<Option<Instant>> = Mutex::new(None);
        let mut warned = lock(&HAS_WARNED);
        if warned.is_none_or(|at| at.elapsed() > WARNING_PAUSE) {
            *warned = Some(Instant::now());
            let hint = "remote clients are connected from loopback instead, so sizegate refuses guest and MQTT logins \
                        without a name; let this source reach the broker, or add --all-clients-local";
            warn!(broker = %self.broker, source = %self.source, hint, "source address blocked");
        }
        self.remember(PathState::Closed, LONG_MEMORY)
    }

    /// Whether the broker's port is open for a source.
    async fn answers(self, source: IpAddr) -> bool {
        let check = async {
            let socket = new_socket(self.broker, DialPurpose::PortCheck)?;
            bind_without_port(&socket, source)?;
            dial(socket, self.broker, DialPurpose::PortCheck).await
        };
        matches!(timeout(ANSWER_TIME, check).await, Ok(Ok(_)))
    }

    fn known_state(self) -> Option<PathState> {
        let known = lock(&STATES).get(&self).copied();
        known.and_then(|(state, until)| (Instant::now() < until).then_some(state))
    }

    fn remember(self, state: PathState, time: Duration) -> PathState {
        let (mut states, now) = (lock(&STATES), Instant::now());
        states.retain(|_, (_, until)| now < *until);
        states.insert(self, (state, now + time));
        state
    }
}

/// Within one host, the kernel answers a dial before the call returns.
const ANSWER_TIME: Duration = Duration::from_millis(25);
const COMPARISONS: usize = 4;
/// How long a fact holds that may change at any time. The search for a free port visits all ports.
const SHORT_MEMORY: Duration = Duration::from_secs(1);
/// How long a firewall is assumed to stay.
const LONG_MEMORY: Duration = Duration::from_secs(10);
const WARNING_PAUSE: Duration = Duration::from_secs(3_600);
