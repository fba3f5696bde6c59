//! The window that a distant sender needs, by what it has recently had in flight.

use std::time::Duration;

use tokio::time::Instant;

/// The bytes of a distant sender in its last round trips.
#[derive(Debug)]
pub(super) struct RecentFlight {
    round_trip: Duration,
    since: Instant,
    bytes: usize,
}

impl RecentFlight {
    pub(super) fn new(round_trip: Duration, now: Instant) -> Self {
        Self {
            round_trip,
            since: now,
            bytes: 0,
        }
    }

    pub(super) fn is_over(&self, now: Instant) -> bool {
        now >= self.since + 2 * self.round_trip
    }

    /// A sender may double its flight with each round trip, and half of a buffer may be the kernel's overhead. The
    /// kernel opens a window only while bytes arrive, so a small buffer has to be two more round trips ahead.
    pub(super) fn wanted_size(&mut self, read: usize, now: Instant) -> usize {
        if self.is_over(now) {
            (self.since, self.bytes) = (now, 0);
        }
        self.bytes += read;
        (16 * self.bytes)
            .min(2 << 20)
            .max(4 * self.bytes)
            .min(MAX_RECEIVE_SIZE)
    }
}

/// Holds all that a Linux sender keeps in flight by default.
const MAX_RECEIVE_SIZE: usize = 8 << 20;
