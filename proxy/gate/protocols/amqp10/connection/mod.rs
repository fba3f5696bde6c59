//! One AMQP 1.0 connection, with the streams of both sides.
//!
//! Each stream is read frame by frame. Most frames are forwarded unchanged, in runs. For any other frame
//! there is a [`Decision`], which is carried out after the run before it.

mod abandoned;
mod broker_limit;
mod context;
mod ending;
mod frames;
mod handshake;
mod paced;
mod sessions;

use std::collections::BTreeMap;
use std::time::Instant;

use parsers::amqp10::{Channel, encode};

use self::abandoned::AbandonedSessions;
pub(super) use self::context::Context;
use policy::AddressSyntax;

use self::handshake::HandshakeChoices;
use super::active_links::ActiveLinks;
use super::dynamic_nodes::DynamicNodes;
use super::late::ClosedSenders;
use super::pending_close::PendingClose;
use super::presettled::PresettledState;
use super::reports::Reports;
use super::room::LinkRoom;
use super::session::{Session, Watched};
use super::store::{LinkId, MAX_SESSIONS, SessionKey, Store};
use super::transactions::FailedTransactions;
use super::{FollowUp, Halt};
use crate::contract::{Ending, Meter, PerSide, Reason, Recorder, SIDES, Side, SocketFacts, Step};
use crate::guard::{Grammar, Guard};
use crate::protocols::Opening;
use crate::timer::earliest;
use crate::walk::{self, Decision, FrameHandler, Leftover, Stream};

/// The gate of one AMQP 1.0 connection.
#[derive(Debug)]
pub(super) struct Connection {
    /// The state that all protocols share.
    guard: Guard,
    /// The state of each side.
    sides: PerSide<Peer>,
    sessions: Store<Session, MAX_SESSIONS>,
    /// All sessions so far, including those that have ended.
    sessions_begun: u64,
    shared: Shared,
    /// The choices of the handshake.
    negotiation: HandshakeChoices,
    /// How the connection ends, once that is decided.
    ending: Option<Ending>,
    /// Whether the client's stream ended before the broker answered a close.
    client_has_left: bool,
}

/// The state that all sessions of a connection share.
#[derive(Debug)]
pub(super) struct Shared {
    /// A refusal that closes the connection after the end of the message.
    pending_close: Option<PendingClose>,
    /// The max-message-size that was last sent to the client.
    pub(super) advertised: Option<u64>,
    /// Whether the client's pre-settled deliveries are sent to the broker unsettled, and restored later.
    pub(super) unsettles: bool,
    /// The number of such deliveries without an outcome, in all sessions.
    unsettled: u64,
    /// What is waiting because of such deliveries.
    pub(super) presettled: PresettledState,
    pub(super) transactions: FailedTransactions,
    pub(super) reports: Reports,
    /// The bytes of settled deliveries that were dropped since the broker last answered a detach.
    pub(super) lost_after_detach: u32,
    pub(super) closed_senders: ClosedSenders,
    pub(super) room: LinkRoom,
    pub(super) dynamic_nodes: DynamicNodes,
    pub(super) active_links: ActiveLinks,
    /// The link of the client's latest frame that had watched bytes.
    pub(super) watched_link: Option<LinkId>,
}

/// One side of the connection.
#[derive(Debug, Default)]
struct Peer {
    /// The layer that its stream has reached.
    layer: Layer,
    /// Its max-frame-size, once its open has been read.
    max_frame_size: Option<u32>,
    /// Its channels, with the session of each.
    channels: BTreeMap<Channel, SessionKey>,
    /// None until it ends a session that is not answered.
    abandoned: Option<Box<AbandonedSessions>>,
    /// The decision on its next frames, and the frames to send to it.
    stream: Stream<FollowUp>,
    /// The frame of the other side that its next frame waits for.
    waits_on: Option<Awaited>,
    close: Close,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Awaited {
    /// A flow that renews the window of this session.
    Window(SessionKey),
    /// The end of the channel's last session.
    End,
}

/// The close that one side is sent. The close that it sends is [`Layer::Closed`].
///
/// ```text
/// Unsent --- a worker is drained ---> Held
///    |                                 | jobs return
///    +--- any other close ---> Sent <--+
///
/// any state --- a frame to this side is given up ---> Impossible
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Close {
    #[default]
    Unsent,
    /// The broker's close waits for the other workers.
    Held,
    Sent,
    /// The side has got a part of a frame, and would take a close for its rest.
    Impossible,
}

/// The layer that the stream of a side has reached (AMQP 1.0 §2.2, §5.3).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Layer {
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

impl Shared {
    fn new(most_links: usize) -> Self {
        Self {
            pending_close: None,
            advertised: None,
            unsettles: false,
            unsettled: 0,
            presettled: PresettledState::default(),
            transactions: FailedTransactions::default(),
            reports: Reports::default(),
            lost_after_detach: 0,
            closed_senders: ClosedSenders::default(),
            room: LinkRoom::new(most_links),
            dynamic_nodes: DynamicNodes::new(most_links),
            active_links: ActiveLinks::default(),
            watched_link: None,
        }
    }
}

impl Peer {
    /// Sends it a close, unless it has been sent one.
    fn close(&mut self, close: &[u8]) {
        if self.close == Close::Unsent {
            self.close = Close::Sent;
            self.stream.to_send.extend_from_slice(close);
        }
    }

    /// Whether it may be sent no further frames.
    fn is_closed(&self) -> bool {
        self.close != Close::Unsent
    }

    /// The largest frame that it accepts.
    fn frame_ceiling(&self) -> usize {
        let size = self.max_frame_size.unwrap_or(0);
        usize::try_from(size.max(MIN_MAX_FRAME_SIZE)).unwrap_or(usize::MAX)
    }
}

impl Connection {
    pub(super) fn new(opening: &Opening<'_>, sockets: SocketFacts, most_links: usize) -> Self {
        let mut guard = Guard::new(opening, sockets, GRAMMAR);
        if let Some(name) = opening.server_name {
            guard.names_mut().set_vhost(name);
        }
        Self {
            guard,
            sides: PerSide::default(),
            sessions: Store::default(),
            sessions_begun: 0,
            shared: Shared::new(most_links),
            negotiation: HandshakeChoices::default(),
            ending: None,
            client_has_left: false,
        }
    }

    /// Lets a session handle an event.
    #[inline]
    fn with_session<T>(
        &mut self,
        key: SessionKey,
        handle: impl FnOnce(&mut Session, &mut Context<'_>) -> T,
    ) -> T {
        let mut cx = Context {
            session: key,
            guard: &self.guard,
            sides: &mut self.sides,
            shared: &mut self.shared,
            exceeded: None,
        };
        let session = &mut self.sessions[key];
        let in_others = cx.shared.unsettled - session.unsettled();
        let result = handle(session, &mut cx);
        cx.shared.unsettled = in_others + session.unsettled();
        if let Some(ceiling) = cx.exceeded {
            self.too_many(ceiling);
        }
        result
    }

    /// Frees the tables of a connection that is forwarded unread. They may be the reason for that.
    #[cold]
    fn forget_sessions(&mut self) {
        // The action after a decision may still name a session.
        if SIDES
            .iter()
            .all(|side| self.sides.of(*side).stream.decision.is_none())
        {
            self.sessions = Store::default();
            for side in SIDES {
                let peer = self.sides.of_mut(side);
                peer.channels.clear();
                peer.abandoned = None;
            }
        }
    }

    /// Whether there is new credit to send after all frames of a side have been read.
    fn has_credit_to_send(&self, from: Side) -> bool {
        from == Side::Broker
            && self.shared.presettled.has_new_credit()
            && self.sides.broker.stream.to_send.len() <= walk::MAX_TO_SEND
    }

    /// Whether the stream of a side waits until the receiver of its next frame renews the window, or ends a session.
    ///
    /// If both streams wait, the frame that each awaits may be behind the frame of the other
    /// stream. Then one of the frames is sent although the window is full.
    fn waits_for_window(&self, from: Side) -> bool {
        let peer = self.sides.of(from);
        let at = match peer.stream.next_action() {
            Some(FollowUp::SecondHalf(at, _)) => Some(*at),
            _ => match peer.waits_on {
                Some(Awaited::Window(at)) => Some(at),
                Some(Awaited::End) => return true,
                None => None,
            },
        };
        at.and_then(|at| self.sessions.find(at))
            .is_some_and(|session| session.is_window_closed(from))
    }
}

impl FrameHandler for Connection {
    type FollowUp = FollowUp;
    /// A broker announces half of its time-out (AMQP 1.0 §2.4.5), and RabbitMQ waits for up to three time-outs. The
    /// seventh period allows for a timer that is late.
    const PATIENCE: u32 = 7;

    fn stream(&self, side: Side) -> &Stream<Self::FollowUp> {
        &self.sides.of(side).stream
    }

    fn stream_mut(&mut self, side: Side) -> &mut Stream<Self::FollowUp> {
        &mut self.sides.of_mut(side).stream
    }

    #[inline]
    fn guard(&self) -> &Guard {
        &self.guard
    }

    fn guard_mut(&mut self) -> &mut Guard {
        &mut self.guard
    }

    fn apply_limits(&mut self) {
        let Some(limits) = self.guard.limits() else {
            return;
        };
        for session in self.sessions.values_mut() {
            session.update_limits(limits);
        }
    }

    fn stop_writing(&mut self) {
        self.sides.client.layer = Layer::Opaque;
        self.sides.broker.layer = Layer::Opaque;
    }

    fn write_sign_of_life(&mut self, to: Side) {
        let is_open = self.sides.of(to.other()).layer == Layer::Opened;
        let peer = self.sides.of_mut(to);
        if is_open && !peer.is_closed() {
            encode::empty_frame(&mut peer.stream.to_send);
        }
    }

    fn has_own_step(&self, from: Side) -> bool {
        match self.ending {
            Some(_) => !self.awaits_close(),
            None if from == Side::Client && self.client_has_left => !self.awaits_close(),
            None => self.sides.of(from).stream.decision.is_none() && self.has_credit_to_send(from),
        }
    }

    fn frame(
        &mut self,
        from: Side,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        match self.fast_path(from, input, recorder) {
            0 => self.next_frame(from, input, recorder),
            run => Ok(run),
        }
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

    fn drops_all(&self, _: Side) -> bool {
        self.ending.is_some()
    }

    fn rest_of_frame(&self, from: Side) -> Option<Leftover> {
        match &self.sides.of(from).stream.decision.as_ref()?.then {
            Some(FollowUp::SecondHalf(_, second)) => Some(Leftover::lost(second.forward)),
            Some(FollowUp::Answer(_)) | None => None,
        }
    }

    fn leftover(&mut self, from: Side, input: &[u8]) -> Result<Leftover, Halt> {
        self.leftover_frame(from, input)
    }

    fn has_read_all(&mut self, from: Side) {
        if self.has_credit_to_send(from) && self.sides.client.stream.to_send.is_empty() {
            for key in self.shared.presettled.take_new_credit() {
                // The session may have ended since.
                if self.sessions.find(key).is_some() {
                    self.with_session(key, Session::send_new_credit);
                }
            }
        }
    }

    fn watch(&mut self, bytes: &[u8], left: u64, recorder: &mut Recorder<'_>) -> Option<u64> {
        let at = self
            .shared
            .watched_link
            .expect("a watched frame has a link");
        let watched =
            self.with_session(at.session, |it, cx| it.watch(at.link, bytes, cx, recorder));
        match watched {
            Watched::Passes { unread } => {
                let stream = &mut self.sides.client.stream;
                let then = stream.decision.as_mut().and_then(|it| it.then.as_mut());
                let in_second_half = match then {
                    Some(FollowUp::SecondHalf(_, second)) => {
                        second.watched = second.watched.min(unread);
                        second.watched
                    }
                    _ => 0,
                };
                Some(left - (unread - in_second_half))
            }
            Watched::Closes(close) => {
                self.close_within_frame(&close);
                None
            }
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
                self.with_session(at.session, |session, cx| session.answer(at.link, cx));
                self.close_if_settled();
                None
            }
            // Nothing may follow the end of the session.
            FollowUp::SecondHalf(at, second) if self.sessions[at].is_refused() => {
                self.stream_mut(from).unfinished.abandon();
                Some(Decision {
                    drop: second.forward,
                    ..Decision::default()
                })
            }
            FollowUp::SecondHalf(at, second) => {
                self.sessions[at].forward_second_half(from);
                Some(*second)
            }
        }
    }

    fn has_due_reports(&self) -> bool {
        self.shared.reports.is_due()
    }

    fn after_step(&mut self, meter: &mut Meter) {
        if self.shared.unsettles {
            self.shared.presettled.count(self.shared.unsettled, meter);
        } else if self.guard.is_unread() && !self.sessions.is_empty() {
            self.forget_sessions();
        }
    }

    fn finish(&mut self, recorder: &mut Recorder<'_>) {
        self.shared.reports.finish_all(&self.guard, recorder);
    }

    fn refused_ahead(&self, from: Side) -> u64 {
        let only = self.sessions.only().filter(|_| self.ending.is_none());
        only.map_or(0, |session| session.refused_ahead(from))
    }

    fn ending(&self) -> Option<Ending> {
        self.ending
    }

    fn advertised(&self) -> Option<u64> {
        self.shared.advertised
    }

    fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        let (shared, client) = (&mut self.shared, &self.sides.client.stream);
        let close =
            (shared.pending_close.as_mut()).and_then(|it| it.next_tick(client.left_to_drop(), now));
        let reports = earliest(close, shared.reports.next_tick(now));
        earliest(reports, shared.presettled.next_tick(now))
    }

    fn tick(&mut self, now: Instant) {
        if (self.shared.pending_close.as_mut()).is_some_and(|it| it.is_due(now)) {
            self.close_now();
        }
        self.shared.presettled.tick(now);
        self.shared.reports.tick(now);
    }
}

/// The largest frame that every peer has to accept (AMQP 1.0 §2.4.1).
const MIN_MAX_FRAME_SIZE: u32 = 512;

const GRAMMAR: Grammar = Grammar {
    addresses: AddressSyntax::Node,
    repeats_login: false,
    takes_over: false,
};
