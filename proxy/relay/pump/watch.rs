//! Looks after a connection that is held up, because its sockets do not wake the task then.
//!
//! A direction that waits for its receiver or for a rate does not read to the end of its stream. Without a look from
//! time to time, it would never notice that a peer has gone. If memory is short, such a connection may be evicted.

use std::task::{Context, Poll};
use std::time::Duration;

use gate::{PerSide, Reason, RelayEvent, Side};
use tokio::time::Instant;

use super::directions::SIDES;
use super::parts::ConnectionParts;
use super::timers::Deadline;
use crate::relay::closing::ClosingEvent;
use crate::relay::forwarder::{Awaited, Forwarder};
use crate::relay::start::login::Login;
use crate::services::memory::{Memory, Stall};
use crate::services::telemetry::Incident;
use crate::transport::Socket;

/// Empty unless the connection is held up, or has borrowed memory.
#[derive(Debug, Default)]
pub(super) struct Watch(Option<Box<Observation>>);

impl Watch {
    /// Sets the time of the next look, if one is needed. Returns whether the connection has been evicted instead.
    #[inline]
    pub(super) fn schedule<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<S>,
        now: Instant,
    ) -> bool {
        if !parts.directions.need_watch() {
            return false;
        }

        let awaits = parts.directions.both().map(Forwarder::awaits);
        let first = || Observation::new(parts.directions.snapshots(|_| 0), now);
        let pause = self.0.get_or_insert_with(first).pause(awaits);
        parts.timers.set_at_latest(Deadline::Watch, now + pause);

        let is_chosen = self.is_chosen_stall(cx, parts);
        if is_chosen {
            self.evict(parts);
            close_if_evicted(parts);
        }
        is_chosen
    }

    /// Looks for peers that have gone, and returns memory that is no longer needed.
    #[cold]
    pub(super) fn look<S: Socket>(
        &mut self,
        parts: &mut ConnectionParts<S>,
        login: &Login,
        now: Instant,
    ) {
        self.0.take_if(|_| !parts.directions.need_watch());
        let Some(observation) = &mut self.0 else {
            return;
        };

        let snapshots = parts
            .directions
            .snapshots(|socket| socket.status().acknowledged);
        let findings = observation.look(
            &snapshots,
            parts.gate.info().broker_patience,
            parts.shared.memory(),
            now,
        );

        for side in SIDES {
            let budget = parts.shared.memory().budget();
            if let Some(reason) = parts.directions.look_after(side, budget) {
                peer_disconnected(parts, login, side, reason);
            }
            if *findings.has_moved.of(side) {
                parts.handle(ClosingEvent::Moved(side));
            }
        }

        if findings.client >= ClientState::Stalled {
            parts.gate.handle_event(RelayEvent::ClientStalled);
        }
        if findings.client == ClientState::Hung && !parts.closing.is_unreachable(Side::Client) {
            parts.report(Incident::Unresponsive);
            parts.give_up(Side::Client);
        }
    }

    /// Resets the connection if it holds too much during an emergency. It may do nothing else, because any allocation
    /// may kill the process.
    #[cold]
    pub(super) fn yield_memory<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<S>,
        too_much: usize,
    ) {
        if !parts.closing.is_evicted()
            && (self.is_chosen_stall(cx, parts) || parts.directions.memory() > too_much)
        {
            self.evict(parts);
        }
        close_if_evicted(parts);
    }

    /// Whether the connection is among the stalled ones that have to be closed.
    #[inline(always)]
    fn is_chosen_stall<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<S>,
    ) -> bool {
        let awaits = parts.directions.both().map(Forwarder::awaits);
        let watch = self.0.as_mut();
        watch.is_some_and(|watch| watch.poll_eviction(cx, awaits).is_ready())
    }

    /// Frees the memory of the connection at once. The next turn reports that.
    fn evict<S: Socket>(&mut self, parts: &mut ConnectionParts<S>) {
        parts.handle(ClosingEvent::Evicted);
        parts.entry = None;
        parts.directions.reset();
        self.0 = None;
    }
}

fn close_if_evicted<S: Socket>(parts: &mut ConnectionParts<S>) {
    if parts.closing.is_evicted() && parts.shared.memory().may_close_sockets() {
        parts.directions.close_sockets();
    }
}

/// Reports the end of a side whose last bytes have not been read.
fn peer_disconnected<S: Socket>(
    parts: &mut ConnectionParts<S>,
    login: &Login,
    side: Side,
    reason: Reason,
) {
    if side == Side::Broker {
        parts.gate.handle_event(RelayEvent::BrokerLeft);
    }
    if !login.hides_end(side, &*parts.gate) {
        parts.handle(ClosingEvent::PeerDisconnected(side, reason));
    }
}

/// What the last look has shown.
#[derive(Debug)]
struct Observation {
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
struct Findings {
    /// Whether bytes from a side have moved.
    has_moved: PerSide<bool>,
    client: ClientState,
}

/// How the client treats the broker's bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ClientState {
    /// It reads them, or none wait.
    Active,
    /// It has read none since the last look.
    Stalled,
    /// It has neither read nor sent for so long that its broker must have given it up. sizegate cannot see that
    /// itself, because the broker's FIN waits behind the bytes.
    Hung,
}

impl Observation {
    fn new(first: PerSide<DirectionSnapshot>, now: Instant) -> Box<Self> {
        Box::new(Self {
            last: first,
            client_seen: now,
            pause: MIN_PAUSE,
            stall: None,
        })
    }

    /// The time until the next look.
    fn pause(&mut self, awaits: [Awaited; 2]) -> Duration {
        match awaits {
            [Awaited::Input, Awaited::Input] => {
                self.pause = MIN_PAUSE;
                MAX_PAUSE
            }
            _ => self.pause,
        }
    }

    fn look(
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
    fn poll_eviction(&mut self, cx: &mut Context<'_>, awaits: [Awaited; 2]) -> Poll<()> {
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
