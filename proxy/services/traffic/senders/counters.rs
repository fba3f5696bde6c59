//! The messages that no row has yet.
//!
//! Allowed messages go to the [`Counters`] of their client, without a lock or an allocation. A turn with a refusal takes
//! locks anyway, so it goes to the row at once, as a [`Tally`].

use std::sync::Arc;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicU32, AtomicU64};

use gate::{Histogram, Meter};
use policy::Direction;

use super::table::RowIndex;
use crate::services::traffic::figures::histogram::plausible;
use crate::services::traffic::{ByDirection, Load};

/// What a row counts in each direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Figure {
    /// The messages in this bucket of a [`Histogram`].
    Messages(u8),
    Bytes,
    /// The messages over a size limit or beyond a rate, and those of them that were beyond a rate.
    Refused,
    OverRate,
    /// What was really refused, and not forwarded by a dry run.
    DeniedMessages,
    DeniedBytes,
    /// All bytes that the broker has got, with headers and acknowledgements. Only [`Demand`](super::copies::Demand) keeps it.
    Carried,
    /// The most messages in one second. No tally has it.
    Busiest,
}

/// The figures of some messages that are not 0.
#[derive(Debug, Default)]
pub(crate) struct Tally(Vec<(Direction, Figure, u64)>);

/// The allowed messages of a client since its row last took them.
#[derive(Debug)]
pub(super) struct Counters {
    ways: ByDirection<WayCounters>,
    carried: AtomicU64,
    /// A bit for each bucket with messages, and [`CARRIED`]. The lower half is for sent ones.
    touched: AtomicU64,
    /// Its word and its bit in [`ActiveRows`].
    active: (Arc<AtomicU64>, u64),
}

#[derive(Debug, Default)]
struct WayCounters {
    counts: [AtomicU32; Histogram::BUCKETS],
    bytes: AtomicU64,
}

/// A bit for each row whose counters have messages. With it, the work of a second need not visit an idle fleet.
#[derive(Debug, Default)]
pub(super) struct ActiveRows(Vec<Arc<AtomicU64>>);

impl Tally {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Direction, Figure, u64)> {
        self.0.iter().copied()
    }

    pub(crate) fn add_turn(&mut self, meter: &Meter, carried: u64) {
        self.add(Direction::ToBroker, Figure::Carried, carried);
        let ways = meter.messages.iter().zip(&meter.sizes);
        for (direction, (&[_, denied, would_deny], sizes)) in Direction::ALL.into_iter().zip(ways) {
            for (bucket, count) in (0..).zip(sizes.counts) {
                self.add(direction, Figure::Messages(bucket), count.into());
            }
            self.add(direction, Figure::Bytes, plausible(sizes.sum));
            self.add(direction, Figure::Refused, denied + would_deny);
        }
    }

    pub(crate) fn add_denied(&mut self, direction: Direction, load: Load) {
        self.add(direction, Figure::DeniedMessages, load.messages);
        self.add(direction, Figure::DeniedBytes, load.bytes);
    }

    /// Adds a message that a rate has refused. No meter has it.
    pub(crate) fn add_over_rate(&mut self, size: u64) {
        let (direction, bytes) = (Direction::ToBroker, plausible(size));
        let bucket = Figure::Messages(Histogram::bucket(size) as u8);
        for figure in [bucket, Figure::Refused, Figure::OverRate] {
            self.add(direction, figure, 1);
        }
        self.add(direction, Figure::Bytes, bytes);
        self.add_denied(direction, Load { messages: 1, bytes });
    }

    #[inline]
    fn add(&mut self, direction: Direction, figure: Figure, amount: u64) {
        if amount == 0 {
            return;
        }
        let mut all = self.0.iter_mut();
        match all.find(|(way, own, _)| (*way, *own) == (direction, figure)) {
            Some((.., sum)) => *sum += amount,
            None => self.0.push((direction, figure, amount)),
        }
    }
}

impl Counters {
    #[inline]
    pub(super) fn add(&self, meter: &Meter, carried: u64) {
        let ([[sent, ..], [received, ..]], [sent_sizes, received_sizes]) =
            (meter.messages, &meter.sizes);
        let mut touched = self.ways.sent.add(sent_sizes, sent)
            | self.ways.received.add(received_sizes, received) << u32::BITS;
        if carried != 0 {
            self.carried.fetch_add(carried, Relaxed);
            touched |= CARRIED;
        }

        let (word, bit) = &self.active;
        if touched != 0 && self.touched.fetch_or(touched, AcqRel) == 0 {
            word.fetch_or(*bit, Release);
        }
    }

    pub(super) fn move_into(&self, tally: &mut Tally) {
        let touched = self.touched.swap(0, AcqRel) & !CARRIED;
        tally.add(
            Direction::ToBroker,
            Figure::Carried,
            self.carried.swap(0, Relaxed),
        );
        let halves = [touched & u64::from(u32::MAX), touched >> u32::BITS];
        for (direction, buckets) in Direction::ALL.into_iter().zip(halves) {
            let way = self.ways.of(direction);
            for bucket in bits(buckets) {
                let count = way.counts.get(bucket as usize).expect("a bucket's bit");
                let count = count.swap(0, Relaxed).into();
                tally.add(direction, Figure::Messages(bucket as u8), count);
            }
            if buckets != 0 {
                tally.add(direction, Figure::Bytes, way.bytes.swap(0, Relaxed));
            }
        }
    }
}

impl WayCounters {
    /// Adds the sizes of this many messages, and returns a bit for each of their buckets.
    #[inline]
    fn add(&self, seen: &Histogram, messages: u64) -> u64 {
        let mut touched = 0;
        match messages {
            0 => return 0,
            1 => {
                let bucket = Histogram::bucket(seen.sum);
                self.counts.get(bucket).map(|it| it.fetch_add(1, Relaxed));
                touched = 1 << bucket;
            }
            _ => {
                for (bucket, (total, &count)) in self.counts.iter().zip(&seen.counts).enumerate() {
                    if count != 0 {
                        total.fetch_add(count, Relaxed);
                        touched |= 1 << bucket;
                    }
                }
            }
        }
        self.bytes.fetch_add(plausible(seen.sum), Relaxed);
        touched
    }
}

impl ActiveRows {
    pub(super) fn counters_for(&mut self, RowIndex(row): RowIndex) -> Counters {
        let word = (row / u64::BITS) as usize;
        self.0.resize_with(self.0.len().max(word + 1), Arc::default);
        let word = self.0.get(word).expect("a word for each row");
        Counters {
            ways: ByDirection::default(),
            carried: 0.into(),
            touched: 0.into(),
            active: (Arc::clone(word), 1 << (row % u64::BITS)),
        }
    }

    pub(super) fn words(&self) -> usize {
        self.0.len()
    }

    /// Clears a word, and returns its rows.
    pub(super) fn take(&self, word: usize) -> impl Iterator<Item = RowIndex> + use<> {
        let marked = self.0.get(word).filter(|it| it.load(Relaxed) != 0);
        let marked = marked.map_or(0, |it| it.swap(0, Acquire));
        bits(marked).map(move |bit| RowIndex(word as u32 * u64::BITS + bit))
    }
}

/// The positions of the bits that are set.
fn bits(mut word: u64) -> impl Iterator<Item = u32> {
    std::iter::from_fn(move || {
        let lowest = (word != 0).then(|| word.trailing_zeros())?;
        word &= word - 1;
        Some(lowest)
    })
}

const CARRIED: u64 = 1 << Histogram::BUCKETS;
