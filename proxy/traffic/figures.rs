//! A figure for each direction and each span of time. All tables nest them in this order.

use gate::Direction;

/// A value for each direction, for the last hour and for the last day.
pub(crate) type Figures<T> = ByDirection<BySpan<T>>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ByDirection<T> {
    pub(crate) sent: T,
    pub(crate) received: T,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct BySpan<T> {
    pub(crate) hour: T,
    pub(crate) day: T,
}

/// Some messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally<T = u64> {
    pub(crate) messages: T,
    pub(crate) bytes: T,
    /// Those of the messages that were over their limit.
    pub(crate) over_limit: T,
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
}

impl<T: Copy> Figures<T> {
    /// Combines each figure with its counterpart.
    pub(crate) fn join(self, other: Self, join: impl Fn(T, T) -> T) -> Self {
        Self::new(|direction| {
            let (own, other) = (self.of(direction), other.of(direction));
            BySpan {
                hour: join(own.hour, other.hour),
                day: join(own.day, other.day),
            }
        })
    }
}

impl<T> From<[T; 2]> for BySpan<T> {
    fn from([hour, day]: [T; 2]) -> Self {
        Self { hour, day }
    }
}

/// The released items have arrays.
impl<T> From<[[T; 2]; 2]> for Figures<T> {
    fn from([sent, received]: [[T; 2]; 2]) -> Self {
        Self {
            sent: sent.into(),
            received: received.into(),
        }
    }
}

impl<T> From<Figures<T>> for [[T; 2]; 2] {
    fn from(ByDirection { sent, received }: Figures<T>) -> Self {
        [[sent.hour, sent.day], [received.hour, received.day]]
    }
}
