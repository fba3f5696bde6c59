//! The one machine that decides how a connection ends. It has no sockets and no clock.
//!
//! When a peer or the gate has ended the connection, the remaining output is sent, and further input is
//! discarded for `--linger`. Then the sockets are closed. A socket closed with unread input would send a reset,
//! which can destroy the last output. What the peers are sent is left to the gate.
//!
//! A sender takes discarded input for a success, so a peer that loses messages is stopped sooner. An AMQP broker is no
//! longer read, and the client is reset. `linger` has the times for that. A shutdown waits only as long as
//! that can save something, which `release` decides.
//!
//! The pump and the forwarders report [events](ClosingEvent), and the pump returns when [`Closing::is_over`]. `steps` reports
//! the events that need a look at the whole connection, and carries out what the machine decides.

mod dismissal;
mod linger;
mod release;
pub(super) mod steps;

use gate::{Ceiling, Ending, Gate, PerSide, Phase, Reason, ShutdownCommand, Side};
use tokio::time::Instant;

use self::dismissal::EndCause;
use self::linger::{Linger, Look};
pub(super) use self::linger::{LingerStep, SocketView, TurnFacts};

/// How far a connection has ended.
#[derive(Debug, Default)]
pub(super) struct Closing {
    stage: ClosingStage,
    /// The first reason for the end; set at the latest when the connection lingers.
    ending: Option<Ending>,
    sides: PerSide<SideEnd>,
    /// Whether sizegate shuts down.
    is_draining: bool,
    /// Whether the client's last messages have waited for a rate.
    is_client_behind: bool,
    /// The client's bytes that were discarded after its stream had ended.
    discarded: u64,
    /// The count of deliveries that the broker does not take back, at the first [`ClosingEvent::DeliveriesLost`].
    settled_deliveries: Option<u16>,
    /// Whether the broker is no longer read, so that it loses no further deliveries.
    is_broker_stopped: bool,
    /// Whether sizegate has reset the client, so that it loses no further messages.
    is_client_dismissed: bool,
    /// Whether [`ClosingEvent::OutputArrived`] has come.
    has_client_output: bool,
    /// Whether the drain has found the client with deliveries that nobody else gets.
    has_client_backlog: bool,
    /// None until the first look.
    linger: Option<Box<Linger>>,
}

/// The stage of a connection. It only moves to the right.
///
/// ```text
///       DrainReached                    NothingInFlight              both peers have closed, or LingerExpired
/// Open --------------> FinishingFrames -----------------> Lingering ------------------------------------------> Over
///   |                                                         ^                                                  ^
///   +-- the gate ends it, the broker leaves, or the client ---+                                                  |
///       is unreachable                                                                                           |
///                                                                                                                |
/// any stage -- DrainTimedOut, HandshakeFailed, too many Discarded, or DrainBegan before the client's names ------+
/// any stage -- Evicted --> Evicted -- EvictionReported ----------------------------------------------------------+
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum ClosingStage {
    /// Bytes are relayed. A client that has ended only its own stream may still receive.
    #[default]
    Open,
    /// The frames in flight are completed, because sizegate shuts down.
    FinishingFrames,
    /// The last output is sent, and the peers have `--linger` to close.
    Lingering,
    /// Both sockets have been reset. Logging allocates, so the log line waits until the emergency is over.
    Evicted,
    /// The sockets are to be closed.
    Over,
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
/// Open --the client's bytes end, the gate has last words--> Parting ---the gate ends it--> Flushing --> Sent
///   +--the gate ends it, the bytes end, or their receiver is unreachable--------------------^
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StreamState {
    /// The gate decides on the bytes.
    #[default]
    Open,
    /// The gate closes the connection with the broker, on the client's behalf.
    Parting,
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
    PeerDisconnected(Side, Reason),
    /// The last byte of a side has been read, between two steps or in dropped bytes.
    Exhausted(Side, Reason),
    /// The last byte of a side has been read, in a frame that was forwarded in part. Nothing can follow such a frame.
    CutOff(Side, Reason),
    /// The gate has decided to end the connection, and only waits for the last answers.
    GateEnds(Ending),
    /// sizegate has sent all that it will forward of this peer's bytes.
    StreamEnded(Side, Ending),
    /// The last output of a side's stream has been sent.
    Flushed(Side),
    /// The client's host has all of its output, and only the end of the stream follows.
    OutputArrived,
    /// This many bytes of a side were dropped after its stream had ended.
    Discarded(Side, usize),
    /// The broker has lost too many bytes: see [`Closing::has_lost_too_much`].
    DeliveriesLost,
    /// sizegate has reset the client. Its earlier bytes may still be on their way to the broker.
    ClientDismissed,
    /// Nothing more is forwarded, and the broker connection is closed or never made.
    Abandoned(Ending),
    /// The broker has ended TLS before it sent any data.
    TlsRefused,
    /// The client has not been accepted in time, or has to make room for another one.
    HandshakeFailed(Ending),
    /// The shutdown has begun. The connections end one after the other.
    DrainBegan,
    /// The shutdown has reached this connection.
    DrainReached,
    /// No frame is in flight, not even in the broker's socket.
    NothingInFlight,
    /// The shutdown has no more time.
    DrainTimedOut,
    /// Bytes of a side have moved towards their receiver since the last check.
    Moved(Side),
    /// `--linger` has passed without progress, or a shutdown has nothing to gain from it.
    LingerExpired,
    /// Both sockets have been reset for lack of memory.
    Evicted,
    /// That has been logged.
    EvictionReported,
}

impl Closing {
    pub(super) fn handle(&mut self, event: ClosingEvent, gate: &mut dyn Gate) {
        match event {
            ClosingEvent::PeerDisconnected(side, reason) => {
                self.peer_disconnected(side, reason, gate)
            }
            ClosingEvent::Exhausted(side, reason) => {
                self.exhausted(side, reason, gate);
                // The client has left without a close. RabbitMQ would then drop the messages that it has not processed,
                // so the gate may send a close on the client's behalf.
                let is_open_client = side == Side::Client && self.stream(side) == StreamState::Open;
                if is_open_client && gate.client_left() {
                    self.sides.client.stream = StreamState::Parting;
                    // sizegate's own reset must not shorten the time that a shutdown gives to a slow broker.
                    if !self.is_client_dismissed {
                        self.advance_to(ClosingStage::Lingering);
                    }
                } else {
                    self.end_stream(side);
                }
            }
            ClosingEvent::CutOff(side, reason) => {
                self.exhausted(side, reason, gate);
                self.end_stream(side);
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
            ClosingEvent::OutputArrived => self.has_client_output = true,
            ClosingEvent::Discarded(side, len) => self.discarded(side, len),
            ClosingEvent::DeliveriesLost => self.deliveries_lost(gate),
            ClosingEvent::ClientDismissed => {
                self.is_client_dismissed = true;
                self.sides.client.presence = PeerState::Unreachable;
            }
            ClosingEvent::Abandoned(ending) => self.abandoned(ending, gate),
            // This is more exact than the reset that the forwarder has reported.
            ClosingEvent::TlsRefused => {
                self.ending = Some(Ending::by(Side::Broker, Reason::UpstreamUnreachable));
            }
            ClosingEvent::HandshakeFailed(ending) => self.end_now(ending, gate),
            ClosingEvent::DrainBegan => {
                self.is_draining = true;
                // A client without names has nothing in flight that is worth waiting for.
                if gate.login_phase() == Phase::Unidentified {
                    self.end_now(DRAINED, gate);
                }
            }
            ClosingEvent::DrainReached => {
                self.has_client_backlog = gate.consumer_status().holds_last_copies();
                gate.shut_down(ShutdownCommand::Drain);
                self.advance_to(ClosingStage::FinishingFrames);
            }
            ClosingEvent::NothingInFlight => self.linger(DRAINED, gate),
            ClosingEvent::DrainTimedOut => {
                self.is_draining = true;
                self.end_now(DRAINED, gate);
            }
            ClosingEvent::Moved(from) => self.moved(from),
            ClosingEvent::LingerExpired => {
                debug_assert!(self.is_lingering());
                self.advance_to(ClosingStage::Over);
            }
            ClosingEvent::Evicted => {
                self.record(Ending::ours(Reason::TooManyConnections), gate);
                self.advance_to(ClosingStage::Evicted);
            }
            ClosingEvent::EvictionReported => {
                debug_assert!(self.is_evicted());
                self.advance_to(ClosingStage::Over);
            }
        }

        self.end_useless_streams();

        // Without unread input, closing the sockets sends no reset, so there is no reason to wait.
        if self.sides.client.is_exhausted && self.sides.broker.is_exhausted && self.is_whole() {
            self.advance_to(ClosingStage::Over);
        }

        let is_open = |side| self.stream(side) == StreamState::Open && !self.has_left(side);
        debug_assert!(self.ending.is_some() || is_open(Side::Client) && is_open(Side::Broker));
        debug_assert!(!self.is_lingering() || self.ending.is_some());
    }

    /// Whether a peer is to be reset now, or the time is over. Call this each time before the task sleeps, while
    /// [`Closing::needs_looks`].
    pub(super) fn look(
        &mut self,
        turn: &TurnFacts,
        sockets: &dyn SocketView,
        gate: &dyn Gate,
        now: Instant,
    ) -> LingerStep {
        let mut linger = self.linger.take().unwrap_or_else(|| Linger::new(now));
        let step = linger.look(&Look {
            closing: self,
            gate,
            turn,
            sockets,
            now,
        });
        self.linger = Some(linger);
        step
    }

    #[inline]
    pub(super) fn needs_looks(&self) -> bool {
        self.stage >= ClosingStage::FinishingFrames
    }

    /// Whether the next look ends the connection, unless [`ClosingEvent::Moved`] comes first.
    pub(super) fn is_linger_due(&self, now: Instant) -> bool {
        let linger = self.linger.as_ref();
        linger.is_some_and(|linger| linger.is_due(now))
    }

    /// Whether the broker is no longer read, and its socket was empty at the last look.
    pub(super) fn is_done_with_broker(&self) -> bool {
        let linger = self.linger.as_ref();
        !self.discards(Side::Broker) && linger.is_some_and(|linger| linger.has_sent_all())
    }

    /// The client's bytes that were forwarded after the broker's close, and answered with a reset.
    pub(super) fn lost_after_close(&self) -> u64 {
        self.linger.as_ref().map_or(0, |linger| linger.lost())
    }

    /// Whether both peers are there and both streams are open. Each event that changes this records an ending.
    #[inline]
    pub(super) fn has_not_begun(&self) -> bool {
        self.ending.is_none()
    }

    /// Whether neither an end nor a shutdown has begun.
    #[inline]
    pub(super) fn is_calm(&self) -> bool {
        self.has_not_begun() && !self.is_draining
    }

    /// Whether the sockets are to be closed.
    #[inline]
    pub(super) fn is_over(&self) -> bool {
        self.stage == ClosingStage::Over
    }

    /// Whether only [`ClosingEvent::EvictionReported`] is still to come.
    #[inline]
    pub(super) fn is_evicted(&self) -> bool {
        self.stage == ClosingStage::Evicted
    }

    pub(super) fn is_draining(&self) -> bool {
        self.is_draining
    }

    /// The ceiling that has ended the connection.
    pub(super) fn exceeded(&self) -> Option<Ceiling> {
        let ceiling = Ceiling::new("discarded bytes", MAX_DISCARDED as usize);
        (self.discarded > MAX_DISCARDED).then_some(ceiling)
    }

    /// Why the connection ended.
    pub(super) fn ending(&self) -> Ending {
        self.ending.expect("each end is recorded with its reason")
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

    /// Whether nothing can be sent to a side any more.
    #[inline]
    pub(super) fn is_unreachable(&self, side: Side) -> bool {
        self.sides.of(side).presence == PeerState::Unreachable
    }

    #[inline]
    pub(super) fn set_client_behind(&mut self, is_behind: bool) {
        self.is_client_behind = is_behind;
    }

    /// Whether these dropped bytes of the broker call for [`ClosingEvent::DeliveriesLost`]. The close of a delayed
    /// client follows its backlog, so even a broker that reads delivers for longer.
    #[inline]
    pub(super) fn has_lost_too_much(&self, dropped: u64) -> bool {
        dropped > MAX_LOST_DELIVERIES
            && (!self.is_client_behind || dropped > 2 * MAX_LOST_DELIVERIES)
    }

    /// Whether the input of a side is read after its stream has ended. A peer that has left sends nothing new.
    pub(super) fn discards(&self, from: Side) -> bool {
        from == Side::Client || !self.is_broker_stopped || self.has_left(from)
    }

    /// Whether the broker has ended the connection by itself.
    pub(super) fn is_ended_by_broker(&self, gate: &dyn Gate) -> bool {
        // After a close in the protocol, the order in which the sockets close says little.
        let first = || gate.info().closed_by.map(|close| close.side);
        self.has_left(Side::Broker) && first().or(self.ending().side) == Some(Side::Broker)
    }

    /// Whether the client has ended the connection by itself, and its last byte has been read.
    fn is_ended_by_client(&self) -> bool {
        let Ending { side, reason } = self.ending();
        let is_refusal = matches!(reason, Reason::Oversize | Reason::Malformed);
        self.is_exhausted(Side::Client) && side == Some(Side::Client) && !is_refusal
    }

    /// The kind of end, as far as it matters to a client that keeps sending.
    fn cause(&self, turn: &TurnFacts, gate: &dyn Gate) -> EndCause {
        match self.ending().reason {
            _ if turn.is_expelled => EndCause::Denial,
            Reason::Closed | Reason::Reset | Reason::Tls if self.is_ended_by_broker(gate) => {
                match self.is_unreachable(Side::Broker) {
                    true => EndCause::BrokerReset,
                    false => EndCause::BrokerClosed,
                }
            }
            Reason::Oversize | Reason::Malformed => EndCause::refusal(gate.drop_facts()),
            _ => EndCause::Other,
        }
    }

    pub(super) fn is_finishing_frames(&self) -> bool {
        self.stage == ClosingStage::FinishingFrames
    }

    /// Whether at most `--linger` is left.
    #[inline]
    pub(super) fn is_lingering(&self) -> bool {
        self.stage >= ClosingStage::Lingering
    }

    /// Whether the sending side towards the receiver of a stream is to be shut. A half close is passed on at once;
    /// otherwise both are shut together.
    pub(super) fn shuts(&self, from: Side) -> bool {
        let end = self.sides.of(from);
        end.stream == StreamState::Sent
            && (end.is_exhausted || self.stream(from.other()) == StreamState::Sent)
    }

    /// Whether [`ClosingEvent::OutputArrived`] could still be news.
    pub(super) fn awaits_arrival(&self) -> bool {
        !self.has_client_output && !self.has_left(Side::Client)
    }

    /// Whether all output has been sent.
    pub(super) fn is_whole(&self) -> bool {
        [Side::Client, Side::Broker].map(|side| self.stream(side)) == [StreamState::Sent; 2]
    }

    fn peer_disconnected(&mut self, side: Side, reason: Reason, gate: &dyn Gate) {
        let presence = match reason {
            Reason::Closed | Reason::WebSocket => PeerState::Finished,
            _ => PeerState::Unreachable,
        };
        let end = self.sides.of_mut(side);
        end.presence = end.presence.max(presence);
        match Ending::by(side, reason) {
            // After such a half close, the client may still receive for as long as it likes.
            CLIENT_CLOSED => self.record(CLIENT_CLOSED, gate),
            // sizegate's own reset must not shorten the time that a shutdown gives to a slow broker.
            _ if side == Side::Client && self.is_client_dismissed => {}
            ending => self.linger(ending, gate),
        }
    }

    fn exhausted(&mut self, side: Side, reason: Reason, gate: &dyn Gate) {
        self.peer_disconnected(side, reason, gate);
        let end = self.sides.of_mut(side);
        assert!(!end.is_exhausted, "a stream ends once");
        end.is_exhausted = true;
    }

    /// The last bytes of a peer that has left may take longer than `--linger`, as long as their receiver reads.
    fn moved(&mut self, from: Side) {
        let is_delivering = self.is_lingering()
            && self.has_left(from)
            && self.stream(from) < StreamState::Sent
            && !self.is_unreachable(from.other());
        if is_delivering && let Some(linger) = &mut self.linger {
            linger.restart();
        }
    }

    /// A client that never stops sending would otherwise be read at full speed for all of `--linger`.
    fn discarded(&mut self, side: Side, len: usize) {
        debug_assert!(self.stream(side) >= StreamState::Flushing);
        if side == Side::Client {
            self.discarded += len as u64;
        }
        if self.discarded > MAX_DISCARDED {
            self.advance_to(ClosingStage::Over);
        }
    }

    /// A broker that does not read misses the end, and would deliver its whole queue. A full socket stops it too, and
    /// unlike a reset, that leaves it `--linger` to read the client's last bytes.
    fn deliveries_lost(&mut self, gate: &dyn Gate) {
        let facts = gate.drop_facts();
        if facts.reads_broker_to_the_end {
            return;
        }

        // All dropped deliveries so far are jobs, which await an acknowledgement. Those are not lost, but return to their
        // queue. They do so sooner if the broker is read on, and can complete its close.
        if let Some(settled) = facts.settled_deliveries
            && settled == *self.settled_deliveries.get_or_insert(settled)
        {
            return;
        }

        // The pump may not have reported the gate's decision yet.
        if let Some(ending) = gate.ending() {
            self.gate_ends(ending, gate);
        }

        self.is_broker_stopped = true;
        self.end_stream(Side::Broker);
    }

    fn abandoned(&mut self, ending: Ending, gate: &dyn Gate) {
        self.linger(ending, gate);
        self.sides.client.stream = StreamState::Sent;
        self.sides.broker.presence = PeerState::Unreachable;
        self.sides.broker.is_exhausted = true;
        self.end_stream(Side::Broker);
    }

    /// Ends a stream that has no receiver, or waits for an answer that cannot come.
    fn end_useless_streams(&mut self) {
        let PerSide { client, broker } = &self.sides;
        let awaits_answer = client.stream == StreamState::Parting || self.is_draining;
        let waits_in_vain = awaits_answer && broker.is_exhausted;
        if broker.presence == PeerState::Unreachable || waits_in_vain {
            self.end_stream(Side::Client);
        } else if client.presence == PeerState::Unreachable
            && client.stream >= StreamState::Flushing
        {
            // Until then, the gate may need the broker's answers.
            self.end_stream(Side::Broker);
        }
    }

    /// In a shutdown, frames in flight have more time than `--linger`.
    fn gate_ends(&mut self, ending: Ending, gate: &dyn Gate) {
        match self.stage {
            ClosingStage::FinishingFrames => self.record(ending, gate),
            _ => self.linger(ending, gate),
        }
    }

    fn linger(&mut self, ending: Ending, gate: &dyn Gate) {
        self.record(ending, gate);
        self.advance_to(ClosingStage::Lingering);
    }

    fn end_now(&mut self, ending: Ending, gate: &dyn Gate) {
        self.record(ending, gate);
        self.advance_to(ClosingStage::Over);
    }

    /// Records a reason for the end, unless there is an earlier one.
    fn record(&mut self, ending: Ending, gate: &dyn Gate) {
        // sizegate's own close comes first. A peer may leave because of that close, and would otherwise be blamed for
        // the end.
        let decided = gate.ending().filter(|it| *it != CLIENT_CLOSED);
        self.ending.get_or_insert(decided.unwrap_or(ending));
    }

    fn advance_to(&mut self, stage: ClosingStage) {
        self.stage = self.stage.max(stage);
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
pub(super) const DRAINED: Ending = Ending {
    side: None,
    reason: Reason::Drain,
};
/// The most bytes that are read and discarded from a client after its stream has ended.
const MAX_DISCARDED: u64 = 64 << 20;
/// The lost bytes of deliveries after which the broker is no longer read. A broker that reads usually sends fewer
/// before it answers the close. Its send buffer grows while these are read, so it loses up to twice as many.
const MAX_LOST_DELIVERIES: u64 = 512 << 10;
