//! Remote clients that a broker accepted as `guest` because it saw a loopback address.

use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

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
    /// Adds a login. Returns whether a warning is due.
    pub(crate) fn add(&self, peer: IpAddr, now: Instant) -> bool {
        let mut latest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let warned_at = latest.map(|latest| latest.warned_at);
        let warned_at = warned_at.filter(|&at| now < at + WARNING_INTERVAL);
        *latest = Some(LatestLogin {
            number: latest.map_or(0, |latest| latest.number) + 1,
            peer,
            at: now,
            warned_at: warned_at.unwrap_or(now),
        });
        warned_at.is_none()
    }

    /// The logins, if there were any.
    pub(crate) fn report(&self) -> Option<RemoteGuestReport> {
        let latest = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        latest.map(|latest| RemoteGuestReport {
            logins: latest.number,
            peer: latest.peer,
            age_seconds: latest.at.elapsed().as_secs(),
        })
    }
}

const WARNING_INTERVAL: Duration = Duration::from_secs(60);
