//! The interface between the relay and a protocol.
//!
//! Each connection has a [`Gate`], made once its protocol is known. It does no I/O: the relay passes it
//! bytes of one [`Side`], and it returns the next [`Step`]. The gate knows no sockets and no clock; the
//! relay knows no frames and no limits. Events are recorded in a [`Meter`], from which the relay writes
//! metrics and log lines.

mod ceiling;
mod deprecated;
#[cfg(test)]
pub(crate) mod harness;
mod login;
mod meter;
pub(crate) mod missed_answer;
pub(crate) mod notice;
mod paced;
pub(crate) mod recorder;
mod step;

use std::time::{Duration, Instant};

#[doc(hidden)]
pub use ceiling::Ceiling;
#[allow(deprecated, reason = "it only passes the item on")]
pub use deprecated::set_note_scope;
#[doc(hidden)]
pub use login::{LoginOutcome, LoginRefusal};
pub use meter::{
    Histogram, LargeMessage, Meter, NotAccepted, OwnChanges, OwnMetric, OwnMetricKind, Refusal,
    Report,
};
#[doc(hidden)]
pub use paced::{FrameKind, FrameRole, Outline, Paced, Standing};
pub(crate) use recorder::Recorder;
pub(crate) use step::SIDES;
pub use step::{Ending, PeerClose, PerSide, Phase, Reason, Side, Step};

use self::missed_answer::MissedAnswer;
use self::notice::{Notice, Remedy};
pub use crate::policy::rules::limit::VerdictKind;
pub use crate::policy::{Direction, Identity, Limits};

/// Decides on each byte between the two sides of one connection.
///
/// The bytes of one side form a stream, and each step applies to the next bytes of this stream. The
/// relay completes a step before it asks for the next one for the same side. So the gate always knows
/// which bytes the other side has been sent.
pub trait Gate: Send {
    /// Returns the next step of the stream from `from`.
    ///
    /// `input` holds the bytes that were received and not decided on, possibly none. The bytes for
    /// [`Step::Inject`] are appended to `inject`, which is empty before the call.
    fn step(&mut self, from: Side, input: &[u8], meter: &mut Meter, inject: &mut Vec<u8>) -> Step;

    /// The same, and shows judged messages to the observer of a recorder.
    #[doc(hidden)]
    fn step_observed(
        &mut self,
        from: Side,
        input: &[u8],
        recorder: &mut Recorder<'_>,
        inject: &mut Vec<u8>,
    ) -> Step {
        self.step(from, input, recorder, inject)
    }

    /// Whether the stream from `from` has a step that needs no new input, such as sizegate's own frames
    /// or the end of the connection.
    fn pending(&self, from: Side) -> bool;

    /// Accounts for `bytes` of a side that the relay has discarded without a step. Returns how many more it may
    /// discard in this way.
    #[doc(hidden)]
    fn drop_unseen(&mut self, _from: Side, _bytes: u64) -> u64 {
        0
    }

    /// Returns how many of the next `len` bytes of a side are a loss. Called for all bytes that are dropped for a
    /// [`Step::Withhold`] or [`Gate::drop_unseen`]. `seen` holds them, unless they were dropped unseen.
    ///
    /// A loss is a part of a message that is dropped only because the connection ends. Control frames and refused
    /// messages are no loss, nor is a last frame that ends within its head.
    #[doc(hidden)]
    fn lost_of(&mut self, _from: Side, _seen: &[u8], _len: u64) -> u64 {
        0
    }

    /// The same for the next bytes of a side after its last step. In the first call, `unfinished` is the rest of that
    /// step, if the relay has not completed it.
    #[doc(hidden)]
    fn discard(&mut self, _from: Side, _unfinished: Option<Step>, bytes: &[u8]) -> u64 {
        bytes.len() as u64
    }

    /// The bytes of a refused message that a side still has to send after the current frame, as far as it needs
    /// no answer for them. 0 if another message could come between them.
    #[doc(hidden)]
    fn refused_ahead(&self, _from: Side) -> u64 {
        0
    }

    /// The part of the gate for rates and connection limits; none if it reads no frames.
    #[doc(hidden)]
    fn paced(&mut self) -> Option<&mut dyn Paced> {
        None
    }

    /// Applies the settings in force. A step does that too.
    #[doc(hidden)]
    fn refresh(&mut self, _meter: &mut Meter) {}

    /// The longest pause that a side may make by its protocol; none if the peers have agreed on none.
    #[doc(hidden)]
    fn heartbeat(&self, _from: Side) -> Option<Duration> {
        None
    }

    /// The silence of the client after which every broker has given it up; none if the broker waits for ever.
    #[doc(hidden)]
    fn broker_patience(&self) -> Option<Duration> {
        None
    }

    /// The client has stopped reading. The gate may omit answers that are optional, until the relay
    /// takes its frames again.
    #[doc(hidden)]
    fn client_stalled(&mut self) {}

    /// Begins the shutdown: the gate ends the connection between two frames. The client is sent no
    /// close, because many clients do not reconnect after one. An AMQP broker is sent a close, because
    /// it would otherwise drop messages.
    fn hang_up(&mut self);

    /// The client's stream has ended, or the client cannot be reached any more. All its complete frames
    /// have been decided on.
    ///
    /// Returns whether the gate first closes the connection with the broker. If so, the relay keeps
    /// asking for steps in both directions and drops the output to the client, until [`Step::End`] ends
    /// the stream to the broker. If not, the connection ends now.
    fn client_left(&mut self) -> bool {
        false
    }

    /// How the connection ends, once the gate has decided to end it. From then on the gate only waits
    /// for the last answers, for a time that the relay limits.
    fn ending(&self) -> Option<Ending> {
        None
    }

    /// Whether the client is sent nothing more, and is not within a frame. Its stream then ends, although the
    /// gate still waits for the last answer of the broker.
    fn is_done_with_client(&self) -> bool {
        false
    }

    /// Which side closed the connection, by the protocol's own means, and the reason it gave.
    fn closed_by(&self) -> Option<&PeerClose> {
        None
    }

    /// The largest message that the client may send by the limit it was sent, in bytes.
    fn advertised(&self) -> Option<u64> {
        None
    }

    /// When [`Gate::tick`] is to be called next, even without input. Called after each turn, so that what
    /// began in it is measured from `now`.
    fn next_tick(&mut self, _now: Instant) -> Option<Instant> {
        None
    }

    /// Does what is due. Called at the time that [`Gate::next_tick`] returned.
    fn tick(&mut self, _now: Instant) {}

    /// Records the reports that still wait. Called once, after the last step.
    #[doc(hidden)]
    fn finish(&mut self, _meter: &mut Meter) {}

    /// The same with an observer.
    #[doc(hidden)]
    fn finish_observed(&mut self, recorder: &mut Recorder<'_>) {
        self.finish(recorder);
    }

    /// Whether the size in a [`Report::Refused`] is only a lower bound. `position` is its index in the
    /// reports of the latest meter.
    #[doc(hidden)]
    fn is_lower_bound(&self, _position: usize) -> bool {
        false
    }

    /// Why the sender may miss a [`Report::Refused`], with its index in the reports of the latest meter.
    #[doc(hidden)]
    fn missed_answer(&self, _position: usize, _refusal: &Refusal) -> Option<MissedAnswer> {
        None
    }

    /// How the operator can avoid a [`Report::Refused`], with its index in the reports of the latest meter.
    #[doc(hidden)]
    fn remedy(&self, _position: usize, _refusal: &Refusal) -> Option<Remedy> {
        None
    }

    /// Removes and returns the latest notice. Called after each turn.
    #[doc(hidden)]
    fn take_notice(&mut self) -> Option<Box<Notice>> {
        None
    }

    /// The connection has ended in this way. Called once, before [`Gate::finish`].
    #[doc(hidden)]
    fn ended(&mut self, _ending: Ending) {}

    /// The client has paused between connecting and its first bytes.
    #[doc(hidden)]
    fn client_paused(&mut self) {}

    /// The product and the version that the client has announced.
    #[doc(hidden)]
    fn library(&self) -> Option<&str> {
        None
    }

    /// The phase of the connection.
    fn phase(&self) -> Phase;

    /// Whether the broker has accepted the client, and neither side has closed the connection since.
    fn is_accepted(&self) -> bool {
        self.phase() == Phase::Accepted && self.ending().is_none() && self.closed_by().is_none()
    }

    /// The outcome of the client's login, once the broker has accepted it or sizegate has refused it.
    #[doc(hidden)]
    fn login_outcome(&self) -> Option<LoginOutcome> {
        None
    }

    /// The ceiling that ended the connection, or after which it was forwarded unread.
    #[doc(hidden)]
    fn exceeded(&self) -> Option<Ceiling> {
        None
    }

    /// The names of the client, for logs.
    fn identity(&self) -> Identity<'_>;

    /// The limits of the client, once its names are known.
    fn limits(&self) -> Option<&Limits>;
}
