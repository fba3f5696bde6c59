//! Passes the calls of the released [`Gate`] to a [`RelayGate`].

use std::time::{Duration, Instant};

use super::reports::Reporter;
use crate::contract::*;
use crate::guard::EventQueue;
use crate::protocols::Opaque;
use crate::walk::FrameHandler;

/// A [`RelayGate`] as a [`Gate`].
pub(super) struct Adapter<P> {
    pub(super) gate: P,
    reporter: Reporter,
    /// The events that wait for [`Gate::take_notice`].
    events: EventQueue,
}

impl<P: FrameHandler> Adapter<P> {
    pub(super) fn boxed(gate: P) -> Box<dyn Gate> {
        Box::new(Self {
            gate,
            reporter: Reporter::default(),
            events: EventQueue::default(),
        })
    }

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

    fn is_lower_bound(&self, at: usize) -> bool {
        self.reporter.hints_at(at).is_lower_bound
    }

    fn missed_answer(&self, at: usize, _refusal: &Refusal) -> Option<MissedAnswer> {
        self.reporter.hints_at(at).missed_answer
    }

    fn remedy(&self, at: usize, _refusal: &Refusal) -> Option<Remedy> {
        self.reporter.hints_at(at).remedy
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

    fn pending(&self, from: Side) -> bool {
        self.gate.pending(from)
    }

    fn refused_ahead(&self, from: Side) -> u64 {
        RelayGate::refused_ahead(&self.gate, from)
    }

    fn heartbeat(&self, from: Side) -> Option<Duration> {
        self.gate.stream(from.other()).keep_alive.period()
    }

    fn broker_patience(&self) -> Option<Duration> {
        self.gate.info().broker_patience
    }

    fn is_done_with_client(&self) -> bool {
        self.gate.is_done_with_client()
    }

    fn phase(&self) -> Phase {
        self.gate.guard().phase()
    }

    fn login_outcome(&self) -> Option<LoginOutcome> {
        self.gate.guard().login_outcome()
    }

    fn identity(&self) -> Identity<'_> {
        self.gate.identity()
    }

    fn library(&self) -> Option<&str> {
        self.gate.info().library
    }

    fn limits(&self) -> Option<&Limits> {
        self.gate.limits()
    }

    fn advertised(&self) -> Option<u64> {
        self.gate.advertised()
    }

    fn ending(&self) -> Option<Ending> {
        RelayGate::ending(&self.gate)
    }

    fn closed_by(&self) -> Option<&PeerClose> {
        self.gate.guard().closed_by()
    }

    fn exceeded(&self) -> Option<Ceiling> {
        self.gate.info().exceeded
    }

    fn finish_observed(&mut self, recorder: &mut Recorder<'_>) {
        RelayGate::finish(&mut self.gate, recorder);
    }

    fn hang_up(&mut self) {
        RelayGate::shut_down(&mut self.gate, ShutdownCommand::Drain);
    }

    fn refresh(&mut self, _meter: &mut Meter) {
        self.gate.refresh();
    }

    fn drop_unseen(&mut self, from: Side, bytes: u64) -> u64 {
        self.gate.drop_unseen(from, bytes)
    }

    fn lost_of(&mut self, from: Side, seen: &[u8], len: u64) -> u64 {
        self.gate.lost_of(from, seen, len)
    }

    fn discard(&mut self, from: Side, unfinished: Option<Step>, bytes: &[u8]) -> u64 {
        self.gate.discard(from, unfinished, bytes)
    }

    fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        RelayGate::next_tick(&mut self.gate, now)
    }

    fn tick(&mut self, now: Instant) {
        RelayGate::tick(&mut self.gate, now);
    }

    fn client_paused(&mut self) {
        self.gate.guard_mut().sockets.has_client_paused = true;
    }

    fn client_stalled(&mut self) {
        self.gate.handle_event(RelayEvent::ClientStalled);
    }

    fn client_left(&mut self) -> bool {
        RelayGate::client_left(&mut self.gate)
    }

    fn ended(&mut self, ending: Ending) {
        self.gate.handle_event(RelayEvent::Ended(ending));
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
