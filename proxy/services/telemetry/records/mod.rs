//! The latest records of messages that were over their limit or have not arrived.
//!
//! | module | job |
//! | --- | --- |
//! | `format`, `sender` | define a record |
//! | `shares` | decides which record leaves a full table |
//! | `coverage` | says which records may be missing |
//! | `file` | writes and reads their lines; `tools/state/journal.rs` decides when |

mod coverage;
mod file;
mod format;
mod sender;
mod shares;
#[cfg(test)]
pub(crate) mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;

pub(crate) use self::coverage::{Coverage, Gap, GapCause};
pub(crate) use self::file::{FileEnd, Mark, ReadFile, RecordList};
pub(crate) use self::format::{Cause, Event, Record, RecordedMessage, Timestamp};
pub(crate) use self::sender::{Account, JudgedNames, Sender};
use self::shares::{FEW, Owner, Owners};
use crate::services::lock::lock;

#[derive(Debug)]
pub(crate) struct Records {
    table: Mutex<RecordTable>,
    /// Wakes the journal after a change.
    changed: Notify,
}

#[derive(Debug)]
struct RecordTable {
    /// By their number.
    entries: BTreeMap<u64, Entry>,
    owners: Owners,
    /// The sum of all entries; at most [`MAX_BYTES`].
    weight: usize,
    /// The sum of their [`Record::line_len`].
    json_len: usize,
    /// Its `shortened` is empty, because `owners` has that.
    coverage: Coverage,
    last_number: u64,
    /// The time of the oldest record that has left before the journal had it.
    unsaved_loss: Option<Timestamp>,
    hasher: RandomState,
}

#[derive(Debug)]
struct Entry {
    record: Arc<Record>,
    owner: Owner,
    line_len: u32,
    /// Whether the journal has the record as it is now.
    is_saved: bool,
}

/// What the journal lacks.
#[derive(Debug)]
pub(crate) struct Unsaved {
    /// The oldest first, each with whether its account has so many records that it may be a flooder.
    pub(crate) records: Vec<(Arc<Record>, bool)>,
    /// The time of the oldest such record that is no longer in the table.
    pub(crate) lost_since: Option<Timestamp>,
}

impl Records {
    pub(crate) fn add(&self, record: Record) {
        if lock(&self.table).add(record) {
            self.changed.notify_one();
        }
    }

    /// Gives the records of a connection the names that the broker has now accepted.
    pub(crate) fn confirm(&self, sender: &Arc<Sender>) {
        lock(&self.table).confirm(sender);
        self.changed.notify_one();
    }

    pub(crate) fn list(&self) -> RecordList {
        lock(&self.table).list()
    }

    /// None once the record has left the table.
    pub(crate) fn get(&self, number: u64) -> Option<Arc<Record>> {
        Some(Arc::clone(&lock(&self.table).entries.get(&number)?.record))
    }

    /// About the length of their lines.
    pub(crate) fn json_len(&self) -> usize {
        lock(&self.table).json_len
    }

    /// Waits for a change since the last call.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }

    pub(crate) fn unsaved(&self) -> Unsaved {
        let table = &mut *lock(&self.table);
        let entries = table.entries.values().filter(|entry| !entry.is_saved);
        let is_flood = |entry: &Entry| table.owners.records(entry.owner[0]) > FEW;
        Unsaved {
            records: Vec::from_iter(entries.map(|it| (Arc::clone(&it.record), is_flood(it)))),
            lost_since: table.unsaved_loss.take(),
        }
    }

    /// Records that the journal has these records. One that has changed meanwhile stays unsaved.
    pub(crate) fn mark_saved(&self, records: &[Arc<Record>]) {
        let mut table = lock(&self.table);
        for record in records {
            if let Some(entry) = table.entries.get_mut(&record.number) {
                entry.is_saved |= Arc::ptr_eq(&entry.record, record);
            }
        }
    }

    /// Puts the records of earlier starts before those of this one.
    pub(crate) fn restore(&self, earlier: RecordList) {
        let mut restored = RecordTable::new(Coverage {
            shortened: Vec::new(),
            ..earlier.coverage.clone()
        });
        for record in earlier.records.into_iter().rev() {
            restored.last_number = record.number;
            restored.insert(record, true);
            restored.make_room();
        }
        restored.add_losses(earlier.coverage.shortened);

        let mut table = lock(&self.table);
        let own = table.list();
        for record in own.records.into_iter().rev() {
            restored.add(Arc::unwrap_or_clone(record));
        }
        restored.add_losses(own.coverage.shortened);
        *table = restored;
    }

    /// The time from which this start has all records, until [`Records::restore`] adds earlier ones.
    pub(crate) fn since(&self) -> Timestamp {
        lock(&self.table).coverage.since
    }
}

impl Default for Records {
    fn default() -> Self {
        Self {
            table: Mutex::new(RecordTable::new(Coverage::since(Timestamp::now()))),
            changed: Notify::new(),
        }
    }
}

impl RecordTable {
    fn new(coverage: Coverage) -> Self {
        Self {
            entries: BTreeMap::new(),
            owners: Owners::default(),
            weight: 0,
            json_len: 0,
            coverage,
            last_number: 0,
            unsaved_loss: None,
            hasher: RandomState::new(),
        }
    }

    /// Returns whether the journal has to learn of that. It already awaits a record that is unsaved.
    fn add(&mut self, mut record: Record) -> bool {
        let owner = self.owner_of(&record);
        let second = record.timestamp.second();
        for (age, number) in self.owners.of(owner).take(MAX_ALTERNATING).enumerate() {
            let entry = self.entries.get_mut(&number).expect("a pile has entries");
            let earlier = &entry.record;
            if age == 0 {
                share(&mut record.sender, &earlier.sender);
                share(&mut record.event, &earlier.event);
            }
            if earlier.timestamp.second() != second {
                break;
            }
            // The size is the cheapest to compare.
            let is_equal =
                earlier.message.size == record.message.size && earlier.message == record.message;
            if is_equal && (&earlier.event, &earlier.sender) == (&record.event, &record.sender) {
                let messages = earlier.messages.saturating_add(record.messages);
                Arc::make_mut(&mut entry.record).messages = messages;
                return std::mem::take(&mut entry.is_saved);
            }
        }

        self.last_number = self.last_number.saturating_add(1);
        record.number = self.last_number;
        self.insert_for(owner, Arc::new(record), false);
        self.make_room();
        true
    }

    fn confirm(&mut self, sender: &Arc<Sender>) {
        let own = (sender.connection, sender.peer);
        let owners = [false, true].map(|is_oversized| {
            let account = self.account_key(&Account::Peer(sender.peer.ip()), is_oversized);
            [account, self.hasher.hash_one(None::<&str>)]
        });
        let latest = owners
            .into_iter()
            .flat_map(|it| self.owners.of(it).take(MAX_EARLY));
        let early = latest.filter(|number| {
            let earlier = self.entries.get(number).map(|it| &it.record.sender);
            earlier.is_some_and(|it| (it.connection, it.peer) == own)
        });

        for number in Vec::from_iter(early) {
            let mut record = self.remove(number).record;
            Arc::make_mut(&mut record).sender = Arc::clone(sender);
            self.insert(record, false);
        }
        self.make_room();
    }

    fn insert(&mut self, record: Arc<Record>, is_saved: bool) {
        self.insert_for(self.owner_of(&record), record, is_saved);
    }

    fn insert_for(&mut self, owner: Owner, record: Arc<Record>, is_saved: bool) {
        let number = record.number;
        let entry = Entry {
            line_len: record.line_len().min(MAX_BYTES) as u32,
            record,
            owner,
            is_saved,
        };
        if self.entries.contains_key(&number) {
            self.remove(number);
        }
        self.weight += entry.weight();
        self.json_len += entry.line_len as usize;
        self.entries.insert(number, entry);
        self.owners.add(owner, number);
    }

    fn remove(&mut self, number: u64) -> Entry {
        let entry = self.entries.remove(&number).expect("a pile has entries");
        self.weight -= entry.weight();
        self.json_len -= entry.line_len as usize;
        // An account without records is forgotten, so its losses count for everybody.
        if let Some(lost_until) = self.owners.remove(entry.owner, number) {
            self.coverage.since = self.coverage.since.max(lost_until);
        }
        entry
    }

    fn make_room(&mut self) {
        while self.weight > MAX_BYTES
            && let Some(number) = self.owners.next_to_leave()
        {
            let Entry {
                record,
                owner,
                is_saved,
                ..
            } = self.remove(number);
            let time = record.timestamp;
            if !self.owners.mark_loss(owner[0], time) {
                self.coverage.since = self.coverage.since.max(time);
            }
            if !is_saved {
                self.unsaved_loss = Some(self.unsaved_loss.map_or(time, |it| it.min(time)));
            }
        }
    }

    fn add_losses(&mut self, shortened: Vec<(Account, Timestamp)>) {
        for (account, until) in shortened {
            let keys = [false, true].map(|is_oversized| self.account_key(&account, is_oversized));
            if !keys.into_iter().any(|it| self.owners.mark_loss(it, until)) {
                self.coverage.since = self.coverage.since.max(until);
            }
        }
    }

    fn list(&self) -> RecordList {
        let mut coverage = self.coverage.clone();
        let since = coverage.since;
        coverage.gaps.retain(|gap| gap.until > since);

        let mut losses = Vec::from_iter(self.owners.losses().filter(|(_, until)| *until > since));
        losses.sort_unstable_by_key(|&(number, until)| Reverse((until, number)));
        let mut named = HashSet::new();
        for (number, until) in losses {
            let account = self
                .entries
                .get(&number)
                .map(|it| it.record.sender.account());
            let account = account.filter(|it| named.insert(it.clone()));
            coverage.shortened.extend(account.map(|it| (it, until)));
        }

        let records = self.entries.values().rev().map(|it| Arc::clone(&it.record));
        RecordList {
            coverage,
            records: records.collect(),
        }
    }

    fn owner_of(&self, record: &Record) -> Owner {
        let sender = &record.sender;
        let is_oversized = record.event.reason == Cause::Size;
        // In a flood, this is the owner of the latest record.
        if let Some((_, latest)) = self.entries.last_key_value()
            && latest.record.sender == *sender
            && (latest.record.event.reason == Cause::Size) == is_oversized
        {
            return latest.owner;
        }
        let client = self.hasher.hash_one(sender.client.as_deref());
        [self.account_key(&sender.account(), is_oversized), client]
    }

    /// Oversized messages count apart, so that a fleet beyond its rate, or in an outage, does not displace its own.
    fn account_key(&self, account: &Account, is_oversized: bool) -> u64 {
        self.hasher.hash_one((account, is_oversized))
    }
}

impl Entry {
    /// Fewer records are kept only if their texts are very long.
    fn weight(&self) -> usize {
        (self.line_len as usize).max(MIN_WEIGHT)
    }
}

/// Replaces a value with an earlier one that is equal, so that the table has it once.
fn share<T: Eq>(value: &mut Arc<T>, earlier: &Arc<T>) {
    if value == earlier {
        *value = Arc::clone(earlier);
    }
}

/// The latest records of a client that are searched for an equal one.
const MAX_ALTERNATING: usize = 16;
/// The latest records of an IP address that are searched for those of a login.
const MAX_EARLY: usize = 2_048;
const MAX_RECORDS: usize = 10_000;
/// Enough for a line with usual names, two UUIDs and a hint.
const MIN_WEIGHT: usize = 800;
const MAX_BYTES: usize = MAX_RECORDS * MIN_WEIGHT;
