//! The one machine that decides how a connection ends. It has no sockets and no clock.
//!
//! When a peer or the gate has ended the connection, the remaining output is sent, and further input is
//! discarded for `--linger`. Then the sockets are closed. A socket closed with unread input would send a reset,
//! which can destroy the last output. What the peers are sent is left to the gate.

use gate::{Ending, Gate, PerSide, Reason, Side};

/// How far a connection has ended.
#[derive(Debug, Default)]
pub(super) struct Closing {
    stage: ClosingStage,
    /// The first reason for the end.
    ending: Option<Ending>,
    sides: PerSide<SideEnd>,
}

/// The stage of a connection.
///
/// ```text
///          Shutdown                no frame in flight
///   Open ------------> HangingUp ----------------------> Lingering --both peers have closed--> (over)
///     |                                                    ^   |
///     +---the gate ends it, the broker leaves,-------------+   +--`--linger` has passed------> (cut)
///         or the client is unreachable
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum ClosingStage {
    /// Bytes are relayed. A client that has ended only its own stream may still receive.
    #[default]
    Open,
    HangingUp,
    Lingering,
}

#[derive(Debug, Default)]
struct SideEnd {
    stream: StreamState,
    presence: PeerState,
    /// Whether its socket has been read to the end.
    is_exhausted: bool,
}

/// The state of the bytes from one side. It only moves to the right.
///
/// ```text
/// Open --the client's bytes end, the gate has last words--> Settling --the gate ends it--> Flushing --> Sent
///   +--the gate ends it, the bytes end, or their receiver is unreachable--------------------^
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StreamState {
    /// The gate decides on the bytes.
    #[default]
    Open,
    /// The gate closes the connection with the broker, in the client's place.
    Settling,
    /// The last output is sent, and input is discarded.
    Flushing,
    /// Input is discarded.
    Sent,
}

/// What is known about a peer. Its last bytes may still wait to be read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum PeerState {
    #[default]
    Present,
    /// It sends nothing more, but may still receive.
    Finished,
    Unreachable,
}

/// What can bring a connection closer to its end.
#[derive(Clone, Copy, Debug)]
pub(super) enum ClosingEvent {
    /// A peer has closed or broken its connection. Its last bytes are still to be read.
    HungUp(Side, Reason),
    /// The last byte of a side has been read, between two steps or in dropped bytes.
    Exhausted(Side, Reason),
    /// The same, in a frame that was forwarded in part. Nothing can follow such a frame.
    CutOff(Side, Reason),
    /// The gate has decided to end the connection, and only waits for the last answers.
    GateEnds(Ending),
    /// The gate has ended the stream of a side.
    StreamEnded(Side, Ending),
    /// The last output of a side's stream has been sent.
    Flushed(Side),
    /// It is this connection's turn in the shutdown.
    Shutdown,
    /// No frame is in flight.
    Quiet,
    /// Nothing more is forwarded, and the broker connection is closed or never made.
    Abandoned(Ending),
}

impl Closing {
    pub(super) fn handle(&mut self, event: ClosingEvent, gate: &mut dyn Gate) {
        match event {
            ClosingEvent::HungUp(side, reason) => self.hung_up(side, reason, gate),
            ClosingEvent::Exhausted(side, reason) | ClosingEvent::CutOff(side, reason) => {
                self.hung_up(side, reason, gate);
                let end = self.sides.of_mut(side);
                assert!(!end.is_exhausted, "a stream ends once");
                end.is_exhausted = true;
                // RabbitMQ drops unprocessed messages if a client's stream ends without a close.
                let may_settle = matches!(event, ClosingEvent::Exhausted(Side::Client, _));
                if may_settle && end.stream == StreamState::Open && gate.client_left() {
                    end.stream = StreamState::Settling;
                    self.stage = ClosingStage::Lingering;
                } else {
                    self.end_stream(side);
                }
            }
            ClosingEvent::GateEnds(ending) => self.gate_ends(ending, gate),
            ClosingEvent::StreamEnded(side, ending) => {
                self.gate_ends(ending, gate);
                self.end_stream(side);
            }
            ClosingEvent::Flushed(side) => {
                assert_eq!(self.stream(side), StreamState::Flushing);
                self.sides.of_mut(side).stream = StreamState::Sent;
            }
            ClosingEvent::Shutdown => {
                gate.hang_up();
                self.stage = self.stage.max(ClosingStage::HangingUp);
            }
            ClosingEvent::Quiet => self.linger(Ending::ours(Reason::Drain), gate),
            ClosingEvent::Abandoned(ending) => {
                self.linger(ending, gate);
                self.sides.client.stream = StreamState::Sent;
                self.sides.broker = SideEnd {
                    stream: self.sides.broker.stream.max(StreamState::Flushing),
                    presence: PeerState::Unreachable,
                    is_exhausted: true,
                };
            }
        }
        let PerSide { client, broker } = &self.sides;
        if broker.presence == PeerState::Unreachable
            || broker.is_exhausted && client.stream == StreamState::Settling
        {
            self.end_stream(Side::Client);
        } else if client.presence == PeerState::Unreachable
            && client.stream >= StreamState::Flushing
        {
            // Until then, the gate may need the broker's answers.
            self.end_stream(Side::Broker);
        }
    }

    /// Records a reason for the end, unless there is an earlier one.
    pub(super) fn record(&mut self, ending: Ending, gate: &dyn Gate) {
        // The gate comes first: a side may leave because the gate has closed the connection.
        let decided = gate.ending().filter(|it| *it != CLIENT_CLOSED);
        self.ending = self.ending.or(decided).or(Some(ending));
    }

    /// Replaces the reason for the end by a more exact one.
    pub(super) fn revise(&mut self, ending: Ending) {
        self.ending = Some(ending);
    }

    /// Why the connection ended.
    pub(super) fn ending(&self) -> Ending {
        match (self.ending, self.stage) {
            (Some(ending), _) => ending,
            (None, ClosingStage::Open) => CLIENT_CLOSED,
            (None, _) => Ending::ours(Reason::Drain),
        }
    }

    #[inline]
    pub(super) fn stream(&self, from: Side) -> StreamState {
        self.sides.of(from).stream
    }

    pub(super) fn is_exhausted(&self, side: Side) -> bool {
        self.sides.of(side).is_exhausted
    }

    pub(super) fn has_left(&self, side: Side) -> bool {
        self.sides.of(side).presence > PeerState::Present
    }

    #[inline]
    pub(super) fn is_unreachable(&self, side: Side) -> bool {
        self.sides.of(side).presence == PeerState::Unreachable
    }

    pub(super) fn is_hanging_up(&self) -> bool {
        self.stage == ClosingStage::HangingUp
    }

    /// Whether `--linger` bounds the remaining time.
    #[inline]
    pub(super) fn is_lingering(&self) -> bool {
        self.stage == ClosingStage::Lingering
    }

    /// Whether the last bytes of a peer that has left are still on their way. `--linger` then begins again
    /// whenever their receiver reads.
    pub(super) fn is_delivering(&self, from: Side) -> bool {
        self.is_lingering()
            && self.has_left(from)
            && self.stream(from) < StreamState::Sent
            && !self.is_unreachable(from.other())
    }

    /// Whether the sending side towards the receiver of a stream is to be shut. A half close is passed on at once;
    /// otherwise both are shut together.
    pub(super) fn shuts(&self, from: Side) -> bool {
        let end = self.sides.of(from);
        end.stream == StreamState::Sent
            && (end.is_exhausted || self.stream(from.other()) == StreamState::Sent)
    }

    /// Whether all output has been sent.
    pub(super) fn is_whole(&self) -> bool {
        [Side::Client, Side::Broker].map(|side| self.stream(side)) == [StreamState::Sent; 2]
    }

    /// Whether the sockets can be closed.
    #[inline]
    pub(super) fn is_over(&self) -> bool {
        self.sides.client.is_exhausted && self.sides.broker.is_exhausted && self.is_whole()
    }

    fn hung_up(&mut self, side: Side, reason: Reason, gate: &dyn Gate) {
        let presence = match reason {
            Reason::Closed | Reason::WebSocket => PeerState::Finished,
            _ => PeerState::Unreachable,
        };
        let end = self.sides.of_mut(side);
        end.presence = end.presence.max(presence);
        match Ending::by(side, reason) {
            CLIENT_CLOSED => self.record(CLIENT_CLOSED, gate),
            ending => self.linger(ending, gate),
        }
    }

    /// In a shutdown, frames in flight have more time than `--linger`.
    fn gate_ends(&mut self, ending: Ending, gate: &dyn Gate) {
        match self.stage {
            ClosingStage::HangingUp => self.record(ending, gate),
            _ => self.linger(ending, gate),
        }
    }

    fn linger(&mut self, ending: Ending, gate: &dyn Gate) {
        self.record(ending, gate);
        self.stage = ClosingStage::Lingering;
    }

    fn end_stream(&mut self, from: Side) {
        let end = self.sides.of_mut(from);
        end.stream = end.stream.max(StreamState::Flushing);
    }
}

const CLIENT_CLOSED: Ending = Ending {
    side: Some(Side::Client),
    reason: Reason::Closed,
};
