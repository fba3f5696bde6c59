//! The released types that hold parts of the [`Services`] and of the [`Flags`].

use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use gate::Direction;
use gate::internal::SharedSettings;
use gate::policy::{ByteSize, Limit, Policy, PolicySpec};
use gate::protocols::{OnUnknown, Protocol, ProtocolChoice, Settings};
use tokio::net::{TcpListener, TcpStream};

use crate::admin::AdminPort;
use crate::cli::Flags;
use crate::lifecycle::Lifecycle;
use crate::memory::Memory;
use crate::pending::PendingClients;
use crate::quotas::QuotaUsage;
use crate::relay::{Relay, serve_client};
use crate::services::Services;
use crate::telemetry::{MetricRegistry, Metrics, ProtocolMetrics, RefusalLog, Sums, Traffic};
use crate::upstream::{BrokerProbes, Route};

/// State and settings that all connections share. [`Config`](crate::config::Config) explains most of the fields.
#[derive(Debug)]
pub struct RelayContext {
    pub settings: Arc<Settings>,
    pub protocol: ProtocolChoice,
    pub on_unknown: OnUnknown,
    pub max_connections: Option<NonZeroUsize>,
    pub handshake_timeout: Duration,
    pub connect_timeout: Duration,
    pub linger: Duration,
    pub metrics: Arc<Metrics>,
    pub lifecycle: Arc<Lifecycle>,
    pub client_counts: Arc<ClientCounts>,
}

/// The numbers of clients in each state, and the memory that they share.
#[derive(Debug, Default)]
pub struct ClientCounts {
    pending: Arc<PendingClients>,
    quotas: Arc<QuotaUsage>,
    memory: Arc<Memory>,
}

impl ClientCounts {
    /// Clients without a broker connection: each will need another socket.
    pub fn without_broker(&self) -> u64 {
        self.pending.without_broker()
    }
}

/// Serves one client in a task on this thread. A panic ends only this connection.
pub fn serve(shared: &Arc<RelayContext>, route: &Arc<Route>, client: TcpStream, peer: SocketAddr) {
    serve_client(&Arc::new(resolve(shared)), route, None, None, client, peer);
}

fn resolve(shared: &RelayContext) -> Relay {
    Relay {
        has_issuer: shared.settings.policy.has_issuer(),
        services: Arc::new(Services {
            lifecycle: Arc::clone(&shared.lifecycle),
            pending_clients: Arc::clone(&shared.client_counts.pending),
            quotas: Arc::clone(&shared.client_counts.quotas),
            memory: Arc::clone(&shared.client_counts.memory),
            ..shared.metrics.with_settings(&shared.settings)
        }),
        flags: Flags {
            protocol: shared.protocol,
            on_unknown: shared.on_unknown,
            max_connections: shared.max_connections.map_or(0, NonZeroUsize::get),
            handshake_timeout: shared.handshake_timeout,
            connect_timeout: shared.connect_timeout,
            linger: shared.linger,
            ..Flags::default()
        },
    }
}

/// Answers requests until the task ends. `/brokerz` reports only what the attempts of clients have shown.
pub async fn serve_admin(listener: TcpListener, metrics: Arc<Metrics>, lifecycle: Arc<Lifecycle>) {
    let brokers = BrokerProbes::new(Vec::new(), Arc::clone(&metrics.brokers), Duration::ZERO);
    let mut services = metrics;
    Arc::make_mut(&mut services).lifecycle = lifecycle;
    AdminPort { services, brokers }.serve(listener).await;
}

impl Metrics {
    pub fn new(
        protocols: &[Protocol],
        vhosts: &[&str],
        groups: &[&str],
    ) -> prometheus::Result<Self> {
        let registry = MetricRegistry::new(protocols.iter().map(|it| (it.name, it.metrics)), None)?;
        registry.add_labels(vhosts, groups);
        // Nothing reads these, because each released type that needs settings brings its own.
        let none = Limit::new(ByteSize(0), "");
        let unused = Settings::new(Policy::compile(&PolicySpec::new(none.clone(), none)));
        Ok(Self::around(registry, SharedSettings::new(unused)))
    }

    pub(crate) fn with_settings(&self, settings: &Arc<Settings>) -> Self {
        Self {
            settings: SharedSettings::new(Arc::clone(settings)),
            ..self.clone()
        }
    }

    pub fn refusals(&self) -> &RefusalLog {
        &self.refusals
    }

    pub fn traffic(&self) -> &Traffic {
        &self.traffic
    }

    pub fn upstream_reached(&self) {
        self.metrics.families.upstream_up.set(1);
    }

    pub fn upstream_unreachable(&self) {
        self.metrics.families.upstream_up.set(0);
    }

    pub fn add_labels(&self, vhosts: &[&str], groups: &[&str]) {
        self.metrics.add_labels(vhosts, groups);
    }

    pub fn sums(&self) -> [Sums; 2] {
        self.metrics.sums()
    }

    pub fn protocol(&self, name: &str) -> Arc<ProtocolMetrics> {
        self.metrics.protocol(name)
    }

    pub fn forwarded(&self, direction: Direction, bytes: u64) {
        self.metrics.forwarded(direction, bytes);
    }

    pub fn is_upstream_up(&self) -> bool {
        self.metrics.is_upstream_up()
    }

    pub fn active_connections(&self) -> u64 {
        self.metrics.active_connections()
    }

    pub fn upstream_error(&self, reason: &'static str) {
        self.metrics.upstream_error(reason);
    }

    pub fn certificate_expiry(&self, role: &'static str, not_after: SystemTime) {
        self.metrics.certificate_expiry(role, not_after);
    }

    pub fn certificates_reloaded(&self) {
        self.metrics.certificates_reloaded.inc();
    }

    pub fn certificates_not_reloaded(&self) {
        self.metrics.certificates_not_reloaded.inc();
    }

    pub fn limits_read(&self) {
        self.metrics.limits_read();
    }

    pub fn limits_not_reloaded(&self) {
        self.metrics.limits_not_reloaded();
    }

    pub fn draining(&self) {
        self.metrics.families.draining.set(1);
    }
}

#[cfg(test)]
#[test]
#[allow(deprecated, reason = "an embedder sets the issuer in this way")]
fn the_issuer_of_a_context_outlasts_settings_without_one() {
    use crate::traffic::tests::unlimited;
    let context = RelayContext {
        settings: Arc::new(Settings::new(unlimited().with_issuer())),
        protocol: ProtocolChoice::Auto,
        on_unknown: OnUnknown::Close,
        max_connections: None,
        handshake_timeout: Duration::MAX,
        connect_timeout: Duration::MAX,
        linger: Duration::MAX,
        metrics: Arc::new(Metrics::new(&[], &[], &[]).unwrap()),
        lifecycle: Arc::default(),
        client_counts: Arc::default(),
    };
    context.settings.replace(Settings::new(unlimited()));
    assert!(resolve(&context).has_issuer);
}
