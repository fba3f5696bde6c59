//! A figure for each direction and each span of time. All tables nest them in this order.

pub(super) mod histogram;
pub(super) mod history;
pub(super) mod totals;

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use policy::{ByDirection, Direction, Load};
use serde::{Deserialize, Serialize};

use self::history::{Period, Sums};

/// A value for each direction, for the last hour and for the last day.
pub(crate) type Figures<T> = ByDirection<Latest<T>>;

/// A value for the last hour and one for the last day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Latest<T> {
    /// For the last hour.
    pub hour: T,
    /// For the last day.
    pub day: T,
}

/// Some messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Count {
    pub(crate) messages: u64,
    pub(crate) bytes: u64,
    /// Those of the messages that were over a size limit or beyond a rate.
    pub(crate) refused: u64,
    /// Those of `refused` that were beyond a rate.
    #[serde(default, skip_serializing_if = "is_zero")]
    #[cfg_attr(test, ts(as = "Option<u64>"))]
    pub(crate) over_rate: u64,
}

impl Count {
    pub(crate) fn plus(self, more: Self) -> Self {
        self.join(more, u64::saturating_add)
    }

    pub(crate) fn minus(self, part: Self) -> Self {
        self.join(part, u64::saturating_sub)
    }

    /// The messages over a size limit.
    pub(crate) fn oversized(self) -> u64 {
        self.refused.saturating_sub(self.over_rate)
    }

    fn join(self, other: Self, join: fn(u64, u64) -> u64) -> Self {
        Self {
            messages: join(self.messages, other.messages),
            bytes: join(self.bytes, other.bytes),
            refused: join(self.refused, other.refused),
            over_rate: join(self.over_rate, other.over_rate),
        }
    }
}

pub(crate) fn is_zero(number: &u64) -> bool {
    *number == 0
}

pub(crate) type Loads = ByDirection<Load>;

/// A [`Load`] to which several threads add.
#[derive(Debug, Default)]
pub(super) struct SharedLoad {
    messages: AtomicU64,
    bytes: AtomicU64,
}

#[derive(Debug, Default)]
pub(super) struct SharedLoads(ByDirection<SharedLoad>);

impl SharedLoad {
    pub(super) fn add(&self, more: Load) {
        self.messages.fetch_add(more.messages, Relaxed);
        self.bytes.fetch_add(more.bytes, Relaxed);
    }

    pub(super) fn set(&self, load: Load) {
        self.messages.store(load.messages, Relaxed);
        self.bytes.store(load.bytes, Relaxed);
    }

    pub(super) fn read(&self) -> Load {
        Load {
            messages: self.messages.load(Relaxed),
            bytes: self.bytes.load(Relaxed),
        }
    }

    pub(super) fn take(&self) -> Load {
        Load {
            messages: self.messages.swap(0, Relaxed),
            bytes: self.bytes.swap(0, Relaxed),
        }
    }
}

impl SharedLoads {
    pub(super) fn add(&self, direction: Direction, more: Load) {
        self.0.of(direction).add(more);
    }

    pub(super) fn read(&self) -> Loads {
        Loads::new(|direction| self.0.of(direction).read())
    }
}

pub(super) fn loads_of_sums(sums: [Sums; 2]) -> Loads {
    let [sent, received] = sums.map(|it| Load {
        messages: it.messages(),
        bytes: it.bytes,
    });
    Loads { sent, received }
}

impl<T> Latest<T> {
    pub(super) fn new(value: impl Fn(Period) -> T) -> Self {
        Self {
            hour: value(Period::Hour),
            day: value(Period::Day),
        }
    }

    pub(crate) fn map<S>(self, convert: impl Fn(T) -> S) -> Latest<S> {
        Latest {
            hour: convert(self.hour),
            day: convert(self.day),
        }
    }

    pub(super) fn of(&self, period: Period) -> &T {
        match period {
            Period::Hour => &self.hour,
            Period::Day => &self.day,
        }
    }

    pub(super) fn of_mut(&mut self, period: Period) -> &mut T {
        match period {
            Period::Hour => &mut self.hour,
            Period::Day => &mut self.day,
        }
    }
}

/// Combines each figure with its counterpart.
pub(crate) fn join_figures<T: Copy>(
    one: Figures<T>,
    other: Figures<T>,
    join: impl Fn(T, T) -> T,
) -> Figures<T> {
    Figures::new(|direction| {
        Latest::new(|period| {
            join(
                *one.of(direction).of(period),
                *other.of(direction).of(period),
            )
        })
    })
}
