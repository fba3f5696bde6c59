//! What a gate records about messages.
//!
//! The relay makes a meter for each turn of a connection and adds it to the shared metrics afterwards. A
//! run of small messages then costs plain additions, and no access to shared memory. The protocols record their
//! messages through `recorder`.

use parsers::{MessageId, MessageIds};
use policy::{Action, Direction, RuleLabel, VerdictKind};

use crate::text::cut;

/// The counts of one turn.
#[derive(Debug)]
pub struct Meter {
    /// Messages by direction and verdict.
    pub messages: [[u64; 3]; 2],
    /// Sizes of messages by direction.
    pub sizes: [Histogram; 2],
    /// Bytes of the peers that were forwarded by [`super::Step::Inject`], by direction.
    pub released: [u64; 2],
    /// Messages beyond a rate. Each may cost a record and a line, so the relay charges for them.
    pub reports: u64,
    /// Changes to the protocol's own metrics.
    pub own: OwnChanges,
    /// The size in bytes from which allowed messages are noted with their address, by direction; 0 notes
    /// none.
    pub noted_from: [u64; 2],
}

impl Default for Meter {
    // Each turn begins with this. The derived function would build each histogram aside, and then copy it.
    #[inline(always)]
    fn default() -> Self {
        const {
            let no_sizes = Histogram {
                counts: [0; _],
                sum: 0,
            };
            Self {
                messages: [[0; _]; _],
                sizes: [no_sizes; _],
                released: [0; _],
                reports: 0,
                own: [0; _],
                noted_from: [0; _],
            }
        }
    }
}

#[expect(clippy::indexing_slicing, reason = "an entry for each variant")]
impl Meter {
    /// `suggest` has to know the address of every message to the broker above this size, because it may need a rule. Of
    /// smaller messages, a few samples are enough.
    pub const MAX_UNNOTED: u64 = 8 << 10;

    /// Counts bytes that were held back and are forwarded now.
    pub fn released(&mut self, direction: Direction, bytes: u64) {
        self.released[direction as usize] += bytes;
    }

    /// Counts a message with its verdict.
    #[inline(always)]
    pub fn message(&mut self, direction: Direction, verdict: VerdictKind, size: u64) {
        self.messages[direction as usize][verdict as usize] += 1;
        self.sizes[direction as usize].observe(size);
    }

    /// Whether a message of this size is counted without its address.
    #[inline]
    pub fn is_small(&self, direction: Direction, size: u64) -> bool {
        size <= self.largest_small(direction)
    }

    /// The largest such size.
    #[inline]
    pub(crate) fn largest_small(&self, direction: Direction) -> u64 {
        // 0 becomes the largest number.
        self.threshold(direction).wrapping_sub(1)
    }

    #[inline]
    pub(crate) fn threshold(&self, direction: Direction) -> u64 {
        self.noted_from[direction as usize]
    }

    pub(crate) fn set_noted_from(&mut self, direction: Direction, size: u64) {
        self.noted_from[direction as usize] = size;
    }
}

/// A metric that only one protocol has, in the list of its [`Protocol`](crate::protocols::Protocol).
#[derive(Debug)]
pub struct OwnMetric {
    /// The name in `/metrics`.
    pub name: &'static str,
    /// The help text in `/metrics`.
    pub help: &'static str,
    /// How it changes.
    pub kind: OwnMetricKind,
}

/// How a metric changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OwnMetricKind {
    /// It only grows.
    Counter,
    /// It counts messages that need an answer. The messages without one when their connection ends are
    /// lost, and are moved to the counter at this index of the list.
    Gauge {
        /// The index of the counter for lost messages.
        lost: usize,
    },
}

/// Changes to the metrics of one protocol, in the order of its list.
pub type OwnChanges = [i64; 8];

/// How many messages there were of each size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Histogram {
    /// Messages up to each of [`Histogram::BOUNDS`] and above the one before. The last entry counts the
    /// rest.
    pub counts: [u32; Self::BUCKETS],
    /// Bytes of all messages, at most `u64::MAX`.
    pub sum: u64,
}

impl Histogram {
    /// The upper bounds of the buckets in bytes, inclusive: powers of two from 64.
    #[expect(clippy::indexing_slicing, reason = "evaluated when this is compiled")]
    pub const BOUNDS: [u64; 24] = {
        let mut bounds = [64; 24];
        let mut at = 1;
        while at < bounds.len() {
            bounds[at] = bounds[at - 1] * 2;
            at += 1;
        }
        bounds
    };
    /// The number of buckets.
    pub const BUCKETS: usize = Self::BOUNDS.len() + 1;

    /// Counts one message of this many bytes.
    #[inline]
    #[expect(clippy::indexing_slicing, reason = "there is an entry for each bucket")]
    pub fn observe(&mut self, size: u64) {
        self.counts[Self::bucket(size)] += 1;
        // AMQP 0-9-1 announces sizes with 64 bits, so a sum can overflow.
        self.sum = self.sum.saturating_add(size);
    }

    /// The bucket for messages of this many bytes.
    #[inline]
    pub fn bucket(size: u64) -> usize {
        // 64 is 2^6: sizes up to it share the first bucket, and each further bit is one more.
        let bits = u64::BITS - (size.saturating_sub(1) >> 6).leading_zeros();
        (bits as usize).min(Self::BOUNDS.len())
    }
}

/// Messages that the broker did not accept, and whose sender expects no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotAccepted {
    /// Their outcome, for the log.
    pub outcome: &'static str,
    /// How many there are.
    pub messages: u64,
    /// Their address, if it is known.
    pub address: Option<String>,
}

/// A message over its size limit, or beyond a rate that refuses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// Which of the two it is.
    pub reason: RefusalReason,
    /// The direction of the message.
    pub direction: Direction,
    /// Denied, or would-deny in a dry run.
    pub verdict: VerdictKind,
    /// What was done about it.
    pub action: Action,
    /// Its address, if it is known.
    pub address: Option<String>,
    /// Its size in bytes.
    pub size: u64,
    /// The limit in bytes; 0 for a rate.
    pub limit: u64,
    /// The rule that set the limit or the rate.
    pub rule: RuleLabel,
    /// The ids by which its application knows it.
    pub ids: RefusedIds,
}

/// Why a message is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusalReason {
    /// It is over its size limit.
    Size,
    /// It is beyond a rate, which will have room for it at this time.
    Rate(Retry),
}

/// When a rate has room for a message that it refuses now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Retry {
    /// Within a few seconds. A sender that keeps resending the message is therefore in no loop.
    Soon,
    /// After that.
    Late,
    /// The message is larger than the burst.
    Never,
}

/// The ids of an AMQP message over its limit, as text.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct RefusedIds {
    /// Its own id.
    pub message_id: Option<String>,
    /// The id of the request or the task that it belongs to.
    pub correlation_id: Option<String>,
}

impl RefusedIds {
    /// More than a log line shows of an id, so that the line can mark the cut.
    const MAX_LEN: usize = 1024;

    pub(crate) fn of(ids: MessageIds<'_>) -> Self {
        let text = |id: MessageId<'_>| cut(&id.to_string(), Self::MAX_LEN).to_owned();
        Self {
            message_id: ids.message_id.map(text).filter(|id| !id.is_empty()),
            correlation_id: ids.correlation_id.map(text).filter(|id| !id.is_empty()),
        }
    }

    /// Whether the message has neither id.
    pub fn is_empty(&self) -> bool {
        self.message_id.is_none() && self.correlation_id.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_size_falls_into_the_first_bucket_whose_bound_holds_it() {
        for bound in Histogram::BOUNDS {
            for size in [bound - 1, bound, bound + 1] {
                let mut histogram = Histogram::default();
                histogram.observe(size);
                let expected = Histogram::BOUNDS
                    .iter()
                    .position(|&bound| size <= bound)
                    .unwrap_or(Histogram::BOUNDS.len());
                assert_eq!(histogram.counts[expected], 1, "{size} bytes");
                assert_eq!(histogram.sum, size);
            }
        }
    }

    #[test]
    fn sizes_that_no_number_holds_together_are_counted_all_the_same() {
        let mut histogram = Histogram::default();
        histogram.observe(u64::MAX);
        histogram.observe(1);
        assert_eq!(histogram.counts[Histogram::BOUNDS.len()], 1);
        assert_eq!(histogram.counts[0], 1);
        assert_eq!(histogram.sum, u64::MAX);
    }

    #[test]
    fn no_size_is_without_a_bucket() {
        let mut histogram = Histogram::default();
        histogram.observe(0);
        histogram.observe(u64::MAX / 2);
        assert_eq!(histogram.counts[0], 1);
        assert_eq!(histogram.counts[Histogram::BOUNDS.len()], 1);
    }
}
