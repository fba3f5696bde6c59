//! Keeps the ports of a broker's listeners closed while that broker is away (`--on-broker-down refuse`).
//!
//! One task for each broker checks its port, as a probe does, so the broker has nothing to log. `presence` decides what
//! the checks mean, and this file decides when to check:
//!
//! | the port is | on loopback | elsewhere |
//! | --- | --- | --- |
//! | open | twice a second, and after a sign of an outage | after such a sign, and after each 15 s without a client |
//! | closed | each millisecond | soon at first, and then five times a second |
//!
//! Over a network, frequent checks would cost traffic, fill logs and trip firewalls. A connected client needs none,
//! because the end of its connection is a sign.

mod presence;

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use tokio::select;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::{info, warn};

use self::presence::{CHECK_PAUSE, Doubt};
use super::socket::DialPurpose;
use super::stagger::first_connected;
use super::{ConnectError, Route, connect_to_any, is_on_loopback};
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
    signs_of_outage: Arc<Notify>,
    /// How long the broker may be silent.
    patience: Duration,
    /// None while the ports are open.
    closed_since: Option<Instant>,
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
                    signs_of_outage: states.signs_of_outage(upstream.to_string()),
                    upstream,
                    ports: vec![port],
                    states: Arc::clone(states),
                    patience: connect_timeout.max(MIN_PATIENCE),
                    closed_since: None,
                }),
            }
        }
        watches
    }

    /// Opens the ports for the first time, unless the broker is known to be away or has no address yet.
    pub(crate) async fn start(mut self) -> Self {
        match timeout(START_WAIT, self.find_broker()).await {
            Ok(Err(error)) => self.close_ports(&error),
            // For a container that has not started, Docker asks other name servers, which may fail or stay silent.
            Err(_) if self.route.name().is_some_and(|name| !name.has_resolved()) => {
                self.close_ports(&ConnectError::Resolve(ErrorKind::TimedOut.into()));
            }
            Ok(Ok(())) => self.open_ports(),
            // A broker that has not answered yet may only be busy, so the checks go on.
            Err(_) => {
                self.open_ports();
                self.signs_of_outage.notify_one();
            }
        }
        self
    }

    /// Lets the ports follow the broker. Never returns.
    pub(crate) async fn run(mut self) {
        let mut is_prompted = false;
        loop {
            match self.closed_since {
                Some(since) => sleep(self.pause_in_outage(since.elapsed())).await,
                None => {
                    sleep(MIN_PAUSE).await;
                    // A sign is followed by two checks, because a broker may close its connections just before its port.
                    is_prompted = !is_prompted && self.await_sign().await;
                }
            }
            match self.find_broker().await {
                Ok(()) => self.open_ports(),
                Err(error) => self.close_ports(&error),
            }
        }
    }

    /// Waits until a check is due. Returns whether a sign of an outage is the reason.
    async fn await_sign(&self) -> bool {
        let sign = self.signs_of_outage.notified();
        // A port that could not be opened again has to be tried without a sign.
        if is_on_loopback(&self.upstream) || !self.ports.iter().all(ClosablePort::is_open) {
            return timeout(IDLE_PAUSE, sign).await.is_ok();
        }
        select! {
            () = sign => true,
            () = idleness(|| self.states.last_seen(&self.broker)) => false,
        }
    }

    /// A program that waits for the broker's start connects within milliseconds. Over a network, the pause prolongs an
    /// outage by at most a quarter.
    fn pause_in_outage(&self, age: Duration) -> Duration {
        match is_on_loopback(&self.upstream) {
            true => NEXT_TICK,
            false => (age / 4).clamp(NEXT_TICK, CHECK_PAUSE),
        }
    }

    async fn find_broker(&self) -> Result<(), ConnectError> {
        let began = Instant::now();
        let check = || check(Arc::clone(&self.route), self.upstream.clone());
        let has_client_connected = || self.states.was_reached_since(&self.broker, began);
        let doubt = Doubt {
            refusals: self.closed_since.map_or(MAX_REFUSALS, |_| 1),
            silence: self.patience,
        };
        let found = presence::find(check, has_client_connected, doubt).await;
        found.map_err(|error| match error {
            ConnectError::Timeout => self.route.timeout_error(),
            error => error,
        })
    }

    fn close_ports(&mut self, error: &ConnectError) {
        self.closed_since.get_or_insert_with(Instant::now);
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

    fn open_ports(&mut self) {
        self.closed_since = None;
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

/// Waits until no client has seen the broker for [`DISTANT_PAUSE`].
async fn idleness(last_seen: impl Fn() -> Option<Instant>) {
    let mut seen = Instant::now();
    loop {
        sleep_until(seen + DISTANT_PAUSE).await;
        match last_seen() {
            Some(later) if later > seen => seen = later,
            _ => return,
        }
    }
}

/// Checks the broker's port once.
async fn check(route: Arc<Route>, upstream: Upstream) -> Result<(), ConnectError> {
    // Steady look-ups would load the name service, and keep an address in its caches after a move.
    if let Some(name) = route.name()
        && let Some(addresses) = name.last_known()
    {
        let open = |address| route.sources.open(address, DialPurpose::Watch);
        if let Ok(result) = timeout(KNOWN_WAIT, first_connected(addresses, open)).await
            && (result.is_ok() || name.is_checked())
        {
            return result.map(drop);
        }
    }
    let by_name = connect_to_any(&route.sources, &upstream, DialPurpose::Watch);
    by_name.await.map(drop)
}

/// So many refusals without a success between them close the ports. An address that stands for three brokers, of which
/// one is dead, passes all but one in 59,000 such trials.
const MAX_REFUSALS: u32 = 10;
/// A client's kernel bridges a silent link, but gives up at a closed port. So a silence has to last this long.
const MIN_PATIENCE: Duration = Duration::from_secs(30);
/// The timer ticks each millisecond, and rounds up. A pause of a whole millisecond would last for two ticks.
const NEXT_TICK: Duration = Duration::from_micros(1);
/// The longest time for which a silent broker delays the start.
const START_WAIT: Duration = Duration::from_millis(500);
/// How long the last known address of a name may be silent before the name is looked up again.
const KNOWN_WAIT: Duration = Duration::from_millis(400);
/// The shortest time between two checks of an open port, however many connections end.
const MIN_PAUSE: Duration = Duration::from_millis(60);
/// The further time until the next check on loopback, if no connection ends.
const IDLE_PAUSE: Duration = Duration::from_millis(500);
/// The same over a network. `ufw limit` locks out an address at six connections in 30 s.
const DISTANT_PAUSE: Duration = Duration::from_secs(15);

#[cfg(test)]
mod tests {
    use prometheus::{IntCounter, IntGauge};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_distant_broker_is_checked_only_after_a_time_without_a_client() {
        // The seconds at which a client comes and leaves, and that of the check.
        for (visit, expected) in [(None, 15), (Some((10, 11)), 25), (Some((1, 100)), 105)] {
            let gauge = IntGauge::new("up", "up").unwrap();
            let states = BrokerStates::new(gauge, IntCounter::new("bytes", "bytes").unwrap());
            let start = Instant::now();
            let client = async {
                let Some((comes, leaves)) = visit else { return };
                sleep_until(start + Duration::from_secs(comes)).await;
                states.dialled("b", &Ok::<_, ()>(()));
                let attendance = states.accepted("b", "mqtt");
                // The notes about its messages outlast a client.
                std::mem::forget(Arc::clone(attendance.broker()));
                sleep_until(start + Duration::from_secs(leaves)).await;
            };
            let _other = states.accepted("another broker", "mqtt");
            let check = async {
                idleness(|| states.last_seen("b")).await;
                start.elapsed().as_secs()
            };
            assert_eq!(tokio::join!(client, check).1, expected);
        }
    }
}
