//! One client and its broker connection, from accept to close. It may use `sockets` and everything below that.
//!
//! The relay owns sockets, buffers, back-pressure, half close and timeouts. It parses no frames: the gate
//! decides what happens to the bytes. The broker is dialled for the first bytes that the gate forwards, so a client that is
//! refused earlier never reaches the broker.
//!
//! | folder | job |
//! | --- | --- |
//! | `start` | takes a connection from its accept to the broker's answer |
//! | `pump` | runs it turn by turn, and calls all the others |
//! | `forwarder` | moves the bytes of one direction |
//! | `admission` | holds a login for `--deny`, `--connections` or a debt |
//! | `quota` | delays messages for `--rate` |
//! | `closing` | decides how the connection ends |
//! | `shutdown` | chooses its moment in a drain |
//! | `record` | passes what happens to the log, the metrics and the traffic tables |

mod admission;
mod closing;
mod forwarder;
mod pump;
mod quota;
mod record;
mod shutdown;
mod start;

#[cfg(test)]
mod tests;

use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use gate::protocols::Settings;
use gate::{Ceiling, Ending, Reason};
use tokio::net::TcpStream;

use self::pump::task::run_relay;
use self::record::ConnectionRecord;
use self::start::establish::establish;
use self::start::eviction::within_memory;
use self::start::handshake::Handshake;
pub(crate) use self::start::reception::ClientReception;
use self::start::start_client;
use self::start::time_share::Ticket;
pub(crate) use self::start::time_share::TimeShare;
use crate::services::Services;
use crate::services::boxed::box_in_place;
use crate::services::logins::UnidentifiedSlot;
use crate::services::memory::{Memory, Reservation};
use crate::services::telemetry::Milestone;
use crate::settings::cli::Flags;
use crate::sockets::upstream::{BrokerLeg, Route};

/// What all connections share.
#[derive(Debug)]
pub(crate) struct Relay {
    pub(crate) services: Arc<Services>,
    /// The command line. What a reload can change is in the settings.
    pub(crate) flags: Flags,
}

impl Relay {
    /// The settings for new gates.
    fn settings(&self) -> Arc<Settings> {
        self.services.settings.current()
    }

    #[inline]
    fn memory(&self) -> &Memory {
        &self.services.memory
    }

    /// Whether `--max-connections` has no room for a denied login. The other denied ones do not count.
    fn is_full(&self) -> bool {
        let most = self.flags.max_connections;
        let denied = || self.services.pending_clients.unidentified.denied();
        most > 0 && self.memory().connected().saturating_sub(denied()) >= most
    }

    /// The record of the next connection.
    fn new_record(&self, peer: SocketAddr) -> Box<ConnectionRecord> {
        let accepted = &self.services.pending_clients.accepted_total;
        let connection = 1 + accepted.fetch_add(1, Relaxed) as u64;
        ConnectionRecord::new(&self.services, connection, peer)
    }

    /// Awaits `future` until the handshake times out or the program shuts down.
    async fn within_handshake<T>(
        &self,
        handshake: &mut Handshake,
        mut future: Pin<&mut impl Future<Output = T>>,
    ) -> Result<T, Ending> {
        let limited = poll_fn(|cx| handshake.poll_within(cx, future.as_mut(), None));
        self.unless_draining(limited).await
    }

    /// Awaits a step of a connection's start until the program shuts down.
    async fn unless_draining<T>(
        &self,
        step: impl Future<Output = Result<T, Ending>>,
    ) -> Result<T, Ending> {
        tokio::select! {
            biased;
            result = step => result,
            () = self.services.lifecycle.draining.cancelled() => Err(Ending::ours(Reason::Drain)),
        }
    }
}

/// Serves one client in a task on this thread. A panic ends only this connection.
pub(crate) fn serve_client(
    shared: &Arc<Relay>,
    route: &Arc<Route>,
    leg: Option<Arc<BrokerLeg>>,
    ticket: Option<Ticket>,
    client: TcpStream,
    peer: SocketAddr,
) {
    let record = shared.new_record(peer);
    record.reached(Milestone::Accepted, None);
    let (connection, _) = record.client();

    let (slot, others) = Counted::new(shared.memory().clients());
    let unidentified = &shared.services.pending_clients.unidentified;
    if let most @ 1.. = shared.flags.max_connections
        && others >= most
        && others.saturating_sub(unidentified.denied()) >= most
        && let ceiling = Ceiling::new("--max-connections", most)
        && !unidentified.close_undenied(ceiling)
    {
        return record.close_early(Ending::ours(Reason::TooManyConnections), Some(ceiling));
    }

    let deadline = record.accepted_at() + shared.flags.handshake_timeout;
    let unidentified_slot = UnidentifiedSlot::new(unidentified, connection);
    let handshake = Handshake::until(deadline, Some(unidentified_slot));

    let (without_broker, _) = Counted::new(&shared.services.pending_clients.without_broker);
    let memory = shared.memory();
    let cost = route.client_cost();
    let needs = Needs {
        ticket,
        handshake: memory.reserve(cost.of_handshake()),
        broker: BrokerNeeds {
            _descriptor: without_broker,
            _memory: memory.reserve(cost.of_dial()),
        },
    };

    let context = Arc::clone(shared);
    let route = Arc::clone(route);
    let starting = box_in_place(|| async move {
        let (started, leg) =
            start_client(&context, &route, leg, client, record, handshake, needs).await?;
        let mut pump = establish(&context, started, &leg.broker).await?;
        pump.keep_slot(slot);
        Some(pump)
    });

    let starting = within_memory(shared, (connection, peer), Box::into_pin(starting));
    let connections = &shared.services.lifecycle.connections;
    connections.spawn(run_relay(starting));
}

/// What a new client will need. The listener counts each part as taken, until it is dropped.
struct Needs {
    /// For the time that its TLS handshakes take; none without TLS.
    ticket: Option<Ticket>,
    /// Until TLS and WebSocket have begun.
    handshake: Reservation,
    broker: BrokerNeeds,
}

/// Until the broker is connected.
struct BrokerNeeds {
    _descriptor: Counted,
    _memory: Reservation,
}

/// Counts a client until this is dropped.
struct Counted(Arc<AtomicUsize>);

impl Counted {
    /// Also returns the count without this client.
    fn new(count: &Arc<AtomicUsize>) -> (Self, usize) {
        (Self(Arc::clone(count)), count.fetch_add(1, Relaxed))
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}
