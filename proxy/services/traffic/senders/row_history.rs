//! The counts of one client or user: for the last hour and day, the last ten seconds, and the current slots.
//!
//! A fleet has many rows, so a row keeps only the figures that are not 0. No timer visits an idle row: it catches up with
//! the [`Clock`] when it is next used.

use policy::Direction;

use super::copies::Demand;
use super::counters::{Figure, Tally};
use crate::services::traffic::figures::history::{HOUR_PERIODS, History, Period};
use crate::services::traffic::{ByDirection, Figures, Latest, Load, Loads, Sums};

/// How many of each unit of time have ended.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Clock {
    pub(super) second: u32,
    pub(super) periods: Latest<u32>,
    /// Those of the timeline.
    pub(super) slots: Latest<u32>,
}

#[derive(Debug, Default)]
pub(super) struct RowHistory {
    /// When it was last used.
    clock: Clock,
    /// The amounts of each period.
    figures: Vec<(Direction, Figure, History<u64>)>,
    /// By period, the newest first.
    logins: [u32; HOUR_PERIODS],
    /// All messages of the current second.
    in_second: ByDirection<u32>,
    carried_in_second: u64,
    pub(super) demand: Demand,
    /// These two have only the forwarded messages.
    seconds: Vec<Second>,
    in_slot: Latest<Loads>,
}

/// The load of one second in one direction.
#[derive(Clone, Copy, Debug)]
struct Second {
    /// The low bits of [`Clock::second`].
    number: u16,
    direction: Direction,
    messages: u32,
    bytes: u64,
}

/// The most messages in one second, which is what a rate has to allow. An average would hide the bursts that a rate delays.
pub(crate) type Busiest = Figures<u64>;

/// The figures of the last hour and the last day.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RowSums {
    pub(super) all: Figures<Sums>,
    pub(super) denied: Figures<Load>,
    pub(super) busiest: Busiest,
}

impl RowHistory {
    /// Forgets what has become too old. All other methods describe the time of the last call.
    pub(super) fn catch_up(&mut self, now: Clock) {
        let before = std::mem::replace(&mut self.clock, now);
        match now.second - before.second {
            0 => {}
            passed => {
                self.in_second = ByDirection::default();
                self.carried_in_second = 0;
                let age = |it: &Second| u32::from((now.second as u16).wrapping_sub(it.number));
                self.seconds
                    .retain(|it| passed.max(age(it)) < RECENT_SECONDS as u32);
            }
        }

        for period in Period::ALL {
            if now.slots.of(period) != before.slots.of(period) {
                *self.in_slot.of_mut(period) = Loads::default();
            }
            let passed = now.periods.of(period) - before.periods.of(period);
            (0..passed.min(period.kept() as u32)).for_each(|_| self.begin(period));
        }
    }

    #[cold]
    fn begin(&mut self, period: Period) {
        self.figures.retain_mut(|(.., amounts)| {
            amounts.begin(period, 0);
            amounts.sum() != Latest::default()
        });
        if period == Period::Hour {
            self.logins.rotate_right(1);
            let [current, ..] = &mut self.logins;
            *current = 0;
        }
    }

    /// Adds messages of the current second, which has lasted so many `seconds`. Returns those that were forwarded.
    pub(super) fn add(&mut self, tally: &Tally, seconds: f64) -> Loads {
        let (mut all, mut denied) = (Loads::default(), Loads::default());
        for (direction, figure, amount) in tally.iter() {
            if figure == Figure::Carried {
                self.carried_in_second += amount;
                self.demand.bytes = self.demand.bytes.max(self.carried_in_second);
                self.demand.all_bytes += amount;
                continue;
            }

            self.amounts(direction, figure).add(amount);
            match figure {
                Figure::Messages(_) => all.of_mut(direction).messages += amount,
                Figure::Bytes => all.of_mut(direction).bytes += amount,
                Figure::DeniedMessages => denied.of_mut(direction).messages += amount,
                Figure::DeniedBytes => denied.of_mut(direction).bytes += amount,
                Figure::Refused | Figure::OverRate | Figure::Carried | Figure::Busiest => {}
            }
        }

        let forwarded = all.since(denied);
        for direction in Direction::ALL {
            if *all.of(direction) != Load::default() {
                let in_second = self.in_second.of_mut(direction);
                *in_second = in_second.saturating_add(all.of(direction).messages as u32);
                let rate = (f64::from(*in_second) / seconds).ceil() as u64;
                self.amounts(direction, Figure::Busiest).raise(rate);
                self.add_to_second(direction, *forwarded.of(direction));
            }
        }
        self.demand.messages = self.demand.messages.max(self.in_second.sent);
        self.in_slot = self.in_slot.map(|loads| loads.plus(forwarded));
        forwarded
    }

    fn amounts(&mut self, direction: Direction, figure: Figure) -> &mut History<u64> {
        let is_meant = |(way, own, _): &(_, _, _)| (*way, *own) == (direction, figure);
        let (.., amounts) = entry(&mut self.figures, is_meant, || {
            (direction, figure, History::default())
        });
        amounts
    }

    fn add_to_second(&mut self, direction: Direction, load: Load) {
        let number = self.clock.second as u16;
        let is_meant = |it: &Second| (it.number, it.direction) == (number, direction);
        let second = entry(&mut self.seconds, is_meant, || Second {
            number,
            direction,
            messages: 0,
            bytes: 0,
        });
        second.messages = second.messages.saturating_add(load.messages as u32);
        second.bytes += load.bytes;
    }

    pub(super) fn count_login(&mut self) {
        let [current, ..] = &mut self.logins;
        *current = current.saturating_add(1);
    }

    /// Those of the last hour.
    pub(super) fn logins(&self) -> u64 {
        self.logins.into_iter().map(u64::from).sum()
    }

    /// The forwarded messages of the current slot.
    pub(super) fn in_slot(&self, period: Period) -> Loads {
        *self.in_slot.of(period)
    }

    /// The forwarded messages of the last seconds.
    pub(super) fn recent(&self) -> Loads {
        let mut loads = Loads::default();
        for second in &self.seconds {
            let load = loads.of_mut(second.direction);
            load.messages += u64::from(second.messages);
            load.bytes += second.bytes;
        }
        loads
    }

    /// Each figure that is not 0, for the last hour and the last day.
    pub(super) fn figures(&self) -> impl Iterator<Item = (Direction, Figure, Latest<u64>)> {
        self.figures
            .iter()
            .map(|(direction, figure, amounts)| match figure {
                Figure::Busiest => (*direction, *figure, amounts.highest()),
                _ => (*direction, *figure, amounts.sum()),
            })
    }

    pub(super) fn sums(&self) -> RowSums {
        let mut sums = RowSums::default();
        for (direction, figure, amounts) in self.figures() {
            for period in Period::ALL {
                let all = sums.all.of_mut(direction).of_mut(period);
                let denied = sums.denied.of_mut(direction).of_mut(period);
                *match figure {
                    Figure::Messages(bucket) => {
                        all.counts.get_mut(usize::from(bucket)).expect("a bucket")
                    }
                    Figure::Bytes => &mut all.bytes,
                    Figure::Refused => &mut all.refused,
                    Figure::OverRate => &mut all.over_rate,
                    Figure::DeniedMessages => &mut denied.messages,
                    Figure::DeniedBytes => &mut denied.bytes,
                    Figure::Carried => continue,
                    Figure::Busiest => sums.busiest.of_mut(direction).of_mut(period),
                } = *amounts.of(period);
            }
        }
        sums
    }
}

/// Finds an entry, or adds it. A list that doubled would waste half of a fleet's memory.
fn entry<T>(list: &mut Vec<T>, is_meant: impl Fn(&T) -> bool, new: impl FnOnce() -> T) -> &mut T {
    let at = list.iter().rposition(is_meant).unwrap_or_else(|| {
        // The first message has a size, bytes, and a busiest second.
        list.reserve_exact(if list.capacity() == 0 { 3 } else { 1 });
        list.push(new());
        list.len() - 1
    });
    list.get_mut(at).expect("a position in the list")
}

/// The seconds that a current rate covers, with the one that has begun.
pub(crate) const RECENT_SECONDS: usize = 10;
