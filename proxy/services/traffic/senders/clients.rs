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
//! Messages earn a row in the same way, with a share of their own: see [`weight`](super::weight). But first, a
//! newcomer gets the row of a [`departed`](super::departed) client, with that one's weight.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gate::Meter;

use super::client_counters::ClientCounters;
use super::departed::{RowClaim, SpareRows};
use super::lightest::LightRows;
use super::logins::ClientPresence;
use super::row_history::{Busiest, Recent, RowHistory, RowReading};
use super::weight::{Contribution, Shares, Weight};
use crate::services::hashed::KeyedHasher;
use crate::services::names::{ClientKey, ConnectionFields};
use crate::services::traffic::figures::histogram::plausible;
use crate::services::traffic::figures::history::{Period, Sums, SumsHistory, may_cover};
use crate::services::traffic::figures::{loads_of_sums, loads_of_turn};
use crate::services::traffic::timeline::{Party, Ranked, Visitors};
use crate::services::traffic::{ConnectionTraffic, Figures, Note, Peaks, Sighting, lock};

/// What a connection knows about the counters of its client.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum KnownCounters {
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
pub(crate) enum RowState {
    Found,
    /// It had them before, or has none.
    Unchanged,
}

/// The clients with counters.
#[derive(Debug)]
pub(crate) struct ListedClients {
    /// One for each client that the list can hold.
    counters: Vec<ClientCounters>,
    list: Mutex<HashMap<ClientKey, ListedClient, KeyedHasher>>,
    unlisted_bytes: Shares,
    unlisted_messages: Shares,
    /// These three are locked after the list.
    visitors: Visitors,
    spare: Mutex<SpareRows>,
    light: Mutex<LightRows>,
    /// The number of the current minute, from 1.
    minute: AtomicU32,
}

#[derive(Debug)]
struct ListedClient {
    /// The index of its counters.
    index: usize,
    /// The address of its latest connection.
    peer: IpAddr,
    peers: Peers,
    /// Its weight minus its counts. The weight adds an estimate of the traffic from before the client was
    /// listed, and leaves out that of long ago.
    handicap: Weight,
    /// None if its login is unknown.
    presence: Option<Arc<ClientPresence>>,
    sums_before: Box<[SumsHistory; 2]>,
    history: Box<RowHistory>,
}

/// All that is known about a listed client.
#[derive(Debug)]
pub(crate) struct ClientRow {
    pub(crate) sums: ClientSums,
    pub(crate) peers: Peers,
    pub(crate) peaks: Peaks,
    pub(crate) busiest: Busiest,
    pub(crate) recent: Recent,
}

/// The latest IP addresses of a client, the oldest first. Several devices may have the same names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Peers(Vec<IpAddr>);

impl Peers {
    fn add(&mut self, peer: IpAddr) {
        self.0.retain(|known| *known != peer);
        if self.0.len() == MAX_PEERS {
            self.0.remove(0);
        }
        self.0.push(peer);
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = IpAddr> {
        self.0.iter().copied()
    }

    /// False if some may have been dropped, and for a snapshot that has none.
    pub(crate) fn is_complete(&self) -> bool {
        (1..MAX_PEERS).contains(&self.0.len())
    }
}

impl FromIterator<IpAddr> for Peers {
    fn from_iter<All: IntoIterator<Item = IpAddr>>(all: All) -> Self {
        let mut peers = Self::default();
        all.into_iter().for_each(|peer| peers.add(peer));
        peers
    }
}

/// The messages of a listed client.
#[derive(Clone, Debug)]
pub(crate) struct ClientSums {
    /// The client.
    pub client: ClientKey,
    /// The IP address of its latest connection.
    pub peer: IpAddr,
    /// By direction, for the last hour and the last day.
    pub figures: Figures<Sums>,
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
            visitors: Visitors::default(),
            spare: Mutex::default(),
            light: Mutex::default(),
            minute: 1.into(),
        }
    }
}

impl ListedClients {
    /// Adds the messages of one turn of a connection.
    #[inline]
    pub(crate) fn add<'a>(
        &self,
        connection: &mut ConnectionTraffic,
        meter: &Meter,
        fields: impl FnOnce() -> ConnectionFields<'a>,
    ) -> RowState {
        let Some(counters) = self.own(connection.counters) else {
            return self.add_unlisted(connection, meter, &fields());
        };
        counters.add(meter);
        if !connection.samples.is_empty() {
            counters.denied.add(connection.denied());
        }
        RowState::Unchanged
    }

    pub(crate) fn minute(&self) -> u32 {
        self.minute.load(Relaxed)
    }

    /// Records a message that may be the largest of its client.
    pub(crate) fn note(&self, mut known: KnownCounters, note: &Arc<Note>) {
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
        connection: &mut ConnectionTraffic,
        meter: &Meter,
        fields: &ConnectionFields<'_>,
    ) -> RowState {
        let loads = loads_of_turn(meter);
        let denied = connection.denied();
        let presence = connection.open.as_ref().map(|open| &open.client);
        // A large message gives its client a chance at its head already, so that the row gets its sample.
        let sampled = connection.samples.iter().map(|sample| sample.size).max();
        let bytes = loads.total().bytes.max(plausible(sampled.unwrap_or(0)));
        let turn = [
            self.unlisted_bytes.add(bytes),
            self.unlisted_messages.add(loads.total().messages),
        ];

        // A sample takes locks anyway, so it looks for a spare row, once a minute.
        let may_retry = sampled.is_some()
            && connection
                .visit
                .as_ref()
                .is_none_or(|visit| visit.is_before(self.minute()));

        // A new connection may belong to a listed client.
        if turn.iter().any(Contribution::completes_share)
            || matches!(connection.counters, KnownCounters::Unknown)
            || may_retry
        {
            let found = self.find(fields, presence, &turn);
            // The names of a client are not final before the broker has accepted it.
            if fields.is_accepted {
                connection.counters = found;
            }
            if let Some(counters) = self.own(found) {
                counters.add(meter);
                counters.denied.add(denied);
                return RowState::Found;
            }
        }

        if let Some(presence) = presence {
            presence.miss(self.minute());
            let party = || Party::client(&ClientKey::new(fields), fields.peer.ip());
            self.visitors.add(
                connection.visit.get_or_insert_default(),
                loads.since(denied),
                self.minute(),
                party,
            );
        }
        RowState::Unchanged
    }

    /// The counters of a client. It gets new ones if the list has room, or if another client gives way.
    fn find(
        &self,
        fields: &ConnectionFields<'_>,
        presence: Option<&Arc<ClientPresence>>,
        turn: &[Contribution<'_>; 2],
    ) -> KnownCounters {
        let client = ClientKey::new(fields);
        let peer = fields.peer.ip();
        let mut list = lock(&self.list);
        if let Some(listed) = list.get_mut(&client) {
            listed.peer = peer;
            listed.peers.add(peer);
            listed.presence = presence.cloned().or(listed.presence.take());
            return self.known(listed.index);
        }

        let mut index = list.len();
        let mut handicap = Weight::default();
        if index >= MOST_CLIENTS {
            let Some((leaving, earned)) = self.giving_way(&list, turn) else {
                return KnownCounters::None;
            };
            let listed = list.remove(&leaving).expect("a listed client");
            let party = Party::client(&leaving, listed.peer);
            let now = self.reading(&listed);
            self.visitors
                .add_displaced(&party, |period| listed.history.in_slot(period, now));
            if let Some(presence) = listed.presence {
                presence.miss(self.minute());
            }
            index = listed.index;
            handicap = earned;
        }

        self.counters_at(index).begin();
        let listed = ListedClient {
            index,
            peer,
            peers: Peers::from_iter([peer]),
            handicap,
            presence: presence.cloned(),
            history: Box::default(),
            sums_before: Box::default(),
        };
        list.insert(client, listed);
        self.known(index)
    }

    /// The client that leaves a full list for the sender of this turn, and the handicap of the new row.
    fn giving_way(
        &self,
        list: &HashMap<ClientKey, ListedClient, KeyedHasher>,
        turn: &[Contribution<'_>; 2],
    ) -> Option<(ClientKey, Weight)> {
        let mut spare = lock(&self.spare);
        let claim_of = |client: &ClientKey| Some(self.claim(list.get(client)?));
        if let Some(found) = spare.take(claim_of) {
            return Some(found);
        }
        if spare.may_search() {
            let claims = list
                .iter()
                .map(|(client, listed)| (client, self.claim(listed)));
            spare.search(claims.collect());
            if let Some(found) = spare.take(claim_of) {
                return Some(found);
            }
        }
        if !turn.iter().any(Contribution::completes_share) {
            return None;
        }

        let mut light = lock(&self.light);
        let weight_of = |client: &ClientKey| Some(self.weight(list.get(client)?));
        let (smallest, needed) = light.next(weight_of).or_else(|| {
            let weights = list
                .iter()
                .map(|(client, listed)| (client, self.weight(listed)));
            light.search(weights.collect());
            light.next(weight_of)
        })?;
        // The listed clients have grown since the last time.
        let [bytes, messages] = turn;
        match (bytes.earns(needed.bytes), messages.earns(needed.messages)) {
            (None, None) => None,
            (bytes, messages) => Some((smallest, needed.handicap(bytes, messages))),
        }
    }

    fn known(&self, index: usize) -> KnownCounters {
        KnownCounters::At {
            index: index as u32,
            owner: self.counters_at(index).owner.load(Relaxed),
        }
    }

    fn counters_at(&self, index: usize) -> &ClientCounters {
        self.counters.get(index).expect("each row has counters")
    }

    /// Records the messages of the second that has ended.
    pub(crate) fn end_second(&self, lasted: Duration, minute: u32) {
        self.minute.store(minute, Relaxed);
        lock(&self.spare).begin_second();
        for listed in lock(&self.list).values_mut() {
            let now = self.reading(listed);
            listed.history.end_second(now, lasted);
        }
    }

    /// The clients of the current slot.
    pub(crate) fn in_slot(&self, period: Period) -> Ranked {
        let list = lock(&self.list);
        let rows = list.iter().map(|(client, listed)| {
            let loads = listed.history.in_slot(period, self.reading(listed));
            (Party::client(client, listed.peer), loads)
        });
        self.visitors.in_slot(period, rows.collect())
    }

    /// Begins the next slot, and returns the clients of the one that ends.
    pub(crate) fn end_slot(&self, period: Period) -> Ranked {
        let mut list = lock(&self.list);
        let rows = list.iter_mut().map(|(client, listed)| {
            let loads = listed.history.end_slot(period);
            (Party::client(client, listed.peer), loads)
        });
        self.visitors.end_slot(period, rows.collect())
    }

    /// Keeps the sums at the beginning of a period.
    pub(crate) fn begin(&self, period: Period) {
        for listed in lock(&self.list).values_mut() {
            let sums = self.counters_at(listed.index).sums();
            for (history, sums) in listed.sums_before.iter_mut().zip(sums) {
                history.begin(period, sums);
            }
            let now = self.reading(listed);
            listed.history.begin(period, now);
            if period == Period::Hour {
                listed.handicap.forget(self.weight(listed));
            }
        }
    }

    /// The messages of all listed clients, and their largest sizes by direction.
    pub(crate) fn latest(&self) -> Vec<ClientRow> {
        let list = lock(&self.list);
        let clients = list.iter().map(|(client, listed)| {
            let counters = self.counters_at(listed.index);
            let [sent, received] = counters.sums();
            let [sent_before, received_before] = &*listed.sums_before;
            let sums = Figures {
                sent: sent_before.latest(sent),
                received: received_before.latest(received),
            };

            let presence = listed.presence.as_deref();
            let is_partial =
                may_cover(presence.map_or(0, ClientPresence::missed_at), self.minute());
            let now = self.reading(listed);
            ClientRow {
                sums: ClientSums {
                    client: client.clone(),
                    peer: listed.peer,
                    figures: sums,
                },
                peers: listed.peers.clone(),
                peaks: lock(&counters.peaks).clone(),
                busiest: listed.history.busiest(now),
                recent: listed.history.recent(now, is_partial),
            }
        });
        clients.collect()
    }

    fn reading(&self, listed: &ListedClient) -> RowReading {
        let counters = self.counters_at(listed.index);
        RowReading {
            all: loads_of_sums(counters.sums()),
            denied: counters.denied.read(),
        }
    }

    fn weight(&self, listed: &ListedClient) -> Weight {
        let counters = self.counters_at(listed.index);
        listed.handicap.plus(loads_of_sums(counters.sums()).total())
    }

    fn claim(&self, listed: &ListedClient) -> RowClaim {
        let counters = self.counters_at(listed.index);
        let counted = loads_of_sums(counters.sums()).total();
        let weight = listed.handicap.plus(counted);
        let [largest_sent, _] = lock(&counters.peaks).sizes();
        let presence = listed.presence.as_deref();
        RowClaim {
            largest_sent,
            has_departed: presence.is_some_and(ClientPresence::has_departed),
            weight,
            proven: weight.at_most(Weight::default().plus(counted)),
        }
    }
}

/// The most clients with counters. Their rows take about 1 MiB, or 4 MiB if each has messages of all sizes.
pub(crate) const MOST_CLIENTS: usize = 512;
/// The most IP addresses of one client.
const MAX_PEERS: usize = 8;
