//! Accepts clients, as long as there are descriptors and memory for them.
//!
//! When memory is short, new clients wait in the kernel's queue, where they cost least. They are closed after a few
//! seconds, so that they can try another broker, and so that the queue has room for health checks.

use std::future::poll_fn;
use std::io;
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use socket2::SockRef;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::coop::has_budget_remaining;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tracing::{error, warn};

use super::PortState;
use crate::transport::descriptors::{DescriptorReserve, DescriptorUse};
use crate::transport::{FirstWindow, canonical};

/// What a listener asks about its clients. The defaults are for a process without a memory limit.
pub(crate) trait Reception {
    /// The accepted clients that will need a descriptor for their broker.
    fn without_broker(&self) -> u64;

    /// Serves a client.
    fn serve(&mut self, client: TcpStream, peer: SocketAddr);

    /// Whether another client fits into the memory.
    fn has_memory(&self) -> bool {
        true
    }

    /// The largest receive buffer with which the next client may begin.
    fn first_buffer(&self) -> usize {
        usize::MAX
    }

    /// How long a client may wait for memory.
    fn max_wait(&self) -> Duration {
        Duration::ZERO
    }

    /// Closes a client that has not identified itself and has been silent for long. Returns whether there was one.
    fn close_silent_client(&self, _in_favour_of: Newcomer) -> bool {
        false
    }

    /// Reports a client that is closed for lack of memory.
    fn report_no_memory(&self, _peer: SocketAddr) {}
}

/// What is known about a client that waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Newcomer {
    Silent,
    /// Its first bytes have arrived, so it is likely to identify itself at once.
    Ready,
    /// There is no descriptor to accept it and look.
    Unseen,
}

/// Accepts clients for a reception whenever the port is open, until `stop` is cancelled.
pub(crate) async fn accept_for(
    listener: TcpListener,
    mut port: PortState,
    stop: CancellationToken,
    reception: impl Reception,
) {
    let mut acceptor = Acceptor {
        window: FirstWindow::of(&listener),
        listener,
        reception,
        reserve: DescriptorReserve::read(),
        lacks_descriptors: false,
        waiting_since: None,
        warned_at: None,
    };

    loop {
        let is_open = port.is_open();
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            () = port.changed() => {}
            () = acceptor.accept_all(), if is_open => {}
        }

        // tokio never forgets that a socket has been shut down, and would report it as ready for ever.
        acceptor.listener = match acceptor.listener.into_std().and_then(TcpListener::from_std) {
            Ok(listener) => listener,
            Err(error) => return error!(%error, "cannot accept clients"),
        };
        acceptor.waiting_since = None;
    }
}

struct Acceptor<R> {
    listener: TcpListener,
    window: FirstWindow,
    reception: R,
    reserve: DescriptorReserve,
    /// Whether the last client took a reserved descriptor.
    lacks_descriptors: bool,
    /// Since when clients have waited for memory. No client in the queue has waited longer.
    waiting_since: Option<Instant>,
    warned_at: Option<Instant>,
}

impl<R: Reception> Acceptor<R> {
    /// Never returns. It yields at the end of each time slice, so a storm of clients does not hide a stop.
    async fn accept_all(&mut self) {
        loop {
            self.accept_one().await;
        }
    }

    async fn accept_one(&mut self) {
        self.wait_for_a_descriptor().await;
        self.window
            .set(&self.listener, self.reception.first_buffer());
        let (client, peer) = match self.next_client().await {
            Ok((client, peer)) => (client, canonical(peer)),
            // The client closed the connection before it was accepted.
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => return,
            // Another thread has just closed the port.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                return sleep(BACK_OFF).await;
            }
            Err(error) => {
                self.warn(&error);
                return sleep(BACK_OFF).await;
            }
        };

        self.lacks_descriptors = self.reserve.includes(&client, self.client_use());
        if self.lacks_descriptors {
            self.warn(&Errno::MFILE.into());
            // One client above the reserve is accepted for each listener, but the reserve for brokers stays free.
            if self.reserve.includes(&client, DescriptorUse::Broker) {
                return;
            }
        }

        if self.wait_for_memory(&client).await {
            self.window.keep(&client);
            self.reception.serve(client, peer);
        } else {
            self.reception.report_no_memory(peer);
        }
    }

    async fn next_client(&mut self) -> io::Result<(TcpStream, SocketAddr)> {
        poll_fn(|cx| {
            let accepted = self.listener.poll_accept(cx);
            // At the end of a time slice, the listener is pending although clients wait.
            if accepted.is_pending() && has_budget_remaining() {
                self.waiting_since = None;
            }
            accepted
        })
        .await
    }

    async fn wait_for_a_descriptor(&mut self) {
        while self.lacks_descriptors
            && self
                .reserve
                .includes_next(&self.listener, self.client_use())
        {
            if self.has_waiting_client() && self.reception.close_silent_client(Newcomer::Unseen) {
                yield_now().await;
            } else {
                sleep(BACK_OFF).await;
            }
        }
    }

    /// Returns whether the client fits, or has replaced a silent one.
    async fn wait_for_memory(&mut self, client: &TcpStream) -> bool {
        while !self.reception.has_memory() && !self.reception.close_silent_client(newcomer(client))
        {
            let since = *self.waiting_since.get_or_insert_with(Instant::now);
            let left = self.reception.max_wait().saturating_sub(since.elapsed());
            if left.is_zero() {
                return false;
            }
            sleep(left.min(BACK_OFF)).await;
        }
        true
    }

    fn client_use(&self) -> DescriptorUse {
        let expected = 1 + self.reception.without_broker();
        DescriptorUse::Client { expected }
    }

    fn has_waiting_client(&self) -> bool {
        let mut listeners = [PollFd::new(&self.listener, PollFlags::IN)];
        poll(&mut listeners, Some(&Timespec::default())) == Ok(1)
    }

    fn warn(&mut self, error: &io::Error) {
        if self.warned_at.is_none_or(|at| at.elapsed() >= QUIET) {
            warn!(%error, "cannot accept clients");
            self.warned_at = Some(Instant::now());
        }
    }
}

fn newcomer(client: &TcpStream) -> Newcomer {
    match SockRef::from(client).peek(&mut [MaybeUninit::uninit()]) {
        Ok(1..) => Newcomer::Ready,
        _ => Newcomer::Silent,
    }
}

/// The shortest time between two warnings.
const QUIET: Duration = Duration::from_secs(10);
/// The pause before the next check for free descriptors or memory.
const BACK_OFF: Duration = Duration::from_millis(100);
