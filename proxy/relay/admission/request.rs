//! Decides whether a login may proceed under `--connections` and `--rate`, by the tables that all connections share.

use std::hash::BuildHasher;
use std::sync::Arc;

use gate::{Gate, QuotaNames, Standing};
use policy::{AnyRule, Identity, OnExcess, Policy, Quota, QuotaKind, RuleLabel};

use super::hold::{HoldCause, Obstacle};
use crate::relay::quota::Rate;
use crate::relay::record::ConnectionRecord;
use crate::services::quotas::{Leniency, Place, PlaceRequest, QuotaUsage};
use crate::services::telemetry::{QuotaEvent, Restraint};

/// A client's request for admission, with the names that its gate knows now.
pub(super) struct Request<'a> {
    pub(super) usage: &'a Arc<QuotaUsage>,
    pub(super) policy: &'a Policy,
    pub(super) gate: &'a dyn Gate,
    pub(super) record: &'a ConnectionRecord,
    pub(super) leniency: Leniency,
    /// Whether the broker has not seen those names yet.
    pub(super) is_login: bool,
}

/// The result of a successful request.
#[derive(Debug, Default)]
pub(super) struct Grant {
    pub(super) places: Vec<Place>,
    /// Empty until the broker has accepted the client.
    pub(super) rates: Vec<Rate>,
    pub(super) on_excess: OnExcess,
    /// Whether a rate applies to the client, or will once the broker has accepted it.
    pub(super) has_rates: bool,
    /// Whether the broker's answer may move the client to a vhost in which it is denied, or needs another place.
    pub(super) awaits_vhost: bool,
    /// A connection limit that an accepted client exceeds, because the request was lenient.
    pub(super) exceeded: Option<RuleLabel>,
}

impl Request<'_> {
    /// Counts the client under its connection limits, and finds its rates. Fails if a limit is reached, or if its
    /// earlier connections have sent far more than their rate.
    pub(super) fn grant(&self) -> Result<Grant, Obstacle> {
        let standing = self.gate.info().standing;
        let mut grant = Grant::default();
        if standing == Standing::Unnamed {
            return Ok(grant);
        }

        let names = self.names();
        let shares = self.usage.shares(self.policy, &names);
        if let Some(who) = names.identities.first() {
            self.record_origin(&shares, who);
        }
        grant.on_excess = self.on_excess(&shares, &names);
        // Only the login waits for what earlier connections have sent. Once the broker has accepted it, the client may
        // have sent a backlog and left, and waiting for that backlog would lose its remaining messages.
        if self.is_login && self.leniency != Leniency::Always && grant.on_excess == OnExcess::Delay
        {
            self.check_debts()?;
        }

        grant.awaits_vhost = self.may_be_held_in_later_vhost(&shares);

        // An MQTT client that reconnects counts once. Its old connection would otherwise keep it out.
        let holder = self.usage.holder(&names).unwrap_or(self.connection());
        let is_accepted = standing == Standing::Accepted;

        for (quota, owner) in shares {
            if quota.kind != QuotaKind::Connections {
                grant.has_rates = true;
                // Any client can send another's name, and would use up that name's rate. So only an accepted client is
                // charged.
                if is_accepted {
                    grant
                        .rates
                        .push(self.rate(quota, owner, grant.on_excess, &names));
                }
                continue;
            }

            let requested = self.usage.places.request(PlaceRequest {
                owner,
                holder,
                standing,
                most: quota.amount,
                leniency: self.leniency,
            });
            let place = requested.map_err(|shortage| Obstacle {
                cause: HoldCause::NoPlace(shortage),
                rule: quota.rule.clone(),
            })?;
            if place.is_over_limit() && is_accepted {
                grant.exceeded = Some(quota.rule.clone());
            }
            grant.places.push(place);
        }

        Ok(grant)
    }

    /// The mode that the rules choose, unless a refusal has recently cost the client a transaction or a job.
    fn on_excess(&self, shares: &[(&Quota, u64)], names: &QuotaNames<'_>) -> OnExcess {
        let usage = self.usage;
        let is_spared = |&(quota, owner): &(&Quota, u64)| {
            let debt = usage.debts.of(usage.debtor(quota, owner, names));
            debt.is_spared(usage.now())
        };
        match names.on_excess {
            OnExcess::Refuse if !shares.iter().any(is_spared) => OnExcess::Refuse,
            _ => OnExcess::Delay,
        }
    }

    /// Fails while the client's earlier connections are over a minute ahead of their rate.
    fn check_debts(&self) -> Result<(), Obstacle> {
        // RabbitMQ will move an AMQP 1.0 client to its default vhost, where its earlier connections were charged. The
        // login has to wait before that answer, because each new connection would otherwise get past the rate.
        let mut names = self.names();
        if names.later_vhost.is_some() && self.record.awaits_rabbitmq() {
            names.foresee_rabbitmq();
        }

        for (quota, owner) in self.usage.shares(self.policy, &names) {
            let debtor = self.usage.debtor(quota, owner, &names);
            if let Some(debt) = self.usage.debts.holding(debtor, self.usage.now()) {
                let (cause, rule) = (HoldCause::Debt(debt), quota.rule.clone());
                return Err(Obstacle { cause, rule });
            }
        }
        Ok(())
    }

    /// Whether the client would be denied in RabbitMQ's default vhost, or meet a connection limit there that is not
    /// among its `shares`.
    fn may_be_held_in_later_vhost(&self, shares: &[(&Quota, u64)]) -> bool {
        let mut names = self.names();
        // The first client of a broker cannot know whether that is RabbitMQ.
        if names.later_vhost.is_none() || self.record.awaits_other_broker() {
            return false;
        }

        names.foresee_rabbitmq();
        let later = self.usage.shares(self.policy, &names);
        let needs_place = |share: &(&Quota, u64)| {
            let (quota, _) = share;
            quota.kind == QuotaKind::Connections && !shares.contains(share)
        };
        later.iter().any(needs_place) || self.gate.is_denied_in_later_vhost()
    }

    /// Reports if all clients under a default come from the address of this one.
    fn record_origin(&self, shares: &[(&Quota, u64)], who: &Identity<'_>) {
        let Some(peer) = who.peer else {
            return;
        };
        // A client without an id is another client on each connection.
        let id = who.client.ok_or(self.connection());
        let usage = self.usage;
        let client = usage.hasher.hash_one((who.user, id));

        for (default, _) in shares.iter().filter(|(quota, _)| quota.is_default()) {
            if usage.origins.add(default, peer, client, usage.now()) {
                let rule = default.rule.clone();
                let event = QuotaEvent::new(Restraint::OneAddress, rule, self.policy.mode());
                self.record.restrained(&event, self.gate);
            }
        }
    }

    /// A rate of the client, with its owner's bucket.
    fn rate(&self, quota: &Quota, owner: u64, mode: OnExcess, names: &QuotaNames<'_>) -> Rate {
        // A dry run has buckets of its own, because it charges them in another way. So has each mode, because a delayed
        // client takes each credit at once, and would leave none to a neighbour that is refused instead.
        let is_enforced = super::is_enforced(self.policy);
        let usage = self.usage;
        let key = |owner: Option<u64>| usage.hasher.hash_one((quota, owner, is_enforced, mode));

        // Owners share the second bucket when the table is full.
        let keys = [key(Some(owner)), key(None)];
        let bucket = usage.buckets.get(quota, mode, keys, usage.now());
        Rate::new(quota, bucket, usage.debtor(quota, owner, names), usage)
    }

    fn names(&self) -> QuotaNames<'_> {
        let names = self.gate.quota_names();
        names.expect("a gate that has found names reads frames")
    }

    fn connection(&self) -> u64 {
        let (connection, _) = self.record.client();
        connection
    }
}
