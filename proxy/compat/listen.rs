//! The released ways to accept a client, and earlier names.

use std::net::SocketAddr;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

pub use self::negotiate_client as welcome;
pub use crate::sockets::listen::match_proxy_header as beginning;
use crate::sockets::listen::{
    IncomingClient, ListenerSettings, Negotiation, PortSharing, PortState, ProxyHeaderMatch,
    Reception, Rejection, accept_for,
};

/// Accepts clients and passes them to `take` until `stop` is cancelled.
///
/// Each client also needs a descriptor for its broker connection; `expected` returns how many clients
/// have none yet. If the process is short of descriptors, clients wait in the kernel's queue.
pub async fn accept(
    listener: TcpListener,
    stop: CancellationToken,
    expected: impl Fn() -> u64,
    take: impl FnMut(TcpStream, SocketAddr),
) {
    struct Closures<E, T>(E, T);

    impl<E: Fn() -> u64, T: FnMut(TcpStream, SocketAddr)> Reception for Closures<E, T> {
        fn without_broker(&self) -> u64 {
            self.0()
        }

        fn serve(&mut self, client: TcpStream, peer: SocketAddr) {
            self.1(client, peer);
        }
    }

    let reception = Closures(expected, take);
    accept_for(listener, PortState::default(), stop, reception).await;
}

/// Negotiates with a client from address `peer`.
pub async fn negotiate_client(
    listener_settings: &ListenerSettings,
    client: TcpStream,
    peer: SocketAddr,
) -> Result<IncomingClient, Rejection> {
    Negotiation::new(peer, &[], &Semaphore::new(1))
        .run(listener_settings, client)
        .await
}

#[deprecated = "use `ProxyHeaderMatch`"]
pub type Beginning = ProxyHeaderMatch;
#[deprecated = "use `ListenerSettings`"]
pub type Door = ListenerSettings;
#[deprecated = "use `IncomingClient`"]
pub type Guest = IncomingClient;
#[deprecated = "use `PortSharing`"]
pub type Sharing = PortSharing;
#[deprecated = "use `Rejection`"]
pub type Unwelcome = Rejection;

impl PortSharing {
    #[deprecated = "use `Exclusive`"]
    #[allow(non_upper_case_globals, reason = "it stands for a variant")]
    pub const Alone: Self = Self::Exclusive;

    #[deprecated = "use `PerThread`"]
    #[allow(non_upper_case_globals, reason = "it stands for a variant")]
    pub const EachThread: Self = Self::PerThread;
}

impl ProxyHeaderMatch {
    #[deprecated = "use `Undecided`"]
    #[allow(non_upper_case_globals, reason = "it stands for a variant")]
    pub const Perhaps: Self = Self::Undecided;
}

impl Rejection {
    #[deprecated = "use `close`"]
    pub async fn show_out(self) {
        self.close().await;
    }
}
