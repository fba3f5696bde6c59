//! The kernel's buffers of a socket.
//!
//! For a distant peer, the kernel enlarges them as speed and distance require. That is left to it while the
//! budget covers the growth: once a size has been set, the kernel no longer adapts it. Errors are ignored
//! here, because the next read or write reports a broken socket.

use std::io;
use std::task::{Context, Poll, ready};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::ioctl_fionread;
use socket2::SockRef;
use tokio::io::Interest;
use tokio::net::TcpStream;

use super::budget::{BUDGET, Loan, Pace};
use super::options::{set_receive_size, set_send_size};

/// One buffer of a socket. Its size is at most [`BASE`] plus the loan.
#[derive(Debug)]
pub(super) struct SocketBuffer {
    kind: BufferKind,
    loan: Loan,
    /// Whether sizegate has set the size.
    is_fixed: bool,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum BufferKind {
    Receive,
    /// From a peer on this host. The kernel would open the window to megabytes at once, and a window cannot
    /// be taken back: segments beyond the buffer are dropped. So sizegate sets the size from the start.
    LocalReceive,
    Send,
    /// Towards a peer on this host. The buffer is large from the start, but holds more than the unsent bytes
    /// only if the host is so short of memory that it drops segments.
    LocalSend,
}

impl SocketBuffer {
    pub(super) fn new(kind: BufferKind) -> Self {
        Self {
            kind,
            loan: Loan::default(),
            is_fixed: false,
        }
    }

    pub(super) fn has_loan(&self) -> bool {
        self.loan.bytes() > 0
    }

    /// Borrows what the kernel has added to the buffer, and takes away what the budget does not cover.
    pub(super) fn cover_growth(&mut self, socket: &TcpStream, pace: Pace) {
        match self.kind {
            _ if self.is_fixed => {}
            BufferKind::LocalSend if !BUDGET.is_spent() => {}
            BufferKind::LocalSend | BufferKind::LocalReceive => self.fix(socket, BASE),
            BufferKind::Send | BufferKind::Receive => {
                let size = self.size(socket);
                if size > self.covered() {
                    self.loan.raise(size - BASE, pace);
                }
                if size > self.covered() {
                    self.fix(socket, self.covered());
                }
            }
        }
    }

    /// Enlarges a buffer that the kernel no longer adapts for batches of this size, as far as the budget allows.
    pub(super) fn enlarge(&mut self, socket: &TcpStream, batch: usize, pace: Pace) {
        let wanted = match self.kind {
            BufferKind::Receive | BufferKind::Send => 8 * batch,
            BufferKind::LocalReceive if pace == Pace::Slow => BASE,
            BufferKind::LocalReceive if BUDGET.is_scarce() => 2 * batch,
            BufferKind::LocalReceive => 4 * batch,
            BufferKind::LocalSend => 2 * batch,
        };
        let before = self.covered();
        if self.is_fixed && wanted > before {
            self.loan.raise(wanted - BASE, pace);
            if self.covered() > before {
                self.fix(socket, self.covered());
                self.loan.lower(self.size(socket).max(before) - BASE);
            }
        }
    }

    /// Returns the loan, unless the bytes in the buffer need it.
    pub(super) fn repay(&mut self, socket: &TcpStream) {
        let is_unread = || ioctl_fionread(socket).is_ok_and(|bytes| bytes > 0);
        match self.kind {
            _ if !self.has_loan() => {}
            BufferKind::Receive | BufferKind::LocalReceive if is_unread() => {}
            BufferKind::Receive | BufferKind::LocalReceive => {
                self.fix(socket, BASE);
                self.loan.lower(0);
            }
            BufferKind::Send | BufferKind::LocalSend => {
                self.fix(socket, BASE);
                if has_room(socket) {
                    self.loan.lower(0);
                } else {
                    self.fix(socket, self.covered());
                }
            }
        }
    }

    fn covered(&self) -> usize {
        BASE + self.loan.bytes()
    }

    fn size(&self, socket: &TcpStream) -> usize {
        let size = match self.kind {
            BufferKind::Receive | BufferKind::LocalReceive => {
                SockRef::from(socket).recv_buffer_size()
            }
            BufferKind::Send | BufferKind::LocalSend => SockRef::from(socket).send_buffer_size(),
        };
        size.unwrap_or(0)
    }

    fn fix(&mut self, socket: &TcpStream, size: usize) {
        let _ = match self.kind {
            BufferKind::Receive | BufferKind::LocalReceive => set_receive_size(socket, size),
            BufferKind::Send | BufferKind::LocalSend => set_send_size(socket, size),
        };
        self.is_fixed = true;
    }
}

/// Whether both ends of a connection are on this host, so that no bytes are in flight between them.
pub(super) fn is_local(socket: &TcpStream) -> bool {
    socket.peer_addr().is_ok_and(|peer| {
        let is_own = || socket.local_addr().is_ok_and(|own| own.ip() == peer.ip());
        peer.ip().to_canonical().is_loopback() || is_own()
    })
}

/// Whether a socket has room for more bytes, or is broken.
pub(super) fn has_room(socket: &TcpStream) -> bool {
    let at_once = Timespec::default();
    poll(&mut [PollFd::new(socket, PollFlags::OUT)], Some(&at_once)) != Ok(0)
}

/// Waits until a socket [has room](has_room). tokio by itself assumes that until a write has failed.
pub(super) fn poll_room(cx: &mut Context<'_>, socket: &TcpStream) -> Poll<()> {
    let check = || match has_room(socket) {
        true => Ok(()),
        false => Err(io::ErrorKind::WouldBlock.into()),
    };
    while ready!(socket.poll_write_ready(cx)).is_ok()
        && socket.try_io(Interest::WRITABLE, check).is_err()
    {}
    Poll::Ready(())
}

/// The size of a buffer without a loan: Linux's default for receiving. A smaller buffer may not hold one
/// loopback segment, and the sender then waits for a timer before each one.
const BASE: usize = 128 << 10;
