//! The two sockets of a connection, and the two forwarders between them.
//!
//! One task runs both, because a step in one direction can allow the gate to send something in the other.

use std::task::Context;

use gate::{Gate, PerSide, Reason, Side};

use super::forwarder::{Awaited, Forwarder, Pacer, Round, Source};
use super::watch::Sample;
use crate::transport::{Socket, SocketOption};

/// Both directions. Each is named by the side that sends its bytes.
pub(super) struct Directions<S: Socket> {
    /// The broker has none until the gate forwards the client's first bytes. After a reset, neither has one.
    sockets: PerSide<Option<S>>,
    forwarders: PerSide<Forwarder<S>>,
}

impl<S: Socket> Directions<S> {
    pub(super) fn new(client: S, sources: PerSide<Source>) -> Self {
        Self {
            sockets: PerSide {
                client: Some(client),
                broker: None,
            },
            forwarders: PerSide {
                client: Forwarder::new(Side::Client, sources.client),
                broker: Forwarder::new(Side::Broker, sources.broker),
            },
        }
    }

    pub(super) fn set_broker(&mut self, broker: Option<S>) {
        self.sockets.broker = broker;
    }

    #[inline]
    pub(super) fn socket(&self, side: Side) -> Option<&S> {
        self.sockets.of(side).as_ref()
    }

    #[inline]
    pub(super) fn of(&mut self, from: Side) -> &mut Forwarder<S> {
        self.forwarders.of_mut(from)
    }

    /// The client's pacer, if quotas may apply to it.
    #[inline]
    pub(super) fn pacer(&mut self) -> &mut Option<Box<Pacer>> {
        self.forwarders.client.pacer()
    }

    #[inline]
    pub(super) fn both(&self) -> [&Forwarder<S>; 2] {
        [&self.forwarders.client, &self.forwarders.broker]
    }

    /// Runs them in turn, until one does not move and leaves the other nothing to do.
    #[inline]
    pub(super) fn run(&mut self, round: &mut Round<'_, '_, '_>) {
        let (mut from, mut idle_runs) = (Side::Client, None);
        loop {
            let (forwarder, sender, receiver) = self.split(from);
            let has_moved = forwarder.run(round, sender, receiver);
            from = from.other();
            idle_runs = match idle_runs.filter(|_| !has_moved) {
                None => Some(0),
                // The gate may have written frames although it took no step.
                Some(runs @ ..2) if round.gate.pending(from) => Some(runs + 1),
                Some(_) => return,
            };
        }
    }

    /// Flushes both sockets; returns whether one has failed.
    #[inline]
    pub(super) fn flush(&mut self, cx: &mut Context<'_>) -> bool {
        SIDES.into_iter().any(|from| {
            let (forwarder, _, receiver) = self.split(from);
            forwarder.flush(cx, receiver)
        })
    }

    /// Ends the stream to a side, as far as its socket takes that now; returns whether this call has ended it.
    pub(super) fn shut(&mut self, cx: &mut Context<'_>, to: Side) -> bool {
        let (forwarder, _, receiver) = self.split(to.other());
        forwarder.shut(cx, receiver)
    }

    pub(super) fn set(&self, side: Side, option: SocketOption) {
        self.socket(side).into_iter().for_each(|it| it.set(option));
    }

    /// See [`Forwarder::end_turn`].
    #[inline]
    pub(super) fn end_turn(&mut self, gate: &mut dyn Gate) -> bool {
        SIDES.into_iter().fold(false, |awaits_batch, from| {
            let (forwarder, sender, _) = self.split(from);
            forwarder.end_turn(sender.as_deref(), gate) || awaits_batch
        })
    }

    /// See [`Source::end_batch`].
    pub(super) fn end_batches(&mut self) {
        for from in SIDES {
            if let (forwarder, Some(sender), _) = self.split(from) {
                forwarder.source().end_batch(sender);
            }
        }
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
    pub(super) fn samples(&mut self, acknowledged: impl Fn(&S) -> u64) -> PerSide<Sample> {
        let [client, broker] = SIDES.map(|from| {
            let (forwarder, _, receiver) = self.split(from);
            let blocked = receiver.filter(|_| forwarder.awaits() == Awaited::Sink);
            Sample {
                awaits: forwarder.awaits(),
                received: forwarder.source().received(),
                acknowledged: blocked.map_or(0, |it| acknowledged(it)),
                held: forwarder.source().sizes().held(),
            }
        });
        PerSide { client, broker }
    }

    /// The memory that the bytes of both directions take now, in the sockets and between them.
    pub(super) fn memory(&self) -> usize {
        let sockets = SIDES.into_iter().filter_map(|side| self.socket(side));
        let held = self.both().map(Forwarder::held);
        sockets.map(Socket::memory).chain(held).sum()
    }

    /// Resets both connections, and frees all buffers at once.
    pub(super) fn reset(&mut self) {
        for side in SIDES {
            self.set(side, SocketOption::Abort);
            *self.sockets.of_mut(side) = None;
            self.of(side).free();
        }
    }

    /// Returns the memory that a direction no longer needs. If it is held up, returns whether its sender has hung up.
    pub(super) fn look_after(&mut self, from: Side) -> Option<Reason> {
        let (forwarder, Some(sender), Some(receiver)) = self.split(from) else {
            return None;
        };
        if forwarder.awaits() == Awaited::Input {
            forwarder.source().sizes().repay(receiver);
            return None;
        }
        // A client that times out on a closed window sends no reset by itself.
        if forwarder.awaits() == Awaited::RateAndMemory {
            sender.set(SocketOption::Probe);
        }
        let reason = sender.hang_up()?;
        // The kernel delivers the broker's last bytes even after the socket is closed, as the broker's kernel would.
        if from == Side::Broker {
            receiver.set(SocketOption::MaxUnsent(usize::MAX));
        }
        Some(reason)
    }

    /// A forwarder with the sockets of its sender and its receiver.
    #[inline]
    fn split(&mut self, from: Side) -> (&mut Forwarder<S>, Option<&mut S>, Option<&mut S>) {
        let (client, broker) = (self.sockets.client.as_mut(), self.sockets.broker.as_mut());
        match from {
            Side::Client => (&mut self.forwarders.client, client, broker),
            Side::Broker => (&mut self.forwarders.broker, broker, client),
        }
    }
}

pub(super) const SIDES: [Side; 2] = [Side::Client, Side::Broker];
