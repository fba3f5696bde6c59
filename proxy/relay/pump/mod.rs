//! Moves the bytes of one connection in both directions until the connection ends.
//!
//! One task polls both forwarders, because a step in one direction can allow the gate to send something
//! in the other. [`Closing`] decides when and why the connection ends.

mod quotas;

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use gate::contract::Ceiling;
use gate::{Ending, Gate, Meter, Phase, Reason, Side};
use tokio::time::Instant;
use tokio_util::sync::WaitForCancellationFutureOwned;

use super::closing::{Closing, sink_shutdown};
use super::forwarder::{BATCH_WAIT, Forwarder, ForwarderHalt, SinkShutdown};
use super::handshake::Handshake;
use super::record::ConnectionRecord;
use super::timers::{Timer, Timers};
use super::{BrokerConnection, ConnectionSlot, RelayContext};
use crate::lifecycle::ShutdownStage;
use crate::memory::QUIET;
use crate::transport::Duplex;
use crate::upstream::OwnConnectionEntry;

/// One connection.
pub(super) struct Pump<C, B> {
    client: C,
    /// Declared before `broker`, so that it is dropped before the socket.
    _entry: Option<Box<OwnConnectionEntry>>,
    /// The connection to the broker; none until the gate forwards the client's first bytes.
    broker: Option<B>,
    gate: Box<dyn Gate>,
    to_broker: Forwarder,
    to_client: Forwarder,
    /// The metrics and log lines of this connection.
    record: ConnectionRecord,
    /// The limits of the handshake; none once the broker has accepted the client.
    handshake: Option<Box<Handshake>>,
    closing: Closing,
    timers: Timers,
    shared: Arc<RelayContext>,
    /// The shutdown stage that this connection has handled.
    stage: ShutdownStage,
    /// Wakes the task for new limits and at the next shutdown stage.
    next_notice: Option<Pin<Box<WaitForCancellationFutureOwned>>>,
    /// The number of such notices that this connection has handled; none before its first turn.
    notices: Option<u32>,
    /// Counts the client once the connection is established.
    _slot: Option<ConnectionSlot>,
}

/// The reason why the pump returned.
#[derive(Debug)]
pub(super) enum PumpEvent {
    /// The client's first bytes may be forwarded, so a broker connection is needed.
    NeedsBroker,
    /// The broker ended TLS before it sent any data. With TLS 1.3, a broker may reject the client
    /// certificate after the handshake has succeeded on this side.
    TlsRefused(io::Error),
    /// The broker has answered, so only the end is still to come.
    Established,
    /// The connection is over.
    Over(PumpOutcome),
}

/// How a connection was closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PumpOutcome {
    /// Both sides closed the connection, or no close was expected.
    Ended,
    /// The time was over before both sides had closed the connection.
    Cut,
}

impl<C, B> Pump<C, B>
where
    C: Duplex,
    B: Duplex,
{
    /// A pump without a broker connection. The forwarders may already hold received bytes.
    pub(super) fn new(
        client: C,
        [to_broker, to_client]: [Forwarder; 2],
        gate: Box<dyn Gate>,
        record: ConnectionRecord,
        handshake: Handshake,
        shared: Arc<RelayContext>,
    ) -> Self {
        Self {
            client,
            _entry: None,
            broker: None,
            gate,
            to_broker,
            to_client,
            record,
            handshake: Some(Box::new(handshake)),
            closing: Closing::new(),
            timers: Timers::default(),
            shared,
            stage: ShutdownStage::Running,
            next_notice: None,
            notices: None,
            _slot: None,
        }
    }

    /// Sets the broker connection.
    pub(super) fn attach(&mut self, BrokerConnection { broker, entry }: BrokerConnection<B>) {
        self.record.set_broker(&broker);
        (self._entry, self.broker) = (entry, Some(broker));
    }

    /// Counts the client as connected until the connection has ended.
    pub(super) fn keep_slot(&mut self, slot: ConnectionSlot) {
        self._slot = Some(slot);
    }

    /// Pauses the handshake timer while the broker is dialled.
    pub(super) fn pause_handshake(&mut self) {
        if let Some(handshake) = &mut self.handshake {
            handshake.pause();
        }
    }

    /// The connection number and the client's address.
    pub(super) fn client(&self) -> (u64, SocketAddr) {
        (self.record.connection(), self.record.peer())
    }

    /// Ends a connection that has no broker. The client sees the end of the stream, without an error
    /// message.
    pub(super) fn end_without_broker(&mut self, ending: Ending) {
        self.broker = None;
        self.to_broker.end(ending);
        self.to_client.end(ending);
    }

    /// Runs until the next event.
    pub(super) async fn run(&mut self) -> PumpEvent {
        poll_fn(|cx| match self.poll(cx) {
            Poll::Pending if self.to_client.has_received() => Poll::Ready(PumpEvent::Established),
            event => event,
        })
        .await
    }

    /// Runs an established connection until it has ended.
    pub(super) fn poll_to_end(&mut self, cx: &mut Context<'_>) -> Poll<PumpOutcome> {
        self.poll(cx).map(|event| match event {
            PumpEvent::Over(outcome) => outcome,
            _ => unreachable!("the broker has answered"),
        })
    }

    /// Records the end of the connection.
    pub(super) fn close(mut self, outcome: PumpOutcome) {
        let is_whole = self.to_broker.has_ended() && self.to_client.has_ended();
        if outcome == PumpOutcome::Cut && self.stage >= ShutdownStage::Draining && !is_whole {
            self.shared.lifecycle.record_cut();
        }
        self.end_quotas();
        let ending = self.closing.ending(&*self.gate);
        let mut meter = self.record.meter();
        self.gate.finish(&mut meter);
        self.record.take(&mut meter, [0; 2], &*self.gate);
        self.record.close(ending, Some(&*self.gate));
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<PumpEvent> {
        let mut meter = self.record.meter();
        let event = self.poll_forwarders(cx, &mut meter);
        let carried = [self.to_broker.take_carried(), self.to_client.take_carried()];
        self.record.take(&mut meter, carried, &*self.gate);
        if let Poll::Ready(PumpEvent::Over(_)) = event {
            self.shut_sinks(cx);
        }
        event
    }

    /// Accounts for the memory of a turn.
    fn settle_memory(&mut self) {
        let (client, broker) = (Some(&self.client), self.broker.as_ref());
        self.to_broker.end_turn(client, broker);
        self.to_client.end_turn(broker, client);
    }

    /// Sends a TLS close_notify to both sides if their sockets take it at once.
    fn shut_sinks(&mut self, cx: &mut Context<'_>) {
        let (client, broker) = (Some(&mut self.client), self.broker.as_mut());
        let _ = self.to_client.poll_shut(cx, client, SinkShutdown::Now);
        let _ = self.to_broker.poll_shut(cx, broker, SinkShutdown::Now);
    }

    fn poll_forwarders(&mut self, cx: &mut Context<'_>, meter: &mut Meter) -> Poll<PumpEvent> {
        if self.poll_stage(cx).is_ready() {
            return Poll::Ready(PumpEvent::Over(PumpOutcome::Ended));
        }
        if self.stage == ShutdownStage::Cut {
            return Poll::Ready(PumpEvent::Over(PumpOutcome::Cut));
        }
        loop {
            let shutdown = sink_shutdown(self.both());
            let (client, broker, gate) = (&mut self.client, &mut self.broker, &mut *self.gate);
            let to_broker = match self.to_broker.stays_parked(Some(client), gate) {
                true => ForwarderHalt::Idle,
                false => {
                    self.to_broker
                        .poll(cx, Some(client), broker.as_mut(), gate, meter, shutdown)
                }
            };
            let to_client = match self.to_client.stays_parked(broker.as_ref(), gate) {
                true => ForwarderHalt::Idle,
                false => {
                    self.to_client
                        .poll(cx, broker.as_mut(), Some(client), gate, meter, shutdown)
                }
            };
            if let Some(fault) = self.tls_refusal() {
                return Poll::Ready(PumpEvent::TlsRefused(fault));
            }
            self.log_tls_faults();
            let both = [&mut self.to_broker, &mut self.to_client];
            self.closing
                .advance(&*self.gate, both, &mut self.timers, self.shared.linger);
            if self.closing.dismisses_client(&*self.gate, self.both()) {
                let client = Some(&mut self.client);
                let _ = self.to_client.poll_shut(cx, client, SinkShutdown::Now);
            }
            if to_broker == ForwarderHalt::NeedsSink {
                self.flush(cx);
                self.settle_memory();
                return Poll::Ready(PumpEvent::NeedsBroker);
            }
            // Without a broker there is no input for the client.
            let nothing_comes = self.broker.is_none() && !self.to_client.has_ended();
            if to_broker == ForwarderHalt::Finished
                && (to_client == ForwarderHalt::Finished || nothing_comes)
            {
                return Poll::Ready(PumpEvent::Over(PumpOutcome::Ended));
            }
            if self.to_broker.discarded() > MOST_DISCARDED {
                let ceiling = Ceiling::new("discarded bytes", MOST_DISCARDED as usize);
                self.record.exceeded(Some(ceiling), Some(&*self.gate));
                return Poll::Ready(PumpEvent::Over(PumpOutcome::Cut));
            }
            let can_continue = self.to_broker.release_handshake_memory(&*self.gate)
                || sink_shutdown(self.both()) != shutdown
                || self.to_broker.can_take_step() && self.gate.pending(Side::Client)
                || to_client != ForwarderHalt::Idle
                    && self.to_client.can_take_step()
                    && self.gate.pending(Side::Broker)
                || to_broker == ForwarderHalt::Waiting && self.to_client.made_progress()
                || to_client == ForwarderHalt::Waiting && self.to_broker.made_progress();
            if !can_continue && !self.flush(cx) {
                if self.has_quota_work() && self.settle_quotas(to_broker) {
                    continue;
                }
                self.settle_memory();
                return self
                    .poll_time(cx)
                    .map(|()| PumpEvent::Over(PumpOutcome::Cut));
            }
        }
    }

    /// Flushes both sinks; returns whether one of them failed.
    fn flush(&mut self, cx: &mut Context<'_>) -> bool {
        let to_broker = self.to_broker.flush(cx, self.broker.as_mut());
        self.to_client.flush(cx, Some(&mut self.client)) || to_broker
    }

    /// The error with which the broker ended TLS before it sent any data. Such a broker counts as
    /// unreachable.
    fn tls_refusal(&mut self) -> Option<io::Error> {
        if self.to_client.has_received() || self.to_broker.has_ended() {
            return None;
        }
        let fault = self.to_client.take_fault()?;
        self.broker = None;
        self.to_client = Forwarder::new(Side::Broker);
        Some(fault)
    }

    /// Handles new limits and shutdown stages; ready if the connection ends immediately.
    fn poll_stage(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while self.notices != Some(self.shared.lifecycle.notices()) {
            let (notices, token) = self.shared.lifecycle.next_notice();
            let stage = self.shared.lifecycle.stage();
            if stage >= ShutdownStage::Draining && self.stage < ShutdownStage::Draining {
                if self.gate.phase() == Phase::Unidentified {
                    self.closing.record(Ending::ours(Reason::Drain));
                    return Poll::Ready(());
                }
                self.timers
                    .set(Timer::HangUp, Some(self.shared.lifecycle.next_end()));
            }
            if stage == ShutdownStage::Cut {
                self.closing.record(Ending::ours(Reason::Drain));
            }
            self.stage = stage;
            self.apply_quotas();
            let next = self.next_notice.insert(Box::pin(token.cancelled_owned()));
            self.notices = next.as_mut().poll(cx).is_pending().then_some(notices);
        }
        Poll::Pending
    }

    fn both(&self) -> [&Forwarder; 2] {
        [&self.to_broker, &self.to_client]
    }

    fn log_tls_faults(&mut self) {
        if let Some(fault) = self.to_broker.take_fault() {
            self.record.tls_failed(Side::Client, &fault, &*self.gate);
        }
        if let Some(fault) = self.to_client.take_fault() {
            self.record.tls_failed(Side::Broker, &fault, &*self.gate);
        }
    }

    /// Sets the timers for the next sleep, and handles one that has fired; ready if that cuts the connection.
    fn poll_time(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.handshake.take_if(|_| self.gate.is_accepted());
        if let Some(handshake) = &mut self.handshake {
            let has_spoken = self.to_client.has_received();
            handshake.update(&*self.gate, has_spoken, self.closing.is_lingering());
            if self
                .to_broker
                .pacer()
                .as_ref()
                .is_some_and(|it| it.tenant.is_held())
            {
                handshake.allow_eviction();
            }
            if let Poll::Ready(ending) = handshake.poll(cx) {
                self.record
                    .exceeded(handshake.exceeded(), Some(&*self.gate));
                self.closing.record(ending);
                return Poll::Ready(());
            }
        }
        let now = Instant::now();
        let tick = self.gate.next_tick(now.into_std());
        self.timers.set(Timer::Gate, tick.map(Instant::from_std));
        if self.to_broker.has_loan() || self.to_client.has_loan() {
            self.timers.set_at_latest(Timer::Repay, now + QUIET);
        }
        let (client, broker) = (Some(&self.client), self.broker.as_ref());
        if self.to_broker.choose_wake(client, &mut *self.gate)
            | self.to_client.choose_wake(broker, &mut *self.gate)
        {
            self.timers.set_at_latest(Timer::Batch, now + BATCH_WAIT);
        }
        match ready!(self.timers.poll(cx)) {
            Timer::Cut => return Poll::Ready(()),
            Timer::Gate => self.gate.tick(now.into_std()),
            Timer::Quota => {}
            Timer::HangUp if self.puts_off_hang_up(now) => {}
            Timer::HangUp => {
                let cut = self.shared.lifecycle.last_end().max(now) + self.shared.linger;
                self.closing.hang_up(&mut *self.gate, &mut self.timers, cut);
            }
            Timer::Batch => {
                self.to_broker.wake_at_once(Some(&self.client));
                self.to_client.wake_at_once(self.broker.as_ref());
            }
            Timer::Repay => {
                let (client, broker) = (Some(&self.client), self.broker.as_ref());
                self.to_broker.repay(client, broker);
                self.to_client.repay(broker, client);
            }
        }
        // The timer may have caused output, and the next timer is not being waited for yet.
        cx.waker().wake_by_ref();
        Poll::Pending
    }
}

/// The maximum number of bytes to read and discard from a client after its connection was ended.
const MOST_DISCARDED: u64 = 64 << 20;
