//! The messages of each client, for at most [`MOST_CLIENTS`] clients.
//!
//! A listed client has counters, to which its connections add without a lock. While the list is full, each
//! client without counters has a chance to get listed that grows with its bytes: it replaces the smallest
//! one when it sends the byte that completes another share, where a share is what the smallest listed client
//! sent. So clients that send much are listed soon, and many small ones do not displace them.
//!
//! Example: the smallest client has sent 1,000 bytes. Unlisted clients send 600 bytes (a), 300 (b) and 200
//! (c). The message of c completes the first 1,000 bytes, so c is listed. It is compared with others as if it
//! had sent these 1,000 and those of the client that it replaces; otherwise the next one would replace it.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gate::{Direction, Meter};

use super::histogram::{SizeHistogram, plausible};
use super::history::{History, Period, Sums};
use super::pace::{Busiest, Pace};
use super::{Note, Peaks, Sighting, lock};
use crate::names::ClientKey;
use crate::names::ConnectionFields;

/// The counters of one client.
#[derive(Debug, Default)]
struct ClientCounters {
    /// By direction.
    counters: [MessageCounters; 2],
    /// How many clients have had these counters.
    owner: AtomicU64,
    peaks: Mutex<Peaks>,
}

#[derive(Debug, Default)]
struct MessageCounters {
    sizes: SizeHistogram,
    /// Messages over their limit.
    refused: AtomicU64,
}

impl ClientCounters {
    /// Begins to count the messages of another client.
    fn begin(&self) {
        self.owner.fetch_add(1, Relaxed);
        *lock(&self.peaks) = Peaks::default();
        for counters in &self.counters {
            counters.sizes.clear();
            counters.refused.store(0, Relaxed);
        }
    }

    /// Adds the messages of one turn.
    #[inline]
    fn add(&self, meter: &Meter) {
        let seen = meter.messages.iter().zip(&meter.sizes);
        for (counters, (&[allowed, denied, would_deny], sizes)) in self.counters.iter().zip(seen) {
            let refused = denied + would_deny;
            counters.sizes.add(sizes, allowed + refused);
            if refused != 0 {
                counters.refused.fetch_add(refused, Relaxed);
            }
        }
    }

    fn sums(&self) -> [Sums; 2] {
        self.counters.each_ref().map(|counters| Sums {
            counts: counters.sizes.counts(),
            bytes: counters.sizes.sum(),
            refused: counters.refused.load(Relaxed),
        })
    }

    fn bytes(&self) -> u64 {
        let sums = self.counters.iter().map(|counters| counters.sizes.sum());
        sums.fold(0, u64::saturating_add)
    }
}

/// What a connection knows about the counters of its client.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum KnownCounters {
    /// It has not looked for them yet.
    #[default]
    Unknown,
    /// There are none.
    None,
    /// The ones at this index, while they have this owner.
    At { index: u32, owner: u64 },
}

/// Whether a connection has just found the counters of its client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Row {
    Found,
    /// It had them before, or has none.
    Unchanged,
}

/// The clients with counters.
#[derive(Debug)]
pub(super) struct ListedClients {
    /// One for each client that the list can hold.
    counters: Vec<ClientCounters>,
    list: Mutex<HashMap<ClientKey, ListedClient>>,
    /// The weight of the smallest listed client when it was last needed; 0 while the list has room.
    share: AtomicU64,
    /// The bytes of all clients without counters.
    unlisted: AtomicU64,
}

#[derive(Debug)]
struct ListedClient {
    /// The index of its counters.
    index: usize,
    /// The address of its latest connection.
    peer: IpAddr,
    /// Its weight minus its counted bytes. The weight adds an estimate of the bytes from before the client was
    /// listed, and leaves out the bytes that it sent long ago.
    handicap: i64,
    history: Box<[History; 2]>,
    pace: Box<Pace>,
}

/// All that is known about a listed client.
#[derive(Debug)]
pub(crate) struct ClientRow {
    pub(crate) sums: ClientSums,
    pub(crate) peaks: Peaks,
    pub(crate) busiest: Busiest,
}

/// The messages of a listed client.
#[derive(Clone, Debug)]
pub struct ClientSums {
    /// The client.
    pub client: ClientKey,
    /// The IP address of its latest connection.
    pub peer: IpAddr,
    /// By direction, for the last hour and the last day.
    pub sums: [[Sums; 2]; 2],
}

impl ClientSums {
    /// Its messages in one direction, for the last hour and the last day.
    pub fn latest(&self, direction: Direction) -> [Sums; 2] {
        let [sent, received] = self.sums;
        match direction {
            Direction::ToBroker => sent,
            Direction::ToClient => received,
        }
    }
}

impl Default for ListedClients {
    fn default() -> Self {
        Self {
            counters: (0..MOST_CLIENTS)
                .map(|_| ClientCounters::default())
                .collect(),
            list: Mutex::default(),
            share: AtomicU64::new(0),
            unlisted: AtomicU64::new(0),
        }
    }
}

impl ListedClients {
    /// Adds the messages of one turn of a connection. `sampled` is the size of its largest sample in that turn.
    #[inline]
    pub(super) fn add<'a>(
        &self,
        known: &mut KnownCounters,
        meter: &Meter,
        sampled: Option<u64>,
        fields: impl FnOnce() -> ConnectionFields<'a>,
    ) -> Row {
        let Some(counters) = self.own(*known) else {
            return self.add_unlisted(known, meter, sampled, &fields());
        };
        counters.add(meter);
        Row::Unchanged
    }

    /// Records a message that may be the largest of its client.
    pub(super) fn note(&self, mut known: KnownCounters, note: &Arc<Note>) {
        if matches!(known, KnownCounters::Unknown)
            && let Some(listed) = lock(&self.list).get(&note.client)
        {
            known = self.known(listed.index);
        }
        if let Some(counters) = self.own(known) {
            lock(&counters.peaks).add(&Sighting::of(note));
        }
    }

    /// The known counters, unless they belong to another client by now.
    #[inline]
    fn own(&self, known: KnownCounters) -> Option<&ClientCounters> {
        let KnownCounters::At { index, owner } = known else {
            return None;
        };
        let counters = self.counters.get(index as usize)?;
        (counters.owner.load(Relaxed) == owner).then_some(counters)
    }

    /// Adds messages of a client that may have no counters yet.
    #[cold]
    fn add_unlisted(
        &self,
        known: &mut KnownCounters,
        meter: &Meter,
        sampled: Option<u64>,
        fields: &ConnectionFields<'_>,
    ) -> Row {
        let [sent, received] = meter.sizes.map(|sizes| plausible(sizes.sum));
        // A large message gives its client a chance at its head already, so that the row gets its sample.
        let bytes = (sent + received).max(plausible(sampled.unwrap_or(0)));
        let before = self.unlisted.fetch_add(bytes, Relaxed);
        let after = before.wrapping_add(bytes);
        let is_due = |share: u64| share == 0 || before / share != after / share;
        // A new connection may belong to a listed client.
        if !is_due(self.share.load(Relaxed)) && !matches!(known, KnownCounters::Unknown) {
            return Row::Unchanged;
        }
        let found = self.find(fields, is_due);
        // The names of a client are not final before the broker has accepted it.
        if fields.is_accepted {
            *known = found;
        }
        let Some(counters) = self.own(found) else {
            return Row::Unchanged;
        };
        counters.add(meter);
        Row::Found
    }

    /// The counters of a client. It gets new ones if the list has room, or if it `is_due` for this share.
    fn find(&self, fields: &ConnectionFields<'_>, is_due: impl Fn(u64) -> bool) -> KnownCounters {
        let client = ClientKey::new(fields);
        let peer = fields.peer.ip();
        let mut list = lock(&self.list);
        if let Some(listed) = list.get_mut(&client) {
            listed.peer = peer;
            return self.known(listed.index);
        }
        let (mut index, mut handicap) = (list.len(), 0);
        if index >= MOST_CLIENTS {
            if !is_due(self.share.load(Relaxed)) {
                return KnownCounters::None;
            }
            let weight = |listed: &ListedClient| self.weight(listed);
            let smallest = list.iter().min_by_key(|(_, listed)| weight(listed));
            let (smallest, listed) = smallest.expect("a full list");
            // The smallest client has grown since the last time.
            let share = weight(listed).max(1);
            self.share.store(share.unsigned_abs(), Relaxed);
            if !is_due(share.unsigned_abs()) {
                return KnownCounters::None;
            }
            (index, handicap) = (listed.index, share.saturating_mul(2));
            let smallest = smallest.clone();
            list.remove(&smallest);
        }
        if let Some(counters) = self.counters.get(index) {
            counters.begin();
        }
        let listed = ListedClient {
            index,
            peer,
            handicap,
            history: Box::default(),
            pace: Box::default(),
        };
        list.insert(client, listed);
        self.known(index)
    }

    fn known(&self, index: usize) -> KnownCounters {
        let owner = self.counters.get(index).map(|it| it.owner.load(Relaxed));
        let owner = owner.unwrap_or_default();
        KnownCounters::At {
            index: index as u32,
            owner,
        }
    }

    /// Records the messages of the second that has ended.
    pub(super) fn end_second(&self, lasted: Duration) {
        for listed in lock(&self.list).values_mut() {
            let messages = self.sums(listed).map(|sums| sums.messages());
            listed.pace.end_second(messages, lasted);
        }
    }

    /// Keeps the sums at the beginning of a period.
    pub(super) fn begin(&self, period: Period) {
        for listed in lock(&self.list).values_mut() {
            let sums = self.sums(listed);
            for (history, sums) in listed.history.iter_mut().zip(sums) {
                history.begin(period, sums);
            }
            listed.pace.begin(period);
            if period == Period::Hour {
                listed.handicap -= self.weight(listed) / FORGOTTEN;
            }
        }
    }

    /// The messages of all listed clients, and their largest sizes by direction.
    pub(super) fn latest(&self) -> Vec<ClientRow> {
        let list = lock(&self.list);
        let clients = list.iter().map(|(client, listed)| {
            let [sent, received] = self.sums(listed);
            let [sent_before, received_before] = &*listed.history;
            let sums = ClientSums {
                client: client.clone(),
                peer: listed.peer,
                sums: [sent_before.latest(sent), received_before.latest(received)],
            };
            let largest = self
                .counters
                .get(listed.index)
                .map(|it| lock(&it.peaks).clone());
            ClientRow {
                sums,
                peaks: largest.unwrap_or_default(),
                busiest: listed.pace.busiest([sent.messages(), received.messages()]),
            }
        });
        clients.collect()
    }

    fn sums(&self, listed: &ListedClient) -> [Sums; 2] {
        let counters = self.counters.get(listed.index);
        counters.map(ClientCounters::sums).unwrap_or_default()
    }

    /// The bytes of a client, of which it is assumed to have sent some before it was listed. Old ones count
    /// less.
    fn weight(&self, listed: &ListedClient) -> i64 {
        let bytes = self.counters.get(listed.index).map(ClientCounters::bytes);
        let bytes = i64::try_from(bytes.unwrap_or_default()).unwrap_or(i64::MAX);
        bytes.saturating_add(listed.handicap)
    }
}

/// The most clients with counters. Their histories take 2.4 MiB.
pub(crate) const MOST_CLIENTS: usize = 512;
/// The part of its weight that a client loses in each period: half of it in seven hours.
pub(super) const FORGOTTEN: i64 = 32;
