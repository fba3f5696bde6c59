//! The window that a distant sender needs, by what it has recently had in flight.

use std::time::Duration;

use tokio::time::Instant;

/// The bytes of a distant sender in its last round trips.
#[derive(Debug)]
pub(super) struct RecentFlight {
    round_trip: Duration,
    since: Instant,
    bytes: usize,
    /// The bytes for each round trip before `since`. It is an average, because bytes that have gathered are read at once.
    last_flight: usize,
}

impl RecentFlight {
    pub(super) fn new(round_trip: Duration, now: Instant) -> Self {
        Self {
            round_trip,
            since: now,
            bytes: 0,
            last_flight: FIRST_FLIGHT,
        }
    }

    pub(super) fn is_over(&self, now: Instant) -> bool {
        now >= self.since + 2 * self.round_trip
    }

    /// The buffer in which the sender keeps its speed while some bytes stay unread. Half of it may be the kernel's overhead.
    pub(super) fn needed_size(&self, unread: usize) -> usize {
        2 * (self.last_flight + unread)
    }

    /// A sender may double its flight with each round trip, and half of a buffer may be the kernel's overhead. The
    /// kernel opens a window only while bytes arrive, so a small buffer has to be two more round trips ahead.
    pub(super) fn wanted_size(&mut self, read: usize, now: Instant) -> usize {
        if self.is_over(now) {
            let round_trips = (now - self.since).div_duration_f64(self.round_trip);
            let flight = (self.bytes as f64 / round_trips) as usize;
            // One pause, as between two messages, does not show that the sender has become slow.
            self.last_flight = flight.max(self.last_flight / 2);
            (self.since, self.bytes) = (now, 0);
        }
        self.bytes += read;
        (16 * self.bytes)
            .min(2 << 20)
            .max(4 * self.bytes)
            .min(MAX_RECEIVE_SIZE)
    }
}

/// TCP begins with ten segments (RFC 6928).
const FIRST_FLIGHT: usize = 14_600;
/// Holds all that a Linux sender keeps in flight by default.
const MAX_RECEIVE_SIZE: usize = 8 << 20;
