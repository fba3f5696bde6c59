//! One direction of a connection: bytes from one side on their way to the other.
//!
//! ```text
//! socket --> Source --input--> Core --step--> Sink --> socket
//!                               | ^
//!                               v |
//!                               gate
//! ```
//!
//! A forwarder makes one small move after the other, until it has to wait. The source reads only as fast as the sink
//! accepts bytes. All that bears on the end of the connection is reported to [`Closing`](super::closing::Closing).
//!
//! ```text
//! A message of 100,000 bytes arrives, and the first read returns 16,000 of them:
//!     no step, no input           the gate needs more          read
//!     no step, input              the gate sees the head       begin Forward(100,000)
//!     Forward(100,000), input                                  write 16,000
//!     Forward(84,000), no input                                splice, or read and write, until the step is complete
//! ```

pub(super) mod buffers;
mod claim;
mod core;
pub(super) mod gather;
mod round;
mod sink;
mod sizing;
mod source;

use std::task::{Context, Poll, ready};

use gate::{Gate, Reason, RelayEvent, Side, Step};
use tokio::task::coop::has_budget_remaining;
use tokio::time::Instant;

use self::buffers::LARGE;
pub(super) use self::core::GateInput;
use self::core::{Core, Ruling, Run};
use self::gather::Coming;
pub(super) use self::round::{Round, Sockets};
use self::sink::Sink;
pub(super) use self::source::Source;
use self::source::{Arrival, Need, at_most};
use super::closing::{ClosingEvent, StreamState};
use super::quota::Pacer;
use super::record::InFlight;
use crate::services::memory::Memory;
use crate::transport::Socket;

/// One direction of a connection.
pub(super) struct Forwarder<S: Socket> {
    source: Source,
    core: Core,
    sink: Sink<S>,
    /// What it waited for at the end of its latest run.
    awaits: Awaited,
    /// Whether the gate has decided on all input, and has asked for more. Asking it again would change nothing.
    is_caught_up: bool,
    /// Whether the gate has been told that input is dropped.
    is_discarding: bool,
    /// Bytes forwarded since the last [`Forwarder::take_carried`], without the gate's own.
    carried: u64,
}

/// What a forwarder waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Awaited {
    Input,
    /// Room in the sink, or a connection to the broker.
    Sink,
    /// Progress in the other direction, the admission of the client, or the end of a broker that is no longer read.
    Gate,
    /// Its rate, while it keeps reading.
    Rate,
    /// Its rate, with a full read-ahead.
    RateAndMemory,
}

impl<S: Socket> Forwarder<S> {
    /// A forwarder for the bytes that `from` sends. The source may already hold some.
    pub(super) fn new(from: Side, source: Source) -> Self {
        Self {
            source,
            core: Core::new(from),
            sink: Sink::new(),
            awaits: Awaited::Input,
            is_caught_up: false,
            is_discarding: false,
            carried: 0,
        }
    }

    /// Makes moves until it has to wait; returns whether anything has happened.
    ///
    /// Each `poll_` method below is ready after one move. One that waits for more than input sets `awaits`.
    #[inline]
    pub(super) fn run(
        &mut self,
        round: &mut Round<'_, '_, '_>,
        mut sockets: Sockets<'_, S>,
    ) -> bool {
        let mut has_moved = false;
        loop {
            let is_healthy = round.closing.has_not_begun() && self.sink.dropped() == 0;
            let is_open = is_healthy || self.follow_closing(round);

            self.awaits = Awaited::Input;
            let next_move = match is_open {
                true => self.poll_open(round, &mut sockets),
                false => self.poll_ended(round, &mut sockets),
            };
            if self.sink.take_failure() {
                let to = self.core.from().other();
                round.report(ClosingEvent::PeerDisconnected(to, Reason::Reset));
            } else if next_move.is_pending() {
                break;
            }
            has_moved = true;
        }
        if self.sink.is_blocked() {
            self.awaits = Awaited::Sink;
        }
        has_moved
    }

    /// Reacts to the end of the connection and to lost bytes. Returns whether the gate still decides on the stream.
    #[cold]
    fn follow_closing(&mut self, round: &mut Round<'_, '_, '_>) -> bool {
        let from = self.core.from();
        // The steps continue without a receiver, because the gate may still need the sender's answers.
        if round.closing.is_unreachable(from.other()) {
            self.sink.close();
        }
        if round.closing.has_lost_too_much(self.sink.dropped()) && from == Side::Broker {
            round.report(ClosingEvent::DeliveriesLost);
        }
        matches!(
            round.closing.stream(from),
            StreamState::Open | StreamState::Parting
        )
    }

    /// Whether a run would find all as its last run has left it. In most turns, that holds for one direction.
    #[inline(always)]
    pub(super) fn is_idle(&self, round: &Round<'_, '_, '_>, sender: Option<&S>) -> bool {
        sender.is_some_and(|sender| self.source.is_still_waiting(sender))
            && self.needs_only_input(round)
    }

    /// Whether its next move is a read, whatever has happened since its last run.
    #[inline(always)]
    pub(super) fn needs_only_input(&self, round: &Round<'_, '_, '_>) -> bool {
        self.is_caught_up
            && !self.sink.is_blocked()
            && round.closing.has_not_begun()
            && !round.gate.pending(self.core.from())
    }

    /// The next move while the gate decides on the stream: begin a step, use input for it, or take more input.
    #[inline(always)]
    fn poll_open(
        &mut self,
        round: &mut Round<'_, '_, '_>,
        sockets: &mut Sockets<'_, S>,
    ) -> Poll<()> {
        let need = match self.core.run() {
            Run::Undecided if self.needs_only_input(round) => Need::Input,
            Run::Undecided => match ready!(self.poll_step(round, sockets)) {
                Some(need) => need,
                None => return Poll::Ready(()),
            },
            Run::Forward(left) if self.source.has_input() => {
                return self.poll_forward(round.cx, left, sockets);
            }
            Run::Forward(left) => Need::Forward(left),
            Run::Withhold(left) if self.source.has_input() => {
                self.withhold(left, round.gate);
                return Poll::Ready(());
            }
            Run::Withhold(left) => Need::Drop(left),
        };
        self.poll_receive(need, round, sockets)
    }

    /// Asks the gate for the next step, and begins it. If the gate needs more bytes first, this returns that need.
    #[inline(always)]
    fn poll_step(
        &mut self,
        round: &mut Round<'_, '_, '_>,
        sockets: &mut Sockets<'_, S>,
    ) -> Poll<Option<Need>> {
        self.is_caught_up = false;
        // Each step may add the gate's own bytes, which must not pile up in front of a slow receiver.
        if self.sink.is_full() || self.sink.is_blocked() {
            ready!(self.sink.poll_flush(round.cx, sockets.receiver()));
        }

        let from = self.core.from();
        let mut inject = Vec::new();
        let ruling = self.core.decide(round, self.source.input(), &mut inject);
        if round.meter.reports > 0 {
            let reports = std::mem::take(&mut round.meter.reports);
            self.source.charge_reports(round.cx, at_most(reports));
        }
        let Ruling::Step(step) = ruling else {
            ready!(self.poll_delayed(round, sockets));
            return Poll::Ready(None);
        };

        self.source.answered(step);
        match step {
            // The core keeps these, and the next moves carry them out.
            Step::Forward(_) | Step::Withhold(_) => {}
            Step::Inject => self.sink.inject(&inject),
            Step::End(ending) => round.report(ClosingEvent::StreamEnded(from, ending)),
            Step::More(_) if !round.closing.is_exhausted(from) => {
                // Within a refused frame, the gate only counts the next bytes, so they need not be read.
                let need = match round.gate.drop_unseen(from, 0) {
                    0 => Need::Input,
                    left => Need::Drop(left),
                };
                self.is_caught_up = matches!(need, Need::Input) && !self.source.has_input();
                return Poll::Ready(Some(need));
            }
            // After the sender's last byte, only the other direction can lead to a further step.
            Step::More(_) | Step::Wait => return self.wait_for(Awaited::Gate, round.cx, sockets),
        }
        Poll::Ready(None)
    }

    /// Hands input to the sink, at most the `left` bytes of the step.
    #[inline(always)]
    fn poll_forward(
        &mut self,
        cx: &mut Context<'_>,
        left: u64,
        sockets: &mut Sockets<'_, S>,
    ) -> Poll<()> {
        let input = self.source.input();
        let most = at_most(left);
        let len = ready!(self.sink.poll_write(cx, sockets.receiver(), input, most));
        self.source.consume(len);
        self.forwarded(len);
        Poll::Ready(())
    }

    /// Drops input, at most the `left` bytes of the step.
    #[inline]
    fn withhold(&mut self, left: u64, gate: &mut dyn Gate) {
        let input = self.source.input();
        let dropped = input.get(..at_most(left)).unwrap_or(input);
        let len = dropped.len();
        self.sink
            .lose(gate.lost_of(self.core.from(), dropped, len as u64));
        self.source.consume(len);
        self.core.advance(len);
    }

    /// Takes bytes from the sender's socket. They become input, unless the kernel forwards or drops them itself.
    #[inline(always)]
    fn poll_receive(
        &mut self,
        need: Need,
        round: &mut Round<'_, '_, '_>,
        sockets: &mut Sockets<'_, S>,
    ) -> Poll<()> {
        if let Some(pacer) = self.core.pacer() {
            pacer.input_used_up();
        }
        let (Some(sender), receiver) = sockets.both() else {
            // The broker has not been dialled yet.
            return self.wait_for(Awaited::Input, round.cx, sockets);
        };

        let source = &mut self.source;
        let sink = &mut self.sink;
        let arrival = source.poll_receive(round.cx, need, sender, sink, receiver, round.memory);
        let arrival = ready!(arrival);

        self.is_caught_up = false;
        match (arrival, need) {
            (Arrival::Input, _) => {}
            (Arrival::Passed(len), Need::Forward(_)) => self.forwarded(len),
            (Arrival::Passed(len), Need::Drop(_)) => self.dropped_unseen(len, round.gate),
            (Arrival::Passed(_), Need::Input) => {
                unreachable!("the gate sees the bytes that it needs")
            }
            (Arrival::End(reason), _) => {
                let from = self.core.from();
                if from == Side::Broker {
                    round.gate.handle_event(RelayEvent::BrokerLeft);
                }
                if round.hides_end(from) {
                    return self.wait_for(Awaited::Gate, round.cx, sockets);
                }
                self.input_ended(reason, round);
            }
        }
        Poll::Ready(())
    }

    /// Records bytes of the current step that the sink has taken.
    #[inline]
    fn forwarded(&mut self, len: usize) {
        debug_assert!(matches!(self.core.run(), Run::Forward(_)));
        // A closed sink counts them as lost.
        if self.sink.is_open() {
            self.carried += len as u64;
        }
        debug_assert!(self.carried <= self.source.received());
        self.core.advance(len);
    }

    /// Records bytes that the kernel has dropped.
    fn dropped_unseen(&mut self, len: usize, gate: &mut dyn Gate) {
        let from = self.core.from();
        self.sink.lose(gate.lost_of(from, &[], len as u64));
        match self.core.run() {
            Run::Withhold(_) => self.core.advance(len),
            // The gate drops a refused frame without a step, so that it can inject its own frames meanwhile.
            Run::Undecided => _ = gate.drop_unseen(from, len as u64),
            Run::Forward(_) => unreachable!("no byte of a forwarded frame is dropped"),
        }
    }

    /// Reports that the sender's last byte has been read.
    #[cold]
    fn input_ended(&mut self, reason: Reason, round: &mut Round<'_, '_, '_>) {
        let from = self.core.from();
        let event = if let Run::Forward(_) = self.core.run() {
            if let Some(pacer) = self.core.pacer() {
                pacer.cut_off();
            }
            ClosingEvent::CutOff(from, reason)
        } else {
            ClosingEvent::Exhausted(from, reason)
        };
        self.discard(round.gate);
        round.report(event);
    }

    /// Reads ahead while the next message waits for its rate. Ready if that makes a step possible.
    #[cold]
    fn poll_delayed(
        &mut self,
        round: &mut Round<'_, '_, '_>,
        sockets: &mut Sockets<'_, S>,
    ) -> Poll<()> {
        let ((Some(sender), receiver), Some(pacer)) = (sockets.both(), self.core.pacer()) else {
            unreachable!("only a client with a pacer is delayed");
        };

        self.source.answered(Step::Wait);
        let findings = self.source.read_ahead(
            round.cx,
            sender,
            receiver.as_deref(),
            round.gate,
            round.memory.budget(),
        );
        if pacer.looked_ahead(findings, round.gate) {
            return Poll::Ready(());
        }

        let awaited = if findings.is_full {
            Awaited::RateAndMemory
        } else {
            Awaited::Rate
        };
        self.wait_for(awaited, round.cx, sockets)
    }

    /// Always pending. The sink is flushed first, so that the bytes that it has gathered do not wait too.
    fn wait_for<T>(
        &mut self,
        awaited: Awaited,
        cx: &mut Context<'_>,
        sockets: &mut Sockets<'_, S>,
    ) -> Poll<T> {
        self.awaits = awaited;
        ready!(self.sink.poll_flush(cx, sockets.receiver()));
        Poll::Pending
    }

    /// The next move after the stream has ended: send the last output, or discard input.
    #[cold]
    fn poll_ended(
        &mut self,
        round: &mut Round<'_, '_, '_>,
        sockets: &mut Sockets<'_, S>,
    ) -> Poll<()> {
        let from = self.core.from();
        let discarded = self.discard(round.gate);
        // A client that a reload has denied is reset soon anyway, and its backlog alone may exceed the ceiling.
        if discarded > 0 && !round.admission.as_ref().is_some_and(|it| it.is_expelled()) {
            round.report(ClosingEvent::Discarded(from, discarded));
        }

        // Reading continues while the sink is blocked, because some peers read only after they have written everything.
        if round.closing.stream(from) == StreamState::Flushing
            && self
                .sink
                .poll_flush(round.cx, sockets.receiver())
                .is_ready()
        {
            round.report(ClosingEvent::Flushed(from));
            return Poll::Ready(());
        }

        if round.closing.is_exhausted(from) {
            return Poll::Pending;
        }
        if !round.closing.discards(from) {
            self.awaits = Awaited::Gate;
            return Poll::Pending;
        }

        // Without a broker there is no further input.
        let (Some(sender), _) = sockets.both() else {
            return Poll::Pending;
        };
        if let Err(reason) = ready!(self.source.poll_read(round.cx, sender, LARGE)) {
            round.report(ClosingEvent::Exhausted(from, reason));
        }
        Poll::Ready(())
    }

    /// Gives up the current step, drops the input, and returns its length. The gate says how much of it is a loss.
    #[inline]
    pub(super) fn discard(&mut self, gate: &mut dyn Gate) -> usize {
        if self.is_discarding && self.core.run() == Run::Undecided && !self.source.has_input() {
            return 0;
        }
        self.is_discarding = true;

        let from = self.core.from();
        let unfinished = self.core.abandon();
        let [input, ahead] = self.source.parts();
        self.sink.lose(gate.discard(from, unfinished, input));
        if !ahead.is_empty() {
            self.sink.lose(gate.discard(from, None, ahead));
        }
        self.source.clear()
    }

    /// How a client has left while its login waited, if nothing but pings follows that login.
    ///
    /// Some scripts do not wait for the answer to their login. They publish, subscribe, or clear their session with a
    /// DISCONNECT, and then they leave. They have not given up, so any such frame has to reach the broker.
    #[cold]
    pub(super) fn has_given_up(
        &mut self,
        cx: &mut Context<'_>,
        sender: &mut S,
        gate: &dyn Gate,
    ) -> Option<Reason> {
        let reason = self.source.find_end(cx, sender)?;

        let unsent = [self.sink.gathered(), self.source.input()].concat();
        let (login_len, _) = gate.frame_kind(&unsent)?;
        let ping = gate.ping()?;
        let mut behind_login = unsent.get(login_len..)?.chunks(ping.len());
        behind_login.all(|frame| frame == ping).then_some(reason)
    }

    /// The length of the first frame that waits for the dial; 0 if there is none.
    pub(super) fn login_len(&self, gate: &dyn Gate) -> u64 {
        let unsent = match self.sink.gathered() {
            [] => self.source.input(),
            gathered => gathered,
        };
        gate.frame_kind(unsent).map_or(0, |(len, _)| len as u64)
    }

    /// Drops the bytes that the gate has let pass and the receiver has not got. They do not count as lost.
    pub(super) fn withdraw(&mut self) {
        self.core.withhold_instead();
        self.sink.withdraw();
    }

    /// Sends what TLS or WebSocket have to say on their own; returns whether the receiver's socket has failed.
    pub(super) fn flush(&mut self, cx: &mut Context<'_>, receiver: &mut S) -> bool {
        // A blocked sink has just tried, and its socket wakes the task.
        self.awaits != Awaited::Sink
            && self.sink.poll_flush(cx, Some(receiver)).is_ready()
            && self.sink.take_failure()
    }

    /// See [`Sink::shut`].
    pub(super) fn shut(&mut self, cx: &mut Context<'_>, receiver: Option<&mut S>) -> bool {
        self.sink.shut(cx, receiver)
    }

    /// Prepares for the sleep of the task.
    #[inline]
    pub(super) fn end_turn(&mut self) {
        self.source.shrink();
        self.sink.shrink();
        let is_idle = self.core.run() == Run::Undecided && self.awaits == Awaited::Input;
        // At the end of a time slice, a socket is pending although it has input.
        if let Some(pacer) = self.core.pacer()
            && is_idle
            && has_budget_remaining()
        {
            pacer.caught_up();
        }
    }

    /// Whether [`Forwarder::gather`] may have anything to do. After whole messages, it has not.
    #[inline]
    pub(super) fn may_gather(&self) -> bool {
        !self.is_caught_up || self.source.drops() || self.source.gathers_until().is_some()
    }

    /// Lets the rest of a frame gather in the sender's socket, if the connection `may_wait`. Returns when this needs
    /// another call.
    pub(super) fn gather(
        &mut self,
        sender: &mut S,
        gate: &mut dyn Gate,
        may_wait: bool,
        now: Instant,
    ) -> Option<Instant> {
        let coming = match self.awaits {
            _ if !may_wait => Coming::Unknown,
            Awaited::Input => self.coming(sender, gate),
            Awaited::Sink => Coming::Irrelevant,
            Awaited::Gate | Awaited::Rate | Awaited::RateAndMemory => Coming::Unknown,
        };
        self.source.gather(sender, coming, now);
        self.source.gathers_until()
    }

    /// What it expects of the sender, when it has used all input.
    fn coming(&self, sender: &mut S, gate: &mut dyn Gate) -> Coming {
        let from = self.core.from();
        let in_refused_frame = gate.drop_unseen(from, 0);
        let refused = || in_refused_frame.saturating_add(gate.refused_ahead(from));
        if self.source.is_flooded(sender, refused) {
            return Coming::Flood;
        }

        match self.core.run() {
            // At the end of a time slice, a socket is pending although it has input.
            _ if !has_budget_remaining() => Coming::Irrelevant,
            // A broker is near, and a delivery should begin its slower way at once.
            _ if from == Side::Broker || self.source.has_input() => Coming::Unknown,
            Run::Forward(left) | Run::Withhold(left) => self.source.coming(sender, left),
            Run::Undecided => self.source.coming(sender, in_refused_frame),
        }
    }

    /// Keeps or returns the permit of a TLS client before the task sleeps. Returns when the claim needs another turn.
    #[inline]
    pub(super) fn review_claim(
        &mut self,
        sender: &mut S,
        memory: &Memory,
        now: Instant,
    ) -> Option<Instant> {
        let (claim, records) = self.source.claim(sender)?;
        claim.end_turn(records, self.awaits, memory, now)
    }

    #[inline]
    pub(super) fn source(&mut self) -> &mut Source {
        &mut self.source
    }

    /// The pacer, if the sender has a rate.
    #[inline]
    pub(super) fn pacer(&mut self) -> &mut Option<Box<Pacer>> {
        self.core.pacer()
    }

    #[inline]
    pub(super) fn awaits(&self) -> Awaited {
        self.awaits
    }

    /// Whether no step is unfinished, and all output is in the socket.
    #[inline]
    pub(super) fn is_between_steps(&self) -> bool {
        self.core.run() == Run::Undecided && self.sink.held() == 0
    }

    /// Whether bytes for the receiver have yet to reach its socket.
    pub(super) fn has_output(&self) -> bool {
        matches!(self.core.run(), Run::Forward(_)) || self.sink.held() > 0 || self.sink.is_blocked()
    }

    /// Whether no frame is in flight.
    pub(super) fn is_quiet(&self) -> bool {
        self.is_between_steps() && self.source.held() == 0
    }

    /// What it waits for, if a frame is in flight.
    pub(super) fn in_flight(&self) -> Option<InFlight> {
        let is_idle = self.is_quiet() && self.awaits != Awaited::Sink;
        (!is_idle).then_some(InFlight {
            awaits: self.awaits,
            received: self.source.received(),
        })
    }

    /// Whether a delayed sender has bytes on their way, or has sent some since the last call.
    pub(super) fn has_backlog(&mut self) -> bool {
        if self.source.awaits_permit() {
            return true;
        }
        let is_quiet = self.is_quiet();
        let received = self.source.received();
        let Some(pacer) = self.core.pacer() else {
            return false;
        };
        let has_received = pacer.has_received(received);
        pacer.is_behind() && (has_received || !is_quiet)
    }

    /// Bytes forwarded in this turn.
    #[inline]
    pub(super) fn carried(&self) -> u64 {
        self.carried
    }

    /// Bytes forwarded since the last call.
    #[inline]
    pub(super) fn take_carried(&mut self) -> u64 {
        std::mem::take(&mut self.carried)
    }

    /// All bytes that have been read.
    pub(super) fn received(&self) -> u64 {
        self.source.received()
    }

    /// See [`Source::first_bytes`].
    pub(super) fn first_bytes(&self) -> &[u8] {
        self.source.first_bytes()
    }

    /// The bytes in its own buffers.
    pub(super) fn held(&self) -> usize {
        self.source.held() + self.sink.held()
    }

    /// Frees its own buffers, because the connection is reset. All their bytes count as lost: memory is short, and
    /// the gate would have to allocate to say more.
    pub(super) fn free(&mut self) {
        self.core.abandon();
        self.sink.lose(self.source.free() as u64);
        self.sink.close();
    }

    /// Counts bytes as lost that the receiver's socket has taken.
    pub(super) fn lose(&mut self, bytes: u64) {
        self.sink.lose(bytes);
    }

    /// The bytes that are lost so far.
    pub(super) fn dropped(&self) -> u64 {
        self.sink.dropped()
    }

    /// The lost bytes, with those that have not reached the receiver's socket. Call [`Forwarder::discard`] first.
    pub(super) fn lost(&self) -> u64 {
        debug_assert_eq!(self.source.held(), 0, "the gate has seen all input");
        self.sink.lost()
    }
}
