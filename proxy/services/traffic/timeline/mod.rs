//! The traffic in each minute of the last hour, and in each 20 minutes of the last day, in about 1 MiB.
//!
//! Slots begin with the minutes of the clock, so the first one is shorter. Their totals are differences of the metrics,
//! so they are exact. Their names come from the rows of the [`senders`](super::senders).
//! A refused message does not load its receiver, so names and rates count only forwarded ones.

mod busy;
pub(super) mod clock;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::time::Duration;

pub(crate) use busy::{Busy, Party, Ranking};
pub(super) use busy::{Leader, Leaders};

use self::clock::WallClock;
use super::figures::history::{Period, Sums};
use super::figures::loads_of_sums;
use super::senders::row_history::RECENT_SECONDS;
use super::{ByDirection, Count, Latest, Loads};

#[derive(Debug, Default)]
pub(super) struct Timeline {
    tracks: Latest<Track>,
    /// The uptime at the beginning of each of the last seconds, and the forwarded messages until then. The newest first.
    seconds: [(Duration, Loads); RECENT_SECONDS],
}

/// The slots of one length.
#[derive(Debug, Default)]
struct Track {
    /// The oldest first, without gaps.
    ended: VecDeque<Slot>,
    /// The uptime at the beginning of the current slot.
    began: Duration,
    /// The uptime when the latest second ended; `began <= ticked`.
    ticked: Duration,
    /// The messages before the current slot.
    before: TotalsReading,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Slot {
    /// The uptime at its beginning.
    pub(crate) began: Duration,
    /// Its length once it has ended.
    pub(crate) length: Duration,
    pub(crate) totals: ByDirection<Count>,
    pub(crate) forwarded: Loads,
    pub(crate) busy: Rankings,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Rankings {
    pub(crate) users: Ranking,
    pub(crate) clients: Ranking,
}

impl Rankings {
    pub(super) fn new(users: &Leaders, clients: &Leaders, period: Period) -> Self {
        Self {
            users: users.ranking(period, Party::user),
            clients: clients.ranking(period, Party::client),
        }
    }
}

/// The messages of all clients since the start.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct TotalsReading {
    /// By direction.
    pub(super) sums: [Sums; 2],
    pub(super) denied: Loads,
}

impl TotalsReading {
    fn forwarded(&self) -> Loads {
        loads_of_sums(self.sums).since(self.denied)
    }
}

/// A copy of the timeline for a report.
#[derive(Debug)]
pub(crate) struct TimelineCopy {
    /// The oldest first, and the current one last.
    pub(crate) slots: Latest<Vec<Slot>>,
    /// The messages of all clients in the last seconds.
    pub(crate) recent: Loads,
    /// The time that `recent` covers, here and in each row.
    pub(crate) recent_time: Duration,
    pub(crate) uptime: Duration,
    pub(crate) clock: WallClock,
}

impl Timeline {
    /// Ends a second, and the slots whose time is over. `all` are the messages since the start.
    pub(super) fn end_second(
        &mut self,
        uptime: Duration,
        clock: WallClock,
        all: TotalsReading,
        end_slot: impl Fn(Period) -> Rankings,
    ) {
        self.seconds.rotate_right(1);
        let [newest, ..] = &mut self.seconds;
        *newest = (uptime, all.forwarded());

        for period in Period::ALL {
            let track = self.tracks.of_mut(period);
            let began = uptime.saturating_sub(clock.part_of(slot_length(period), uptime));

            // Setting the clock can move a minute's start into the past. The messages since then are in the current
            // slot already, so that slot lasts until the next minute.
            let has_ended = began > track.ticked;
            if has_ended {
                let ending = track.current_slot(period, clock, all, end_slot(period));
                track.begin(period, ending, began, all);
            }
            track.ticked = uptime;

            if has_ended {
                self.fit_names();
            }
        }
    }

    pub(super) fn copy(
        &self,
        uptime: Duration,
        clock: WallClock,
        all: TotalsReading,
        busy: impl Fn(Period) -> Rankings,
    ) -> TimelineCopy {
        let slots = Latest::new(|period| {
            let track = self.tracks.of(period);
            let current = track.current_slot(period, clock, all, busy(period));
            Vec::from_iter(track.ended.iter().cloned().chain([current]))
        });
        let [.., (then, earlier)] = self.seconds;
        TimelineCopy {
            slots,
            recent: all.forwarded().since(earlier),
            recent_time: uptime.saturating_sub(then),
            uptime,
            clock,
        }
    }

    /// Shortens the longest names until all fit into [`MAX_RANKED_BYTES`]. Usual names stay whole.
    fn fit_names(&mut self) {
        for longest in [128, 96, 64, 48, 32, 16] {
            if self.parties().map(|it| it.footprint()).sum::<usize>() <= MAX_RANKED_BYTES {
                return;
            }
            self.parties().for_each(|it| it.shorten(longest));
        }
    }

    fn parties(&mut self) -> impl Iterator<Item = &mut Party> {
        let Latest { hour, day } = &mut self.tracks;
        let slots = hour.ended.iter_mut().chain(&mut day.ended);
        slots
            .flat_map(|slot| [&mut slot.busy.users, &mut slot.busy.clients])
            .flat_map(|ranking| ranking.sent.iter_mut().chain(&mut ranking.received))
            .map(|busy| &mut busy.party)
    }
}

impl Track {
    /// Keeps the slot that ends, and begins the next one at this uptime.
    fn begin(&mut self, period: Period, ending: Slot, began: Duration, all: TotalsReading) {
        let length = slot_length(period);
        let kept = slot_count(period) - 1;
        // A suspended process has missed some slots.
        let gap = began.saturating_sub(ending.began + ending.length);
        let missed = (gap.as_secs() / length.as_secs()).min(kept.into()) as u32;

        self.ended.push_back(ending);
        self.ended.extend((1..=missed).rev().map(|before| Slot {
            began: began - length * before,
            length,
            ..Slot::default()
        }));
        self.ended
            .drain(..self.ended.len().saturating_sub(kept as usize));
        self.began = began;
        self.before = all;
    }

    fn current_slot(
        &self,
        period: Period,
        clock: WallClock,
        all: TotalsReading,
        busy: Rankings,
    ) -> Slot {
        let [sent, received] = all.sums;
        let [sent_before, received_before] = self.before.sums;

        let whole = slot_length(period);
        let ends = self.ticked + (whole - clock.part_of(whole, self.ticked));
        Slot {
            began: self.began,
            length: ends - self.began,
            totals: ByDirection {
                sent: (sent - sent_before).count(),
                received: (received - received_before).count(),
            },
            forwarded: all.forwarded().since(self.before.forwarded()),
            busy,
        }
    }
}

fn slot_length(period: Period) -> Duration {
    match period {
        Period::Hour => Duration::from_mins(1),
        Period::Day => Duration::from_mins(20),
    }
}

/// The current slot counts too.
fn slot_count(period: Period) -> u32 {
    match period {
        Period::Hour => 60,
        Period::Day => 72,
    }
}

/// The rest of 1 MiB is for the slots themselves.
const MAX_RANKED_BYTES: usize = 900 << 10;
