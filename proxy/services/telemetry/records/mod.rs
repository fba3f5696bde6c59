//! The latest refusals, one record for each.
//!
//! When the table is full, the user with the most records loses one: the oldest of its client with the most records. So a
//! flooder displaces no other sender, whether it shares its user with a fleet or changes its client id.

mod format;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeSet, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

pub(crate) use self::format::{
    Account, Record, RecordContext, RecordList, RecordedMessage, Timestamp,
};
use self::format::{FORMAT, VERSION};
use crate::services::hashed::HashedMap;
use crate::services::lock::lock;

#[derive(Debug)]
pub(crate) struct Records(Mutex<RecordTable>);

#[derive(Debug)]
struct RecordTable {
    accounts: Shares<AccountRecords>,
    hasher: RandomState,
    complete_since: Timestamp,
    /// The refusals so far. It orders the records, because the clock may be set back.
    refusals: u64,
    /// The context of the latest record, with the keys of its account and its client. In a flood, the next one has it too.
    latest: Option<(Arc<RecordContext>, [u64; 2])>,
}

/// Some piles of records, of which the highest loses first.
#[derive(Debug, Default)]
struct Shares<P> {
    piles: HashedMap<u64, P>,
    /// The [`Pile::rank`] and the key of each pile.
    ranks: BTreeSet<(Rank, u64)>,
    /// The sum of all piles.
    size: PileSize,
}

#[derive(Clone, Copy, Debug, Default)]
struct PileSize {
    records: usize,
    weight: usize,
}

/// The records of a pile, and the number of the one that it would lose. Of equal piles, that with the oldest loses.
type Rank = (usize, Reverse<u64>);

trait Pile: Default {
    /// None if it is empty.
    fn rank(&self) -> Option<Rank>;

    fn size(&self) -> PileSize;
}

#[derive(Debug, Default)]
struct AccountRecords {
    clients: Shares<ClientRecords>,
    lost_until: Option<Timestamp>,
}

/// The oldest first, each with its number.
#[derive(Debug, Default)]
struct ClientRecords {
    records: VecDeque<(u64, Arc<Record>)>,
    weight: usize,
}

impl Records {
    pub(crate) fn add(&self, record: Record) {
        lock(&self.0).add(record);
    }

    /// A record that shares this context costs less.
    pub(super) fn latest_context(&self) -> Option<Arc<RecordContext>> {
        let table = lock(&self.0);
        table
            .latest
            .as_ref()
            .map(|(context, _)| Arc::clone(context))
    }

    /// A number that changes with each refusal; 0 before the first.
    pub(crate) fn revision(&self) -> u64 {
        lock(&self.0).refusals
    }

    /// The most memory that the text of their list takes.
    pub(crate) fn json_len(&self) -> usize {
        2 * lock(&self.0).accounts.size.weight
    }

    pub(crate) fn list(&self) -> RecordList {
        lock(&self.0).list()
    }

    /// Puts the records of earlier starts before those of this one.
    pub(crate) fn restore(&self, earlier: RecordList) {
        let mut restored = RecordTable::new(earlier.complete_since);
        restored.add_list(earlier);

        let mut table = lock(&self.0);
        restored.add_list(table.list());
        *table = restored;
    }
}

impl Default for Records {
    fn default() -> Self {
        Self(Mutex::new(RecordTable::new(Timestamp(SystemTime::now()))))
    }
}

impl RecordTable {
    fn new(complete_since: Timestamp) -> Self {
        Self {
            accounts: Shares::default(),
            hasher: RandomState::new(),
            complete_since,
            refusals: 0,
            latest: None,
        }
    }

    fn add(&mut self, record: Record) {
        self.refusals += 1;
        let context = &record.context;
        self.latest
            .take_if(|(latest, _)| !Arc::ptr_eq(latest, context));
        let &mut (_, [account, client]) = self.latest.get_or_insert_with(|| {
            let account = self.hasher.hash_one(context.account());
            (
                Arc::clone(context),
                [account, self.hasher.hash_one(&context.client)],
            )
        });
        self.accounts.change(account, |account| {
            let clients = &mut account.clients;
            clients.change(client, |client| client.add(self.refusals, record));
        });

        while self.accounts.size.weight > MAX_BYTES {
            self.accounts.change_highest(|account| {
                let lost = account.clients.change_highest(ClientRecords::pop);
                account.lost_until = account.lost_until.max(lost.flatten());
                if let (None, Some(lost)) = (account.rank(), account.lost_until) {
                    self.complete_since = self.complete_since.max(lost);
                }
            });
        }
    }

    fn add_list(&mut self, list: RecordList) {
        for record in list.records.into_iter().rev() {
            self.add(Arc::unwrap_or_clone(record));
        }
        for (account, until) in list.shortened {
            match self.accounts.piles.get_mut(&self.hasher.hash_one(account)) {
                Some(account) => account.lost_until = account.lost_until.max(Some(until)),
                None => self.complete_since = self.complete_since.max(until),
            }
        }
    }

    fn list(&self) -> RecordList {
        let (mut records, mut shortened) = (Vec::new(), Vec::new());
        for account in self.accounts.piles.values() {
            let own = account.clients.piles.values().flat_map(|it| &it.records);
            records.extend(own.map(|(number, record)| (*number, Arc::clone(record))));

            let lost_until = account.lost_until.filter(|it| *it > self.complete_since);
            if let (Some(until), Some((_, record))) = (lost_until, records.last()) {
                shortened.push((record.context.account(), until));
            }
        }

        records.sort_unstable_by_key(|(number, _)| Reverse(*number));
        shortened.sort_unstable_by_key(|(_, until)| Reverse(*until));
        RecordList {
            format: FORMAT.to_owned(),
            version: VERSION,
            complete_since: self.complete_since,
            shortened,
            records: Vec::from_iter(records.into_iter().map(|(_, record)| record)),
        }
    }
}

impl<P: Pile> Shares<P> {
    /// Changes a pile. It is made if it is missing, and removed if it becomes empty.
    fn change<T>(&mut self, key: u64, change: impl FnOnce(&mut P) -> T) -> T {
        let pile = self.piles.entry(key).or_default();
        let before = pile.size();
        if let Some(rank) = pile.rank() {
            self.ranks.remove(&(rank, key));
        }

        let result = change(pile);
        self.size.records = self.size.records - before.records + pile.size().records;
        self.size.weight = self.size.weight - before.weight + pile.size().weight;
        if let Some(rank) = pile.rank() {
            self.ranks.insert((rank, key));
        } else {
            self.piles.remove(&key);
            // A pile that has been large must not keep its memory.
            self.piles.shrink_to(2 * self.piles.len());
        }
        result
    }

    fn change_highest<T>(&mut self, change: impl FnOnce(&mut P) -> T) -> Option<T> {
        let &(_, key) = self.ranks.last()?;
        Some(self.change(key, change))
    }
}

impl Pile for AccountRecords {
    fn rank(&self) -> Option<Rank> {
        let &((_, oldest), _) = self.clients.ranks.last()?;
        Some((self.size().records, oldest))
    }

    fn size(&self) -> PileSize {
        self.clients.size
    }
}

impl Pile for ClientRecords {
    fn rank(&self) -> Option<Rank> {
        let &(oldest, ..) = self.records.front()?;
        Some((self.records.len(), Reverse(oldest)))
    }

    fn size(&self) -> PileSize {
        PileSize {
            records: self.records.len(),
            weight: self.weight,
        }
    }
}

impl ClientRecords {
    fn add(&mut self, number: u64, mut record: Record) {
        let start = UNIX_EPOCH + Duration::from_secs(record.timestamp.second());
        let second = start..start + Duration::from_secs(1);
        let latest = self.records.iter_mut().rev().take(MAX_ALTERNATING);
        for (_, earlier) in latest.take_while(|(_, it)| second.contains(&it.timestamp.0)) {
            // The size is the cheapest to compare.
            let is_equal =
                earlier.message.size == record.message.size && earlier.message == record.message;
            if is_equal && earlier.context == record.context {
                Arc::make_mut(earlier).messages = earlier.messages.saturating_add(record.messages);
                return;
            }
        }
        if let Some((_, last)) = self
            .records
            .back()
            .filter(|(_, it)| it.context == record.context)
        {
            record.context = Arc::clone(&last.context);
        }

        self.weight += weight(&record);
        self.records.push_back((number, Arc::new(record)));
    }

    /// Removes the oldest record, and returns its time.
    fn pop(&mut self) -> Option<Timestamp> {
        let (_, record) = self.records.pop_front()?;
        self.weight -= weight(&record);
        if self.records.capacity() > 4 * self.records.len() {
            self.records.shrink_to_fit();
        }
        Some(record.timestamp)
    }
}

/// Fewer records are kept only if their texts are very long.
fn weight(record: &Record) -> usize {
    record.text_len().max(MIN_WEIGHT)
}

/// The latest records of a client that are searched for an equal one.
const MAX_ALTERNATING: usize = 16;
const MAX_RECORDS: usize = 10_000;
/// Enough for usual names, two UUIDs and a hint.
const MIN_WEIGHT: usize = 512;
const MAX_BYTES: usize = MAX_RECORDS * MIN_WEIGHT;
