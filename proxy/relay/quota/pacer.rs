//! Lets a client's messages pass at its rate. Like the forwarder's core, this has no socket.
//!
//! Close to its rate, the gate is shown one frame at a time, so that the direction can stop before any message.

use std::task::Context;
use std::time::Duration;

use gate::{Ending, FrameKind, FrameRole, Gate, Meter, Outline, Reason, RelayEvent, Side, Step};
use policy::{Direction, Mode, RuleLabel, VerdictKind};
use tokio::time::Instant;

use super::events::Events;
use super::rate::Rate;
use super::rates::{Overdraft, Rates};
use super::read_ahead::{AheadFindings, ReadAhead};
use crate::relay::Relay;
use crate::relay::closing::{Closing, ClosingEvent};
use crate::relay::forwarder::{Awaited, GateInput};
use crate::services::quotas::Nanos;
use crate::services::telemetry::{QuotaEvent, Restraint};

/// An accepted client that has a rate, or is still behind because it had one.
#[derive(Debug)]
pub(in crate::relay) struct Pacer {
    rates: Rates,
    events: Events,
    /// Whether the delay of the next message has been reported.
    is_delay_reported: bool,
    /// The role of the first frame that the gate was shown, if the input began with a frame and that mattered.
    role: Option<FrameRole>,
    /// The counts before the gate was asked.
    passed: Passed,
    /// The bytes of the current step that belong to no message, and are not charged.
    free: u64,
    /// The rule by which the client is behind, or was when it left.
    lag: Option<RuleLabel>,
    /// Whether the read-ahead has been full since then.
    has_overflowed: bool,
    /// The rule that still delayed messages when the broker closed the connection, and so discards them.
    lag_at_close: Option<RuleLabel>,
    /// The client's bytes at the last call of [`Pacer::has_received`].
    received: u64,
    /// In a dry run: the most bytes of the client that may wait without a warning. At first that is what sizegate would
    /// buffer for it, and then what the burst of the latest warning would allow.
    dry_room: u64,
}

impl Pacer {
    /// Sets the rates of a client. It gets its pacer with its first rate.
    pub(in crate::relay) fn set_rates(
        pacer: &mut Option<Box<Self>>,
        rates: Vec<Rate>,
        mode: Mode,
        shared: &Relay,
    ) {
        if let Some(pacer) = pacer {
            pacer.rates.replace(rates, mode);
            pacer.events.set_mode(mode);
        } else if !rates.is_empty() {
            *pacer = Some(Box::new(Self {
                rates: Rates::new(rates, mode, shared.services.quotas.start),
                events: Events::new(mode),
                is_delay_reported: false,
                role: None,
                passed: Passed::default(),
                free: 0,
                lag: None,
                has_overflowed: false,
                lag_at_close: None,
                received: 0,
                dry_room: ReadAhead::max_len(shared.memory().budget()) as u64,
            }));
        }
    }

    /// When the task has to run again.
    pub(in crate::relay) fn deadline(&mut self) -> Option<Instant> {
        self.rates.deadline()
    }

    pub(in crate::relay) fn take_events(&mut self) -> Vec<QuotaEvent> {
        self.events.take()
    }

    /// Whether a reload has removed the client's rates, and its backlog has passed.
    pub(in crate::relay) fn is_done(&self) -> bool {
        self.rates.is_empty() && !self.is_behind()
    }

    /// Whether messages have waited, and more of them may be on their way.
    pub(in crate::relay) fn is_behind(&self) -> bool {
        self.lag.is_some()
    }

    /// Whether the number of the client's bytes has grown since the last call.
    pub(in crate::relay) fn has_received(&mut self, received: u64) -> bool {
        std::mem::replace(&mut self.received, received) < received
    }

    /// How much of the client's input may pass now. If its next message has to wait, its task is woken when it is first
    /// in the queue.
    pub(in crate::relay) fn gate_input(
        &mut self,
        cx: &mut Context<'_>,
        input: &[u8],
        gate: &mut dyn Gate,
        meter: &Meter,
    ) -> GateInput {
        self.role = None;
        self.passed = Passed::read(meter, gate);
        if input.is_empty() {
            return GateInput::Bytes(0);
        }

        let now = self.rates.now();
        let safe = self.rates.safe_len(now);
        if safe >= input.len() && !self.rates.counts_bytes() {
            return GateInput::Bytes(safe);
        }

        let (len, role) = match gate.outline(input) {
            Outline::Frame(len, role) => (len, Some(role)),
            Outline::Part(len) => (len, None),
        };
        if role == Some(FrameRole::Message)
            && safe < input.len()
            && let Some(rule) = self.poll_delay(cx, now)
        {
            self.lag = Some(rule);
            gate.handle_event(RelayEvent::MessageDelayed);
            return GateInput::Delay;
        }

        self.role = role;
        GateInput::Bytes(len.max(safe))
    }

    /// The rule for which the next message has to wait, if any.
    fn poll_delay(&mut self, cx: &mut Context<'_>, now: Nanos) -> Option<RuleLabel> {
        let is_dry_run = self.rates.is_dry_run();
        let rule = match is_dry_run {
            _ if self.rates.has_overdraft() => None,
            true => self.rates.exhausted(now),
            false => self.rates.poll_blocking(cx, now),
        };
        let rule = rule?.clone();

        // The forwarder asks again and again while one message waits.
        if !std::mem::replace(&mut self.is_delay_reported, true) {
            let debt = self.rates.delaying_debt(now).filter(|_| !is_dry_run);
            self.events.report_delay(rule.clone(), debt);
        }
        if !is_dry_run {
            return Some(rule);
        }

        // Each of these warnings is logged, because it names a larger burst than the one before.
        if let Some((rule, burst, bytes)) = self.rates.overflowing(now, self.dry_room) {
            self.dry_room = self.dry_room.max(bytes);
            self.events.report(Restraint::Overflow(burst), rule);
        }
        None
    }

    /// Charges the messages that a step lets pass.
    pub(in crate::relay) fn review(
        &mut self,
        step: Step,
        shown: &[u8],
        gate: &dyn Gate,
        meter: &Meter,
    ) {
        let role = self.role;
        let before = self.passed;
        let has_begun = !matches!(step, Step::More(_) | Step::Wait | Step::End(_));
        if has_begun && role == Some(FrameRole::Message) {
            self.is_delay_reported = false;
            self.rates.begun();
        }

        let after = Passed::read(meter, gate);
        debug_assert!(
            after.messages >= before.messages,
            "a message that has passed stays charged"
        );
        self.rates.charge(
            after.messages - before.messages,
            after.released - before.released,
        );

        let needs_free = self.rates.counts_bytes() || self.has_overflowed;
        self.free = match step {
            Step::Forward(len) if role.is_some() && needs_free => control_len(gate, shown, len),
            _ => 0,
        };
        debug_assert!(
            self.free == 0 || matches!(step, Step::Forward(len) if self.free <= len),
            "free bytes are a part of their step"
        );
    }

    /// Charges bytes of the current step that have passed.
    #[inline]
    pub(in crate::relay) fn forwarded(&mut self, len: u64) {
        let free = self.free.min(len);
        self.free -= free;
        self.rates.charge(0, len - free);
    }

    /// Records that the client's bytes have ended in a frame that was forwarded in part.
    pub(in crate::relay) fn cut_off(&mut self) {
        // After a cut in an acknowledgement, the last message is whole.
        if self.has_overflowed && self.free == 0 {
            self.rates.waive_last_message();
        }
    }

    /// Acts on the client's frames behind its waiting message, such as a close. Returns whether a frame may pass now.
    pub(in crate::relay) fn looked_ahead(
        &mut self,
        findings: AheadFindings,
        gate: &mut dyn Gate,
    ) -> bool {
        self.events.set_backlog(findings.bytes);
        let backlog = findings.backlog();
        let is_flood = backlog.messages >= MIN_FLOOD && self.rates.time_for(backlog) > FLOOD;
        if let Some(rule) = &self.lag {
            self.events.set_flood(is_flood, rule);
        }
        if let (true, Some(rule)) = (findings.is_full, &self.lag) {
            gate.handle_event(RelayEvent::ReadAheadFull);
            if !std::mem::replace(&mut self.has_overflowed, true) {
                self.events.report_overflow(rule.clone());
            }
        }

        // A cancel that could not pass at first is tried again only behind a few messages. Many would put its worker so
        // far ahead of the rate that other clients with its names could not log in.
        let tries_cancel = findings.has_cancelled
            || findings.has_waiting_cancel && self.rates.is_small(findings.batch);
        findings.has_left && self.rates.allow_overdraft(Overdraft::All)
            || tries_cancel && self.rates.allow_overdraft(Overdraft::Cancel)
            || findings.has_overtaken
    }

    /// Lets the waiting messages pass at once, because the broker would drop them at the client's next MQTT login. The
    /// client is charged for them later. Returns whether they pass now.
    pub(in crate::relay) fn release_backlog(&mut self) -> bool {
        self.rates.allow_overdraft(Overdraft::Takeover)
    }

    /// Records that the next bytes have to come from the socket.
    #[inline]
    pub(in crate::relay) fn input_used_up(&mut self) {
        self.rates.slow_down();
        self.events.set_backlog(0);
    }

    /// Records that all bytes of the client have been read and processed.
    pub(in crate::relay) fn caught_up(&mut self) {
        if !self.rates.has_overdraft() {
            (self.lag, self.has_overflowed) = (None, false);
        }
    }

    /// Reports a connection that ends while it is behind, if that has cost it messages or may have. `lost` bytes
    /// were received and not forwarded.
    pub(in crate::relay) fn end(&mut self, lost: u64, ending: Ending, gate: &dyn Gate) {
        let has_given_up = ending.side == Some(Side::Client) && gate.info().closed_by.is_none();
        let has_cost = lost > 0 || self.has_overflowed && has_given_up;
        if let Some(rule) = self.lag.take().filter(|_| has_cost) {
            let lost = (!self.has_overflowed).then_some(lost);
            self.events.report(Restraint::Ended(lost), rule);
        } else if let Some(rule) = self.lag_at_close.take() {
            self.events.report(Restraint::Ended(None), rule);
        }

        // In a shutdown, it is sizegate that releases the backlogs.
        if ending.side == Some(Side::Client) {
            for rule in self.rates.leave() {
                self.events.report(Restraint::Evaded, rule);
            }
        }
    }

    /// Ends the delays that the state of the connection no longer allows. Call this when both directions wait. Returns
    /// whether they have to run again.
    pub(in crate::relay) fn reconsider(
        &mut self,
        awaits: Awaited,
        closing: &mut Closing,
        gate: &mut dyn Gate,
    ) -> bool {
        if matches!(awaits, Awaited::Rate | Awaited::RateAndMemory) {
            let closed_by = gate.info().closed_by;
            if closed_by.is_some_and(|close| close.side == Side::Broker) {
                self.lag_at_close.clone_from(&self.lag);
            }

            // The backlog has no receiver, and must not be counted as if it had.
            if closing.has_left(Side::Broker) {
                let event = ClosingEvent::PeerDisconnected(Side::Broker, Reason::Reset);
                closing.handle(event, gate);
                return true;
            }
        } else {
            // The client cannot send now, so the other connections of its owner go first.
            self.rates.stand_back();
        }

        // Messages that still wait at the end of the connection would be lost.
        let is_ending = closing.is_draining() || closing.is_lingering();
        (is_ending || closing.has_left(Side::Client)) && self.rates.allow_overdraft(Overdraft::All)
    }
}

/// What the client has sent to the broker so far. Only the difference across one decision has a meaning.
#[derive(Clone, Copy, Debug, Default)]
struct Passed {
    /// The messages that have begun to pass.
    messages: u64,
    /// The client's bytes that the gate has held back, and then forwarded as its own.
    released: u64,
}

impl Passed {
    #[expect(clippy::indexing_slicing, reason = "an entry for each variant")]
    fn read(meter: &Meter, gate: &dyn Gate) -> Self {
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
fn control_len(gate: &dyn Gate, input: &[u8], len: u64) -> u64 {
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

/// A backlog that takes longer is more than a batch, so the log names the mode for floods.
const FLOOD: Duration = Duration::from_mins(2);
/// A few messages are no flood, however slow their rate is.
const MIN_FLOOD: u64 = 5;
