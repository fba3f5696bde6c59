//! The busiest users or clients of a slot. They own their names, so these outlast a row.

use std::cmp::Reverse;
use std::net::IpAddr;

use gate::Direction;

use crate::names::{ClientKey, MARK};
use crate::traffic::activity::Activity;
use crate::traffic::history::Period;
use crate::traffic::{ByDirection, BySpan, Load, Loads};

/// The [`BUSIEST`] by bytes and those by messages, the most bytes first.
pub(crate) type Ranking = ByDirection<Box<[(Party, Load)]>>;

/// A user or a client.
#[derive(Clone, Debug)]
pub(crate) enum Party {
    /// Clients without a user name share the empty name.
    User(String),
    Client(Box<(ClientKey, IpAddr)>),
}

impl Party {
    pub(crate) fn client(key: &ClientKey, peer: IpAddr) -> Self {
        Self::Client(Box::new((key.clone(), peer)))
    }

    /// A client stays the same at another IP address.
    fn is(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::User(own), Self::User(other)) => own == other,
            (Self::Client(own), Self::Client(other)) => own.0 == other.0,
            _ => false,
        }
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
        size_of::<(Self, Load)>()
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

/// The busiest of those that have lost their row during the current slots.
#[derive(Debug, Default)]
pub(in crate::traffic) struct Displaced(BySpan<Vec<(Party, Loads)>>);

impl Displaced {
    /// Keeps what a row has counted in the current slots. `now` is the last reading of its counters.
    pub(in crate::traffic) fn add(&mut self, party: &Party, activity: &Activity, now: Loads) {
        for period in Period::ALL {
            let list = self.0.of_mut(period);
            add_to(list, party, activity.in_slot(period, now));
            if list.len() >= MAX_DISPLACED {
                let kept = Direction::ALL.map(|it| busiest(list, it)).concat();
                let all = std::mem::take(list).into_iter().enumerate();
                list.extend(all.filter(|(at, _)| kept.contains(at)).map(|(_, it)| it));
            }
        }
    }

    /// Returns the final ranking of a slot, and begins the next one.
    pub(in crate::traffic) fn end_slot(
        &mut self,
        period: Period,
        listed: Vec<(Party, Loads)>,
    ) -> Ranking {
        let ranking = self.ranking(period, listed);
        *self.0.of_mut(period) = Vec::new();
        ranking
    }

    /// The busiest of these and of those with a row.
    pub(in crate::traffic) fn ranking(
        &self,
        period: Period,
        mut listed: Vec<(Party, Loads)>,
    ) -> Ranking {
        for (party, loads) in self.0.of(period) {
            add_to(&mut listed, party, *loads);
        }
        Ranking::new(|direction| {
            let chosen = busiest(&listed, direction)
                .into_iter()
                .filter_map(|at| listed.get(at));
            chosen
                .map(|(party, loads)| (party.clone(), *loads.of(direction)))
                .collect()
        })
    }
}

fn add_to(list: &mut Vec<(Party, Loads)>, party: &Party, loads: Loads) {
    match list.iter_mut().find(|(known, _)| known.is(party)) {
        Some((_, sum)) => *sum = sum.plus(loads),
        None => list.push((party.clone(), loads)),
    }
}

/// The indexes of those that belong into a [`Ranking`], in its order.
fn busiest(list: &[(Party, Loads)], direction: Direction) -> Vec<usize> {
    let all = list.iter().enumerate();
    let mut active =
        Vec::from_iter(all.map(|(at, (party, loads))| (at, party.names(), *loads.of(direction))));
    active.retain(|(.., load)| load.messages > 0);
    active.sort_by_key(|&(_, names, load)| (Reverse((load.messages, load.bytes)), names));
    let chatty = Vec::from_iter(active.iter().take(BUSIEST).map(|(at, ..)| *at));
    active.sort_by_key(|(.., load)| Reverse(load.bytes));
    let ranked = active.into_iter().map(|(at, ..)| at).enumerate();
    ranked
        .filter(|(rank, at)| *rank < BUSIEST || chatty.contains(at))
        .map(|(_, at)| at)
        .collect()
}

const BUSIEST: usize = 5;
/// More than the twenty that a ranking can name.
const MAX_DISPLACED: usize = 32;
/// Allocators round each block up.
const ALLOCATION_STEP: usize = 16;
