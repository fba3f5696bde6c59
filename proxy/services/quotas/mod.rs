//! The allowances, debts and places of all clients, and which of them belong to a client.
//!
//! These tables decide nothing. `relay/quota` holds and delays a client by what it finds here.

mod buckets;
mod debts;
mod origins;
mod places;

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use gate::QuotaNames;
use policy::{Policy, Quota, Selector, Share};
use tokio::time::Instant;

pub(crate) use self::buckets::{Bucket, Buckets, LONGEST_DURATION, Nanos, nanos_since};
use self::debts::Debts;
pub(crate) use self::debts::{Debt, Debtor, OpenDebt};
use self::origins::Origins;
use self::places::Places;
pub(crate) use self::places::{Leniency, NoPlace, Place, PlaceRequest};

/// What the clients of one sizegate have used. Names are kept as keyed hashes, so their length costs nothing.
#[derive(Debug)]
pub(crate) struct QuotaUsage {
    pub(crate) buckets: Buckets,
    pub(crate) debts: Debts,
    pub(crate) places: Arc<Places>,
    pub(crate) origins: Origins,
    pub(crate) hasher: RandomState,
    pub(crate) start: Instant,
}

impl Default for QuotaUsage {
    fn default() -> Self {
        Self {
            buckets: Buckets::default(),
            debts: Debts::default(),
            places: Arc::default(),
            origins: Origins::default(),
            hasher: RandomState::new(),
            start: Instant::now(),
        }
    }
}

impl QuotaUsage {
    pub(crate) fn now(&self) -> Nanos {
        nanos_since(self.start)
    }

    /// The key of a client whose new connection replaces its old one at the broker.
    pub(crate) fn holder(&self, names: &QuotaNames<'_>) -> Option<u64> {
        let who = names.identities.first()?;
        let takes_over = names.takes_over && who.client.is_some();
        takes_over.then(|| self.hasher.hash_one((who.vhost, who.user, who.client)))
    }

    /// The key for the debt of a client under a rule, within the allowance of this owner.
    pub(crate) fn debtor(&self, quota: &Quota, owner: u64, names: &QuotaNames<'_>) -> Debtor {
        let who = names.identities.first().copied().unwrap_or_default();
        let peer = who.peer.map(|peer| peer.to_canonical());

        // Only an MQTT id belongs to one client. Any other name is often shared by the replicas of an application.
        let client = self
            .holder(names)
            .ok_or((peer, who.vhost, who.user, who.client));
        Debtor(self.hasher.hash_one((quota, owner, client)))
    }

    /// The rules that limit a client, each with the key of the allowance's owner.
    pub(crate) fn shares<'a>(
        &self,
        policy: &'a Policy,
        names: &QuotaNames<'_>,
    ) -> Vec<(&'a Quota, u64)> {
        if policy.quotas().is_none() {
            return Vec::new();
        }

        let pooled = names.by_token.iter().map(|(who, pool)| (who, Some(pool)));
        let by_user = |selector: &_| matches!(selector, Selector::User(_) | Selector::Group(_));

        let mut shares = Vec::new();
        let readings = names.identities.iter().map(|who| (who, None)).chain(pooled);
        for (at, (who, pool)) in readings.enumerate() {
            // The client's own names come first.
            let found = match at {
                0 => policy.shares(who, names.syntax),
                _ => policy.further_shares(who),
            };
            for Share { quota, owner } in found {
                let owner = (quota.rule.selectors(), owner, pool);
                let share = (quota, self.hasher.hash_one(owner));
                let applies = pool.is_none() || quota.rule.selectors().iter().any(by_user);
                if applies && quota.amount > 0 && !shares.contains(&share) {
                    shares.push(share);
                }
            }
        }

        shares
    }
}

#[cfg(test)]
impl QuotaUsage {
    pub(crate) fn has_no_places(&self) -> bool {
        self.places.lock().is_empty()
    }

    /// Gives all clients with a rate so much debt that their logins are held for this time.
    pub(crate) fn hold_logins(&self, time: std::time::Duration) {
        self.debts.hold_until(self.now() + time.as_nanos() as u64);
    }

    /// When all allowances would be full again, if they had been charged with the debts too.
    pub(crate) fn full_at(&self) -> Instant {
        let full_at = self.buckets.full_at().max(self.debts.full_at());
        self.start + std::time::Duration::from_nanos(full_at)
    }
}
