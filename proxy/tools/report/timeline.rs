//! The rates and the timeline, as they are sent in JSON. Snapshots have neither.

use std::net::IpAddr;

use policy::Direction;
use serde::{Deserialize, Serialize};

use super::collect::name;
use super::marks::NO_USER;
use super::search::FoundBy;
use crate::services::traffic::Count;
use crate::services::traffic::{Busy, Latest, Load, Party, Slot, TimelineCopy};

/// The forwarded messages, as an average of about the last ten seconds.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct TrafficRate {
    pub(crate) bytes_per_second: f64,
    pub(crate) messages_per_second: f64,
}

impl TrafficRate {
    pub(super) fn of(recent: Load, timeline: &TimelineCopy) -> Self {
        // Right after the start, one message would look like a flood.
        let seconds = timeline.recent_time.as_secs_f64().max(1.0);
        let rounded = |amount: u64| (amount as f64 / seconds * 100.0).round() / 100.0;
        Self {
            bytes_per_second: rounded(recent.bytes),
            messages_per_second: rounded(recent.messages),
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Slot"))]
pub(crate) struct SlotReport {
    /// The time since it began.
    pub(crate) age_seconds: u64,
    /// When it began, in seconds since 1970.
    pub(crate) began_at: u64,
    /// Its length so far, rounded up, and at least 1.
    pub(crate) seconds: u64,
    pub(crate) sent: Count,
    pub(crate) received: Count,
    pub(crate) senders: BusyLists,
    pub(crate) receivers: BusyLists,
}

impl SlotReport {
    pub(crate) fn way(&self, direction: Direction) -> (&Count, &BusyLists) {
        match direction {
            Direction::ToBroker => (&self.sent, &self.senders),
            Direction::ToClient => (&self.received, &self.receivers),
        }
    }

    pub(crate) fn forwarded(&self, direction: Direction) -> Load {
        self.way(direction).1.forwarded
    }

    /// Some of its bytes or messages, as an average a second.
    pub(crate) fn rate(&self, amount: u64) -> f64 {
        amount as f64 / self.seconds.max(1) as f64
    }
}

/// Each list has the five with the most bytes and the five with the most messages, the most bytes first.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct BusyLists {
    pub(crate) users: Vec<BusyReport>,
    pub(crate) clients: Vec<BusyReport>,
    /// All forwarded messages of the slot. The lists count no others.
    #[cfg_attr(test, ts(type = "Load"))]
    pub(crate) forwarded: Load,
}

/// The part of a user or a client in a slot. Only a client has the optional fields.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Busy"))]
pub(crate) struct BusyReport {
    pub(crate) name: String,
    pub(crate) messages: u64,
    pub(crate) bytes: u64,
    /// Whether these two may be too low, because sizegate has dropped its row while it was away.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_lower_bound: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) user: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) client: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) vhost: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) peer: Option<IpAddr>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) found_by: FoundBy,
}

impl BusyReport {
    pub(crate) fn load(&self) -> Load {
        Load {
            messages: self.messages,
            bytes: self.bytes,
        }
    }
}

pub(super) fn slots(timeline: &TimelineCopy) -> Latest<Vec<SlotReport>> {
    let Latest { hour, day } = &timeline.slots;
    Latest { hour, day }.map(|slots| Vec::from_iter(slots.iter().map(|own| slot(own, timeline))))
}

fn slot(slot: &Slot, timeline: &TimelineCopy) -> SlotReport {
    let age = timeline.uptime.saturating_sub(slot.began);
    let [senders, receivers] = Direction::ALL.map(|direction| BusyLists {
        users: slot.busy.users.of(direction).iter().map(busy).collect(),
        clients: slot.busy.clients.of(direction).iter().map(busy).collect(),
        forwarded: *slot.forwarded.of(direction),
    });
    SlotReport {
        age_seconds: age.as_secs(),
        began_at: timeline.clock.seconds_at(slot.began),
        seconds: (age.min(slot.length).as_secs_f64().ceil() as u64).max(1),
        sent: slot.totals.sent,
        received: slot.totals.received,
        senders,
        receivers,
    }
}

fn busy(
    Busy {
        party,
        load,
        is_partial,
    }: &Busy,
) -> BusyReport {
    let figures = BusyReport {
        messages: load.messages,
        bytes: load.bytes,
        is_lower_bound: *is_partial,
        ..BusyReport::default()
    };

    match party.clone() {
        Party::User(name) if name.is_empty() => BusyReport {
            name: NO_USER.to_owned(),
            ..figures
        },
        Party::User(name) => BusyReport { name, ..figures },
        Party::Client(client) => {
            let (key, peer) = *client;
            let client = name(key, peer);
            BusyReport {
                name: client.name,
                user: client.user,
                client: client.client,
                vhost: client.vhost,
                peer: Some(peer),
                ..figures
            }
        }
    }
}
