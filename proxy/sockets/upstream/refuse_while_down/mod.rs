//! Keeps the ports of a broker's listeners closed while that broker is away (`--on-broker-down refuse`).
//!
//! One task for each broker checks its port, as a probe does, so the broker has nothing to log. `presence` decides what
//! the checks mean, and this file decides when to check.

mod presence;

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

use super::socket::{DialPurpose, open};
use super::stagger::first_connected;
use super::{ConnectError, Route, connect_to_any};
use crate::services::brokers::BrokerStates;
use crate::settings::cli::Upstream;
use crate::sockets::listen::ClosablePort;

/// A broker, and the ports of its listeners.
#[derive(Debug)]
pub(crate) struct BrokerWatch {
    route: Arc<Route>,
    upstream: Upstream,
    /// The broker's address, as in the log.
    broker: String,
    ports: Vec<ClosablePort>,
    states: Arc<BrokerStates>,
    connect_timeout: Duration,
}

impl BrokerWatch {
    /// One watch for each broker of these ports.
    pub(crate) fn for_ports(
        ports: Vec<(ClosablePort, Arc<Route>)>,
        states: &Arc<BrokerStates>,
        connect_timeout: Duration,
    ) -> Vec<Self> {
        let mut watches: Vec<Self> = Vec::new();
        for (port, route) in ports {
            let upstream = route.destination.upstream();
            let upstream = upstream.expect("a closable port has one broker").clone();
            match watches.iter_mut().find(|watch| watch.upstream == upstream) {
                Some(watch) => watch.ports.push(port),
                None => watches.push(Self {
                    route,
                    broker: upstream.to_string(),
                    upstream,
                    ports: vec![port],
                    states: Arc::clone(states),
                    connect_timeout,
                }),
            }
        }
        watches
    }

    /// Opens the ports for the first time, unless the broker is known to be away or has no address yet.
    pub(crate) async fn start(self) -> Self {
        match timeout(START_WAIT, self.find_broker()).await {
            Ok(Err(error)) => self.close_ports(&error),
            // For a container that has not started, Docker asks other name servers, which may fail or stay silent.
            Err(_) if self.route.name().is_some_and(|name| !name.has_resolved()) => {
                self.close_ports(&ConnectError::Resolve(ErrorKind::TimedOut.into()));
            }
            // A broker that has not answered yet may only be busy.
            Ok(Ok(())) | Err(_) => self.open_ports(),
        }
        self
    }

    /// Lets the ports follow the broker. Never returns.
    pub(crate) async fn run(self) {
        let mut is_prompted = false;
        loop {
            // Taken before the check, because a connection that ends during the check may be the first sign.
            let next_sign = self.states.next_sign_of_outage();
            if let Err(error) = self.find_broker().await {
                self.close_ports(&error);
                sleep(presence::CHECK_PAUSE).await;
                continue;
            }
            self.open_ports();
            sleep(MIN_PAUSE).await;
            // A sign is followed by two checks, because a broker may close its connections just before its port.
            is_prompted = !is_prompted && timeout(IDLE_PAUSE, next_sign).await.is_ok();
        }
    }

    async fn find_broker(&self) -> Result<(), ConnectError> {
        let began = Instant::now();
        let check = || {
            let upstream = self.upstream.clone();
            let known = self.route.name().and_then(|name| name.last_known());
            async move {
                // Steady look-ups would load the name service, and keep an address in its caches after a move.
                if let Some(addresses) = known {
                    let check = first_connected(addresses, |it| open(it, DialPurpose::Watch));
                    if matches!(timeout(KNOWN_WAIT, check).await, Ok(Ok(_))) {
                        return Ok(());
                    }
                }
                connect_to_any(&upstream, DialPurpose::Watch)
                    .await
                    .map(drop)
            }
        };
        let has_client_connected = || self.states.was_reached_since(&self.broker, began);
        let found = presence::find(check, has_client_connected, self.connect_timeout).await;
        found.map_err(|error| match error {
            ConnectError::Timeout => self.route.timeout_error(),
            error => error,
        })
    }

    fn close_ports(&self, error: &ConnectError) {
        let (brokers, broker) = (&self.states, &self.broker);
        // No client will show the outage to the states any more.
        brokers.probed(broker, &Err::<(), _>(error));
        for port in &self.ports {
            let listen = port.address();
            match port.close() {
                Ok(()) if brokers.port_closed(listen, format!("{broker}: {error}")) => {
                    warn!(%listen, broker, reason = error.reason(), %error, "port closed");
                }
                Ok(()) => {}
                Err(error) => warn!(%listen, broker, %error, "cannot close port"),
            }
        }
    }

    fn open_ports(&self) {
        let (brokers, broker) = (&self.states, &self.broker);
        for port in &self.ports {
            let listen = port.address();
            match port.open() {
                Ok(()) if brokers.port_opened(listen) => {
                    info!(%listen, broker, "port opened");
                    // With TLS, only a handshake shows that the broker is reachable.
                    if self.route.tls.is_none() {
                        brokers.probed(broker, &Ok::<_, ()>(()));
                    }
                }
                Ok(()) => {}
                Err(error) => {
                    brokers.port_closed(listen, format!("cannot listen again: {error}"));
                    warn!(%listen, broker, %error, "cannot open port");
                }
            }
        }
    }
}

/// The longest time for which a silent broker delays the start.
const START_WAIT: Duration = Duration::from_millis(500);
/// How long the last known address of a name may be silent before the name is looked up again.
const KNOWN_WAIT: Duration = Duration::from_millis(400);
/// The shortest time between two checks, however many connections end.
const MIN_PAUSE: Duration = Duration::from_millis(60);
/// The further time until the next check, if no connection ends.
const IDLE_PAUSE: Duration = Duration::from_millis(500);
