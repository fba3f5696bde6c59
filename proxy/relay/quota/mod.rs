//! Rates and connection limits (`--rate`, `--connections`).
//!
//! A [`Tenant`] decides whether its client is held, and whether its next message waits. The pacer does the
//! waiting. A connection to which no such rule applies has no tenant, and pays nothing.

mod buckets;
mod places;
mod rates;
mod usage;

use std::hash::BuildHasher;
use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use gate::contract::{Paced, Standing};
use gate::policy::{Mode, Policy, Quota, QuotaKind};
use tokio::time::Instant;

use self::buckets::{Bucket, Nanos};
use self::places::{Place, PlaceRequest, Shortage};
use self::rates::{Rate, Rates};
pub(super) use self::usage::QuotaUsage;
use crate::telemetry::{QuotaEvent, Restraint};

/// One client under the quotas.
#[derive(Debug)]
pub(super) struct Tenant {
    usage: Arc<QuotaUsage>,
    policy: Arc<Policy>,
    connection: u64,
    /// How long the client may be held.
    max_hold: Duration,
    /// The standing with which the client has its places.
    admitted: Standing,
    hold: Option<Hold>,
    places: Vec<Place>,
    /// Whether a rate applies, or will once the broker has accepted the client.
    has_rate: bool,
    rates: Rates,
    hurry: Hurry,
    /// Whether the delay of the next message has been reported.
    is_reported: bool,
    /// What has happened since [`Tenant::take_events`].
    events: Vec<QuotaEvent>,
    /// When the next delay and the next overflow are logged; further ones are only counted.
    next_log: [Nanos; 2],
    /// The backlog in bytes that the burst of the last prediction holds.
    predicted: u64,
}

/// The messages that pass without their delay, as debt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Hurry {
    None,
    /// Those that were read ahead, unless the debt already holds logins.
    ReadAhead,
    /// All further ones, because the connection ends.
    All,
}

/// A client that waits for a place.
#[derive(Debug)]
struct Hold {
    since: Instant,
    /// When all places were last seen taken, and not merely claimed.
    last_taken: Instant,
    rule: Arc<str>,
    is_reported: bool,
}

impl Tenant {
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
            admitted: Standing::Unnamed,
            hold: None,
            places: Vec::new(),
            has_rate: false,
            rates: Rates::default(),
            hurry: Hurry::None,
            is_reported: false,
            events: Vec::new(),
            next_log: [0; 2],
            predicted: 0,
        }
    }

    /// Applies new rules. A client that is not held keeps its connection, even over a new limit.
    pub(super) fn apply(&mut self, policy: Arc<Policy>, gate: &mut dyn Paced) {
        self.policy = policy;
        if self.hold.is_none() {
            self.admit(gate, Some(Shortage::Taken));
        }
    }

    /// Requests places when the client has sent its names, and again when the broker has accepted them.
    #[inline]
    pub(super) fn update(&mut self, gate: &mut dyn Paced) {
        if self.admitted < Standing::Accepted && gate.standing() > self.admitted {
            self.seek_admission(gate);
        }
    }

    #[cold]
    fn seek_admission(&mut self, gate: &mut dyn Paced) {
        let now = Instant::now();
        let overrides = match &self.hold {
            _ if self.is_dry_run() => Some(Shortage::Taken),
            // Logins that the broker never accepts must not keep a client out.
            Some(hold) if now - hold.last_taken > self.max_hold / 2 => Some(Shortage::Claimed),
            _ => None,
        };
        let Some((shortage, rule)) = self.admit(gate, overrides) else {
            return;
        };
        let mut is_new = self.admitted == Standing::Accepted;
        if Some(shortage) > overrides {
            gate.client_held();
            let hold = self.hold.get_or_insert(Hold {
                since: now,
                last_taken: now,
                rule: Arc::clone(&rule),
                is_reported: false,
            });
            if shortage == Shortage::Taken {
                hold.last_taken = now;
                hold.rule = Arc::clone(&rule);
                is_new = !std::mem::replace(&mut hold.is_reported, true);
            }
        }
        if is_new {
            self.report(Restraint::Held, rule);
        }
    }

    /// Takes the client's places and rates, unless a shortage forbids that. Returns the shortage and its rule.
    fn admit(
        &mut self,
        gate: &dyn Paced,
        overrides: Option<Shortage>,
    ) -> Option<(Shortage, Arc<str>)> {
        let (standing, hasher) = (gate.standing(), &self.usage.hasher);
        let (identities, syntax) = gate.identities();
        let holder = identities
            .first()
            .and_then(|who| self.usage.holder(gate, who));
        let holder = holder.unwrap_or(self.connection);
        let mut shares = self.usage.shares(&self.policy, gate, &identities, syntax);
        let key =
            |quota: &Quota, owner: Option<u64>| hasher.hash_one((quota, owner, self.is_dry_run()));
        if standing == Standing::Claimed
            && overrides < Some(Shortage::Taken)
            && let Some((quota, _)) = (shares.iter()).find(|(quota, owner)| {
                self.usage
                    .buckets
                    .is_indebted(key(quota, Some(*owner)), self.now())
            })
        {
            return Some((Shortage::Taken, Arc::clone(&quota.rule)));
        }
        let (mut places, mut found) = (Vec::new(), None);
        for (quota, owner) in
            shares.extract_if(.., |(quota, _)| quota.kind == QuotaKind::Connections)
        {
            let request = PlaceRequest {
                owner,
                holder,
                standing,
                most: quota.amount,
                overrides,
            };
            let (place, shortage) = self.usage.places.request(request);
            found = shortage.map(|it| (it, Arc::clone(&quota.rule))).or(found);
            match place {
                Some(place) => places.push(place),
                None => return found,
            }
        }
        // A name that the broker has not accepted is charged nothing.
        let accepted = shares.iter().filter(|_| standing == Standing::Accepted);
        let rates = accepted.map(|&(quota, owner)| {
            let keys = [Some(owner), None].map(|it| key(quota, it));
            Rate {
                kind: quota.kind,
                rule: Arc::clone(&quota.rule),
                bucket: self.usage.buckets.get(quota, keys, self.now()),
            }
        });
        self.rates = Rates::new(rates.collect());
        self.has_rate = !shares.is_empty();
        (self.places, self.admitted, self.hold) = (places, standing, None);
        found
    }

    /// Whether the client waits for a place.
    pub(super) fn is_held(&self) -> bool {
        self.hold.is_some()
    }

    /// Ends a hold that has lasted too long, reports that, and returns its rule.
    #[inline]
    pub(super) fn turn_away(&mut self) -> Option<Arc<str>> {
        let hold = self
            .hold
            .take_if(|hold| hold.since.elapsed() >= self.max_hold)?;
        if hold.is_reported {
            self.report(Restraint::TurnedAway, Arc::clone(&hold.rule));
        }
        // The client does not ask again.
        self.admitted = Standing::Accepted;
        Some(hold.rule)
    }

    /// Whether no rule applies to the client.
    pub(super) fn is_exempt(&self) -> bool {
        self.admitted == Standing::Accepted && self.places.is_empty() && self.rates.is_empty()
    }

    #[inline]
    pub(super) fn counts_bytes(&self) -> bool {
        self.rates.counts_bytes()
    }

    /// The time for the calls of one step.
    #[inline]
    pub(super) fn now(&self) -> Nanos {
        self.usage.start.elapsed().as_nanos() as Nanos
    }

    /// A number of bytes that the gate may be given, whatever they contain.
    #[inline]
    pub(super) fn safe_len(&self, now: Nanos) -> usize {
        match self.admitted {
            Standing::Accepted => self.rates.safe_len(now),
            _ => 0,
        }
    }

    /// Whether the next message has to wait for the broker to accept the client. It could otherwise not be
    /// charged, and each new connection would bring free messages.
    pub(super) fn awaits_acceptance(&self) -> bool {
        self.has_rate && self.admitted < Standing::Accepted && !self.is_dry_run()
    }

    /// The rule for which the next message has to wait, if any. At most `max_ahead` bytes can be read ahead.
    pub(super) fn poll_delay(
        &mut self,
        cx: &mut Context<'_>,
        now: Nanos,
        max_ahead: usize,
    ) -> Option<Arc<str>> {
        let rule = Arc::clone(match self.is_dry_run() {
            _ if self.is_hurried() => None,
            true => self.rates.exhausted(now),
            false => self.rates.poll_blocking(cx, now),
        }?);
        if !std::mem::replace(&mut self.is_reported, true) {
            self.report(Restraint::Delayed, Arc::clone(&rule));
        }
        if !self.is_dry_run() {
            return Some(rule);
        }
        if let Some((rule, burst, bytes)) = self
            .rates
            .overflowing(now, self.predicted.max(max_ahead as u64))
        {
            (self.predicted, self.next_log[1]) = (bytes, 0);
            self.report(Restraint::Overflow(burst), rule);
        }
        None
    }

    /// Returns whether more messages pass at once than before.
    pub(super) fn hurry(&mut self, hurry: Hurry) -> bool {
        let is_allowed = hurry == Hurry::All || !self.rates.is_indebted(self.now());
        if hurry <= self.hurry || !is_allowed {
            return false;
        }
        self.rates.stand_back();
        self.hurry = hurry;
        true
    }

    /// Ends [`Hurry::ReadAhead`].
    #[inline]
    pub(super) fn slow_down(&mut self) {
        if self.hurry == Hurry::ReadAhead {
            self.hurry = Hurry::None;
        }
    }

    pub(super) fn is_hurried(&self) -> bool {
        self.hurry > Hurry::None
    }

    /// Records that the gate has begun the next message.
    pub(super) fn begun(&mut self) {
        self.is_reported = false;
        self.rates.begun();
    }

    /// Charges messages and bytes that have passed.
    #[inline]
    pub(super) fn charge(&mut self, messages: u64, bytes: u64) {
        if (messages > 0 || bytes > 0) && !self.rates.is_empty() {
            let charge = match (self.is_dry_run(), self.is_hurried()) {
                (true, _) => Bucket::charge_dry,
                (false, true) => Bucket::charge_backlog,
                (false, false) => Bucket::charge,
            };
            let now = self.now();
            self.rates.charge([messages, bytes], |bucket, amount| {
                charge(bucket, now, amount)
            });
        }
    }

    /// Makes the last message mere debt, because a full read-ahead has cut it off. Its sender will try again, and
    /// the attempts would otherwise use up the rate.
    pub(super) fn waive_last_message(&mut self) {
        let (now, is_debt) = (self.now(), self.is_hurried());
        if let last @ [..=1, _] = self.rates.last_charge() {
            self.rates.charge(last, |bucket, amount| {
                bucket.waive(amount);
                bucket.owe(now, if is_debt { 0 } else { amount });
            });
        }
    }

    /// Lets the owner's other connections go first, because this one cannot send now.
    pub(super) fn stand_back(&mut self) {
        self.rates.stand_back();
    }

    /// When the task has to run again.
    pub(super) fn deadline(&mut self) -> Option<Instant> {
        if let Some(hold) = &self.hold {
            return Some((Instant::now() + RETRY).min(hold.since + self.max_hold));
        }
        let start = self.usage.start;
        let deadline = self
            .rates
            .deadline(|| start.elapsed().as_nanos() as Nanos)?;
        Some(start + Duration::from_nanos(deadline))
    }

    /// Frees the places and ends a hold, because the connection or the program ends.
    pub(super) fn leave_places(&mut self) {
        (self.places, self.max_hold) = Default::default();
    }

    /// What has happened since the last call.
    pub(super) fn take_events(&mut self) -> Vec<QuotaEvent> {
        std::mem::take(&mut self.events)
    }

    pub(super) fn report(&mut self, restraint: Restraint, rule: Arc<str>) {
        let (now, [delay, overflow]) = (self.now(), &mut self.next_log);
        let next_log = match restraint {
            Restraint::Delayed => delay,
            Restraint::Overflow(_) => overflow,
            _ => &mut 0,
        };
        let is_logged = now >= *next_log;
        if is_logged {
            *next_log = now + LOG_INTERVAL;
        }
        self.events.push(QuotaEvent {
            restraint,
            rule,
            mode: self.policy.mode(),
            is_logged,
        });
    }

    fn is_dry_run(&self) -> bool {
        self.policy.mode() == Mode::DryRun
    }
}

/// The time between two requests of a held client.
const RETRY: Duration = Duration::from_millis(50);
/// The shortest time between two log lines about the delays of one connection.
const LOG_INTERVAL: Nanos = 60_000_000_000;
