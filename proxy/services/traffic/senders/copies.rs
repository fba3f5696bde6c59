//! The rows as the tools see them: copied from a running sizegate, or loaded from a snapshot.

use std::net::IpAddr;
use std::sync::Arc;

use super::row_history::Busiest;
use crate::services::names::ClientKey;
use crate::services::traffic::{Count, Figures, Latest, Load, Loads, Note, Peaks, Sums};

/// All that is known about a client.
#[derive(Debug)]
pub(crate) struct ClientRow {
    pub(crate) sums: ClientSums,
    pub(crate) peers: Peers,
    pub(crate) peaks: Peaks,
    /// Its names, if it has no `peaks`.
    pub(crate) login: Option<Arc<Note>>,
    pub(crate) busiest: Busiest,
    pub(crate) demand: Demand,
    pub(crate) recent: Recent,
}

/// The messages of a client.
#[derive(Clone, Debug)]
pub(crate) struct ClientSums {
    /// The client.
    pub client: ClientKey,
    /// The IP address of its latest connection.
    pub peer: IpAddr,
    /// By direction, for the last hour and the last day.
    pub figures: Figures<Sums>,
}

/// All that is known about a user. Clients without a user name share the empty name.
#[derive(Debug)]
pub(crate) struct UserSums {
    pub(crate) name: String,
    pub(crate) peaks: Peaks,
    /// The names of one of its clients, if it has no `peaks`.
    pub(crate) login: Option<Arc<Note>>,
    pub(crate) counts: Figures<Count>,
    pub(crate) busiest: Busiest,
    pub(crate) demand: Demand,
    pub(crate) recent: Recent,
}

/// What a rate or a connection limit would have had to allow since the start.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Demand {
    /// The most that were open at once; 0 if the row is from an earlier start or from an older snapshot.
    pub(crate) connections: u32,
    /// The most in one second. Unlike in [`Busiest`], a second that has lasted longer counts as one.
    pub(crate) messages: u32,
    /// The bytes that the broker has got: the most in one second, and all. A rate counts more than the sizes of messages.
    pub(crate) bytes: u64,
    pub(crate) all_bytes: u64,
}

/// What only a running sizegate knows about a client or a user.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Recent {
    /// The forwarded messages of the last seconds.
    pub(crate) loads: Loads,
    /// The messages that were really refused, and not forwarded by a dry run.
    pub(crate) denied: Figures<Load>,
    /// Whether its figures may lack those of an earlier row, which was dropped while it was away.
    pub(crate) is_partial: Latest<bool>,
    pub(crate) logins: Option<LoginFigures>,
    /// The other fields describe a user's clients. These have a row.
    pub(crate) clients: usize,
    /// Whether the row of one was dropped within a day.
    pub(crate) has_lost_clients: bool,
    /// The IP address of the latest.
    pub(crate) peer: Option<IpAddr>,
    pub(crate) has_several_vhosts: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct LoginFigures {
    pub(crate) connections: u64,
    /// In the last hour.
    pub(crate) logins: u64,
    /// Whether its protocol can advertise a limit to it.
    pub(crate) can_be_told: bool,
}

/// What a list of clients or users lacks.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Omitted {
    /// The further rows that the table has.
    pub(crate) unlisted: usize,
    /// Whether the table has dropped a departed row within a day.
    pub(crate) has_dropped: bool,
    /// Whether a missing row has ever had messages.
    pub(crate) lacks_sizes: bool,
    /// Whether the list has no row without a message.
    pub(crate) lacks_idle: bool,
}

impl Omitted {
    /// For the rows of two lists together.
    pub(crate) fn plus(self, other: Self) -> Self {
        Self {
            unlisted: self.unlisted.saturating_add(other.unlisted),
            has_dropped: self.has_dropped || other.has_dropped,
            lacks_sizes: self.lacks_sizes || other.lacks_sizes,
            lacks_idle: self.lacks_idle || other.lacks_idle,
        }
    }
}

impl ClientRow {
    /// A note with its names.
    pub(crate) fn names(&self) -> Option<&Arc<Note>> {
        self.peaks.note().or(self.login.as_ref())
    }
}

impl UserSums {
    /// A note with the names of one of its clients.
    pub(crate) fn names(&self) -> Option<&Arc<Note>> {
        self.peaks.note().or(self.login.as_ref())
    }
}

/// The latest IP addresses of a client, the oldest first. Several devices may have the same names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Peers(Vec<IpAddr>);

impl Peers {
    pub(super) fn add(&mut self, peer: IpAddr) {
        self.0.retain(|known| *known != peer);
        if self.0.len() == MAX_PEERS {
            self.0.remove(0);
        }
        self.0.reserve_exact(1);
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

/// The most IP addresses of one client.
const MAX_PEERS: usize = 8;
