//! The released ways to accept a client, and earlier names.

use std::net::SocketAddr;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

pub use self::negotiate_client as welcome;
pub use crate::listen::match_proxy_header as beginning;
use crate::listen::{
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

renamed!(Beginning = ProxyHeaderMatch);
renamed!(Door = ListenerSettings);
renamed!(Guest = IncomingClient);
renamed!(Sharing = PortSharing);
renamed!(Unwelcome = Rejection);

impl PortSharing {
    renamed!(const Alone = Exclusive);
    renamed!(const EachThread = PerThread);
}

impl ProxyHeaderMatch {
    renamed!(const Perhaps = Undecided);
}

impl Rejection {
    #[deprecated = "use `close`"]
    pub async fn show_out(self) {
        self.close().await;
    }
}
