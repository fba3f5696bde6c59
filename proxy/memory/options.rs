//! The socket calls that size and empty buffers, for Linux and for other systems.

pub(crate) use system::{CAN_DISCARD, discard, wake_after};
pub(super) use system::{limit_unsent, set_receive_size, set_send_size};

#[cfg(all(target_os = "linux", not(portable)))]
mod system {
    use std::cell::RefCell;
    use std::io;
    use std::mem::MaybeUninit;

    use nix::sys::socket::{getsockopt, setsockopt};
    use socket2::SockRef;
    use tokio::net::TcpStream;

    use self::names::{BufferLock, ReceiveLowMark, WindowClamp};
    use crate::memory::allowance::MAX_BATCH;

    /// Lets a socket accept up to `bytes` that it cannot send yet. It has room while it holds less than half
    /// of them. Returns whether the system has such a limit.
    pub(crate) fn limit_unsent(socket: &TcpStream, bytes: usize) -> bool {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        SockRef::from(socket).set_tcp_notsent_lowat(bytes).is_ok()
    }

    /// Fixes the size of the send buffer. Linux doubles the value (socket(7)).
    pub(crate) fn set_send_size(socket: &TcpStream, size: usize) -> io::Result<()> {
        SockRef::from(socket).set_send_buffer_size(size / 2)
    }

    /// Fixes the size of the receive buffer, and lets the window follow it.
    ///
    /// SO_RCVBUF stops at `net.core.rmem_max`, often far below the sizes that the kernel itself chooses. Those
    /// are reached by a low-water mark, for which the kernel enlarges an unlocked buffer (Linux 5.14).
    pub(crate) fn set_receive_size(socket: &TcpStream, size: usize) -> io::Result<()> {
        let half = size / 2;
        SockRef::from(socket).set_recv_buffer_size(half)?;
        if SockRef::from(socket).recv_buffer_size()? < 2 * half
            && let Ok(locks) = getsockopt(socket, BufferLock)
        {
            setsockopt(socket, BufferLock, &(locks & !RECEIVE_LOCK))?;
            setsockopt(socket, ReceiveLowMark, &half)?;
            setsockopt(socket, ReceiveLowMark, &1)?;
            setsockopt(socket, BufferLock, &locks)?;
        }
        Ok(setsockopt(socket, WindowClamp, &size)?)
    }

    /// Discards up to `most` received bytes without copying them (tcp(7)).
    pub(crate) fn discard(socket: &TcpStream, most: usize) -> io::Result<usize> {
        thread_local! {
            /// Only its length matters. Nothing is written into it, so it takes no memory.
            static ROOM: RefCell<Box<[MaybeUninit<u8>]>> = RefCell::new(Box::new_uninit_slice(MAX_BATCH));
        }
        ROOM.with_borrow_mut(|room| {
            let room = room.get_mut(..most).expect("at most one batch");
            SockRef::from(socket).recv_with_flags(room, nix::libc::MSG_TRUNC)
        })
    }

    /// Lets a socket count as readable only with this many bytes, a full buffer, or the end of its stream.
    pub(crate) fn wake_after(socket: &TcpStream, bytes: usize) {
        let _ = setsockopt(socket, ReceiveLowMark, &bytes);
    }

    pub(crate) const CAN_DISCARD: bool = true;

    /// SOCK_RCVBUF_LOCK of linux/socket.h.
    const RECEIVE_LOCK: usize = 2;

    mod names {
        use nix::libc::{
            self, IPPROTO_TCP, SO_BUF_LOCK, SO_RCVLOWAT, SOL_SOCKET, TCP_WINDOW_CLAMP,
        };
        use nix::{getsockopt_impl, setsockopt_impl, sockopt_impl};

        sockopt_impl!(BufferLock, Both, SOL_SOCKET, SO_BUF_LOCK, usize);
        sockopt_impl!(ReceiveLowMark, SetOnly, SOL_SOCKET, SO_RCVLOWAT, usize);
        sockopt_impl!(WindowClamp, SetOnly, IPPROTO_TCP, TCP_WINDOW_CLAMP, usize);
    }
}

#[cfg(not(all(target_os = "linux", not(portable))))]
mod system {
    use std::io;

    use socket2::SockRef;
    use tokio::net::TcpStream;

    pub(crate) const CAN_DISCARD: bool = false;

    pub(crate) fn discard(_: &TcpStream, _: usize) -> io::Result<usize> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub(crate) fn wake_after(_: &TcpStream, _: usize) {}

    /// Only the size of the send buffer limits the unsent bytes.
    pub(crate) fn limit_unsent(_: &TcpStream, _: usize) -> bool {
        false
    }

    pub(crate) fn set_send_size(socket: &TcpStream, size: usize) -> io::Result<()> {
        SockRef::from(socket).set_send_buffer_size(size)
    }

    pub(crate) fn set_receive_size(socket: &TcpStream, size: usize) -> io::Result<()> {
        SockRef::from(socket).set_recv_buffer_size(size)
    }
}
