//! Messages of the last hour and the last day, as differences to a fixed number of earlier sums.

use std::ops::{Add, Sub};
use std::time::Duration;

use gate::Histogram;

use crate::services::traffic::{Count, Figures, Latest, Load, Loads};

/// Messages in one direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sums {
    /// Messages by size, as in [`Histogram::counts`].
    pub counts: [u64; Histogram::BUCKETS],
    /// Their bytes.
    pub bytes: u64,
    /// Messages over a size limit or beyond a rate.
    pub refused: u64,
    /// Those of them that were beyond a rate.
    pub over_rate: u64,
}

impl Sums {
    /// The number of messages.
    pub(crate) fn messages(&self) -> u64 {
        self.counts.iter().sum()
    }

    pub(crate) fn count(self) -> Count {
        Count {
            messages: self.messages(),
            bytes: self.bytes,
            refused: self.refused,
            over_rate: self.over_rate,
        }
    }

    /// The number of messages with more than this many bytes: one of [`Histogram::BOUNDS`].
    pub(crate) fn above(&self, bound: u64) -> u64 {
        let above = self.counts.iter().skip(Histogram::bucket(bound) + 1);
        above.sum()
    }

    /// The number of messages with this many bytes or less, but more than the bound below.
    pub(crate) fn up_to(&self, bound: u64) -> u64 {
        let count = self.counts.get(Histogram::bucket(bound));
        count.copied().unwrap_or_default()
    }

    fn with(mut self, other: Self, change: fn(u64, u64) -> u64) -> Self {
        for (count, other) in self.counts.iter_mut().zip(other.counts) {
            *count = change(*count, other);
        }
        self.bytes = change(self.bytes, other.bytes);
        self.refused = change(self.refused, other.refused);
        self.over_rate = change(self.over_rate, other.over_rate);
        self
    }
}

impl Add for Sums {
    type Output = Self;

    fn add(self, more: Self) -> Self {
        self.with(more, u64::saturating_add)
    }
}

impl Sub for Sums {
    type Output = Self;

    fn sub(self, earlier: Self) -> Self {
        self.with(earlier, u64::saturating_sub)
    }
}

/// The sums at the beginnings of the latest periods, the newest first.
#[derive(Clone, Debug, Default)]
pub(crate) struct History<T> {
    /// Of [`Period::Hour`].
    hour: [T; HOUR_PERIODS],
    /// Of [`Period::Day`].
    day: [T; DAY_PERIODS],
}

impl<T: Copy> History<T> {
    /// Keeps the sums at the beginning of a period.
    pub(crate) fn begin(&mut self, period: Period, sums: T) {
        let slots = match period {
            Period::Hour => &mut self.hour[..],
            Period::Day => &mut self.day[..],
        };
        slots.rotate_right(1);
        if let Some(newest) = slots.first_mut() {
            *newest = sums;
        }
    }

    /// The sums before the last hour and before the last day.
    pub(crate) fn earliest(&self) -> Latest<T> {
        let ([.., hour], [.., day]) = (&self.hour, &self.day);
        Latest {
            hour: *hour,
            day: *day,
        }
    }
}

/// A history of the amount or of the highest value in each period, instead of the sums before it.
impl History<u64> {
    /// Adds to the amount of the current periods.
    pub(crate) fn add(&mut self, amount: u64) {
        let ([hour, ..], [day, ..]) = (&mut self.hour, &mut self.day);
        *hour += amount;
        *day += amount;
    }

    /// The amount of the last hour and of the last day.
    pub(crate) fn sum(&self) -> Latest<u64> {
        Latest {
            hour: self.hour.iter().sum(),
            day: self.day.iter().sum(),
        }
    }

    /// Records a value of the current periods.
    pub(crate) fn raise(&mut self, value: u64) {
        let ([hour, ..], [day, ..]) = (&mut self.hour, &mut self.day);
        *hour = value.max(*hour);
        *day = value.max(*day);
    }

    /// The highest value of the last hour and of the last day.
    pub(crate) fn highest(&self) -> Latest<u64> {
        Latest {
            hour: &self.hour[..],
            day: &self.day[..],
        }
        .map(|slots| slots.iter().copied().max().unwrap_or(0))
    }
}

impl History<Loads> {
    /// The messages of the last hour and of the last day.
    pub(crate) fn loads(&self, now: Loads) -> Figures<Load> {
        Figures::new(|direction| {
            self.earliest()
                .map(|earlier| *now.since(earlier).of(direction))
        })
    }
}

impl History<Sums> {
    /// The messages of the last hour and of the last day.
    pub(crate) fn latest(&self, now: Sums) -> Latest<Sums> {
        self.earliest().map(|earlier| now - earlier)
    }
}

/// Whether the sums of each span may include the period `then`. Both are numbers of a [`Period::Hour`].
pub(crate) fn may_cover(then: Option<u32>, now: u32) -> Latest<bool> {
    Latest::new(|span| {
        let seconds = |then| u64::from(now - then) * Period::Hour.seconds();
        then.is_some_and(|then| seconds(then) < span.kept() as u64 * span.seconds())
    })
}

/// The kind of a period that begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Period {
    /// A part of the last hour.
    Hour,
    /// A part of the last day.
    Day,
}

impl Period {
    pub(crate) const ALL: [Self; 2] = [Self::Hour, Self::Day];

    /// The number of periods that have begun after the first one.
    pub(crate) fn number(self, uptime: Duration) -> u64 {
        uptime.as_secs() / self.seconds()
    }

    /// The periods of this kind in a [`History`].
    pub(crate) fn kept(self) -> usize {
        match self {
            Self::Hour => HOUR_PERIODS,
            Self::Day => DAY_PERIODS,
        }
    }

    /// The time that a [`History`] covers.
    pub(crate) fn covered(self, uptime: Duration) -> Duration {
        let earlier = (self.number(uptime) + 1).saturating_sub(self.kept() as u64);
        uptime - Duration::from_secs(earlier * self.seconds())
    }

    fn seconds(self) -> u64 {
        match self {
            Self::Hour => 20 * 60,
            Self::Day => 4 * 60 * 60,
        }
    }
}

/// Three whole periods and the current one.
pub(crate) const HOUR_PERIODS: usize = 4;
/// Six whole periods and the current one.
const DAY_PERIODS: usize = 7;
