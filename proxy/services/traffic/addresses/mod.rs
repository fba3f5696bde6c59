//! The estimated messages and bytes that clients have sent to each address in the last hour.
//!
//! The [`lottery`] draws the messages. Each is added to the counter of its address, without a lock or an allocation. Only
//! an address without a counter is noted, after the turn. Its hash chooses a bucket of [`BUCKET_ROWS`], in which it
//! replaces the [`lightest`] row and inherits that one's weight. So a
//! busy address keeps its row among any number of rare ones.
//!
//! For an address with a tenth of all messages or bytes, the estimate is typically right within 10 %, and only very
//! rarely off by a third. Under a flood of more than 20,000 messages a second, it needs some seconds to settle. An
//! address gets a row as soon as its estimate exceeds 1/32 of all messages or bytes. A row of the report that combines
//! several addresses, such as `cam/…`, has no estimate.

mod lottery;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use policy::JudgedMessage;

use self::lottery::{Lottery, SiteVolume};
use super::figures::SharedLoad;
use super::figures::history::{History, Period};
use super::intake::note::SampledMessage;
use super::{Load, Note, lock};
use crate::services::hashed::{QuickHasher, fold};
use crate::services::names::{ConnectionFields, LONGEST};

#[derive(Debug)]
pub(super) struct AddressLoads {
    /// [`MAX_ADDRESSES`] of them, bucket after bucket.
    counters: Box<[Counter]>,
    /// One for each counter.
    rows: Mutex<Vec<Option<Box<LoadRow>>>>,
    site: SiteVolume,
    /// Random, so that a client cannot choose the counter of another address.
    hasher: QuickHasher,
}

#[derive(Debug, Default)]
struct Counter {
    /// The hash of the vhost and the address; 0 while the counter is free.
    owner: AtomicU64,
    /// It counts parts of a [`MESSAGE`].
    load: SharedLoad,
    largest: AtomicU64,
}

#[derive(Debug)]
struct LoadRow {
    /// Its first drawn message.
    note: Arc<Note>,
    before: History<Load>,
    /// What it has inherited in this period.
    handicap: Load,
}

/// The state of one connection.
#[derive(Debug, Default)]
pub(super) struct AddressSampler {
    pub(super) lottery: Lottery,
    /// A hash of its vhost, which may be empty. It is 0 until the broker has accepted the client, so that the
    /// messages of a refused login find no counter.
    vhost: u64,
    /// The drawn messages of this turn whose addresses have no counter. At most [`MAX_ADDRESSES`].
    newcomers: Vec<NewAddress>,
}

#[derive(Debug)]
struct NewAddress {
    /// The hash of its address.
    address: u64,
    sample: SampledMessage,
    load: Load,
}

/// The estimate for an address in one vhost.
#[derive(Debug)]
pub(crate) struct AddressLoad {
    /// It has the names.
    pub(crate) note: Arc<Note>,
    pub(crate) load: Load,
    /// The size of its largest drawn message.
    pub(crate) largest: u64,
}

impl Default for AddressLoads {
    fn default() -> Self {
        Self {
            counters: (0..MAX_ADDRESSES).map(|_| Counter::default()).collect(),
            rows: Mutex::new((0..MAX_ADDRESSES).map(|_| None).collect()),
            site: SiteVolume::default(),
            hasher: QuickHasher::with_secret_key(),
        }
    }
}

impl AddressLoads {
    pub(super) fn log_in(&self, connection: &mut AddressSampler, vhost: Option<&str>) {
        connection.vhost = fold(self.hasher.hash_one(vhost.unwrap_or_default()));
    }

    #[inline]
    pub(super) fn begin_turn(&self, connection: &mut AddressSampler, second: u32) {
        connection.lottery.begin_turn(second, &self.site);
    }

    /// Counts a sent message that the gate shows, if it is drawn.
    pub(super) fn observe(&self, connection: &mut AddressSampler, message: &JudgedMessage<'_>) {
        let Some(load) = connection.lottery.pick(message, &self.site) else {
            return;
        };
        // A note has no more of an address.
        let address = self
            .hasher
            .hash_one(message.address.get(..LONGEST).unwrap_or(message.address));
        if let Some(counter) = self.counter(connection.owner(address)) {
            return counter.add(load, message.size);
        }

        let newcomers = &mut connection.newcomers;
        if let Some(known) = newcomers.iter_mut().find(|known| known.address == address) {
            known.load = known.load.plus(load);
            return;
        }
        if newcomers.len() >= MAX_ADDRESSES {
            let weights = newcomers.iter().map(|known| known.load);
            let (at, _) =
                lightest(weights.enumerate().collect(), MAX_ADDRESSES / 2).expect("a full list");
            newcomers.remove(at);
        }
        newcomers.push(NewAddress {
            address,
            sample: SampledMessage::new(message),
            load,
        });
    }

    /// Gives a row to each new address of a turn.
    #[cold]
    pub(super) fn admit(
        &self,
        connection: &mut AddressSampler,
        fields: &ConnectionFields<'_>,
        reloads: u32,
    ) {
        // An MQTT client may publish before the broker has answered its login. Anybody can do that, so these messages
        // count only once the client is accepted.
        if !fields.is_accepted {
            connection.newcomers.truncate(MAX_UNACCEPTED);
            connection.newcomers.shrink_to(MAX_UNACCEPTED);
            return;
        }

        // Taking the list also frees it, so that an idle connection keeps no memory.
        let newcomers = std::mem::take(&mut connection.newcomers);
        let mut rows = lock(&self.rows);
        for new in newcomers {
            let owner = connection.owner(new.address);
            let size = new.sample.size;
            // Another connection may have brought the same address meanwhile.
            let counter = self.counter(owner).unwrap_or_else(|| {
                self.replace_lightest(&mut rows, owner, Note::new(new.sample, fields, reloads))
            });
            counter.add(new.load, size);
        }
    }

    fn replace_lightest(
        &self,
        rows: &mut [Option<Box<LoadRow>>],
        owner: u64,
        note: Note,
    ) -> &Counter {
        let bucket = self
            .counters
            .iter()
            .zip(rows)
            .skip(first_row(owner))
            .take(BUCKET_ROWS);
        let mut weighed = Vec::from_iter(bucket.map(|(counter, row)| {
            let weight = row
                .as_ref()
                .map(|row| row.handicap.plus(row.in_hour(counter)));
            ((counter, row), weight.unwrap_or_default())
        }));
        let ((counter, row), handicap) =
            match weighed.iter().position(|((_, row), _)| row.is_none()) {
                Some(free) => weighed.swap_remove(free),
                None => lightest(weighed, MAX_CHATTY).expect("a full bucket"),
            };

        counter.begin(owner);
        *row = Some(Box::new(LoadRow {
            note: Arc::new(note),
            before: History::default(),
            handicap,
        }));
        counter
    }

    pub(super) fn begin_second(&self) {
        self.site.begin_second();
    }

    /// Begins another part of the hour, and forgets the addresses without a message in the last one.
    pub(super) fn begin_period(&self) {
        let mut all = Load::default();
        for (counter, place) in self.counters.iter().zip(lock(&self.rows).iter_mut()) {
            let Some(row) = place else { continue };
            row.before.begin(Period::Hour, counter.load.read());
            row.handicap = Load::default();

            let load = row.in_hour(counter);
            all = all.plus(load);
            if load.messages == 0 {
                counter.begin(0);
                *place = None;
            }
        }
        self.site.set_hour(all);
    }

    /// False until a client has sent a message.
    pub(super) fn has_estimates(&self) -> bool {
        self.site.has_drawn()
    }

    /// The estimates for the last hour, in no order.
    pub(super) fn latest(&self) -> Vec<AddressLoad> {
        let mut estimates = Vec::new();
        for (counter, place) in self.counters.iter().zip(lock(&self.rows).iter()) {
            let Some(row) = place else { continue };
            let mut load = row.in_hour(counter);
            load.messages /= MESSAGE;
            estimates.push(AddressLoad {
                note: Arc::clone(&row.note),
                load,
                largest: counter.largest.load(Relaxed),
            });
        }
        estimates
    }

    fn counter(&self, owner: u64) -> Option<&Counter> {
        let bucket = self.counters.get(first_row(owner)..)?.get(..BUCKET_ROWS)?;
        bucket
            .iter()
            .find(|counter| counter.owner.load(Relaxed) == owner)
    }
}

impl AddressSampler {
    #[inline]
    pub(super) fn has_newcomers(&self) -> bool {
        !self.newcomers.is_empty()
    }

    /// The [`Counter::owner`] for the hash of an address.
    fn owner(&self, address: u64) -> u64 {
        (address ^ self.vhost).max(1)
    }
}

impl Counter {
    fn add(&self, load: Load, size: u64) {
        self.load.add(load);
        self.largest.fetch_max(size, Relaxed);
    }

    /// Another thread may still add a message of the last owner, which an estimate can bear.
    fn begin(&self, owner: u64) {
        self.load.take();
        self.largest.store(0, Relaxed);
        self.owner.store(owner, Relaxed);
    }
}

impl LoadRow {
    fn in_hour(&self, counter: &Counter) -> Load {
        counter.load.read().since(self.before.earliest().hour)
    }
}

/// The row that leaves next, and the weight that its successor inherits.
///
/// Bytes and messages both load a broker. So up to `chatty` rows stay for their messages, and of the others, the one with the
/// fewest bytes leaves.
fn lightest<K>(mut rows: Vec<(K, Load)>, chatty: usize) -> Option<(K, Load)> {
    let mut counts = Vec::from_iter(rows.iter().map(|(_, weight)| Reverse(weight.messages)));
    let rank = chatty.min(counts.len().checked_sub(1)?);
    let (_, Reverse(messages), _) = counts.select_nth_unstable(rank);
    // A single message earns no row, so that a quiet site keeps all rows for the most bytes.
    let messages = MESSAGE.max(*messages);
    rows.retain(|(_, weight)| weight.messages <= messages);
    let (row, weight) = rows.into_iter().min_by_key(|(_, weight)| weight.bytes)?;
    Some((row, Load { messages, ..weight }))
}

/// The index at which the bucket of an owner begins.
fn first_row(owner: u64) -> usize {
    owner as usize % (MAX_ADDRESSES / BUCKET_ROWS) * BUCKET_ROWS
}

/// A drawn message stands for a fractional number of messages, so the counters count in these parts of one.
const MESSAGE: u64 = 256;
/// The rows take about 150 KiB, or 400 KiB with the longest names.
const MAX_ADDRESSES: usize = 256;
const BUCKET_ROWS: usize = 8;
/// The most rows of a bucket that stay for their messages.
const MAX_CHATTY: usize = 3;
/// The most addresses that wait for the answer to a login.
const MAX_UNACCEPTED: usize = 4;
