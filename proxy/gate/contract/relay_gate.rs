//! The relay's interface to a gate, in five groups. [`RelayGate`] has their calling order.
//!
//! To follow a message, read only [`Steps`]. `walk/walker.rs` implements four of the groups once for all protocols. Each
//! protocol implements [`Termination`] in its `ending.rs`, because each has its own way to close.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::{Duration, Instant};

use super::{
    BrokerLimit, Ceiling, Ending, Identity, Limits, LoginOutcome, Meter, Notice, Paced, PeerClose,
    Phase, Recorder, Side, Step,
};

/// Decides on each byte between the two sides of one connection.
///
/// The bytes of one side form a stream, and each step applies to the next bytes of this stream. The relay completes a
/// step before it asks for the next one for the same side. So the gate always knows what the other side has been sent.
///
/// | when | the relay calls | group |
/// | --- | --- | --- |
/// | in each turn, while a side has input or `pending` is true | `step`, and carries it out | [`Steps`] |
/// | while it drops bytes | `lost_of`, `drop_unseen` | [`Drops`] |
/// | at the end of each turn | `next_tick`, and at that time `tick` | [`Timing`] |
/// | after each turn, for the log and the metrics | `take_notice`, `identity` and others | [`Facts`] |
/// | at a shutdown, or when the client has gone | `drain` or `client_left`, and the calls about jobs; further steps follow | [`Termination`] |
/// | once at the end, in this order | `discard`, `ended`, `finish` | |
pub trait RelayGate: Steps + Drops + Timing + Termination + Send {}

impl<G: Steps + Drops + Timing + Termination + Send> RelayGate for G {}

/// What happens to the next bytes.
pub trait Steps {
    /// Returns the next step of the stream from `from`.
    ///
    /// `input` holds the bytes that were received and not decided on, possibly none. The bytes for
    /// [`Step::Inject`] are appended to `inject`, which is empty before the call.
    fn step(
        &mut self,
        from: Side,
        input: &[u8],
        recorder: &mut Recorder<'_>,
        inject: &mut Vec<u8>,
    ) -> Step;

    /// Whether the stream from `from` has a step that needs no new input, such as sizegate's own frames.
    fn pending(&self, from: Side) -> bool;

    /// The part of the gate for rates and connection limits; none if it reads no frames.
    fn paced(&mut self) -> Option<&mut dyn Paced> {
        None
    }

    /// The broker is reached without TLS, so even with an issuer it does not see the client's certificate. Called before
    /// the first step.
    fn broker_is_plain(&mut self) {}

    /// Applies `--local-user` to the client, even if it has a loopback address. It is called before the first step.
    fn check_login(&mut self) {}

    /// Applies the settings in force. A step does that too.
    fn refresh(&mut self, _meter: &mut Meter) {}

    /// Records the reports that still wait after the last step.
    fn finish(&mut self, _recorder: &mut Recorder<'_>) {}
}

/// The bytes that the relay drops, and which of them are a loss.
///
/// A loss is a part of a message that is dropped only because the connection ends. Control frames and refused
/// messages are no loss, nor is a last frame that ends within its head.
pub trait Drops {
    /// Accounts for `bytes` of a side that the relay has discarded without a step. Returns how many more it may
    /// discard in this way.
    fn drop_unseen(&mut self, _from: Side, _bytes: u64) -> u64 {
        0
    }

    /// The bytes of a refused message that a side still has to send after the current frame, as far as it needs
    /// no answer for them. 0 if another message could come between them.
    fn refused_ahead(&self, _from: Side) -> u64 {
        0
    }

    /// Returns the loss among `len` bytes that are dropped for a [`Step::Withhold`] or [`Drops::drop_unseen`]. `seen`
    /// holds them, unless they were dropped unseen.
    fn lost_of(&mut self, _from: Side, _seen: &[u8], _len: u64) -> u64 {
        0
    }

    /// Returns the loss among the next bytes of a side after its last step. In the first call, `unfinished` is the
    /// rest of that step, if the relay has not completed it.
    fn discard(&mut self, _from: Side, _unfinished: Option<Step>, bytes: &[u8]) -> u64 {
        bytes.len() as u64
    }
}

/// Time, which only the relay measures.
pub trait Timing {
    /// When [`Timing::tick`] is to be called next, even without input. What began in this turn is measured from `now`.
    fn next_tick(&mut self, _now: Instant) -> Option<Instant> {
        None
    }

    /// Does what is due.
    fn tick(&mut self, _now: Instant) {}

    /// The longest pause that a side may make by its protocol; none if the peers have agreed on none.
    fn heartbeat(&self, _from: Side) -> Option<Duration> {
        None
    }

    /// The silence of the client after which every broker has given it up; none if the broker waits for ever.
    fn broker_patience(&self) -> Option<Duration> {
        None
    }

    /// The client has paused between connecting and its first bytes. Called before the first step.
    fn client_paused(&mut self) {}

    /// The client has stopped reading. The gate may omit optional answers until the relay takes its frames again.
    fn client_stalled(&mut self) {}
}

/// A hash of a queue's name and its virtual host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct QueueId(u64);

impl QueueId {
    pub(crate) fn new(vhost: Option<&str>, queue: &[u8]) -> Self {
        let mut hasher = DefaultHasher::new();
        (vhost, queue).hash(&mut hasher);
        Self(hasher.finish())
    }
}

/// The end of the connection.
///
/// A shutdown that returns jobs calls `watch_for_workers` first. For a worker, `withhold_jobs` and `drain` follow, and
/// `return_jobs` once `may_get_jobs` is false for all connections.
pub trait Termination: Facts {
    /// Begins sizegate's shutdown: the gate ends the connection between two frames. The client is sent no close,
    /// because many clients do not reconnect after one. An AMQP broker is sent a close, because it would otherwise
    /// drop messages.
    fn drain(&mut self);

    /// Whether the client is known to hold a delivery that it has not acknowledged.
    fn has_open_jobs(&self) -> bool {
        false
    }

    /// From now on, a request for jobs of a lasting queue makes the client a worker, but does not reach the broker. It
    /// would fetch the jobs that other workers have just returned.
    ///
    /// Returns the queue of each consumer that is *spared*: it keeps running until [`Termination::stop_sparing`].
    fn watch_for_workers(&mut self) -> Vec<QueueId> {
        Vec::new()
    }

    /// The lasting queue of each consumer, even of one that has had no job.
    fn consumed_queues(&self) -> Vec<QueueId> {
        Vec::new()
    }

    /// Stops the spared consumers of the queues to which another consumer may return jobs.
    fn stop_sparing(&mut self, _is_shared: &mut dyn FnMut(QueueId) -> bool) {}

    /// Whether the client holds or expects jobs from a queue that is not known to end with the connection.
    fn is_worker(&self) -> bool {
        false
    }

    /// Whether the broker has been sent some frames of a message, and the client still owes the others.
    fn is_client_within_message(&self) -> bool {
        false
    }

    /// [`Termination::drain`] follows when the client's messages have reached the broker. Until then, the client is
    /// sent no further job, and the broker is asked to deliver none. The close waits for [`Termination::return_jobs`].
    fn withhold_jobs(&mut self) {}

    /// Whether the broker may still deliver a job of a lasting queue to this connection.
    fn may_get_jobs(&self) -> bool {
        false
    }

    /// Whether the close that waits may return a job.
    fn may_return_jobs(&self) -> bool {
        true
    }

    /// Whether the broker is known to stop its deliveries without an answer.
    fn stops_in_silence(&self) -> bool {
        false
    }

    /// Sends the close that has waited. The broker then takes all open jobs back.
    fn return_jobs(&mut self) {}

    /// The client has no open job, and [`Termination::drain`] follows in a moment. Where the protocol allows it, a
    /// worker is sent no further job, because that would run twice. The broker takes such jobs back at the close.
    fn skip_further_jobs(&mut self) {}

    /// The client's stream has ended, or the client cannot be reached any more. All its complete frames
    /// have been decided on.
    ///
    /// Returns whether the gate first closes the connection with the broker. If so, the relay keeps
    /// asking for steps in both directions and drops the output to the client, until [`Step::End`] ends
    /// the stream to the broker. If not, the connection ends now.
    fn client_left(&mut self) -> bool {
        false
    }

    /// Whether the client is sent nothing more, and is not within a frame. Its stream then ends, although the
    /// gate still waits for the last answer of the broker.
    fn is_done_with_client(&self) -> bool {
        false
    }

    /// Whether a broker that ends the connection now, without a word, may do so for the size of a message. An AMQP
    /// broker would name that reason.
    fn may_be_closed_for_size(&self) -> bool {
        false
    }

    /// The connection has ended in this way.
    fn ended(&mut self, _ending: Ending) {}
}

/// What the gate knows about the connection. The defaults are those of a gate that reads no frames.
pub trait Facts {
    /// The phase of the connection.
    fn phase(&self) -> Phase;

    /// Whether the broker has accepted the client, and neither side has closed the connection since.
    fn is_accepted(&self) -> bool {
        self.phase() == Phase::Accepted && self.ending().is_none() && self.closed_by().is_none()
    }

    /// The outcome of the client's login, once the broker has accepted it or sizegate has refused it.
    fn login_outcome(&self) -> Option<LoginOutcome> {
        None
    }

    /// Whether the client uses MQTT without a user name or a certificate. RabbitMQ logs it in as `guest`.
    fn is_nameless(&self) -> bool {
        false
    }

    /// Whether the broker has called itself RabbitMQ. It can do so only in AMQP.
    fn has_met_rabbitmq(&self) -> bool {
        false
    }

    /// The names of the client.
    fn identity(&self) -> Identity<'_> {
        Identity::default()
    }

    /// The product and the version that the client has announced.
    fn library(&self) -> Option<&str> {
        None
    }

    /// The limits of the client, once its names are known.
    fn limits(&self) -> Option<&Limits> {
        None
    }

    /// The largest message that the client may send by the limit it was sent, in bytes.
    fn advertised(&self) -> Option<u64> {
        None
    }

    /// How the connection ends, once the gate has decided to end it. From then on the gate only waits
    /// for the last answers, for a time that the relay limits.
    fn ending(&self) -> Option<Ending> {
        None
    }

    /// Which side closed the connection, by the protocol's own means, and the reason it gave.
    fn closed_by(&self) -> Option<&PeerClose> {
        None
    }

    /// The ceiling that ended the connection, or after which it was forwarded unread.
    fn exceeded(&self) -> Option<Ceiling> {
        None
    }

    /// Removes and returns what the broker has shown about its own size limit since the last call.
    fn take_broker_limits(&mut self) -> Vec<BrokerLimit> {
        Vec::new()
    }

    /// Removes and returns the oldest notice.
    fn take_notice(&mut self) -> Option<Box<Notice>> {
        None
    }
}
