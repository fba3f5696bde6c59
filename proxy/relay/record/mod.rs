//! Passes what happens on one connection to the metrics, the traffic and the log, with the names of its client.
//!
//! `messages` writes the lines about single messages, `tracer` those for `--debug-for`, and `broker` draws conclusions
//! about the broker.

mod broker;
mod largest_sent;
mod messages;
mod teams;
mod tracer;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use gate::{
    BrokerView, Ceiling, ControlExcess, Ending, Gate, GateEvent, Hints, LimitSign, LoginOutcome,
    Meter, NotAccepted, Notice, Observer, OwnChanges, PerSide, Phase, Reason, Refusal,
    RefusalReason, Retry, Side, TableGrowth,
};
use policy::{Action, Direction, JudgedMessage, Limits, Load, RuleLabel, VerdictKind};
use tokio::time::Instant;

use self::broker::BrokerEvidence;
use self::messages::{ClosedBy, Reporter, Unlogged};
use self::teams::LatestNear;
use crate::transport::LoopbackEnds;

pub(super) use self::tracer::InFlight;
use self::tracer::Tracer;
use super::admission::Obstacle;
use super::closing::Closing;
use super::quota::RefusingRates;
use crate::services::Services;
use crate::services::boxed::box_in_place;
use crate::services::memory::TableRoom;
use crate::services::names::ConnectionFields;
use crate::services::telemetry::records::Cause;
use crate::services::telemetry::{
    self, ActiveConnection, ConnectionSummary, Incident, MessageLine, Milestone, NoticeState,
    ProtocolMetrics, QuotaEvent, UNKNOWN, is_near,
};
use crate::services::traffic::{ConnectionTraffic, ProblemKind};
use crate::sockets::upstream::BrokerLeg;
use crate::transport;

/// Counts and logs what happens on one connection.
#[derive(Debug)]
pub(super) struct ConnectionRecord {
    services: Arc<Services>,
    protocol: Arc<ProtocolMetrics>,
    /// Counts the connection as active for its protocol, once that is known.
    _active: Option<ActiveConnection>,
    /// The part of the log fields that the gate does not know.
    details: ConnectionDetails,
    /// When the connection was accepted.
    since: Instant,
    /// Bytes forwarded to the broker and to the client.
    carried: [u64; 2],
    /// All changes to the metrics that only its protocol has, if there were any.
    specific: Option<Box<OwnChanges>>,
    /// What is known about the traffic of the client.
    traffic: ConnectionTraffic,
    /// The messages of the current turn that get a line.
    unlogged: Vec<Unlogged>,
    /// Faults of the peers, and lost messages without an address of their own. They are logged after `unlogged`.
    faults: Vec<Unlogged>,
    /// The actions on messages that were refused before the broker's answer, and are not counted yet.
    early_refusals: Vec<Action>,
    /// Whether it has records that lack its names, because the broker had not accepted them yet.
    has_early_records: bool,
    notices: NoticeState,
    broker: BrokerEvidence,
    tracer: Tracer,
    /// They are here because the gate asks its observer about each message.
    refusing_rates: Option<Box<RefusingRates>>,
    latest_near: LatestNear,
    /// Whether the log has named the connection for the size of its tables.
    has_large_tables: bool,
    /// Whether the end of the connection has been counted.
    is_closed: bool,
}

/// What identifies a connection besides the names that the gate knows.
#[derive(Debug)]
struct ConnectionDetails {
    /// The connection number.
    connection: u64,
    /// The client's address.
    peer: SocketAddr,
    /// The protocol, once it is known.
    protocol: Option<&'static str>,
    /// Whether the broker has accepted the client.
    is_accepted: bool,
}

impl ConnectionDetails {
    /// The fields that identify the connection in log lines.
    fn fields<'a>(&self, gate: Option<&'a dyn Gate>) -> ConnectionFields<'a> {
        ConnectionFields {
            connection: self.connection,
            peer: self.peer,
            protocol: self.protocol,
            identity: gate.map(Gate::identity).unwrap_or_default(),
            is_accepted: self.is_accepted,
            group: gate.and_then(Gate::limits).and_then(Limits::group),
        }
    }
}

impl ConnectionRecord {
    /// A record for a connection with an unknown protocol. Boxed, because a task reserves space for
    /// each value that moves.
    pub(super) fn new(services: &Arc<Services>, connection: u64, peer: SocketAddr) -> Box<Self> {
        box_in_place(|| Self {
            services: Arc::clone(services),
            protocol: services.metrics.protocol(UNKNOWN),
            _active: None,
            details: ConnectionDetails {
                connection,
                peer,
                protocol: None,
                is_accepted: false,
            },
            since: Instant::now(),
            carried: [0; 2],
            specific: None,
            traffic: ConnectionTraffic::default(),
            unlogged: Vec::new(),
            faults: Vec::new(),
            early_refusals: Vec::new(),
            has_early_records: false,
            notices: NoticeState::default(),
            broker: BrokerEvidence::default(),
            tracer: Tracer::new(),
            refusing_rates: None,
            latest_near: LatestNear::default(),
            has_large_tables: false,
            is_closed: false,
        })
    }

    /// Counts the connection for this protocol from now on.
    pub(super) fn set_protocol(&mut self, protocol: &'static str) {
        self.protocol = self.services.metrics.protocol(protocol);
        self._active = Some(self.protocol.opened());
        self.details.protocol = Some(protocol);
        self.reached(Milestone::ProtocolDetected, None);
    }

    /// Tells the meter of the next turn which messages the gate is to show.
    #[inline(always)]
    pub(super) fn begin_turn(&mut self, meter: &mut Meter) {
        meter.noted_from = self.services.traffic.begin_turn(&mut self.traffic);
        if !self.tracer.is_off() {
            meter.noted_from = [EVERY_MESSAGE; 2];
        }
    }

    /// Lets new limits select the connection for `--debug-for`, from the current turn on.
    pub(super) fn limits_reloaded(&mut self, meter: &mut Meter) {
        self.tracer.limits_reloaded();
        meter.noted_from = [EVERY_MESSAGE; 2];
    }

    /// Sets or removes the rates beyond which the gate refuses the client's messages.
    pub(super) fn set_refusing_rates(
        &mut self,
        rates: Option<Box<RefusingRates>>,
        gate: &mut dyn Gate,
    ) {
        gate.set_refusing_rate(rates.as_ref().and_then(|it| it.rule()));
        self.refusing_rates = rates;
    }

    pub(super) fn refusing_rates(&self) -> Option<&RefusingRates> {
        self.refusing_rates.as_deref()
    }

    #[inline]
    pub(super) fn is_traced(&self) -> bool {
        self.tracer.is_on()
    }

    /// Logs a step of the connection if it is traced.
    pub(super) fn reached(&self, milestone: Milestone<'_>, gate: Option<&dyn Gate>) {
        if self.is_traced() {
            milestone.log(&self.details.fields(gate));
        }
    }

    /// See [`Tracer::trace_streams`].
    pub(super) fn trace_streams(
        &mut self,
        streams: [Option<InFlight>; 2],
        closing: &Closing,
        gate: &dyn Gate,
    ) -> Option<Instant> {
        let fields = self.details.fields(Some(gate));
        self.tracer.trace_streams(streams, closing, gate, &fields)
    }

    /// Adds the results of one turn: forwarded bytes, and the gate's counts and events.
    pub(super) fn add_turn(&mut self, meter: &Meter, carried: [u64; 2], gate: &mut dyn Gate) {
        if !self.details.is_accepted && gate.login_phase() == Phase::Accepted {
            self.details.is_accepted = gate.info().is_accepted;
        }
        let events = gate
            .poll_event()
            .map(|first| self.apply_events(first, gate));

        let gate = &*gate;
        self.protocol.add_turn(meter);
        let fields = || self.details.fields(Some(gate));
        if !self.tracer.is_off() {
            self.tracer.trace_login(gate, fields);
        }

        let traffic = &self.services.traffic;
        let ([sent, _], [released, _]) = (carried, meter.released);
        if let Some(sample) = traffic.add(&mut self.traffic, meter, sent + released, fields) {
            self.broker.largest_sent.add(sample, self.carried);
        }
        if meter.own.iter().fold(0, |any, change| any | change) != 0 {
            self.add_specific_metrics(&meter.own);
        }

        let forwarded = carried.into_iter().zip(meter.released);
        let forwarded = forwarded.map(|(carried, released)| carried + released);
        let sums = Direction::ALL.into_iter().zip(&mut self.carried);
        for ((direction, sum), bytes) in sums.zip(forwarded) {
            if bytes != 0 {
                self.services.metrics.forwarded(direction, bytes);
                *sum += bytes;
            }
        }

        let events = events.as_deref().unwrap_or_default();
        if !(events.is_empty() && self.unlogged.is_empty() && self.faults.is_empty()) {
            self.log_turn(events, gate);
        }
    }

    /// Applies this event and the gate's further ones. Returns those that still have to be logged.
    #[cold]
    fn apply_events(&mut self, first: GateEvent, gate: &mut dyn Gate) -> Vec<GateEvent> {
        let mut events = Vec::from_iter(self.apply_event(first, gate));
        while let Some(event) = gate.poll_event() {
            events.extend(self.apply_event(event, gate));
        }
        events
    }

    /// Records what the samples of this turn depend on. Returns the event if it still has to be logged.
    fn apply_event(&mut self, event: GateEvent, gate: &dyn Gate) -> Option<GateEvent> {
        match event {
            GateEvent::Login(login) => {
                // The connection may have ended in the turn in which it was accepted. An AMQP 1.0 broker refuses
                // a client with an open and a close.
                let info = gate.info();
                self.details.is_accepted |= !matches!(login.outcome, LoginOutcome::Refused(_))
                    && info
                        .closed_by
                        .is_none_or(|close| close.side == Side::Client);

                let fields = self.details.fields(Some(gate));
                if let Some(limits) = gate.limits().filter(|_| fields.is_accepted) {
                    let traffic = &self.services.traffic;
                    traffic.log_in(&mut self.traffic, &fields, limits, info.advertised);
                }

                if fields.is_accepted && std::mem::take(&mut self.has_early_records) {
                    let reporter = Reporter::new(gate, &self.services, &fields);
                    self.services.refusals.records().confirm(reporter.sender());
                }

                self.broker.record_login(login, &self.services, &fields);
                if let Some(address) = self.broker.address() {
                    self.traffic.accepted_by(address);
                }
                self.remember_vhost(gate);
                self.count_early_refusals(Some(gate));
                return None;
            }
            GateEvent::VhostConfirmed => {
                self.remember_vhost(gate);
                return None;
            }
            GateEvent::BrokerLimit(ref limit) if limit.sign == LimitSign::Advertised => {
                let address = limit.address.as_deref().unwrap_or_default().as_bytes();
                if gate
                    .limits()
                    .is_some_and(|limits| !limits.is_management(address))
                {
                    self.traffic.broker_has_named(limit.size);
                }
            }
            GateEvent::Malformed(side, what) => {
                self.malformed(side, what);
                return None;
            }
            GateEvent::BrokerLimit(_) | GateEvent::Notice(_) => {}
        }

        Some(event)
    }

    /// Writes the lines of a turn. Notices come last, because they are often the consequence of a refusal.
    #[cold]
    fn log_turn(&mut self, events: &[GateEvent], gate: &dyn Gate) {
        messages::count_for_rules(&self.unlogged, &self.services);
        // Taking the lists also frees them, so that an idle connection keeps no memory.
        let lists = [&mut self.unlogged, &mut self.faults].map(std::mem::take);
        for message in lists.iter().flatten() {
            match message {
                Unlogged::OverLimit(refusal, _) => self.count_refusal(refusal, gate),
                Unlogged::NearLimit(near) => self.count_near(near, gate),
                _ => {}
            }
        }

        let (services, fields) = (&self.services, &self.details.fields(Some(gate)));
        for event in events {
            if let (GateEvent::BrokerLimit(shown), Some(limits)) = (event, gate.limits()) {
                self.broker.record_limit(shown, limits, services, fields);
            }
        }

        let reporter = Reporter::new(gate, services, fields);
        lists.into_iter().flatten().for_each(|it| reporter.log(it));
        self.has_early_records |= reporter.has_recorded() && !fields.is_accepted;

        for event in events {
            if let GateEvent::Notice(notice) = event {
                telemetry::report_notice(
                    notice,
                    &mut self.notices,
                    &services.metrics,
                    &services.traffic,
                    &services.named_addresses,
                    fields,
                );
            }
        }
    }

    /// Records that the broker has ended the connection by itself, which is the first sign of a broker that stops.
    pub(super) fn broker_left(&mut self, reason: Reason, gate: &dyn Gate) {
        let (services, fields) = (&self.services, &self.details.fields(Some(gate)));
        // A broker that refuses a login is up.
        if let Some(broker) = self.broker.address() {
            services.brokers.report_sign_of_outage(broker);
        }
        // A restart can be over before the client has left.
        if gate.info().may_be_closed_for_size
            && let Some(message) = self.broker.largest_sent.aborted(reason, self.carried, 0)
        {
            self.broker.probe_after_abort(&message, services, fields);
        }
    }

    /// Records the client's bytes that the end has cost. Those of a client without a login may be anything.
    pub(super) fn lost_at_end(&self, cause: Cause, bytes: u64, gate: &dyn Gate) {
        if bytes > 0 && self.details.is_accepted && gate.limits().is_some() {
            let fields = self.details.fields(Some(gate));
            Reporter::new(gate, &self.services, &fields).lost_at_end(cause, bytes);
        }
    }

    /// Logs that a shutdown has waited for this connection.
    pub(super) fn delayed_shutdown(&self, waited_for: &str, waited: Duration, gate: &dyn Gate) {
        telemetry::delayed_shutdown(&self.details.fields(Some(gate)), waited_for, waited);
    }

    /// Records that the broker has closed the connection. Even without an answer, that shows that it is not frozen.
    pub(super) fn broker_has_closed(&self) {
        if self.broker.awaited().is_some() {
            self.services.brokers.silence().end();
        }
    }

    /// Records what the end of the connection shows about the broker. `lost` bytes have not reached it.
    pub(super) fn check_broker(
        &mut self,
        first_bytes: &PerSide<&[u8]>,
        ending: Ending,
        lost: u64,
        gate: &dyn Gate,
    ) {
        let services = &self.services;
        let fields = &self.details.fields(Some(gate));
        let broker = &mut self.broker;
        let reason = ending.reason;
        broker.check_answer(first_bytes, ending, services, fields);

        // RabbitMQ explains a wrong password only to the libraries that ask for that.
        if ending.side == Some(Side::Broker)
            && matches!(reason, Reason::Closed | Reason::Reset)
            && !(first_bytes.broker.is_empty() || broker.lacks_answer())
            && gate.login_phase() == Phase::Claimed
        {
            let notice = Notice::LoginRefused("connection closed without an answer".into());
            telemetry::report_notice(
                &notice,
                &mut self.notices,
                &services.metrics,
                &services.traffic,
                &services.named_addresses,
                fields,
            );
        }

        if ending.side == Some(Side::Broker)
            && matches!(reason, Reason::Closed | Reason::Reset)
            && gate.info().may_be_closed_for_size
            && let Some(address) = broker.address()
            && let Some(message) = broker.largest_sent.aborted(reason, self.carried, lost)
        {
            let aborts = services.brokers.cuts();
            aborts.record(address, &message, fields, self.since);
            // Some aborts show only by their lost bytes.
            broker.probe_after_abort(&message, services, fields);
        }
    }

    /// The connection number and the client's address.
    pub(super) fn client(&self) -> (u64, SocketAddr) {
        (self.details.connection, self.details.peer)
    }

    pub(super) fn accepted_at(&self) -> Instant {
        self.since
    }

    /// Replaces the socket's address with the client's real address from the PROXY header.
    pub(super) fn set_peer(&mut self, peer: SocketAddr) {
        self.details.peer = peer;
    }

    /// Records that the client must not get the rights of a local one.
    pub(super) fn keep_remote(&mut self) {
        self.broker.is_kept_remote = true;
    }

    /// How the broker sees a client with such a connection; none if that does not matter.
    pub(super) fn broker_view(&self, ends: impl FnOnce() -> LoopbackEnds) -> Option<BrokerView> {
        let view = || self.broker.view(ends(), &self.services);
        self.broker.is_kept_remote.then(view)
    }

    /// Records how the client will be connected to its broker.
    pub(super) fn await_answer(&mut self, leg: Arc<BrokerLeg>) {
        self.broker.await_answer(leg);
    }

    /// See [`BrokerEvidence::awaited`].
    pub(super) fn awaited_broker(&self) -> Option<&str> {
        self.broker.awaited()
    }

    /// See [`BrokerEvidence::awaits_rabbitmq`].
    pub(super) fn awaits_rabbitmq(&self) -> bool {
        self.broker.awaits_rabbitmq(&self.services)
    }

    /// See [`BrokerEvidence::awaits_other_broker`].
    pub(super) fn awaits_other_broker(&self) -> bool {
        self.broker.awaits_other_broker(&self.services)
    }

    #[cold]
    fn add_specific_metrics(&mut self, changes: &OwnChanges) {
        self.protocol.add_own(changes);
        let sums = self.specific.get_or_insert_default().iter_mut();
        sums.zip(changes).for_each(|(sum, change)| *sum += change);
    }

    /// Lists a problem of a client without names in `sizegate top`.
    pub(super) fn list(&self, kind: ProblemKind, text: &str) {
        let problems = self.services.traffic.problems();
        problems.add(kind, &self.details.fields(None), text);
    }

    /// Counts and logs what a rule about whole clients has done to this one.
    pub(super) fn restrained(&self, event: &QuotaEvent, gate: &dyn Gate) {
        event.report(
            &self.services.metrics,
            &self.services.traffic,
            &self.details.fields(Some(gate)),
        );
    }

    /// Logs a protocol error of a side at the end of the turn.
    pub(super) fn malformed(&mut self, side: Side, what: String) {
        self.faults.push(Unlogged::Malformed(side, what));
    }

    /// Logs the TLS error of a side.
    pub(super) fn tls_failed(&self, side: Side, fault: &io::Error, gate: &dyn Gate) {
        let explained = transport::fault(fault).map(|it| io::Error::other(certs::explain(it)));
        let fault = explained.as_ref().unwrap_or(fault);
        self.incident(Incident::Tls(side, fault), Some(gate));
    }

    /// Logs the ceiling that ends the connection, if there is one.
    pub(super) fn exceeded(&self, ceiling: Option<Ceiling>, gate: Option<&dyn Gate>) {
        if let Some(ceiling) = ceiling {
            self.incident(Incident::Ceiling(ceiling), gate);
        }
    }

    #[cold]
    pub(super) fn incident(&self, incident: Incident<'_>, gate: Option<&dyn Gate>) {
        incident.report(
            &self.services.metrics,
            &self.services.traffic,
            &self.details.fields(gate),
        );
    }

    /// Counts and logs the end of a connection without a gate, and the ceiling that has caused it.
    pub(super) fn close_early(mut self, ending: Ending, ceiling: Option<Ceiling>) {
        self.exceeded(ceiling, None);
        self.close(ending, None, None, [0; 2]);
    }

    /// Counts and logs the end of a connection, with the received bytes that were not forwarded, by direction.
    pub(super) fn close(
        &mut self,
        ending: Ending,
        obstacle: Option<&Obstacle>,
        gate: Option<&dyn Gate>,
        lost: [u64; 2],
    ) {
        self.services.metrics.lost(lost);
        self.count_early_refusals(gate);
        let info = gate.map(Gate::info);
        self.exceeded(info.and_then(|it| it.exceeded), gate);
        let closing = info.and_then(|it| it.closed_by);
        // In the bytes of another protocol, the gate may have found something that looks like a close.
        let closing = closing.filter(|_| !self.broker.lacks_answer());
        let is_by_rule = |ending: Ending| matches!(ending.reason, Reason::Denied | Reason::InDebt);
        let is_plain =
            matches!(ending.reason, Reason::Closed | Reason::Reset) || is_by_rule(ending);
        let closing = closing.filter(|_| is_plain);
        // The order in which the sockets closed says little: the other side may have asked for the
        // close.
        let ending = closing.map_or(ending, |it| Ending::by(it.side, Reason::Closed));

        let rule = obstacle.filter(|_| is_by_rule(ending));
        let rule = rule.map(|obstacle| &*obstacle.rule);
        let closed = ConnectionSummary {
            close_reason: rule.or(closing.and_then(|closing| closing.why.as_deref())),
            advertised_limit: info.and_then(|it| it.advertised),
            ..self.end(ending)
        };

        // A loop of denied logins must not fill the log.
        let is_quiet = obstacle.is_some_and(Obstacle::is_denial) && !self.details.is_accepted;
        let fields = self.details.fields(gate);
        if let Some(limits) = gate.and_then(Gate::limits).filter(|_| fields.is_accepted) {
            self.services
                .traffic
                .log_out(&fields, limits, closed.lasted, closing);
        }
        if tracing::enabled!(tracing::Level::INFO) && !is_quiet {
            telemetry::closed(&fields, ending, closed, lost);
        } else {
            self.reached(Milestone::Closed(ending), gate);
        }
    }

    /// Counts the end of the connection.
    fn end(&mut self, ending: Ending) -> ConnectionSummary<'static> {
        self.is_closed = true;
        self.protocol.closed(ending);
        let sums = self.specific.take();
        let lost = sums.map_or(0, |sums| self.protocol.add_lost(&sums));
        let [sent, received] = self.carried;
        ConnectionSummary {
            sent,
            received,
            lasted: self.since.elapsed(),
            lost,
            ..ConnectionSummary::default()
        }
    }
}

impl Observer for ConnectionRecord {
    fn observe(&mut self, message: &JudgedMessage<'_>) -> u64 {
        let noted_from = self.services.traffic.observe(&mut self.traffic, message);
        if message.verdict == VerdictKind::Allowed && is_near(message.size, message.limit.size.0) {
            self.note_near(message);
        }
        if !message.limits.is_debugged() {
            return noted_from;
        }
        if message.verdict == VerdictKind::Allowed {
            self.unlogged
                .extend(MessageLine::permitted(message).map(Unlogged::Permitted));
        }
        EVERY_MESSAGE
    }

    fn over_limit(&mut self, refusal: Refusal, hints: Hints) {
        if refusal.reason != RefusalReason::Size {
            if refusal.verdict == VerdictKind::Denied {
                let traffic = &self.services.traffic;
                traffic.add_over_rate(&mut self.traffic, refusal.size);
            }
            if let Some(rates) = &mut self.refusing_rates
                && hints.is_part_of_work
                && refusal.verdict == VerdictKind::Denied
            {
                rates.spare();
            }
            return match self.is_traced() {
                true => self.unlogged.push(Unlogged::OverRate(refusal, hints, 1)),
                false => messages::add_over_rate(&mut self.unlogged, refusal, hints),
            };
        }
        self.unlogged.push(Unlogged::OverLimit(refusal, hints));
    }

    fn exceeded_rate(&self, bytes: u64) -> Option<(RuleLabel, Retry)> {
        self.refusing_rates.as_ref()?.exceeded(bytes)
    }

    fn charge_rates(&mut self, load: Load) {
        if let Some(rates) = &self.refusing_rates {
            rates.charge(load);
        }
    }

    fn dropped_after_detach(&mut self, direction: Direction, address: Option<&str>) {
        messages::add_dropped(&mut self.unlogged, ClosedBy::Sizegate, direction, address);
    }

    fn sent_after_close(&mut self, address: Option<&str>) {
        let direction = Direction::ToBroker;
        messages::add_dropped(&mut self.unlogged, ClosedBy::Sender, direction, address);
    }

    fn rolled_back(&mut self, messages: u64) {
        match self.faults.last_mut() {
            Some(Unlogged::RolledBack(earlier)) => *earlier += messages,
            _ => self.faults.push(Unlogged::RolledBack(messages)),
        }
    }

    fn refused_by_broker(&mut self, code: u8) {
        if self.is_traced() {
            self.unlogged.push(Unlogged::RefusedByBroker(code));
        }
    }

    fn not_accepted(&mut self, messages: NotAccepted) {
        self.faults.push(Unlogged::NotAccepted(messages));
    }

    fn control_over_limit(&mut self, excess: ControlExcess) {
        self.faults.push(Unlogged::ControlOverLimit(excess));
    }

    fn has_room_for(&mut self, TableGrowth { held, further }: TableGrowth) -> bool {
        let room = self.services.memory.room_for_tables(held, further);
        if room == TableRoom::Scarce && !self.has_large_tables {
            self.has_large_tables = true;
            self.faults.push(Unlogged::LargeTables(held));
        }
        room != TableRoom::Exhausted
    }
}

impl Drop for ConnectionRecord {
    /// Counts and logs the end of a connection that panicked. The gate is not called, because the gate
    /// may have caused the panic.
    fn drop(&mut self) {
        if self.is_closed {
            return;
        }
        if let Some(panic) = telemetry::current_panic() {
            let ending = Ending::ours(Reason::Panic);
            let closed = self.end(ending);
            let fields = self.details.fields(None);
            telemetry::panicked(&fields, ending, closed, &panic);
        }
    }
}

/// The [`Meter::noted_from`] with which the gate shows all messages.
const EVERY_MESSAGE: u64 = 1;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::relay::tests::FixedGate;

    #[test]
    fn the_side_that_sent_a_close_ended_the_connection() {
        let ordinary =
            [Reason::Closed, Reason::Reset].map(|reason| Ending::by(Side::Broker, reason));
        let ours = Ending::ours(Reason::Drain);
        for (ending, side, reason) in [
            (ordinary[0], "client", "closed"),
            (ordinary[1], "client", "closed"),
            (ours, "sizegate", "drain"),
        ] {
            let services = Arc::new(Services::unlimited());
            let peer = SocketAddr::from(([127, 0, 0, 1], 1));
            let gate = FixedGate {
                closed_by: Some(&gate::PeerClose {
                    side: Side::Client,
                    why: None,
                }),
                ..FixedGate::MQTT
            };
            ConnectionRecord::new(&services, 1, peer).close(ending, None, Some(&gate), [0; 2]);
            let series = format!("protocol=\"unknown\",reason=\"{reason}\",side=\"{side}\"}} 1\n");
            assert!(services.render().contains(&series), "{ending:?}");
        }
    }
}
