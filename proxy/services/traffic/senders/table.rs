//! The rows of all clients, or of all users: each connected one, and at least [`KEPT_DEPARTED`] others.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::sync::Arc;

use super::copies::Omitted;
use super::counters::Tally;
use super::heaviest::{self, Summary};
use super::row::{NameHash, Row};
use super::row_history::Clock;
use crate::services::traffic::figures::history::{Period, may_cover};
use crate::services::traffic::timeline::{Leader, Leaders};
use crate::services::traffic::{Note, Peaks};

#[derive(Debug, Default)]
pub(super) struct Table {
    rows: Vec<Option<Box<Row>>>,
    /// The indexes without a row.
    free: Vec<RowIndex>,
    by_name: BTreeMap<NameHash, RowIndex>,
    /// The rows with a [`Row::departure`]. Some may have connected again.
    departed: Vec<RowIndex>,
    departures: u64,
    dropped: DroppedNames,
    /// The last period in which a row was dropped.
    lost_in: Option<u32>,
    /// Whether any dropped row has had messages.
    has_lost_sizes: bool,
    pub(super) leaders: Leaders,
}

/// It stays valid while its row is connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RowIndex(pub(super) u32);

/// When a row with some names was last dropped: a Bloom filter with periods instead of bits. Without it, each new row
/// would need a mark on a site where one script takes random ids.
#[derive(Debug, Default)]
struct DroppedNames(Vec<u32>);

impl Table {
    pub(super) fn len(&self) -> usize {
        self.by_name.len()
    }

    /// No index is this high.
    pub(super) fn end(&self) -> u32 {
        self.rows.len() as u32
    }

    pub(super) fn get(&mut self, RowIndex(index): RowIndex) -> Option<&mut Row> {
        self.rows.get_mut(index as usize)?.as_deref_mut()
    }

    pub(super) fn row(&mut self, index: RowIndex) -> &mut Row {
        self.get(index).expect("the index of a row")
    }

    pub(super) fn find(&self, name: NameHash) -> Option<RowIndex> {
        self.by_name.get(&name).copied()
    }

    pub(super) fn find_or_add(
        &mut self,
        name: NameHash,
        names: impl FnOnce() -> Arc<Note>,
    ) -> RowIndex {
        *self.by_name.entry(name).or_insert_with(|| {
            let index = self.free.pop().unwrap_or_else(|| {
                self.rows.push(None);
                RowIndex(self.rows.len() as u32 - 1)
            });
            let place = self.rows.get_mut(index.0 as usize).expect("a free index");
            *place = Some(Row::new(name, names(), self.dropped.last_period(name)));
            index
        })
    }

    /// Adds messages of the current second, which has lasted so many `seconds`.
    pub(super) fn add(
        &mut self,
        RowIndex(index): RowIndex,
        tally: &Tally,
        now: Clock,
        seconds: f64,
    ) {
        let row = self.rows.get_mut(index as usize).and_then(Option::as_mut);
        let row = row.expect("the index of a row");
        row.history.catch_up(now);
        let forwarded = row.history.add(tally, seconds);

        for period in Period::ALL {
            let leader = |load| Leader {
                name: row.name,
                names: Arc::clone(&row.names),
                peer: row.peer(),
                load,
                // A slot is no longer than a period.
                is_partial: row.lost_in.is_some_and(|it| it + 1 >= now.periods.hour),
            };
            let in_slot = row.history.in_slot(period);
            self.leaders.offer(period, forwarded, in_slot, leader);
        }
    }

    /// Adds the sizes of an earlier start.
    pub(super) fn restore(&mut self, index: RowIndex, peaks: &Peaks) {
        let row = self.row(index);
        peaks.sightings().for_each(|it| row.add_peak(it));
        self.queue_if_departed(index);
    }

    pub(super) fn queue_if_departed(&mut self, index: RowIndex) {
        let turn = NonZeroU64::MIN.saturating_add(self.departures);
        self.departures += 1;
        let row = self.row(index);
        if row.connections == 0 && row.departure.replace(turn).is_none() {
            self.departed.push(index);
        }
    }

    /// Removes and returns the lightest departed rows, once these are too many.
    #[inline]
    pub(super) fn drop_departed(&mut self, now: Clock) -> Vec<Row> {
        match self.departed.len() < MAX_DEPARTED {
            true => Vec::new(),
            false => self.drop_lightest(now),
        }
    }

    #[cold]
    fn drop_lightest(&mut self, now: Clock) -> Vec<Row> {
        let mut summaries = Vec::with_capacity(MAX_DEPARTED);
        for index in std::mem::take(&mut self.departed) {
            let row = self.row(index);
            match row.connections {
                0 => summaries.push(Summary::new(index, row, now)),
                _ => row.departure = None,
            }
        }

        let (kept, lightest) = heaviest::of_departed(&summaries, KEPT_DEPARTED);
        self.departed = Vec::from_iter(kept.into_iter().map(|it| it.index));
        Vec::from_iter(lightest.into_iter().map(|it| self.remove(it.index, now)))
    }

    fn remove(&mut self, index: RowIndex, now: Clock) -> Row {
        let row = self.rows.get_mut(index.0 as usize).and_then(Option::take);
        let row = row.expect("the index of a row");
        self.free.push(index);
        self.by_name.remove(&row.name);

        self.dropped.add(row.name, now.periods.hour);
        self.lost_in = Some(now.periods.hour);
        self.has_lost_sizes |= row.has_messages();
        *row
    }

    /// Records that the state of an earlier start has lacked rows.
    pub(super) fn inherit(&mut self, earlier: Omitted, now: Clock) {
        self.has_lost_sizes |= earlier.lacks_sizes;
        if earlier.unlisted > 0 || earlier.has_dropped {
            self.lost_in = Some(now.periods.hour);
        }
    }

    /// What a list of all rows would lack.
    pub(super) fn omitted(&self, now: Clock) -> Omitted {
        Omitted {
            lacks_sizes: self.has_lost_sizes,
            has_dropped: may_cover(self.lost_in, now.periods.hour).day,
            ..Omitted::default()
        }
    }
}

impl DroppedNames {
    fn add(&mut self, name: NameHash, period: u32) {
        self.0.resize(1 << u16::BITS, 0);
        for at in Self::positions(name) {
            *self.0.get_mut(at).expect("an entry for each position") = period + 1;
        }
    }

    fn last_period(&self, name: NameHash) -> Option<u32> {
        let [one, other] = Self::positions(name).map(|at| self.0.get(at));
        one?.min(other?).checked_sub(1)
    }

    fn positions(NameHash(hash): NameHash) -> [usize; 2] {
        [hash as u16, (hash >> u16::BITS) as u16].map(usize::from)
    }
}

const KEPT_DEPARTED: usize = 512;
/// A choice reads all departed rows, so it drops many at once.
pub(super) const MAX_DEPARTED: usize = 2 * KEPT_DEPARTED;
