//! A figure for each direction and each span of time. All tables nest them in this order.

pub(super) mod histogram;
pub(super) mod history;
pub(super) mod totals;

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use gate::Meter;
use policy::{Direction, Load};
use serde::{Deserialize, Serialize};

use self::histogram::plausible;
use self::history::{Period, Sums};

/// A value for each direction, for the last hour and for the last day.
pub(crate) type Figures<T> = ByDirection<Latest<T>>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct ByDirection<T> {
    pub(crate) sent: T,
    pub(crate) received: T,
}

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

pub(super) type SharedLoads = ByDirection<SharedLoad>;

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
                self.of(direction).add(*more.of(direction));
            }
        }
    }

    pub(super) fn read(&self) -> Loads {
        Loads::new(|direction| self.of(direction).read())
    }

    pub(super) fn take(&self) -> Loads {
        Loads::new(|direction| self.of(direction).take())
    }
}

impl Loads {
    pub(super) fn of_sums(sums: [Sums; 2]) -> Self {
        let [sent, received] = sums.map(|it| Load {
            messages: it.messages(),
            bytes: it.bytes,
        });
        Self { sent, received }
    }

    pub(super) fn of_turn(meter: &Meter) -> Self {
        let [sent, received] = &meter.messages;
        let [sent_sizes, received_sizes] = &meter.sizes;
        Self {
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

    pub(super) fn at_least(self, other: Self) -> Self {
        Self::new(|direction| self.of(direction).join(*other.of(direction), u64::max))
    }

    pub(crate) fn plus(self, more: Self) -> Self {
        Self::new(|it| self.of(it).join(*more.of(it), u64::saturating_add))
    }

    pub(crate) fn since(self, earlier: Self) -> Self {
        Self::new(|it| self.of(it).join(*earlier.of(it), u64::saturating_sub))
    }

    /// Both directions together.
    pub(super) fn total(self) -> Load {
        self.sent.join(self.received, u64::saturating_add)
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

impl<T> ByDirection<T> {
    pub(crate) fn new(value: impl Fn(Direction) -> T) -> Self {
        Self {
            sent: value(Direction::ToBroker),
            received: value(Direction::ToClient),
        }
    }

    #[inline]
    pub(crate) fn of(&self, direction: Direction) -> &T {
        match direction {
            Direction::ToBroker => &self.sent,
            Direction::ToClient => &self.received,
        }
    }

    #[inline]
    pub(crate) fn of_mut(&mut self, direction: Direction) -> &mut T {
        match direction {
            Direction::ToBroker => &mut self.sent,
            Direction::ToClient => &mut self.received,
        }
    }
}

impl<T: Copy> Figures<T> {
    pub(crate) fn map<S>(self, convert: impl Fn(T) -> S) -> Figures<S> {
        Figures::new(|direction| self.of(direction).map(&convert))
    }

    /// Combines each figure with its counterpart.
    pub(crate) fn join(self, other: Self, join: impl Fn(T, T) -> T) -> Self {
        Self::new(|direction| {
            let (own, other) = (self.of(direction), other.of(direction));
            Latest {
                hour: join(own.hour, other.hour),
                day: join(own.day, other.day),
            }
        })
    }
}
