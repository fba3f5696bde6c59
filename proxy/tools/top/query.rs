//! What the operator has chosen to see, in all views.

use policy::Direction;

use crate::services::traffic::{Latest, Load};
use crate::tools::report::SPAN_SECONDS;

#[derive(Clone, Debug)]
pub(super) struct Query {
    pub(super) filter: String,
    pub(super) span: Span,
    pub(super) sort: Sort,
    /// The messages that sizes, limits, rates and the timeline describe.
    pub(super) direction: Direction,
}

impl Query {
    pub(super) fn new(filter: &str, sort: Sort) -> Self {
        Self {
            filter: filter.to_owned(),
            span: Span::Hour,
            sort,
            direction: Direction::ToBroker,
        }
    }

    /// The direction in a title.
    pub(super) fn verb(&self) -> &'static str {
        match self.direction {
            Direction::ToBroker => "sent",
            Direction::ToClient => "received",
        }
    }

    /// What the timeline counts. It follows the order of users and clients.
    pub(super) fn measure(&self) -> Measure {
        match self.sort {
            Sort::Now(measure) => measure,
            Sort::Messages | Sort::PerSecond => Measure::Messages,
            Sort::Bytes
            | Sort::OverLimit
            | Sort::Largest
            | Sort::Share
            | Sort::Logins
            | Sort::Connections => Measure::Bytes,
        }
    }
}

/// A time that sums cover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Span {
    Hour,
    Day,
}

impl Span {
    pub(super) fn seconds(self) -> u64 {
        *self.of(&SPAN_SECONDS)
    }

    /// The length of a slot in its timeline.
    pub(super) fn slot_seconds(self) -> u64 {
        match self {
            Self::Hour => 60,
            Self::Day => 1_200,
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Hour => "hour",
            Self::Day => "day",
        }
    }

    pub(super) fn of<T>(self, latest: &Latest<T>) -> &T {
        match self {
            Self::Hour => &latest.hour,
            Self::Day => &latest.day,
        }
    }
}

/// The order of users, clients and addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sort {
    Now(Measure),
    Bytes,
    Messages,
    PerSecond,
    OverLimit,
    Largest,
    Share,
    Logins,
    Connections,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Measure {
    Bytes,
    Messages,
}

impl Measure {
    pub(super) fn of(self, load: Load) -> u64 {
        self.pick(load.bytes, load.messages)
    }

    pub(super) fn pick<T>(self, bytes: T, messages: T) -> T {
        match self {
            Self::Bytes => bytes,
            Self::Messages => messages,
        }
    }
}
