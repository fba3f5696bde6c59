//! How long a client has needed for its jobs since the shutdown began.
//!
//! A job that still runs at the end of `--drain-timeout` runs twice, so a client should not begin one shortly before.

use std::time::Duration;

use gate::internal::ConsumerStatus;
use tokio::time::Instant;

/// The periods in which a client has held jobs.
#[derive(Debug, Default)]
pub(super) struct JobTimes {
    /// The beginning of the current period.
    busy_since: Option<Instant>,
    /// The longest period that is over.
    longest: Duration,
}

impl JobTimes {
    /// Call this after each turn of the connection.
    pub(super) fn observe(&mut self, consumers: ConsumerStatus, now: Instant) {
        if consumers.has_open_jobs {
            self.busy_since.get_or_insert(now);
        } else if let Some(since) = self.busy_since.take() {
            self.longest = self.longest.max(now - since);
        }
    }

    /// Whether a further job should begin with this time left.
    pub(super) fn fit_into(&self, time: Duration) -> bool {
        self.longest.mul_f32(MARGIN).min(MAX_RESERVE) < time
    }
}

/// Jobs vary, and the first one may have begun before the shutdown.
const MARGIN: f32 = 1.5;
/// A queue's only consumer loses the jobs that it could have done in this time. That is worse than repeating a long job.
const MAX_RESERVE: Duration = Duration::from_secs(5);

#[cfg(test)]
#[test]
fn a_further_job_needs_half_as_much_time_again_as_the_longest_one() {
    let start = Instant::now();
    let mut times = JobTimes::default();
    for (second, has_open_jobs) in [(0, true), (1, true), (3, false), (9, true), (10, false)] {
        let consumers = ConsumerStatus {
            has_open_jobs,
            ..ConsumerStatus::default()
        };
        times.observe(consumers, start + Duration::from_secs(second));
    }
    assert!(times.fit_into(Duration::from_secs(5)));
    assert!(!times.fit_into(Duration::from_secs(4)));

    // One long job must not cost the whole backlog.
    times.longest = Duration::from_secs(11);
    assert!(times.fit_into(Duration::from_secs(6)));
}
