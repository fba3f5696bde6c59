//! How far the deliveries of one transaction fill a prefetch.
//!
//! A broker frees the prefetch for another delivery only when an acknowledgement is committed. Deliveries from earlier
//! transactions that are still unacknowledged are not counted, so a prefetch may be fuller than it seems, but not emptier.

/// The prefetch of one consumer, or of all consumers of a channel together.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Prefetch {
    /// The prefetch count of basic.qos; 0 is no maximum.
    max: u16,
    /// The transaction to which the other fields belong.
    transaction: u64,
    deliveries: u32,
    has_refused: bool,
}

/// What became of a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delivered {
    Forwarded,
    Refused,
}

/// The state of a prefetch after a delivery. A consumer under two prefetches has the greater of their states.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fill {
    /// It has room, or holds only deliveries that the client knows.
    Unblocked,
    /// The broker has sent more than the prefetch allows, so it counts in another way.
    Exceeded,
    /// It is full, and holds a refused delivery.
    Blocked,
}

impl Prefetch {
    pub(crate) fn new(max: u16) -> Self {
        Self {
            max,
            ..Self::default()
        }
    }

    pub(crate) fn is_one(&self) -> bool {
        self.max == 1
    }

    pub(crate) fn is_full(&self) -> bool {
        self.max > 0 && self.deliveries >= u32::from(self.max)
    }

    /// Counts a delivery in the transaction with this number.
    pub(crate) fn add(&mut self, transaction: u64, delivered: Delivered) -> Fill {
        debug_assert!(transaction >= self.transaction, "transactions ascend");
        if transaction != self.transaction {
            *self = Self {
                transaction,
                ..Self::new(self.max)
            };
        }
        self.deliveries = self.deliveries.saturating_add(1);
        self.has_refused |= delivered == Delivered::Refused;
        match u32::from(self.max) {
            0 => Fill::Unblocked,
            max if self.deliveries > max => Fill::Exceeded,
            max if self.deliveries == max && self.has_refused => Fill::Blocked,
            _ => Fill::Unblocked,
        }
    }
}
