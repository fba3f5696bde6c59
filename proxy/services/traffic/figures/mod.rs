//! A figure for each direction and each span of time. All tables nest them in this order.

pub(super) mod histogram;
pub(super) mod history;
pub(super) mod totals;

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use gate::Meter;
use policy::{ByDirection, Direction, Load};
use serde::{Deserialize, Serialize};

use self::histogram::plausible;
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
pub(crate) struct Count<T = u64> {
    pub(crate) messages: T,
    pub(crate) bytes: T,
    /// Those of the messages that were over their limit.
    pub(crate) refused: T,
}

impl Count {
    pub(crate) fn plus(self, more: Self) -> Self {
        Self {
            messages: self.messages.saturating_add(more.messages),
            bytes: self.bytes.saturating_add(more.bytes),
            refused: self.refused.saturating_add(more.refused),
        }
    }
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
    pub(super) fn add(&self, more: Loads) {
        for direction in Direction::ALL {
            if more.of(direction).messages > 0 {
                self.0.of(direction).add(*more.of(direction));
            }
        }
    }

    pub(super) fn read(&self) -> Loads {
        Loads::new(|direction| self.0.of(direction).read())
    }

    pub(super) fn take(&self) -> Loads {
        Loads::new(|direction| self.0.of(direction).take())
    }
}

pub(super) fn loads_of_sums(sums: [Sums; 2]) -> Loads {
    let [sent, received] = sums.map(|it| Load {
        messages: it.messages(),
        bytes: it.bytes,
    });
    Loads { sent, received }
}

pub(super) fn loads_of_turn(meter: &Meter) -> Loads {
    let [sent, received] = &meter.messages;
    let [sent_sizes, received_sizes] = &meter.sizes;
    Loads {
        sent: Load {
            messages: sent.iter().sum(),
            bytes: plausible(sent_sizes.sum),
        },
        received: Load {
            messages: received.iter().sum(),
            bytes: plausible(received_sizes.sum),
        },
    }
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
