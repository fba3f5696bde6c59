//! The end of a connection: its stages, its reason and its deadline.
//!
//! When a side or the gate has ended the connection, the remaining output is sent, and further input is
//! discarded for a limited time. Then the sockets are closed. A socket closed with unread input would send
//! a reset, which can destroy the last output. What the peers are sent is left to the gate.

use std::time::Duration;

use gate::{Ending, Gate, Reason, Side};
use tokio::time::Instant;

use super::forwarder::{Forwarder, SinkShutdown};
use super::timers::{Timer, Timers};

/// The stage of a connection.
///
/// ```text
///          Timer::HangUp                  no frame in flight
///   Open ----------------> HangingUp ------------------------> Lingering
///     |                        |                               ^   |
///     +------------------------|-------------------------------+   |
///       the gate ends it,      |                                   | both peers have
///       the broker leaves,     | Timer::Cut                        | closed, or
///       or a socket breaks     v                                   v Timer::Cut
///                              ( the sockets are closed            )
/// ```
///
/// | timer | starts | fires |
/// | --- | --- | --- |
/// | `HangUp` | when the shutdown begins | at this connection's turn within `--drain-timeout` |
/// | `Cut` | on entering `HangingUp` | `--linger` after the end of `--drain-timeout` |
/// | `Cut` | on entering `Lingering` | after `--linger`, unless it is due earlier |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CloseState {
    /// Bytes are relayed. A client that has ended only its own stream may still receive.
    Open,
    /// sizegate shuts down, and waits for frames in flight.
    HangingUp,
    /// The last output is sent, and the peers have time to close.
    Lingering,
}

/// The state machine that ends one connection.
#[derive(Debug)]
pub(super) struct Closing {
    state: CloseState,
    /// The first reason for the end.
    ending: Option<Ending>,
    /// The reason if neither a side nor the gate gives one.
    fallback: Ending,
}

impl Closing {
    pub(super) fn new() -> Self {
        Self {
            state: CloseState::Open,
            ending: None,
            fallback: CLIENT_CLOSED,
        }
    }

    /// Whether `--linger` bounds the remaining time.
    pub(super) fn is_lingering(&self) -> bool {
        self.state == CloseState::Lingering
    }

    /// Records a reason for the end, unless there is an earlier one.
    pub(super) fn record(&mut self, ending: Ending) {
        self.ending.get_or_insert(ending);
    }

    /// Why the connection ended.
    pub(super) fn ending(&self, gate: &dyn Gate) -> Ending {
        self.ending.or(gate.ending()).unwrap_or(self.fallback)
    }

    /// Ends the connection for a shutdown that closes all sockets at `cut`.
    pub(super) fn hang_up(&mut self, gate: &mut dyn Gate, timers: &mut Timers, cut: Instant) {
        gate.hang_up();
        if self.state == CloseState::Open {
            self.state = CloseState::HangingUp;
            self.fallback = Ending::ours(Reason::Drain);
            timers.set_at_latest(Timer::Cut, cut);
        }
    }

    /// Takes the transition that the gate and the two directions call for.
    #[inline]
    pub(super) fn advance(
        &mut self,
        gate: &dyn Gate,
        [to_broker, to_client]: [&mut Forwarder; 2],
        timers: &mut Timers,
        linger: Duration,
    ) {
        let decided = gate.ending();
        let is_healthy = decided.is_none() && to_broker.is_healthy() && to_client.is_healthy();
        if is_healthy && self.state == CloseState::Open {
            return;
        }
        // The gate comes first: a side may leave because the gate has closed the connection.
        self.ending = (self.ending)
            .or(decided.filter(|ending| *ending != CLIENT_CLOSED))
            .or(to_broker.cause())
            .or(to_client.cause());
        to_client.follow(to_broker);
        to_broker.follow(to_client);
        let lingers = match self.state {
            CloseState::Open => {
                decided.is_some() || !to_broker.is_half_closed() || !to_client.is_healthy()
            }
            CloseState::HangingUp => !to_broker.has_pending_data() && !to_client.has_pending_data(),
            CloseState::Lingering => false,
        };
        if lingers {
            self.state = CloseState::Lingering;
            timers.set_at_latest(Timer::Cut, Instant::now() + linger);
        }
    }

    /// Whether the client's stream ends now, although the gate still waits for the broker.
    ///
    /// The client would otherwise continue to send messages, which are dropped. If it is within a frame, it
    /// has to complete the frame, because the broker can be sent a close only after that.
    pub(super) fn dismisses_client(&self, gate: &dyn Gate, both: [&Forwarder; 2]) -> bool {
        self.state != CloseState::Open
            && both.into_iter().all(Forwarder::can_take_step)
            && gate.is_done_with_client()
    }
}

/// Both sinks are shut together, once both directions have sent all output.
pub(super) fn sink_shutdown(both: [&Forwarder; 2]) -> SinkShutdown {
    match both.into_iter().all(Forwarder::has_ended) {
        true => SinkShutdown::Now,
        false => SinkShutdown::Later,
    }
}

const CLIENT_CLOSED: Ending = Ending {
    side: Some(Side::Client),
    reason: Reason::Closed,
};
