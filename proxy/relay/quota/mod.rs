//! Rates, connection limits and denied clients (`--rate`, `--connections`, `--deny`).
//!
//! A [`Tenant`] answers two questions about one client. The pacer asks them, and does the waiting. A connection to
//! which no such rule applies has no tenant, and pays nothing.
//!
//! | question | if not | decided in | shared by all clients |
//! | --- | --- | --- | --- |
//! | May its login reach the broker? | The client is *held*. | `admission` | `quotas/places` |
//! | May its next message pass? | The message is *delayed*. | `throttle`, `rates`, `rate` | `quotas/buckets`, `quotas/debts` |
//!
//! ```text
//! With --connections user:alice=1 and --rate user:alice=10msg/s:
//!     alice sends her login           she claims the only place
//!     the broker accepts her          she takes the place, and her messages use the bucket from now on
//!     she sends 12 messages at once   10 pass; the others are delayed by 100 and 200 ms
//!     a second alice sends her login  she is held until the first one leaves, or is rejected after a time
//! ```

mod admission;
mod events;
mod hold;
mod rate;
mod rates;
mod throttle;

use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use gate::internal::RelayGate;
use gate::policy::Policy;
use tokio::time::Instant;

use self::admission::Admission;
use self::events::Events;
use self::hold::Rejection;
pub(super) use self::throttle::{Overdraft, Throttle};
use crate::quotas::{Nanos, QuotaUsage};
use crate::telemetry::{QuotaEvent, Restraint};

/// One client under the quotas.
#[derive(Debug)]
pub(super) struct Tenant {
    admission: Admission,
    /// It gets its rates from the admission, and has none until the broker has accepted the client.
    throttle: Throttle,
    events: Events,
}

impl Tenant {
    /// A client that has not sent its names. It may be held for `max_hold`.
    pub(super) fn new(
        usage: &Arc<QuotaUsage>,
        policy: Arc<Policy>,
        connection: u64,
        max_hold: Duration,
    ) -> Self {
        Self {
            throttle: Throttle::new(usage.start, policy.mode()),
            events: Events::new(policy.mode()),
            admission: Admission::new(usage, policy, connection, max_hold),
        }
    }

    /// Applies new rules. A client that is not held keeps its connection, even over a new limit.
    pub(super) fn apply(&mut self, policy: Arc<Policy>, gate: &dyn RelayGate) {
        self.events.set_mode(policy.mode());
        self.throttle.set_mode(policy.mode());
        if let Some(rates) = self.admission.apply(policy, gate, &mut self.events) {
            self.throttle.replace_rates(rates);
        }
    }

    /// Asks for admission when the client has sent its names, and again when the broker has accepted them. A held
    /// client asks in each call.
    #[inline]
    pub(super) fn update(&mut self, gate: &mut dyn RelayGate) {
        if self.admission.is_due(gate)
            && let Some(rates) = self.admission.request(gate, &mut self.events)
        {
            self.throttle.log_in(rates);
        }
    }

    /// Whether the client's login waits.
    pub(super) fn is_held(&self) -> bool {
        self.admission.is_held()
    }

    /// Whether `--deny` holds its login, or has rejected it.
    pub(super) fn is_denied(&self) -> bool {
        self.admission.is_denied()
    }

    /// Frees the places of a client that a reload has denied. It asks for no further ones.
    pub(super) fn deny(&mut self) {
        self.admission.deny();
    }

    /// Records how many bytes wait for a rate.
    #[inline]
    pub(super) fn set_backlog(&self, bytes: usize) {
        self.events.set_backlog(bytes);
    }

    /// Ends a hold that has lasted too long, and reports that. The client has to be rejected.
    #[inline]
    pub(super) fn take_expired_hold(&mut self) -> Option<Rejection> {
        self.admission.take_expired_hold(&mut self.events)
    }

    /// Frees the places and lets a hold expire, because the connection or the program ends.
    pub(super) fn leave_places(&mut self) {
        self.admission.leave_places();
    }

    /// Whether no rule applies to the client. That is certain only once its admission is decided.
    pub(super) fn is_exempt(&self) -> bool {
        let has_rules =
            self.admission.has_places() || self.throttle.has_rates() || self.is_denied();
        self.admission.is_decided() && !has_rules
    }

    /// A number of bytes that the gate may be given, whatever they contain.
    #[inline]
    pub(super) fn safe_len(&self, now: Nanos) -> usize {
        if self.admission.is_decided() {
            self.throttle.safe_len(now)
        } else {
            // The next frame may hold the names, and the client may have to be held after it.
            0
        }
    }

    /// Whether the next message has to wait for the broker to accept the client. It could otherwise not be
    /// charged, and each new connection would bring free messages.
    pub(super) fn awaits_acceptance(&self) -> bool {
        self.admission.expects_rates()
            && !self.admission.is_decided()
            && !self.throttle.is_dry_run()
    }

    /// See [`Throttle::poll_delay`].
    pub(super) fn poll_delay(
        &mut self,
        cx: &mut Context<'_>,
        now: Nanos,
        max_ahead: usize,
    ) -> Option<Arc<str>> {
        self.throttle
            .poll_delay(cx, now, max_ahead, &mut self.events)
    }

    /// The part that charges and delays messages.
    #[inline]
    pub(super) fn throttle(&mut self) -> &mut Throttle {
        &mut self.throttle
    }

    /// When the task has to run again, although no socket wakes it.
    pub(super) fn deadline(&mut self) -> Option<Instant> {
        let next_request = self.admission.deadline();
        next_request.or_else(|| self.throttle.deadline())
    }

    /// Records what a rule has done to the client.
    pub(super) fn report(&mut self, restraint: Restraint, rule: Arc<str>) {
        self.events.report(restraint, rule);
    }

    /// What has happened since the last call.
    pub(super) fn take_events(&mut self) -> Vec<QuotaEvent> {
        self.events.take()
    }
}
