//! Decides which record leaves a full table.
//!
//! The account with the most records loses one, so a flooder displaces no other user. Within the account, a client with
//! very many records loses its oldest. If there is none, the oldest record of the account goes, because a flooder that
//! changes its id has fewer records under each id than its victims.

use std::cmp::Reverse;
use std::collections::{BTreeSet, VecDeque};

use super::Timestamp;
use crate::services::hashed::HashedMap;

/// The numbers of all records, by the hashes of their account and their client.
#[derive(Debug, Default)]
pub(super) struct Owners(Shares<AccountPile>);

/// The hashes of an account and of one of its clients.
pub(super) type Owner = [u64; 2];

/// Some piles of records, of which the highest loses first.
#[derive(Debug, Default)]
struct Shares<P> {
    piles: HashedMap<u64, P>,
    /// The [`Pile::rank`] and the key of each pile.
    ranks: BTreeSet<(Rank, u64)>,
    /// The records of all piles.
    records: usize,
}

/// The height of a pile, and the number of the record that it would lose. Of equal piles, that with the oldest loses.
type Rank = (usize, Reverse<u64>);

trait Pile: Default {
    /// None if it is empty.
    fn rank(&self) -> Option<Rank>;

    fn records(&self) -> usize;
}

#[derive(Debug, Default)]
struct AccountPile {
    clients: Shares<ClientPile>,
    /// The time of the latest record that it has lost.
    lost_until: Option<Timestamp>,
}

/// The oldest first.
type ClientPile = VecDeque<u64>;

impl Owners {
    pub(super) fn add(&mut self, owner: Owner, number: u64) {
        self.change(owner, |numbers| {
            numbers.insert(numbers.partition_point(|it| *it < number), number);
        });
    }

    /// Removes a record. If that was the last one of its account, returns until when the account has lost records.
    pub(super) fn remove(&mut self, owner: Owner, number: u64) -> Option<Timestamp> {
        let lost_until = self.lost_until(owner[0]);
        self.change(owner, |numbers| {
            if let Ok(at) = numbers.binary_search(&number) {
                numbers.remove(at);
            }
            if numbers.capacity() > 4 * numbers.len() {
                numbers.shrink_to_fit();
            }
        });
        lost_until.filter(|_| !self.0.piles.contains_key(&owner[0]))
    }

    /// The record that has to make room.
    pub(super) fn next_to_leave(&self) -> Option<u64> {
        let &((_, Reverse(number)), _) = self.0.ranks.last()?;
        Some(number)
    }

    /// The records of a client, the newest first.
    pub(super) fn of(&self, [account, client]: Owner) -> impl Iterator<Item = u64> {
        let account = self.0.piles.get(&account);
        let numbers = account.and_then(|it| it.clients.piles.get(&client));
        numbers.into_iter().flatten().rev().copied()
    }

    /// The number of records of an account.
    pub(super) fn records(&self, account: u64) -> usize {
        self.0.piles.get(&account).map_or(0, Pile::records)
    }

    /// Records a loss of an account. Returns whether that account has records.
    pub(super) fn mark_loss(&mut self, account: u64, time: Timestamp) -> bool {
        let pile = self.0.piles.get_mut(&account);
        pile.map(|pile| pile.lost_until = pile.lost_until.max(Some(time)))
            .is_some()
    }

    /// For each account that has lost records, one that it still has, and the time of the latest lost one.
    pub(super) fn losses(&self) -> impl Iterator<Item = (u64, Timestamp)> {
        self.0.piles.values().filter_map(|pile| {
            let (_, Reverse(number)) = pile.rank()?;
            Some((number, pile.lost_until?))
        })
    }

    fn lost_until(&self, account: u64) -> Option<Timestamp> {
        self.0.piles.get(&account)?.lost_until
    }

    fn change(&mut self, [account, client]: Owner, change: impl FnOnce(&mut ClientPile)) {
        (self.0).change(account, |account| account.clients.change(client, change));
    }
}

impl<P: Pile> Shares<P> {
    /// Changes a pile. It is made if it is missing, and removed if it becomes empty.
    fn change(&mut self, key: u64, change: impl FnOnce(&mut P)) {
        let pile = self.piles.entry(key).or_default();
        self.records -= pile.records();
        if let Some(rank) = pile.rank() {
            self.ranks.remove(&(rank, key));
        }

        change(pile);
        self.records += pile.records();
        if let Some(rank) = pile.rank() {
            self.ranks.insert((rank, key));
        } else {
            self.piles.remove(&key);
            // A pile that has been large must not keep its memory.
            self.piles.shrink_to(2 * self.piles.len());
        }
    }
}

impl Pile for AccountPile {
    fn rank(&self) -> Option<Rank> {
        let &((_, oldest), _) = self.clients.ranks.last()?;
        Some((self.records(), oldest))
    }

    fn records(&self) -> usize {
        self.clients.records
    }
}

impl Pile for ClientPile {
    fn rank(&self) -> Option<Rank> {
        Some((self.len().max(FEW), Reverse(*self.front()?)))
    }

    fn records(&self) -> usize {
        self.len()
    }
}

/// A sender with up to this many records is no flooder.
pub(super) const FEW: usize = 256;
