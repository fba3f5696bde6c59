//! Chooses rows where not all have room.
//!
//! Bytes, messages and sizes each burden a broker, and no factor between them suits all sites. So each measure has a
//! number of places for its highest rows, and a last order fills the rest.

use std::cmp::Reverse;

use policy::Direction;

use super::counters::Figure;
use super::listing::Finding;
use super::row::{NameHash, Row};
use super::row_history::Clock;
use super::table::RowIndex;
use crate::services::traffic::figures::history::Period;
use crate::services::traffic::{ByDirection, Count, Figures, Loads};

/// The figures by which a row is chosen.
#[derive(Clone, Copy, Debug)]
pub(super) struct Summary {
    pub(super) index: RowIndex,
    pub(super) name: NameHash,
    pub(super) counts: Figures<Count>,
    /// The forwarded messages of the last seconds.
    pub(super) recent: Loads,
    pub(super) has_messages: bool,
    /// How the first search of a view matches it.
    pub(super) finding: Option<Finding>,
    largest: ByDirection<u64>,
    /// The largest sent message in thousandths of its limit.
    share_of_limit: u64,
    busiest: u64,
    logins: u64,
    connections: u64,
    departure: u64,
}

/// The number of places, and the figure that earns one unless it is 0.
type Measure = (usize, fn(&Summary) -> u64);

impl Summary {
    pub(super) fn new(index: RowIndex, row: &mut Row, now: Clock) -> Self {
        row.history.catch_up(now);
        let (mut counts, mut busiest) = (Figures::<Count>::default(), 0);
        for (direction, figure, amounts) in row.history.figures() {
            for period in Period::ALL {
                let (count, amount) = (counts.of_mut(direction).of_mut(period), amounts.of(period));
                match figure {
                    Figure::Messages(_) => count.messages += amount,
                    Figure::Bytes => count.bytes += amount,
                    Figure::Refused => count.refused += amount,
                    Figure::OverRate => count.over_rate += amount,
                    Figure::Busiest => busiest = busiest.max(*amount),
                    Figure::DeniedMessages | Figure::DeniedBytes | Figure::Carried => {}
                }
            }
        }

        let [sent, received] = row.peaks.sizes();
        let latest = row.peaks.of(Direction::ToBroker).map(|it| &it.recent.note);
        let share = latest.and_then(|it| it.size.saturating_mul(1_000).checked_div(it.limit));
        Self {
            index,
            name: row.name,
            counts,
            recent: row.history.recent(),
            has_messages: row.has_messages(),
            finding: None,
            largest: ByDirection { sent, received },
            share_of_limit: share.unwrap_or(0),
            busiest,
            logins: row.history.logins(),
            connections: row.connections.into(),
            departure: row.departure.map_or(0, u64::from),
        }
    }

    fn in_a_day(&self) -> Count {
        self.counts.sent.day.plus(self.counts.received.day)
    }

    /// The logins that its open connections do not explain. One reconnect is no loop.
    fn repeated_logins(&self) -> u64 {
        self.logins.saturating_sub(self.connections.max(1) + 1)
    }
}

/// The departed rows that stay, and the others.
pub(super) fn of_departed(rows: &[Summary], most: usize) -> (Vec<&Summary>, Vec<&Summary>) {
    const MEASURES: [Measure; 6] = [
        // `plan` must name the senders of the largest messages.
        (192, |row| row.largest.sent),
        (32, |row| row.largest.received),
        (64, |row| row.in_a_day().messages),
        (32, |row| row.in_a_day().refused),
        (32, Summary::repeated_logins),
        // The latest ones may soon return, or be looked up.
        (64, |row| row.departure),
    ];
    choose(rows, &MEASURES, most, |row| {
        (row.in_a_day().bytes, row.largest.sent)
    })
}

/// The rows that a view lists. Its first ones are right in each order that it offers.
pub(super) fn of_view(rows: &[Summary], most: usize) -> Vec<&Summary> {
    const MEASURES: [Measure; 17] = [
        (128, |row| row.largest.sent),
        (24, |row| row.largest.received),
        (24, |row| row.share_of_limit),
        (24, |row| row.recent.sent.bytes),
        (24, |row| row.recent.sent.messages),
        (24, |row| row.recent.received.bytes),
        (24, |row| row.recent.received.messages),
        (24, |row| row.counts.sent.hour.bytes),
        (24, |row| row.counts.sent.hour.messages),
        (24, |row| row.counts.received.hour.bytes),
        (24, |row| row.counts.received.hour.messages),
        (24, |row| row.in_a_day().messages),
        (24, |row| {
            row.counts.sent.hour.refused + row.counts.received.hour.refused
        }),
        (16, |row| row.in_a_day().refused),
        (16, |row| row.busiest),
        (16, Summary::repeated_logins),
        (16, |row| row.connections.saturating_sub(1)),
    ];
    let (listed, _) = choose(rows, &MEASURES, most, |row| {
        let largest = row.largest.sent.max(row.largest.received);
        let presence = u64::from(row.has_messages) + row.connections.min(1);
        (row.in_a_day().bytes, largest.saturating_add(presence))
    });
    listed
}

/// At most `most` rows, and the others. Both keep their order. The measures have fewer places than that.
fn choose<'a>(
    rows: &'a [Summary],
    measures: &[Measure],
    most: usize,
    last_order: fn(&Summary) -> (u64, u64),
) -> (Vec<&'a Summary>, Vec<&'a Summary>) {
    let mut is_chosen = vec![rows.len() <= most; rows.len()];
    if rows.len() > most {
        for &(places, measure) in measures {
            let figures = rows.iter().map(measure).zip(0..);
            mark_highest(figures.filter(|(it, _)| *it > 0), places, &mut is_chosen);
        }

        let others = rows.iter().zip(0..).zip(&is_chosen).filter(|(_, is)| !**is);
        let others = Vec::from_iter(others.map(|((row, at), _)| (last_order(row), at)));
        let places = most.saturating_sub(rows.len() - others.len());
        mark_highest(others.into_iter(), places, &mut is_chosen);
    }

    let mut is_chosen = is_chosen.into_iter();
    rows.iter().partition(|_| is_chosen.next() == Some(true))
}

/// `figures` has the position of each row in `is_chosen`.
fn mark_highest<T: Ord + Copy>(
    figures: impl Iterator<Item = (T, usize)>,
    places: usize,
    is_chosen: &mut [bool],
) {
    let mut figures = Vec::from_iter(figures);
    if figures.len() > places {
        figures.select_nth_unstable_by_key(places, |(figure, _)| Reverse(*figure));
    }
    for (_, at) in figures.into_iter().take(places) {
        *is_chosen.get_mut(at).expect("the position of a row") = true;
    }
}
