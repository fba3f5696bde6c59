//! The metrics and log lines of one connection.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use gate::contract::{Ceiling, LoginOutcome};
use gate::internal::{
    BrokerLimit, Facts, Hints, JudgedMessage, LimitSign, Observer, is_debugged, is_management,
};
use gate::{
    Direction, Ending, Limits, Meter, OwnChanges, PerSide, Reason, Refusal, Report, Side,
    VerdictKind,
};
use tokio::time::Instant;

use super::closing::Closing;
use super::follower::{Follower, InFlight};
use super::largest_sent::LargestSent;
use crate::telemetry::{
    self, ActiveConnection, ConnectionFields, ConnectionSummary, ConnectionTraffic,
    DroppedMessages, Incident, MessageLine, Metrics, Milestone, ProtocolMetrics, QuotaEvent,
    RefusalRemarks,
};
use crate::traffic::ProblemKind;
use crate::transport::{self, Hop};
use crate::upstream::BrokerLeg;

/// Counts and logs what happens on one connection.
#[derive(Debug)]
pub(super) struct ConnectionRecord {
    metrics: Arc<Metrics>,
    protocol: Arc<ProtocolMetrics>,
    /// Counts the connection as active for its protocol, once that is known.
    _active: Option<ActiveConnection>,
    /// The part of the log fields that the gate does not know.
    details: ConnectionDetails,
    /// When the connection was accepted.
    since: Instant,
    /// Bytes forwarded to the broker and to the client.
    carried: [u64; 2],
    /// All changes to the protocol's own metrics, if there were any.
    own: Option<Box<OwnChanges>>,
    /// What is known about the traffic of the client.
    traffic: ConnectionTraffic,
    /// The messages of the current turn that get a line. It needs the names that the gate has after the turn.
    unlogged: Vec<Unlogged>,
    largest_sent: LargestSent,
    follower: Follower,
    /// Whether the client has a loopback address, but has dialled another one.
    is_behind_mesh: bool,
    /// Whether the client is remote, but its broker sees a loopback address.
    seems_local: bool,
    /// Whether the outcome of the login has been handled.
    has_login_outcome: bool,
    /// Whether a cut has led to a check of the broker's port.
    has_asked_for_check: bool,
    /// Whether the end of the connection has been counted.
    is_closed: bool,
    answer: BrokerAnswer,
}

/// A message that waits for its line.
#[derive(Debug)]
enum Unlogged {
    OverLimit(Refusal, Hints),
    Dropped(DroppedMessages),
    /// Only a followed client has these.
    Permitted(MessageLine),
}

/// What the broker has made of the client's first bytes.
///
/// ```text
/// Unknown --the route is known--> Awaited --the broker accepts the client--> Accepted
///                                    +--the connection ends without an answer--> Missing
/// ```
#[derive(Debug)]
enum BrokerAnswer {
    Unknown,
    Awaited(Box<BrokerLeg>),
    /// By the broker with this address.
    Accepted(Arc<str>),
    Missing,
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
    fn fields<'a>(&self, gate: Option<&'a dyn Facts>) -> ConnectionFields<'a> {
        ConnectionFields {
            connection: self.connection,
            peer: self.peer,
            protocol: self.protocol,
            identity: gate.map(Facts::identity).unwrap_or_default(),
            is_accepted: self.is_accepted,
            group: gate.and_then(Facts::limits).and_then(Limits::group),
        }
    }
}

impl ConnectionRecord {
    /// A record for a connection with an unknown protocol. Boxed, because a task reserves space for
    /// each value that moves.
    pub(super) fn new(metrics: &Arc<Metrics>, connection: u64, peer: SocketAddr) -> Box<Self> {
        Box::new(Self {
            metrics: Arc::clone(metrics),
            protocol: metrics.protocol(UNKNOWN),
            _active: None,
            details: ConnectionDetails {
                connection,
                peer,
                protocol: None,
                is_accepted: false,
            },
            since: Instant::now(),
            carried: [0; 2],
            own: None,
            traffic: ConnectionTraffic::default(),
            unlogged: Vec::new(),
            largest_sent: LargestSent::default(),
            follower: Follower::new(),
            is_behind_mesh: false,
            seems_local: false,
            has_login_outcome: false,
            has_asked_for_check: false,
            is_closed: false,
            answer: BrokerAnswer::Unknown,
        })
    }

    /// Counts the connection for this protocol from now on.
    pub(super) fn set_protocol(&mut self, protocol: &'static str) {
        self.protocol = self.metrics.protocol(protocol);
        self._active = Some(self.protocol.opened());
        self.details.protocol = Some(protocol);
        self.reached(Milestone::ProtocolDetected, None);
    }

    /// The meter for the next turn.
    #[inline(always)]
    pub(super) fn meter(&mut self) -> Meter {
        let mut noted_from = self.metrics.traffic().begin_turn(&mut self.traffic);
        if !self.follower.is_off() {
            noted_from = [EVERY_MESSAGE; 2];
        }
        Meter {
            noted_from,
            ..Meter::default()
        }
    }

    /// Lets new limits select the connection for `--debug-for`, from the current turn on.
    pub(super) fn limits_reloaded(&mut self, meter: &mut Meter) {
        self.follower.limits_reloaded();
        meter.noted_from = [EVERY_MESSAGE; 2];
    }

    #[inline]
    pub(super) fn is_followed(&self) -> bool {
        self.follower.is_on()
    }

    /// Logs a step of the connection if it is followed.
    pub(super) fn reached(&self, milestone: Milestone<'_>, gate: Option<&dyn Facts>) {
        if self.is_followed() {
            milestone.log(&self.details.fields(gate));
        }
    }

    /// See [`Follower::follow_streams`].
    pub(super) fn follow_streams(
        &mut self,
        streams: [Option<InFlight>; 2],
        closing: &Closing,
        gate: &dyn Facts,
    ) -> Option<Instant> {
        let fields = self.details.fields(Some(gate));
        self.follower
            .follow_streams(streams, closing, gate, &fields)
    }

    /// Adds the results of one turn: forwarded bytes, and the gate's counts and reports.
    pub(super) fn add_turn(&mut self, meter: &mut Meter, carried: [u64; 2], gate: &mut dyn Facts) {
        self.details.is_accepted = self.details.is_accepted || gate.is_accepted();
        if !self.has_login_outcome
            && let Some(outcome) = gate.login_outcome()
        {
            self.record_login(outcome, gate);
        }
        // The samples of this turn need the broker's limit.
        let shown = gate.take_broker_limits();
        let gate = &*gate;
        if !shown.is_empty() {
            self.record_advertised(&shown, gate);
        }
        self.protocol.add_turn(meter);
        let fields = || self.details.fields(Some(gate));
        if !self.follower.is_off() {
            self.follower.follow_login(gate, fields);
        }
        let traffic = self.metrics.traffic();
        traffic.add(&mut self.traffic, meter, fields);
        if let Some(note) = traffic.add_samples(&mut self.traffic, fields) {
            self.largest_sent.add(note, self.carried);
        }
        if !shown.is_empty() {
            self.record_broker_limits(shown, gate);
        }
        if meter.own.iter().fold(0, |any, change| any | change) != 0 {
            self.add_own_metrics(&meter.own);
        }
        let forwarded = carried.into_iter().zip(meter.released);
        let forwarded = forwarded.map(|(carried, released)| carried + released);
        let sums = Direction::ALL.into_iter().zip(&mut self.carried);
        for ((direction, sum), bytes) in sums.zip(forwarded) {
            if bytes != 0 {
                self.metrics.forwarded(direction, bytes);
                *sum += bytes;
            }
        }
        if !self.unlogged.is_empty() {
            self.log_messages(gate);
        }
        if !meter.reports.is_empty() {
            meter
                .reports
                .drain(..)
                .for_each(|report| self.report(report, gate));
        }
    }

    /// Logs the gate's notices.
    #[inline(always)]
    pub(super) fn log_notices(&self, gate: &mut dyn Facts) {
        while let Some(notice) = gate.take_notice() {
            telemetry::report_notice(&notice, &self.metrics, &self.details.fields(Some(gate)));
        }
    }

    #[cold]
    fn record_advertised(&mut self, shown: &[BrokerLimit], gate: &dyn Facts) {
        for limit in shown.iter().filter(|it| it.sign == LimitSign::Advertised) {
            let address = limit.address.as_deref().unwrap_or_default();
            if gate
                .limits()
                .is_some_and(|it| !is_management(it, address.as_bytes()))
            {
                self.traffic.broker_has_named(limit.size);
            }
        }
    }

    /// Records what the gate has seen of the broker's own limit.
    #[cold]
    fn record_broker_limits(&self, shown: Vec<BrokerLimit>, gate: &dyn Facts) {
        if let (BrokerAnswer::Accepted(broker), Some(limits)) = (&self.answer, gate.limits()) {
            let fields = self.details.fields(Some(gate));
            for limit in shown
                .into_iter()
                .filter_map(|it| self.largest_sent.attribute(it))
            {
                self.metrics
                    .brokers()
                    .limits()
                    .record(broker, &limit, &fields, limits);
            }
        }
    }

    /// Requests a check of the broker's port if the broker has cut a message.
    pub(super) fn doubt_cut(&mut self, reason: Reason, gate: Option<&dyn Facts>, lost: u64) {
        if !self.has_asked_for_check
            && let BrokerAnswer::Accepted(broker) = &self.answer
            && let Some(message) = self.largest_sent.cut(reason, self.carried, lost)
        {
            self.has_asked_for_check = true;
            let cuts = self.metrics.brokers().cuts();
            cuts.doubt(broker, message, &self.details.fields(gate));
        }
    }

    /// Records it if the broker has ended the connection within a message.
    pub(super) fn record_cut(&mut self, ending: Ending, gate: Option<&dyn Facts>, lost: u64) {
        if ending.side == Some(Side::Broker)
            && matches!(ending.reason, Reason::Closed | Reason::Reset)
            && let BrokerAnswer::Accepted(broker) = &self.answer
            && let Some(message) = self.largest_sent.cut(ending.reason, self.carried, lost)
        {
            self.metrics.brokers().cuts().record(
                broker,
                message,
                &self.details.fields(gate),
                self.since,
            );
            // Some cuts show only by their lost bytes.
            self.doubt_cut(ending.reason, gate, lost);
        }
    }

    /// The connection number and the client's address.
    pub(super) fn client(&self) -> (u64, SocketAddr) {
        (self.details.connection, self.details.peer)
    }

    /// Replaces the socket's address with the client's real address from the PROXY header.
    pub(super) fn set_peer(&mut self, peer: SocketAddr) {
        self.details.peer = peer;
    }

    /// Records the client's TCP connection. The sidecar of a service mesh connects from loopback to the pod's address.
    pub(super) fn set_hop(&mut self, hop: Hop) {
        self.is_behind_mesh = hop.from.ip().is_loopback() && !hop.to.ip().is_loopback();
    }

    pub(super) fn is_behind_mesh(&self) -> bool {
        self.is_behind_mesh
    }

    /// Records how the broker sees the client.
    pub(super) fn set_broker(&mut self, sees_loopback: impl FnOnce() -> bool) {
        let is_remote = self.is_behind_mesh || !self.details.peer.ip().to_canonical().is_loopback();
        self.seems_local = is_remote && sees_loopback();
    }

    /// Records how the client will be connected to its broker.
    pub(super) fn await_answer(&mut self, leg: BrokerLeg) {
        self.answer = BrokerAnswer::Awaited(Box::new(leg));
    }

    /// Warns if the connection has ended without an answer of the broker in the client's protocol.
    pub(super) fn check_answer(
        &mut self,
        first: &PerSide<&[u8]>,
        ending: Ending,
        gate: &dyn Facts,
    ) {
        let (BrokerAnswer::Awaited(leg), Some(protocol)) = (&self.answer, self.details.protocol)
        else {
            return;
        };
        let Some(mismatch) = leg.mismatch(first, ending) else {
            return;
        };
        let served = self.metrics.brokers().served(&leg.broker);
        if let Some(mismatch) = mismatch.after_serving(&served, protocol) {
            let incident = Incident::Mismatch {
                broker: &leg.broker,
                looks_like: mismatch.looks_like(),
                error: mismatch.error(),
                hint: &leg.hint(mismatch),
            };
            self.incident(incident, Some(gate));
        }
        self.answer = BrokerAnswer::Missing;
    }

    #[cold]
    fn record_login(&mut self, outcome: LoginOutcome, gate: &dyn Facts) {
        self.has_login_outcome = true;
        // The connection may have ended in the turn in which it was accepted. An AMQP 1.0 broker refuses
        // a client with an open and a close.
        self.details.is_accepted |= !matches!(outcome, LoginOutcome::Refused(_))
            && gate.closed_by().is_none_or(|it| it.side == Side::Client);
        if self.details.is_accepted
            && let (BrokerAnswer::Awaited(leg), Some(protocol)) =
                (&self.answer, self.details.protocol)
        {
            let brokers = self.metrics.brokers();
            let broker = brokers.accepted(&leg.broker, protocol);
            if gate.has_met_rabbitmq() {
                brokers.named_itself_rabbitmq(&broker);
            }
            if self.seems_local && outcome == LoginOutcome::Accepted && gate.is_nameless() {
                brokers.accepted_anonymous(&broker, self.details.peer.ip());
            }
            self.traffic.accepted_by(&broker);
            self.answer = BrokerAnswer::Accepted(broker);
        }
        let fields = self.details.fields(Some(gate));
        match outcome {
            LoginOutcome::Refused(why) => Incident::Login(why).report(&self.metrics, &fields),
            LoginOutcome::AcceptedAsGuest if self.seems_local => {
                self.metrics.traffic().problems().add_remote_guest(&fields);
            }
            LoginOutcome::AcceptedAsGuest | LoginOutcome::Accepted => {}
        }
    }

    #[cold]
    fn add_own_metrics(&mut self, changes: &OwnChanges) {
        self.protocol.add_own(changes);
        let sums = self.own.get_or_insert_default().iter_mut();
        sums.zip(changes).for_each(|(sum, change)| *sum += change);
    }

    /// Lists a rejected client in `sizegate top`.
    pub(super) fn list_rejected(&self, text: &str) {
        self.list(ProblemKind::ClientRejected, text);
    }

    /// Lists a problem of a client without names in `sizegate top`.
    pub(super) fn list(&self, kind: ProblemKind, text: &str) {
        let problems = self.metrics.traffic().problems();
        problems.add(kind, &self.details.fields(None), text);
    }

    /// Counts and logs what quotas have done to the client.
    #[inline]
    pub(super) fn restrained(&self, events: Vec<QuotaEvent>, gate: &dyn Facts) {
        for event in events {
            event.report(&self.metrics, &self.details.fields(Some(gate)));
        }
    }

    /// Logs the TLS error of a side.
    pub(super) fn tls_failed(&self, side: Side, fault: &io::Error, gate: &dyn Facts) {
        let explained = transport::fault(fault).map(|it| io::Error::other(certs::explain(it)));
        let fault = explained.as_ref().unwrap_or(fault);
        self.incident(Incident::Tls(side, fault), Some(gate));
    }

    /// Logs the ceiling that ends the connection, if there is one.
    pub(super) fn exceeded(&self, ceiling: Option<Ceiling>, gate: Option<&dyn Facts>) {
        if let Some(ceiling) = ceiling {
            self.incident(Incident::Ceiling(ceiling), gate);
        }
    }

    #[cold]
    pub(super) fn incident(&self, incident: Incident<'_>, gate: Option<&dyn Facts>) {
        incident.report(&self.metrics, &self.details.fields(gate));
    }

    /// Counts and logs the end of a connection without a gate, and the ceiling that has caused it.
    pub(super) fn close_early(self, ending: Ending, ceiling: Option<Ceiling>) {
        self.exceeded(ceiling, None);
        self.close(ending, None, [0; 2]);
    }

    /// Counts and logs the end of a connection, with the received bytes that were not forwarded, by direction.
    pub(super) fn close(mut self, ending: Ending, gate: Option<&dyn Facts>, lost: [u64; 2]) {
        self.metrics.lost(lost);
        self.exceeded(gate.and_then(Facts::exceeded), gate);
        let closing = gate.and_then(Facts::closed_by);
        // In the bytes of another protocol, the gate may have found something that looks like a close.
        let closing = closing.filter(|_| !matches!(self.answer, BrokerAnswer::Missing));
        let closing = closing.filter(|_| matches!(ending.reason, Reason::Closed | Reason::Reset));
        // The order in which the sockets closed says little: the other side may have asked for the
        // close.
        let ending = closing.map_or(ending, |it| Ending::by(it.side, Reason::Closed));
        let closed = ConnectionSummary {
            close_reason: closing.and_then(|closing| closing.why.as_deref()),
            advertised_limit: gate.and_then(Facts::advertised),
            ..self.end(ending)
        };
        let fields = self.details.fields(gate);
        if tracing::enabled!(tracing::Level::INFO) {
            telemetry::closed_with_loss(&fields, ending, closed, lost);
        } else {
            self.reached(Milestone::Closed(ending), gate);
        }
    }

    /// Counts the end of the connection.
    fn end(&mut self, ending: Ending) -> ConnectionSummary<'static> {
        self.is_closed = true;
        self.protocol.closed(ending);
        let own = self.own.take();
        let lost = own.map_or(0, |own| self.protocol.add_lost(&own));
        let [sent, received] = self.carried;
        ConnectionSummary {
            sent,
            received,
            lasted: self.since.elapsed(),
            lost,
            ..ConnectionSummary::default()
        }
    }

    #[cold]
    fn log_messages(&mut self, gate: &dyn Facts) {
        // Taking the list also frees it, so that an idle connection keeps no memory.
        for message in std::mem::take(&mut self.unlogged) {
            match message {
                Unlogged::OverLimit(refusal, hints) => self.log_refusal(refusal, hints, gate),
                Unlogged::Dropped(messages) => {
                    let fields = self.details.fields(Some(gate));
                    self.metrics
                        .refusals()
                        .dropped(Instant::now(), &fields, messages);
                }
                Unlogged::Permitted(line) => line.log(&self.details.fields(Some(gate))),
            }
        }
    }

    /// Counts and logs a message over its limit.
    #[cold]
    fn log_refusal(&self, refusal: Refusal, hints: Hints, gate: &dyn Facts) {
        let fields = self.details.fields(Some(gate));
        let limits = gate.limits();
        self.metrics.over_limit(&refusal);
        if refusal.verdict == VerdictKind::Denied {
            let vhost = limits.map_or(OTHER, Limits::vhost_label);
            let group = limits.map_or(OTHER, Limits::group_label);
            self.protocol
                .denied(refusal.direction, refusal.action, vhost, group);
        }
        let warning = hints.warning(|| telemetry::selector_for(&fields));
        if let Some(warning) = &warning {
            let problems = self.metrics.traffic().problems();
            problems.add(ProblemKind::MissedRefusal, &fields, warning);
        }
        let remedy = hints
            .remedy
            .map(|remedy| remedy.hint(&telemetry::verified_selector_for(&fields)));
        let hint = remedy
            .into_iter()
            .chain(hints.about_close(|| telemetry::selector_for(&fields)))
            .chain(warning)
            .reduce(|one, other| format!("{one}; {other}"));
        let remarks = RefusalRemarks {
            is_lower_bound: hints.is_lower_bound,
            library: gate.library(),
            hint: hint.as_deref(),
        };
        let followed = limits.is_some_and(is_debugged).then(|| refusal.clone());
        let is_logged =
            self.metrics
                .refusals()
                .refused_with(Instant::now(), &fields, refusal, remarks);
        // Repeated refusals share a later warning, but a followed client needs a line for each message now.
        if !is_logged && let Some(line) = followed.and_then(MessageLine::over_limit) {
            line.log(&fields);
        }
    }

    #[cold]
    fn report(&mut self, report: Report, gate: &dyn Facts) {
        let fields = self.details.fields(Some(gate));
        let log = self.metrics.refusals();
        match report {
            // The gate shows messages to its observer instead.
            Report::Refused(_) | Report::Large(_) => {}
            Report::ControlOversize {
                side,
                verdict,
                size,
                limit,
            } => self.incident(
                Incident::ControlOversize(side, verdict, size, limit),
                Some(gate),
            ),
            Report::NotAccepted(messages) => log.not_accepted(Instant::now(), &fields, messages),
            Report::Malformed { side, what } => {
                Incident::Malformed(side, &what).report(&self.metrics, &fields);
            }
        }
    }
}

impl Observer for ConnectionRecord {
    fn observe(&mut self, message: &JudgedMessage<'_>, _: &mut Meter) -> u64 {
        let noted_from = self.metrics.traffic().observe(&mut self.traffic, message);
        if !is_debugged(message.limits) {
            return noted_from;
        }
        if message.verdict == VerdictKind::Allowed {
            self.unlogged
                .extend(MessageLine::permitted(message).map(Unlogged::Permitted));
        }
        EVERY_MESSAGE
    }

    fn over_limit(&mut self, refusal: Refusal, hints: Hints, _: &mut Meter) {
        // The line needs the client's names, which the gate can only be asked for after its step.
        self.unlogged.push(Unlogged::OverLimit(refusal, hints));
    }

    fn dropped_after_detach(&mut self, direction: Direction, address: Option<&str>) {
        match self.unlogged.last_mut() {
            Some(Unlogged::Dropped(earlier))
                if (earlier.direction, earlier.address.as_deref()) == (direction, address) =>
            {
                earlier.messages += 1;
            }
            _ => self.unlogged.push(Unlogged::Dropped(DroppedMessages {
                direction,
                address: address.map(str::to_owned),
                messages: 1,
            })),
        }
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
/// The protocol label while the protocol is unknown.
const UNKNOWN: &str = "unknown";
/// The label for vhosts and groups that are not configured.
const OTHER: &str = "other";

#[cfg(test)]
mod tests {
    use super::*;
    use gate::{PeerClose, Phase};

    /// A gate on which a side has closed the connection.
    struct ClosedGate(PeerClose);

    impl Facts for ClosedGate {
        fn closed_by(&self) -> Option<&PeerClose> {
            Some(&self.0)
        }

        fn phase(&self) -> Phase {
            Phase::Accepted
        }
    }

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
            let metrics = Arc::new(Metrics::new(&[], &[], &[]).expect("metrics"));
            let peer = SocketAddr::from(([127, 0, 0, 1], 1));
            let gate = ClosedGate(PeerClose {
                side: Side::Client,
                why: None,
            });
            ConnectionRecord::new(&metrics, 1, peer).close(ending, Some(&gate), [0; 2]);
            let series = format!("protocol=\"unknown\",reason=\"{reason}\",side=\"{side}\"}} 1\n");
            assert!(metrics.render().contains(&series), "{ending:?}");
        }
    }
}
