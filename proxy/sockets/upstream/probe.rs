//! Probes of the brokers, without a client: on demand, after a cut, and regularly while a broker is unreachable.
//!
//! The usual probe is a port check, which a broker does not notice. Only a handshake shows that TLS
//! works, but brokers log it, so handshakes are rare.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use certs::BrokerTls;
use parsers::proxy_protocol::TlsFields;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::OwnedMutexGuard;
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::rustls::SignatureScheme;
use tokio_rustls::rustls::client::{ResolvesClientCert, Resumption};
use tokio_rustls::rustls::sign::CertifiedKey;
use tracing::{debug, info, warn};

use super::socket::DialPurpose;
use super::{ConnectError, Route, connect_to_any, known_addresses, negotiate, stagger};
use crate::services::brokers::{BrokerState, BrokerStates};
use crate::services::lock::lock;
use crate::settings::cli::Upstream;
use crate::transport::{ClientOrigin, HandshakeError, Hop, IS_LINUX, fault, is_gvisor};

/// Finds out whether the brokers of all listeners are reachable.
#[derive(Debug)]
pub(crate) struct BrokerProbes {
    routes: Vec<Arc<Route>>,
    states: Arc<BrokerStates>,
    connect_timeout: Duration,
    /// The history of each broker. A running probe holds its lock.
    histories: Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<ProbeHistory>>>>,
}

#[derive(Debug, Default)]
struct ProbeHistory {
    /// When the latest probe ended.
    probed: Option<Instant>,
    /// When the latest TLS handshake began; none if the port has been closed since then.
    handshake: Option<Instant>,
}

impl BrokerProbes {
    pub(crate) fn new(
        routes: Vec<Arc<Route>>,
        states: Arc<BrokerStates>,
        connect_timeout: Duration,
    ) -> Arc<Self> {
        for upstream in routes.iter().filter_map(|it| it.destination.upstream()) {
            states.configure(upstream.to_string());
        }
        Arc::new(Self {
            routes,
            states,
            connect_timeout,
            histories: Mutex::default(),
        })
    }

    /// Whether all brokers are reachable. While a slow probe runs, the previous result holds.
    pub(crate) async fn are_reachable(self: &Arc<Self>) -> bool {
        let histories = self.start_due_probes(self.states.required());
        let ended = async {
            for history in histories {
                drop(history.lock().await);
            }
        };
        let _ = timeout(MAX_WAIT, ended).await;
        let states = self.states.required();
        states.values().all(BrokerState::is_healthy)
    }

    /// Notices the return of a broker, even if no client connects.
    pub(crate) async fn keep_current(self: Arc<Self>) {
        loop {
            sleep(RECHECK_PAUSE).await;
            self.start_due_probes(self.states.expected_back());
        }
    }

    /// Tells a restart from a broker that cuts a message. A quick restart can be over before any client dials.
    ///
    /// A broker may close its port only after its clients, so it is checked several times, with growing pauses. The
    /// results do not change the broker's health, because it would count as unreachable until the next probe.
    pub(crate) async fn look_for_restarts(self: Arc<Self>) {
        let cuts = self.states.cuts();
        loop {
            let mut brokers = cuts.next_to_probe().await;
            let mut pause = MIN_CUT_PAUSE;
            while pause < MAX_CUT_PAUSE {
                for broker in brokers.clone() {
                    if self.is_port_closed(&broker).await {
                        cuts.forget(&broker);
                        brokers.remove(&broker);
                        debug!(broker = &*broker, "broker stopped");
                    }
                }
                match timeout(pause, cuts.next_to_probe()).await {
                    Ok(further) => {
                        brokers.extend(further);
                        pause = MIN_CUT_PAUSE;
                    }
                    Err(_) => pause *= 2,
                }
            }
        }
    }

    async fn is_port_closed(&self, broker: &str) -> bool {
        // Elsewhere, the broker would log each check.
        if !IS_LINUX || is_gvisor() {
            return false;
        }
        let Some((route, upstream)) = self.route_to(broker) else {
            return false;
        };
        // A look-up can take longer than a restart. And if the name service fails, a refused dial by name would discard the
        // address with which clients reconnect.
        let Some(addresses) = known_addresses(&upstream) else {
            return false;
        };
        let open = |address| route.sources.open(address, DialPurpose::PortCheck);
        let check = stagger::first_connected(addresses, open);
        matches!(timeout(MAX_WAIT, check).await, Ok(Err(error)) if !error.is_local())
    }

    /// Returns the histories of these brokers.
    fn start_due_probes(
        self: &Arc<Self>,
        brokers: BTreeMap<String, BrokerState>,
    ) -> Vec<Arc<tokio::sync::Mutex<ProbeHistory>>> {
        let required = self.states.required();
        let mut histories = lock(&self.histories);
        histories.retain(|broker, _| required.contains_key(broker) || brokers.contains_key(broker));
        let start = |(broker, state): (String, BrokerState)| {
            let shared = histories.entry(broker.clone()).or_default();
            if let Ok(history) = Arc::clone(shared).try_lock_owned()
                && history.probed.is_none_or(|at| at.elapsed() >= PROBE_PAUSE)
            {
                tokio::spawn(Arc::clone(self).probe(broker, state, history));
            }
            Arc::clone(shared)
        };
        brokers.into_iter().map(start).collect()
    }

    /// Probes one broker, records the result, and logs a change.
    async fn probe(
        self: Arc<Self>,
        broker: String,
        before: BrokerState,
        mut history: OwnedMutexGuard<ProbeHistory>,
    ) {
        let was_up = before.is_up;
        let Some((route, upstream)) = self.route_to(&broker) else {
            return;
        };
        let result = self.check(route, &upstream, was_up, &mut history).await;
        history.probed = Some(Instant::now());
        let Some(result) = result else { return };
        match &result {
            Err(error) if error.is_local() => return,
            Err(error) if was_up != Some(false) => {
                warn!(broker, reason = error.reason(), %error, "broker unreachable");
            }
            Ok(()) if before.awaits_probe() => info!(broker, "broker reachable"),
            _ => {}
        }
        self.states.probed(&broker, &result);
    }

    /// Checks the port, and TLS if that is due; none if the result of the last handshake still holds.
    async fn check(
        &self,
        route: &Route,
        upstream: &Upstream,
        was_up: Option<bool>,
        history: &mut ProbeHistory,
    ) -> Option<Result<(), ConnectError>> {
        let port_check = connect_to_any(&route.sources, upstream, DialPurpose::PortCheck);
        let port = timeout(self.connect_timeout, port_check).await;
        let port = port
            .unwrap_or_else(|_| Err(route.timeout_error()))
            .map(drop);
        if port.is_err() || route.tls.is_none() {
            history.handshake = None;
            return Some(port);
        }

        let pause = match was_up {
            Some(true) => HANDSHAKE_PAUSE,
            _ => FAILED_HANDSHAKE_PAUSE,
        };
        if history.handshake.is_some_and(|at| at.elapsed() < pause) {
            return None;
        }

        history.handshake = Some(Instant::now());
        let tls = timeout(self.connect_timeout, check_tls(route, upstream)).await;
        Some(tls.unwrap_or(Err(ConnectError::Timeout)))
    }

    fn route_to(&self, broker: &str) -> Option<(&Route, Upstream)> {
        self.routes.iter().find_map(|route| {
            let upstream = match route.destination.upstream() {
                Some(upstream) => (upstream.to_string() == broker).then(|| upstream.clone())?,
                None => {
                    let port = broker.parse::<SocketAddr>().ok()?.port();
                    // The text keeps the scope of a link-local address.
                    let host = broker.rsplit_once(':')?.0.trim_matches(['[', ']']).into();
                    Upstream::new(host, port)
                }
            };
            Some((&**route, upstream))
        })
    }
}

/// Checks TLS. A probe never gets an issued certificate, so a broker that asks for one may refuse it.
async fn check_tls(route: &Route, upstream: &Upstream) -> Result<(), ConnectError> {
    let request = Arc::new(CertificateRequest::default());
    let result = handshake(route, upstream, &request).await;
    let is_refusal = |error: &ConnectError| {
        // A reset can overtake the alert.
        error.may_lack_certificate()
            || matches!(
                error,
                ConnectError::Tls(HandshakeError::Left | HandshakeError::Broke(_))
            )
    };
    match result {
        Err(error) if request.0.load(Relaxed) && is_refusal(&error) => Ok(()),
        result => result,
    }
}

/// Presents no certificate, and records whether the broker has asked for one.
#[derive(Debug, Default)]
struct CertificateRequest(AtomicBool);

impl ResolvesClientCert for CertificateRequest {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.0.store(true, Relaxed);
        None
    }

    fn has_certs(&self) -> bool {
        false
    }
}

/// Completes a TLS handshake as for a client with sizegate's own address, and closes the connection.
async fn handshake(
    route: &Route,
    upstream: &Upstream,
    request: &Arc<CertificateRequest>,
) -> Result<(), ConnectError> {
    let purpose = DialPurpose::Traffic {
        sizes: Default::default(),
        remote_at: None,
    };
    let broker = connect_to_any(&route.sources, upstream, purpose)
        .await?
        .stream;
    let from = broker.local_addr().map_err(ConnectError::Unreachable)?;
    let to = broker.peer_addr().map_err(ConnectError::Unreachable)?;
    let origin = ClientOrigin {
        peer: from,
        destination: to,
        hop: Hop { from, to },
    };

    let config = |tls: &BrokerTls| {
        let mut config = tls.current();
        if tls.has_issuer() && !config.client_auth_cert_resolver.has_certs() {
            let config = Arc::make_mut(&mut config);
            config.client_auth_cert_resolver = request.clone();
            config.resumption = Resumption::disabled();
        }
        Ok(config)
    };

    let mut stream = negotiate(route, broker, &origin, &TlsFields::default(), config).await?;
    // With TLS 1.3, a broker rejects sizegate's certificate only after the handshake. Its alert can
    // still be read if the shutdown fails.
    let _ = stream.shutdown().await;
    match timeout(ALERT_WAIT, stream.read_u8()).await {
        Ok(Err(error)) if fault(&error).is_some() => Err(ConnectError::Tls(error.into())),
        _ => Ok(()),
    }
}

/// How long a request waits for probes. A kubelet's request times out after a second.
const MAX_WAIT: Duration = Duration::from_millis(750);
/// The time between two probes of an unreachable broker that no request asks about.
const RECHECK_PAUSE: Duration = Duration::from_secs(5);
/// The shortest time between two probes of a broker.
const PROBE_PAUSE: Duration = Duration::from_millis(500);
/// The first pause between two checks after a cut. mosquitto restarts within a few milliseconds.
const MIN_CUT_PAUSE: Duration = Duration::from_millis(2);
/// The checks end at this pause. By then, a broker that stops has closed its port.
const MAX_CUT_PAUSE: Duration = Duration::from_secs(2);
/// The shortest time between two TLS handshakes with a reachable broker.
const HANDSHAKE_PAUSE: Duration = Duration::from_mins(1);
/// The pause between two handshakes with a broker whose port is open, but with which TLS has failed.
const FAILED_HANDSHAKE_PAUSE: Duration = Duration::from_secs(5);
/// The time for a broker's alert after the handshake.
const ALERT_WAIT: Duration = Duration::from_millis(500);
