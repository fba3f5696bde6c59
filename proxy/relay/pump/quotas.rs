//! When a connection comes under rates and connection limits, and when it leaves them.

use std::sync::Arc;
use std::time::Duration;

use gate::policy::Mode;
use gate::{Ending, Reason};
use tokio::time::Instant;

use super::Pump;
use crate::lifecycle::ShutdownStage;
use crate::relay::forwarder::{ForwarderHalt, Pacer};
use crate::relay::quota::Tenant;
use crate::relay::timers::Timer;
use crate::telemetry::{QuotaEvent, Restraint};
use crate::transport::Duplex;

impl<C: Duplex, B: Duplex> Pump<C, B> {
    /// Applies the rules in force. During a shutdown, all that waits is forwarded at once.
    pub(super) fn apply_quotas(&mut self) {
        let (shared, pacer) = (&self.shared, self.to_broker.pacer());
        let policy = &shared.settings().policy;
        let gate = self
            .gate
            .paced()
            .filter(|_| pacer.is_some() || policy.quotas().is_some());
        if self.stage > ShutdownStage::Running || self.closing.is_lingering() {
            pacer.iter_mut().for_each(|pacer| pacer.tenant.release());
        } else if let Some(gate) = gate {
            let (usage, connection) = (&shared.client_counts.usage, self.record.connection());
            let new = || {
                Pacer::new(Tenant::new(
                    usage,
                    Arc::clone(policy),
                    connection,
                    shared.connect_timeout,
                ))
            };
            pacer
                .get_or_insert_with(new)
                .tenant
                .apply(Arc::clone(policy), gate);
            self.to_client.outlive_sink();
        }
    }

    /// Whether [`Pump::settle_quotas`] has anything to do.
    #[inline]
    pub(super) fn has_quota_work(&mut self) -> bool {
        let is_calm = self
            .to_broker
            .pacer()
            .as_ref()
            .map(|pacer| pacer.tenant.is_calm());
        is_calm.is_some_and(|is_calm| {
            !is_calm || !self.to_broker.is_healthy() || self.closing.is_lingering()
        })
    }

    /// Ends a turn of a connection that has a pacer; returns whether the forwarders have to run again.
    pub(super) fn settle_quotas(&mut self, halt: ForwarderHalt) -> bool {
        let has_left = !self.to_broker.is_healthy();
        let (Some(pacer), Some(gate)) = (self.to_broker.pacer(), self.gate.paced()) else {
            return false;
        };
        let was_held = pacer.tenant.is_held();
        pacer.tenant.update(gate);
        let is_admitted = was_held && !pacer.tenant.is_held();
        if halt != ForwarderHalt::Waiting {
            pacer.tenant.stand_back();
        }
        let is_turned_away = pacer.tenant.is_turned_away();
        if is_turned_away || pacer.is_idle() || self.closing.is_lingering() {
            if is_turned_away || pacer.blocks_gate() {
                self.end_without_broker(Ending::ours(Reason::TooManyConnections));
            }
            self.end_quotas();
            return true;
        }
        self.timers.set(Timer::Quota, pacer.tenant.deadline());
        for event in pacer.tenant.take_events() {
            self.record.restrained(&event, &*self.gate);
        }
        is_admitted || has_left && self.to_client.stop_outliving_sink()
    }

    /// Frees the client's places, and reports messages that were still delayed.
    pub(super) fn end_quotas(&mut self) {
        let Some(mut pacer) = self.to_broker.pacer().take() else {
            return;
        };
        self.to_client.stop_outliving_sink();
        let lost = self.to_broker.discarded() + self.to_broker.undecided().len() as u64;
        let ended = pacer.backlog.rule().map(|rule| QuotaEvent {
            restraint: Restraint::Ended(lost),
            rule: Arc::clone(rule),
            mode: Mode::Enforce,
            is_logged: true,
        });
        for event in pacer.tenant.take_events().into_iter().chain(ended) {
            self.record.restrained(&event, &*self.gate);
        }
    }

    /// Lets a shutdown wait until the backlog has reached the broker; returns whether it does.
    pub(super) fn puts_off_hang_up(&mut self, now: Instant) -> bool {
        let has_time = now < self.shared.lifecycle.last_end() + self.shared.linger / 2;
        let waits = has_time && self.to_broker.is_healthy() && self.to_broker.pacer().is_some();
        self.timers.set(Timer::HangUp, waits.then(|| now + RETRY));
        waits
    }
}

/// The time between two looks at the backlog.
const RETRY: Duration = Duration::from_millis(100);
