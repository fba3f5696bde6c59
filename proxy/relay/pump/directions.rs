//! The two sockets of a connection, and the two forwarders between them.
//!
//! Each socket is the source of one forwarder and the sink of the other, so the sockets are kept here and lent out.
//! One task runs both forwarders, because a step in one direction can give the other something to send:
//!
//! ```text
//! The client sends a message over its limit:
//!     from the client   drops the message; the gate now owes the client an answer    moved
//!     from the broker   injects the answer, although the broker has sent nothing     moved
//!     from the client   has no input, and the gate has nothing pending               both wait
//! ```

use std::task::Context;

use gate::{Gate, Histogram, Meter, PerSide, Reason, Side};
use tokio::time::Instant;

use super::watch::DirectionSnapshot;
use crate::relay::closing::{Closing, SocketView};
use crate::relay::forwarder::{Awaited, Forwarder, Round, Sockets, Source};
use crate::relay::quota::Pacer;
use crate::services::memory::{Budget, BufferSizes, Memory};
use crate::transport::{Socket, SocketOption, TcpStatus};

/// Both directions. Each is named by the side that sends its bytes.
pub(in crate::relay) struct Directions<S: Socket> {
    /// The broker has none until the gate forwards the client's first bytes. After a reset, neither has one.
    sockets: PerSide<Option<S>>,
    forwarders: PerSide<Forwarder<S>>,
    /// The deliveries since the client last sent a message, as far as they fit; none before its first one.
    since_published: Option<u8>,
    /// The messages that the client has begun. This count wraps around.
    pub(in crate::relay) sent_messages: u32,
}

impl<S: Socket> Directions<S> {
    pub(in crate::relay) fn new(client: S, sources: PerSide<Source>) -> Self {
        Self {
            sockets: PerSide {
                client: Some(client),
                broker: None,
            },
            forwarders: PerSide {
                client: Forwarder::new(Side::Client, sources.client),
                broker: Forwarder::new(Side::Broker, sources.broker),
            },
            since_published: None,
            sent_messages: 0,
        }
    }

    pub(in crate::relay) fn set_broker(&mut self, broker: Option<S>) {
        self.sockets.broker = broker;
    }

    #[inline]
    pub(in crate::relay) fn socket(&self, side: Side) -> Option<&S> {
        self.sockets.of(side).as_ref()
    }

    #[inline]
    pub(in crate::relay) fn of(&mut self, from: Side) -> &mut Forwarder<S> {
        self.forwarders.of_mut(from)
    }

    /// The client's pacer, if it has a rate.
    #[inline]
    pub(in crate::relay) fn pacer(&mut self) -> &mut Option<Box<Pacer>> {
        self.forwarders.client.pacer()
    }

    #[inline]
    pub(in crate::relay) fn both(&self) -> [&Forwarder<S>; 2] {
        [&self.forwarders.client, &self.forwarders.broker]
    }

    /// Runs the forwarders alternately, until both have to wait.
    #[inline]
    pub(in crate::relay) fn run(&mut self, round: &mut Round<'_, '_, '_>) {
        let mut from = Side::Client;
        let mut is_first_run = true;
        let mut idle_runs = 0;
        loop {
            let (forwarder, sockets) = self.split(from);
            let has_moved = !forwarder.is_idle(round, sockets.sender.as_deref())
                && forwarder.run(round, sockets);
            from = from.other();

            // The other forwarder has found its socket empty in this round, and that socket will wake the task.
            if !is_first_run && self.forwarders.of(from).needs_only_input(round) {
                return;
            }

            // The other forwarder has not run yet, or this move may have unblocked it.
            if is_first_run || has_moved {
                is_first_run = false;
                idle_runs = 0;
                continue;
            }

            // Even without a step, the gate may have written frames for the other direction.
            if idle_runs == MAX_IDLE_RUNS || !round.gate.pending(from) {
                return;
            }
            idle_runs += 1;
        }
    }

    /// Flushes each socket with TLS or WebSocket, and returns the side of one that has failed.
    #[inline]
    pub(in crate::relay) fn flush(&mut self, cx: &mut Context<'_>) -> Option<Side> {
        for to in SIDES {
            if let Some(receiver) = self.sockets.of_mut(to)
                && !receiver.is_plain()
                && self.forwarders.of_mut(to.other()).flush(cx, receiver)
            {
                return Some(to);
            }
        }
        None
    }

    /// Whether the client's first bytes wait for a connection to the broker.
    #[inline]
    pub(super) fn need_broker(&self) -> bool {
        self.forwarders.client.awaits() == Awaited::Sink && self.sockets.broker.is_none()
    }

    /// Ends the stream to a side, as far as its socket takes that now; returns whether this call has ended it.
    pub(in crate::relay) fn shut(&mut self, cx: &mut Context<'_>, to: Side) -> bool {
        let (forwarder, sockets) = self.split(to.other());
        forwarder.shut(cx, sockets.receiver)
    }

    /// Resets the connection to one side, and leaves the other open.
    pub(in crate::relay) fn reset_side(&mut self, cx: &mut Context<'_>, side: Side) {
        // A peer that reads finds the usual end of the stream first.
        self.shut(cx, side);
        self.set(side, SocketOption::Abort);
        self.set(side, SocketOption::Disconnect);
        self.of(side).source().abandon();
    }

    /// See [`Forwarder::has_given_up`].
    pub(in crate::relay) fn client_has_given_up(
        &mut self,
        cx: &mut Context<'_>,
        gate: &dyn Gate,
    ) -> Option<Reason> {
        let client = self.sockets.client.as_mut()?;
        let forwarder = &mut self.forwarders.client;
        forwarder.has_given_up(cx, client, gate)
    }

    /// Drops the client's bytes that wait for the dial, unless a message may be among them. A login is no loss.
    pub(super) fn withdraw_login(&mut self, gate: &dyn Gate) {
        let has_message = self.has_published() || gate.uncounted() > 0;
        // Before a broker has answered, this holds only for bytes whose meaning is unknown.
        let is_unread = gate.drop_facts().may_acknowledge;
        if self.sockets.broker.is_none() && !has_message && !is_unread {
            self.withdraw_all();
        }
    }

    /// Takes back all that waits for a broker that has not been attached.
    pub(in crate::relay) fn withdraw_all(&mut self) {
        self.forwarders.client.withdraw();
    }

    /// Whether a part of the client's next frame has arrived.
    pub(in crate::relay) fn is_client_within_frame(&mut self) -> bool {
        self.is_client_within_record() || !self.forwarders.client.is_quiet()
    }

    /// TLS shows no byte of a record until it is complete.
    #[inline]
    pub(in crate::relay) fn is_client_within_record(&mut self) -> bool {
        let records = self.sockets.client.as_mut().and_then(Socket::records);
        records.is_some_and(|records| records.unfinished() > 0)
    }

    /// Whether the client has ever sent a message.
    pub(in crate::relay) fn has_published(&self) -> bool {
        self.since_published.is_some()
    }

    /// Whether the client has sent a message during its last job or the one before. A greeting long ago does not count.
    pub(in crate::relay) fn sends_results(&self) -> bool {
        self.since_published
            .is_some_and(|deliveries| deliveries <= 1)
    }

    /// The bytes in the broker's socket that a close would put at risk. The kernel would keep sending them, but the
    /// broker's next write would reset the connection.
    pub(in crate::relay) fn unsent_to_broker(&self, closing: &Closing) -> u64 {
        match &self.sockets.broker {
            Some(broker) if !closing.is_exhausted(Side::Broker) => broker.status().unsent,
            _ => 0,
        }
    }

    /// Sets an option of a side's socket, if it has one.
    pub(in crate::relay) fn set(&self, side: Side, option: SocketOption) {
        if let Some(socket) = self.socket(side) {
            socket.set(option);
        }
    }

    /// Prepares both for the sleep of the task.
    #[inline]
    pub(in crate::relay) fn end_turn(&mut self) {
        for from in SIDES {
            self.of(from).end_turn();
        }
    }

    /// Whether both await their next frame. A client with TLS never counts as quiet, because it may hold a permit.
    #[inline(always)]
    pub(super) fn are_quiet(&mut self) -> bool {
        let is_quiet = |it: &Forwarder<S>| it.awaits() == Awaited::Input && !it.may_gather();
        self.both().into_iter().all(is_quiet)
            && self
                .sockets
                .client
                .as_mut()
                .and_then(Socket::records)
                .is_none()
    }

    /// See [`Forwarder::may_gather`].
    #[inline]
    pub(in crate::relay) fn may_gather(&mut self) -> bool {
        self.is_client_within_record()
            || self.forwarders.client.may_gather()
            || self.forwarders.broker.may_gather()
    }

    /// See [`Forwarder::gather`]. Returns the earlier time of the two.
    pub(in crate::relay) fn gather(
        &mut self,
        gate: &mut dyn Gate,
        may_wait: bool,
        now: Instant,
    ) -> Option<Instant> {
        let mut earliest = None;
        for from in SIDES {
            let (forwarder, sockets) = self.split(from);
            if let Some(sender) = sockets.sender
                && let Some(until) = forwarder.gather(sender, gate, may_wait, now)
            {
                earliest = Some(until.min(earliest.unwrap_or(until)));
            }
        }
        earliest
    }

    /// Records whether the client has sent a message in this turn so far.
    #[inline]
    pub(super) fn record_publishing(&mut self, meter: &Meter) {
        let [[allowed, _denied, would_deny], _] = meter.messages;
        if allowed > 0 || would_deny > 0 {
            self.since_published = Some(0);
        }
    }

    /// Counts the messages that this turn has finished, and lets the buffers follow their sizes.
    #[inline]
    pub(super) fn record_messages(&mut self, meter: &Meter) {
        let [sent, _] = &meter.messages;
        self.sent_messages = self
            .sent_messages
            .wrapping_add(sent.iter().sum::<u64>() as u32);
        if let [[0, _, 0], [delivered, ..]] = meter.messages
            && let Some(count) = &mut self.since_published
        {
            *count = count.saturating_add(delivered.try_into().unwrap_or(u8::MAX));
        }

        let counts = meter.sizes.iter().zip(&meter.messages);
        for (from, (sizes, verdicts)) in SIDES.into_iter().zip(counts) {
            // A message over its limit is counted at its head, so no receiver has taken it.
            if sizes.sum > BufferSizes::MIN_READ as u64
                && let [_allowed, 0, 0] = verdicts
                && let Some(size) = largest(sizes).filter(|size| *size > BufferSizes::MIN_READ)
            {
                self.of(from).source().message_forwarded(size);
            }
        }
    }

    /// See [`Forwarder::review_claim`].
    #[inline]
    pub(in crate::relay) fn review_claim(
        &mut self,
        memory: &Memory,
        now: Instant,
    ) -> Option<Instant> {
        let client = self.sockets.client.as_mut()?;
        self.forwarders.client.review_claim(client, memory, now)
    }

    /// Whether a direction is held up, or has borrowed memory.
    #[inline]
    pub(super) fn need_watch(&mut self) -> bool {
        SIDES.into_iter().any(|from| {
            let forwarder = self.of(from);
            forwarder.awaits() != Awaited::Input || forwarder.source().sizes().has_loan()
        })
    }

    /// The state of both. Asking TCP about a blocked receiver takes a system call, so `acknowledged` does that.
    pub(super) fn snapshots(
        &mut self,
        acknowledged: impl Fn(&S) -> u64,
    ) -> PerSide<DirectionSnapshot> {
        let [client, broker] = SIDES.map(|from| {
            let (forwarder, sockets) = self.split(from);
            let acknowledged = match (forwarder.awaits(), sockets.receiver) {
                (Awaited::Sink, Some(receiver)) => acknowledged(receiver),
                _ => 0,
            };
            DirectionSnapshot {
                awaits: forwarder.awaits(),
                received: forwarder.source().received(),
                acknowledged,
                held: forwarder.source().sizes().held(),
            }
        });
        PerSide { client, broker }
    }

    /// The memory that the bytes of both directions take now, in the sockets and between them.
    pub(in crate::relay) fn memory(&self) -> usize {
        let sockets = SIDES.into_iter().filter_map(|side| self.socket(side));
        let held = self.both().map(Forwarder::held);
        sockets.map(Socket::memory).chain(held).sum()
    }

    /// Resets both connections, and frees all buffers at once.
    pub(in crate::relay) fn reset(&mut self) {
        for side in SIDES {
            self.set(side, SocketOption::Abort);
            // Older kernels keep charging the segments that have arrived out of order until a second call.
            self.set(side, SocketOption::Disconnect);
            self.set(side, SocketOption::Disconnect);
            self.of(side).free();
        }
    }

    /// Closes both sockets. That allocates, because tokio makes a new list of closed sockets in each of its rounds.
    pub(super) fn close_sockets(&mut self) {
        for side in SIDES {
            *self.sockets.of_mut(side) = None;
        }
    }

    /// Returns the memory that a direction no longer needs. If it is held up, returns whether its sender has disconnected.
    pub(super) fn look_after(&mut self, from: Side, budget: &Budget) -> Option<Reason> {
        let (forwarder, sockets) = self.split(from);
        let sender = sockets.sender?;
        let receiver = sockets.receiver?;
        if forwarder.awaits() == Awaited::Input {
            forwarder.source().sizing(sender, receiver).repay();
            return None;
        }
        if forwarder.awaits() == Awaited::Sink {
            forwarder.source().sizing(sender, receiver).stalled(budget);
        }
        // A client that times out on a closed window sends no reset by itself.
        if forwarder.awaits() == Awaited::RateAndMemory {
            sender.set(SocketOption::Probe);
        }
        let reason = sender.disconnect_reason()?;
        // The kernel delivers the broker's last bytes even after the socket is closed, as the broker's kernel would.
        if from == Side::Broker {
            receiver.set(SocketOption::MaxUnsent(usize::MAX));
        }
        Some(reason)
    }

    /// A forwarder with the sockets of its sender and its receiver.
    #[inline]
    fn split(&mut self, from: Side) -> (&mut Forwarder<S>, Sockets<'_, S>) {
        let client = self.sockets.client.as_mut();
        let broker = self.sockets.broker.as_mut();
        let (sender, receiver) = match from {
            Side::Client => (client, broker),
            Side::Broker => (broker, client),
        };
        (self.forwarders.of_mut(from), Sockets { sender, receiver })
    }
}

impl<S: Socket> SocketView for Directions<S> {
    fn status(&self, side: Side) -> TcpStatus {
        self.socket(side).map(Socket::status).unwrap_or_default()
    }

    fn is_reset(&self, side: Side) -> bool {
        self.socket(side).and_then(Socket::disconnect_reason) == Some(Reason::Reset)
    }
}

/// The size of the largest message. It is exact for a single one, and otherwise within the right bucket.
fn largest(sizes: &Histogram) -> Option<usize> {
    let mut buckets = sizes.counts.iter().zip(&Histogram::BOUNDS);
    let (count, bound) = buckets.rfind(|(count, _)| **count > 0)?;
    usize::try_from((sizes.sum / u64::from(*count)).min(*bound)).ok()
}

pub(in crate::relay) const SIDES: [Side; 2] = [Side::Client, Side::Broker];
/// The further runs after one without a move: one for each forwarder. The gate's frames stay pending while their
/// forwarder is blocked, so more runs would only spin.
const MAX_IDLE_RUNS: u32 = 2;
