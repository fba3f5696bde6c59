//! The gate of every protocol.

use std::time::{Duration, Instant};

use super::{PacedHandler, count_dropped, is_pending, leftovers, refresh, step};
use crate::contract::missed_answer::MissedAnswer;
use crate::contract::notice::{Notice, Remedy};
use crate::contract::{
    Ceiling, Ending, Gate, Identity, Limits, LoginOutcome, Meter, Paced, PeerClose, Phase,
    Recorder, Refusal, SIDES, Side, Step,
};
use crate::timer::earliest;

/// Walks over the frames of the protocol `P`.
pub(crate) struct Walker<P>(pub(crate) P);

impl<P: PacedHandler + Send> Gate for Walker<P> {
    fn step(&mut self, from: Side, input: &[u8], meter: &mut Meter, inject: &mut Vec<u8>) -> Step {
        self.step_observed(from, input, &mut Recorder::unobserved(meter), inject)
    }

    #[inline]
    fn step_observed(
        &mut self,
        from: Side,
        input: &[u8],
        recorder: &mut Recorder<'_>,
        inject: &mut Vec<u8>,
    ) -> Step {
        // The relay asks for a step only when it has completed the one before.
        let stream = self.0.stream_mut(from);
        if stream.unfinished.awaits_decision() && stream.decision.is_none() {
            stream.unfinished.decision_done(from.direction(), recorder);
        }
        if input.is_empty() && !self.pending(from) {
            return Step::More(1);
        }
        if self.0.has_due_reports() {
            self.0.finish(recorder);
        }
        let step = step(&mut self.0, from, input, recorder, inject);
        self.0.after_step(recorder);
        step
    }

    #[inline(always)]
    fn pending(&self, from: Side) -> bool {
        is_pending(&self.0, from) || self.0.has_due_reports()
    }

    fn drop_unseen(&mut self, from: Side, bytes: u64) -> u64 {
        count_dropped(&mut self.0, from, bytes)
    }

    fn lost_of(&mut self, from: Side, seen: &[u8], len: u64) -> u64 {
        leftovers::lost_of(&mut self.0, from, seen, len)
    }

    fn discard(&mut self, from: Side, unfinished: Option<Step>, bytes: &[u8]) -> u64 {
        leftovers::follow(&mut self.0, from, unfinished);
        self.lost_of(from, bytes, bytes.len() as u64)
    }

    fn paced(&mut self) -> Option<&mut dyn Paced> {
        Some(&mut self.0)
    }

    fn refresh(&mut self, meter: &mut Meter) {
        refresh(&mut self.0, meter);
    }

    fn heartbeat(&self, from: Side) -> Option<Duration> {
        self.0.stream(from.other()).keep_alive.period()
    }

    fn broker_patience(&self) -> Option<Duration> {
        Some(self.heartbeat(Side::Client)? * P::PATIENCE)
    }

    fn client_stalled(&mut self) {
        let stream = self.0.stream_mut(Side::Client);
        stream.is_stalled = !stream.to_send.is_empty();
    }

    fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        let mut sign = |to| self.0.stream_mut(to).keep_alive.next_tick(now);
        let signs = earliest(sign(Side::Client), sign(Side::Broker));
        earliest(signs, self.0.next_tick(now))
    }

    fn tick(&mut self, now: Instant) {
        self.0.tick(now);
        for to in SIDES {
            if self.0.stream_mut(to).keep_alive.take_due(now) && !self.0.guard().is_unread() {
                self.0.write_sign_of_life(to);
            }
        }
    }

    fn refused_ahead(&self, from: Side) -> u64 {
        self.0.refused_ahead(from)
    }

    fn hang_up(&mut self) {
        self.0.hang_up();
    }

    fn client_left(&mut self) -> bool {
        self.0.client_left()
    }

    fn finish(&mut self, meter: &mut Meter) {
        self.0.finish(&mut Recorder::unobserved(meter));
    }

    fn finish_observed(&mut self, recorder: &mut Recorder<'_>) {
        self.0.finish(recorder);
    }

    fn is_lower_bound(&self, position: usize) -> bool {
        self.0.is_lower_bound(position)
    }

    fn missed_answer(&self, position: usize, refusal: &Refusal) -> Option<MissedAnswer> {
        // An operator who has chosen a mode for this client needs no advice.
        let missed = self.0.missed_answer(position, refusal);
        missed.filter(|_| !self.0.guard().is_action_chosen())
    }

    fn remedy(&self, position: usize, refusal: &Refusal) -> Option<Remedy> {
        self.0.remedy(position, refusal)
    }

    fn take_notice(&mut self) -> Option<Box<Notice>> {
        self.0.guard_mut().take_notice()
    }

    fn ended(&mut self, ending: Ending) {
        self.0.ended(ending);
    }

    fn client_paused(&mut self) {
        self.0.client_paused();
    }

    fn library(&self) -> Option<&str> {
        self.0.guard().library()
    }

    fn ending(&self) -> Option<Ending> {
        self.0.ending()
    }

    fn is_done_with_client(&self) -> bool {
        self.0.is_done_with_client()
    }

    fn closed_by(&self) -> Option<&PeerClose> {
        self.0.guard().closed_by()
    }

    fn advertised(&self) -> Option<u64> {
        self.0.advertised()
    }

    fn phase(&self) -> Phase {
        self.0.guard().phase()
    }

    fn login_outcome(&self) -> Option<LoginOutcome> {
        self.0.guard().login_outcome()
    }

    fn exceeded(&self) -> Option<Ceiling> {
        self.0.guard().exceeded()
    }

    fn identity(&self) -> Identity<'_> {
        self.0.guard().identity()
    }

    fn limits(&self) -> Option<&Limits> {
        self.0.guard().limits()
    }
}
