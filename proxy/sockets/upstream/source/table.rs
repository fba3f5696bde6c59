//! What is known about the source addresses of connections to a broker on loopback.
//!
//! The table has no socket and no clock. Its parent asks the kernel, and records the answers here.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use crate::sockets::upstream::socket::DialPurpose;
use crate::transport::HostAddress;

/// The source addresses of one sizegate.
#[derive(Debug, Default)]
pub(super) struct SourceTable {
    /// The addresses that a client may borrow, the best first, and when they were read.
    of_host: Option<(Vec<IpAddr>, Instant)>,
    /// What has been found out about each path, and until when that holds.
    paths: BTreeMap<Path, (PathState, Instant)>,
    /// When a blocked path was last logged.
    warned: Option<Instant>,
    /// The latest destination without a free port from the usual source, and when the kernel reported that.
    exhausted: Option<(SocketAddr, Instant)>,
    /// The spare address that was used last: `spare_index < SPARE_ADDRESSES`.
    spare_index: u32,
    /// The port that a spare address used last.
    spare_port: u16,
    /// The addresses that open connections have borrowed, each with the time since which the host has lacked it.
    borrowed: Vec<(Arc<BorrowedAddress>, Option<Instant>)>,
}

/// The way from an address of this host to a broker on loopback.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Path {
    pub(super) source: IpAddr,
    pub(super) broker: SocketAddr,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PathState {
    /// It is no worse than the way from the broker's own address.
    Open,
    /// It has no free port.
    Full,
    /// A firewall stops it, as that of a Kubernetes node does in silence.
    Blocked,
}

/// A source address that its clients have not dialled. If the host loses it, they cannot notice that themselves.
#[derive(Debug)]
pub(crate) struct BorrowedAddress {
    pub(super) ip: IpAddr,
    is_lost: AtomicBool,
}

impl BorrowedAddress {
    pub(in crate::sockets::upstream) fn is_lost(&self) -> bool {
        self.is_lost.load(Relaxed)
    }
}

impl SourceTable {
    /// The addresses that a client may borrow, the best first. `read` is called at most once a second.
    pub(super) fn of_host(
        &mut self,
        now: Instant,
        read: impl FnOnce() -> Vec<HostAddress>,
    ) -> Vec<IpAddr> {
        self.of_host
            .take_if(|(_, since)| now >= *since + SHORT_MEMORY);
        let (addresses, _) = self.of_host.get_or_insert_with(|| {
            let mut addresses = read();
            addresses.retain(|address| address.is_usable);
            // A temporary address expires within days, and an alias on loopback usually moves between hosts.
            addresses.sort_by_key(|address| (address.is_temporary, address.is_on_loopback));
            (Vec::from_iter(addresses.iter().map(|it| it.ip)), now)
        });
        addresses.clone()
    }

    pub(super) fn state(&self, path: Path, now: Instant) -> Option<PathState> {
        let &(state, until) = self.paths.get(&path)?;
        (now < until).then_some(state)
    }

    pub(super) fn remember(&mut self, path: Path, state: PathState, now: Instant) {
        let time = match state {
            PathState::Open | PathState::Full => SHORT_MEMORY,
            PathState::Blocked => LONG_MEMORY,
        };
        self.paths.retain(|_, (_, until)| now < *until);
        self.paths.insert(path, (state, now + time));
    }

    /// Whether a blocked path is to be logged now.
    pub(super) fn take_warning(&mut self, now: Instant) -> bool {
        let is_due = self.warned.is_none_or(|at| now >= at + WARNING_PAUSE);
        if is_due {
            self.warned = Some(now);
        }
        is_due
    }

    /// Records that the usual source has no free port towards a destination.
    pub(super) fn set_exhausted(&mut self, destination: SocketAddr, now: Instant) {
        self.exhausted = Some((destination, now));
    }

    /// Whether it is too early for another search for a port of the usual source. Each search visits all ports.
    pub(super) fn is_exhausted(
        &self,
        destination: SocketAddr,
        purpose: DialPurpose,
        now: Instant,
    ) -> bool {
        let pause = match purpose.is_check() {
            true => SEARCH_PAUSE_OF_CHECKS,
            false => SHORT_MEMORY,
        };
        self.exhausted
            .is_some_and(|(full, since)| full == destination && now < since + pause)
    }

    /// The next spare address, with the same port as long as possible: the kernel withholds each bound port from the
    /// outgoing connections of all programs.
    pub(super) fn next_spare(&mut self) -> SocketAddr {
        self.spare_index = (self.spare_index + 1) % SPARE_ADDRESSES;
        let ip = Ipv4Addr::from_bits(FIRST_SPARE.to_bits() + self.spare_index);
        (ip, self.spare_port).into()
    }

    pub(super) fn set_spare_port(&mut self, port: u16) {
        self.spare_port = port;
    }

    /// Records that a connection uses this address, for as long as it keeps the result.
    pub(super) fn borrow(&mut self, ip: IpAddr) -> Arc<BorrowedAddress> {
        if let Some((address, _)) = self.borrowed.iter().find(|(it, _)| it.ip == ip) {
            return Arc::clone(address);
        }
        let is_lost = AtomicBool::new(false);
        let address = Arc::new(BorrowedAddress { ip, is_lost });
        self.borrowed.push((Arc::clone(&address), None));
        address
    }

    /// Forgets the addresses that no connection uses any more. Returns whether any are left.
    pub(super) fn keep_used(&mut self) -> bool {
        self.borrowed
            .retain(|(address, _)| Arc::strong_count(address) > 1);
        !self.borrowed.is_empty()
    }

    /// Marks the borrowed addresses that the host has lacked for [`MAX_ABSENCE`], and returns them.
    pub(super) fn take_lost(&mut self, present: &[HostAddress], now: Instant) -> Vec<IpAddr> {
        for (address, absent_since) in &mut self.borrowed {
            let is_present = present.iter().any(|it| it.ip == address.ip);
            *absent_since = (!is_present).then(|| absent_since.unwrap_or(now));
        }

        let is_lost = |since: Instant| now >= since + MAX_ABSENCE;
        let lost = self
            .borrowed
            .extract_if(.., |(_, since)| since.is_some_and(is_lost));
        Vec::from_iter(lost.map(|(address, _)| {
            address.is_lost.store(true, Relaxed);
            address.ip
        }))
    }
}

/// The first spare address. Resolvers and service meshes use lower ones.
pub(super) const FIRST_SPARE: Ipv4Addr = Ipv4Addr::new(127, 1, 0, 0);
const SPARE_ADDRESSES: u32 = 1024;
/// How long a fact holds that may change at any time.
pub(super) const SHORT_MEMORY: Duration = Duration::from_secs(1);
/// How long a firewall is assumed to stay.
const LONG_MEMORY: Duration = Duration::from_secs(10);
const WARNING_PAUSE: Duration = Duration::from_hours(1);
/// Checks never end, so they would stop the thread of an idle fleet for a search for a port each second.
const SEARCH_PAUSE_OF_CHECKS: Duration = Duration::from_mins(10);
/// A connection survives if its address returns, as when a network service restarts.
const MAX_ABSENCE: Duration = Duration::from_secs(3);

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn address(last: u8) -> HostAddress {
        HostAddress {
            ip: [192, 0, 2, last].into(),
            is_usable: true,
            is_temporary: false,
            is_on_loopback: false,
        }
    }

    fn broker() -> SocketAddr {
        (Ipv4Addr::LOCALHOST, 1).into()
    }

    #[test]
    fn a_temporary_address_is_borrowed_last_and_an_unusable_one_never() {
        let mut all = [1, 2, 3, 4].map(address);
        all[0].is_temporary = true;
        all[1].is_usable = false;
        all[2].is_on_loopback = true;
        let best_first = SourceTable::default().of_host(Instant::now(), || all.into());
        assert_eq!(best_first, [all[3].ip, all[2].ip, all[0].ip]);
    }

    #[test]
    fn the_addresses_of_the_host_are_read_once_a_second() {
        let (mut table, start) = (SourceTable::default(), Instant::now());
        let seen = [(0, 1), (999, 2), (1_000, 3)].map(|(millis, last)| {
            let now = start + Duration::from_millis(millis);
            table.of_host(now, || vec![address(last)])[0]
        });
        assert_eq!(seen, [1, 1, 3].map(|last| address(last).ip));
    }

    #[test]
    fn a_firewall_is_remembered_longer_than_a_lack_of_ports() {
        let (mut table, start) = (SourceTable::default(), Instant::now());
        let paths = [1, 2].map(|last| Path {
            source: address(last).ip,
            broker: broker(),
        });
        table.remember(paths[0], PathState::Full, start);
        table.remember(paths[1], PathState::Blocked, start);

        let after = |seconds| paths.map(|path| table.state(path, start + seconds * SECOND));
        assert_eq!(after(0), [Some(PathState::Full), Some(PathState::Blocked)]);
        assert_eq!(after(1), [None, Some(PathState::Blocked)]);
        assert_eq!(after(10), [None, None]);
    }

    #[test]
    fn a_blocked_path_is_logged_once_an_hour() {
        let (mut table, start) = (SourceTable::default(), Instant::now());
        let logged = [0, 3_599, 3_600].map(|seconds| table.take_warning(start + seconds * SECOND));
        assert_eq!(logged, [true, false, true]);
    }

    #[test]
    fn a_port_check_does_not_repeat_a_vain_search_for_a_port_each_second() {
        let (mut table, start) = (SourceTable::default(), Instant::now());
        table.set_exhausted(broker(), start);
        let is_exhausted =
            |seconds| table.is_exhausted(broker(), DialPurpose::Watch, start + seconds * SECOND);
        assert_eq!([10, 1_000].map(is_exhausted), [true, false]);
    }

    #[test]
    fn an_address_is_lost_only_if_it_stays_away() {
        let (mut table, start) = (SourceTable::default(), Instant::now());
        let [kept, lost] = [1, 2].map(|last| table.borrow(address(last).ip));
        let mut look = |seconds, present: &[u8]| {
            let present = Vec::from_iter(present.iter().copied().map(address));
            table.take_lost(&present, start + seconds * SECOND)
        };

        for (seconds, present) in [(0, &[][..]), (2, &[]), (3, &[1, 2]), (4, &[1]), (6, &[1])] {
            assert!(look(seconds, present).is_empty(), "after {seconds} s");
        }
        assert_eq!(look(7, &[1]), [lost.ip]);
        assert_eq!([kept.is_lost(), lost.is_lost()], [false, true]);
        assert!(!table.borrow(lost.ip).is_lost(), "it has returned");
    }

    #[test]
    fn an_address_without_a_connection_is_forgotten() {
        let mut table = SourceTable::default();
        let connections = [1, 1].map(|last| table.borrow(address(last).ip));
        assert!(table.keep_used());
        drop(connections);
        assert!(!table.keep_used());
    }
}
