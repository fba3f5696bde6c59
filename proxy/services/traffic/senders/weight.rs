//! Which row a full table of clients or users gives up, and what a newcomer has to send for it.
//!
//! Bytes and messages both load a broker, and no factor between them suits all sites. So they count separately: the
//! rows with the most messages stay, and of the others, the one with the fewest bytes leaves.

use std::cmp::Reverse;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::services::traffic::Load;

/// The claim of a client or a user to a row.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Weight {
    pub(crate) bytes: i64,
    pub(crate) messages: i64,
}

impl Weight {
    pub(crate) fn plus(self, load: Load) -> Self {
        Self {
            bytes: self.bytes.saturating_add_unsigned(load.bytes),
            messages: self.messages.saturating_add_unsigned(load.messages),
        }
    }

    pub(super) fn at_most(self, other: Self) -> Self {
        Self {
            bytes: self.bytes.min(other.bytes),
            messages: self.messages.min(other.messages),
        }
    }

    /// Whether it is higher by bytes or by messages.
    pub(super) fn exceeds(self, other: Self) -> bool {
        self.bytes > other.bytes || self.messages > other.messages
    }

    /// Spends the bytes or the messages that exceed what a row has `needed`. Returns the handicap of the new row.
    pub(super) fn redeem(&mut self, needed: Self) -> Self {
        let redeem = |own: &mut i64, needed: i64| {
            if *own <= needed {
                return None;
            }
            *own = 0;
            Some(needed.saturating_mul(2))
        };
        needed.handicap(
            redeem(&mut self.bytes, needed.bytes),
            redeem(&mut self.messages, needed.messages),
        )
    }

    /// The handicap of a row that needed this weight, and has earned these bytes or messages.
    ///
    /// A row for messages inherits the bytes of the one that it replaces. Otherwise the next row would cost almost no
    /// bytes, and a heavy sender that got it would be the first to leave again.
    pub(crate) fn handicap(self, bytes: Option<i64>, messages: Option<i64>) -> Self {
        Self {
            bytes: bytes.unwrap_or(self.bytes),
            messages: messages.unwrap_or(0),
        }
    }

    /// Lowers the handicap of a row with this `weight` at the end of a period, so that old traffic counts less.
    pub(crate) fn forget(&mut self, weight: Self) {
        self.bytes -= weight.bytes / FORGOTTEN;
        self.messages -= weight.messages / FORGOTTEN;
    }
}

/// The bytes or the messages of all clients without a row. The client that completes another share gets a row.
#[derive(Debug, Default)]
pub(super) struct Shares {
    /// The weight that a row needed at the last search; 0 while the table has room.
    share: AtomicU64,
    sum: AtomicU64,
}

/// What one turn has added to some [`Shares`].
#[derive(Debug)]
pub(super) struct Contribution<'a> {
    share: &'a AtomicU64,
    before: u64,
    amount: u64,
}

impl Shares {
    pub(crate) fn add(&self, amount: u64) -> Contribution<'_> {
        Contribution {
            share: &self.share,
            before: self.sum.fetch_add(amount, Relaxed),
            amount,
        }
    }
}

impl Contribution<'_> {
    pub(super) fn completes_share(&self) -> bool {
        let share = self.share.load(Relaxed);
        share == 0 || self.amount >= share - self.before % share
    }

    /// Records the weight that a row needs now. Returns the handicap of the new row, if this turn has earned one.
    pub(super) fn earns(&self, needed: i64) -> Option<i64> {
        let share = needed.max(1);
        self.share.store(share.unsigned_abs(), Relaxed);
        self.completes_share().then(|| share.saturating_mul(2))
    }
}

/// The row that leaves next, and the bytes or the messages that earn its place. Up to `chatty` rows stay for their messages.
pub(crate) fn lightest<K>(mut rows: Vec<(K, Weight)>, chatty: usize) -> Option<(K, Weight)> {
    let mut counts = Vec::from_iter(rows.iter().map(|(_, weight)| Reverse(weight.messages)));
    let rank = chatty.min(counts.len().checked_sub(1)?);
    let (_, Reverse(messages), _) = counts.select_nth_unstable(rank);
    let messages = MIN_MESSAGES.max(*messages);
    rows.retain(|(_, weight)| weight.messages <= messages);
    let (row, weight) = rows.into_iter().min_by_key(|(_, weight)| weight.bytes)?;
    Some((row, Weight { messages, ..weight }))
}

/// Fewer messages earn no row, so that a quiet site keeps all rows for the most bytes.
pub(super) const MIN_MESSAGES: i64 = 256;
/// The part of its weight that a row loses in each period: half of it in seven hours.
const FORGOTTEN: i64 = 32;
