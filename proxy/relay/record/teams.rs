//! Counts refusals under the vhost and the group of their client.
//!
//! A vhost that no rule names gets a label only after the broker has accepted it. paho publishes without waiting for its
//! CONNACK, so such refusals are counted at the broker's answer, or else at the end of the connection.

use gate::{AcceptedVhost, Gate, Refusal};
use policy::{Action, Direction, Limits, VerdictKind, VhostSource};

use super::ConnectionRecord;
use crate::services::telemetry::{OTHER, VhostEvidence};

impl ConnectionRecord {
    /// Counts a message over its limit, if it was refused.
    pub(super) fn count_refusal(&mut self, refusal: &Refusal, gate: &dyn Gate) {
        if refusal.verdict != VerdictKind::Denied {
            return;
        }
        let is_early = refusal.direction == Direction::ToBroker
            && gate.accepted_vhost() == Some(AcceptedVhost::Awaited)
            && self.broker.awaited().is_some();
        match is_early && self.early_refusals.len() < MAX_EARLY {
            true => self.early_refusals.push(refusal.action),
            false => self.count_for_team(refusal.direction, refusal.action, Some(gate)),
        }
    }

    /// Counts the refusals that have waited for the broker's answer.
    pub(super) fn count_early_refusals(&mut self, gate: Option<&dyn Gate>) {
        for action in std::mem::take(&mut self.early_refusals) {
            self.count_for_team(Direction::ToBroker, action, gate);
        }
    }

    fn count_for_team(&self, direction: Direction, action: Action, gate: Option<&dyn Gate>) {
        let limits = gate.and_then(Gate::limits);
        let configured = limits.map_or(OTHER, Limits::vhost_label);
        let own = gate
            .filter(|_| configured == OTHER)
            .and_then(|gate| self.own_vhost_label(gate));
        let vhost = own.as_deref().unwrap_or(configured);
        let group = limits.map_or(OTHER, Limits::group_label);
        self.protocol.denied(direction, action, vhost, group);
    }

    /// Records a vhost that an AMQP broker has opened, so that it counts in MQTT's user names too.
    pub(super) fn remember_vhost(&self, gate: &dyn Gate) {
        if let Some(AcceptedVhost::Confirmed(vhost)) = gate.accepted_vhost() {
            self.services.metrics.vhosts.open(vhost);
        }
    }

    /// The label of a vhost that no rule names, if the broker has that vhost.
    fn own_vhost_label(&self, gate: &dyn Gate) -> Option<String> {
        let services = &self.services;
        let labels = &services.metrics.vhosts;
        match gate.accepted_vhost()? {
            AcceptedVhost::Confirmed(vhost) => labels.label(vhost, VhostEvidence::Opened),
            AcceptedVhost::InUserName(vhost) if labels.was_opened(vhost) => {
                labels.label(vhost, VhostEvidence::Opened)
            }
            AcceptedVhost::InUserName(vhost) => {
                let is_declared = services.settings.current().mqtt.vhost == VhostSource::UserName;
                is_declared.then(|| labels.label(vhost, VhostEvidence::Declared))?
            }
            AcceptedVhost::Awaited => None,
        }
    }
}

/// The refusals of one connection that may wait. Further ones count at once.
const MAX_EARLY: usize = 256;
