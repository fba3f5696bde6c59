//! Chooses the messages of a connection that the gate reports with their address.
//!
//! Such a *note* costs more than forwarding a small message. So the gate only counts messages below a threshold,
//! and skips a message if one at least as large has gone to the same address in this second. The threshold is as
//! high as these needs allow:
//!
//! | need | which messages pass the threshold |
//! | --- | --- |
//! | `suggest` must know each large message | all sent ones over [`Meter::MAX_UNNOTED`] |
//! | the largest size of each client is exact | each that is the largest of its connection so far |
//! | the list of the largest messages | up to [`MOST_NOTES`] a second that are large enough for it |
//! | the addresses of small messages | all sent ones, while the [`SampleBudget`] lasts |
//!
//! ```text
//! The budget is spent, and the list of the largest messages is full of larger ones:
//!     sent     100   100   300   200   20,000   200   9,000 to another address
//!     noted    yes   no    yes   no    yes      no    yes
//! ```

use std::num::NonZeroU32;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use gate::{Direction, Meter};

/// The state of one connection.
#[derive(Debug, Default)]
pub(super) struct NoteChooser {
    /// The largest message that was noted, by direction.
    largest: [u64; 2],
    /// The largest allowed message to the broker; at most [`Meter::MAX_UNNOTED`].
    largest_small: u64,
    /// The second of its latest turn, from 1; `None` before the first turn.
    second: Option<NonZeroU32>,
    /// The notes in that second, and the turns that only repeated one.
    notes: u32,
    /// A number for this connection and this second alone, within which the gate skips repetitions.
    scope: u64,
    /// See [`Meter::noted_from`].
    thresholds: [u64; 2],
}

/// What all connections share.
#[derive(Debug, Default)]
pub(super) struct SharedNeeds {
    pub(super) samples: SampleBudget,
    /// The size that a message must exceed to be among the largest of all.
    pub(super) least_of_largest: AtomicU64,
}

impl NoteChooser {
    /// The thresholds for a turn in this second.
    #[inline]
    pub(super) fn thresholds(&mut self, second: u64, needs: &SharedNeeds) -> [u64; 2] {
        let second = NonZeroU32::new(second as u32);
        if second != self.second {
            self.second = second;
            self.notes = 0;
            self.scope = NEXT_SCOPE.fetch_add(1, Relaxed);
            self.choose(needs);
        }
        self.thresholds
    }

    #[inline]
    pub(super) fn scope(&self) -> u64 {
        self.scope
    }

    /// Learns from a turn in which the gate has only skipped repetitions. The gate shows that by raising a
    /// threshold. Otherwise a stream of equal messages would never get above the thresholds.
    #[inline]
    pub(super) fn end_turn(&mut self, meter: &Meter, needs: &SharedNeeds) {
        if meter.noted_from != self.thresholds && meter.reports.is_empty() {
            self.count_repetition(meter, needs);
        }
    }

    #[cold]
    fn count_repetition(&mut self, meter: &Meter, needs: &SharedNeeds) {
        let ([raised, _], [given, _]) = (meter.noted_from, self.thresholds);
        if raised > given {
            self.count_small(raised - 1, Novelty::Known, needs);
        }
        self.count(needs);
    }

    /// Records a message within its limit that has been noted.
    pub(super) fn noted(
        &mut self,
        direction: Direction,
        size: u64,
        novelty: Novelty,
        needs: &SharedNeeds,
    ) {
        if direction == Direction::ToBroker && size <= Meter::MAX_UNNOTED {
            self.count_small(size, novelty, needs);
        }
        self.count(needs);
    }

    /// Records the size of any note. Returns whether it is the largest of this connection.
    pub(super) fn is_record(&mut self, direction: Direction, size: u64) -> bool {
        let [sent, received] = &mut self.largest;
        let largest = match direction {
            Direction::ToBroker => sent,
            Direction::ToClient => received,
        };
        let is_record = size > *largest;
        *largest = size.max(*largest);
        is_record
    }

    pub(super) fn is_first_of_second(&self) -> bool {
        self.notes == 0
    }

    /// Whether the connection may still offer messages to the list of the largest in this second.
    pub(super) fn has_notes_left(&self) -> bool {
        self.notes < MOST_NOTES
    }

    /// Makes the next message in each direction a note, because the limits or the tables have changed.
    pub(super) fn begin_anew(&mut self) {
        self.largest = [0; 2];
        self.largest_small = 0;
        self.thresholds = [1; 2];
        self.scope = NEXT_SCOPE.fetch_add(1, Relaxed);
    }

    fn count_small(&mut self, size: u64, novelty: Novelty, needs: &SharedNeeds) {
        self.largest_small = size.min(Meter::MAX_UNNOTED).max(self.largest_small);
        // Samples are free while they find something, so that a new fleet is known soon.
        if novelty == Novelty::Known {
            needs.samples.spend();
        }
    }

    fn count(&mut self, needs: &SharedNeeds) {
        self.notes = self.notes.saturating_add(1);
        self.choose(needs);
    }

    #[inline]
    fn choose(&mut self, needs: &SharedNeeds) {
        let sent = if needs.samples.is_spent() {
            self.largest_small
        } else {
            0
        };
        let [_, received] = self.largest;
        let for_list = match self.has_notes_left() {
            true => needs.least_of_largest.load(Relaxed),
            false => u64::MAX,
        };
        self.thresholds = [sent, received].map(|unnoted| unnoted.min(for_list).saturating_add(1));
    }
}

/// What a note has added to the flows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Novelty {
    /// A new address, or a larger size for one.
    New,
    Known,
}

/// The small messages that all connections together may still note in vain. Threads may lose an update to each
/// other, which only costs a sample.
#[derive(Debug)]
pub(super) struct SampleBudget(AtomicU64);

impl Default for SampleBudget {
    fn default() -> Self {
        Self(AtomicU64::new(MAX_SAMPLES))
    }
}

impl SampleBudget {
    /// Adds the samples of one second.
    pub(super) fn refill(&self) {
        let samples = self.0.load(Relaxed) + SAMPLES_A_SECOND;
        self.0.store(samples.min(MAX_SAMPLES), Relaxed);
    }

    pub(super) fn spend(&self) {
        self.0
            .store(self.0.load(Relaxed).saturating_sub(1), Relaxed);
    }

    #[inline]
    fn is_spent(&self) -> bool {
        self.0.load(Relaxed) == 0
    }
}

/// The gate skips nothing in the scope 0.
static NEXT_SCOPE: AtomicU64 = AtomicU64::new(1);

/// One connection must not keep the lock of the list of the largest messages busy.
pub(super) const MOST_NOTES: u32 = 16;
/// Enough to find the addresses of a small site right after the start.
pub(super) const MAX_SAMPLES: u64 = 256;
/// Few enough not to be measurable under any load.
const SAMPLES_A_SECOND: u64 = 8;
