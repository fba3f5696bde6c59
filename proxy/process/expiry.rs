//! Reports the dates of certificates and revocation lists, when they are loaded and when they expire.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use certs::{CertificateValidity, Lifetime};
use tokio::time::sleep;
use tracing::{info, warn};

use crate::services::Services;
use crate::services::traffic::ProblemKind;
use crate::settings::config::{Expiry, TlsFiles, soon_from};

/// The files in use, and their dates.
pub(super) struct Expiries<'a> {
    files: &'a TlsFiles,
    services: &'a Services,
    /// What has not expired yet, the first to expire last.
    ahead: Vec<Dated>,
}

/// A role, and the dates of its file.
type Dated = (&'static str, Lifetime);

impl<'a> Expiries<'a> {
    /// Logs the dates of the files in use, and updates the metric.
    pub(super) fn report(files: &'a TlsFiles, services: &'a Services) -> Self {
        let mut expiries = Self {
            files,
            services,
            ahead: Vec::new(),
        };
        let now = SystemTime::now();
        for dated in expiries.update(now) {
            log(&dated, now);
        }
        expiries
    }

    /// Logs each expiry when it happens. Never returns, and may be cancelled.
    pub(super) async fn watch<T>(&mut self) -> T {
        while let Some((_, next)) = self.ahead.last() {
            let now = SystemTime::now();
            if let Ok(left) = next.not_after.duration_since(now) {
                sleep(left.min(MAX_SLEEP)).await;
                self.update_urgency(SystemTime::now());
                continue;
            }
            for expired in self.ahead.iter().filter(|(_, it)| it.not_after < now) {
                log(expired, now);
            }
            // In a bundle, another CA is now the next to be logged.
            self.update(now);
        }
        std::future::pending().await
    }

    /// Updates the metric and the problems that change when a certificate begins to expire soon.
    fn update_urgency(&self, now: SystemTime) {
        let all = self.files.lifetimes(now);
        for (role, lifetime) in most_urgent(&all, now) {
            self.services
                .metrics
                .certificate_urgent_expiry(role, lifetime.not_after);
        }

        for (kind, state) in [
            (ProblemKind::CertificateExpired, Expiry::Past),
            (ProblemKind::CertificateExpiresSoon, Expiry::Soon),
        ] {
            let dated = all.iter().filter(|it| Expiry::of(it, now) == state);
            let texts = dated.map(|it| state.text(it));
            self.services.traffic.problems().replace(&kind, texts);
        }
    }

    /// Sets the metrics, and returns the dates of all files.
    fn update(&mut self, now: SystemTime) -> Vec<Dated> {
        let lists = self.files.revocation_lists();
        self.update_urgency(now);
        let certificates = self.files.lifetimes(now).into_iter();
        let certificates = certificates.map(|it| (it.role.as_str(), it));
        let mut all = Vec::new();
        for dated in certificates.chain(lists.map(|it| (LIST, it))) {
            // Two listeners may use the same file.
            if !all.contains(&dated) {
                all.push(dated);
            }
        }

        // Several files may have one role. Each metric ends up with the earliest time.
        let metrics = &self.services.metrics;
        self.ahead.clone_from(&all);
        self.ahead
            .sort_by_key(|(_, lifetime)| Reverse(soon_from(lifetime)));
        for (role, lifetime) in &self.ahead {
            metrics.certificate_expires_soon(role, soon_from(lifetime));
        }
        self.ahead
            .sort_by_key(|(_, lifetime)| Reverse(lifetime.not_after));
        for (role, lifetime) in &self.ahead {
            metrics.certificate_expiry(role, lifetime.not_after);
        }

        self.ahead.retain(|(_, it)| it.not_after >= now);
        all
    }
}

/// For each role, the first to expire of the certificates that expire soon, or else the next one to expire soon.
fn most_urgent(all: &[Lifetime], now: SystemTime) -> BTreeMap<&'static str, &Lifetime> {
    let rank = |lifetime: &Lifetime| (soon_from(lifetime).max(now), lifetime.not_after);
    let mut by_role = BTreeMap::new();
    for lifetime in all {
        let urgent = by_role.entry(lifetime.role.as_str()).or_insert(lifetime);
        if rank(lifetime) < rank(urgent) {
            *urgent = lifetime;
        }
    }
    by_role
}

fn log((role, lifetime): &Dated, now: SystemTime) {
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
const MAX_SLEEP: Duration = Duration::from_mins(1);

#[cfg(test)]
#[test]
fn a_short_lived_certificate_is_the_most_urgent_only_once_it_expires_soon() {
    use certs::CertificateRole::{ClientCa, Server};
    let hour = |hours: u64| SystemTime::UNIX_EPOCH + Duration::from_secs(hours * 3_600);
    let dates = [(Server, 0, 2_160), (Server, 1_990, 2_014), (ClientCa, 0, 1)];
    let all = dates.map(|(role, start, end)| Lifetime {
        role,
        file: "a.crt".into(),
        not_before: hour(start),
        not_after: hour(end),
    });
    for (now, end) in [
        (1_990, 2_160),
        (2_009, 2_160),
        (2_010, 2_014),
        (2_100, 2_014),
    ] {
        let urgent = most_urgent(&all, hour(now))["server"];
        assert_eq!(urgent.not_after, hour(end), "in hour {now}");
    }
}
