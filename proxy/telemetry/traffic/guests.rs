//! Remote clients that a broker accepted as `guest` because it saw a loopback address.

use std::net::IpAddr;
use std::sync::Mutex;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use tracing::warn;

use super::{ConnectionFields, lock};

/// The logins of such clients.
#[derive(Debug, Default)]
pub(crate) struct RemoteGuests(Mutex<Option<LatestLogin>>);

#[derive(Clone, Copy, Debug)]
struct LatestLogin {
    number: u64,
    peer: IpAddr,
    at: Instant,
    warned_at: Instant,
}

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
        let (peer, now) = (fields.peer.ip(), Instant::now());
        let mut latest = lock(&self.0);
        let warned_at = latest.map(|latest| latest.warned_at);
        let warned_at = warned_at.filter(|&at| now < at + WARNING_INTERVAL);
        *latest = Some(LatestLogin {
            number: latest.map_or(0, |latest| latest.number) + 1,
            peer,
            at: now,
            warned_at: warned_at.unwrap_or(now),
        });
        if warned_at.is_none() {
            let (connection, peer, protocol) = (fields.connection, fields.peer, fields.protocol);
            let hint = "the broker sees all clients as local; add --local-user guest";
            warn!(connection, %peer, protocol, user = "guest", hint, "remote guest accepted");
        }
    }

    /// The logins, if there were any.
    pub(crate) fn report(&self) -> Option<RemoteGuestReport> {
        let latest = *lock(&self.0);
        latest.map(|latest| RemoteGuestReport {
            logins: latest.number,
            peer: latest.peer,
            age_seconds: latest.at.elapsed().as_secs(),
        })
    }
}

const WARNING_INTERVAL: Duration = Duration::from_secs(60);
