//! The busiest users or clients of a slot. They own their names, so these outlast a row.

use std::cmp::Reverse;
use std::net::IpAddr;
use std::sync::Arc;

use policy::{Direction, MARK};

use crate::services::names::ClientKey;
use crate::services::traffic::figures::history::Period;
use crate::services::traffic::senders::NameHash;
use crate::services::traffic::{ByDirection, Figures, Load, Loads, Note};

/// The [`BUSIEST`] by bytes and those by messages, the most bytes first.
pub(crate) type Ranking = ByDirection<Box<[Busy]>>;

#[derive(Clone, Debug)]
pub(crate) struct Busy {
    pub(crate) party: Party,
    pub(crate) load: Load,
    /// Whether the load may lack that of an earlier row, which was dropped in this slot.
    pub(crate) is_partial: bool,
}

/// A user or a client.
#[derive(Clone, Debug)]
pub(crate) enum Party {
    /// Clients without a user name share the empty name.
    User(String),
    Client(Box<(ClientKey, IpAddr)>),
}

impl Party {
    pub(super) fn user(leader: &Leader) -> Self {
        Self::User(leader.names.client.user.clone().unwrap_or_default())
    }

    pub(super) fn client(leader: &Leader) -> Self {
        Self::Client(Box::new((leader.names.client.clone(), leader.peer)))
    }

    fn names(&self) -> [Option<&String>; 3] {
        match self {
            Self::User(name) => [Some(name), None, None],
            Self::Client(client) => {
                let (key, _) = &**client;
                [&key.user, &key.client, &key.vhost].map(Option::as_ref)
            }
        }
    }

    /// The bytes that it takes in a ranking.
    pub(super) fn footprint(&self) -> usize {
        let boxed = match self {
            Self::User(_) => 0,
            Self::Client(client) => size_of_val(&**client),
        };
        let blocks = self
            .names()
            .into_iter()
            .flatten()
            .map(String::capacity)
            .chain([boxed]);
        size_of::<Busy>()
            + blocks
                .map(|it| it.next_multiple_of(ALLOCATION_STEP))
                .sum::<usize>()
    }

    /// Cuts the middle out of each name with more bytes. The names of a fleet often differ only at their end.
    pub(super) fn shorten(&mut self, longest: usize) {
        let names = match self {
            Self::User(name) => [Some(name), None, None],
            Self::Client(client) => {
                let (key, _) = &mut **client;
                [&mut key.user, &mut key.client, &mut key.vhost].map(Option::as_mut)
            }
        };
        let half = (longest - MARK.len()) / 2;
        for name in names.into_iter().flatten().filter(|it| it.len() > longest) {
            let start = (0..=half).rev().find_map(|len| name.get(..len));
            let end = (0..=half)
                .rev()
                .find_map(|len| name.get(name.len() - len..));
            *name = [start.unwrap_or_default(), MARK, end.unwrap_or_default()].concat();
        }
    }
}

/// The rows of one table that lead the current slots. A load only grows during a slot, so no other row has to be read.
#[derive(Debug, Default)]
pub(in crate::services::traffic) struct Leaders(Figures<Race>);

#[derive(Debug, Default)]
struct Race {
    /// At most [`MAX_LEADERS`].
    leaders: Vec<Leader>,
    /// What a row must exceed, in either of the [`ORDERS`].
    needed: [(u64, u64); 2],
}

#[derive(Clone, Debug)]
pub(in crate::services::traffic) struct Leader {
    pub(in crate::services::traffic) name: NameHash,
    pub(in crate::services::traffic) names: Arc<Note>,
    pub(in crate::services::traffic) peer: IpAddr,
    pub(in crate::services::traffic) load: Load,
    pub(in crate::services::traffic) is_partial: bool,
}

impl Leaders {
    /// Records that a row has got `further` messages, and now has those `in_slot`.
    #[inline]
    pub(in crate::services::traffic) fn offer(
        &mut self,
        period: Period,
        further: Loads,
        in_slot: Loads,
        leader: impl Fn(Load) -> Leader,
    ) {
        for direction in Direction::ALL {
            let (race, load) = (
                self.0.of_mut(direction).of_mut(period),
                *in_slot.of(direction),
            );
            let mut orders = ORDERS.iter().zip(race.needed);
            if further.of(direction).messages > 0 && orders.any(|(key, needed)| key(load) > needed)
            {
                race.add(leader(load));
            }
        }
    }

    pub(in crate::services::traffic) fn clear(&mut self, period: Period) {
        for direction in Direction::ALL {
            *self.0.of_mut(direction).of_mut(period) = Race::default();
        }
    }

    pub(super) fn ranking(&self, period: Period, party: fn(&Leader) -> Party) -> Ranking {
        Ranking::new(|direction| {
            let mut leaders = self.0.of(direction).of(period).leaders.clone();
            leaders.sort_by_cached_key(|it| party(it).names().map(Option::<&String>::cloned));
            keep_busiest(&mut leaders);
            let busy = leaders.iter().map(|leader| Busy {
                party: party(leader),
                load: leader.load,
                is_partial: leader.is_partial,
            });
            busy.collect()
        })
    }
}

impl Race {
    fn add(&mut self, mut leader: Leader) {
        if let Some(own) = self.leaders.iter_mut().find(|it| it.name == leader.name) {
            // A dropped row may have had more.
            leader.load = leader.load.join(own.load, u64::max);
            *own = leader;
            return;
        }

        self.leaders.push(leader);
        if self.leaders.len() >= MAX_LEADERS {
            self.needed = keep_busiest(&mut self.leaders);
        }
    }
}

/// Keeps those that belong into a [`Ranking`], in its order. Returns the figures of the last place in each order.
fn keep_busiest(leaders: &mut Vec<Leader>) -> [(u64, u64); 2] {
    let mut kept = Vec::new();
    let needed = ORDERS.map(|key| {
        leaders.sort_by_key(|it| Reverse(key(it.load)));
        kept.extend(leaders.iter().take(BUSIEST).map(|it| it.name));
        leaders.get(BUSIEST - 1).map_or((0, 0), |it| key(it.load))
    });
    leaders.retain(|it| kept.contains(&it.name));
    needed
}

const ORDERS: [fn(Load) -> (u64, u64); 2] = [
    |load| (load.messages, load.bytes),
    |load| (load.bytes, load.messages),
];
const BUSIEST: usize = 5;
const MAX_LEADERS: usize = 4 * BUSIEST;
/// Allocators round each block up.
const ALLOCATION_STEP: usize = 16;
