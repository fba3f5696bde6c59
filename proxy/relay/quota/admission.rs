//! Decides whether a client's login may reach the broker, and finds the client's places and rates.
//!
//! A client asks twice, because its names mean little until the broker has accepted them. With its names it only
//! claims its places; once it is accepted it takes them, and gets its rates. While a request fails, the client is
//! held, and asks again every 50 ms.
//!
//! ```text
//!          its names             the broker accepts it
//! Unnamed -----------> Claimed -----------------------> Accepted
//!    |                  ^   |                              ^
//!    | no place         |   | no place                     |
//!    +-----> held ------+   +-----------> held ------------+
//!              |                            |
//!              +--> Rejected after max_hold <
//! ```

use std::hash::BuildHasher;
use std::sync::Arc;
use std::time::Duration;

use gate::contract::Standing;
use gate::internal::AnyRule;
use gate::internal::{RelayEvent, RelayGate};
use gate::policy::{Identity, Mode, Policy, Quota, QuotaKind};
use tokio::time::Instant;

use super::events::Events;
use super::rates::{Rate, Rates};
use crate::quotas::{Leniency, NoPlace, Place, PlaceRequest, QuotaUsage};
use crate::telemetry::Restraint;

/// How far one client has been admitted.
#[derive(Debug)]
pub(super) struct Admission {
    usage: Arc<QuotaUsage>,
    policy: Arc<Policy>,
    /// The connection number.
    connection: u64,
    /// How long the client may be held.
    max_hold: Duration,
    last_decision: LastDecision,
    /// None unless its latest request has failed.
    hold: Option<Hold>,
    /// One for each connection limit that applies to it.
    places: Vec<Place>,
    /// Whether a rate applies to it, or will once the broker has accepted it.
    expects_rates: bool,
}

/// The last decision on a client. A hold leaves it unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LastDecision {
    /// The client was admitted with this standing.
    Admitted(Standing),
    /// Its hold has expired, and its connection is being closed.
    Rejected,
}

/// A client that waits for a place.
#[derive(Debug)]
struct Hold {
    since: Instant,
    /// When all places were last seen taken, and not merely claimed; `since` if they never were.
    last_taken: Instant,
    rule: Arc<str>,
    is_reported: bool,
}

/// A rule that has no room for the client.
#[derive(Debug)]
struct Obstacle {
    shortage: NoPlace,
    rule: Arc<str>,
}

/// The result of a successful request.
#[derive(Debug)]
struct Admitted {
    rates: Rates,
    /// A connection limit that the client exceeds, because the request was lenient.
    exceeded: Option<Arc<str>>,
}

/// A rule that applies to the client, and the key of the owner whose allowance the client uses.
type Share<'a> = (&'a Quota, u64);

impl Admission {
    pub(super) fn new(
        usage: &Arc<QuotaUsage>,
        policy: Arc<Policy>,
        connection: u64,
        max_hold: Duration,
    ) -> Self {
        Self {
            usage: Arc::clone(usage),
            policy,
            connection,
            max_hold,
            last_decision: LastDecision::Admitted(Standing::Unnamed),
            hold: None,
            places: Vec::new(),
            expects_rates: false,
        }
    }

    /// Applies new rules, and returns the new rates. A held client gets them with its next request instead.
    pub(super) fn apply(
        &mut self,
        policy: Arc<Policy>,
        gate: &dyn RelayGate,
        events: &mut Events,
    ) -> Option<Rates> {
        self.policy = policy;
        if self.is_held() {
            return None;
        }
        // A client that is already in keeps its connection.
        let admitted = self.admit(gate, Leniency::Always, events).ok()?;
        Some(admitted.rates)
    }

    /// Whether the client has come further than it has been admitted.
    #[inline]
    pub(super) fn is_due(&self, gate: &dyn RelayGate) -> bool {
        match self.last_decision {
            // The condition saves a call for each message.
            LastDecision::Admitted(standing) if !self.is_decided() => {
                gate.info().standing > standing
            }
            _ => false,
        }
    }

    /// Admits the client and returns its rates, or holds it.
    #[cold]
    pub(super) fn request(
        &mut self,
        gate: &mut dyn RelayGate,
        events: &mut Events,
    ) -> Option<Rates> {
        let now = Instant::now();
        match self.admit(gate, self.leniency(now), events) {
            Ok(Admitted { rates, exceeded }) => {
                // A dry run reports the hold that it has skipped. It does so once, in the second request.
                if let Some(rule) = exceeded
                    && self.last_decision == LastDecision::Admitted(Standing::Accepted)
                {
                    events.report(Restraint::Held, rule);
                }
                Some(rates)
            }
            Err(obstacle) => {
                gate.handle_event(RelayEvent::ClientHeld);
                self.keep_holding(obstacle, now, events);
                None
            }
        }
    }

    /// Ends a hold that has lasted too long, reports that, and returns its rule.
    #[inline]
    pub(super) fn take_expired_hold(&mut self, events: &mut Events) -> Option<Arc<str>> {
        let max_hold = self.max_hold;
        let hold = self.hold.take_if(|hold| hold.since.elapsed() >= max_hold)?;
        if hold.is_reported {
            events.report(Restraint::HoldExpired, Arc::clone(&hold.rule));
        }
        self.last_decision = LastDecision::Rejected;
        Some(hold.rule)
    }

    /// Frees the places, and lets a hold expire at once.
    pub(super) fn leave_places(&mut self) {
        self.places = Vec::new();
        self.max_hold = Duration::ZERO;
    }

    /// When a held client asks again.
    pub(super) fn deadline(&self) -> Option<Instant> {
        let expiry = self.hold.as_ref()?.since + self.max_hold;
        Some(expiry.min(Instant::now() + RETRY))
    }

    /// Whether the client makes no further request, because it is fully admitted or rejected.
    #[inline]
    pub(super) fn is_decided(&self) -> bool {
        matches!(
            self.last_decision,
            LastDecision::Admitted(Standing::Accepted) | LastDecision::Rejected
        )
    }

    #[inline]
    pub(super) fn is_held(&self) -> bool {
        self.hold.is_some()
    }

    pub(super) fn has_places(&self) -> bool {
        !self.places.is_empty()
    }

    pub(super) fn expects_rates(&self) -> bool {
        self.expects_rates
    }

    /// Which shortage the next request may ignore.
    fn leniency(&self, now: Instant) -> Leniency {
        match &self.hold {
            _ if self.is_dry_run() => Leniency::Always,
            // Logins that the broker never accepts must not keep a client out.
            Some(hold) if now - hold.last_taken > self.max_hold / 2 => Leniency::OverClaims,
            _ => Leniency::Never,
        }
    }

    /// Gives the client its places for its current standing. If that fails, it keeps those that it has.
    fn admit(
        &mut self,
        gate: &dyn RelayGate,
        leniency: Leniency,
        events: &mut Events,
    ) -> Result<Admitted, Obstacle> {
        let standing = gate.info().standing;
        let names = gate.quota_names().expect("an opaque gate gets no pacer");
        let shares = match standing {
            Standing::Unnamed => Vec::new(),
            _ => self.usage.shares(&self.policy, &names),
        };
        if let Some(names) = names.identities.first() {
            self.record_origin(&shares, names, events);
        }
        let (limits, rates): (Vec<_>, Vec<_>) = shares
            .into_iter()
            .partition(|(quota, _)| quota.kind == QuotaKind::Connections);
        if standing == Standing::Claimed && leniency != Leniency::Always {
            self.check_debts(&rates)?;
        }

        // A client whose new connection replaces its old one needs only one place for both.
        let holder = self.usage.holder(&names);

        let mut places = Vec::new();
        let mut exceeded = None;
        for (quota, owner) in limits {
            let requested = self.usage.places.request(PlaceRequest {
                owner,
                holder: holder.unwrap_or(self.connection),
                standing,
                most: quota.amount,
                leniency,
            });
            let rule = Arc::clone(&quota.rule);
            match requested {
                Ok(place) => {
                    if place.is_over_limit() {
                        exceeded = Some(rule);
                    }
                    places.push(place);
                }
                Err(shortage) => return Err(Obstacle { shortage, rule }),
            }
        }

        self.expects_rates = !rates.is_empty();
        let rates = match standing {
            Standing::Accepted => {
                Rates::new(rates.into_iter().map(|share| self.rate(share)).collect())
            }
            // Anybody can send a name, so its owner is charged nothing until the broker has accepted it.
            Standing::Unnamed | Standing::Claimed => Rates::default(),
        };
        debug_assert!(
            self.hold.is_none() || self.is_due(gate),
            "a held client asks for more"
        );
        // The old places are freed only now, so that no other client can take them in between.
        self.places = places;
        self.last_decision = LastDecision::Admitted(standing);
        self.hold = None;
        Ok(Admitted { rates, exceeded })
    }

    /// Reports if all clients under a default come from the address of this one.
    fn record_origin(&self, shares: &[Share<'_>], who: &Identity<'_>, events: &mut Events) {
        let Some(peer) = who.peer else {
            return;
        };
        // A client without an id is another client on each connection.
        let id = who.client.ok_or(self.connection);
        let client = self.usage.hasher.hash_one((who.user, id));
        for (default, _) in shares.iter().filter(|(quota, _)| quota.is_default()) {
            if self
                .usage
                .origins
                .add(default, peer, client, self.usage.now())
            {
                events.report(Restraint::OneAddress, Arc::clone(&default.rule));
            }
        }
    }

    /// Fails while the owner of a rate has much debt from earlier connections. Reconnecting would otherwise be a way
    /// around the rate.
    fn check_debts(&self, rates: &[Share<'_>]) -> Result<(), Obstacle> {
        for &(quota, owner) in rates {
            let key = self.bucket_key(quota, Some(owner));
            if self.usage.buckets.is_indebted(key, self.usage.now()) {
                return Err(Obstacle {
                    shortage: NoPlace::Taken,
                    rule: Arc::clone(&quota.rule),
                });
            }
        }
        Ok(())
    }

    /// Records a failed request. A client that only waits for other logins is not reported, because these may fail.
    fn keep_holding(&mut self, obstacle: Obstacle, now: Instant, events: &mut Events) {
        let hold = self.hold.get_or_insert_with(|| Hold {
            since: now,
            last_taken: now,
            rule: Arc::clone(&obstacle.rule),
            is_reported: false,
        });
        if obstacle.shortage == NoPlace::Claimed {
            return;
        }
        hold.last_taken = now;
        hold.rule = obstacle.rule;
        if !hold.is_reported {
            hold.is_reported = true;
            events.report(Restraint::Held, Arc::clone(&hold.rule));
        }
    }

    /// A rate of the client, with its owner's bucket.
    fn rate(&self, (quota, owner): Share<'_>) -> Rate {
        let own = self.bucket_key(quota, Some(owner));
        let common = self.bucket_key(quota, None);
        let buckets = &self.usage.buckets;
        Rate {
            kind: quota.kind,
            rule: Arc::clone(&quota.rule),
            bucket: buckets.get(quota, [own, common], self.usage.now()),
        }
    }

    /// The key of an owner's bucket, or of the one that owners share when the table is full. A dry run has buckets
    /// of its own, because it charges them in another way.
    fn bucket_key(&self, quota: &Quota, owner: Option<u64>) -> u64 {
        let parts = (quota, owner, self.is_dry_run());
        self.usage.hasher.hash_one(parts)
    }

    fn is_dry_run(&self) -> bool {
        self.policy.mode() == Mode::DryRun
    }
}

/// The time between two requests of a held client.
const RETRY: Duration = Duration::from_millis(50);
