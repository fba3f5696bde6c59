//! The TLS files in use, and how close each is to its expiry. A reload replaces their contents in place.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use certs::{BrokerTls, CertificateValidity, Lifetime, ListenerTls, SkippedSection};

#[derive(Clone, Debug, Default)]
pub(crate) struct TlsFiles {
    /// Listeners with the same files share one entry.
    pub(crate) clients: Vec<Arc<ListenerTls>>,
    pub(crate) upstream: Option<Arc<BrokerTls>>,
}

impl TlsFiles {
    /// The dates of all certificates, each once.
    pub(crate) fn lifetimes(&self, now: SystemTime) -> Vec<Lifetime> {
        let clients = self.clients.iter().map(|tls| tls.lifetimes(now));
        let upstream = self.upstream.iter().map(|tls| tls.lifetimes(now));
        let mut all = Vec::new();
        for lifetime in clients.chain(upstream).flatten() {
            if !all.contains(&lifetime) {
                all.push(lifetime);
            }
        }
        all
    }

    /// The first skipped section of each file, each once.
    pub(crate) fn skipped(&self) -> BTreeSet<SkippedSection> {
        let clients = self.clients.iter().map(|tls| tls.skipped());
        let upstream = self.upstream.iter().map(|tls| tls.skipped());
        clients.chain(upstream).flatten().collect()
    }

    pub(crate) fn revocation_lists(&self) -> impl Iterator<Item = Lifetime> {
        self.clients.iter().flat_map(|tls| tls.revocation_lists())
    }
}

/// How close a certificate is to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expiry {
    NotYetValid,
    Distant,
    Soon,
    Past,
}

impl Expiry {
    pub(crate) fn of(lifetime: &Lifetime, now: SystemTime) -> Self {
        match lifetime.at(now) {
            CertificateValidity::NotYetValid => Self::NotYetValid,
            CertificateValidity::Valid if now < soon_from(lifetime) => Self::Distant,
            CertificateValidity::Valid => Self::Soon,
            CertificateValidity::Expired => Self::Past,
        }
    }

    pub(crate) fn text(self, lifetime: &Lifetime) -> String {
        let (verb, time) = match self {
            Self::NotYetValid => ("is valid only from", lifetime.not_before),
            Self::Distant | Self::Soon => ("expires at", lifetime.not_after),
            Self::Past => ("has expired at", lifetime.not_after),
        };
        format!(
            "a certificate in {} {verb} {}",
            lifetime.file.display(),
            humantime::format_rfc3339_seconds(time)
        )
    }
}

/// The time from which an expiry is [`Expiry::Soon`].
pub(crate) fn soon_from(lifetime: &Lifetime) -> SystemTime {
    let life = lifetime.not_after.duration_since(lifetime.not_before);
    lifetime.not_after - LAST_DAYS.min(life.unwrap_or_default() / PARTS_OF_LIFE)
}

const LAST_DAYS: Duration = Duration::from_hours(7 * 24);
/// Only the last of these parts is a problem, because automatic renewals usually come after two thirds.
const PARTS_OF_LIFE: u32 = 5;

#[cfg(test)]
#[test]
fn an_expiry_is_soon_in_the_last_fifth_of_a_life_and_for_at_most_seven_days() {
    let hour = |hours: u64| SystemTime::UNIX_EPOCH + Duration::from_secs(hours * 3_600);
    for (life, left, expected) in [
        (24, 24, Expiry::Distant),
        (24, 5, Expiry::Distant),
        (24, 4, Expiry::Soon),
        (2_160, 169, Expiry::Distant),
        (2_160, 167, Expiry::Soon),
    ] {
        let lifetime = Lifetime {
            role: certs::CertificateRole::Server,
            file: "server.crt".into(),
            not_before: hour(0),
            not_after: hour(life),
        };
        assert_eq!(
            Expiry::of(&lifetime, hour(life - left)),
            expected,
            "{left} of {life}"
        );
    }
}
