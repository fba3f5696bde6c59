//! Makes a gate of each [`FrameHandler`]. The protocol implements only [`Termination`](crate::contract::Termination) itself.

use std::time::{Duration, Instant};

use super::{FrameHandler, PacedHandler, count_dropped, is_pending, leftovers, refresh, step};
use crate::contract::{
    BrokerLimit, Ceiling, Drops, Ending, Facts, Identity, Limits, LoginOutcome, Meter, Notice,
    Paced, PeerClose, Phase, Recorder, SIDES, Side, Step, Steps, Timing,
};
use crate::timer::earliest;

impl<P: PacedHandler> Steps for P {
    #[inline]
    fn step(
        &mut self,
        from: Side,
        input: &[u8],
        recorder: &mut Recorder<'_>,
        inject: &mut Vec<u8>,
    ) -> Step {
        // The relay asks for a step only when it has completed the one before.
        let stream = self.stream_mut(from);
        if stream.unfinished.awaits_decision() && stream.decision.is_none() {
            stream.unfinished.decision_done(from.direction(), recorder);
        }
        if input.is_empty() && !self.pending(from) {
            return Step::More(1);
        }
        if self.has_due_reports() {
            FrameHandler::finish(self, recorder);
        }
        let step = step(self, from, input, recorder, inject);
        self.after_step(recorder);
        step
    }

    #[inline(always)]
    fn pending(&self, from: Side) -> bool {
        is_pending(self, from) || self.has_due_reports()
    }

    fn paced(&mut self) -> Option<&mut dyn Paced> {
        Some(self)
    }

    fn check_login(&mut self) {
        self.guard_mut().set_remote();
    }

    fn broker_is_plain(&mut self) {
        self.guard_mut().broker_is_plain();
    }

    fn refresh(&mut self, meter: &mut Meter) {
        refresh(self, meter);
    }

    fn finish(&mut self, recorder: &mut Recorder<'_>) {
        FrameHandler::finish(self, recorder);
    }
}

impl<P: FrameHandler> Drops for P {
    fn drop_unseen(&mut self, from: Side, bytes: u64) -> u64 {
        count_dropped(self, from, bytes)
    }

    fn refused_ahead(&self, from: Side) -> u64 {
        FrameHandler::refused_ahead(self, from)
    }

    fn lost_of(&mut self, from: Side, seen: &[u8], len: u64) -> u64 {
        leftovers::lost_of(self, from, seen, len)
    }

    fn discard(&mut self, from: Side, unfinished: Option<Step>, bytes: &[u8]) -> u64 {
        leftovers::follow(self, from, unfinished);
        if bytes.is_empty() {
            return 0;
        }
        self.lost_of(from, bytes, bytes.len() as u64)
    }
}

impl<P: FrameHandler> Timing for P {
    fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        let mut sign = |to| self.stream_mut(to).keep_alive.next_tick(now);
        let signs = earliest(sign(Side::Client), sign(Side::Broker));
        earliest(signs, FrameHandler::next_tick(self, now))
    }

    fn tick(&mut self, now: Instant) {
        FrameHandler::tick(self, now);
        for to in SIDES {
            if self.stream_mut(to).keep_alive.take_due(now) && !self.guard().is_unread() {
                self.write_sign_of_life(to);
            }
        }
    }

    fn heartbeat(&self, from: Side) -> Option<Duration> {
        self.stream(from.other()).keep_alive.period()
    }

    fn broker_patience(&self) -> Option<Duration> {
        Some(self.heartbeat(Side::Client)? * P::PATIENCE)
    }

    fn client_paused(&mut self) {
        self.guard_mut().client_paused();
    }

    fn client_stalled(&mut self) {
        let stream = self.stream_mut(Side::Client);
        stream.is_stalled = !stream.to_send.is_empty();
    }
}

impl<P: FrameHandler> Facts for P {
    fn phase(&self) -> Phase {
        self.guard().phase()
    }

    fn login_outcome(&self) -> Option<LoginOutcome> {
        self.guard().login_outcome()
    }

    fn is_nameless(&self) -> bool {
        self.guard().is_nameless()
    }

    fn has_met_rabbitmq(&self) -> bool {
        self.guard().has_met_rabbitmq()
    }

    fn identity(&self) -> Identity<'_> {
        self.guard().identity()
    }

    fn library(&self) -> Option<&str> {
        self.guard().library()
    }

    fn limits(&self) -> Option<&Limits> {
        self.guard().limits()
    }

    fn advertised(&self) -> Option<u64> {
        FrameHandler::advertised(self)
    }

    fn ending(&self) -> Option<Ending> {
        FrameHandler::ending(self)
    }

    fn closed_by(&self) -> Option<&PeerClose> {
        self.guard().closed_by()
    }

    fn exceeded(&self) -> Option<Ceiling> {
        self.guard().exceeded()
    }

    fn take_broker_limits(&mut self) -> Vec<BrokerLimit> {
        self.guard_mut().take_broker_limits()
    }

    fn take_notice(&mut self) -> Option<Box<Notice>> {
        self.guard_mut().take_notice()
    }
}
