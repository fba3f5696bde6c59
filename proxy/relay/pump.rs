//! Moves the bytes of one connection in both directions until the connection ends.
//!
//! One task polls both forwarders, because a step in one direction can allow the gate to send something
//! in the other. When a side or the gate has ended the connection, the remaining output is sent, and
//! further input is discarded for a limited time. Then the sockets are closed. A socket closed with
//! unread input would send a reset, which can destroy the last output.

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use gate::{Ending, Gate, Meter, Phase, Reason, Side};
use tokio::time::{Instant, Sleep, sleep_until};
use tokio_util::sync::WaitForCancellationFutureOwned;

use super::forwarder::{Forwarder, ForwarderHalt, SinkShutdown};
use super::handshake::Handshake;
use super::record::ConnectionRecord;
use crate::lifecycle::{Lifecycle, ShutdownStage};
use crate::memory::QUIET;
use crate::transport::Duplex;

/// One connection.
pub(super) struct Pump<C, B> {
    client: C,
    /// The connection to the broker; none until the gate forwards the client's first bytes.
    broker: Option<B>,
    gate: Box<dyn Gate>,
    to_broker: Forwarder,
    to_client: Forwarder,
    /// The metrics and log lines of this connection.
    record: Box<ConnectionRecord>,
    /// The time that peers have for closing the connection after it was ended.
    linger: Duration,
    /// The limits of the handshake; none once the broker has accepted the client.
    handshake: Option<Box<Handshake>>,
    /// Closes the sockets at the latest possible time; none before the connection was ended.
    linger_timer: Option<Pin<Box<Sleep>>>,
    /// Whether the connection is ending, so that `--linger` bounds the remaining time.
    is_ending: bool,
    /// Ends the connection during a drain; none before the drain and after it has fired.
    drain_timer: Option<Pin<Box<Sleep>>>,
    /// Fires when the gate needs a call without new input.
    tick: Option<Pin<Box<Sleep>>>,
    /// Fires when borrowed memory may be returned; none without a loan.
    repay_timer: Option<Pin<Box<Sleep>>>,
    /// How the connection ended; the first reason is kept.
    ending: Option<Ending>,
    /// The ending that the relay requested, used if no other ending was recorded.
    requested_ending: Option<Ending>,
    /// The shutdown stage of the program.
    lifecycle: Arc<Lifecycle>,
    /// The shutdown stage that this connection has handled.
    stage: ShutdownStage,
    /// Wakes the task at the next shutdown stage.
    next_stage: Pin<Box<WaitForCancellationFutureOwned>>,
    /// Whether `next_stage` has been polled and so will wake the task.
    next_stage_is_polled: bool,
}

/// The reason why the pump returned.
#[derive(Debug)]
pub(super) enum PumpEvent {
    /// The client's first bytes may be forwarded, so a broker connection is needed.
    NeedsBroker,
    /// The broker ended TLS before it sent any data. With TLS 1.3, a broker may reject the client
    /// certificate after the handshake has succeeded on this side.
    TlsRefused(io::Error),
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

/// The settings of a pump.
pub(super) struct PumpSettings {
    /// The time that peers have for closing the connection after it was ended.
    pub(super) linger: Duration,
    pub(super) handshake: Handshake,
    pub(super) lifecycle: Arc<Lifecycle>,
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
        record: Box<ConnectionRecord>,
        settings: PumpSettings,
    ) -> Self {
        Self {
            client,
            broker: None,
            gate,
            to_broker,
            to_client,
            record,
            linger: settings.linger,
            handshake: Some(Box::new(settings.handshake)),
            linger_timer: None,
            is_ending: false,
            drain_timer: None,
            tick: None,
            repay_timer: None,
            ending: None,
            requested_ending: None,
            next_stage: Box::pin(settings.lifecycle.draining.clone().cancelled_owned()),
            lifecycle: settings.lifecycle,
            stage: ShutdownStage::Running,
            next_stage_is_polled: false,
        }
    }

    /// Sets the broker connection.
    pub(super) fn attach(&mut self, broker: B) {
        self.record.set_broker(&broker);
        self.broker = Some(broker);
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
        self.to_broker.end_if_open(ending);
        self.to_client.end_if_open(ending);
    }

    /// Runs until a broker connection is needed or the connection has ended.
    pub(super) async fn run(&mut self) -> PumpEvent {
        poll_fn(|cx| self.poll(cx)).await
    }

    /// Records the end of the connection.
    pub(super) fn close(self, outcome: PumpOutcome) {
        let is_whole = self.to_broker.ending().is_some() && self.to_client.ending().is_some();
        if outcome == PumpOutcome::Cut && self.stage >= ShutdownStage::Draining && !is_whole {
            self.lifecycle.record_cut();
        }
        let ending = self
            .ending
            .or(self.gate.ending())
            .or(self.requested_ending)
            .unwrap_or(Ending::by(Side::Client, Reason::Closed));
        self.record.close(ending, Some(&*self.gate));
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<PumpEvent> {
        let mut meter = self.record.meter();
        let event = self.poll_forwarders(cx, &mut meter);
        let carried = [self.to_broker.take_carried(), self.to_client.take_carried()];
        self.record.take(&mut meter, carried, &*self.gate);
        self.settle_memory(cx);
        if let Poll::Ready(PumpEvent::Over(_)) = event {
            self.shut_sinks(cx);
        }
        event
    }

    /// Accounts for the memory of a turn, and from time to time returns what is no longer needed.
    fn settle_memory(&mut self, cx: &mut Context<'_>) {
        let (client, broker) = (Some(&self.client), self.broker.as_ref());
        self.to_broker.end_turn(client, broker);
        self.to_client.end_turn(broker, client);
        while self.to_broker.has_loan() || self.to_client.has_loan() {
            let start = || Box::pin(sleep_until(Instant::now() + QUIET));
            if self
                .repay_timer
                .get_or_insert_with(start)
                .as_mut()
                .poll(cx)
                .is_pending()
            {
                return;
            }
            self.repay_timer = None;
            self.to_broker.repay(client, broker);
            self.to_client.repay(broker, client);
        }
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
            let sink_shutdown = self.sink_shutdown();
            let to_broker = self.to_broker.poll(
                cx,
                Some(&mut self.client),
                self.broker.as_mut(),
                &mut *self.gate,
                meter,
                sink_shutdown,
            );
            let to_client = self.to_client.poll(
                cx,
                self.broker.as_mut(),
                Some(&mut self.client),
                &mut *self.gate,
                meter,
                sink_shutdown,
            );
            if let Some(fault) = self.tls_refusal() {
                return Poll::Ready(PumpEvent::TlsRefused(fault));
            }
            self.record_endings();
            // Otherwise the client would continue to send messages, which are dropped. If it is within a frame,
            // it has to complete the frame, because the broker can be sent a close only after that.
            let is_between_frames =
                self.to_broker.can_take_step() && self.to_client.can_take_step();
            if is_between_frames && self.gate.is_done_with_client() {
                let client = Some(&mut self.client);
                let _ = self.to_client.poll_shut(cx, client, SinkShutdown::Now);
            }
            if to_broker == ForwarderHalt::NeedsSink {
                self.flush(cx);
                return Poll::Ready(PumpEvent::NeedsBroker);
            }
            // Without a broker there is no input for the client.
            let nothing_comes = self.broker.is_none() && self.to_client.ending().is_none();
            if to_broker == ForwarderHalt::Finished
                && (to_client == ForwarderHalt::Finished || nothing_comes)
            {
                return Poll::Ready(PumpEvent::Over(PumpOutcome::Ended));
            }
            if self.to_broker.discarded() > MOST_DISCARDED {
                return Poll::Ready(PumpEvent::Over(PumpOutcome::Cut));
            }
            let can_continue = self.to_broker.release_handshake_memory(&*self.gate)
                || self.sink_shutdown() != sink_shutdown
                || self.to_broker.can_take_step() && self.gate.pending(Side::Client)
                || self.to_client.can_take_step() && self.gate.pending(Side::Broker)
                || to_broker == ForwarderHalt::Waiting && self.to_client.made_progress()
                || to_client == ForwarderHalt::Waiting && self.to_broker.made_progress();
            if !can_continue && !self.flush(cx) {
                return self.poll_time(cx).map(PumpEvent::Over);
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
        if self.to_client.has_received() || self.to_broker.ending().is_some() {
            return None;
        }
        let fault = self.to_client.take_fault()?;
        self.broker = None;
        self.to_client = Forwarder::new(Side::Broker);
        Some(fault)
    }

    /// Handles new shutdown stages; ready if the connection ends immediately.
    fn poll_stage(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while !self.next_stage_is_polled || self.lifecycle.stage() != self.stage {
            let stage = self.lifecycle.stage();
            if stage >= ShutdownStage::Draining && self.stage < ShutdownStage::Draining {
                if self.gate.phase() == Phase::Unidentified {
                    self.ending.get_or_insert(Ending::ours(Reason::Drain));
                    return Poll::Ready(());
                }
                self.drain_timer = Some(Box::pin(sleep_until(self.lifecycle.next_end())));
            }
            if stage == ShutdownStage::Cut {
                self.ending.get_or_insert(Ending::ours(Reason::Drain));
            }
            self.stage = stage;
            let token = if stage < ShutdownStage::Draining {
                &self.lifecycle.draining
            } else {
                &self.lifecycle.cut
            };
            self.next_stage.set(token.clone().cancelled_owned());
            self.next_stage_is_polled =
                self.next_stage.as_mut().poll(cx).is_pending() || stage == ShutdownStage::Cut;
        }
        if let Some(drain_timer) = &mut self.drain_timer
            && drain_timer.as_mut().poll(cx).is_ready()
        {
            self.drain_timer = None;
            self.gate.hang_up();
            self.requested_ending
                .get_or_insert(Ending::ours(Reason::Drain));
            self.set_linger_deadline(self.lifecycle.last_end().max(Instant::now()) + self.linger);
        }
        Poll::Pending
    }

    /// Sets the deadline for closing the sockets, unless an earlier one is set.
    fn set_linger_deadline(&mut self, deadline: Instant) {
        match &mut self.linger_timer {
            Some(linger_timer) if linger_timer.deadline() <= deadline => {}
            Some(linger_timer) => linger_timer.as_mut().reset(deadline),
            None => self.linger_timer = Some(Box::pin(sleep_until(deadline))),
        }
    }

    /// Both sinks are shut together, once both forwarders have sent all output.
    fn sink_shutdown(&self) -> SinkShutdown {
        if self.to_broker.ending().is_some() && self.to_client.ending().is_some() {
            SinkShutdown::Now
        } else {
            SinkShutdown::Later
        }
    }

    /// Records how the connection ended, and starts the linger time.
    fn record_endings(&mut self) {
        // A side may leave because the gate has closed the connection.
        let decided = self.gate.ending();
        if let Some(ending) = decided.filter(|it| *it != Ending::by(Side::Client, Reason::Closed)) {
            self.ending.get_or_insert(ending);
        }
        for (side, forwarder) in [
            (Side::Client, &mut self.to_broker),
            (Side::Broker, &mut self.to_client),
        ] {
            if let Some(ending) = forwarder.ending() {
                self.ending.get_or_insert(ending);
            }
            if let Some(fault) = forwarder.take_fault() {
                self.record.tls_failed(side, &fault, &*self.gate);
            }
        }
        // A side whose connection broke can receive nothing, so the other direction ends as well.
        if let Some(ending) = self.to_broker.source_reset() {
            self.to_client.end_if_open(ending);
        }
        if let Some(ending) = self.to_client.source_reset() {
            self.to_broker.end_if_open(ending);
        }
        // The broker has closed its connection and cannot answer any more.
        if self.to_client.is_finished() {
            self.to_broker.stop_closing();
        }
        if let Some(ending) = self.to_broker.source_ending() {
            self.ending.get_or_insert(ending);
        }
        // A client that ended only its own stream may still receive data. A broker that did so has
        // left.
        let is_over = self.to_broker.was_cut_short()
            || self.to_broker.source_ending().is_some()
            || self.to_client.discards_output()
            || self.to_client.ending().is_some()
            || self.requested_ending.is_some()
            || self.gate.ending().is_some();
        // During a drain, a frame in flight may take longer than `--linger`.
        let is_in_flight = self.to_broker.has_pending_data() || self.to_client.has_pending_data();
        let is_over = is_over && !(self.requested_ending.is_some() && is_in_flight);
        if is_over && !self.is_ending {
            self.is_ending = true;
            self.set_linger_deadline(Instant::now() + self.linger);
        }
    }

    /// Ends the connection if one of its timers has fired.
    fn poll_time(&mut self, cx: &mut Context<'_>) -> Poll<PumpOutcome> {
        self.handshake.take_if(|_| self.gate.is_accepted());
        if let Some(handshake) = &mut self.handshake {
            handshake.update(&*self.gate, self.to_client.has_received(), self.is_ending);
            if let Poll::Ready(ending) = handshake.poll(cx) {
                self.ending.get_or_insert(ending);
                return Poll::Ready(PumpOutcome::Cut);
            }
        }
        if self.poll_tick(cx).is_ready() {
            cx.waker().wake_by_ref();
        }
        match &mut self.linger_timer {
            Some(linger_timer) => linger_timer.as_mut().poll(cx).map(|()| PumpOutcome::Cut),
            None => Poll::Pending,
        }
    }
}

impl<C, B> Pump<C, B> {
    /// Calls the gate when its timer has fired; ready if it was called.
    fn poll_tick(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let now = Instant::now().into_std();
        let Some(due) = self.gate.next_tick(now).map(Instant::from_std) else {
            self.tick = None;
            return Poll::Pending;
        };
        let tick = self.tick.get_or_insert_with(|| Box::pin(sleep_until(due)));
        if tick.deadline() != due {
            tick.as_mut().reset(due);
        }
        ready!(tick.as_mut().poll(cx));
        self.tick = None;
        self.gate.tick(Instant::now().into_std());
        Poll::Ready(())
    }
}

/// The maximum number of bytes to read and discard from a client after its connection was ended.
const MOST_DISCARDED: u64 = 64 << 20;
