//! Tells from the pauses between a consumer's jobs whether it may have a backlog.
//!
//! With a backlog, the broker answers an acknowledgement with the next job at once. A busy machine can lengthen many
//! pauses, and a steady stream has a few short ones by chance, so a third of them decides. A fast stream looks the same.

use std::time::Duration;

use tokio::time::Instant;

/// The pauses of one consumer during a drain.
#[derive(Debug, Default)]
pub(super) struct Pauses {
    /// The start of the current one; none while it has a job.
    since: Option<Instant>,
    /// The recent ones that have ended.
    short: u32,
    long: u32,
}

impl Pauses {
    /// Call this in each turn of a drain.
    pub(super) fn record(&mut self, has_job: bool, now: Instant) {
        if !has_job {
            self.since.get_or_insert(now);
        } else if let Some(since) = self.since.take() {
            let count = if now - since <= SHORT {
                &mut self.short
            } else {
                &mut self.long
            };
            *count = count.saturating_add(1);
        }
    }

    /// Lets only further pauses count.
    pub(super) fn forget(&mut self) {
        (self.short, self.long) = (0, 0);
    }

    /// Until when the next job of a backlog may be on its way; none if it has a job, or shows no backlog.
    pub(super) fn next_job_by(&self) -> Option<Instant> {
        let since = self.since.filter(|_| self.long.div_ceil(2) <= self.short)?;
        Some(since + LONGEST)
    }
}

const SHORT: Duration = Duration::from_millis(10);
/// After this pause, the queue is empty.
const LONGEST: Duration = Duration::from_millis(100);

#[cfg(test)]
#[test]
fn a_third_of_short_pauses_shows_a_backlog() {
    for (milliseconds, has_backlog) in [
        (&[][..], true),
        (&[1, 40, 30], true),
        (&[14, 9, 15, 14], false),
    ] {
        let (mut pauses, mut now) = (Pauses::default(), Instant::now());
        for pause in milliseconds {
            pauses.record(false, now);
            now += Duration::from_millis(*pause);
            pauses.record(true, now);
        }
        pauses.record(false, now);
        assert_eq!(
            pauses.next_job_by().is_some(),
            has_backlog,
            "{milliseconds:?}"
        );
    }
}
