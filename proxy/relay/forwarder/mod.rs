//! One direction of a connection: bytes from one side on their way to the other.
//!
//! ```text
//! socket --> Source --input--> Core --step--> Sink --> socket
//!                               | ^
//!                               v |
//!                               gate
//! ```
//!
//! The source reads only as fast as the sink accepts bytes. All that bears on the end of the connection is
//! reported to [`Closing`].

mod core;
mod pacer;
mod read_ahead;
mod sink;
mod source;

use std::task::{Context, Poll, ready};

use gate::{Gate, Meter, Reason, Side, Step};
use tokio::task::coop::has_budget_remaining;

use self::core::{Core, Ruling, Run};
use self::pacer::paced;
pub(super) use self::pacer::{Pacer, Settlement};
use self::sink::Sink;
pub(super) use self::source::Source;
use self::source::{Arrival, Need, at_most};
use super::buffers::LARGE;
use super::closing::{Closing, ClosingEvent, StreamState};
use crate::memory::Allowance;
use crate::transport::Socket;

/// One direction of a connection.
pub(super) struct Forwarder<S: Socket> {
    source: Source,
    core: Core,
    sink: Sink<S>,
    awaits: Awaited,
    /// Bytes forwarded since the last [`Forwarder::take_carried`], without the gate's own.
    carried: u64,
    /// Bytes that were received after the end of the stream, or were undecided then.
    discarded: u64,
}

/// What a forwarder waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Awaited {
    Input,
    /// Room in the sink, or a connection to the broker.
    Sink,
    /// Progress in the other direction, or the admission of the client.
    Gate,
    /// Its rate, while it keeps reading.
    Rate,
    /// Its rate, with a full read-ahead.
    RateAndMemory,
}

/// What the two directions share while their task runs.
pub(super) struct Round<'a, 'b, 'm> {
    pub(super) cx: &'a mut Context<'b>,
    pub(super) gate: &'a mut dyn Gate,
    pub(super) meter: &'a mut Meter,
    pub(super) closing: &'a mut Closing,
    pub(super) memory: &'a mut Allowance<'m>,
}

impl Round<'_, '_, '_> {
    fn report(&mut self, event: ClosingEvent) {
        self.closing.handle(event, self.gate);
    }
}

impl<S: Socket> Forwarder<S> {
    /// A forwarder for the bytes that `from` sends. The source may already hold some.
    pub(super) fn new(from: Side, source: Source) -> Self {
        Self {
            source,
            core: Core::new(from),
            sink: Sink::new(),
            awaits: Awaited::Input,
            carried: 0,
            discarded: 0,
        }
    }

    /// Continues until it has to wait; returns whether anything has happened.
    #[inline]
    pub(super) fn run(
        &mut self,
        round: &mut Round<'_, '_, '_>,
        mut sender: Option<&mut S>,
        mut receiver: Option<&mut S>,
    ) -> bool {
        let (from, mut has_moved) = (self.core.from(), false);
        loop {
            if self.sink.has_failed() != round.closing.is_unreachable(from.other()) {
                self.sink.fail();
                round.report(ClosingEvent::HungUp(from.other(), Reason::Reset));
                has_moved = true;
            }
            self.awaits = Awaited::Input;
            let (sender, receiver) = (sender.as_deref_mut(), receiver.as_deref_mut());
            let moved = match round.closing.stream(from) {
                StreamState::Open | StreamState::Settling => {
                    self.poll_relay(round, sender, receiver)
                }
                StreamState::Flushing | StreamState::Sent => self.poll_end(round, sender, receiver),
            };
            if moved.is_ready() {
                has_moved = true;
            } else if self.sink.has_failed() == round.closing.is_unreachable(from.other()) {
                if self.sink.is_blocked() {
                    self.awaits = Awaited::Sink;
                }
                return has_moved;
            }
        }
    }

    /// Begins a step, or moves some of its bytes.
    #[inline(always)]
    fn poll_relay(
        &mut self,
        round: &mut Round<'_, '_, '_>,
        sender: Option<&mut S>,
        mut receiver: Option<&mut S>,
    ) -> Poll<()> {
        let (from, input) = (self.core.from(), self.source.input());
        let need = match self.core.run() {
            Run::Forward(left) if input.is_empty() => Need::Forward(left),
            Run::Withhold(left) if input.is_empty() => Need::Drop(left),
            Run::Forward(left) => {
                let most = at_most(left);
                let len = ready!(self.sink.poll_write(round.cx, receiver, input, most));
                self.source.consume(len);
                self.advance(len);
                return Poll::Ready(());
            }
            Run::Withhold(left) => {
                let dropped = input.get(..at_most(left)).unwrap_or(input);
                let len = dropped.len();
                self.sink
                    .lose(round.gate.lost_of(from, dropped, len as u64));
                self.source.consume(len);
                self.advance(len);
                return Poll::Ready(());
            }
            Run::Undecided => {
                if self.sink.is_full() || self.sink.is_blocked() {
                    ready!(self.sink.poll_flush(round.cx, receiver.as_deref_mut()));
                }
                let mut inject = Vec::new();
                let ruling =
                    self.core
                        .decide(round.cx, input, round.gate, round.meter, &mut inject);
                let Ruling::Step(step) = ruling else {
                    return self.poll_delayed(round, sender, receiver);
                };
                self.source.answered(step);
                match step {
                    Step::Forward(_) | Step::Withhold(_) => return Poll::Ready(()),
                    Step::Inject => {
                        self.sink.inject(&inject);
                        return Poll::Ready(());
                    }
                    Step::End(ending) => {
                        round.report(ClosingEvent::StreamEnded(from, ending));
                        return Poll::Ready(());
                    }
                    Step::More(_) if !round.closing.is_exhausted(from) => {
                        match round.gate.drop_unseen(from, 0) {
                            0 => Need::Input,
                            left => Need::Drop(left),
                        }
                    }
                    Step::More(_) | Step::Wait => {
                        self.awaits = Awaited::Gate;
                        ready!(self.sink.poll_flush(round.cx, receiver));
                        return Poll::Pending;
                    }
                }
            }
        };
        self.core.pacer().iter_mut().for_each(|it| it.drained());
        let Some(sender) = sender else {
            ready!(self.sink.poll_flush(round.cx, receiver));
            return Poll::Pending;
        };
        let sink = &mut self.sink;
        let arrival =
            ready!(
                self.source
                    .poll_receive(round.cx, need, sender, sink, receiver, round.memory)
            );
        if let (Need::Drop(_), Arrival::Passed(len)) = (need, arrival) {
            sink.lose(round.gate.lost_of(from, &[], len as u64));
        }
        match arrival {
            Arrival::Input => {}
            Arrival::Passed(len) if self.core.run() == Run::Undecided => {
                _ = round.gate.drop_unseen(from, len as u64)
            }
            Arrival::Passed(len) => self.advance(len),
            Arrival::End(reason) => {
                let event = match need {
                    Need::Forward(_) => {
                        self.core.pacer().iter_mut().for_each(|it| it.cut_off());
                        ClosingEvent::CutOff(from, reason)
                    }
                    Need::Input | Need::Drop(_) => ClosingEvent::Exhausted(from, reason),
                };
                self.discard(round.gate);
                round.report(event);
            }
        }
        Poll::Ready(())
    }

    /// Reads ahead while the next message waits for its rate.
    #[cold]
    fn poll_delayed(
        &mut self,
        round: &mut Round<'_, '_, '_>,
        sender: Option<&mut S>,
        receiver: Option<&mut S>,
    ) -> Poll<()> {
        let (Some(sender), Some(pacer)) = (sender, self.core.pacer()) else {
            unreachable!("only a client with a pacer is delayed");
        };
        self.source.answered(Step::Wait);
        let lookout = self.source.read_ahead(
            round.cx,
            sender,
            receiver.as_deref(),
            paced(round.gate),
            round.memory.budget(),
        );
        if pacer.looked_ahead(lookout, paced(round.gate)) {
            return Poll::Ready(());
        }
        self.awaits = if lookout.is_full {
            Awaited::RateAndMemory
        } else {
            Awaited::Rate
        };
        ready!(self.sink.poll_flush(round.cx, receiver));
        Poll::Pending
    }

    /// Sends the last output, shuts the sink, and discards input.
    fn poll_end(
        &mut self,
        round: &mut Round<'_, '_, '_>,
        sender: Option<&mut S>,
        mut receiver: Option<&mut S>,
    ) -> Poll<()> {
        let from = self.core.from();
        self.discard(round.gate);
        let is_flushing = round.closing.stream(from) == StreamState::Flushing;
        if is_flushing && (self.sink.poll_flush(round.cx, receiver.as_deref_mut())).is_ready() {
            round.report(ClosingEvent::Flushed(from));
            return Poll::Ready(());
        }
        if round.closing.shuts(from) {
            self.sink.shut(round.cx, receiver);
        }
        // Without a broker there is no further input.
        let Some(sender) = sender.filter(|_| !round.closing.is_exhausted(from)) else {
            return Poll::Pending;
        };
        if let Err(reason) = ready!(self.source.poll_read(round.cx, sender, LARGE)) {
            round.report(ClosingEvent::Exhausted(from, reason));
        }
        Poll::Ready(())
    }

    #[inline]
    fn advance(&mut self, len: usize) {
        if matches!(self.core.run(), Run::Forward(_)) && !self.sink.has_failed() {
            self.carried += len as u64;
        }
        self.core.advance(len);
    }

    /// Gives up the current step, and drops the input. The gate says how much of it is a loss.
    pub(super) fn discard(&mut self, gate: &mut dyn Gate) {
        let (from, mut unfinished) = (self.core.from(), self.core.abandon());
        for part in self.source.parts() {
            self.sink.lose(gate.discard(from, unfinished.take(), part));
        }
        self.discarded += self.source.clear() as u64;
    }

    /// Sends what TLS or WebSocket have to say on their own; returns whether the forwarder has to run again.
    #[inline]
    pub(super) fn flush(&mut self, cx: &mut Context<'_>, receiver: Option<&mut S>) -> bool {
        let may_hold =
            receiver.as_ref().is_some_and(|it| !it.is_plain()) && self.awaits != Awaited::Sink;
        may_hold
            && !self.sink.has_failed()
            && self.sink.poll_flush(cx, receiver).is_ready()
            && self.sink.has_failed()
    }

    /// See [`Sink::shut`].
    pub(super) fn shut(&mut self, cx: &mut Context<'_>, receiver: Option<&mut S>) -> bool {
        self.sink.shut(cx, receiver)
    }

    /// Prepares for the sleep of the task. Returns whether only a batch of refused bytes wakes it.
    #[inline]
    pub(super) fn end_turn(&mut self, sender: Option<&S>, gate: &mut dyn Gate) -> bool {
        self.source.shrink();
        self.sink.shrink();
        // At the end of a time slice, a socket is pending although it has input.
        if let (Run::Undecided, Awaited::Input, Some(pacer)) =
            (self.core.run(), self.awaits, self.core.pacer())
            && has_budget_remaining()
        {
            pacer.caught_up();
        }
        let from = self.core.from();
        let refused = || {
            gate.drop_unseen(from, 0)
                .saturating_add(gate.refused_ahead(from))
        };
        sender.is_some_and(|sender| self.source.await_batch(sender, refused))
    }

    #[inline]
    pub(super) fn source(&mut self) -> &mut Source {
        &mut self.source
    }

    /// The pacer, if quotas may apply to the sender.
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

    /// Whether no frame is in flight.
    pub(super) fn is_quiet(&self) -> bool {
        self.is_between_steps() && self.source.held() == 0
    }

    /// Whether a delayed sender has bytes on their way, or has sent some since the last call.
    pub(super) fn has_backlog(&mut self) -> bool {
        let (is_quiet, received) = (self.is_quiet(), self.source.received());
        let pacer = self.core.pacer().as_mut();
        pacer.is_some_and(|it| (it.has_received(received) || !is_quiet) && it.is_behind())
    }

    /// Bytes forwarded since the last call.
    #[inline]
    pub(super) fn take_carried(&mut self) -> u64 {
        std::mem::take(&mut self.carried)
    }

    /// See [`Source::first_bytes`].
    pub(super) fn first_bytes(&self) -> &[u8] {
        self.source.first_bytes()
    }

    pub(super) fn discarded(&self) -> u64 {
        self.discarded
    }

    /// The bytes in its own buffers.
    pub(super) fn held(&self) -> usize {
        self.source.held() + self.sink.held()
    }

    /// Frees its own buffers, because the connection is reset. Their bytes count as lost.
    pub(super) fn free(&mut self) {
        // The gate is not asked, because it would allocate.
        self.core.abandon();
        self.sink.lose(self.source.clear() as u64);
        self.source.shrink();
        self.sink.fail();
    }

    /// The lost bytes, with those that have not reached the receiver's socket. Call [`Forwarder::discard`] first.
    pub(super) fn lost(&self) -> u64 {
        self.sink.lost()
    }
}
