//! Decides whether a client's login may reach the broker, and finds the client's places and rates.
//!
//! A client asks twice, because its names mean little until the broker has accepted them. With its names it only
//! claims its places; once it is accepted it takes them, and gets its rates. While a request fails, the client is
//! held, and asks again every 50 ms. A request also fails for a large debt, and for a rule of `--deny`.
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
use gate::internal::{QuotaNames, RelayEvent, RelayGate};
use gate::policy::{Identity, Mode, Policy, Quota, QuotaKind};
use tokio::time::Instant;

use super::events::Events;
use super::hold::{Hold, HoldCause, Obstacle, Rejection};
use super::rate::Rate;
use super::rates::Rates;
use crate::quotas::{Leniency, Place, PlaceRequest, QuotaUsage};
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
    /// Whether a dry run has reported that it would be denied.
    would_be_denied: bool,
}

/// The last decision on a client. A hold leaves it unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LastDecision {
    /// The client was admitted with this standing.
    Admitted(Standing),
    /// Its hold has expired, and its connection is being closed.
    Rejected,
    /// That has happened because of `--deny`, or a reload has denied it.
    Denied,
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
            would_be_denied: false,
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
                let hold = self.hold.get_or_insert_with(|| Hold::new(&obstacle, now));
                hold.keep(obstacle, now, events);
                None
            }
        }
    }

    /// Ends a hold that has lasted too long, and reports that.
    #[inline]
    pub(super) fn take_expired_hold(&mut self, events: &mut Events) -> Option<Rejection> {
        let max_hold = self.max_hold;
        let hold = self.hold.take_if(|hold| hold.is_over(max_hold))?;
        self.last_decision = match hold.is_denial() {
            true => LastDecision::Denied,
            false => LastDecision::Rejected,
        };
        Some(hold.expire(events))
    }

    /// Frees the places of a client that was in already.
    pub(super) fn deny(&mut self) {
        self.places = Vec::new();
        self.last_decision = LastDecision::Denied;
    }

    /// Frees the places, and lets a hold expire at once.
    pub(super) fn leave_places(&mut self) {
        self.places = Vec::new();
        self.max_hold = Duration::ZERO;
    }

    /// When a held client asks again.
    pub(super) fn deadline(&self) -> Option<Instant> {
        Some(self.hold.as_ref()?.next_request(self.max_hold))
    }

    /// Whether the client makes no further request, because it is fully admitted or rejected.
    #[inline]
    pub(super) fn is_decided(&self) -> bool {
        matches!(
            self.last_decision,
            LastDecision::Admitted(Standing::Accepted)
                | LastDecision::Rejected
                | LastDecision::Denied
        )
    }

    #[inline]
    pub(super) fn is_held(&self) -> bool {
        self.hold.is_some()
    }

    pub(super) fn is_denied(&self) -> bool {
        self.last_decision == LastDecision::Denied
            || self.hold.as_ref().is_some_and(Hold::is_denial)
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
            Some(hold) if hold.time_behind_claims(now) > self.max_hold / 2 => Leniency::OverClaims,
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
        self.check_denial(gate, events)?;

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
        let is_login = self.last_decision == LastDecision::Admitted(Standing::Unnamed);
        if is_login && leniency != Leniency::Always {
            self.check_debts(&names)?;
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
                Err(shortage) => {
                    let cause = HoldCause::NoPlace(shortage);
                    return Err(Obstacle { cause, rule });
                }
            }
        }

        self.expects_rates = !rates.is_empty();
        let rates = match standing {
            Standing::Accepted => {
                let rates = rates.into_iter().map(|share| self.rate(share, &names));
                Rates::new(rates.collect())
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

    /// Fails if `--deny` matches the client. A dry run only reports that.
    fn check_denial(&mut self, gate: &dyn RelayGate, events: &mut Events) -> Result<(), Obstacle> {
        let Some(rule) = gate.denial() else {
            return Ok(());
        };
        if !self.is_dry_run() {
            let cause = HoldCause::Denied;
            return Err(Obstacle { cause, rule });
        }

        if !std::mem::replace(&mut self.would_be_denied, true) {
            events.report(Restraint::Denied, rule);
        }
        Ok(())
    }

    /// Fails while the client, or a loop at its address, has much debt from earlier connections.
    ///
    /// RabbitMQ may still move an AMQP 1.0 client to its default vhost, where its debts have arisen. A hold after that
    /// answer would come too late: the client would have credit, and lose the messages that it sends for it.
    fn check_debts(&self, names: &QuotaNames<'_>) -> Result<(), Obstacle> {
        for names in [names].into_iter().chain(&names.in_later_vhost()) {
            for (quota, owner) in self.usage.shares(&self.policy, names) {
                let keys = self.usage.debt_keys(quota, owner, names);
                if let Some(debt) = self.usage.debts.holding(keys, self.usage.now()) {
                    return Err(Obstacle {
                        cause: HoldCause::Debt(debt),
                        rule: Arc::clone(&quota.rule),
                    });
                }
            }
        }
        Ok(())
    }

    /// A rate of the client, with its owner's bucket.
    fn rate(&self, (quota, owner): Share<'_>, names: &QuotaNames<'_>) -> Rate {
        let own = self.bucket_key(quota, Some(owner));
        let common = self.bucket_key(quota, None);
        let usage = &self.usage;
        let bucket = usage.buckets.get(quota, [own, common], usage.now());
        Rate::new(quota, bucket, usage.debt_keys(quota, owner, names), usage)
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
