//! The one machine that owns a login under `--deny`, `--connections` and `--rate`. Only it remembers a denial.
//!
//! A client asks twice, because its names mean little until the broker has accepted them. With its names it only claims
//! its places. Once it is accepted it takes them, and gets a pacer for its rates. While a request fails, the client is
//! *held*: none of its further frames reaches the broker, and in the first request not even the one with its names.
//!
//! An AMQP client sends its password before its last names. If the broker refuses that password, a denied client waits
//! for the refusal instead. Holding the password itself would make libraries take a denial for a wrong one, and give up.
//!
//! The forwarder only stops when a request is due. The pump then calls [`Admission::advance`], which makes that request.
//! `request` applies the rules, and `hold` has the times and the reports of a wait.
//!
//! ```text
//! With --connections user:alice=1 and --rate user:alice=10msg/s:
//!     alice sends her login           she claims the only place
//!     the broker accepts her          she takes the place, and her messages use the bucket from now on
//!     a second alice sends her login  she is held until the first one leaves, or is rejected after a time
//! ```

mod hold;
mod request;

use std::task::Context;

use gate::contract::{FrameRole, Outline, Standing};
use gate::internal::{RelayEvent, RelayGate, denials};
use gate::policy::{Mode, Policy};
use gate::{Ending, PerSide, Side, Step};
use tokio::time::Instant;

use self::hold::Hold;
pub(super) use self::hold::Obstacle;
use self::request::{Grant, Request};
use super::closing::{ClosingEvent, DENIED, StreamState};
use super::forwarder::GateInput;
use super::pump::parts::ConnectionParts;
use super::quota::Pacer;
use super::record::ConnectionRecord;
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
    /// The steps that wait for a request: the client's with its names, and the broker's with its refusal.
    kept: PerSide<Option<KeptStep>>,
    /// Whether a dry run has reported a rule of `--deny`.
    has_reported_denial: bool,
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
/// Unnamed, Claimed or Admitted --new rules deny it--> Expelled
/// ```
#[derive(Debug, Default)]
enum AdmissionState {
    #[default]
    Unnamed,
    Claimed {
        /// Whether a rate will apply. Its messages then wait for the broker's answer, because they could not be
        /// charged before it, and each new connection would bring free ones.
        expects_rates: bool,
    },
    Admitted,
    Held(Hold),
    Rejected(Obstacle),
    Expelled(Obstacle),
}

/// A step that the gate has taken, and that the forwarder has not begun.
#[derive(Debug)]
struct KeptStep {
    step: Step,
    /// The bytes that the gate injects in this step.
    inject: Vec<u8>,
}

/// What the pump has to do after [`Admission::advance`].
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
        parts: &mut ConnectionParts<'_, S>,
        record: &ConnectionRecord,
    ) {
        let policy = &parts.shared.settings().policy;
        let has_rules = policy.quotas().is_some() || denials(policy).is_some();
        if admission.is_none() && !has_rules {
            return;
        }

        // Of a client with an unknown protocol, only a denial can select anything.
        let denial = parts.gate.denial();
        if denial.is_none() && parts.gate.quota_names().is_none() {
            return;
        }

        let admission = admission.get_or_insert_default();
        match (&admission.state, denial.filter(|_| is_enforced(policy))) {
            (AdmissionState::Rejected(_) | AdmissionState::Expelled(_), _) => {}
            // A denied login has not counted for `--max-connections`. Its library tries again.
            (AdmissionState::Held(hold), None)
                if hold.obstacle().is_denial() && parts.shared.is_full() =>
            {
                parts.handle(ClosingEvent::HandshakeFailed(DENIED));
            }
            // A held client gets the new rules with its next request.
            (AdmissionState::Held(_), _) => {}
            (_, Some(rule)) => admission.expel(Obstacle::denial(rule), parts, record),
            (_, None) => admission.apply_leniently(policy, parts, record),
        }
    }

    /// Makes the request that is due, and ends a hold that has lasted too long. Call this when both directions wait.
    #[inline]
    pub(super) fn advance<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<'_, S>,
        record: &ConnectionRecord,
        handshake: Option<&mut Handshake>,
    ) -> Consequence {
        let mut consequence = Consequence::None;
        if self.is_due(parts.gate) {
            let was_denied = self.is_denied();
            consequence = self.request(cx, parts, record);
            if let Some(handshake) = handshake.filter(|_| self.is_denied() != was_denied) {
                handshake.set_denied(!was_denied);
            }
        }

        // The connection or the program ends, so the places are free for others, and waiting is pointless.
        let is_ending = parts.closing.is_draining() || parts.closing.is_lingering();
        if is_ending {
            self.places = Vec::new();
        }

        match &self.state {
            AdmissionState::Held(hold) if is_ending || hold.is_over() => {
                let obstacle = hold.expire(record, parts.gate);
                self.reject(obstacle, parts.gate)
            }
            _ => consequence,
        }
    }

    /// Whether the forwarder has to ask before and after each step of this side.
    #[inline]
    pub(super) fn watches(&self, from: Side) -> bool {
        self.kept.of(from).is_some() || !self.is_decided()
    }

    /// What the gate may be shown of a side's input.
    pub(super) fn gate_input(
        &mut self,
        from: Side,
        input: &[u8],
        gate: &dyn RelayGate,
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
        let expects_rates = matches!(
            self.state,
            AdmissionState::Claimed {
                expects_rates: true
            }
        );
        match gate.outline(input) {
            Outline::Frame(_, FrameRole::Message) if expects_rates => GateInput::Await,
            Outline::Frame(len, _) | Outline::Part(len) => GateInput::Bytes(len),
        }
    }

    /// Keeps a step that has made a request due. Returns the step to take now.
    pub(super) fn review(
        &mut self,
        from: Side,
        step: Step,
        gate: &dyn RelayGate,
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
    pub(super) fn hides_end(admission: Option<&Self>, of: Side, gate: &mut dyn RelayGate) -> bool {
        admission
            .filter(|_| of == Side::Broker)
            .is_some_and(|admission| {
                gate.handle_event(RelayEvent::BrokerLeft);
                admission.stops(of, gate)
            })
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
        use AdmissionState::{Admitted, Expelled, Rejected};
        matches!(self.state, Admitted | Rejected(_) | Expelled(_))
    }

    /// Whether the stream of a side has to wait for [`Admission::advance`].
    fn stops(&self, from: Side, gate: &dyn RelayGate) -> bool {
        match from {
            Side::Client => self.is_due(gate),
            Side::Broker => self.is_refused_and_denied(gate),
        }
    }

    /// Whether the client has come further than it has been admitted.
    #[inline]
    fn is_due(&self, gate: &dyn RelayGate) -> bool {
        match self.state {
            AdmissionState::Unnamed => {
                gate.info().standing > Standing::Unnamed || self.is_refused_and_denied(gate)
            }
            AdmissionState::Claimed { .. } => gate.info().standing > Standing::Claimed,
            AdmissionState::Held(_) => true,
            _ => false,
        }
    }

    /// Whether the broker has refused a login that `--deny` matches, and the denial has not had its effect yet.
    fn is_refused_and_denied(&self, gate: &dyn RelayGate) -> bool {
        let awaits_effect = match self.state {
            AdmissionState::Unnamed => !self.has_reported_denial,
            _ => matches!(self.state, AdmissionState::Held(_)),
        };
        awaits_effect && gate.info().is_refused && gate.denial().is_some()
    }

    /// Admits the client as far as it has come, or holds it.
    #[cold]
    fn request<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<'_, S>,
        record: &ConnectionRecord,
    ) -> Consequence {
        let policy = &parts.shared.settings().policy;
        let leniency = match &self.state {
            _ if !is_enforced(policy) => Leniency::Always,
            AdmissionState::Held(hold) => hold.leniency(),
            _ => Leniency::Never,
        };

        match self.ask(policy, leniency, parts, record) {
            Ok(mut grant) => {
                // A dry run reports the hold that it has skipped. It does so once, in the second request.
                if let Some(rule) = grant.exceeded.take() {
                    let event = QuotaEvent::new(Restraint::Held, rule, policy.mode());
                    record.restrained(&event, parts.gate);
                }
                grant.rates.iter_mut().for_each(|rate| rate.log_in());
                let has_waited = matches!(self.state, AdmissionState::Held(_));
                self.admit(grant, policy, parts);

                // A device that gives up tries again on a new connection. Its dead login would make the broker publish
                // its Will, and could replace the living one.
                if has_waited
                    && self.holds_names()
                    && let Some(reason) = parts.directions.client_has_given_up(cx, parts.gate)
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
                    hold.prolong(obstacle, record, parts.gate);
                }
                Consequence::None
            }
        }
    }

    /// Gives a client that is not held its places and rates under new rules. It keeps its connection, even over a limit.
    fn apply_leniently<S: Socket>(
        &mut self,
        policy: &Policy,
        parts: &mut ConnectionParts<'_, S>,
        record: &ConnectionRecord,
    ) {
        let grant = self.ask(policy, Leniency::Always, parts, record);
        self.admit(grant.expect("a lenient request succeeds"), policy, parts);
    }

    /// What the rules give the client, or why it has to wait.
    fn ask<S: Socket>(
        &mut self,
        policy: &Policy,
        leniency: Leniency,
        parts: &ConnectionParts<'_, S>,
        record: &ConnectionRecord,
    ) -> Result<Grant, Obstacle> {
        match parts.gate.denial() {
            Some(rule) if is_enforced(policy) => return Err(Obstacle::denial(rule)),
            Some(rule) if !std::mem::replace(&mut self.has_reported_denial, true) => {
                let event = QuotaEvent::new(Restraint::Denied, rule, Mode::DryRun);
                record.restrained(&event, parts.gate);
            }
            _ => {}
        }

        let request = Request {
            usage: &parts.shared.services.quotas,
            policy,
            gate: parts.gate,
            record,
            leniency,
            is_login: self.holds_names(),
        };
        request.grant()
    }

    fn admit<S: Socket>(
        &mut self,
        grant: Grant,
        policy: &Policy,
        parts: &mut ConnectionParts<'_, S>,
    ) {
        self.state = match parts.gate.info().standing {
            Standing::Unnamed => AdmissionState::Unnamed,
            Standing::Claimed => AdmissionState::Claimed {
                expects_rates: grant.has_rates && is_enforced(policy),
            },
            Standing::Accepted => AdmissionState::Admitted,
        };
        // The old places are freed only now, so that no other client can take them in between.
        self.places = grant.places;

        let pacer = parts.directions.pacer();
        Pacer::set_rates(pacer, grant.rates, policy.mode(), parts.shared);
    }

    /// Ends the connection after its hold has expired.
    fn reject(&mut self, obstacle: Obstacle, gate: &mut dyn RelayGate) -> Consequence {
        let consequence = match self.kept.client.take() {
            // The client gets the broker's own refusal, and the connection ends as it would directly.
            None if gate.info().is_refused => Consequence::RunAgain,
            _ if gate.reject_client(&obstacle.rule, obstacle.ending()) => Consequence::RunAgain,
            _ => Consequence::End(obstacle.ending()),
        };
        self.state = AdmissionState::Rejected(obstacle);
        consequence
    }

    /// Ends the connection of a client that a reload has denied. Its waiting messages are dropped.
    fn expel<S: Socket>(
        &mut self,
        denial: Obstacle,
        parts: &mut ConnectionParts<'_, S>,
        record: &ConnectionRecord,
    ) {
        let is_open = parts.closing.stream(Side::Client) == StreamState::Open;
        if !is_open || parts.gate.ending().is_some() {
            return;
        }

        parts.gate.deny_client(&denial.rule, DENIED);
        parts.handle(ClosingEvent::GateEnds(DENIED));
        denial.report(Restraint::Denied, record, parts.gate);
        self.places = Vec::new();
        self.state = AdmissionState::Expelled(denial);
    }
}

fn is_enforced(policy: &Policy) -> bool {
    policy.mode() == Mode::Enforce
}
