//! One client or one user.

use std::net::IpAddr;
use std::num::NonZeroU64;
use std::sync::Arc;

use super::copies::{ClientRow, ClientSums, LoginFigures, Peers, Recent, UserSums};
use super::counters::Counters;
use super::row_history::{Clock, RowHistory, RowSums};
use super::table::RowIndex;
use crate::services::traffic::figures::history::may_cover;
use crate::services::traffic::{Figures, Latest, Note, Peaks, Sighting, Sums};

/// A keyed hash of the names of a client or a user. It has enough bits to stand for them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct NameHash(pub(super) u64);

#[derive(Debug)]
pub(super) struct Row {
    pub(super) name: NameHash,
    /// One of its `peaks`, or else its login.
    pub(super) names: Arc<Note>,
    pub(super) peaks: Peaks,
    pub(super) history: RowHistory,
    /// Empty for a row from an earlier start, because its IP addresses would have no dates.
    peers: Peers,
    pub(super) connections: u32,
    can_be_told: bool,
    /// The last period in which an earlier row with its names may have been dropped.
    pub(super) lost_in: Option<u32>,
    /// Its turn among the departures of its table; none unless it is in the list of those.
    pub(super) departure: Option<NonZeroU64>,

    /// The name of its user, which a user has too.
    pub(super) user: NameHash,
    /// For a connected client, its counters and the row of its user.
    pub(super) connected: Option<(Arc<Counters>, RowIndex)>,

    /// For a user, its clients that have a row, and the last period in which one was dropped.
    clients: u32,
    client_lost_in: Option<u32>,
    has_several_vhosts: bool,
}

impl Row {
    pub(super) fn new(name: NameHash, names: Arc<Note>, lost_in: Option<u32>) -> Box<Self> {
        Box::new(Self {
            name,
            names,
            peaks: Peaks::default(),
            history: RowHistory::default(),
            peers: Peers::default(),
            connections: 0,
            can_be_told: false,
            lost_in,
            departure: None,
            user: name,
            connected: None,
            clients: 0,
            client_lost_in: lost_in,
            has_several_vhosts: false,
        })
    }

    pub(super) fn connect(&mut self, peer: IpAddr) {
        self.connections += 1;
        let most = &mut self.history.demand.connections;
        *most = self.connections.max(*most);
        self.peers.add(peer);
    }

    /// Counts the login of the latest connection.
    pub(super) fn count_login(&mut self, can_be_told: bool, now: Clock) {
        self.history.catch_up(now);
        self.history.count_login();
        self.can_be_told = can_be_told || self.can_be_told && self.connections > 1;
    }

    pub(super) fn disconnect(&mut self) {
        self.connections -= 1;
        self.connected.take_if(|_| self.connections == 0);
    }

    pub(super) fn add_peak(&mut self, sighting: &Sighting) {
        self.peaks.add(sighting);
        // A further note would take a quarter of the row's memory.
        if let Some(kept) = self.peaks.note() {
            self.names.clone_from(kept);
        }
    }

    pub(super) fn add_client(&mut self, client: &Note) {
        self.clients += 1;
        self.has_several_vhosts |= self.names.vhost() != client.vhost();
    }

    pub(super) fn lose_client(&mut self, now: Clock) {
        self.clients = self.clients.saturating_sub(1);
        self.client_lost_in = Some(now.periods.hour);
    }

    /// The IP address of its latest connection.
    pub(super) fn peer(&self) -> IpAddr {
        self.peers.iter().last().unwrap_or(self.names.peer)
    }

    pub(super) fn has_messages(&self) -> bool {
        self.peaks.note().is_some()
    }

    /// Whether its figures may lack those of a dropped row.
    pub(super) fn is_partial(&self, now: Clock) -> Latest<bool> {
        may_cover(self.lost_in, now.periods.hour)
    }

    pub(super) fn as_client(&mut self, now: Clock) -> ClientRow {
        let (sums, recent) = self.figures(now);
        ClientRow {
            sums: ClientSums {
                client: self.names.client.clone(),
                peer: self.peer(),
                figures: sums.all,
            },
            peers: self.peers.clone(),
            peaks: self.peaks.clone(),
            login: self.login(),
            busiest: sums.busiest,
            demand: self.history.demand,
            recent,
        }
    }

    pub(super) fn as_user(&mut self, now: Clock) -> UserSums {
        let (sums, recent) = self.figures(now);
        UserSums {
            name: self.names.client.user.clone().unwrap_or_default(),
            peaks: self.peaks.clone(),
            login: self.login(),
            counts: Figures::new(|direction| sums.all.of(direction).map(Sums::count)),
            busiest: sums.busiest,
            demand: self.history.demand,
            recent: Recent {
                clients: self.clients as usize,
                has_lost_clients: may_cover(self.client_lost_in, now.periods.hour).day,
                peer: Some(self.peer()),
                has_several_vhosts: self.has_several_vhosts,
                ..recent
            },
        }
    }

    fn login(&self) -> Option<Arc<Note>> {
        (!self.has_messages()).then(|| Arc::clone(&self.names))
    }

    fn figures(&mut self, now: Clock) -> (RowSums, Recent) {
        self.history.catch_up(now);
        let sums = self.history.sums();
        let recent = Recent {
            loads: self.history.recent(),
            denied: sums.denied,
            is_partial: self.is_partial(now),
            logins: Some(LoginFigures {
                connections: self.connections.into(),
                logins: self.history.logins(),
                can_be_told: self.can_be_told,
            }),
            ..Recent::default()
        };
        (sums, recent)
    }
}
