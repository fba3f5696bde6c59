//! The traffic in each minute of the last hour, and in each 20 minutes of the last day, in about 1 MiB.
//!
//! Slots count from the start of the program. Their totals are differences of the metrics, so they are exact. Their
//! names come from the rows of [`clients`](super::clients) and [`users`](super::users), and from the [`visitors`].
//! A refused message does not load its receiver, so names and rates count only forwarded ones.

mod busy;
#[cfg(test)]
mod tests;
mod visitors;

use std::collections::VecDeque;
use std::time::Duration;

pub(super) use busy::{Displaced, Ranked};
pub(crate) use busy::{Party, Ranking};
pub(super) use visitors::{Visit, Visitors};

use super::activity::LastSeconds;
use super::history::{Period, Sums};
use super::{ByDirection, BySpan, Loads, Tally};

#[derive(Debug, Default)]
pub(super) struct Timeline {
    tracks: BySpan<Track>,
    /// The uptime, and the forwarded messages of all clients until then.
    seconds: LastSeconds<(Duration, Loads)>,
}

/// The slots of one length.
#[derive(Debug, Default)]
struct Track {
    /// The oldest first, without gaps.
    ended: VecDeque<Slot>,
    /// The number of the current slot, from 0.
    current: u64,
    /// The messages before the current slot.
    before: Reading,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Slot {
    /// The uptime at its beginning, in seconds.
    pub(crate) began: u64,
    /// Its length once it has ended.
    pub(crate) seconds: u64,
    pub(crate) totals: ByDirection<Tally>,
    pub(crate) forwarded: Loads,
    pub(crate) busy: Rankings,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Rankings {
    pub(crate) users: Ranking,
    pub(crate) clients: Ranking,
    /// The forwarded messages whose user is known, and those whose client is.
    pub(crate) with_user: Loads,
    pub(crate) with_client: Loads,
}

impl Rankings {
    pub(super) fn new(clients: &Ranked, mut users: Ranked) -> Self {
        users.raise_to(clients);
        Self {
            users: users.ranking(),
            clients: clients.ranking(),
            with_user: users.sum(),
            with_client: clients.sum(),
        }
    }
}

/// The messages of all clients since the start.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Reading {
    /// By direction.
    pub(super) sums: [Sums; 2],
    pub(super) denied: Loads,
}

impl Reading {
    fn forwarded(&self) -> Loads {
        Loads::of_sums(self.sums).since(self.denied)
    }
}

/// A copy of the timeline for a report.
#[derive(Debug)]
pub(crate) struct TimelineCopy {
    /// The oldest first, and the current one last.
    pub(crate) slots: BySpan<Vec<Slot>>,
    /// The messages of all clients in the last seconds.
    pub(crate) recent: Loads,
    /// The time that `recent` covers, here and in each row.
    pub(crate) recent_time: Duration,
    pub(crate) uptime: Duration,
}

impl Timeline {
    /// Ends a second, and the slots whose time is over. `all` are the messages since the start.
    pub(super) fn end_second(
        &mut self,
        uptime: Duration,
        all: Reading,
        end_slot: impl Fn(Period) -> Rankings,
    ) {
        self.seconds.push((uptime, all.forwarded()));
        for period in Period::ALL {
            let track = self.tracks.of_mut(period);
            let number = uptime.as_secs() / slot_seconds(period);
            if number > track.current {
                track.begin(period, number, all, end_slot(period));
                self.fit_names();
            }
        }
    }

    pub(super) fn copy(
        &self,
        uptime: Duration,
        all: Reading,
        busy: impl Fn(Period) -> Rankings,
    ) -> TimelineCopy {
        let slots = Period::ALL.map(|period| {
            let track = self.tracks.of(period);
            let current = track.current_slot(period, all, busy(period));
            Vec::from_iter(track.ended.iter().cloned().chain([current]))
        });
        let (then, earlier) = self.seconds.oldest();
        TimelineCopy {
            slots: slots.into(),
            recent: all.forwarded().since(earlier),
            recent_time: uptime.saturating_sub(then),
            uptime,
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
        let BySpan { hour, day } = &mut self.tracks;
        let slots = hour.ended.iter_mut().chain(&mut day.ended);
        slots
            .flat_map(|slot| [&mut slot.busy.users, &mut slot.busy.clients])
            .flat_map(|ranking| ranking.sent.iter_mut().chain(&mut ranking.received))
            .map(|(party, _)| party)
    }
}

impl Track {
    /// Ends the current slot, and begins the one with this number.
    fn begin(&mut self, period: Period, number: u64, all: Reading, busy: Rankings) {
        let first = (number + 1).saturating_sub(slot_count(period));
        self.ended.push_back(self.current_slot(period, all, busy));
        self.ended.retain(|slot| slot.began >= first * slot.seconds);
        // A suspended process has missed some slots.
        let missed = first.max(self.current + 1)..number;
        self.ended.extend(missed.map(|it| Slot::empty(period, it)));
        self.current = number;
        self.before = all;
    }

    fn current_slot(&self, period: Period, all: Reading, busy: Rankings) -> Slot {
        let [sent, received] = all.sums;
        let [sent_before, received_before] = self.before.sums;
        let tally = |sums: Sums| Tally {
            messages: sums.messages(),
            bytes: sums.bytes,
            over_limit: sums.refused,
        };
        Slot {
            totals: ByDirection {
                sent: tally(sent - sent_before),
                received: tally(received - received_before),
            },
            forwarded: all.forwarded().since(self.before.forwarded()),
            busy,
            ..Slot::empty(period, self.current)
        }
    }
}

impl Slot {
    fn empty(period: Period, number: u64) -> Self {
        let seconds = slot_seconds(period);
        Self {
            began: number * seconds,
            seconds,
            ..Self::default()
        }
    }
}

fn slot_seconds(period: Period) -> u64 {
    match period {
        Period::Hour => 60,
        Period::Day => 20 * 60,
    }
}

/// The current slot counts too.
fn slot_count(period: Period) -> u64 {
    match period {
        Period::Hour => 60,
        Period::Day => 72,
    }
}

/// The rest of 1 MiB is for the slots themselves, the readings in each row, and the [`Displaced`].
const MAX_RANKED_BYTES: usize = 856 << 10;
