//! Looks after a connection that is held up, because its sockets do not wake the task then.
//!
//! A direction that waits for its receiver or for a rate does not read to the end of its stream. Without a look from
//! time to time, it would never notice that a peer has gone.

use std::task::{Context, Poll};
use std::time::Duration;

use gate::{PerSide, Side};
use tokio::time::Instant;

use crate::relay::forwarder::Awaited;
use crate::services::memory::{Memory, Stall};

/// What the last look has shown.
#[derive(Debug)]
pub(super) struct Watch {
    last: PerSide<DirectionSnapshot>,
    /// The last look that showed that the client is there, or could not show it.
    client_seen: Instant,
    pause: Duration,
    /// None unless a receiver has stopped reading.
    stall: Option<Stall>,
}

/// The state of one direction.
#[derive(Clone, Copy, Debug)]
pub(super) struct DirectionSnapshot {
    pub(in crate::relay) awaits: Awaited,
    /// All bytes that were read from the sender.
    pub(in crate::relay) received: u64,
    /// All bytes that the receiver's host has acknowledged.
    pub(in crate::relay) acknowledged: u64,
    /// The memory that the direction may fill.
    pub(in crate::relay) held: usize,
}

/// The result of a look.
#[derive(Debug)]
pub(super) struct Findings {
    /// Whether bytes from a side have moved.
    pub(in crate::relay) has_moved: PerSide<bool>,
    pub(in crate::relay) client: ClientState,
}

/// How the client treats the broker's bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ClientState {
    /// It reads them, or none wait.
    Active,
    /// It has read none since the last look.
    Stalled,
    /// It has neither read nor sent for so long that its broker must have given it up. sizegate cannot see that
    /// itself, because the broker's FIN waits behind the bytes.
    Hung,
}

impl Watch {
    pub(in crate::relay) fn new(first: PerSide<DirectionSnapshot>, now: Instant) -> Box<Self> {
        Box::new(Self {
            last: first,
            client_seen: now,
            pause: MIN_PAUSE,
            stall: None,
        })
    }

    /// The time until the next look.
    pub(in crate::relay) fn pause(&mut self, awaits: [Awaited; 2]) -> Duration {
        match awaits {
            [Awaited::Input, Awaited::Input] => {
                self.pause = MIN_PAUSE;
                MAX_PAUSE
            }
            _ => self.pause,
        }
    }

    pub(in crate::relay) fn look(
        &mut self,
        snapshots: &PerSide<DirectionSnapshot>,
        broker_patience: Option<Duration>,
        memory: &Memory,
        now: Instant,
    ) -> Findings {
        let last = std::mem::replace(&mut self.last, snapshots.clone());
        self.pause = MAX_PAUSE.min(2 * self.pause);

        let received = |side| snapshots.of(side).received - last.of(side).received;
        let has_moved = |side| {
            received(side) > 0 || snapshots.of(side).acknowledged != last.of(side).acknowledged
        };
        let is_blocked = |side| snapshots.of(side).awaits == Awaited::Sink;

        // The client's bytes may be waiting for a broker that does not read. Under a rate, the broker still gets them.
        let is_unheard = matches!(
            snapshots.client.awaits,
            Awaited::Sink | Awaited::Rate | Awaited::RateAndMemory
        );
        if is_unheard
            || received(Side::Client) > 0
            || is_blocked(Side::Broker) && has_moved(Side::Broker)
        {
            self.client_seen = now;
        }

        let held = |side| snapshots.of(side).held;
        let stalled = [Side::Client, Side::Broker].into_iter();
        let stalled =
            stalled.filter(|&side| is_blocked(side) && received(side) < held(side) as u64);
        let bytes = stalled.map(held).sum();
        if self.stall.as_ref().map_or(0, Stall::bytes) != bytes {
            self.stall = (bytes > 0).then(|| memory.stall(bytes));
        }

        Findings {
            has_moved: PerSide {
                client: has_moved(Side::Client),
                broker: has_moved(Side::Broker),
            },
            client: match broker_patience {
                _ if !is_blocked(Side::Broker) || has_moved(Side::Broker) => ClientState::Active,
                Some(patience) if now - self.client_seen >= patience => ClientState::Hung,
                _ => ClientState::Stalled,
            },
        }
    }

    /// Ready when the connection has to be closed because memory is short.
    #[inline(always)]
    pub(super) fn poll_eviction(&mut self, cx: &mut Context<'_>, awaits: [Awaited; 2]) -> Poll<()> {
        if !awaits.contains(&Awaited::Sink) {
            self.stall = None;
        }
        self.stall
            .as_mut()
            .map_or(Poll::Pending, |stall| stall.poll_closed(cx))
    }
}

const MIN_PAUSE: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_secs(1);
