//! Decides when a shutdown stops waiting for a client to close. It has no sockets and no clock.
//!
//! The ports are closed during a shutdown, and many idle clients read their socket only much later. An open socket does
//! two things for such a client: its output is resent, and its writes do not fail. So the wait ends once its host has all
//! output, unless the client is still writing, and would drop something after a failed write.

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
    /// When the wait can be over at the earliest; none if the system cannot tell.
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
        if !self.is_behind {
            return Some(now);
        }

        let quiet_at = now + MAX_SILENCE.saturating_sub(socket.since_data);
        Some(quiet_at.max(self.began + FIRST_ANSWER))
    }
}

/// A client that has sent nothing for this long is not working through its backlog.
const MAX_SILENCE: Duration = Duration::from_secs(1);
/// The time for a client to acknowledge the first delivery of a backlog that has only just arrived.
const FIRST_ANSWER: Duration = Duration::from_millis(200);
const MIN_PAUSE: Duration = Duration::from_millis(10);
