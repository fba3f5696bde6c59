//! The one machine that owns a login under `--deny`, `--connections` and `--rate`. Only it remembers a denial.
//!
//! A client asks twice, because its names mean little until the broker has accepted them. The first request only
//! reserves a connection under each limit. The second one makes that final, and starts the client's rates. While a
//! request fails, the client is *held*: none of its further frames reaches the broker, and in the first request not
//! even the one with its names. In the second request, the broker's answer waits too, unless the broker
//! has got nothing but the login. So the client gets neither credit nor a message.
//!
//! An AMQP client sends its password before its last names. If the broker refuses that password, a denied client waits
//! for the refusal instead. Holding the password itself would make libraries take a denial for a wrong one, and give up.
//!
//! The forwarder only stops when a request is due. The login then calls [`Admission::advance`], which makes that request.
//! `request` applies the rules, and `hold` has the times and the reports of a wait.
//!
//! ```text
//! With --connections user:alice=1 and --rate user:alice=10msg/s:
//!     alice sends her login           she claims the only place
//!     the broker accepts her          she takes the place, and her messages use the bucket from now on
//!     a second alice sends her login  she is held until the first one leaves, or is rejected after a time
//! ```
//!
//! Sometimes only the broker's answer shows that a rule matches, as when it assigns the client id. RabbitMQ also moves
//! an AMQP 1.0 client to the vhost `/` with its answer. If a denial or a connection limit could match there, the frames
//! behind the client's `open` wait for that answer. A denied login counts towards no connection limit.

mod hold;
mod request;

use std::task::Context;

use gate::{
    Ceiling, Ending, FrameRole, Gate, Outline, PerSide, Reason, RelayEvent, Side, Standing, Step,
};
use policy::{Mode, OnExcess, Policy};
use tokio::time::Instant;

use self::hold::Hold;
pub(super) use self::hold::Obstacle;
use self::request::{Grant, Request};
use super::closing::{ClosingEvent, DRAINED, StreamState};
use super::forwarder::GateInput;
use super::pump::parts::ConnectionParts;
use super::quota::{Pacer, RefusingRates};
use super::start::handshake::Handshake;
use crate::services::quotas::{Leniency, Place};
use crate::services::telemetry::{QuotaEvent, Restraint};
use crate::transport::Socket;

/// How far one client has been admitted. A connection to which no such rule applies has none, and pays nothing.
#[derive(Debug, Default)]
pub(super) struct Admission {
    state: AdmissionState,
    /// One for each connection limit that applies to the client.
    places: Vec<Place>,
    /// The frames that wait for a request: the client's with its names, and the broker's with its answer.
    kept: PerSide<Option<KeptStep>>,
    /// Whether all frames behind the client's names have been deferred, so that the broker can hand it nothing.
    has_deferred_all: bool,
}

/// ```text
///          its names             the broker accepts it
/// Unnamed -----------> Claimed -----------------------> Admitted
///    |                  ^   |                              ^
///    | an obstacle      |   | an obstacle                  |
///    +-----> Held ------+   +-----------> Held ------------+
///              |                            |
///              +--------> Rejected <--------+   after --connect-timeout
///
/// Unnamed <--the broker refuses a denied login, or that denial is lifted--> Held
/// Held --its denial is lifted, but --max-connections is reached--> TurnedAway
/// Unnamed, Claimed or Admitted --new rules deny it--> Expelled
/// ```
#[derive(Debug, Default)]
enum AdmissionState {
    #[default]
    Unnamed,
    Claimed(Deferred),
    Admitted,
    Held(Hold),
    Rejected(Obstacle),
    TurnedAway,
    Expelled(Obstacle),
}

/// The client's frames that wait for the broker's answer to its login.
#[derive(Clone, Copy, Debug)]
enum Deferred {
    Nothing,
    /// A rate will apply. It cannot charge messages before that answer, and each new connection would bring free ones.
    Messages,
    /// The answer may show that the client has to wait. A consumer that has attached by then would take messages from
    /// its queue.
    Everything,
}

/// A decision on a frame that waits. The frame cannot be decided on again, because its names have been recorded.
#[derive(Debug)]
struct KeptStep {
    step: Step,
    /// The bytes that sizegate sends with this decision.
    inject: Vec<u8>,
}

/// What the login has to do after [`Admission::advance`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Consequence {
    None,
    /// The directions have to run again.
    RunAgain,
    /// The connection is to be closed without a word.
    End(Ending),
}

impl Admission {
    /// Applies the rules in force, at the start of a connection and after each reload.
    pub(super) fn apply_rules<S: Socket>(
        admission: &mut Option<Box<Self>>,
        parts: &mut ConnectionParts<S>,
    ) {
        let policy = &parts.shared.settings().policy;
        let has_rules = policy.quotas().is_some() || policy.denials().is_some();
        if admission.is_none() && !has_rules {
            return;
        }

        // Of a client with an unknown protocol, only a denial can select anything.
        let denial = parts.gate.denial();
        if denial.is_none() && parts.gate.quota_names().is_none() {
            return;
        }

        let admission = admission.get_or_insert_default();
        match (&admission.state, denial) {
            (AdmissionState::Rejected(_) | AdmissionState::TurnedAway, _) => {}
            (AdmissionState::Expelled(_), _) => {}
            (AdmissionState::Held(hold), None)
                if hold.obstacle().is_denial() && parts.shared.is_full() =>
            {
                admission.turn_away(parts);
            }
            // A held client gets the new rules with its next request.
            (AdmissionState::Held(_), _) => {}
            (_, Some(rule)) => admission.expel(Obstacle::denial(rule), parts),
            (_, None) => admission.apply_leniently(policy, parts),
        }
    }

    /// Makes the request that is due, and rejects a client that has waited too long. Call this when both directions
    /// wait.
    #[inline]
    pub(super) fn advance<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<S>,
        handshake: Option<&mut Handshake>,
    ) -> Consequence {
        let mut consequence = Consequence::None;
        if self.is_due(&*parts.gate) {
            let was_denied = self.is_denied();
            consequence = self.request(cx, parts);
            if let Some(handshake) = handshake.filter(|_| self.is_denied() != was_denied) {
                handshake.set_denied(!was_denied);
            }
        }

        if (parts.record.refusing_rates()).is_some_and(RefusingRates::is_spared) {
            self.delay_instead(parts);
        }

        // The connection or the program ends. The client must no longer count against other clients, and its waiting is
        // pointless.
        let is_ending = parts.closing.is_draining() || parts.closing.is_lingering();
        if is_ending {
            self.places = Vec::new();
        }

        match &self.state {
            // Unless the connection has ended for a reason of its own, this is the shutdown.
            AdmissionState::Held(hold) if is_ending => {
                self.reject(hold.obstacle().clone(), DRAINED, parts)
            }
            AdmissionState::Held(hold) if hold.is_over() => {
                let obstacle = hold.expire(&parts.record, &*parts.gate);
                let ending = obstacle.ending();
                self.reject(obstacle, ending, parts)
            }
            _ => consequence,
        }
    }

    /// Whether the next frame of this side may have to wait, so that the forwarder has to ask before and after each
    /// one.
    #[inline]
    pub(super) fn watches(&self, from: Side) -> bool {
        self.kept.of(from).is_some() || !self.is_decided()
    }

    /// How much of a side's input may be decided on now.
    pub(super) fn gate_input(
        &mut self,
        from: Side,
        input: &[u8],
        gate: &dyn Gate,
        inject: &mut Vec<u8>,
    ) -> GateInput {
        if self.stops(from, gate) {
            return GateInput::Step(Step::Wait);
        }
        if let Some(kept) = self.kept.of_mut(from).take() {
            *inject = kept.inject;
            return GateInput::Step(kept.step);
        }
        if from == Side::Broker {
            return GateInput::Bytes(input.len());
        }

        // The next frame may hold the names, and nothing may pass behind those. So the gate gets one frame at a time.
        match gate.outline(input) {
            Outline::Frame(_, role) if self.defers(role) => GateInput::Await,
            Outline::Frame(len, _) | Outline::Part(len) => GateInput::Bytes(len),
        }
    }

    /// Keeps a frame back if it has made a request due, so that the other peer does not get it too early. Returns what
    /// to do now.
    pub(super) fn review(
        &mut self,
        from: Side,
        step: Step,
        gate: &dyn Gate,
        inject: &mut Vec<u8>,
    ) -> Step {
        let moves_bytes = !matches!(step, Step::More(_) | Step::Wait | Step::End(_));
        if !moves_bytes || !self.stops(from, gate) {
            return step;
        }

        let inject = std::mem::take(inject);
        let earlier = self.kept.of_mut(from).replace(KeptStep { step, inject });
        debug_assert!(earlier.is_none(), "a held side takes no further step");
        Step::Wait
    }

    /// Whether the end of a side has to stay unnoticed for now. A broker leaves after its refusal, or in its place, and
    /// that must not shorten the wait of a denied client.
    #[cold]
    pub(super) fn hides_end(&self, of: Side, gate: &dyn Gate) -> bool {
        of == Side::Broker && self.is_refused_and_denied(gate)
    }

    /// When a held client asks again.
    pub(super) fn deadline(&self) -> Option<Instant> {
        match &self.state {
            AdmissionState::Held(hold) => Some(hold.next_request()),
            _ => None,
        }
    }

    /// Whether the client's names have not reached the broker.
    pub(super) fn holds_names(&self) -> bool {
        self.kept.client.is_some()
    }

    /// The rule that holds the client, or has ended its connection.
    pub(super) fn obstacle(&self) -> Option<&Obstacle> {
        match &self.state {
            AdmissionState::Held(hold) => Some(hold.obstacle()),
            AdmissionState::Rejected(obstacle) | AdmissionState::Expelled(obstacle) => {
                Some(obstacle)
            }
            _ => None,
        }
    }

    /// Whether that is a rule of `--deny`.
    pub(super) fn is_denied(&self) -> bool {
        self.obstacle().is_some_and(Obstacle::is_denial)
    }

    /// Whether a reload has denied a client that was not held.
    pub(super) fn is_expelled(&self) -> bool {
        matches!(self.state, AdmissionState::Expelled(_))
    }

    /// Whether it has nothing left to do or to remember.
    pub(super) fn is_done(&self) -> bool {
        matches!(self.state, AdmissionState::Admitted)
            && self.places.is_empty()
            && self.kept.client.is_none()
            && self.kept.broker.is_none()
    }

    /// Whether the client makes no further request.
    #[inline]
    fn is_decided(&self) -> bool {
        use AdmissionState::{Admitted, Expelled, Rejected, TurnedAway};
        matches!(
            self.state,
            Admitted | Rejected(_) | TurnedAway | Expelled(_)
        )
    }

    /// Whether a frame of the client waits for the broker's answer to its login.
    fn defers(&self, role: FrameRole) -> bool {
        match self.state {
            AdmissionState::Claimed(Deferred::Everything) => true,
            AdmissionState::Claimed(Deferred::Messages) => role == FrameRole::Message,
            _ => false,
        }
    }

    /// Whether the stream of a side has to wait for [`Admission::advance`].
    fn stops(&self, from: Side, gate: &dyn Gate) -> bool {
        match from {
            Side::Client => self.is_due(gate),
            Side::Broker => self.is_refused_and_denied(gate) || self.may_be_served_early(gate),
        }
    }

    /// Whether the broker has accepted a login for which the second request has not succeeded, and may serve it.
    fn may_be_served_early(&self, gate: &dyn Gate) -> bool {
        // The broker has only the login. Its answer and its heartbeats pass, so that the client does not time out.
        if self.has_deferred_all {
            return false;
        }

        let info = gate.info();
        // An AMQP 1.0 broker sends its open even with a refusal, and may send it before it has the client's names.
        let is_accepted =
            info.standing == Standing::Accepted && !info.is_refused && !self.holds_names();
        is_accepted && self.is_due(gate)
    }

    /// Whether the client has come further than it has been admitted.
    #[inline]
    fn is_due(&self, gate: &dyn Gate) -> bool {
        match self.state {
            AdmissionState::Unnamed => {
                gate.info().standing > Standing::Unnamed || self.is_refused_and_denied(gate)
            }
            AdmissionState::Claimed(_) => gate.info().standing > Standing::Claimed,
            AdmissionState::Held(_) => true,
            _ => false,
        }
    }

    /// Whether the broker has refused a login that `--deny` matches, and the denial has not had its effect yet.
    fn is_refused_and_denied(&self, gate: &dyn Gate) -> bool {
        let awaits_effect = matches!(
            self.state,
            AdmissionState::Unnamed | AdmissionState::Held(_)
        );
        awaits_effect && gate.info().is_refused && gate.denial().is_some()
    }

    /// Admits the client as far as it has come, or holds it.
    #[cold]
    fn request<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<S>,
    ) -> Consequence {
        let policy = &parts.shared.settings().policy;
        let leniency = match &self.state {
            _ if !is_enforced(policy) => Leniency::Always,
            AdmissionState::Held(hold) => hold.leniency(),
            _ => Leniency::Never,
        };

        match self.ask(policy, leniency, parts) {
            Ok(mut grant) => {
                // A dry run reports that the client would have had to wait. It does so once, in the second request.
                if let Some(rule) = grant.exceeded.take() {
                    let event = QuotaEvent::new(Restraint::Held, rule, policy.mode());
                    parts.record.restrained(&event, &*parts.gate);
                }
                grant.rates.iter_mut().for_each(|rate| rate.log_in());
                let has_waited = matches!(self.state, AdmissionState::Held(_));
                self.admit(grant, policy, parts);

                // A device that gives up tries again on a new connection. Its dead login would make the broker publish
                // its Will, and could replace the living one.
                if has_waited
                    && self.holds_names()
                    && let Some(reason) = parts.directions.client_has_given_up(cx, &*parts.gate)
                {
                    self.kept.client = None;
                    return Consequence::End(Ending::by(Side::Client, reason));
                }
                Consequence::RunAgain
            }
            Err(obstacle) => {
                parts.gate.handle_event(RelayEvent::ClientHeld);
                if !matches!(self.state, AdmissionState::Held(_)) {
                    let hold = Hold::new(obstacle.clone(), &parts.shared.flags);
                    self.state = AdmissionState::Held(hold);
                }
                if let AdmissionState::Held(hold) = &mut self.state {
                    hold.prolong(obstacle, &parts.record, &*parts.gate);
                }
                Consequence::None
            }
        }
    }

    /// Applies new connection limits and rates to a client that is not waiting. It keeps its connection, even over a
    /// limit.
    fn apply_leniently<S: Socket>(&mut self, policy: &Policy, parts: &mut ConnectionParts<S>) {
        let grant = self.ask(policy, Leniency::Always, parts);
        self.admit(grant.expect("a lenient request succeeds"), policy, parts);
    }

    /// Gives a spared client its rates that delay. A denial that a reload has just added is left to that reload.
    #[cold]
    fn delay_instead<S: Socket>(&mut self, parts: &mut ConnectionParts<S>) {
        let policy = &parts.shared.settings().policy;
        if let AdmissionState::Admitted = self.state
            && let Ok(grant) = self.ask(policy, Leniency::Always, parts)
        {
            self.admit(grant, policy, parts);
        }
    }

    /// What the rules give the client, or why it has to wait.
    fn ask<S: Socket>(
        &self,
        policy: &Policy,
        leniency: Leniency,
        parts: &ConnectionParts<S>,
    ) -> Result<Grant, Obstacle> {
        if let Some(rule) = parts.gate.denial() {
            return Err(Obstacle::denial(rule));
        }

        let request = Request {
            usage: &parts.shared.services.quotas,
            policy,
            gate: &*parts.gate,
            record: &parts.record,
            leniency,
            is_login: self.holds_names(),
        };
        request.grant()
    }

    fn admit<S: Socket>(&mut self, grant: Grant, policy: &Policy, parts: &mut ConnectionParts<S>) {
        let deferred = match (grant.awaits_vhost, grant.has_rates) {
            (true, _) if parts.gate.is_denied_in_later_vhost() => Deferred::Everything,
            _ if !is_enforced(policy) => Deferred::Nothing,
            (true, _) => Deferred::Everything,
            (false, true) => Deferred::Messages,
            (false, false) => Deferred::Nothing,
        };
        // After a reload, further frames may have passed already.
        let has_passed_nothing = self.holds_names() || self.has_deferred_all;
        self.has_deferred_all = has_passed_nothing && matches!(deferred, Deferred::Everything);

        self.state = match parts.gate.info().standing {
            Standing::Unnamed => AdmissionState::Unnamed,
            Standing::Claimed => AdmissionState::Claimed(deferred),
            Standing::Accepted => AdmissionState::Admitted,
        };
        // The client gives up its earlier count only now, so that no other client can take its connection in between.
        self.places = grant.places;

        let (delaying, refusing) = match grant.on_excess {
            OnExcess::Delay => (grant.rates, Vec::new()),
            OnExcess::Refuse => (Vec::new(), grant.rates),
        };
        let refusing = RefusingRates::new(refusing, parts.shared.services.quotas.start);
        parts.record.set_refusing_rates(refusing, &mut *parts.gate);
        let pacer = parts.directions.pacer();
        Pacer::set_rates(pacer, delaying, policy.mode(), &parts.shared);
    }

    /// Ends the connection of a held client.
    fn reject<S: Socket>(
        &mut self,
        obstacle: Obstacle,
        ending: Ending,
        parts: &mut ConnectionParts<S>,
    ) -> Consequence {
        let rule = obstacle.rule.clone();
        self.state = AdmissionState::Rejected(obstacle);

        // The client gets the broker's own refusal, and the connection ends as it would directly.
        if self.kept.client.take().is_none() && parts.gate.info().is_refused {
            return Consequence::RunAgain;
        }

        match parts.gate.reject_client(&rule, ending) {
            true => Consequence::RunAgain,
            false => Consequence::End(ending),
        }
    }

    /// Closes a login whose denial is lifted, like any new client beyond `--max-connections`. While it was denied, it
    /// did not count for that flag. Its library tries again.
    fn turn_away<S: Socket>(&mut self, parts: &mut ConnectionParts<S>) {
        let ceiling = Ceiling::new("--max-connections", parts.shared.flags.max_connections);
        parts.record.exceeded(Some(ceiling), Some(&*parts.gate));
        parts.handle(ClosingEvent::HandshakeFailed(Ending::ours(
            Reason::TooManyConnections,
        )));
        self.state = AdmissionState::TurnedAway;
    }

    /// Ends the connection of a client that a reload has denied. Its waiting messages are dropped.
    fn expel<S: Socket>(&mut self, denial: Obstacle, parts: &mut ConnectionParts<S>) {
        let is_open = parts.closing.stream(Side::Client) == StreamState::Open;
        if !is_open || parts.gate.ending().is_some() {
            return;
        }

        let ending = denial.ending();
        parts.gate.deny_client(&denial.rule, ending);
        parts.handle(ClosingEvent::GateEnds(ending));
        denial.report(Restraint::Denied, &parts.record, &*parts.gate);
        self.places = Vec::new();
        self.state = AdmissionState::Expelled(denial);
    }
}

fn is_enforced(policy: &Policy) -> bool {
    policy.mode() == Mode::Enforce
}
