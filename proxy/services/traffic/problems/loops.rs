//! Recognizes clients that log in again and again, by the ends of their *brief* connections.
//!
//! A fleet that returns after an outage also logs in often, but its connections last. Devices that wake, publish and
//! sleep do make brief connections, but they have been here before, and each returns only rarely. So a brief connection
//! counts for its MQTT client id if that is known, and otherwise for its IP address:
//!
//! | problem | what keeps happening | for how long |
//! | --- | --- | --- |
//! | reconnect loop | one id has three brief connections in five seconds | 20 s |
//! | client id shared | the same, from addresses that take turns; or only these turns, every 15 seconds | 20 s; a minute |
//! | login flood | one address has 20 brief connections a second | 20 s |
//!
//! A script that connects for each message says DISCONNECT, so its id is a loop only at the rate of a flood. Two
//! such scripts with one id still cut each other off sooner or later, so their turns count.
//!
//! These tables have only hashes. The names go to the [`problems`](crate::services::traffic::problems).

use std::hash::BuildHasher;
use std::net::IpAddr;
use std::time::Duration;

use crate::services::hashed::{HashedMap, KeyedHasher};

#[derive(Debug, Default)]
pub(crate) struct LoopDetector {
    hasher: KeyedHasher,
    /// A part of the hash of each id that has left, at a place that another part chooses. A later id may overwrite it,
    /// so a loop is missed if another id of its place leaves between all its turns.
    /// Empty until the first one leaves.
    known_ids: Vec<u16>,
    ids: Suspects<IdStreaks>,
    addresses: Suspects<EventStreak>,
}

/// The end of a connection that the broker had accepted.
pub(crate) struct Departure<'a> {
    /// The vhost and the client id of an MQTT client. AMQP clients may share a name, so theirs says nothing.
    pub(crate) id: Option<(Option<&'a str>, &'a str)>,
    pub(crate) peer: IpAddr,
    pub(crate) lasted: Duration,
    /// Whether the client has closed it in its protocol, without an error.
    pub(crate) is_intended: bool,
    /// The uptime in seconds.
    pub(crate) second: u64,
}

/// A loop that goes on.
#[derive(Debug)]
pub(crate) struct Loop {
    pub(crate) kind: LoopKind,
    /// Its connections since the last report.
    pub(crate) connections: u64,
}

#[derive(Debug)]
pub(crate) enum LoopKind {
    Reconnects,
    /// With the addresses that take turns, in ascending order.
    SharedId(Vec<IpAddr>),
    Flood,
}

impl LoopDetector {
    pub(crate) fn add(&mut self, departure: &Departure<'_>) -> Option<Loop> {
        let &Departure {
            id,
            peer,
            lasted,
            second,
            ..
        } = departure;
        let hash = id.map(|id| self.hasher.hash_one(id));
        // A flood overwrites known ids, but it must not hide a suspect.
        let known_id =
            hash.filter(|hash| self.remember(*hash) || self.ids.entries.contains_key(hash));
        if lasted >= MAX_BRIEF {
            return None;
        }

        if let Some(hash) = known_id {
            return self.ids.find(hash, second)?.add(departure);
        }
        let streak = self.addresses.find(self.hasher.hash_one(peer), second)?;
        streak.add(FLOOD, second).then(|| Loop {
            kind: LoopKind::Flood,
            connections: streak.take_unreported(),
        })
    }

    /// Records an id, and returns whether it was known.
    fn remember(&mut self, hash: u64) -> bool {
        self.known_ids.resize(KNOWN_IDS, 0);
        let place = self.known_ids.get_mut(hash as usize % KNOWN_IDS);
        let tag = ((hash >> 48) as u16).max(1);
        std::mem::replace(place.expect("an index below the length"), tag) == tag
    }
}

/// The ids or addresses with a brief connection in the last [`MAX_BRIEF`], by their hash.
#[derive(Debug, Default)]
struct Suspects<T> {
    /// At most [`MAX_SUSPECTS`], each with the second of its latest connection.
    entries: HashedMap<u64, (u64, T)>,
    /// The second in which silent entries were last removed.
    swept: u64,
}

impl<T: Default> Suspects<T> {
    /// None if the table is full. A loop tries again soon, and then keeps its entry.
    fn find(&mut self, hash: u64, second: u64) -> Option<&mut T> {
        if self.swept != second {
            self.swept = second;
            self.entries
                .retain(|_, (latest, _)| second.saturating_sub(*latest) <= MAX_BRIEF.as_secs());
        }
        if self.entries.len() >= MAX_SUSPECTS && !self.entries.contains_key(&hash) {
            return None;
        }

        let (latest, suspect) = self.entries.entry(hash).or_default();
        *latest = second;
        Some(suspect)
    }
}

/// The brief connections of one client id.
#[derive(Debug, Default)]
struct IdStreaks {
    /// Those that ended with a normal DISCONNECT, while no addresses took turns.
    of_script: EventStreak,
    others: EventStreak,
    /// Those from an address that the id had before, but not last. A device that has moved does not come back.
    turns: EventStreak,
    /// At most [`MAX_SHARERS`], the latest last.
    peers: Vec<IpAddr>,
}

impl IdStreaks {
    fn add(&mut self, departure: &Departure<'_>) -> Option<Loop> {
        let &Departure { peer, second, .. } = departure;
        let is_turn = self.peers.contains(&peer) && self.peers.last() != Some(&peer);
        self.peers.retain(|known| *known != peer);
        if self.peers.len() >= MAX_SHARERS {
            self.peers.remove(0);
        }
        self.peers.push(peer);

        let keeps_turning = is_turn && self.turns.add(TURNS, second);
        // A faster device may log in several times between two turns.
        let is_shared = self.turns.goes_on(TURNS, second);
        let (streak, frequency) = match departure.is_intended && !is_shared {
            true => (&mut self.of_script, FLOOD),
            false => (&mut self.others, RECONNECTS),
        };
        let is_fast = streak.add(frequency, second);
        if !(keeps_turning || is_fast) {
            return None;
        }

        let kind = if is_shared {
            let mut peers = self.peers.clone();
            peers.sort_unstable();
            LoopKind::SharedId(peers)
        } else {
            LoopKind::Reconnects
        };
        let connections = streak.take_unreported().max(self.turns.take_unreported());
        Some(Loop { kind, connections })
    }
}

/// Events that keep a [`Frequency`]: each of several steps in a row has enough of them.
#[derive(Debug, Default)]
struct EventStreak {
    /// The number of the step with the latest event.
    step: u64,
    in_step: u32,
    /// The steps in a row before it that had enough events.
    full_steps: u32,
    unreported: u64,
}

#[derive(Clone, Copy)]
struct Frequency {
    /// The least number of events in a step.
    events: u32,
    /// The length of a step.
    seconds: u64,
}

impl EventStreak {
    /// Counts an event. Returns whether the frequency has been kept for [`MIN_STEPS`].
    fn add(&mut self, frequency: Frequency, second: u64) -> bool {
        let step = second / frequency.seconds;
        if step > self.step {
            if step == self.step + 1 && self.in_step >= frequency.events {
                self.full_steps = self.full_steps.saturating_add(1);
            } else {
                *self = Self::default();
            }
            self.step = step;
            self.in_step = 0;
        }

        self.in_step = self.in_step.saturating_add(1);
        self.unreported += 1;
        self.full_steps >= MIN_STEPS - 1 && self.in_step >= frequency.events
    }

    /// Whether this step or the last one has had an event.
    fn goes_on(&self, frequency: Frequency, second: u64) -> bool {
        self.in_step > 0 && second / frequency.seconds <= self.step + 1
    }

    fn take_unreported(&mut self) -> u64 {
        std::mem::take(&mut self.unreported)
    }
}

/// Two devices with one id keep a connection until the other returns, and most libraries return sooner than this.
const MAX_BRIEF: Duration = Duration::from_secs(30);
/// A burst, such as a shell loop or an outage that ends many new connections, is over sooner.
const MIN_STEPS: u32 = 5;
/// Common libraries reconnect after a second. A script that publishes every two seconds misses every other step.
const RECONNECTS: Frequency = Frequency {
    events: 3,
    seconds: 5,
};
const TURNS: Frequency = Frequency {
    events: 1,
    seconds: 15,
};
/// Web applications often connect for each request, so this is far above a loop of one client.
const FLOOD: Frequency = Frequency {
    events: 100,
    seconds: 5,
};
/// The connections a second from which an address is a flood.
pub(super) const FLOOD_RATE: u64 = FLOOD.events as u64 / FLOOD.seconds;
/// The most addresses that are named for one id.
pub(crate) const MAX_SHARERS: usize = 4;
/// Both tables together then take about 450 KiB.
const MAX_SUSPECTS: usize = 896;
/// In 128 KiB, these know most ids of a fleet of 20,000.
const KNOWN_IDS: usize = 1 << 16;

#[cfg(test)]
#[test]
fn the_tables_have_a_ceiling_and_forget_silent_suspects() {
    let mut detector = LoopDetector::default();
    let mut leave = |id: &str, address: u32, second| {
        detector.add(&Departure {
            id: Some((None, id)),
            peer: IpAddr::from(address.to_be_bytes()),
            lasted: Duration::ZERO,
            is_intended: false,
            second,
        });
        let peers = detector
            .ids
            .entries
            .values()
            .map(|(_, id)| id.peers.len())
            .max();
        (
            detector.ids.entries.len(),
            detector.addresses.entries.len(),
            peers,
        )
    };

    for number in 0..1_000 {
        for other in 0..6 {
            leave(&number.to_string(), number * 6 + other, 0);
        }
    }
    assert_eq!(
        leave("new", 0, 30),
        (MAX_SUSPECTS, MAX_SUSPECTS, Some(MAX_SHARERS))
    );
    leave("newer", 0, 31);
    assert_eq!(leave("newer", 0, 31), (1, 1, Some(1)));
}

#[cfg(test)]
#[test]
fn two_scripts_that_disconnect_still_share_their_id() {
    let mut detector = LoopDetector::default();
    let peers = [[10, 0, 0, 1], [10, 0, 0, 2]].map(IpAddr::from);
    let found = (0..30)
        .zip(peers.iter().cycle())
        .find_map(|(second, &peer)| {
            detector.add(&Departure {
                id: Some((None, "meter")),
                peer,
                lasted: Duration::ZERO,
                is_intended: true,
                second,
            })
        });
    assert!(matches!(found.unwrap().kind, LoopKind::SharedId(named) if named == peers));
}
