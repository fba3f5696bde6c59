//! One AMQP 0-9-1 connection: the state of both sides and of the channels, and their timers.
//!
//! `walk` reads the streams frame by frame, and `frames` decides on each frame.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Instant;

use parsers::amqp091::{
    Channel, FrameFields, FrameHeader, FrameType, Version, encode, frame_header,
};
use policy::{AddressSyntax, OnOversize};

use super::Halt;
use super::channel::ConfirmWait;
use super::channels::Channels;
use super::leftovers::{NoAckChannels, RefusedContents};
use super::stopping::HeldClose;
use super::streak::Streak;
use super::temporary::TemporaryQueues;
use super::texts::{CloseReason, RESOURCE_ERROR};
use crate::contract::{Ceiling, Ending, PerSide, Reason, Recorder, Side, SocketFacts, Step};
use crate::guard::{Grammar, Guard};
use crate::protocols::Opening;
use crate::timer::{Timer, earliest};
use crate::walk::{Decision, FrameHandler, Leftover, Stream, arrived};

/// The gate of one AMQP 0-9-1 connection.
#[derive(Debug)]
pub(super) struct Connection {
    /// The state that all protocols share.
    pub(super) guard: Guard,
    /// The protocol version of the client.
    pub(super) version: Version,
    /// The state of each side.
    pub(super) sides: PerSide<Peer>,
    /// The largest frame that the client may send, if there is a maximum. RabbitMQ accepts payloads of
    /// this size, because some clients do not count the 8 bytes around them.
    pub(super) frame_max: Option<u32>,
    pub(super) channels: Channels,
    pub(super) temporary: TemporaryQueues,
    /// Whether messages to the client can be dropped without closing the connection. Then sizegate
    /// answers the broker on the client's behalf.
    pub(super) answers_broker: bool,
    /// Whether the client's jobs are followed, for refusals and for the shutdown. That stops if memory runs short.
    pub(super) watches_jobs: bool,
    /// Whether deliveries that need an acknowledgement are dropped, because the shutdown is about to close the connection.
    pub(super) skips_jobs: bool,
    /// The channels that sizegate has closed, and that the client will reopen without selecting confirms again. At
    /// most one entry for each channel number.
    pub(super) lost_confirms: BTreeSet<Channel>,
    /// The nacks since the last forwarded publish.
    pub(super) streak: Streak,
    /// A buffer for addresses: exchange and routing key.
    pub(super) address: Vec<u8>,
    pub(super) close: Close,
    /// Whether the client's open had to wait for a place.
    pub(super) was_held: bool,
    /// Whether a channel had confirms when the connection ended.
    pub(super) had_confirms: bool,
    /// The uncommitted messages of the channels at that time, until they are reported.
    pub(super) uncommitted: u32,
    pub(super) no_ack_channels: NoAckChannels,
}

/// How far sizegate has closed the connection.
///
/// ```text
/// Open --a refusal with unconfirmed publishes--> Pending --their confirms, or its timer--> Ended
/// Open or Pending --a worker is drained--> Held --ReturnJobs-----------------------------> Ended
/// Open or Pending --any other end--------------------------------------------------------> Ended
/// ```
#[derive(Debug)]
pub(super) enum Close {
    Open,
    Pending(Box<PendingClose>),
    Held(Box<HeldClose>),
    /// Only the close-ok of a side may still be awaited.
    Ended(Ending),
}

impl Close {
    /// How the connection ends, once the client's frames are dropped.
    #[inline]
    pub(super) fn ending(&self) -> Option<Ending> {
        match self {
            Self::Open | Self::Pending(_) => None,
            Self::Held(_) => Some(Ending::ours(Reason::Drain)),
            Self::Ended(ending) => Some(*ending),
        }
    }

    #[inline]
    pub(super) fn has_ended(&self) -> bool {
        self.ending().is_some()
    }
}

/// One side of the connection.
#[derive(Debug, Default)]
pub(super) struct Peer {
    /// The next methods of its handshake.
    pub(super) layer: Layer,
    /// Its frame that has arrived in part.
    pub(super) partial: Option<Partial>,
    /// The decision on its next frames, and the frames to send to it.
    pub(super) stream: Stream<Infallible>,
    /// Whether it has been sent connection.close.
    pub(super) is_closed: bool,
    /// Whether the connection waits for this side's close-ok. Without the wait, some clients report a
    /// broken connection instead of the reason, and RabbitMQ drops messages that it has not processed.
    pub(super) owes_close_ok: bool,
    /// Whether the last frame that it was sent will never be complete.
    pub(super) is_cut: bool,
    /// None until the connection ends.
    pub(super) refused: Option<Box<RefusedContents>>,
}

/// The next methods that a side has to send (AMQP 0-9-1 §2.2.4).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Layer {
    /// The protocol header. From the broker: connection.start, or the protocol header of a version that
    /// it supports.
    #[default]
    Header,
    /// connection.start-ok; from the client only.
    Start,
    /// connection.secure and connection.tune, or connection.secure-ok and connection.tune-ok.
    Tune,
    /// connection.open, or connection.open-ok.
    Open,
    /// Any method.
    Opened,
    /// connection.close-ok. The side has closed the connection.
    Closing,
    /// Nothing. The side has answered a close, or refused the protocol.
    Closed,
}

/// A frame that has arrived in part.
#[derive(Debug)]
pub(super) struct Partial {
    /// Its header.
    pub(super) header: FrameHeader,
    /// Whether it is forwarded.
    pub(super) passes: bool,
    /// The size of the allowed message that it completes.
    pub(super) completes: Option<u64>,
    /// Its last fields, which stand behind a long string and are checked together with the frame-end.
    pub(super) unchecked: Option<Box<FrameFields>>,
}

/// The end of a connection that waits for the broker, as a channel does in [`ConfirmWait`]. Meanwhile the client is not read.
#[derive(Debug)]
pub(super) struct PendingClose {
    pub(super) why: CloseReason,
    /// Runs once the broker has accepted the client.
    pub(super) timer: Timer,
}

impl Partial {
    /// The bytes that no decision covers: the unchecked fields and the frame-end.
    pub(super) fn undecided(&self) -> usize {
        1 + self.unchecked.as_ref().map_or(0, |fields| fields.left())
    }
}

impl Peer {
    /// The buffer for frames to this side; none once its connection is closed.
    pub(super) fn outgoing(&mut self) -> Option<&mut Vec<u8>> {
        (!self.is_closed).then_some(&mut self.stream.to_send)
    }
}

impl Connection {
    pub(super) fn new(opening: &Opening<'_>, sockets: SocketFacts) -> Self {
        Self {
            guard: Guard::new(opening, sockets, GRAMMAR),
            version: Version::default(),
            sides: PerSide::default(),
            frame_max: None,
            channels: Channels::default(),
            temporary: TemporaryQueues::default(),
            answers_broker: false,
            watches_jobs: false,
            skips_jobs: false,
            lost_confirms: BTreeSet::new(),
            streak: Streak::default(),
            address: Vec::new(),
            close: Close::Open,
            was_held: false,
            had_confirms: false,
            uncommitted: 0,
            no_ack_channels: NoAckChannels::default(),
        }
    }

    /// Whether the broker has accepted the client.
    pub(super) fn is_accepted(&self) -> bool {
        self.sides.broker.layer >= Layer::Opened
    }

    /// Whether the client has sent connection.open.
    pub(super) fn is_client_open(&self) -> bool {
        self.sides.client.layer >= Layer::Opened
    }

    /// Sends frames to a side on an open channel, now or as soon as possible.
    pub(super) fn send(&mut self, to: Side, channel: Channel, bytes: &[u8]) {
        let Some(state) = self.channels.get_mut(channel) else {
            return;
        };
        if state.must_wait(to) {
            state.outbox.park(to, bytes);
        } else if let Some(to_send) = self.sides.of_mut(to).outgoing() {
            to_send.extend_from_slice(bytes);
        }
    }

    /// Sends the frames that waited on a channel, if nothing has to come before them.
    pub(super) fn send_parked(&mut self, to: Side, channel: Channel) {
        if let Some(state) = self.channels.get_mut(channel)
            && !state.must_wait(to)
            && let Some(to_send) = self.sides.of_mut(to).outgoing()
        {
            state.outbox.move_into(to, to_send);
        }
    }

    /// Updates the memory of a channel. Ends the connection if all channels together use too much.
    pub(super) fn weigh(&mut self, channel: Channel) -> Result<(), Halt> {
        self.channels.weigh(channel);
        if self.channels.weight() > Channels::MAX_WEIGHT {
            let ceiling = Ceiling::new("pending messages and requests", Channels::MAX_WEIGHT);
            return Err(self.too_many(ceiling));
        }
        Ok(())
    }

    /// Records a content that begins on a channel.
    #[inline]
    pub(super) fn record_delivery_kind(&mut self, from: Side, channel: Channel) {
        if from == Side::Broker && self.no_ack_channels.may_contain(channel) {
            self.guard.deliveries.add_settled();
        }
    }

    /// The refused contents of a side. The first call takes them from the channels.
    pub(super) fn refused_contents(&mut self, from: Side) -> &mut RefusedContents {
        let refused = &mut self.sides.of_mut(from).refused;
        refused.get_or_insert_with(|| Box::new(RefusedContents::of(&self.channels, from)))
    }

    /// When the next wait ends.
    #[cold]
    fn next_wait_tick(&mut self, now: Instant) -> Option<Instant> {
        let wait = self.is_accepted().then_some(ConfirmWait::MAX);
        let close = match &mut self.close {
            Close::Pending(close) => close.timer.set(wait, now),
            _ => None,
        };
        earliest(close, self.channels.next_tick(now))
    }

    /// Ends the waits whose time is over.
    fn end_waits(&mut self, now: Instant) {
        for channel in self.channels.waiting() {
            if let Some(why) = self
                .channels
                .get_mut(channel)
                .and_then(|state| state.take_overdue_commit(now))
            {
                self.refuse_channel(channel, why);
            }
        }

        if let Close::Pending(close) = &mut self.close
            && close.timer.is_over(now)
        {
            self.close_now();
        }

        for channel in self.channels.waiting() {
            let Some(state) = self.channels.get_mut(channel) else {
                continue;
            };
            if let Some(nack) = state.nack_wait.take_due(now) {
                self.send_nack(channel, nack.number);
            } else if state.confirm_wait.is_over(now) {
                self.release_close(channel);
            }
        }
    }

    /// Ends a connection that exceeds the number of things that sizegate keeps track of.
    pub(super) fn too_many(&mut self, ceiling: Ceiling) -> Halt {
        if let Some(ending) = self.exceed(ceiling) {
            let why = CloseReason::fault(Side::Client, RESOURCE_ERROR, ceiling.text());
            self.end(ending, &why);
        }
        Halt::Over
    }
}

impl FrameHandler for Connection {
    type FollowUp = Infallible;
    /// RabbitMQ waits for two to three periods. The fourth allows for a timer that is late.
    const PATIENCE: u32 = 4;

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
        let closes = self.guard.on_oversize() == OnOversize::Close;
        self.answers_broker = self.needs_queues() || !closes && self.guard.has_limit(Side::Broker);
        self.watches_jobs = true;
    }

    fn stop_writing(&mut self) {
        self.sides.client.is_cut = true;
        self.sides.broker.is_cut = true;
    }

    fn write_sign_of_life(&mut self, to: Side) {
        if let (None, Some(to_send)) = (self.close.ending(), self.sides.of_mut(to).outgoing()) {
            encode::heartbeat(to_send);
        }
    }

    fn has_own_step(&self, from: Side) -> bool {
        self.ending_of(from).is_some()
    }

    #[inline]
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

    fn last_step(&mut self, from: Side, _: &[u8]) -> Option<Step> {
        self.ending_of(from).map(Step::End)
    }

    fn drops_all(&self, from: Side) -> bool {
        self.is_ending_for(from) && self.sides.of(from).partial.is_none()
    }

    fn rest_of_frame(&self, from: Side) -> Option<Leftover> {
        let partial = self.sides.of(from).partial.as_ref()?;
        let len = partial.undecided() as u64;
        Some(match partial.passes {
            true => Leftover::lost(len),
            false => Leftover::harmless(len),
        })
    }

    fn leftover(&mut self, from: Side, input: &[u8]) -> Result<Leftover, Halt> {
        let header = arrived(frame_header(input)?)?;
        if header.frame_type == FrameType::Header {
            self.record_delivery_kind(from, header.channel);
        }
        self.refused_contents(from).leftover(&header, input)
    }

    fn may_send(&self, to: Side) -> bool {
        !self.is_within_frame(to.other()) && !self.sides.of(to).is_cut
    }

    fn must_wait(&self, from: Side) -> bool {
        from == Side::Client && matches!(self.close, Close::Pending(_))
    }

    fn proceed(&mut self, _: Side, then: Infallible) -> Option<Decision<Infallible>> {
        match then {}
    }

    fn refused_ahead(&self, from: Side) -> u64 {
        let only = self.channels.iter().next();
        let only = only.filter(|_| self.channels.iter().len() == 1 && !self.close.has_ended());
        let begun = self.sides.of(from).partial.as_ref();
        only.map_or(0, |(_, state)| state.refused_left(from))
            .saturating_sub(begun.map_or(0, |it| it.header.size.into()))
    }

    fn ending(&self) -> Option<Ending> {
        self.close.ending()
    }

    fn finish(&mut self, recorder: &mut Recorder<'_>) {
        self.report_uncommitted(recorder);
    }

    fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        let mut next = self.streak.next_tick(&self.guard, now);
        if self.channels.has_waits() || matches!(self.close, Close::Pending(_)) {
            next = earliest(next, self.next_wait_tick(now));
        }
        next
    }

    fn tick(&mut self, now: Instant) {
        self.streak.tick(now);
        self.end_waits(now);
    }
}

const GRAMMAR: Grammar = Grammar {
    addresses: AddressSyntax::Name,
    repeats_login: false,
    takes_over: false,
};
