//! The levels of a shortage of memory, and how a connection rests during one.
//!
//! Arriving bytes may take a group beyond its limit without harm. The kernel kills the process at its next allocation,
//! and sending is one. So a connection looks at the level before each read, because it sends what it reads.

use std::time::Duration;

use tokio::time::Instant;

use super::{Budget, Memory};

/// The measures against a shortage of memory. Each level includes the lower levels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pressure {
    None,
    /// Buffers stop growing.
    NoLoans,
    /// Connections rest before they read, so that receivers can take what is in flight.
    Resting,
    /// They rest for longer, and stalled connections are reset.
    Closing,
    /// Only peers that have left are read, and connections with full sockets are reset, stalled or not.
    Critical,
}

impl Pressure {
    const ALL: [Self; 5] = [
        Self::None,
        Self::NoLoans,
        Self::Resting,
        Self::Closing,
        Self::Critical,
    ];

    pub(super) fn at(used: usize, limit: usize) -> Self {
        let has_begun = |level: &Self| used >= level.begins_at(limit);
        Self::ALL.into_iter().rfind(has_begun).unwrap_or(Self::None)
    }

    /// The use at which the level begins. The gap to the next level is room for the bytes that arrive between two
    /// measurements.
    pub(super) fn begins_at(self, limit: usize) -> usize {
        let percent = match self {
            Self::None => 0,
            Self::NoLoans => 70,
            Self::Resting => 90,
            Self::Closing => 95,
            Self::Critical => 98,
        };
        limit / 100 * percent
    }
}

/// How long a connection has waited to read.
///
/// A rest ends by itself, because the memory may belong to another program of the group, and would never be freed.
/// Only reading also shows which connections are stalled.
#[derive(Debug, Default)]
pub(crate) struct Rest {
    since: Option<Instant>,
    /// Whether the current turn was allowed to read, and whether it was stopped. Both can be true.
    has_read: bool,
    was_stopped: bool,
}

impl Rest {
    /// What the connection may do now.
    #[inline]
    pub(crate) fn for_turn<'a>(&'a mut self, memory: &'a Memory) -> TurnMemory<'a> {
        let stops_at = match self.since.map(|since| since.elapsed()) {
            Some(rested) if rested >= LONG_REST => Pressure::Critical,
            Some(rested) if rested >= SHORT_REST => Pressure::Closing,
            _ => Pressure::Resting,
        };
        TurnMemory {
            memory,
            stops_at,
            rest: self,
        }
    }

    /// Ends a turn. Returns when the connection has to take the next one, if it rests.
    #[inline]
    pub(crate) fn end_turn(&mut self, now: Instant) -> Option<Instant> {
        let turn = std::mem::take(self);
        if !turn.was_stopped {
            return None;
        }
        debug_assert!(turn.since.is_none_or(|since| since <= now));
        let earlier = turn.since.filter(|_| !turn.has_read);
        self.since = Some(earlier.unwrap_or(now));
        Some(now + SHORT_REST)
    }
}

/// The memory as one turn of a connection sees it.
#[derive(Debug)]
pub(crate) struct TurnMemory<'a> {
    memory: &'a Memory,
    /// The level from which the turn reads nothing.
    stops_at: Pressure,
    rest: &'a mut Rest,
}

impl<'a> TurnMemory<'a> {
    /// Call this before each read. If it is false, the connection rests.
    ///
    /// Some reads free memory, and need no rest. For example, a peer that has left sends nothing more, and its
    /// connection is freed only when its last bytes have been read.
    #[inline]
    pub(crate) fn may_read(&mut self, frees_memory: impl FnOnce() -> bool) -> bool {
        let may_read = self.memory.pressure() < self.stops_at || frees_memory();
        self.rest.has_read |= may_read;
        self.rest.was_stopped |= !may_read;
        may_read
    }

    #[inline]
    pub(crate) fn shared(&self) -> &'a Memory {
        self.memory
    }

    #[inline]
    pub(crate) fn budget(&self) -> &Budget {
        self.memory.budget()
    }
}

/// Longer than the round trip to most devices, so that their acknowledgements have freed what was sent.
const SHORT_REST: Duration = Duration::from_millis(500);
/// Also allows for a retransmission, and is still shorter than the usual heartbeats.
const LONG_REST: Duration = Duration::from_secs(2);

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;
    use crate::services::memory::tests::{LIMIT, TestGauge, percent};

    #[test]
    fn each_level_begins_at_its_share_of_the_limit() {
        for (levels, begin) in Pressure::ALL.windows(2).zip([70, 90, 95, 98]) {
            let around = [percent(begin) - 1, percent(begin)];
            assert_eq!(around.map(|used| Pressure::at(used, LIMIT)), levels);
        }
        assert_eq!(Pressure::at(2 * LIMIT, LIMIT), Pressure::Critical);
    }

    /// The milliseconds for which a connection rests before each of two reads; none if that is over a minute.
    async fn rests(used: usize, has_left: bool) -> [Option<u128>; 2] {
        let ((memory, gauge), mut rest) = (TestGauge::memory(), Rest::default());
        gauge.set_and_wait(percent(used)).await;
        let mut next_read = async || {
            let began = Instant::now();
            while began.elapsed().as_secs() < 60 {
                let has_read = rest.for_turn(&memory).may_read(|| has_left);
                let end = rest.end_turn(Instant::now());
                assert_eq!(end.is_none(), has_read);
                match end {
                    None => return Some(began.elapsed().as_millis()),
                    Some(end) => advance(end - Instant::now()).await,
                }
            }
            None
        };
        [next_read().await, next_read().await]
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_rests_longer_at_each_level() {
        for (used, rest) in [
            (89, Some(0)),
            (90, Some(500)),
            (95, Some(2_000)),
            (98, None),
        ] {
            assert_eq!(rests(used, false).await, [rest; 2], "{used} %");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_that_has_left_is_read_at_every_level() {
        assert_eq!(rests(99, true).await, [Some(0); 2]);
    }
}
