//! The relay's interface to a gate. To follow a message, read only [`Gate::step`].
//!
//! `walk/walker.rs` implements it once for all protocols. The defaults are those of a gate that reads no frames.

use std::time::Instant;

use policy::{ClientNames, RuleLabel};

use super::{
    AcceptedVhost, ConsumedQueues, ConsumerStatus, Credentials, DropFacts, Ending, FrameKind,
    GateEvent, GateInfo, Identity, Limits, Outline, Phase, QuotaNames, Recorder, RelayEvent,
    ShutdownCommand, Side, Step,
};

/// Decides on each byte between the two sides of one connection.
///
/// The bytes of one side form a stream, and each step applies to the next bytes of this stream. The relay completes a
/// step before it asks for the next one for the same side. So the gate always knows what the other side has been sent.
///
/// | when | the relay calls |
/// | --- | --- |
/// | in each turn, while a side has input or `pending` is true | `step`, and carries it out |
/// | while it drops bytes | `lost_of`, `drop_unseen`, `refused_ahead`, and at the end `drop_facts` |
/// | under a rate, a connection limit or `--deny` | `quota_names` and `denial`, and `outline` before a step |
/// | at the end of each turn | `poll_event`, `next_tick`, and at that time `tick` |
/// | at a shutdown, or when the client has gone | `shut_down` or `client_left`; further steps follow |
/// | once at the end, in this order | `discard`, `handle_event` with the ending, `finish` |
///
/// The sizes and the fates of single messages go to the [`Recorder`] of their step. Other events are
/// [`GateEvent`]s, and lasting state is in [`GateInfo`].
pub trait Gate: Send {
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

    /// Whether the stream from `from` has a step that needs no new input, such as injected frames.
    fn pending(&self, from: Side) -> bool;

    /// Applies the settings in force. A step does that too.
    fn refresh(&mut self) {}

    /// Learns of something that only the relay can see.
    fn handle_event(&mut self, _event: RelayEvent) {}

    /// Learns how the broker sees a remote client, before that broker is sent anything. Returns false if the login is
    /// refused for that, and must be withdrawn.
    fn admits_at(&mut self, _view: super::BrokerView) -> bool {
        true
    }

    /// Removes and returns the oldest event.
    fn poll_event(&mut self) -> Option<GateEvent> {
        None
    }

    /// When [`Gate::tick`] is to be called next, even without input. What began in this turn is measured from `now`.
    fn next_tick(&mut self, _now: Instant) -> Option<Instant> {
        None
    }

    /// Does what is due.
    fn tick(&mut self, _now: Instant) {}

    /// The state of the connection. It takes too long for each message, unlike the next six methods.
    fn info(&self) -> GateInfo<'_> {
        GateInfo::OPAQUE
    }

    /// See [`GateInfo::phase`].
    fn login_phase(&self) -> Phase {
        self.info().phase
    }

    /// The names of the client.
    fn identity(&self) -> Identity<'_> {
        Identity::default()
    }

    /// What the broker has made of the client's vhost; none if nothing suggests that the vhost exists.
    fn accepted_vhost(&self) -> Option<AcceptedVhost<'_>> {
        None
    }

    /// What the client has logged in with; none unless the broker closes an earlier connection with the same client id.
    fn takeover_credentials(&self) -> Option<Credentials> {
        None
    }

    /// The limits of the client, once its names are known.
    fn limits(&self) -> Option<&Limits> {
        None
    }

    /// All names by which those limits are found; none if the gate reads no frames. They may hold a secret.
    fn judged_names(&self) -> Option<ClientNames<'_>> {
        None
    }

    /// How the connection ends, once the gate has decided to end it. From then on the gate only waits
    /// for the last answers, for a time that the relay limits.
    fn ending(&self) -> Option<Ending> {
        None
    }

    // Dropped bytes. A loss is a part of a message that is dropped only because the connection ends. Control frames
    // and refused messages are no loss, nor is a last frame that ends within its head.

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

    /// Returns the loss among `len` bytes that are dropped for a [`Step::Withhold`] or [`Gate::drop_unseen`].
    /// `seen` holds them, unless they were dropped unseen.
    fn lost_of(&mut self, _from: Side, _seen: &[u8], _len: u64) -> u64 {
        0
    }

    /// Returns the loss among the next bytes of a side after its last step. In the first call, `unfinished` is the
    /// rest of that step, if the relay has not completed it.
    fn discard(&mut self, _from: Side, _unfinished: Option<Step>, bytes: &[u8]) -> u64 {
        bytes.len() as u64
    }

    /// What decides how long the peers of an ending connection may keep sending.
    fn drop_facts(&self) -> DropFacts {
        DropFacts::default()
    }

    // Rates and connection limits.

    /// The names by which quotas select the client; none if the gate reads no frames.
    fn quota_names(&self) -> Option<QuotaNames<'_>> {
        None
    }

    /// Makes the gate ask its observer about each message of the client, and refuse those beyond a rate. The rule is any of
    /// the client's rates; none ends that.
    fn set_refusing_rate(&mut self, _rule: Option<RuleLabel>) {}

    /// What the client's next bytes are. After an [`Outline::Frame`], it can be asked about later frames too.
    fn outline(&self, _input: &[u8]) -> Outline {
        Outline::REST
    }

    /// The length and the kind of the frame at the start of `input`, if enough of it is there to tell.
    fn frame_kind(&self, _input: &[u8]) -> Option<(usize, FrameKind)> {
        None
    }

    /// The frame with which a client only shows that it is alive; none if the gate reads no frames.
    fn ping(&self) -> Option<&'static [u8]> {
        None
    }

    /// The client's allowed messages that no meter has counted, because their last byte has not arrived. A rate
    /// charges them all the same, even if they are given up.
    fn uncounted(&self) -> u64 {
        0
    }

    /// The held frame with the client's names is dropped, because of this rule. Returns whether the gate ends the
    /// connection with a text.
    fn reject_client(&mut self, _rule: &str, _ending: Ending) -> bool {
        false
    }

    /// The rule of `--deny` that matches the client, once its names are known or its login has failed. That holds in a dry run too.
    fn denial(&self) -> Option<RuleLabel> {
        None
    }

    /// Whether a rule of `--deny` would match the client in its [`QuotaNames::later_vhost`].
    fn is_denied_in_later_vhost(&self) -> bool {
        false
    }

    /// Ends the connection of a client whose login has been forwarded, because of this rule. No further message passes.
    fn deny_client(&mut self, _rule: &str, _ending: Ending) {}

    // The end of the connection.

    /// Takes a step of sizegate's shutdown.
    fn shut_down(&mut self, command: ShutdownCommand<'_>);

    /// What the shutdown may have to wait for.
    fn consumer_status(&self) -> ConsumerStatus {
        ConsumerStatus::default()
    }

    /// The lasting queues of the client's consumers.
    fn consumed_queues(&self) -> ConsumedQueues {
        ConsumedQueues::default()
    }

    /// The client's stream has ended, or the client cannot be reached any more. All its complete frames
    /// have been decided on.
    ///
    /// Returns whether the gate first closes the connection with the broker. If so, the relay keeps
    /// asking for steps in both directions and drops the output to the client, until [`Step::End`] ends
    /// the stream to the broker. If not, the connection ends now.
    fn client_left(&mut self) -> bool {
        false
    }

    /// Records the reports that still wait after the last step.
    fn finish(&mut self, _recorder: &mut Recorder<'_>) {}
}
