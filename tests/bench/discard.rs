//! The least that refusing can cost: a reader that lets the kernel discard all input.

use std::mem::MaybeUninit;
use std::net::TcpListener;

use nix::sys::socket::setsockopt;
use nix::{libc, setsockopt_impl, sockopt_impl};
use socket2::SockRef;

/// Discards what clients send to this address, one client after the other.
pub(crate) fn serve(address: &str) {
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

sockopt_impl!(
    ReceiveLowMark,
    SetOnly,
    libc::SOL_SOCKET,
    libc::SO_RCVLOWAT,
    usize
);
