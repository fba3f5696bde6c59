//! The steps of a client under a rate or a connection limit. Like the core, this has no socket.
//!
//! Close to its rate, the gate is shown one frame at a time, so that the direction can stop before any message.

use std::sync::Arc;
use std::task::Context;

use gate::contract::{FrameKind, FrameRole, Outline};
use gate::internal::{RelayEvent, RelayGate, denials};
use gate::{Direction, Ending, Meter, Reason, Side, Step, VerdictKind};
use tokio::time::Instant;

use super::Awaited;
use super::read_ahead::{AheadFindings, ReadAhead};
use crate::relay::Relay;
use crate::relay::closing::{Closing, ClosingEvent, StreamState};
use crate::relay::quota::{Overdraft, Tenant};
use crate::telemetry::{QuotaEvent, Restraint};

/// A client to which quotas may apply.
#[derive(Debug)]
pub(in crate::relay) struct Pacer {
    tenant: Tenant,
    /// The step that forwards the names of a held client, with the bytes that the gate injects.
    held_step: Option<(Step, Vec<u8>)>,
    /// The role of the first frame that the gate was shown, if the input began with a frame and that mattered.
    role: Option<FrameRole>,
    /// The counts before the gate was asked.
    passed: Passed,
    /// The bytes of the current step that belong to no message, and are not charged.
    free: u64,
    /// The rule by which the client is behind, or was when it left.
    lag: Option<Arc<str>>,
    /// Whether the read-ahead has been full since then.
    has_overflowed: bool,
    /// The rule that still delayed messages when the broker closed the connection, and so discards them.
    lag_at_close: Option<Arc<str>>,
    /// The client's bytes at the last call of [`Pacer::has_received`].
    received: u64,
    /// The most that the client could read ahead, for the forecast of a dry run.
    max_ahead: usize,
}

/// What the gate may be shown.
#[derive(Clone, Copy, Debug)]
pub(super) enum GateInput {
    /// This many bytes, and then as many as it asks for.
    Bytes(usize),
    /// Nothing, because the next message waits for a rate.
    Delay,
    /// Nothing, because the next message waits for the broker to accept the client.
    Await,
    /// The gate is not asked, because its last step was held back.
    Step(Step),
}

/// What the pump has to do after [`Pacer::reconsider`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::relay) enum Consequence {
    None,
    /// The directions have to run again.
    RunAgain,
    /// The client needs no pacer any more.
    Exempt,
    /// The connection is to be closed without a word.
    Rejected(Ending),
}

impl Pacer {
    /// Applies the rules in force. A client gets its pacer when a quota may apply to it.
    pub(in crate::relay) fn apply_rules(
        pacer: &mut Option<Box<Self>>,
        shared: &Relay,
        connection: u64,
        gate: &mut dyn RelayGate,
    ) {
        let policy = &shared.settings().policy;
        let has_rules = policy.quotas().is_some() || denials(policy).is_some();
        if (pacer.is_some() || has_rules) && gate.quota_names().is_some() {
            let usage = &shared.services.quotas;
            let max_hold = shared.flags.connect_timeout;
            let new = || {
                Box::new(Self {
                    tenant: Tenant::new(usage, Arc::clone(policy), connection, max_hold),
                    held_step: None,
                    role: None,
                    passed: Passed::default(),
                    free: 0,
                    lag: None,
                    has_overflowed: false,
                    lag_at_close: None,
                    received: 0,
                    max_ahead: ReadAhead::max_len(shared.memory().budget()),
                })
            };

            let pacer = pacer.get_or_insert_with(new);
            pacer.tenant.apply(Arc::clone(policy), gate);
        }
    }

    /// When the task has to run again.
    pub(in crate::relay) fn deadline(&mut self) -> Option<Instant> {
        self.tenant.deadline()
    }

    pub(in crate::relay) fn take_events(&mut self) -> Vec<QuotaEvent> {
        self.tenant.take_events()
    }

    /// Whether the client's names have not reached the broker.
    pub(in crate::relay) fn holds_names(&self) -> bool {
        self.held_step.is_some()
    }

    /// Whether the client's login waits.
    pub(in crate::relay) fn is_held(&self) -> bool {
        self.tenant.is_held()
    }

    /// Whether `--deny` holds its login, or has rejected it.
    pub(in crate::relay) fn is_denied(&self) -> bool {
        self.tenant.is_denied()
    }

    /// Frees the places of a client that a reload has denied.
    pub(in crate::relay) fn deny(&mut self) {
        self.tenant.deny();
    }

    /// Whether messages have waited, and more of them may be on their way.
    pub(in crate::relay) fn is_behind(&self) -> bool {
        self.lag.is_some()
    }

    /// Whether the number of the client's bytes has grown since the last call.
    pub(super) fn has_received(&mut self, received: u64) -> bool {
        std::mem::replace(&mut self.received, received) < received
    }

    pub(super) fn gate_input(
        &mut self,
        cx: &mut Context<'_>,
        input: &[u8],
        gate: &mut dyn RelayGate,
        meter: &Meter,
        inject: &mut Vec<u8>,
    ) -> GateInput {
        self.tenant.update(gate);
        if self.tenant.is_held() {
            return GateInput::Step(Step::Wait);
        }
        if let Some((step, own)) = self.held_step.take() {
            *inject = own;
            return GateInput::Step(step);
        }

        self.role = None;
        self.passed = Passed::read(meter, gate);
        if input.is_empty() {
            return GateInput::Bytes(0);
        }

        let now = self.tenant.throttle().now();
        let safe = self.tenant.safe_len(now);
        if safe >= input.len() && !self.tenant.throttle().counts_bytes() {
            return GateInput::Bytes(safe);
        }

        let (len, role) = match gate.outline(input) {
            Outline::Frame(len, role) => (len, Some(role)),
            Outline::Part(len) => (len, None),
        };
        if role == Some(FrameRole::Message) && safe < input.len() {
            if self.tenant.awaits_acceptance() {
                return GateInput::Await;
            }
            if let Some(rule) = self.tenant.poll_delay(cx, now, self.max_ahead) {
                self.lag = Some(rule);
                gate.handle_event(RelayEvent::MessageDelayed);
                return GateInput::Delay;
            }
        }

        self.role = role;
        GateInput::Bytes(len.max(safe))
    }

    /// Charges the messages that a step lets pass, and returns the step to take now.
    pub(super) fn review(
        &mut self,
        step: Step,
        shown: &[u8],
        gate: &mut dyn RelayGate,
        meter: &Meter,
        inject: &mut Vec<u8>,
    ) -> Step {
        let role = self.role;
        let before = self.passed;
        let has_begun = !matches!(step, Step::More(_) | Step::Wait | Step::End(_));
        if has_begun && role == Some(FrameRole::Message) {
            self.tenant.throttle().begun();
        }

        let after = Passed::read(meter, gate);
        debug_assert!(
            after.messages >= before.messages,
            "a message that has passed stays charged"
        );
        self.tenant.throttle().charge(
            after.messages - before.messages,
            after.released - before.released,
        );

        let needs_free = self.tenant.throttle().counts_bytes() || self.has_overflowed;
        self.free = match step {
            Step::Forward(len) if role.is_some() && needs_free => control_len(gate, shown, len),
            _ => 0,
        };
        debug_assert!(
            self.free == 0 || matches!(step, Step::Forward(len) if self.free <= len),
            "free bytes are a part of their step"
        );
        if !has_begun {
            return step;
        }

        // The step may forward the client's names.
        self.tenant.update(gate);
        if self.tenant.is_held() {
            debug_assert!(
                self.held_step.is_none(),
                "a held client takes no further step"
            );
            self.held_step = Some((step, std::mem::take(inject)));
            return Step::Wait;
        }

        step
    }

    /// Charges bytes of the current step that have passed.
    #[inline]
    pub(super) fn forwarded(&mut self, len: u64) {
        let free = self.free.min(len);
        self.free -= free;
        self.tenant.throttle().charge(0, len - free);
    }

    /// Records that the client's bytes have ended in a frame that was forwarded in part.
    pub(super) fn cut_off(&mut self) {
        // After a cut in an acknowledgement, the last message is whole.
        if self.has_overflowed && self.free == 0 {
            self.tenant.throttle().waive_last_message();
        }
    }

    /// Acts on what reading ahead has found; returns whether the next step may be possible now.
    pub(super) fn looked_ahead(
        &mut self,
        findings: AheadFindings,
        gate: &mut dyn RelayGate,
    ) -> bool {
        self.tenant.set_backlog(findings.bytes);
        if let (true, Some(rule)) = (findings.is_full, &self.lag) {
            gate.handle_event(RelayEvent::ReadAheadFull);
            if !std::mem::replace(&mut self.has_overflowed, true) {
                self.tenant
                    .report(Restraint::Overflow(None), Arc::clone(rule));
            }
        }
        findings.has_left && self.tenant.throttle().allow_overdraft(Overdraft::All)
            || findings.has_cancelled && self.tenant.throttle().allow_overdraft(Overdraft::Cancel)
            || findings.has_overtaken
    }

    /// Lets the waiting messages pass as debt, because a takeover would lose them. Returns whether they pass now.
    pub(in crate::relay) fn release_backlog(&mut self) -> bool {
        self.tenant.throttle().allow_overdraft(Overdraft::Takeover)
    }

    /// Records that the next bytes have to come from the socket.
    #[inline]
    pub(super) fn input_used_up(&mut self) {
        self.tenant.throttle().slow_down();
        self.tenant.set_backlog(0);
    }

    /// Records that all bytes of the client have been read and processed.
    pub(super) fn caught_up(&mut self) {
        if !self.tenant.throttle().has_overdraft() {
            (self.lag, self.has_overflowed) = (None, false);
        }
    }

    /// Reports a connection that ends while it is behind, if that has cost it messages or may have. `lost` bytes
    /// were received and not forwarded.
    pub(in crate::relay) fn end(&mut self, lost: u64, ending: Ending, gate: &dyn RelayGate) {
        let has_given_up = ending.side == Some(Side::Client) && gate.info().closed_by.is_none();
        let has_cost = lost > 0 || self.has_overflowed && has_given_up;
        if let Some(rule) = self.lag.take().filter(|_| has_cost) {
            let lost = (!self.has_overflowed).then_some(lost);
            self.tenant.report(Restraint::Ended(lost), rule);
        } else if let Some(rule) = self.lag_at_close.take() {
            self.tenant.report(Restraint::Ended(None), rule);
        }
    }

    /// Ends the delays and holds that the state of the connection no longer allows. Called when both directions wait.
    pub(in crate::relay) fn reconsider(
        &mut self,
        awaits: Awaited,
        closing: &mut Closing,
        gate: &mut dyn RelayGate,
    ) -> Consequence {
        let is_delayed = matches!(awaits, Awaited::Rate | Awaited::RateAndMemory);
        let is_ending = closing.is_draining() || closing.is_lingering();

        self.tenant.update(gate);
        if !is_delayed {
            self.tenant.throttle().stand_back();
        }
        if is_ending {
            self.tenant.leave_places();
        }
        if is_delayed
            && gate
                .info()
                .closed_by
                .is_some_and(|it| it.side == Side::Broker)
        {
            self.lag_at_close.clone_from(&self.lag);
        }

        if let Some(rejection) = self.tenant.take_expired_hold() {
            self.held_step = None;
            let gate_has_words = gate.reject_client(&rejection.rule, rejection.ending);
            return match gate_has_words {
                true => Consequence::RunAgain,
                false => Consequence::Rejected(rejection.ending),
            };
        }

        if is_delayed && closing.has_left(Side::Broker) {
            // The backlog has no receiver, and must not be counted as if it had.
            closing.handle(
                ClosingEvent::PeerDisconnected(Side::Broker, Reason::Reset),
                gate,
            );
            return Consequence::RunAgain;
        }

        // Messages that still wait at the end of the connection would be lost.
        let needs_overdraft = is_ending || closing.has_left(Side::Client);
        if needs_overdraft && self.tenant.throttle().allow_overdraft(Overdraft::All) {
            return Consequence::RunAgain;
        }

        let was_just_admitted = self.holds_names()
            && !self.tenant.is_held()
            && closing.stream(Side::Client) == StreamState::Open
            && awaits == Awaited::Gate;
        if was_just_admitted {
            Consequence::RunAgain
        } else if self.tenant.is_exempt() && !self.is_behind() && !self.holds_names() {
            Consequence::Exempt
        } else {
            Consequence::None
        }
    }
}

/// What the gate has let pass to the broker. Only the difference across one step has a meaning.
#[derive(Clone, Copy, Debug, Default)]
struct Passed {
    /// The messages that have begun to pass.
    messages: u64,
    /// The client's bytes that the gate has held back, and then forwarded as its own.
    released: u64,
}

impl Passed {
    #[expect(clippy::indexing_slicing, reason = "an entry for each variant")]
    fn read(meter: &Meter, gate: &dyn RelayGate) -> Self {
        let by_verdict = meter.messages[Direction::ToBroker as usize];
        let allowed = by_verdict[VerdictKind::Allowed as usize];
        let would_deny = by_verdict[VerdictKind::WouldDeny as usize];
        Self {
            messages: allowed + would_deny + gate.uncounted(),
            released: meter.released[Direction::ToBroker as usize],
        }
    }
}

/// How many of the first `len` bytes belong to no message. The input begins with a frame.
fn control_len(gate: &dyn RelayGate, input: &[u8], len: u64) -> u64 {
    let (mut at, mut control) = (0, 0);
    while (at as u64) < len
        && let Some((frame_len, kind)) = input.get(at..).and_then(|rest| gate.frame_kind(rest))
    {
        if kind != FrameKind::Payload {
            control += (frame_len as u64).min(len - at as u64);
        }
        at += frame_len;
    }
    control
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use gate::internal::{ALL_PROTOCOLS, Recorder, SocketFacts};
    use gate::policy::{Mode, QuotaKind};
    use gate::protocols::Opening;

    use super::*;
    use crate::relay::tests::{CONNECT_V311, tenant, with_rate};

    /// Another thread can free a place after the held client has taken its step.
    #[tokio::test(start_paused = true)]
    async fn a_client_that_is_admitted_at_the_end_of_its_turn_runs_again() {
        let shared = with_rate(
            QuotaKind::Connections,
            1,
            Duration::from_secs(1),
            Mode::Enforce,
        );
        let first = tenant(&shared).await;
        let opening = Opening {
            settings: &shared.settings(),
            peer: [127, 0, 0, 1].into(),
            server_name: None,
            subject: None,
        };
        let mqtt = ALL_PROTOCOLS.iter().find(|it| it.name == "mqtt").unwrap();
        let gate = &mut *(mqtt.open)(&opening, SocketFacts::default());
        let (mut pacer, meter, inject) = (None, &mut Meter::default(), &mut Vec::new());
        Pacer::apply_rules(&mut pacer, &shared, 2, gate);
        let (mut pacer, mut record) = (pacer.unwrap(), shared.new_record((opening.peer, 2).into()));
        let step = gate.step(
            Side::Client,
            CONNECT_V311,
            &mut Recorder::new(meter, &mut *record),
            inject,
        );
        assert_eq!(
            pacer.review(step, CONNECT_V311, gate, meter, inject),
            Step::Wait
        );

        let mut reconsider = || pacer.reconsider(Awaited::Gate, &mut Closing::default(), gate);
        assert_eq!(reconsider(), Consequence::None);
        drop(first);
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(reconsider(), Consequence::RunAgain);
    }
}
