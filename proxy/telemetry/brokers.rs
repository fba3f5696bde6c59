//! The result of the latest attempt to reach each broker, and the protocols that it serves.
//!
//! Configured brokers are known from the start. Original destinations are learned from clients, so
//! their number is limited, and they are forgotten when they seem to have been replaced.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use prometheus::IntGauge;
use tokio::time::Instant;

use super::traffic::lock;

/// The state of all brokers, by their address as in the log.
#[derive(Debug)]
pub(crate) struct BrokerStates {
    states: Mutex<BTreeMap<String, BrokerState>>,
    /// 0 while any broker is unreachable.
    gauge: IntGauge,
    /// The connected clients that a broker has accepted, by broker and protocol. Each client holds a strong reference.
    accepted: Mutex<BTreeMap<(String, &'static str), Weak<()>>>,
}

/// Shows that a broker serves a protocol, until this is dropped.
#[derive(Debug)]
pub(crate) struct AcceptedClient {
    _reference: Arc<()>,
}

/// The state of one broker.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct BrokerState {
    /// Whether the latest attempt succeeded; none before the first one.
    pub(crate) is_up: Option<bool>,
    is_configured: bool,
    was_ever_up: bool,
    last_client: Option<Instant>,
}

impl BrokerStates {
    pub(super) fn new(gauge: IntGauge) -> Self {
        Self {
            states: Mutex::default(),
            gauge,
            accepted: Mutex::default(),
        }
    }

    /// Records that a broker has accepted a client.
    pub(crate) fn accepted(&self, broker: String, protocol: &'static str) -> AcceptedClient {
        let (key, mut accepted) = ((broker, protocol), lock(&self.accepted));
        let _reference = accepted
            .get(&key)
            .and_then(Weak::upgrade)
            .unwrap_or_else(|| {
                // So the table grows only with the connections, whatever original destinations they name.
                accepted.retain(|_, clients| clients.strong_count() > 0);
                let first = Arc::new(());
                accepted.insert(key, Arc::downgrade(&first));
                first
            });
        AcceptedClient { _reference }
    }

    /// Whether a client of this protocol is connected that the broker has accepted.
    pub(crate) fn serves(&self, broker: &str, protocol: &'static str) -> bool {
        let accepted = lock(&self.accepted);
        let clients = accepted.get(&(broker.to_owned(), protocol));
        clients.is_some_and(|it| it.strong_count() > 0)
    }

    /// Adds a broker that is never forgotten.
    pub(crate) fn configure(&self, broker: String) {
        lock(&self.states).entry(broker).or_default().is_configured = true;
    }

    /// Records the result of a client's attempt.
    pub(crate) fn dialled<T, E>(&self, broker: &str, result: &Result<T, E>) {
        let mut states = lock(&self.states);
        states.entry(broker.into()).or_default().last_client = Some(Instant::now());
        self.update(&mut states, broker, result);
    }

    /// Records the result of a probe.
    pub(crate) fn probed<T, E>(&self, broker: &str, result: &Result<T, E>) {
        self.update(&mut lock(&self.states), broker, result);
    }

    /// The brokers on which the health of this sizegate depends.
    ///
    /// Any client can name an original destination where no broker has ever listened. Such a destination
    /// counts only while no real broker is known.
    pub(crate) fn required(&self) -> BTreeMap<String, BrokerState> {
        let mut states = lock(&self.states).clone();
        let is_real = |state: &BrokerState| state.is_configured || state.was_ever_up;
        if states.values().any(is_real) {
            states.retain(|_, state| is_real(state));
        }
        states
    }

    /// The brokers that the latest attempt did not reach.
    pub(crate) fn unreachable(&self) -> Vec<String> {
        let states = lock(&self.states);
        let down = states.iter().filter(|(_, it)| it.is_up == Some(false));
        down.map(|(broker, _)| broker.clone()).collect()
    }

    fn update<T, E>(
        &self,
        states: &mut BTreeMap<String, BrokerState>,
        broker: &str,
        result: &Result<T, E>,
    ) {
        if let Some(state) = states.get_mut(broker) {
            state.is_up = Some(result.is_ok());
            state.was_ever_up |= result.is_ok();
        }
        if result.is_ok() {
            states.retain(|_, state| !state.is_abandoned());
        }
        let learned = states.iter().filter(|(_, state)| !state.is_configured);
        if learned.clone().count() > MAX_LEARNED
            && let Some((least, _)) = learned.min_by_key(|(_, it)| (it.was_ever_up, it.last_client))
        {
            states.remove(&least.clone());
        }
        let are_up = states.values().all(|state| state.is_up != Some(false));
        self.gauge.set(are_up.into());
    }
}

impl BrokerState {
    fn is_abandoned(&self) -> bool {
        !self.is_configured
            && self.is_up == Some(false)
            && self.last_client.is_some_and(|at| at.elapsed() >= ABANDONED)
    }
}

/// The maximum number of original destinations.
const MAX_LEARNED: usize = 64;
/// The time without a client after which an unreachable original destination is forgotten, if another
/// broker is reachable.
const ABANDONED: Duration = Duration::from_secs(600);

#[cfg(test)]
mod tests {
    use super::*;

    const UP: &Result<(), ()> = &Ok(());
    const DOWN: &Result<(), ()> = &Err(());

    fn brokers() -> BrokerStates {
        BrokerStates::new(IntGauge::new("up", "up").unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_replaced_original_destination_is_forgotten() {
        let brokers = brokers();
        brokers.configure("configured".into());
        brokers.dialled("configured", DOWN);
        brokers.dialled("old", UP);
        tokio::time::advance(ABANDONED).await;
        brokers.probed("old", DOWN);
        assert!(brokers.required().keys().eq(["configured", "old"]));
        brokers.dialled("new", UP);
        assert!(brokers.required().keys().eq(["configured", "new"]));
        assert_eq!(brokers.gauge.get(), 0);
        brokers.probed("configured", UP);
        assert_eq!(brokers.gauge.get(), 1);
    }

    #[test]
    fn destinations_without_a_broker_are_limited_and_displace_no_broker() {
        let brokers = brokers();
        brokers.dialled("first", DOWN);
        assert!(brokers.required().keys().eq(["first"]));
        brokers.dialled("real", UP);
        (0..2 * MAX_LEARNED).for_each(|it| brokers.dialled(&it.to_string(), DOWN));
        assert_eq!(lock(&brokers.states).len(), MAX_LEARNED);
        assert!(brokers.required().keys().eq(["real"]));
    }
}
