//! The busiest users or clients of a slot. They own their names, so these outlast a row.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::net::IpAddr;

use policy::{Direction, MARK};

use crate::services::names::ClientKey;
use crate::services::traffic::figures::history::Period;
use crate::services::traffic::{ByDirection, Latest, Load, Loads};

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
    pub(super) fn is(&self, other: &Self) -> bool {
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
pub(in crate::services::traffic) struct Displaced(Latest<Vec<(Party, Loads)>>);

impl Displaced {
    /// Keeps what a row has counted in the current slots.
    pub(in crate::services::traffic) fn add(
        &mut self,
        party: &Party,
        in_slot: impl Fn(Period) -> Loads,
    ) {
        for period in Period::ALL {
            let list = self.0.of_mut(period);
            add_to(list, party, in_slot(period));
            if list.len() >= MAX_DISPLACED {
                let kept = Direction::ALL.map(|it| busiest(list, it)).concat();
                let all = std::mem::take(list).into_iter().enumerate();
                list.extend(all.filter(|(at, _)| kept.contains(at)).map(|(_, it)| it));
            }
        }
    }

    /// Begins the next slot, and returns the parties of the one that ends.
    pub(in crate::services::traffic) fn end_slot(
        &mut self,
        period: Period,
        listed: Vec<(Party, Loads)>,
    ) -> Ranked {
        let all = self.in_slot(period, listed);
        *self.0.of_mut(period) = Vec::new();
        all
    }

    /// These parties together with those that have a row.
    pub(in crate::services::traffic) fn in_slot(
        &self,
        period: Period,
        listed: Vec<(Party, Loads)>,
    ) -> Ranked {
        let mut all = Ranked(listed);
        for (party, loads) in self.0.of(period) {
            all.add(party, *loads);
        }
        all
    }
}

/// All known users or clients of a slot. None has more messages here than it really had.
#[derive(Debug)]
pub(in crate::services::traffic) struct Ranked(Vec<(Party, Loads)>);

impl Ranked {
    pub(super) fn add(&mut self, party: &Party, loads: Loads) {
        add_to(&mut self.0, party, loads);
    }

    /// Gives each user at least the messages of its clients. These may be known although the user has no row.
    pub(super) fn raise_to(&mut self, clients: &Self) {
        let mut sums = HashMap::<&str, Loads>::new();
        for (client, loads) in &clients.0 {
            let name = match client.names() {
                [Some(user), ..] => user,
                [None, Some(_), _] => "",
                // The broker may not have accepted it yet, so its user is unknown.
                [None, None, _] => continue,
            };
            let sum = sums.entry(name).or_default();
            *sum = sum.plus(*loads);
        }

        for (user, loads) in &mut self.0 {
            if let Party::User(name) = user
                && let Some(sum) = sums.remove(name.as_str())
            {
                *loads = loads.join(sum, u64::max);
            }
        }
        for (name, sum) in sums {
            self.0.push((Party::User(name.to_owned()), sum));
        }
    }

    pub(super) fn sum(&self) -> Loads {
        self.0
            .iter()
            .fold(Loads::default(), |sum, (_, loads)| sum.plus(*loads))
    }

    pub(super) fn ranking(&self) -> Ranking {
        Ranking::new(|direction| {
            let chosen = busiest(&self.0, direction)
                .into_iter()
                .filter_map(|at| self.0.get(at));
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
