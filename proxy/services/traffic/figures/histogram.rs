//! A histogram of message sizes that can add many messages at once.
//!
//! The histogram of the `prometheus` crate takes one value at a time, but one turn of a connection may
//! process thousands of messages. So the gate counts them by bucket, and this histogram adds one number
//! for each bucket.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use gate::Histogram;

/// The sizes of messages, as counted by several threads.
#[derive(Debug, Default)]
pub(crate) struct SizeHistogram {
    /// See [`Histogram::counts`].
    counts: [AtomicU64; Histogram::BUCKETS],
    /// See [`Histogram::sum`].
    sum: AtomicU64,
}

impl SizeHistogram {
    /// Adds the sizes of this many messages.
    #[inline]
    pub(crate) fn add(&self, seen: &Histogram, messages: u64) {
        match messages {
            0 => return,
            1 => return self.add_one(seen.sum),
            _ => {
                for (total, &count) in self.counts.iter().zip(&seen.counts) {
                    if count != 0 {
                        total.fetch_add(u64::from(count), Relaxed);
                    }
                }
            }
        }
        self.sum.fetch_add(plausible(seen.sum), Relaxed);
    }

    #[inline]
    pub(crate) fn add_one(&self, size: u64) {
        let count = self.counts.get(Histogram::bucket(size));
        count.map(|count| count.fetch_add(1, Relaxed));
        self.sum.fetch_add(plausible(size), Relaxed);
    }

    /// The bytes of all messages.
    pub(crate) fn sum(&self) -> u64 {
        self.sum.load(Relaxed)
    }

    /// The number of messages in each bucket.
    pub(crate) fn counts(&self) -> [u64; Histogram::BUCKETS] {
        self.counts.each_ref().map(|count| count.load(Relaxed))
    }
}

/// The bytes of one turn, at most 4 GiB. AMQP 0-9-1 clients can announce messages of any size, and a few of
/// them must not hide everything else.
pub(crate) fn plausible(bytes: u64) -> u64 {
    bytes.min(1 << 32)
}
