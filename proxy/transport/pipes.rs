//! Pipes with which the kernel moves bytes between sockets without copying them.
//!
//! A pipe takes two descriptors and is needed only during a large payload, so each thread lends a few
//! pipes from a pool. Without a free pipe, bytes are copied as usual. That is always the case on
//! systems other than Linux, under gVisor, and with `--cfg portable`.

use std::cell::RefCell;
use std::io;
use std::os::fd::OwnedFd;
use std::task::{Context, Poll, ready};

use tokio::io::Interest;
use tokio::net::TcpStream;

use self::system::{open, splice};
use super::descriptors::DescriptorReserve;

/// A borrowed pipe.
#[derive(Debug)]
pub(crate) struct SplicePipe {
    /// None once the pipe has been returned.
    ends: Option<PipeEnds>,
    /// The number of bytes in the pipe.
    held: u32,
}

#[derive(Debug)]
struct PipeEnds {
    out_of: OwnedFd,
    into: OwnedFd,
}

impl SplicePipe {
    /// An empty pipe; none if this thread or the process has too many.
    pub(crate) fn borrow() -> Option<Self> {
        POOL.with_borrow_mut(|pool| {
            let ends = pool.spare.pop().or_else(|| pool.open())?;
            pool.lent += 1;
            Some(Self {
                ends: Some(ends),
                held: 0,
            })
        })
    }

    /// See [`Socket::poll_fill`](super::Socket::poll_fill).
    pub(crate) fn poll_fill(
        &mut self,
        cx: &mut Context<'_>,
        source: &TcpStream,
        len: usize,
    ) -> Poll<io::Result<usize>> {
        let Some(PipeEnds { into, .. }) = &self.ends else {
            return Poll::Ready(Ok(0));
        };

        // EAGAIN may mean that the pipe is full, so it must not clear the socket's readiness.
        if self.held > 0 {
            return match splice(source, into, len) {
                Err(error) if should_retry(&error) => Poll::Pending,
                moved => Poll::Ready(moved.inspect(|moved| self.held += *moved as u32)),
            };
        }

        loop {
            ready!(source.poll_read_ready(cx))?;
            let moved = source.try_io(Interest::READABLE, || splice(source, into, len));
            match moved {
                Err(error) if should_retry(&error) => {}
                moved => {
                    self.held = *moved.as_ref().unwrap_or(&0) as u32;
                    return Poll::Ready(moved);
                }
            }
        }
    }

    /// Moves bytes from the pipe to a socket.
    pub(crate) fn poll_empty(
        &mut self,
        cx: &mut Context<'_>,
        sink: &TcpStream,
    ) -> Poll<io::Result<usize>> {
        let held = self.held as usize;
        let Some(PipeEnds { out_of, .. }) = &self.ends else {
            return Poll::Ready(Ok(0));
        };
        loop {
            ready!(sink.poll_write_ready(cx))?;
            let moved = sink.try_io(Interest::WRITABLE, || splice(out_of, sink, held));
            match moved {
                Err(error) if should_retry(&error) => {}
                moved => {
                    self.held -= *moved.as_ref().unwrap_or(&0) as u32;
                    #[cfg(test)]
                    MOVED.set(MOVED.get() + *moved.as_ref().unwrap_or(&0) as u64);
                    return Poll::Ready(moved);
                }
            }
        }
    }
}

impl Drop for SplicePipe {
    /// Returns the pipe to the pool. A pipe that still holds bytes is closed.
    fn drop(&mut self) {
        let ends = self.ends.take().filter(|_| self.held == 0);
        // The pool no longer exists while the thread ends.
        let _ = POOL.try_with(|pool| {
            let mut pool = pool.borrow_mut();
            pool.lent = pool.lent.saturating_sub(1);
            if pool.spare.len() < MOST_SPARE {
                pool.spare.extend(ends);
            }
        });
    }
}

/// The Linux implementation.
#[cfg(all(target_os = "linux", not(portable)))]
mod system {
    use std::io;
    use std::os::fd::AsFd;

    use rustix::io::Errno;
    use rustix::pipe::{PipeFlags, SpliceFlags, fcntl_getpipe_size, fcntl_setpipe_size, pipe_with};

    use super::PipeEnds;
    use crate::transport::descriptors::{DescriptorReserve, DescriptorUse};

    /// Opens a pipe, unless its descriptors are reserved.
    pub(super) fn open() -> io::Result<PipeEnds> {
        // gVisor copies in any case, and its versions before February 2024 repeat the first 64 KiB of a splice.
        if crate::transport::system::is_gvisor() {
            return Err(Errno::NOSYS.into());
        }
        let (out_of, into) = pipe_with(PipeFlags::CLOEXEC | PipeFlags::NONBLOCK)?;
        if DescriptorReserve::read().includes(&into, DescriptorUse::Client { expected: 0 }) {
            return Err(Errno::MFILE.into());
        }
        // The kernel limits the pipe memory of unprivileged users (pipe(7)). Beyond that, new pipes have two
        // pages, and copying is several times cheaper.
        if fcntl_setpipe_size(&into, CAPACITY).or_else(|_| fcntl_getpipe_size(&into))?
            < MIN_CAPACITY
        {
            return Err(Errno::NOMEM.into());
        }
        Ok(PipeEnds { out_of, into })
    }

    /// The requested size of a pipe. Smaller pipes need more calls. Only root may request larger ones
    /// (`fs.pipe-max-size`).
    const CAPACITY: usize = 1 << 20;
    /// The smallest pipe that is worth using: the default size.
    const MIN_CAPACITY: usize = 64 << 10;

    /// Moves bytes between a socket and a pipe.
    pub(super) fn splice(from: impl AsFd, to: impl AsFd, len: usize) -> io::Result<usize> {
        let flags = SpliceFlags::NONBLOCK;
        rustix::pipe::splice(from, None, to, None, len, flags).map_err(|error| match error {
            // A sandbox or a seccomp profile may forbid the call.
            Errno::INVAL | Errno::NOSYS | Errno::PERM | Errno::ACCESS | Errno::OPNOTSUPP => {
                io::ErrorKind::Unsupported.into()
            }
            _ => error.into(),
        })
    }
}

/// Other systems have no splice.
#[cfg(not(all(target_os = "linux", not(portable))))]
mod system {
    use std::io;
    use std::os::fd::AsFd;

    use super::PipeEnds;

    pub(super) fn open() -> io::Result<PipeEnds> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub(super) fn splice(_: impl AsFd, _: impl AsFd, _: usize) -> io::Result<usize> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

fn should_retry(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted
    )
}

/// The number of pipes in use on this thread.
#[cfg(test)]
pub(crate) fn lent() -> usize {
    POOL.with_borrow(|pool| pool.lent)
}

/// The number of bytes that pipes have moved on this thread.
#[cfg(test)]
pub(crate) fn moved() -> u64 {
    MOVED.get()
}

#[cfg(test)]
thread_local! {
    static MOVED: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

/// The pipes of one thread.
#[derive(Debug)]
struct PipePool {
    /// Free pipes, all empty; at most [`MOST_SPARE`].
    spare: Vec<PipeEnds>,
    /// The number of pipes in use. With the free ones, they are at most [`DescriptorReserve::most_pipes`].
    lent: usize,
    /// The number of requests that get no new pipe, because the last attempt failed.
    pause: u8,
}

impl PipePool {
    fn open(&mut self) -> Option<PipeEnds> {
        if self.pause > 0 {
            self.pause -= 1;
            return None;
        }
        let is_allowed = self.lent < DescriptorReserve::read().most_pipes();
        let opened = is_allowed.then(open).and_then(Result::ok);
        if opened.is_none() {
            self.pause = u8::MAX;
        }
        opened
    }
}

thread_local! {
    static POOL: RefCell<PipePool> = const {
        RefCell::new(PipePool {
            spare: Vec::new(),
            lent: 0,
            pause: 0,
        })
    };
}

/// The maximum number of free pipes in the pool.
const MOST_SPARE: usize = 16;
