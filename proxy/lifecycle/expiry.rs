//! Reports the dates of certificates and revocation lists, when they are loaded and when they expire.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use certs::internal::revocation_lists;
use certs::{BrokerTls, CertificateValidity, Lifetime, ListenerTls};
use tokio::time::sleep;
use tracing::{info, warn};

use crate::telemetry::Metrics;

/// The roles and dates of what has not expired yet, the first to expire last.
pub(super) struct Expiries(Vec<(&'static str, Lifetime)>);

impl Expiries {
    /// Logs the dates of the files in use, and updates the metric.
    pub(super) fn report(
        clients: &[Arc<ListenerTls>],
        upstream: Option<&BrokerTls>,
        metrics: &Metrics,
    ) -> Self {
        let lists = clients.iter().flat_map(|it| revocation_lists(it));
        let clients = clients.iter().flat_map(|it| it.lifetimes());
        let certificates = clients.chain(upstream.into_iter().flat_map(BrokerTls::lifetimes));
        let certificates = certificates.map(|it| (it.role.as_str(), it));
        let (mut all, now) = (Vec::new(), SystemTime::now());
        for dated in certificates.chain(lists.map(|it| (LIST, it))) {
            // Two listeners may use the same file.
            if !all.contains(&dated) {
                log(&dated, now);
                all.push(dated);
            }
        }
        // Several files may have one role. The metric ends up with the first to expire.
        all.sort_by_key(|(_, it)| std::cmp::Reverse(it.not_after));
        for (role, lifetime) in &all {
            metrics.certificate_expiry(role, lifetime.not_after);
        }
        all.retain(|(_, it)| it.not_after >= now);
        Self(all)
    }

    /// Logs each expiry when it happens. Never returns, and may be cancelled.
    pub(super) async fn watch<T>(&mut self) -> T {
        while let Some(next @ (_, lifetime)) = self.0.last() {
            let now = SystemTime::now();
            if let Ok(left) = lifetime.not_after.duration_since(now) {
                sleep(left.min(MAX_SLEEP)).await;
            } else {
                log(next, now);
                self.0.pop();
            }
        }
        std::future::pending().await
    }
}

fn log((role, lifetime): &(&str, Lifetime), now: SystemTime) {
    use CertificateValidity::{Expired, NotYetValid, Valid};
    let file = lifetime.file.display();
    let [not_before, not_after] =
        [lifetime.not_before, lifetime.not_after].map(humantime::format_rfc3339_seconds);
    match (*role, lifetime.at(now)) {
        (LIST, Expired) => warn!(role, %file, %not_after, "revocation list expired"),
        (LIST, _) => info!(role, %file, %not_after, "revocation list in force"),
        (_, Valid) => info!(role, %file, %not_after, "certificate in force"),
        (_, Expired) => warn!(role, %file, %not_after, "certificate expired"),
        (_, NotYetValid) => warn!(role, %file, %not_before, "certificate not yet valid"),
    }
}

/// The role of revocation lists.
const LIST: &str = "client-crl";
/// The system's clock may be set while a timer runs.
const MAX_SLEEP: Duration = Duration::from_secs(60);
