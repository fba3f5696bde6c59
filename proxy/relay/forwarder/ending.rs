//! The end of a forwarder: caused by its source, its sink, or the gate.

use gate::{Ending, Gate, Reason, Side};

use self::ForwarderState::{Draining, Finished, Open, Settling};
use super::sink::SinkState;
use super::splice::SpliceState;
use super::{Forwarder, RunningStep};

/// The state of a forwarder, with the reason for leaving `Open`.
///
/// ```text
/// Open --the client leaves, the gate has last words--> Settling
/// Open, Settling --the gate ends it, or the sink fails--> Draining
/// Open, Draining --the source ends--> Finished <--the broker leaves-- Settling
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ForwarderState {
    /// The gate decides on the bytes.
    Open,
    /// The client's stream has ended, and the gate still closes the connection with the broker.
    Settling(Ending),
    /// Nothing is forwarded; further input is discarded.
    Draining(Ending),
    /// The source has ended.
    Finished(Ending),
}

impl Forwarder {
    /// Why the forwarder has ended, or is about to.
    pub(in crate::relay) fn cause(&self) -> Option<Ending> {
        match self.state {
            Open => None,
            Settling(ending) | Draining(ending) | Finished(ending) => Some(ending),
        }
    }

    /// Whether the forwarder has sent all its output.
    pub(in crate::relay) fn has_ended(&self) -> bool {
        matches!(self.state, Draining(_) | Finished(_))
    }

    /// Whether the source still sends, and its bytes still reach the sink.
    pub(in crate::relay) fn is_healthy(&self) -> bool {
        self.state == Open && (self.sink != SinkState::Discarding || self.outlives_sink)
    }

    /// Whether the forwarder has ended only because its source closed its stream.
    pub(in crate::relay) fn is_half_closed(&self) -> bool {
        self.has_ended() && self.cause() == Some(Ending::by(self.from, Reason::Closed))
    }

    /// Ends the forwarder if the other direction shows that its sink is gone.
    pub(in crate::relay) fn follow(&mut self, other: &Self) {
        let broken = [Reason::Reset, Reason::Tls].map(|reason| Ending::by(other.from, reason));
        match (self.state, other.state) {
            (Settling(ending), Finished(_)) => self.finish(ending),
            (_, Draining(ending) | Finished(ending)) if broken.contains(&ending) => {
                self.end(ending);
            }
            _ => {}
        }
    }

    /// Handles the end of the source; returns whether the gate still has steps to take.
    ///
    /// RabbitMQ drops unprocessed messages if a client's stream ends without a close. So the gate may
    /// close the connection with the broker after the client's stream has ended.
    pub(super) fn handle_source_end(&mut self, reason: Reason, gate: &mut dyn Gate) -> bool {
        let ending = Ending::by(self.from, reason);
        // Nothing can follow a frame that was sent in part.
        let is_cut = matches!(self.run, RunningStep::Forward(_));
        let settles =
            !self.has_ended() && self.from == Side::Client && !is_cut && gate.client_left();
        if settles {
            self.state = Settling(ending);
            self.run = RunningStep::Idle;
            self.buffer = None;
        } else {
            self.finish(ending);
        }
        settles
    }

    /// Stops forwarding, unless that has happened already.
    pub(in crate::relay) fn end(&mut self, ending: Ending) {
        if !self.has_ended() {
            self.state = Draining(ending);
            self.run = RunningStep::Idle;
            self.inject = Vec::new();
            self.injected = 0;
            self.splicing = SpliceState::default();
        }
        self.discard();
    }

    /// Stops forwarding, but still sends the earlier frames that wait in the pipe.
    pub(super) fn end_after_pipe(&mut self, ending: Ending) {
        let splicing = std::mem::take(&mut self.splicing);
        self.end(ending);
        self.splicing = splicing;
    }

    /// Stops forwarding because the source has ended. Undecided bytes are discarded.
    pub(super) fn finish(&mut self, ending: Ending) {
        self.end_after_pipe(ending);
        self.state = Finished(self.cause().unwrap_or(ending));
    }
}
