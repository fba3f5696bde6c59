//! One AMQP 1.0 connection, with the streams of both sides.
//!
//! Each stream is read frame by frame. Most frames are forwarded unchanged, in runs. For any other frame
//! there is a [`Decision`], which is carried out after the run before it.

use std::collections::BTreeMap;
use std::time::Instant;

use parsers::amqp10::{Channel, Close, Malformed, encode};

use super::handshake::Negotiation;
use super::oversize::PendingClose;
use super::presettled::PresettledState;
use super::refuse::OwnFrame;
use super::reports::Reports;
use super::session::Session;
use super::transactions::FailedTransactions;
use super::{FollowUp, Halt};
use crate::contract::{
    Ending, Gate, Identity, Limits, LoginOutcome, Meter, PeerClose, PerSide, Phase, Reason, Side,
    Step,
};
use crate::guard::{Breach, Grammar, Guard};
use crate::policy::AddressSyntax;
use crate::protocols::Opening;
use crate::timer::Timer;
use crate::walk::{self, Decision, FrameHandler, Stream};

/// The gate of one AMQP 1.0 connection.
#[derive(Debug)]
pub(super) struct Connection {
    /// The state that all protocols share.
    pub(super) guard: Guard,
    /// The state of each side.
    pub(super) sides: PerSide<Peer>,
    /// The sessions. The index of a session does not change. At most [`Connection::MOST_SESSIONS`].
    pub(super) sessions: Vec<Option<Session>>,
    /// The choices of the handshake.
    pub(super) negotiation: Negotiation,
    /// A refusal that closes the connection after the end of the message.
    pub(super) pending_close: Option<PendingClose>,
    /// Runs while that close waits.
    pub(super) close_timer: Timer,
    /// How the connection ends, once that is decided.
    pub(super) ending: Option<Ending>,
    /// Whether the client's stream ended before the broker answered a close.
    pub(super) client_has_left: bool,
    /// Which side closed the connection first, and why.
    pub(super) closed_by: Option<PeerClose>,
    /// The max-message-size that was last sent to the client.
    pub(super) advertised: Option<u64>,
    /// Whether the client's pre-settled deliveries are sent to the broker unsettled, and restored later.
    pub(super) unsettles: bool,
    /// What is waiting because of such deliveries.
    pub(super) presettled: PresettledState,
    /// The transactions that must not commit.
    pub(super) transactions: FailedTransactions,
    /// The reports of messages over their limit.
    pub(super) reports: Reports,
}

/// One side of the connection.
#[derive(Debug, Default)]
pub(super) struct Peer {
    /// The layer that its stream has reached.
    pub(super) layer: Layer,
    /// Its max-frame-size, once its open has been read.
    pub(super) max_frame_size: Option<u32>,
    /// Its channels, with the index of the session of each.
    pub(super) channels: BTreeMap<Channel, usize>,
    /// The decision on its next frames, and the frames to send to it.
    pub(super) stream: Stream<FollowUp>,
    /// The session whose window its next frame waits for.
    pub(super) waits_on: Option<usize>,
    /// Whether it has been sent a close.
    pub(super) is_closed: bool,
}

/// The layer that the stream of a side has reached (AMQP 1.0 §2.2, §5.3).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Layer {
    /// Before its protocol header.
    #[default]
    Header,
    /// SASL frames, up to the outcome. Another protocol header follows.
    Sasl,
    /// Before its open.
    Open,
    /// After its open.
    Opened,
    /// After its close. Nothing may follow.
    Closed,
    /// Everything is forwarded unread.
    Opaque,
}

impl Connection {
    /// The most sessions of a connection.
    pub(super) const MOST_SESSIONS: usize = 1_024;

    pub(super) fn new(opening: &Opening<'_>) -> Self {
        let mut guard = Guard::new(opening, GRAMMAR);
        if let Some(name) = opening.server_name {
            guard.names_mut().set_vhost(name);
        }
        Self {
            guard,
            sides: PerSide::default(),
            sessions: Vec::new(),
            negotiation: Negotiation::default(),
            pending_close: None,
            close_timer: Timer::default(),
            ending: None,
            client_has_left: false,
            closed_by: None,
            advertised: None,
            unsettles: false,
            transactions: FailedTransactions::default(),
            reports: Reports::default(),
            presettled: PresettledState::default(),
        }
    }

    /// The session with this index.
    pub(super) fn session_mut(&mut self, at: usize) -> Option<&mut Session> {
        self.sessions.get_mut(at)?.as_mut()
    }

    /// The session of a link.
    pub(super) fn session_at(&mut self, at: usize) -> &mut Session {
        self.session_mut(at).expect("a link is on a session")
    }

    /// Sends a frame on a session to a side, or keeps it until the session has begun.
    pub(super) fn send(&mut self, to: Side, at: usize, frame: OwnFrame) {
        if self.sides.of(to).is_closed {
            // Nothing may follow a close (AMQP 1.0 §2.4.3).
            return;
        }
        let Some(session) = self.sessions.get_mut(at).and_then(Option::as_mut) else {
            return;
        };
        match *session.channels.of(to.other()) {
            Some(channel) => frame.write(channel, &mut self.sides.of_mut(to).stream.to_send),
            None if !session.has_begun(to.other()) => {
                session.waiting.of_mut(to.other()).push(frame);
            }
            // That side has ended the session.
            None => {}
        }
    }

    /// Whether the stream of a side waits until the receiver of its next frame renews the window.
    ///
    /// If both streams wait, the flow that renews each window may be behind the frame of the other
    /// stream. Then one of the frames is sent although the window is full.
    pub(super) fn waits_for_window(&self, from: Side) -> bool {
        let peer = self.sides.of(from);
        let at = match &peer.stream.decision {
            Some(decision) if decision.is_done() => match &decision.then {
                Some(FollowUp::SecondHalf(at, _)) => Some(*at),
                _ => None,
            },
            _ => peer.waits_on,
        };
        let session = at.and_then(|at| self.sessions.get(at)?.as_ref());
        let room = session.and_then(|session| session.deliveries.of(from).window.room());
        room.is_some_and(|room| room <= 0)
    }
}

impl FrameHandler for Connection {
    type FollowUp = FollowUp;
    type Fault = Malformed;

    fn stream(&self, side: Side) -> &Stream<FollowUp> {
        &self.sides.of(side).stream
    }

    fn stream_mut(&mut self, side: Side) -> &mut Stream<FollowUp> {
        &mut self.sides.of_mut(side).stream
    }

    #[inline]
    fn guard(&self) -> &Guard {
        &self.guard
    }

    fn guard_mut(&mut self) -> &mut Guard {
        &mut self.guard
    }

    fn close_for(&mut self, breach: Breach, ending: Ending) {
        self.on_breach(breach, ending);
    }

    fn apply_limits(&mut self) {
        let Some(limits) = self.guard.limits() else {
            return;
        };
        let sessions = self.sessions.iter_mut().flatten();
        for link in sessions.flat_map(|session| session.links.iter_mut().flatten()) {
            link.update_limit(limits);
        }
    }

    fn stop_writing(&mut self) {
        self.sides.client.layer = Layer::Opaque;
        self.sides.broker.layer = Layer::Opaque;
    }

    fn write_sign_of_life(&mut self, to: Side) {
        let is_open = self.sides.of(to.other()).layer == Layer::Opened;
        let peer = self.sides.of_mut(to);
        if is_open && !peer.is_closed {
            encode::empty_frame(&mut peer.stream.to_send);
        }
    }

    fn has_own_step(&self, from: Side) -> bool {
        match self.ending {
            Some(_) => !self.awaits_close(),
            None => self.sides.of(from).stream.decision.is_none() && self.has_credit_to_send(from),
        }
    }

    fn frame(&mut self, from: Side, input: &[u8], meter: &mut Meter) -> Result<usize, Halt> {
        match self.fast_path(from, input, meter) {
            0 => self.next_frame(from, input, meter),
            run => Ok(run),
        }
    }

    fn malformed(&mut self, from: Side, fault: Malformed, meter: &mut Meter) {
        self.on_malformed(from, fault, meter);
    }

    fn last_step(&mut self, from: Side, input: &[u8]) -> Option<Step> {
        if let Some(ending) = self.ending {
            return Some(self.awaited_close(from, ending, input));
        }
        if from == Side::Broker || !self.client_has_left {
            return None;
        }
        Some(match self.awaits_close() {
            true => Step::Wait,
            false => Step::End(Ending::by(Side::Client, Reason::Closed)),
        })
    }

    fn has_read_all(&mut self, from: Side) {
        if self.has_credit_to_send(from) && self.sides.client.stream.to_send.is_empty() {
            self.send_new_credit();
        }
    }

    /// The second half of a frame waits for room in the receiver's window, and for flows that were
    /// written before it was counted.
    fn may_continue(&self, from: Side, then: &FollowUp) -> bool {
        match then {
            FollowUp::Answer(_) => true,
            FollowUp::SecondHalf(..) => {
                let may_go = !self.waits_for_window(from) || self.waits_for_window(from.other());
                self.sides.of(from.other()).stream.to_send.is_empty() && may_go
            }
        }
    }

    fn proceed(&mut self, from: Side, then: FollowUp) -> Option<Decision<FollowUp>> {
        match then {
            FollowUp::Answer(at) => {
                self.answer(from, at);
                None
            }
            FollowUp::SecondHalf(at, second) => {
                let deliveries = self.session_at(at).deliveries.of_mut(from);
                deliveries.window.forward_second_half();
                Some(*second)
            }
        }
    }
}

impl Gate for Connection {
    fn step(&mut self, from: Side, input: &[u8], meter: &mut Meter, inject: &mut Vec<u8>) -> Step {
        if self.reports.is_due() {
            self.reports.finish_all(meter);
        }
        let step = walk::step(self, from, input, meter, inject);
        if self.unsettles {
            self.count_unsettled(meter);
        }
        step
    }

    fn pending(&self, from: Side) -> bool {
        walk::is_pending(self, from) || self.reports.is_due()
    }

    fn finish(&mut self, meter: &mut Meter) {
        self.reports.finish_all(meter);
    }

    fn is_lower_bound(&self, position: usize) -> bool {
        self.reports.is_lower_bound(position)
    }

    fn hang_up(&mut self) {
        self.end(Ending::ours(Reason::Drain), &[]);
    }

    fn client_left(&mut self) -> bool {
        if self.ending.is_none() && !self.is_opened(Side::Broker) {
            return false;
        }
        self.client_has_left = true;
        // The rest of an incomplete frame will not arrive.
        self.sides.client.stream.abandon_frame();
        let broker = &mut self.sides.broker;
        if !broker.is_closed {
            encode::close(&mut broker.stream.to_send, &Close { error: None });
            broker.is_closed = true;
        }
        self.awaits_close()
    }

    fn ending(&self) -> Option<Ending> {
        self.ending
    }

    fn is_done_with_client(&self) -> bool {
        self.ending == Some(Ending::ours(Reason::Drain)) && !self.has_frames_for(Side::Client)
    }

    fn closed_by(&self) -> Option<&PeerClose> {
        self.closed_by.as_ref()
    }

    fn advertised(&self) -> Option<u64> {
        self.advertised
    }

    fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        self.next_timer(now)
    }

    fn tick(&mut self, now: Instant) {
        self.end_timers(now);
    }

    fn phase(&self) -> Phase {
        self.guard.phase()
    }

    fn login_outcome(&self) -> Option<LoginOutcome> {
        self.guard.login_outcome()
    }

    fn identity(&self) -> Identity<'_> {
        self.guard.identity()
    }

    fn limits(&self) -> Option<&Limits> {
        self.guard.limits()
    }
}

const GRAMMAR: Grammar = Grammar {
    addresses: AddressSyntax::Node,
    repeats_login: false,
};
