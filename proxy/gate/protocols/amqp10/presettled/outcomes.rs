//! Records the outcomes of pre-settled deliveries.
//!
//! A client's detach, end or close waits for them for up to a second, because later outcomes could not be
//! counted. All settlements that arrive together lead to one flow.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use parsers::amqp10::{DeliveryState, delivery_state};

use super::super::store::SessionKey;
use super::metrics::{PresettledOutcome, UNSETTLED};
use super::unsettled::Settled;
use crate::contract::{Meter, NotAccepted, Recorder};
use crate::timer::Timer;

/// What a connection has to do because of pre-settled deliveries.
#[derive(Debug, Default)]
pub(in super::super) struct PresettledState {
    /// Deliveries without an outcome, as last counted in the metrics.
    counted: u64,
    /// The sessions that may have new credit to send.
    with_new_credit: BTreeSet<SessionKey>,
    /// Whether a detach, an end or a close waits for outcomes.
    delays_close: bool,
    /// Runs while it waits.
    outcome_timer: Timer,
    /// Whether it has waited long enough.
    has_waited: bool,
}

impl PresettledState {
    /// Records that settlements have released credit in a session.
    pub(in super::super) fn release_credit(&mut self, session: SessionKey) {
        self.with_new_credit.insert(session);
    }

    pub(in super::super) fn has_new_credit(&self) -> bool {
        !self.with_new_credit.is_empty()
    }

    pub(in super::super) fn take_new_credit(&mut self) -> BTreeSet<SessionKey> {
        std::mem::take(&mut self.with_new_credit)
    }

    /// Updates the metric of deliveries without an outcome.
    pub(in super::super) fn count(&mut self, unsettled: u64, meter: &mut Meter) {
        let before = std::mem::replace(&mut self.counted, unsettled);
        meter.own[UNSETTLED] += unsettled as i64 - before as i64;
    }

    /// Whether a detach, an end or a close has to wait for this many outcomes.
    pub(in super::super) fn waits_for(&mut self, outcomes: u64) -> bool {
        self.delays_close = outcomes > 0 && !self.has_waited;
        self.has_waited = false;
        self.delays_close
    }

    pub(in super::super) fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        self.outcome_timer
            .set(self.delays_close.then_some(MAX_WAIT), now)
    }

    pub(in super::super) fn tick(&mut self, now: Instant) {
        self.has_waited |= self.outcome_timer.is_over(now);
    }
}

/// Records the outcome of pre-settled deliveries; `address` is the address of their link.
pub(in super::super) fn note(
    recorder: &mut Recorder<'_>,
    settled: &Settled,
    address: Option<&str>,
) {
    let (outcome, messages) = (settled.outcome, settled.deliveries);
    outcome.count(recorder, messages);
    if outcome != PresettledOutcome::Accepted {
        let address = settled.address.as_deref().or(address);
        recorder.not_accepted(NotAccepted {
            outcome: outcome.as_str(),
            messages,
            address: address.map(Into::into),
        });
    }
}

/// The outcome in a delivery state; none if the state is not final.
///
/// States of extensions are unknown, so they are no outcome.
pub(in super::super) fn outcome(state: &[u8]) -> Option<PresettledOutcome> {
    match delivery_state(state) {
        DeliveryState::Accepted => Some(PresettledOutcome::Accepted),
        DeliveryState::Rejected => Some(PresettledOutcome::Rejected),
        DeliveryState::Released => Some(PresettledOutcome::Released),
        DeliveryState::Modified => Some(PresettledOutcome::Modified),
        DeliveryState::Received
        | DeliveryState::Declared
        | DeliveryState::Transactional { .. }
        | DeliveryState::Other => None,
    }
}

const MAX_WAIT: Duration = Duration::from_secs(1);
