//! [`Gate`], the released interface for other programs, and all that only serves it. The relay uses none of this, so a reader can skip this folder.
//!
//! It is frozen: new calls belong to [`RelayGate`], to which [`Adapter`] passes these.

/// Defines methods of [`Adapter`]. The body of each is one expression, which calls the field that is named first.
macro_rules! pass_on {
    (&self.$field:ident, $($name:ident($($argument:ident: $type:ty),*) -> $result:ty = $body:expr;)*) => {
        $(fn $name(&self, $($argument: $type),*) -> $result { let $field = &self.$field; $body })*
    };
    (&mut self.$field:ident, $($name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)? = $body:expr;)*) => {
        $(fn $name(&mut self, $($argument: $type),*) $(-> $result)? { let $field = &mut self.$field; $body })*
    };
}

/// Declares hidden methods of a trait, each with its default result.
macro_rules! hidden_defaults {
    ($($name:ident $arguments:tt $(-> $result:ty)? = $default:expr;)*) => {
        $(#[doc(hidden)] fn $name $arguments $(-> $result)? { $default })*
    };
}

mod paced;
mod reports;

use std::time::{Duration, Instant};

pub use self::paced::Paced;
use self::reports::Reporter;
pub use self::reports::{LargeMessage, Report};
use crate::contract::*;
use crate::guard::EventQueue;
use crate::protocols::{OnUnknown, Opaque, Opening, Recognition, amqp10, amqp091, mqtt};
use crate::walk::FrameHandler;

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
    hidden_defaults! {
        drop_unseen(&mut self, _from: Side, _bytes: u64) -> u64 = 0;
        lost_of(&mut self, _from: Side, _seen: &[u8], _len: u64) -> u64 = 0;
        discard(&mut self, _from: Side, _unfinished: Option<Step>, bytes: &[u8]) -> u64 = bytes.len() as u64;
        refused_ahead(&self, _from: Side) -> u64 = 0;
        paced(&mut self) -> Option<&mut dyn Paced> = None;
        refresh(&mut self, _meter: &mut Meter) = ();
        heartbeat(&self, _from: Side) -> Option<Duration> = None;
        broker_patience(&self) -> Option<Duration> = None;
        client_stalled(&mut self) = ();
        finish(&mut self, _meter: &mut Meter) = ();
        is_lower_bound(&self, _position: usize) -> bool = false;
        missed_answer(&self, _position: usize, _refusal: &Refusal) -> Option<MissedAnswer> = None;
        remedy(&self, _position: usize, _refusal: &Refusal) -> Option<Remedy> = None;
        take_notice(&mut self) -> Option<Box<Notice>> = None;
        ended(&mut self, _ending: Ending) = ();
        client_paused(&mut self) = ();
        library(&self) -> Option<&str> = None;
        login_outcome(&self) -> Option<LoginOutcome> = None;
        exceeded(&self) -> Option<Ceiling> = None;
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

/// Lists protocols by their modules, with their metrics.
macro_rules! adapted {
    ($($module:ident: $metrics:expr),+) => {
        &[$(Protocol {
            name: stringify!($module),
            recognise: $module::recognise,
            open: |opening| Box::new(Adapter {
                gate: $module::open(opening, Default::default()),
                reporter: Reporter::default(),
                events: EventQueue::default(),
            }),
            metrics: $metrics,
        }),+]
    };
}

/// Every protocol, in the order of detection.
pub static PROTOCOLS: &[Protocol] =
    adapted!(amqp10: amqp10::METRICS, amqp091: amqp091::METRICS, mqtt: &[]);

/// A [`RelayGate`] as a [`Gate`].
struct Adapter<P> {
    gate: P,
    reporter: Reporter,
    /// The events that wait for [`Gate::take_notice`].
    events: EventQueue,
}

impl<P: FrameHandler> Adapter<P> {
    /// Moves the events of a step to where a caller expects them.
    fn sort_events(&mut self, meter: &mut Meter) {
        while let Some(event) = self.gate.poll_event() {
            match event {
                GateEvent::Malformed(side, what) => {
                    meter.reports.push(Report::Malformed { side, what })
                }
                other => self.events.push(other),
            }
        }
    }
}

impl<P: FrameHandler> Gate for Adapter<P> {
    fn step(&mut self, from: Side, input: &[u8], meter: &mut Meter, inject: &mut Vec<u8>) -> Step {
        let recorder = &mut Recorder::new(meter, &mut self.reporter);
        let step = self.gate.step(from, input, recorder, inject);
        self.sort_events(meter);
        step
    }

    fn step_observed(
        &mut self,
        from: Side,
        input: &[u8],
        recorder: &mut Recorder<'_>,
        inject: &mut Vec<u8>,
    ) -> Step {
        let step = self.gate.step(from, input, recorder, inject);
        self.sort_events(recorder);
        step
    }

    fn finish(&mut self, meter: &mut Meter) {
        let recorder = &mut Recorder::new(meter, &mut self.reporter);
        RelayGate::finish(&mut self.gate, recorder);
    }

    fn into_relay_gate(self: Box<Self>) -> Option<Box<dyn RelayGate>> {
        Some(Box::new(self.gate))
    }

    pass_on! {
        &self.reporter,
        is_lower_bound(at: usize) -> bool = reporter.hints_at(at).is_lower_bound;
        missed_answer(at: usize, _refusal: &Refusal) -> Option<MissedAnswer> = reporter.hints_at(at).missed_answer;
        remedy(at: usize, _refusal: &Refusal) -> Option<Remedy> = reporter.hints_at(at).remedy;
    }

    fn paced(&mut self) -> Option<&mut dyn Paced> {
        Some(self)
    }

    fn take_notice(&mut self) -> Option<Box<Notice>> {
        loop {
            let event = self.events.pop().or_else(|| self.gate.poll_event())?;
            if let GateEvent::Notice(notice) = event {
                return Some(Box::new(notice));
            }
        }
    }

    pass_on! {
        &self.gate,
        pending(from: Side) -> bool = gate.pending(from);
        refused_ahead(from: Side) -> u64 = RelayGate::refused_ahead(gate, from);
        heartbeat(from: Side) -> Option<Duration> = gate.stream(from.other()).keep_alive.period();
        broker_patience() -> Option<Duration> = gate.info().broker_patience;
        is_done_with_client() -> bool = gate.is_done_with_client();
        phase() -> Phase = gate.guard().phase();
        login_outcome() -> Option<LoginOutcome> = gate.guard().login_outcome();
        identity() -> Identity<'_> = gate.identity();
        library() -> Option<&str> = gate.info().library;
        limits() -> Option<&Limits> = gate.limits();
        advertised() -> Option<u64> = gate.advertised();
        ending() -> Option<Ending> = RelayGate::ending(gate);
        closed_by() -> Option<&PeerClose> = gate.guard().closed_by();
        exceeded() -> Option<Ceiling> = gate.info().exceeded;
    }

    pass_on! {
        &mut self.gate,
        finish_observed(recorder: &mut Recorder<'_>) = RelayGate::finish(gate, recorder);
        hang_up() = RelayGate::shut_down(gate, ShutdownCommand::Drain);
        refresh(_meter: &mut Meter) = gate.refresh();
        drop_unseen(from: Side, bytes: u64) -> u64 = gate.drop_unseen(from, bytes);
        lost_of(from: Side, seen: &[u8], len: u64) -> u64 = gate.lost_of(from, seen, len);
        discard(from: Side, unfinished: Option<Step>, bytes: &[u8]) -> u64 = gate.discard(from, unfinished, bytes);
        next_tick(now: Instant) -> Option<Instant> = RelayGate::next_tick(gate, now);
        tick(now: Instant) = RelayGate::tick(gate, now);
        client_paused() = gate.guard_mut().sockets.has_client_paused = true;
        client_stalled() = gate.handle_event(RelayEvent::ClientStalled);
        client_left() -> bool = RelayGate::client_left(gate);
        ended(ending: Ending) = gate.handle_event(RelayEvent::Ended(ending));
    }
}

impl Gate for Opaque {
    fn step(&mut self, from: Side, input: &[u8], meter: &mut Meter, inject: &mut Vec<u8>) -> Step {
        let reporter = &mut Reporter::default();
        let recorder = &mut Recorder::new(meter, reporter);
        RelayGate::step(self, from, input, recorder, inject)
    }

    fn pending(&self, from: Side) -> bool {
        RelayGate::pending(self, from)
    }

    fn hang_up(&mut self) {
        self.shut_down(ShutdownCommand::Drain);
    }

    fn phase(&self) -> Phase {
        self.info().phase
    }

    fn identity(&self) -> Identity<'_> {
        Identity::default()
    }

    fn limits(&self) -> Option<&Limits> {
        None
    }
}

/// Has no effect. The gate no longer recognizes repeated messages across meters.
#[doc(hidden)]
#[deprecated = "skip repeated reports where they are read"]
pub fn set_note_scope(_scope: u64) {}

/// The earlier name of [`OnUnknown`].
#[deprecated = "use `OnUnknown`"]
pub type OnOpaque = OnUnknown;
