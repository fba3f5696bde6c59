//! Counts refusals under the vhost and the group of their client, and messages near their limit under the vhost.
//!
//! A vhost that no rule names gets a label only after the broker has accepted it. paho publishes without waiting for its
//! CONNACK, so such refusals are counted at the broker's answer, or else at the end of the connection.

use std::borrow::Cow;
use std::hash::BuildHasher;

use gate::{AcceptedVhost, Gate, Refusal};
use policy::{Action, Direction, JudgedMessage, Limits, VerdictKind, VhostSource};

use super::ConnectionRecord;
use super::messages::Unlogged;
use crate::services::telemetry::{NearLimit, OTHER, VhostEvidence};

/// The last message near its limit that was reported. A steady sender costs one report a minute.
#[derive(Debug, Default)]
pub(super) struct LatestNear {
    /// A hash of its rule, its direction and its minute.
    key: u32,
    /// Its part of the limit.
    percent: u8,
}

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
        let vhost = gate.map_or(OTHER.into(), |gate| self.vhost_label(gate));
        let limits = gate.and_then(Gate::limits);
        let group = limits.map_or(OTHER, Limits::group_label);
        self.protocol.denied(direction, action, &vhost, group);
    }

    /// Keeps an allowed message near its limit for the end of the turn, unless it is like the last one.
    #[cold]
    pub(super) fn note_near(&mut self, message: &JudgedMessage<'_>) {
        let (rule, direction, size) = (&message.limit.rule, message.direction, message.size);
        let minute = self.since.elapsed().as_secs() / 60;
        let key = self
            .services
            .quotas
            .hasher
            .hash_one((rule, direction, minute)) as u32;
        let percent = (100.0 * size as f64 / message.limit.size.0 as f64) as u8;
        if key != self.latest_near.key || percent > self.latest_near.percent {
            self.latest_near = LatestNear { key, percent };
            let rule = rule.clone();
            self.unlogged.push(Unlogged::NearLimit(NearLimit {
                rule,
                direction,
                size,
            }));
        }
    }

    /// Counts a message near its limit, or keeps it until the broker has answered the login.
    pub(super) fn count_near(&mut self, near: &NearLimit, gate: &dyn Gate) {
        let is_early = !self.details.is_accepted && self.broker.awaited().is_some();
        if is_early && self.unlogged.len() < MAX_EARLY_NEAR {
            self.unlogged.push(Unlogged::NearLimit(near.clone()));
        } else if self.details.is_accepted {
            self.services
                .metrics
                .rules
                .count_near(near, &self.vhost_label(gate));
        }
    }

    fn vhost_label<'a>(&self, gate: &'a dyn Gate) -> Cow<'a, str> {
        match gate.limits().map_or(OTHER, Limits::vhost_label) {
            OTHER => self.own_vhost_label(gate).map_or(OTHER.into(), Cow::Owned),
            configured => configured.into(),
        }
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
/// The messages near their limit that may wait. Further ones name no vhost.
const MAX_EARLY_NEAR: usize = 8;
