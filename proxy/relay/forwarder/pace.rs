//! The steps of a client under a rate or a connection limit.
//!
//! Close to its rate, the gate is shown one frame at a time, so that the forwarder can stop before any message.

use std::task::Context;

use gate::contract::{FrameRole, Outline};
use gate::{Gate, Meter, Report, Step, VerdictKind};

use super::backlog::Backlog;
use super::{Forwarder, StepStart};
use crate::relay::buffers::ReceiveBuffer;
use crate::relay::quota::Tenant;
use crate::transport::Duplex;

/// A client to which quotas may apply.
#[derive(Debug)]
pub(in crate::relay) struct Pacer {
    pub(in crate::relay) tenant: Tenant,
    pub(in crate::relay) backlog: Backlog,
    /// The step that forwards the names of a held client, and the gate's bytes for it.
    held_step: Option<(Step, Vec<u8>)>,
}

impl Pacer {
    pub(in crate::relay) fn new(tenant: Tenant) -> Box<Self> {
        Box::new(Self {
            tenant,
            backlog: Backlog::default(),
            held_step: None,
        })
    }

    /// Whether the gate must not be asked for a step.
    pub(in crate::relay) fn blocks_gate(&self) -> bool {
        self.tenant.is_held() || self.held_step.is_some()
    }

    /// Whether the connection can continue without the pacer.
    pub(in crate::relay) fn is_idle(&self) -> bool {
        self.tenant.is_exempt() && !self.blocks_gate() && self.backlog.rule().is_none()
    }

    /// Asks the gate for a step, and charges the messages that it lets pass.
    #[inline]
    pub(super) fn charged(
        &mut self,
        now: u64,
        meter: &mut Meter,
        ask: impl FnOnce(&mut Meter) -> Step,
    ) -> Step {
        let sums = |Meter {
                        messages: [[allowed, _, would_deny], _],
                        sizes: [sent, _],
                        ..
                    }: &Meter| (allowed + would_deny, sent.sum);
        let (before, reports) = (sums(meter), meter.reports.len());
        let step = ask(meter);
        let (messages, bytes) = sums(meter);
        if messages > before.0 {
            let refused = meter
                .reports
                .iter()
                .skip(reports)
                .map(|report| match report {
                    Report::Refused(refusal) if refusal.verdict == VerdictKind::Denied => {
                        refusal.size
                    }
                    _ => 0,
                });
            self.tenant.charge(
                now,
                messages - before.0,
                refused.fold(bytes - before.1, u64::saturating_sub),
            );
        }
        if let Step::Forward(bytes) = step {
            self.tenant.forwarded(bytes);
        }
        step
    }
}

impl Forwarder {
    /// The pacer, if quotas may apply to the source.
    #[inline]
    pub(in crate::relay) fn pacer(&mut self) -> &mut Option<Box<Pacer>> {
        &mut self.pacer
    }

    /// Asks the gate for a step, unless the client is held or its next message has to wait.
    #[inline(never)]
    pub(super) fn paced_step<R: Duplex>(
        &mut self,
        cx: &mut Context<'_>,
        mut source: Option<&mut R>,
        gate: &mut dyn Gate,
        meter: &mut Meter,
    ) -> StepStart {
        let (from, mut asked) = (self.from, 0);
        loop {
            let (Some(pacer), Some(paced)) = (&mut self.pacer, gate.paced()) else {
                unreachable!("only a gate that can be paced gets a pacer");
            };
            pacer.tenant.update(paced);
            if pacer.tenant.is_held() {
                return StepStart::Waits;
            }
            if let Some((step, inject)) = pacer.held_step.take() {
                self.inject = inject;
                return self.take(step);
            }
            let input = self.buffer.as_ref().map_or(&[][..], ReceiveBuffer::bytes);
            let now = pacer.tenant.now();
            let safe = pacer.tenant.safe_len(now);
            let (len, role) = match (safe < input.len()).then(|| paced.outline(input)) {
                Some(Outline::Frame(len, role)) => (len, Some(role)),
                Some(Outline::Part(len)) => (len, None),
                None => (safe, None),
            };
            let is_message = role == Some(FrameRole::Message);
            let delay = is_message
                .then(|| pacer.tenant.poll_delay(cx, now))
                .flatten();
            if delay.is_some() || is_message && pacer.tenant.awaits_acceptance() {
                if let (Some(rule), Some(buffer), Some(source)) =
                    (delay, &mut self.buffer, &mut source)
                {
                    let read = pacer.backlog.read_ahead(cx, rule, buffer, source, paced);
                    self.allowance.count(read);
                    if pacer.backlog.let_overtake(buffer, paced) {
                        asked = 0;
                        continue;
                    }
                }
                // The gate may have frames of its own, or end the connection.
                return match gate.step(from, &[], meter, &mut self.inject) {
                    Step::More(_) => StepStart::Waits,
                    step => self.take(step),
                };
            }
            let shown = input.get(..len.max(safe).max(asked)).unwrap_or(input);
            let step = pacer.charged(now, meter, |meter| {
                gate.step(from, shown, meter, &mut self.inject)
            });
            match step {
                Step::More(len) if shown.len() < len && len <= input.len() => {
                    asked = len;
                    continue;
                }
                Step::More(_) | Step::Wait => pacer.tenant.stand_back(),
                Step::End(_) => {}
                _ if is_message => pacer.tenant.begun(),
                _ if safe > 0 => {}
                // The step may forward the client's names.
                _ => {
                    pacer.held_step = Some((step, std::mem::take(&mut self.inject)));
                    continue;
                }
            }
            return self.take(step);
        }
    }
}
