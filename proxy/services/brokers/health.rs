//! The result of the latest attempt to reach each broker, and the protocols that it serves.
//!
//! Configured brokers are known from the start. Original destinations are learned from clients, so
//! their number is limited, and they are forgotten when they seem to have been replaced.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gate::GuestLogins;
use prometheus::{IntCounter, IntGauge};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::cuts::Cuts;
use super::limits::BrokerLimits;
use super::silence::BrokerSilence;
use crate::services::lock::lock;
use crate::services::traffic::SizeClass;

/// The state of all brokers, by their address as in the log.
#[derive(Debug)]
pub(crate) struct BrokerStates {
    states: Mutex<BTreeMap<String, BrokerState>>,
    /// 0 while any broker is unreachable.
    gauge: IntGauge,
    /// The brokers and protocols with which a client has been accepted since the start; at most [`MAX_SERVED`].
    served: Mutex<BTreeSet<(Attendance, &'static str)>>,
    /// The listeners that refuse connections, each with the reason.
    closed_ports: Mutex<BTreeMap<SocketAddr, String>>,
    /// Only for the brokers whose listeners can close.
    signs_of_outage: Mutex<BTreeMap<String, Arc<Notify>>>,
    limits: BrokerLimits,
    cuts: Cuts,
    silence: BrokerSilence,
}

/// The state of one broker.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct BrokerState {
    /// Whether the latest attempt succeeded; none before the first one.
    pub(crate) is_up: Option<bool>,
    /// Whether it has called itself RabbitMQ.
    pub(crate) is_rabbitmq: bool,
    /// Whether it takes remote clients for local ones, whatever their source address.
    pub(crate) trusts_all: bool,
    /// The logins that it has accepted from an address that is not loopback, since it was last down.
    remote_guests: GuestLogins,
    is_configured: bool,
    was_ever_up: bool,
    last_client: Option<Instant>,
    /// When a client last connected to it.
    last_reached: Option<Instant>,
    /// When a client's attempt to connect last failed.
    last_missed: Option<Instant>,
    /// When a client last failed in a way that no probe can test; none if the broker has accepted a client since.
    untestable_failure: Option<Instant>,
    latest_outage: Option<Outage>,
}

/// The address of a broker, as each of its accepted clients holds it until its connection ends.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Attendance(Arc<Arc<str>>);

impl Attendance {
    pub(crate) fn broker(&self) -> &Arc<str> {
        &self.0
    }
}

/// A time in which a broker was known to be unreachable.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outage {
    pub(crate) began: Instant,
    pub(crate) ended: Option<Instant>,
}

impl BrokerStates {
    /// `delivered` counts the bytes that clients get.
    pub(crate) fn new(gauge: IntGauge, delivered: IntCounter) -> Self {
        Self {
            states: Mutex::default(),
            gauge,
            served: Mutex::default(),
            closed_ports: Mutex::default(),
            signs_of_outage: Mutex::default(),
            limits: BrokerLimits::default(),
            cuts: Cuts::default(),
            silence: BrokerSilence::new(delivered),
        }
    }

    /// The brokers' own size limits.
    pub(crate) fn limits(&self) -> &BrokerLimits {
        &self.limits
    }

    pub(crate) fn cuts(&self) -> &Cuts {
        &self.cuts
    }

    pub(crate) fn silence(&self) -> &BrokerSilence {
        &self.silence
    }

    /// Completes the brokers' limits in these classes: see [`BrokerLimits::shared_with`].
    pub(crate) fn share_limits(&self, classes: Vec<SizeClass>) -> Vec<SizeClass> {
        self.limits().shared_with(classes, &self.cuts)
    }

    /// Records that a broker has accepted a client.
    pub(crate) fn accepted(&self, broker: &str, protocol: &'static str) -> Attendance {
        self.silence.end();
        let mut states = lock(&self.states);
        let state = states.get_mut(broker);
        if state.is_some_and(|state| state.untestable_failure.take().is_some()) {
            self.update(&mut states, broker, &Ok::<_, ()>(()));
        }
        drop(states);
        let mut served = lock(&self.served);
        if let Some((name, _)) = served
            .iter()
            .find(|it| (&**it.0.broker(), it.1) == (broker, protocol))
        {
            return name.clone();
        }
        let name = Attendance(Arc::new(broker.into()));
        served.insert((name.clone(), protocol));
        if served.len() > MAX_SERVED {
            served.pop_first();
        }
        name
    }

    /// When a client last showed that the broker is there. One that is still connected shows that now.
    pub(crate) fn last_seen(&self, broker: &str) -> Option<Instant> {
        let is_held =
            |(it, _): &(Attendance, _)| **it.broker() == *broker && Arc::strong_count(&it.0) > 1;
        if lock(&self.served).iter().any(is_held) {
            return Some(Instant::now());
        }
        lock(&self.states).get(broker)?.last_reached
    }

    pub(crate) fn set_rabbitmq(&self, broker: &str, is_rabbitmq: bool) {
        if let Some(state) = lock(&self.states).get_mut(broker) {
            state.is_rabbitmq = is_rabbitmq;
        }
    }

    /// See [`BrokerState::is_rabbitmq`].
    pub(crate) fn is_rabbitmq(&self, broker: &str) -> bool {
        let states = lock(&self.states);
        states.get(broker).is_some_and(|state| state.is_rabbitmq)
    }

    /// Records [`BrokerState::trusts_all`]. Returns whether that has become true.
    pub(crate) fn set_trusts_all(&self, broker: &str, trusts_all: bool) -> bool {
        let mut states = lock(&self.states);
        let state = states.get_mut(broker);
        state.is_some_and(|it| !std::mem::replace(&mut it.trusts_all, trusts_all) && trusts_all)
    }

    pub(crate) fn accepted_remote_guest(&self, broker: &str, login: GuestLogins) {
        if let Some(state) = lock(&self.states).get_mut(broker) {
            state.remote_guests = state.remote_guests.and(login);
        }
    }

    /// The logins that are no privilege of local clients, because the broker has accepted them from a remote one.
    pub(crate) fn remote_guests(&self, broker: &str) -> GuestLogins {
        let states = lock(&self.states);
        (states.get(broker)).map_or_else(GuestLogins::default, |state| state.remote_guests)
    }

    /// The protocols in which a broker has accepted a client since the start.
    pub(crate) fn served(&self, broker: &str) -> Vec<&'static str> {
        let served = lock(&self.served);
        let protocols = served
            .iter()
            .filter(|(known, _)| **known.broker() == *broker);
        protocols.map(|&(_, protocol)| protocol).collect()
    }

    /// Adds a broker that is never forgotten.
    pub(crate) fn configure(&self, broker: String) {
        lock(&self.states).entry(broker).or_default().is_configured = true;
    }

    /// Records the result of a client's attempt.
    pub(crate) fn dialled<T, E>(&self, broker: &str, result: &Result<T, E>) {
        let now = Instant::now();
        if result.is_ok() {
            self.silence.await_answer(now);
        }

        let mut states = lock(&self.states);
        let state = match states.get_mut(broker) {
            Some(known) => known,
            None => states.entry(broker.into()).or_default(),
        };
        let stays_up = result.is_ok() && state.is_up == Some(true);
        state.last_client = Some(now);
        match result {
            Ok(_) => state.last_reached = state.last_client,
            Err(_) => state.last_missed = state.last_client,
        }

        // With other brokers, a success may also let an abandoned one be forgotten.
        if !stays_up || states.len() > 1 {
            self.update(&mut states, broker, result);
        }
    }

    /// Records that a client has failed at a step that probes do not take. Only an accepted client ends that failure.
    pub(crate) fn failed_untestably(&self, broker: &str) {
        if let Some(state) = lock(&self.states).get_mut(broker) {
            state.untestable_failure = Some(Instant::now());
            state.follow_outage();
            self.gauge.set(0);
        }
    }

    pub(crate) fn was_reached_since(&self, broker: &str, since: Instant) -> bool {
        let reached = lock(&self.states)
            .get(broker)
            .and_then(|it| it.last_reached);
        reached.is_some_and(|at| at > since)
    }

    /// When an attempt of any client last failed.
    pub(crate) fn last_missed(&self, broker: &str) -> Option<Instant> {
        lock(&self.states).get(broker)?.last_missed
    }

    /// Reports that a broker has ended a connection, or has failed an attempt of a client or a probe.
    #[cold]
    pub(crate) fn report_sign_of_outage(&self, broker: &str) {
        if let Some(signs) = lock(&self.signs_of_outage).get(broker) {
            signs.notify_one();
        }
    }

    /// Wakes the one task that watches a broker. A sign is kept until that task waits again.
    pub(crate) fn signs_of_outage(&self, broker: String) -> Arc<Notify> {
        Arc::clone(lock(&self.signs_of_outage).entry(broker).or_default())
    }

    /// Records why a listener refuses connections. Returns whether it was open until now.
    pub(crate) fn port_closed(&self, listen: SocketAddr, reason: String) -> bool {
        lock(&self.closed_ports).insert(listen, reason).is_none()
    }

    /// Returns whether the listener was recorded as closed.
    pub(crate) fn port_opened(&self, listen: SocketAddr) -> bool {
        lock(&self.closed_ports).remove(&listen).is_some()
    }

    pub(crate) fn closed_ports(&self) -> BTreeMap<SocketAddr, String> {
        lock(&self.closed_ports).clone()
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

    /// The unreachable brokers that may return. A destination that has never answered counts while clients ask for it.
    pub(crate) fn expected_back(&self) -> BTreeMap<String, BrokerState> {
        let mut states = lock(&self.states).clone();
        states.retain(|_, state| {
            state.is_up == Some(false) && (state.was_ever_up || !state.is_abandoned())
        });
        states
    }

    /// The latest outage of each broker that has had one.
    pub(crate) fn outages(&self) -> Vec<(String, Outage)> {
        let states = lock(&self.states);
        let all = states.iter();
        all.filter_map(|(broker, state)| Some((broker.clone(), state.latest_outage?)))
            .collect()
    }

    fn update<T, E>(
        &self,
        states: &mut BTreeMap<String, BrokerState>,
        broker: &str,
        result: &Result<T, E>,
    ) {
        if let Some(state) = states.get_mut(broker) {
            if result.is_err() && state.is_up == Some(true) {
                self.limits.forget(broker);
                self.cuts.forget(broker);
                state.remote_guests = GuestLogins::default();
            }
            // A sidecar starts before its broker, and that wait must leave no trace as an outage.
            if result.is_ok() && !state.was_ever_up {
                state.latest_outage = None;
            }
            state.is_up = Some(result.is_ok());
            state.was_ever_up |= result.is_ok();
            state.follow_outage();
        }

        match result {
            Ok(_) => states.retain(|_, state| !state.is_abandoned()),
            Err(_) => self.report_sign_of_outage(broker),
        }
        let learned = states.iter().filter(|(_, state)| !state.is_configured);
        if learned.clone().count() > MAX_LEARNED
            && let Some((least, _)) =
                learned.min_by_key(|(_, health)| (health.was_ever_up, health.last_client))
        {
            states.remove(&least.clone());
        }

        let are_up = states.values().all(|state| !state.is_down());
        self.gauge.set(are_up.into());
    }
}

impl BrokerState {
    /// Whether a load balancer should send clients here. Without new clients, an untestable failure would never end.
    pub(crate) fn is_healthy(&self) -> bool {
        self.is_up == Some(true)
            && self
                .untestable_failure
                .is_none_or(|at| at.elapsed() >= RETRY_AFTER)
    }

    /// Whether a successful probe ends its outage.
    pub(crate) fn awaits_probe(&self) -> bool {
        self.is_up == Some(false) && self.untestable_failure.is_none()
    }

    pub(crate) fn is_down(&self) -> bool {
        self.is_up == Some(false) || self.untestable_failure.is_some()
    }

    /// Begins or ends an outage.
    fn follow_outage(&mut self) {
        let is_down = self.is_down();
        match &mut self.latest_outage {
            Some(outage @ Outage { ended: None, .. }) => {
                outage.ended = (!is_down).then(Instant::now);
            }
            latest if is_down => {
                *latest = Some(Outage {
                    began: Instant::now(),
                    ended: None,
                });
            }
            _ => {}
        }
    }

    fn is_abandoned(&self) -> bool {
        !self.is_configured
            && self.is_down()
            && self.last_client.is_some_and(|at| at.elapsed() >= ABANDONED)
    }
}

/// The time for which an untestable failure fails the health check.
const RETRY_AFTER: Duration = Duration::from_secs(30);
/// The maximum number of original destinations.
const MAX_LEARNED: usize = 64;
/// Room for all protocols of the original destinations, and for the configured brokers.
const MAX_SERVED: usize = 4 * MAX_LEARNED;
/// The time without a client after which an unreachable original destination is forgotten, if another
/// broker is reachable.
const ABANDONED: Duration = Duration::from_mins(10);

#[cfg(test)]
mod tests {
    use super::*;

    const UP: &Result<(), ()> = &Ok(());
    const DOWN: &Result<(), ()> = &Err(());

    fn brokers() -> BrokerStates {
        let delivered = IntCounter::new("bytes", "bytes").unwrap();
        BrokerStates::new(IntGauge::new("up", "up").unwrap(), delivered)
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

    #[tokio::test(start_paused = true)]
    async fn only_an_accepted_client_ends_a_failure_that_probes_cannot_test() {
        let brokers = brokers();
        let state = || (brokers.gauge.get(), brokers.required()["b"].is_healthy());
        brokers.dialled("b", DOWN);
        brokers.failed_untestably("b");
        brokers.probed("b", UP);
        // With TLS 1.3, the broker rejects a certificate after the attempt has succeeded.
        brokers.dialled("b", UP);
        assert_eq!(state(), (0, false));
        tokio::time::advance(RETRY_AFTER).await;
        assert_eq!(state(), (0, true));
        brokers.failed_untestably("b");
        brokers.accepted("b", "mqtt");
        assert_eq!(state(), (1, true));
    }

    #[test]
    fn the_brokers_that_have_served_a_client_are_limited() {
        let brokers = brokers();
        (0..2 * MAX_SERVED).for_each(|it| _ = brokers.accepted(&it.to_string(), "mqtt"));
        assert_eq!(lock(&brokers.served).len(), MAX_SERVED);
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
