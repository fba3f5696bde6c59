//! [`Gate`], the released interface for other programs, and all that only serves it. The relay uses none of this, so a reader can skip this folder.
//!
//! It is frozen: new calls belong to [`RelayGate`], to which [`Adapter`] passes these.

mod adapter;
mod flags;
mod paced;
mod reports;

use std::time::{Duration, Instant};

use self::adapter::Adapter;
pub use self::paced::Paced;
pub use self::reports::{LargeMessage, Report};
use crate::contract::*;
use crate::protocols::{OnUnknown, Opening, Recognition, amqp10, amqp091, mqtt};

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

    /// Whether the stream from `from` has a step that needs no new input, such as sizegate's own frames
    /// or the end of the connection.
    fn pending(&self, from: Side) -> bool;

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

    /// The phase of the connection.
    fn phase(&self) -> Phase;

    /// Whether the broker has accepted the client, and neither side has closed the connection since.
    fn is_accepted(&self) -> bool {
        self.phase() == Phase::Accepted && self.ending().is_none() && self.closed_by().is_none()
    }

    /// The names of the client, for logs.
    fn identity(&self) -> Identity<'_>;

    /// The limits of the client, once its names are known.
    fn limits(&self) -> Option<&Limits>;

    /// The gate behind this adapter; none for the gate of another program.
    #[doc(hidden)]
    fn into_relay_gate(self: Box<Self>) -> Option<Box<dyn RelayGate>> {
        None
    }

    // Earlier releases had these for the relay.

    #[doc(hidden)]
    fn drop_unseen(&mut self, _from: Side, _bytes: u64) -> u64 {
        0
    }

    #[doc(hidden)]
    fn lost_of(&mut self, _from: Side, _seen: &[u8], _len: u64) -> u64 {
        0
    }

    #[doc(hidden)]
    fn discard(&mut self, _from: Side, _unfinished: Option<Step>, bytes: &[u8]) -> u64 {
        bytes.len() as u64
    }

    #[doc(hidden)]
    fn refused_ahead(&self, _from: Side) -> u64 {
        0
    }

    #[doc(hidden)]
    fn paced(&mut self) -> Option<&mut dyn Paced> {
        None
    }

    #[doc(hidden)]
    fn refresh(&mut self, _meter: &mut Meter) {}

    #[doc(hidden)]
    fn heartbeat(&self, _from: Side) -> Option<Duration> {
        None
    }

    #[doc(hidden)]
    fn broker_patience(&self) -> Option<Duration> {
        None
    }

    #[doc(hidden)]
    fn client_stalled(&mut self) {}

    #[doc(hidden)]
    fn finish(&mut self, _meter: &mut Meter) {}

    #[doc(hidden)]
    fn is_lower_bound(&self, _position: usize) -> bool {
        false
    }

    #[doc(hidden)]
    fn missed_answer(&self, _position: usize, _refusal: &Refusal) -> Option<MissedAnswer> {
        None
    }

    #[doc(hidden)]
    fn remedy(&self, _position: usize, _refusal: &Refusal) -> Option<Remedy> {
        None
    }

    #[doc(hidden)]
    fn take_notice(&mut self) -> Option<Box<Notice>> {
        None
    }

    #[doc(hidden)]
    fn ended(&mut self, _ending: Ending) {}

    #[doc(hidden)]
    fn client_paused(&mut self) {}

    #[doc(hidden)]
    fn library(&self) -> Option<&str> {
        None
    }

    #[doc(hidden)]
    fn login_outcome(&self) -> Option<LoginOutcome> {
        None
    }

    #[doc(hidden)]
    fn exceeded(&self) -> Option<Ceiling> {
        None
    }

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

    #[doc(hidden)]
    fn finish_observed(&mut self, recorder: &mut Recorder<'_>) {
        self.finish(recorder);
    }
}

/// One protocol.
#[derive(Debug)]
pub struct Protocol {
    /// The name on the command line, in metrics and in logs.
    pub name: &'static str,
    /// Whether a client's first bytes belong to this protocol.
    pub recognise: fn(&[u8]) -> Recognition,
    /// Makes the gate of a connection.
    pub open: fn(&Opening<'_>) -> Box<dyn Gate>,
    /// The metrics that not all protocols have. Those with the same name are one series.
    pub metrics: &'static [OwnMetric],
}

/// Every protocol, in the order of detection.
pub static PROTOCOLS: &[Protocol] = &[
    Protocol {
        name: "amqp10",
        recognise: amqp10::recognise,
        open: |opening| Adapter::boxed(amqp10::open(opening, Default::default())),
        metrics: amqp10::METRICS,
    },
    Protocol {
        name: "amqp091",
        recognise: amqp091::recognise,
        open: |opening| Adapter::boxed(amqp091::open(opening, Default::default())),
        metrics: amqp091::METRICS,
    },
    Protocol {
        name: "mqtt",
        recognise: mqtt::recognise,
        open: |opening| Adapter::boxed(mqtt::open(opening, Default::default())),
        metrics: &[],
    },
];

/// Has no effect. The gate no longer recognizes repeated messages across meters.
#[doc(hidden)]
#[deprecated = "skip repeated reports where they are read"]
pub fn set_note_scope(_scope: u64) {}

/// The earlier name of [`OnUnknown`].
#[deprecated = "use `OnUnknown`"]
pub type OnOpaque = OnUnknown;
