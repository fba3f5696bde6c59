//! What refusing and forwarding cost without any parsing, counting or timers.

use std::mem::MaybeUninit;
use std::net::{SocketAddr, TcpListener};

use nix::sys::socket::setsockopt;
use nix::{libc, setsockopt_impl, sockopt_impl};
use socket2::SockRef;
use tokio::io::copy_bidirectional_with_sizes;
use tokio::runtime::Builder;

/// Discards all input on this address, one client after the other.
pub(crate) fn discard(address: &str) {
    // The kernel writes nothing into it.
    let mut room = vec![MaybeUninit::uninit(); 1 << 20];
    let flags = libc::MSG_TRUNC;
    for client in TcpListener::bind(address).unwrap().incoming().flatten() {
        setsockopt(&client, ReceiveLowMark, &room.len()).unwrap();
        let socket = SockRef::from(&client);
        while socket
            .recv_with_flags(&mut room, flags)
            .is_ok_and(|len| len > 0)
        {}
    }
}

/// Copies bytes between clients and a broker with tokio, and with buffers as large as those of nginx.
pub(crate) fn relay(address: &str, broker: SocketAddr) {
    let runtime = Builder::new_current_thread().enable_io().build().unwrap();
    runtime.block_on(async {
        let listener = tokio::net::TcpListener::bind(address).await.unwrap();
        SockRef::from(&listener).set_tcp_nodelay(true).unwrap();
        while let Ok((mut client, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut broker = tokio::net::TcpStream::connect(broker).await?;
                broker.set_nodelay(true)?;
                copy_bidirectional_with_sizes(&mut client, &mut broker, 16 << 10, 16 << 10).await
            });
        }
    });
}

sockopt_impl!(
    ReceiveLowMark,
    SetOnly,
    libc::SOL_SOCKET,
    libc::SO_RCVLOWAT,
    usize
);
