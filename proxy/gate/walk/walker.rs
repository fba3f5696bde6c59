//! Makes a gate of each [`FrameHandler`].

use std::time::Instant;

use policy::{ClientNames, RuleLabel};

use super::{
    EndHandler, FrameHandler, PacedHandler, count_dropped, is_pending, leftovers, refresh, step,
};
use crate::contract::{
    AcceptedVhost, BrokerView, ConsumedQueues, ConsumerStatus, Credentials, Direction, DropFacts,
    Ending, FrameKind, Gate, GateEvent, GateInfo, Identity, Limits, Outline, Phase, QuotaNames,
    Recorder, RelayEvent, SIDES, ShutdownCommand, Side, Step,
};
use crate::guard::Breach;
use crate::timer::earliest;

impl<P: FrameHandler> Gate for P {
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

    fn refresh(&mut self) {
        refresh(self);
    }

    fn handle_event(&mut self, event: RelayEvent) {
        match event {
            RelayEvent::ClientStalled => {
                let stream = self.stream_mut(Side::Client);
                stream.is_stalled = !stream.to_send.is_empty();
            }
            RelayEvent::MessageDelayed => self.stream_mut(Side::Broker).keep_alive.delayed(),
            RelayEvent::ReadAheadFull => self.read_ahead_full(),
            RelayEvent::ClientHeld => self.client_held(),
            RelayEvent::BrokerLeft => self.guard_mut().broker_left(),
            RelayEvent::Ended(ending) => self.ended(ending),
        }
    }

    fn set_refusing_rate(&mut self, rule: Option<RuleLabel>) {
        self.guard_mut().refusing_rate = rule;
    }

    fn admits_at(&mut self, view: BrokerView) -> bool {
        self.guard_mut().sockets.broker_view = view;
        let checked = self.guard().check_guest();
        (checked.map_err(|breach| super::close_for(self, Side::Client, breach))).is_ok()
    }

    fn poll_event(&mut self) -> Option<GateEvent> {
        self.guard_mut().poll_event()
    }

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

    fn info(&self) -> GateInfo<'_> {
        let guard = self.guard();
        let [to_client, to_broker] = SIDES.map(|to| self.stream(to).keep_alive.period());
        let is_open = FrameHandler::ending(self).is_none() && guard.closed_by().is_none();
        GateInfo {
            is_accepted: guard.phase() == Phase::Accepted && is_open,
            advertised: self.advertised(),
            has_heartbeats: to_client.is_some() || to_broker.is_some(),
            may_hold_jobs: P::HAS_JOBS,
            broker_patience: to_broker.map(|period| period * P::PATIENCE),
            is_done_with_client: self.is_done_with_client(),
            may_be_closed_for_size: self.may_be_closed_for_size(),
            ..guard.info()
        }
    }

    fn login_phase(&self) -> Phase {
        self.guard().phase()
    }

    fn identity(&self) -> Identity<'_> {
        self.guard().identity()
    }

    fn accepted_vhost(&self) -> Option<AcceptedVhost<'_>> {
        self.guard().accepted_vhost()
    }

    fn takeover_credentials(&self) -> Option<Credentials> {
        EndHandler::takeover_credentials(self)
    }

    fn limits(&self) -> Option<&Limits> {
        self.guard().limits()
    }

    fn ending(&self) -> Option<Ending> {
        FrameHandler::ending(self)
    }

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

    fn drop_facts(&self) -> DropFacts {
        let guard = self.guard();
        let drops_deliveries =
            self.drops_all(Side::Broker) || self.stream(Side::Broker).follows_leftovers();

        let from_client = self.stream(Side::Client).leftovers.as_ref();
        let largest = from_client.map_or(0, |leftovers| leftovers.largest_message());
        let is_allowed = |limits: &Limits| limits.allow_anywhere(Direction::ToBroker, largest);

        DropFacts {
            has_finished_output: drops_deliveries && !self.has_frames_for(Side::Client),
            reads_broker_to_the_end: P::READS_BROKER_TO_THE_END,
            may_acknowledge: guard.deliveries.has_jobs() || guard.is_unread(),
            settled_deliveries: guard.deliveries.settled().filter(|_| !guard.is_unread()),
            awaits_confirms: self.awaits_confirms(),
            lost_messages: from_client.map_or(0, |leftovers| leftovers.messages()),
            largest_oversized: match guard.limits().is_some_and(is_allowed) {
                true => 0,
                false => largest,
            },
        }
    }

    fn judged_names(&self) -> Option<ClientNames<'_>> {
        Some(self.guard().judged_names())
    }

    fn quota_names(&self) -> Option<QuotaNames<'_>> {
        Some(self.guard().quota_names())
    }

    fn outline(&self, input: &[u8]) -> Outline {
        let stream = self.stream(Side::Client);
        match &stream.decision {
            _ if self.guard().is_unread() => Outline::REST,
            Some(decision) if stream.dropping > 0 || !decision.is_done() => Outline::Part(
                usize::try_from(stream.dropping + decision.drop + decision.watched)
                    .unwrap_or(usize::MAX),
            ),
            // The action after a decision may take further bytes.
            Some(_) => Outline::Part(0),
            None => PacedHandler::outline(self, input),
        }
    }

    fn frame_kind(&self, input: &[u8]) -> Option<(usize, FrameKind)> {
        PacedHandler::frame_kind(self, input)
    }

    fn ping(&self) -> Option<&'static [u8]> {
        Some(P::PING)
    }

    fn uncounted(&self) -> u64 {
        self.stream(Side::Client).unfinished.len()
    }

    fn reject_client(&mut self, rule: &str, ending: Ending) -> bool {
        PacedHandler::reject_client(self, rule, ending)
    }

    fn denial(&self) -> Option<RuleLabel> {
        self.guard().denial()
    }

    fn is_denied_in_later_vhost(&self) -> bool {
        self.guard().is_denied_in_later_vhost()
    }

    fn deny_client(&mut self, rule: &str, ending: Ending) {
        // No close can be placed between frames whose boundaries are lost.
        match self.guard().is_unread() {
            true => self.close_for(Breach::Unread, ending),
            false => EndHandler::deny_client(self, rule, ending),
        }
    }

    fn shut_down(&mut self, command: ShutdownCommand<'_>) {
        EndHandler::shut_down(self, command);
    }

    fn consumer_status(&self) -> ConsumerStatus {
        ConsumerStatus {
            has_had_jobs: self.guard().deliveries.has_jobs(),
            ..EndHandler::consumer_status(self)
        }
    }

    fn consumed_queues(&self) -> ConsumedQueues {
        EndHandler::consumed_queues(self)
    }

    fn client_left(&mut self) -> bool {
        EndHandler::client_left(self)
    }

    fn finish(&mut self, recorder: &mut Recorder<'_>) {
        FrameHandler::finish(self, recorder);
    }
}
