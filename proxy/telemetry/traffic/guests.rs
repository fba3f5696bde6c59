//! Remote clients that a broker accepted as `guest` because it saw a loopback address.

use std::net::IpAddr;
use std::sync::Mutex;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use tracing::warn;

use super::{ConnectionFields, lock};

/// The logins of such clients, with the times of the latest login and the latest warning.
#[derive(Debug, Default)]
pub(crate) struct RemoteGuests(Mutex<Option<(RemoteGuestReport, Instant, Instant)>>);

/// The logins as `sizegate top` shows them.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct RemoteGuestReport {
    /// Their number since the start.
    pub(crate) logins: u64,
    /// The address of the latest one.
    pub(crate) peer: IpAddr,
    /// The time since the latest one.
    pub(crate) age_seconds: u64,
}

impl RemoteGuests {
    /// Adds a login, and logs it if a warning is due.
    pub(crate) fn add(&self, fields: &ConnectionFields<'_>) {
        let (mut latest, now) = (lock(&self.0), Instant::now());
        let (logins, warned_at) = latest.map(|(it, _, at)| (it.logins, at)).unzip();
        let warned_at = warned_at.filter(|&at| now < at + WARNING_INTERVAL);
        let report = RemoteGuestReport {
            logins: logins.unwrap_or(0) + 1,
            peer: fields.peer.ip(),
            age_seconds: 0,
        };
        *latest = Some((report, now, warned_at.unwrap_or(now)));
        if warned_at.is_none() {
            let (connection, peer, protocol) = (fields.connection, fields.peer, fields.protocol);
            let hint = "the broker sees all clients as local; add --local-user guest";
            warn!(connection, %peer, protocol, user = "guest", hint, "remote guest accepted");
        }
    }

    /// The logins, if there were any.
    pub(crate) fn report(&self) -> Option<RemoteGuestReport> {
        let (mut report, at, _) = (*lock(&self.0))?;
        report.age_seconds = at.elapsed().as_secs();
        Some(report)
    }
}

const WARNING_INTERVAL: Duration = Duration::from_secs(60);
