//! The parts of a connection on which its login, its shutdown and its end all act.

use std::sync::Arc;

use gate::{Ending, Gate, Reason, Side};

use super::directions::Directions;
use super::timers::Timers;
use crate::relay::Relay;
use crate::relay::closing::{Closing, ClosingEvent};
use crate::relay::record::ConnectionRecord;
use crate::services::telemetry::{Incident, Milestone};
use crate::sockets::upstream::UpstreamEntry;
use crate::transport::{Socket, SocketOption};

/// The sockets and the gate of one connection, with what it has in all its stages.
pub(in crate::relay) struct ConnectionParts<S: Socket> {
    /// Declared before `directions`, so that it is dropped before the broker's socket.
    pub(in crate::relay) entry: Option<Box<UpstreamEntry>>,
    pub(in crate::relay) directions: Directions<S>,
    pub(in crate::relay) gate: Box<dyn Gate>,
    pub(in crate::relay) closing: Closing,
    pub(in crate::relay) timers: Timers,
    /// The metrics and log lines of this connection.
    pub(in crate::relay) record: ConnectionRecord,
    pub(in crate::relay) shared: Arc<Relay>,
}

impl<S: Socket> ConnectionParts<S> {
    pub(in crate::relay) fn handle(&mut self, event: ClosingEvent) {
        self.closing.handle(event, &mut *self.gate);
    }

    /// Ends a connection without its broker. The client sees the end of the stream, without an error message.
    pub(in crate::relay) fn end_without_broker(&mut self, ending: Ending) {
        self.entry = None;
        self.directions.withdraw_login(&*self.gate);
        self.directions.set_broker(None);
        self.handle(ClosingEvent::Abandoned(ending));
    }

    /// Treats a peer as if it had reset its connection, although its socket shows nothing.
    pub(in crate::relay) fn give_up(&mut self, side: Side) {
        // This frees the unsent bytes as soon as the socket is closed.
        self.directions.set(side, SocketOption::Abort);
        self.directions.of(side).source().abandon();
        self.handle(ClosingEvent::PeerDisconnected(side, Reason::Reset));
    }

    #[inline]
    pub(in crate::relay) fn has_broker_spoken(&mut self) -> bool {
        self.directions.of(Side::Broker).source().received() > 0
    }

    /// Logs a step of the connection if it is traced.
    pub(in crate::relay) fn reached(&self, milestone: Milestone<'_>) {
        self.record.reached(milestone, Some(&*self.gate));
    }

    pub(in crate::relay) fn report(&mut self, incident: Incident<'_>) {
        self.record.incident(incident, Some(&*self.gate));
    }
}
