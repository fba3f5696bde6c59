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
//!
//! Messages earn a row in the same way, with a share of their own: see [`weight`](super::weight).

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gate::{Direction, Meter};

use super::activity::Activity;
use super::histogram::{SizeHistogram, plausible};
use super::history::{History, Period, Sums};
use super::pace::{Busiest, Pace};
use super::timeline::{Displaced, Party, Ranking};
use super::weight::{Contribution, Shares, Weight, lightest};
use super::{Loads, Note, Peaks, Sighting, lock};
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
    unlisted_bytes: Shares,
    unlisted_messages: Shares,
    /// It is locked after the list.
    displaced: Mutex<Displaced>,
}

#[derive(Debug)]
struct ListedClient {
    /// The index of its counters.
    index: usize,
    /// The address of its latest connection.
    peer: IpAddr,
    /// Its weight minus its counts. The weight adds an estimate of the traffic from before the client was
    /// listed, and leaves out that of long ago.
    handicap: Weight,
    history: Box<[History; 2]>,
    pace: Box<Pace>,
    activity: Box<Activity>,
}

/// All that is known about a listed client.
#[derive(Debug)]
pub(crate) struct ClientRow {
    pub(crate) sums: ClientSums,
    pub(crate) peaks: Peaks,
    pub(crate) busiest: Busiest,
    /// The messages of the last seconds.
    pub(crate) recent: Loads,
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
            unlisted_bytes: Shares::default(),
            unlisted_messages: Shares::default(),
            displaced: Mutex::default(),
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
        let messages = meter.messages.as_flattened().iter().sum();
        let turn = [
            self.unlisted_bytes.add(bytes),
            self.unlisted_messages.add(messages),
        ];
        // A new connection may belong to a listed client.
        if !turn.iter().any(Contribution::completes_share)
            && !matches!(known, KnownCounters::Unknown)
        {
            return Row::Unchanged;
        }
        let found = self.find(fields, &turn);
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

    /// The counters of a client. It gets new ones if the list has room, or if the bytes or the messages of this turn earn them.
    fn find(&self, fields: &ConnectionFields<'_>, turn: &[Contribution<'_>; 2]) -> KnownCounters {
        let client = ClientKey::new(fields);
        let peer = fields.peer.ip();
        let mut list = lock(&self.list);
        if let Some(listed) = list.get_mut(&client) {
            listed.peer = peer;
            return self.known(listed.index);
        }
        let (mut index, mut handicap) = (list.len(), Weight::default());
        if index >= MOST_CLIENTS {
            if !turn.iter().any(Contribution::completes_share) {
                return KnownCounters::None;
            }
            let rows = list
                .iter()
                .map(|row @ (_, listed)| (row, self.weight(listed)));
            let ((smallest, listed), needed) =
                lightest(rows.collect(), MAX_CHATTY).expect("a full list");
            // The listed clients have grown since the last time.
            let [bytes, messages] = turn;
            handicap = match (bytes.earns(needed.bytes), messages.earns(needed.messages)) {
                (None, None) => return KnownCounters::None,
                (bytes, messages) => needed.handicap(bytes, messages),
            };
            index = listed.index;
            let party = Party::client(smallest, listed.peer);
            lock(&self.displaced).add(&party, &listed.activity, self.loads(listed));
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
            activity: Box::default(),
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
            let now = self.loads(listed);
            listed
                .pace
                .end_second([now.sent.messages, now.received.messages], lasted);
            listed.activity.end_second(now);
        }
    }

    /// The busiest clients of the current slot.
    pub(super) fn ranking(&self, period: Period) -> Ranking {
        let list = lock(&self.list);
        let rows = list.iter().map(|(client, listed)| {
            (
                Party::client(client, listed.peer),
                listed.activity.in_slot(period, self.loads(listed)),
            )
        });
        lock(&self.displaced).ranking(period, rows.collect())
    }

    /// Begins the next slot, and returns the busiest clients of the one that ends.
    pub(super) fn end_slot(&self, period: Period) -> Ranking {
        let mut list = lock(&self.list);
        let rows = list.iter_mut().map(|(client, listed)| {
            (
                Party::client(client, listed.peer),
                listed.activity.end_slot(period),
            )
        });
        lock(&self.displaced).end_slot(period, rows.collect())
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
                listed.handicap.forget(self.weight(listed));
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
                recent: listed.activity.recent(Loads::of_sums([sent, received])),
            }
        });
        clients.collect()
    }

    fn sums(&self, listed: &ListedClient) -> [Sums; 2] {
        let counters = self.counters.get(listed.index);
        counters.map(ClientCounters::sums).unwrap_or_default()
    }

    fn loads(&self, listed: &ListedClient) -> Loads {
        Loads::of_sums(self.sums(listed))
    }

    fn weight(&self, listed: &ListedClient) -> Weight {
        listed.handicap.plus(self.loads(listed).total())
    }
}

/// The most clients with counters. Their histories take 2.4 MiB.
pub(crate) const MOST_CLIENTS: usize = 512;
/// The most of them that stay for their messages.
const MAX_CHATTY: usize = 64;
