//! The messages of each user, however many client ids it has.
//!
//! [`MAX_LARGEST`] rows belong to the users with the largest messages, and [`MAX_HEAVIEST`] to those with the most bytes
//! or messages among the others. An unlisted user gets one of the latter as a client does in [`clients`](super::clients): when its
//! bytes or messages complete the [`weight`](super::weight) that a row needs.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use policy::Direction;

use super::clients::RowState;
use super::row_history::{Busiest, Recent, RowHistory};
use super::user_counters::{Counters, Counts, UserCounters};
use super::weight::{Weight, lightest};
use crate::services::hashed::KeyedHasher;
use crate::services::traffic::figures::histogram::plausible;
use crate::services::traffic::figures::history::{History, Period, may_cover};
use crate::services::traffic::intake::sampler::RENEWAL;
use crate::services::traffic::timeline::{Displaced, Party, Ranked};
use crate::services::traffic::{Count, Figures, Load, Note, Peaks, Sighting};

/// The listed users. Clients without a user name share the empty name.
#[derive(Debug, Default)]
pub(crate) struct ListedUsers {
    largest: UserRows,
    heaviest: UserRows,
    /// No user in a full `largest` has smaller messages.
    smallest: [u64; 2],
    /// The weight that a row in a full `heaviest` needed at the last search.
    lightest: Weight,
    /// The traffic of unlisted users since one of them got a row.
    unlisted: Weight,
    displaced: Displaced,
    /// The parts of an hour that have begun.
    periods: u64,
    /// The current minute, and the last one in which a user was seen without a row.
    minute: u32,
    missed_at: u32,
}

type UserRows = HashMap<Box<str>, Box<ListedUser>, KeyedHasher>;

#[derive(Debug)]
struct ListedUser {
    counters: Arc<Counters>,
    /// Its weight minus its counts: an estimate of its traffic before it was listed, without that of long ago.
    handicap: Weight,
    peaks: Peaks,
    counts_before: History<Counts>,
    history: RowHistory,
    /// The last minute whose messages it may lack.
    missed_at: u32,
    has_several_vhosts: bool,
}

/// The messages of a listed user.
#[derive(Debug)]
pub(crate) struct UserSums {
    pub(crate) name: String,
    pub(crate) peaks: Peaks,
    pub(crate) counts: Figures<Count>,
    pub(crate) busiest: Busiest,
    pub(crate) recent: Recent,
}

impl ListedUser {
    fn new(handicap: Weight) -> Box<Self> {
        Box::new(Self {
            counters: Counters::of_row(),
            handicap,
            peaks: Peaks::default(),
            counts_before: History::default(),
            history: RowHistory::default(),
            missed_at: 0,
            has_several_vhosts: false,
        })
    }

    fn weight(&self) -> Weight {
        self.handicap.plus(self.counters.loads().total())
    }

    fn latest(&self) -> Figures<Count> {
        let (now, earliest) = (self.counters.read(), self.counts_before.earliest());
        Figures::new(|direction| {
            earliest.map(|earlier| since(*earlier.of(direction), *now.of(direction)))
        })
    }
}

fn since(earlier: Count, now: Count) -> Count {
    Count {
        messages: now.messages.wrapping_sub(earlier.messages),
        bytes: now.bytes.wrapping_sub(earlier.bytes),
        refused: now.refused.wrapping_sub(earlier.refused),
    }
}

impl ListedUsers {
    /// Records a message of a connection, and lets it share the counters of its user. [`RowState::Found`] says that it
    /// has just got them, after earlier samples without them.
    pub(crate) fn note(&mut self, note: &Arc<Note>, counters: &mut UserCounters) -> RowState {
        let name = note.client.user.as_deref().unwrap_or_default();
        let own = counters.0.get_or_insert_default();
        let period = self.periods + 1;
        let has_waited = own.has_waited();
        let is_shared = self
            .row(name)
            .is_some_and(|user| Arc::ptr_eq(&user.counters, own));
        let further = if is_shared {
            Load::default()
        } else {
            own.offer(period)
        };

        // Other connections of a user without a row count for themselves, until their next sample within an hour.
        let may_have_missed =
            self.row(name).is_none() && may_cover(self.missed_at, self.minute).day;
        let minute = self.minute.max(1);

        if !self.largest.contains_key(name) {
            let sizes = match note.direction {
                Direction::ToBroker => [note.size, 0],
                Direction::ToClient => [0, note.size],
            };
            // A message is counted with its last byte, which may come after its sample.
            let bytes = further.bytes.max(plausible(note.size));
            self.find_row(name, sizes, Load { bytes, ..further });
        }

        let Some(user) = self.row(name) else {
            self.missed_at = minute;
            return RowState::Unchanged;
        };

        if may_have_missed {
            user.missed_at = minute + RENEWAL / 60;
        }

        user.has_several_vhosts |= user
            .peaks
            .sightings()
            .next()
            .is_some_and(|known| known.note.vhost() != note.vhost());
        user.peaks.add(&Sighting::of(note));

        if !is_shared {
            if has_waited {
                user.history.skip(own.reading());
            }
            own.move_into(&user.counters, period);
            *own = Arc::clone(&user.counters);
        }
        match !is_shared && has_waited {
            true => RowState::Found,
            false => RowState::Unchanged,
        }
    }

    fn row(&mut self, name: &str) -> Option<&mut Box<ListedUser>> {
        self.largest
            .get_mut(name)
            .or_else(|| self.heaviest.get_mut(name))
    }

    /// Lists a user that is not among the largest, if these sizes or further messages earn it a row.
    fn find_row(&mut self, name: &str, sizes: [u64; 2], further: Load) {
        let displaced = self.remove_smaller(sizes);
        if self.largest.len() < MAX_LARGEST {
            let user = self
                .heaviest
                .remove(name)
                .unwrap_or_else(|| ListedUser::new(Weight::default()));
            self.largest.insert(name.into(), user);
        } else if !self.heaviest.contains_key(name) {
            self.unlisted = self.unlisted.plus(further);
            if self.make_room_for(self.unlisted) {
                let handicap = self.unlisted.redeem(self.lightest);
                self.heaviest.insert(name.into(), ListedUser::new(handicap));
            }
        }
        match displaced {
            Some((name, user)) if self.make_room_for(user.weight()) => {
                _ = self.heaviest.insert(name, user)
            }
            Some((name, user)) => self.unlist(name, &user),
            None => {}
        }
    }

    /// Removes a user with smaller messages from the largest, if these are full.
    fn remove_smaller(&mut self, sizes: [u64; 2]) -> Option<(Box<str>, Box<ListedUser>)> {
        if self.largest.len() < MAX_LARGEST || sizes <= self.smallest {
            return None;
        }
        let (name, user) = self
            .largest
            .iter()
            .min_by_key(|(name, it)| (it.peaks.sizes(), *name))?;
        self.smallest = user.peaks.sizes();
        let name = (sizes > self.smallest).then(|| name.clone())?;
        self.largest.remove_entry(&name)
    }

    /// Removes a lighter user from the heaviest, if these are full. Returns whether there is room.
    fn make_room_for(&mut self, weight: Weight) -> bool {
        if self.heaviest.len() >= MAX_HEAVIEST && weight.exceeds(self.lightest) {
            let mut rows =
                Vec::from_iter(self.heaviest.iter().map(|(name, it)| (name, it.weight())));
            // Among equal rows, the choice must not depend on the order of a hash map.
            rows.sort_unstable_by_key(|(name, _)| *name);
            let (name, needed) = lightest(rows, MAX_CHATTY).expect("a full list");
            self.lightest = needed;
            if weight.exceeds(needed)
                && let Some((name, user)) = self.heaviest.remove_entry(&name.clone())
            {
                self.unlist(name, &user);
            }
        }
        self.heaviest.len() < MAX_HEAVIEST
    }

    fn unlist(&mut self, name: Box<str>, user: &ListedUser) {
        let now = user.counters.reading();
        self.displaced.add(&Party::User(name.into()), |period| {
            user.history.in_slot(period, now)
        });
        user.counters.unlist(self.periods + 1);
        self.missed_at = self.minute.max(1);
    }

    /// The users of the current slot.
    pub(crate) fn in_slot(&self, period: Period) -> Ranked {
        let mut rows = Vec::new();
        for (name, user) in self.largest.iter().chain(&self.heaviest) {
            let loads = user.history.in_slot(period, user.counters.reading());
            rows.push((Party::User(name.to_string()), loads));
        }
        self.displaced.in_slot(period, rows)
    }

    /// Begins the next slot, and returns the users of the one that ends.
    pub(crate) fn end_slot(&mut self, period: Period) -> Ranked {
        let rows = self.largest.iter_mut().chain(&mut self.heaviest);
        let rows =
            rows.map(|(name, user)| (Party::User(name.to_string()), user.history.end_slot(period)));
        self.displaced.end_slot(period, rows.collect())
    }

    /// Records the messages of the second that has ended.
    pub(crate) fn end_second(&mut self, lasted: Duration, minute: u32) {
        self.minute = minute;
        for user in self.largest.values_mut().chain(self.heaviest.values_mut()) {
            user.history.end_second(user.counters.reading(), lasted);
        }
    }

    /// Keeps the sums at the beginning of a period, and forgets users that left a day ago.
    pub(crate) fn begin(&mut self, period: Period) {
        self.smallest = [0; 2];
        self.lightest = Weight::default();
        self.periods += u64::from(period == Period::Hour);
        for rows in [&mut self.largest, &mut self.heaviest] {
            rows.retain(|_, user| {
                user.counts_before.begin(period, user.counters.read());
                user.history.begin(period, user.counters.reading());
                if period == Period::Hour {
                    let weight = user.weight();
                    user.handicap.forget(weight);
                }
                Arc::strong_count(&user.counters) > 1 || user.latest() != Figures::default()
            });
        }
    }

    pub(crate) fn latest(&self) -> Vec<UserSums> {
        let mut users = Vec::new();
        for (name, user) in self.largest.iter().chain(&self.heaviest) {
            let now = user.counters.reading();
            let is_partial = may_cover(user.missed_at, self.minute);
            users.push(UserSums {
                name: name.to_string(),
                peaks: user.peaks.clone(),
                counts: user.latest(),
                busiest: user.history.busiest(now),
                recent: Recent {
                    has_several_vhosts: user.has_several_vhosts,
                    ..user.history.recent(now, is_partial)
                },
            });
        }
        users
    }
}

pub(crate) const MAX_LARGEST: usize = 256;
pub(crate) const MAX_HEAVIEST: usize = 64;
/// The most of the heaviest that stay for their messages.
const MAX_CHATTY: usize = 16;
pub(crate) const MAX_USERS: usize = MAX_LARGEST + MAX_HEAVIEST;
