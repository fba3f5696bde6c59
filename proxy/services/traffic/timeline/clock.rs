//! Converts the uptime to the time of day, so that the timeline's slots begin with the minutes of the clock.
//!
//! All tables count in uptime, which never jumps. The system's clock may be set at any time, for example right after a
//! host without a battery has booted. So the time of the start is corrected whenever the two disagree.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WallClock {
    /// The time from 1970 to the start, as the system's clock counts now.
    started: Duration,
}

impl WallClock {
    /// The clock that shows `now` at this uptime.
    pub(crate) fn new(now: SystemTime, uptime: Duration) -> Self {
        let since_1970 = now.duration_since(UNIX_EPOCH).unwrap_or_default();
        Self {
            started: since_1970.saturating_sub(uptime),
        }
    }

    /// Adopts another reading, unless that differs only by the time that a reading takes.
    pub(crate) fn follow(&mut self, reading: Self) {
        if self.started.abs_diff(reading.started) > MAX_JITTER {
            *self = reading;
        }
    }

    /// The seconds since 1970 at an uptime.
    pub(crate) fn seconds_at(self, uptime: Duration) -> u64 {
        (self.started + uptime).as_secs()
    }

    /// How long the clock's current second, minute or other `unit` has lasted at an uptime.
    pub(crate) fn part_of(self, unit: Duration, uptime: Duration) -> Duration {
        let nanos = (self.started + uptime).as_nanos() % unit.as_nanos();
        Duration::from_nanos(nanos as u64)
    }
}

const MAX_JITTER: Duration = Duration::from_millis(500);
