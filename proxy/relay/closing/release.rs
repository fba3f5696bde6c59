//! Decides when a shutdown stops waiting for a client to close. It has no sockets and no clock.
//!
//! The ports are closed during a shutdown, and many idle clients read their socket only much later. An open socket does
//! two things for such a client: its output is resent, and its writes do not fail. So the wait ends once its host has all
//! output, unless the client may write again, and would drop something if that failed.

use std::time::Duration;

use tokio::time::Instant;

use crate::transport::TcpStatus;

/// A client whose broker has closed, and whose last output is in its socket.
#[derive(Clone, Copy, Debug)]
pub(super) struct LastClient {
    pub(super) socket: TcpStatus,
    /// Whether its host had all output before the end of the stream was sent. A device whose radio is off never
    /// acknowledges that end, which under TLS or WebSocket has bytes too.
    pub(super) has_output: bool,
    /// Whether it has yet to handle a delivery that no other client gets, or to read the reason for a refusal.
    pub(super) is_behind: bool,
    /// When its connection began to end.
    pub(super) began: Instant,
}

impl LastClient {
    /// When the wait can be over at the earliest; none if it takes all of `--linger`.
    pub(super) fn release_at(&self, linger: Duration, now: Instant) -> Option<Instant> {
        let socket = self.socket;
        if socket.received == 0 {
            return None;
        }
        // A host that has not answered for all of `--linger` has had its time.
        if socket.unanswered >= linger {
            return Some(now);
        }
        // An acknowledgement wakes no task. The looks become rarer, because a whole fleet may linger at once.
        if !self.has_output && !socket.has_delivered() {
            return Some(now + MIN_PAUSE.max((now - self.began) / 4));
        }
        // A handler may take seconds for one delivery, so a silence does not show that the client is done.
        (!self.is_behind).then_some(now)
    }
}

const MIN_PAUSE: Duration = Duration::from_millis(10);
