//! Tells from the pauses between a consumer's jobs whether it may have a backlog.
//!
//! With a backlog, the broker answers an acknowledgement with the next job at once. A busy machine can lengthen any one
//! pause, so only the shortest recent one counts.

use std::time::Duration;

use tokio::time::Instant;

/// The pauses of one consumer during a drain.
#[derive(Debug, Default)]
pub(super) struct Pauses {
    /// The start of the current one; none while it has a job.
    since: Option<Instant>,
    /// Whether one of the recent ones was short; none if none has ended.
    was_short: Option<bool>,
}

impl Pauses {
    /// Call this in each turn of a drain.
    pub(super) fn record(&mut self, has_job: bool, now: Instant) {
        if !has_job {
            self.since.get_or_insert(now);
        } else if let Some(since) = self.since.take() {
            *self.was_short.get_or_insert(false) |= now - since <= SHORT;
        }
    }

    /// Lets only further pauses count.
    pub(super) fn forget(&mut self) {
        self.was_short = None;
    }

    /// Until when the next job of a backlog may be on its way; none if it has a job, or shows no backlog.
    pub(super) fn next_job_by(&self) -> Option<Instant> {
        let since = self.since.filter(|_| self.was_short != Some(false))?;
        Some(since + LONGEST)
    }
}

const SHORT: Duration = Duration::from_millis(10);
/// After this pause, the queue is empty.
const LONGEST: Duration = Duration::from_millis(100);
