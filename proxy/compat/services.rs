//! The released ways to use the shared services, which other programs know as `Metrics`.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use gate::Direction;
use gate::internal::SharedSettings;
use gate::policy::{ByteSize, Limit, Policy, PolicySpec};
use gate::protocols::{Protocol, Settings};
use tokio::net::TcpListener;

use super::telemetry::Metrics;
use crate::services::lifecycle::Lifecycle;
use crate::services::telemetry::{MetricRegistry, ProtocolMetrics, RefusalLog};
use crate::services::traffic::{Sums, Traffic};
use crate::sockets::admin::AdminPort;
use crate::sockets::upstream::BrokerProbes;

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
