//! The interface between the walker and a protocol: the calls, and the decisions that they return.

use std::time::Instant;

use parsers::Parsed;

use super::leftovers::{Leftover, Leftovers};
use super::{EndHandler, PacedHandler, Unfinished};
use crate::contract::{Ceiling, Ending, Meter, Reason, Recorder, Side, Step};
use crate::guard::{Breach, Guard, KeepAlive, Unadmitted};

/// The part of a protocol that the walker calls.
///
/// For each step of a side, the walker goes through the numbered groups below, until one of them gives a step:
///
/// 1. It applies new limits.
/// 2. It carries out the open [`Decision`], and then the action that follows it.
/// 3. It sends sizegate's own frames to the other side.
/// 4. If the connection ends, it returns the last step, or drops the remaining frames.
/// 5. It calls [`FrameHandler::frame`] for each frame, until one is not forwarded unchanged. A refusal begins there.
/// 6. After a frame that is not allowed, it lets the [`EndHandler`] end the connection.
pub(crate) trait FrameHandler: EndHandler + PacedHandler + Send + 'static {
    /// The action after a [`Decision`] has been carried out.
    type FollowUp;
    /// The heartbeat periods of silence after which every known broker has given a client up.
    const PATIENCE: u32;

    // The state that the walker shares with the protocol.

    /// The walker's state for one side.
    fn stream(&self, side: Side) -> &Stream<Self::FollowUp>;

    fn stream_mut(&mut self, side: Side) -> &mut Stream<Self::FollowUp>;

    /// The shared part of the gate.
    fn guard(&self) -> &Guard;

    fn guard_mut(&mut self) -> &mut Guard;

    // 1. New limits.

    /// Updates the state that depends on the limits, after they have changed.
    fn apply_limits(&mut self) {}

    // 2. The open decision, and the action after it.

    /// Looks at the next [watched](Decision::watched) bytes. Returns how many of the `left` watched bytes may pass, which
    /// are at least these. `None` if the protocol has replaced the decision instead.
    fn watch(&mut self, _bytes: &[u8], left: u64, _recorder: &mut Recorder<'_>) -> Option<u64> {
        Some(left)
    }

    /// Whether the action after a decision may run now.
    fn may_continue(&self, _from: Side, _then: &Self::FollowUp) -> bool {
        true
    }

    /// Runs the action after a decision.
    fn proceed(&mut self, from: Side, then: Self::FollowUp) -> Option<Decision<Self::FollowUp>>;

    // 3. sizegate's own frames.

    /// Whether sizegate has frames to send to a side.
    fn has_frames_for(&self, to: Side) -> bool {
        !self.stream(to).to_send.is_empty()
    }

    /// Whether sizegate may send its own frames to a side now.
    fn may_send(&self, _to: Side) -> bool {
        true
    }

    /// Writes the frames for a side into its `to_send`, if that is still to be done.
    fn write_frames(&mut self, _to: Side) {}

    /// Writes a frame without a meaning to a side, if the state of the connection allows one.
    fn write_sign_of_life(&mut self, to: Side);

    /// Whether the protocol has a step between two frames that needs no input, such as the last step.
    fn has_own_step(&self, from: Side) -> bool;

    // 4. The end of the connection.

    /// The next step of a stream once the connection is ending.
    fn last_step(&mut self, from: Side, input: &[u8]) -> Option<Step>;

    /// Whether the connection ends, and all further frames of a side are dropped while the last answers are awaited.
    fn drops_all(&self, _from: Side) -> bool {
        false
    }

    /// The rest of the current frame of a side, as far as no decision covers it.
    fn rest_of_frame(&self, from: Side) -> Option<Leftover>;

    /// Looks at the first frame of `input`, which is dropped because the connection ends. It is given each frame once.
    fn leftover(
        &mut self,
        from: Side,
        input: &[u8],
    ) -> Result<Leftover, Halt<Self::FollowUp, Self::Fault>>;

    // 5. The next frames.

    /// Whether the frames of a side have to wait although they are complete.
    fn must_wait(&self, _from: Side) -> bool {
        false
    }

    /// Looks at the first frame of `input`, which may be empty. Returns its length if it is forwarded
    /// unchanged.
    fn frame(
        &mut self,
        from: Side,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt<Self::FollowUp, Self::Fault>>;

    /// Called when all received frames of a side have been read.
    fn has_read_all(&mut self, _from: Side) {}

    // 6. Frames that are not allowed.

    /// Called when the frame boundaries are lost. No frame may be written from then on.
    fn stop_writing(&mut self);

    /// Forwards everything unread from now on, if the guard allows it. Returns whether it does.
    fn forward_unread(&mut self) -> bool {
        let is_unread = self.guard_mut().stop_reading();
        if is_unread {
            self.stop_writing();
        }
        is_unread
    }

    /// Reports bytes that cannot be read, and then tries [`FrameHandler::forward_unread`].
    fn tolerate(&mut self, side: Side, what: String) -> bool {
        self.guard_mut().report_malformed(side, what);
        self.forward_unread()
    }

    /// Records a full table for [`GateInfo::exceeded`](crate::contract::GateInfo::exceeded). Returns the ending with which
    /// the protocol closes the connection; `None` if it is forwarded unread instead.
    fn exceed(&mut self, ceiling: Ceiling) -> Option<Ending> {
        self.guard_mut().record_exceeded(ceiling);
        (!self.forward_unread()).then(|| Ending::by(Side::Client, Reason::Oversize))
    }

    // Reports, before and after a step.

    /// Whether [`FrameHandler::finish`] is due before the next step.
    fn has_due_reports(&self) -> bool {
        false
    }

    fn finish(&mut self, _recorder: &mut Recorder<'_>) {}

    /// Updates the protocol's own metrics.
    fn after_step(&mut self, _meter: &mut Meter) {}

    // The protocol's part of the calls with the same names in `Gate`.

    fn next_tick(&mut self, now: Instant) -> Option<Instant>;

    fn tick(&mut self, now: Instant);

    fn refused_ahead(&self, _from: Side) -> u64 {
        0
    }

    fn advertised(&self) -> Option<u64> {
        None
    }

    fn ending(&self) -> Option<Ending> {
        None
    }
}

/// The walker's state for one side.
#[derive(Debug)]
pub(crate) struct Stream<T> {
    /// The decision on the next bytes from this side.
    pub(crate) decision: Option<Box<Decision<T>>>,
    /// Frames to send to this side at the next frame boundary.
    pub(crate) to_send: Vec<u8>,
    /// Bytes of `to_send` that the other side sent. The rest is sizegate's own.
    pub(super) released: usize,
    /// Whether this side has stopped reading since `to_send` was last sent.
    pub(crate) is_stalled: bool,
    /// Decides when this side is sent a sign of life.
    pub(crate) keep_alive: KeepAlive,
    /// Bytes from this side that are dropped as they arrive; 0 without a `decision`.
    pub(super) dropping: u64,
    /// Its allowed messages that are not counted yet.
    pub(crate) unfinished: Unfinished,
    /// Whether all its bytes are dropped because the connection ends.
    pub(super) follows_leftovers: bool,
    /// None until there are such bytes, which most connections never have.
    pub(super) leftovers: Option<Box<Leftovers>>,
}

impl<T> Default for Stream<T> {
    fn default() -> Self {
        Self {
            decision: None,
            to_send: Vec::new(),
            released: 0,
            is_stalled: false,
            keep_alive: KeepAlive::default(),
            dropping: 0,
            unfinished: Unfinished::default(),
            follows_leftovers: false,
            leftovers: None,
        }
    }
}

impl<T> Stream<T> {
    /// The action that follows a decision, once all its bytes have been dropped, injected and forwarded.
    pub(crate) fn next_action(&self) -> Option<&T> {
        self.decision
            .as_ref()
            .filter(|it| it.is_done())?
            .then
            .as_ref()
    }

    /// Sends this side a frame of the other side that was held back.
    pub(crate) fn release(&mut self, frame: &[u8]) {
        self.to_send.extend_from_slice(frame);
        self.released += frame.len();
    }

    /// Forgets the decision on a frame whose rest will not arrive.
    pub(crate) fn abandon_frame(&mut self) {
        self.decision = None;
        self.dropping = 0;
        self.unfinished.abandon();
    }

    /// Whether the next bytes are [watched](Decision::watched). Their receiver has got a part of their frame.
    #[inline]
    pub(crate) fn is_watched(&self) -> bool {
        (self.decision.as_ref()).is_some_and(|it| {
            it.watched > 0 && it.watched == it.forward && it.drop == 0 && it.inject.is_empty()
        })
    }

    /// The bytes that are missing from a frame that is being dropped.
    pub(crate) fn left_to_drop(&self) -> u64 {
        self.dropping
    }

    /// Whether its dropped bytes are checked for losses. That begins between two steps.
    pub(crate) fn follows_leftovers(&self) -> bool {
        self.follows_leftovers
    }
}

/// The decision on the next bytes of a stream. It is carried out in the order of the fields.
#[derive(Debug)]
pub(crate) struct Decision<T> {
    /// Bytes to drop.
    pub(crate) drop: u64,
    /// Whether the protocol has kept these bytes and may send them later.
    pub(crate) is_kept: bool,
    /// Bytes to send instead.
    pub(crate) inject: Vec<u8>,
    /// Bytes to forward after them.
    pub(crate) forward: u64,
    /// The last of these, which [`FrameHandler::watch`] sees before they pass; `watched <= forward`.
    pub(crate) watched: u64,
    /// The action that follows.
    pub(crate) then: Option<T>,
}

impl<T> Default for Decision<T> {
    fn default() -> Self {
        Self::replace(0, Vec::new(), 0)
    }
}

impl<T> Decision<T> {
    /// Drops the next `len` bytes, sends `inject` instead, and forwards `forward` bytes after them.
    pub(crate) fn replace(len: usize, inject: Vec<u8>, forward: usize) -> Self {
        Self {
            drop: len as u64,
            is_kept: false,
            inject,
            forward: forward as u64,
            watched: 0,
            then: None,
        }
    }

    /// Whether the decision only drops bytes.
    pub(super) fn only_drops(&self) -> bool {
        !self.replaces() && self.then.is_none()
    }

    /// Whether the other side is sent something instead of the dropped bytes.
    pub(super) fn replaces(&self) -> bool {
        !self.inject.is_empty() || self.forward > 0 || self.is_kept
    }

    /// Whether only the action that follows is left.
    pub(crate) fn is_done(&self) -> bool {
        self.drop == 0 && self.inject.is_empty() && self.forward == 0
    }
}

/// Why a run of frames ends before the next one.
///
/// Most of these are not errors. They travel as `Err` so that `?` can leave a protocol at any depth, while `Ok` always
/// means the common case: the frame is forwarded unchanged.
#[derive(Debug)]
pub(crate) enum Halt<T, F> {
    /// This many bytes of the next frame are needed.
    NeedMore(usize),
    /// The frame has to wait for the other side, or for frames that are sent first. It is then read
    /// again.
    Wait,
    /// The decision on the frame.
    Decided(Box<Decision<T>>),
    /// The frame is not allowed. If frames before it are forwarded first, it is read again.
    Malformed(F),
    /// The frame breaks a shared rule. If frames before it are forwarded first, it is read again.
    Breach(Breach),
    /// The frame ends the connection, now or later.
    Over,
}

impl<T, F> From<Breach> for Halt<T, F> {
    fn from(breach: Breach) -> Self {
        Self::Breach(breach)
    }
}

impl<T, F> From<Unadmitted> for Halt<T, F> {
    fn from(unadmitted: Unadmitted) -> Self {
        match unadmitted {
            Unadmitted::Wait => Self::Wait,
            Unadmitted::Breach(breach) => Self::Breach(breach),
        }
    }
}

impl<T, F> Halt<T, F> {
    /// Drops the next bytes.
    pub(crate) fn drop(len: usize) -> Self {
        Self::withhold(len, None)
    }

    /// Drops the next bytes, and then runs the action.
    pub(crate) fn withhold(len: usize, then: Option<T>) -> Self {
        Self::decided(Decision {
            drop: len as u64,
            then,
            ..Decision::default()
        })
    }

    /// Carries out this decision on the next bytes.
    pub(crate) fn decided(decision: Decision<T>) -> Self {
        Self::Decided(Box::new(decision))
    }

    /// See [`Decision::replace`].
    pub(crate) fn replace(len: usize, inject: Vec<u8>, forward: usize) -> Self {
        Self::decided(Decision::replace(len, inject, forward))
    }
}

/// The parsed value, once its bytes have arrived.
#[inline(always)]
pub(crate) fn arrived<V, T, F>(parsed: Parsed<V>) -> Result<V, Halt<T, F>> {
    match parsed {
        Parsed::Value(value) => Ok(value),
        Parsed::NeedMore(bytes) => Err(Halt::NeedMore(bytes)),
    }
}
