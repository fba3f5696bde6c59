//! The largest sizes that have passed under one rule, each with the time at which it was last seen.
//!
//! A size is kept only while no later one is as large, so the list answers "the largest since" for any time:
//!
//! ```text
//! passed   day 1: 30 MB   day 2: 400 kB   day 60: 450 kB   day 90: 400 kB
//! kept     day 1: 30 MB                   day 60: 450 kB   day 90: 400 kB
//! ```

use std::time::Duration;

use tokio::time::Instant;

/// The largest and oldest first. It has at most one entry for each day of [`MARKED`], and the largest of all.
#[derive(Clone, Debug, Default)]
pub(crate) struct RuleSizes(Vec<DatedSize>);

#[derive(Clone, Copy, Debug)]
pub(crate) struct DatedSize {
    pub(crate) size: u64,
    pub(crate) at: Instant,
}

impl RuleSizes {
    pub(crate) fn add(&mut self, new: DatedSize) {
        // A larger size stands for the rest of its day.
        if self.0.iter().any(|it| {
            it.size > new.size && new.at < it.at + DAY || it.size == new.size && new.at <= it.at
        }) {
            return;
        }
        let largest = self.0.first().map_or(0, |it| it.size);
        self.0.retain(|it| {
            let is_surpassed = it.size <= new.size && it.at < new.at + DAY;
            !is_surpassed && (it.size == largest || it.at.elapsed() <= MARKED)
        });
        self.0
            .insert(self.0.partition_point(|it| it.size > new.size), new);
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = DatedSize> {
        self.0.iter().copied()
    }

    /// The largest size that still causes a mark; 0 if there is none.
    pub(crate) fn largest_recent(&self) -> u64 {
        self.iter()
            .find(|it| it.at.elapsed() <= MARKED)
            .map_or(0, |it| it.size)
    }

    /// The time since a message of at least this size has passed.
    pub(crate) fn age_of(&self, size: u64) -> Option<Duration> {
        self.iter()
            .rfind(|it| it.size >= size)
            .map(|it| it.at.elapsed())
    }
}

const DAY: Duration = Duration::from_hours(24);
/// How long a message marks its rule as `near` or `too low`. A monthly job keeps its mark.
pub(crate) const MARKED: Duration = DAY.saturating_mul(35);
