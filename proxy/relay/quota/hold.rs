//! A login that waits, and what is reported about it. `admission` decides whether it has to.

use std::sync::Arc;
use std::time::Duration;

use gate::{Ending, Reason};
use tokio::time::Instant;

use super::events::Events;
use crate::quotas::{NoPlace, OpenDebt};
use crate::telemetry::Restraint;

/// A held login.
#[derive(Debug)]
pub(super) struct Hold {
    since: Instant,
    /// When it was last held for more than the claims of other logins; `since` if it never was.
    last_certain: Instant,
    obstacle: Obstacle,
    is_reported: bool,
}

/// A rule that keeps a client out.
#[derive(Clone, Debug)]
pub(super) struct Obstacle {
    pub(super) cause: HoldCause,
    pub(super) rule: Arc<str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HoldCause {
    NoPlace(NoPlace),
    Debt(OpenDebt),
    Denied,
}

/// How a login ends whose hold has expired.
#[derive(Debug)]
pub(in crate::relay) struct Rejection {
    pub(in crate::relay) rule: Arc<str>,
    pub(in crate::relay) ending: Ending,
}

impl Hold {
    pub(super) fn new(obstacle: &Obstacle, now: Instant) -> Self {
        Self {
            since: now,
            last_certain: now,
            obstacle: obstacle.clone(),
            is_reported: false,
        }
    }

    /// Records a failed request. A client that only waits for other logins is not reported, because these may fail.
    pub(super) fn keep(&mut self, obstacle: Obstacle, now: Instant, events: &mut Events) {
        // A reload can add or delete a denial, which has events of its own.
        if self.is_denial() != (obstacle.cause == HoldCause::Denied) {
            self.obstacle = obstacle.clone();
            self.is_reported = false;
        }
        if obstacle.cause == HoldCause::NoPlace(NoPlace::Claimed) {
            return;
        }

        self.last_certain = now;
        self.obstacle = obstacle;
        if !std::mem::replace(&mut self.is_reported, true) {
            self.report(Restraint::Held, events);
        }
    }

    pub(super) fn is_denial(&self) -> bool {
        self.obstacle.cause == HoldCause::Denied
    }

    #[inline]
    pub(super) fn is_over(&self, max_hold: Duration) -> bool {
        self.since.elapsed() >= max_hold
    }

    /// For how long only the claims of other logins have been in its way.
    pub(super) fn time_behind_claims(&self, now: Instant) -> Duration {
        now - self.last_certain
    }

    /// When the client asks again. Only a reload ends a denial, and that wakes each connection.
    pub(super) fn next_request(&self, max_hold: Duration) -> Instant {
        let expiry = self.since + max_hold;
        match self.is_denial() {
            true => expiry,
            false => expiry.min(Instant::now() + RETRY),
        }
    }

    /// Reports that it has lasted too long.
    pub(super) fn expire(self, events: &mut Events) -> Rejection {
        if self.is_reported && !self.is_denial() {
            self.report(Restraint::HoldExpired, events);
        }

        // Only a connection limit is cured by more connections.
        let reason = match self.obstacle.cause {
            HoldCause::NoPlace(_) => Reason::TooManyConnections,
            HoldCause::Debt(_) | HoldCause::Denied => Reason::Closed,
        };
        Rejection {
            rule: self.obstacle.rule,
            ending: Ending::ours(reason),
        }
    }

    fn report(&self, restraint: Restraint, events: &mut Events) {
        let rule = Arc::clone(&self.obstacle.rule);
        match self.obstacle.cause {
            HoldCause::NoPlace(_) => events.report(restraint, rule),
            HoldCause::Debt(debt) => events.report_with_debt(restraint, rule, Some(debt)),
            HoldCause::Denied => events.report(Restraint::Denied, rule),
        }
    }
}

/// The time between two requests of a held client.
const RETRY: Duration = Duration::from_millis(50);
