//! The messages of each user, however many client ids it has, for the users with the largest messages.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use gate::{Direction, Meter};

use super::histogram::plausible;
use super::history::{History, Period};
use super::pace::{Busiest, Pace};
use super::{ByDirection, Figures, Note, Peaks, Tally};

type Counts<T = u64> = ByDirection<Tally<T>>;

/// Where a connection counts the messages of its user.
#[derive(Debug)]
pub(super) enum UserCounters {
    /// The user is not confirmed yet. None before the first message.
    Own(Option<Box<Counts<AtomicU64>>>),
    /// The list had no room for the user, so these messages may be old.
    Unlisted(Box<Counts<AtomicU64>>),
    Shared(Arc<Counts<AtomicU64>>),
}

impl Default for UserCounters {
    fn default() -> Self {
        Self::Own(None)
    }
}

impl UserCounters {
    /// Adds the messages of one turn.
    #[inline]
    pub(super) fn add(&mut self, meter: &Meter) {
        let counters = match self {
            Self::Own(counters) => &**counters.get_or_insert_default(),
            Self::Unlisted(counters) => &**counters,
            Self::Shared(counters) => &**counters,
        };
        let seen = meter.messages.iter().zip(&meter.sizes);
        for (
            Tally {
                messages,
                bytes,
                over_limit,
            },
            (&[allowed, denied, would_deny], sizes),
        ) in [&counters.sent, &counters.received].into_iter().zip(seen)
        {
            let over = denied.wrapping_add(would_deny);
            if allowed | over != 0 {
                messages.fetch_add(allowed.wrapping_add(over), Relaxed);
                bytes.fetch_add(plausible(sizes.sum), Relaxed);
                if over != 0 {
                    over_limit.fetch_add(over, Relaxed);
                }
            }
        }
    }
}

/// The listed users. Clients without a user name share the empty name.
#[derive(Debug, Default)]
pub(super) struct ListedUsers {
    list: HashMap<Box<str>, Box<ListedUser>>,
    /// No listed user of a full list has smaller messages.
    smallest: [u64; 2],
}

#[derive(Debug, Default)]
struct ListedUser {
    counters: Arc<Counts<AtomicU64>>,
    peaks: Peaks,
    history: History<Counts>,
    pace: Pace,
}

/// The messages of a listed user.
#[derive(Debug)]
pub(crate) struct UserSums {
    pub(crate) name: String,
    pub(crate) peaks: Peaks,
    pub(crate) counts: Figures<Tally>,
    pub(crate) busiest: Busiest,
}

impl ListedUser {
    fn counts(&self) -> Counts {
        Counts::new(|direction| read(self.counters.of(direction)))
    }

    fn latest(&self) -> Figures<Tally> {
        let (now, earliest) = (self.counts(), self.history.earliest());
        Figures::new(|direction| {
            earliest
                .map(|earlier| since(*earlier.of(direction), *now.of(direction)))
                .into()
        })
    }
}

fn read(counters: &Tally<AtomicU64>) -> Tally {
    Tally {
        messages: counters.messages.load(Relaxed),
        bytes: counters.bytes.load(Relaxed),
        over_limit: counters.over_limit.load(Relaxed),
    }
}

fn since(earlier: Tally, now: Tally) -> Tally {
    Tally {
        messages: now.messages.wrapping_sub(earlier.messages),
        bytes: now.bytes.wrapping_sub(earlier.bytes),
        over_limit: now.over_limit.wrapping_sub(earlier.over_limit),
    }
}

/// The numbers of messages, by direction.
fn messages(counters: &Counts<AtomicU64>) -> [u64; 2] {
    Direction::ALL.map(|direction| counters.of(direction).messages.load(Relaxed))
}

impl ListedUsers {
    /// Records a message of a connection, and lets it share the counters of its user.
    pub(super) fn note(&mut self, note: &Arc<Note>, counters: &mut UserCounters) {
        let name = note.client.user.as_deref().unwrap_or_default();
        let largest = Direction::ALL.map(|it| if it == note.direction { note.size } else { 0 });
        if !self.list.contains_key(name) && self.make_room(largest) {
            self.list.insert(name.into(), Box::default());
        }
        let Some(user) = self.list.get_mut(name) else {
            if let UserCounters::Own(own) = counters {
                *counters = UserCounters::Unlisted(own.take().unwrap_or_default());
            }
            return;
        };
        user.peaks.add(note);
        let shared = UserCounters::Shared(Arc::clone(&user.counters));
        let earlier = std::mem::replace(counters, shared);
        if let UserCounters::Unlisted(own) = &earlier {
            user.pace.skip(messages(own));
        }
        if let UserCounters::Own(Some(own)) | UserCounters::Unlisted(own) = earlier {
            for direction in Direction::ALL {
                let (sum, own) = (user.counters.of(direction), read(own.of(direction)));
                sum.messages.fetch_add(own.messages, Relaxed);
                sum.bytes.fetch_add(own.bytes, Relaxed);
                sum.over_limit.fetch_add(own.over_limit, Relaxed);
            }
        }
    }

    /// Removes a user with smaller messages from a full list. Returns whether there is room.
    fn make_room(&mut self, largest: [u64; 2]) -> bool {
        if self.list.len() >= MAX_USERS
            && largest > self.smallest
            && let Some((name, user)) = self.list.iter().min_by_key(|(_, it)| it.peaks.sizes())
        {
            self.smallest = user.peaks.sizes();
            if largest > user.peaks.sizes() {
                self.list.remove(&name.clone());
            }
        }
        self.list.len() < MAX_USERS
    }

    /// Records the messages of the second that has ended.
    pub(super) fn end_second(&mut self, lasted: Duration) {
        for user in self.list.values_mut() {
            user.pace.end_second(messages(&user.counters), lasted);
        }
    }

    /// Keeps the sums at the beginning of a period, and forgets users that left a day ago.
    pub(super) fn begin(&mut self, period: Period) {
        self.smallest = [0; 2];
        self.list.retain(|_, user| {
            user.history.begin(period, user.counts());
            user.pace.begin(period);
            Arc::strong_count(&user.counters) > 1 || user.latest() != Figures::default()
        });
    }

    pub(super) fn latest(&self) -> Vec<UserSums> {
        let users = self.list.iter().map(|(name, user)| UserSums {
            name: name.to_string(),
            peaks: user.peaks.clone(),
            counts: user.latest(),
            busiest: user.pace.busiest(messages(&user.counters)),
        });
        users.collect()
    }
}

/// The most listed users.
pub(super) const MAX_USERS: usize = 256;
