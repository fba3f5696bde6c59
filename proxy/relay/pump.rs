//! One connection, turn by turn, until it ends.
//!
//! A turn runs both directions until neither moves, tells [`Closing`] what has happened, and sets the timers. This
//! is the one place where sockets, gate and time meet, which is why the file is long.

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use gate::contract::Ceiling;
use gate::{Ending, Gate, Meter, PerSide, Phase, Reason, Report, Side};
use tokio::time::Instant;

use super::closing::{Closing, ClosingEvent, StreamState};
use super::directions::{Directions, SIDES};
use super::forwarder::{Awaited, Forwarder, Pacer, Round, Settlement, Source};
use super::handshake::Handshake;
use super::record::ConnectionRecord;
use super::timers::{Deadline, Timers};
use super::watch::{ClientState, Watch};
use super::{BrokerConnection, Counted, RelayContext};
use crate::lifecycle::{Notices, ShutdownStage};
use crate::memory::Rest;
use crate::telemetry::Incident;
use crate::transport::{self, Socket, SocketOption};
use crate::upstream::OwnConnectionEntry;

/// One connection.
pub(super) struct Pump<S: Socket> {
    /// Declared before `directions`, so that it is dropped before the broker's socket.
    _entry: Option<Box<OwnConnectionEntry>>,
    directions: Directions<S>,
    gate: Box<dyn Gate>,
    closing: Closing,
    timers: Timers,
    /// None unless the connection is held up, or has borrowed memory.
    watch: Option<Box<Watch>>,
    rest: Rest,
    /// Whether both sockets have been reset for lack of memory, and only the report is left to do.
    is_evicted: bool,
    /// The limits of the handshake; none once the broker has accepted the client.
    handshake: Option<Box<Handshake>>,
    /// The metrics and log lines of this connection.
    record: ConnectionRecord,
    shared: Arc<RelayContext>,
    notices: Notices,
    /// Whether the connection has learned of the shutdown.
    is_draining: bool,
    /// Counts the client once the connection is established.
    _slot: Option<Counted>,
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
    /// The sockets are to be closed.
    Over,
}

impl<S: Socket> Pump<S> {
    /// A pump without a broker connection. The sources may already hold bytes. Boxed, because a task reserves space
    /// for each value twice when the value moves.
    pub(super) fn new(
        client: S,
        sources: PerSide<Source>,
        gate: Box<dyn Gate>,
        record: ConnectionRecord,
        handshake: Handshake,
        shared: &Arc<RelayContext>,
    ) -> Box<Self> {
        Box::new(Self {
            _entry: None,
            directions: Directions::new(client, sources),
            gate,
            closing: Closing::default(),
            timers: Timers::default(),
            watch: None,
            rest: Rest::default(),
            is_evicted: false,
            handshake: Some(Box::new(handshake)),
            record,
            shared: Arc::clone(shared),
            notices: Notices::default(),
            is_draining: false,
            _slot: None,
        })
    }

    /// Sets the broker connection.
    pub(super) fn attach(&mut self, BrokerConnection { broker, entry }: BrokerConnection<S>) {
        self.record.set_broker(|| broker.is_from_loopback());
        self._entry = entry;
        self.directions.set_broker(Some(broker));
    }

    /// Counts the client as connected until the connection has ended.
    pub(super) fn keep_slot(&mut self, slot: Counted) {
        self._slot = Some(slot);
    }

    /// Pauses the handshake timer while the broker is dialled.
    pub(super) fn pause_handshake(&mut self) {
        self.handshake.iter_mut().for_each(|it| it.pause());
    }

    /// The connection number and the client's address.
    pub(super) fn client(&self) -> (u64, SocketAddr) {
        self.record.client()
    }

    /// Ends a connection without its broker. The client sees the end of the stream, without an error message.
    pub(super) fn end_without_broker(&mut self, ending: Ending) {
        self._entry = None;
        self.directions.set_broker(None);
        self.handle(ClosingEvent::Abandoned(ending));
    }

    /// Runs until the next event.
    pub(super) async fn run(&mut self) -> PumpEvent {
        poll_fn(|cx| match self.poll(cx) {
            Poll::Pending if self.has_broker_spoken() => Poll::Ready(PumpEvent::Established),
            event => event,
        })
        .await
    }

    /// Takes one turn.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<PumpEvent> {
        ready!(self.poll_emergency(cx));
        if self.is_evicted {
            self.record.incident(Incident::Evicted, Some(&*self.gate));
            return Poll::Ready(PumpEvent::Over);
        }
        let mut meter = self.record.meter();
        let event = self.poll_turn(cx, &mut meter);
        let carried = SIDES.map(|from| self.directions.of(from).take_carried());
        self.record.take(&mut meter, carried, &*self.gate);
        if let Poll::Ready(PumpEvent::Over) = event {
            // TLS sends a close_notify if the socket takes it at once.
            for to in SIDES {
                self.directions.shut(cx, to);
            }
        }
        event
    }

    /// Records the end of the connection.
    pub(super) fn close(mut self) {
        for from in SIDES {
            self.directions.of(from).discard(&mut *self.gate);
        }
        let [mut lost, lost_received] = self.directions.both().map(Forwarder::lost);
        // A broker that has not closed its connection may be blocked, and its next write resets it.
        if !self.closing.is_exhausted(Side::Broker) {
            let broker = self.directions.socket(Side::Broker);
            lost += broker.map_or(0, |it| it.status().unsent);
        }
        let mut is_whole = self.closing.is_whole() || self.gate.phase() == Phase::Unidentified;
        let ending = self.closing.ending();
        if let Some(pacer) = self.directions.pacer() {
            is_whole &= lost == 0 || !pacer.is_behind();
            pacer.end(lost, ending, &*self.gate);
            self.record.restrained(pacer.take_events(), &*self.gate);
        }
        if self.is_draining && !is_whole {
            self.shared.lifecycle.record_cut();
        }
        let mut meter = self.record.meter();
        self.gate.finish(&mut meter);
        self.record.take(&mut meter, [0; 2], &*self.gate);
        let [client, broker] = self.directions.both().map(Forwarder::first_bytes);
        self.record
            .check_answer(&PerSide { client, broker }, ending, &*self.gate);
        self.record
            .close(ending, Some(&*self.gate), [lost, lost_received]);
    }

    /// Pending during an emergency, in which any allocation may kill the process. The connection then does nothing
    /// but reset itself if it holds too much.
    #[inline]
    fn poll_emergency(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(too_much) = self.shared.memory().emergency() else {
            return Poll::Ready(());
        };
        if !self.is_evicted && (self.is_chosen_stall(cx) || self.directions.memory() > too_much) {
            self.evict();
        }
        // A timer would have to be allocated.
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    /// Whether the connection is among the stalled ones that have to be closed.
    fn is_chosen_stall(&mut self, cx: &mut Context<'_>) -> bool {
        let awaits = self.directions.both().map(Forwarder::awaits);
        let watch = self.watch.as_mut();
        watch.is_some_and(|watch| watch.poll_eviction(cx, awaits).is_ready())
    }

    /// Frees the memory of the connection at once. The next turn reports that.
    fn evict(&mut self) {
        self.closing
            .record(Ending::ours(Reason::TooManyConnections), &*self.gate);
        self._entry = None;
        self.directions.reset();
        self.watch = None;
        self.is_evicted = true;
    }

    fn poll_turn(&mut self, cx: &mut Context<'_>, meter: &mut Meter) -> Poll<PumpEvent> {
        if self.poll_notices(cx, meter).is_ready() {
            self.closing
                .record(Ending::ours(Reason::Drain), &*self.gate);
            return Poll::Ready(PumpEvent::Over);
        }
        loop {
            let (gate, closing) = (&mut *self.gate, &mut self.closing);
            self.directions.run(&mut Round {
                cx,
                gate,
                meter,
                closing,
                memory: &mut self.rest.allowance(self.shared.memory()),
            });
            if let Some(fault) = self.report_faults(meter) {
                return Poll::Ready(PumpEvent::TlsRefused(fault));
            }
            let runs_again = self.advance_closing(cx)
                || self.settle_quotas()
                || self.handshake.is_some() && self.lift_handshake_memory()
                || self.directions.flush(cx);
            if !runs_again {
                break;
            }
        }
        let awaits_batch = self.directions.end_turn(&mut *self.gate);
        let [from_client, _] = self.directions.both();
        if from_client.discarded() > MAX_DISCARDED {
            let ceiling = Ceiling::new("discarded bytes", MAX_DISCARDED as usize);
            self.record.exceeded(Some(ceiling), Some(&*self.gate));
            return Poll::Ready(PumpEvent::Over);
        }
        if from_client.awaits() == Awaited::Sink && self.directions.socket(Side::Broker).is_none() {
            return Poll::Ready(PumpEvent::NeedsBroker);
        }
        if self.closing.is_over() || self.poll_handshake(cx).is_ready() {
            return Poll::Ready(PumpEvent::Over);
        }
        let now = Instant::now();
        if let Some(end) = self.rest.end_turn(now) {
            self.timers.set_at_latest(Deadline::Rest, end);
        }
        if awaits_batch {
            self.timers.set_at_latest(Deadline::Batch, now + BATCH_WAIT);
        }
        self.poll_time(cx, now).map(|()| PumpEvent::Over)
    }

    /// Handles new limits and shutdown stages; ready if the connection ends immediately.
    #[inline]
    fn poll_notices(&mut self, cx: &mut Context<'_>, meter: &mut Meter) -> Poll<()> {
        loop {
            let stage = ready!(self.notices.poll_next(cx, &self.shared.lifecycle));
            let was_draining =
                std::mem::replace(&mut self.is_draining, stage > ShutdownStage::Running);
            match stage {
                ShutdownStage::Running => {
                    // A silent connection would otherwise keep the old rules in memory.
                    self.gate.refresh(meter);
                    let ((connection, _), pacer) = (self.record.client(), self.directions.pacer());
                    Pacer::apply_rules(pacer, &self.shared, connection, &mut *self.gate);
                }
                ShutdownStage::Draining if was_draining => {}
                ShutdownStage::Draining if self.gate.phase() > Phase::Unidentified => {
                    let turn = self.shared.lifecycle.next_end();
                    self.timers.set(Deadline::HangUp, Some(turn));
                }
                ShutdownStage::Draining | ShutdownStage::Cut => return Poll::Ready(()),
            }
        }
    }

    /// Logs the errors of TLS and WebSocket. Returns that of a broker that has not sent any data, because such a
    /// broker counts as unreachable.
    #[inline]
    fn report_faults(&mut self, meter: &mut Meter) -> Option<io::Error> {
        for side in SIDES {
            match self.directions.of(side).source().take_fault() {
                None => {}
                Some(fault) if transport::is_websocket_fault(&fault) => {
                    let what = fault.to_string();
                    meter.reports.push(Report::Malformed { side, what });
                }
                Some(fault) if side == Side::Broker && !self.has_broker_spoken() => {
                    self.closing
                        .revise(Ending::by(side, Reason::UpstreamUnreachable));
                    return Some(fault);
                }
                Some(fault) => self.record.tls_failed(side, &fault, &*self.gate),
            }
        }
        None
    }

    /// Tells the closing machine what only both directions together show; returns whether they have to run again.
    #[inline]
    fn advance_closing(&mut self, cx: &mut Context<'_>) -> bool {
        if let Some(ending) = self.gate.ending() {
            self.handle(ClosingEvent::GateEnds(ending));
            // The client would otherwise continue to send messages, which are dropped.
            let forwarders = self.directions.both();
            if forwarders.iter().all(|it| it.is_between_steps())
                && self.gate.is_done_with_client()
                && self.directions.shut(cx, Side::Client)
            {
                return true;
            }
        }
        if self.closing.is_hanging_up() && self.directions.both().iter().all(|it| it.is_quiet()) {
            self.handle(ClosingEvent::Quiet);
        }
        let needs_no_broker = self.closing.stream(Side::Client) == StreamState::Sent
            && self.directions.socket(Side::Broker).is_none()
            && !self.closing.is_exhausted(Side::Broker);
        if needs_no_broker {
            self.end_without_broker(self.closing.ending());
        }
        needs_no_broker
    }

    /// Ends the turn of a client under quotas; returns whether the directions have to run again.
    #[inline]
    fn settle_quotas(&mut self) -> bool {
        let awaits = self.directions.of(Side::Client).awaits();
        let Some(pacer) = self.directions.pacer() else {
            return false;
        };
        let is_ending = self.is_draining || self.closing.is_lingering();
        let settlement = pacer.settle(awaits, is_ending, &mut self.closing, &mut *self.gate);
        self.timers.set(Deadline::Quota, pacer.deadline());
        self.record.restrained(pacer.take_events(), &*self.gate);
        match settlement {
            Settlement::Stays | Settlement::Moves => {}
            Settlement::Exempt => *self.directions.pacer() = None,
            Settlement::TurnedAway => {
                self.end_without_broker(Ending::ours(Reason::TooManyConnections))
            }
        }
        settlement != Settlement::Stays
    }

    /// Returns whether the client may now read more than before.
    fn lift_handshake_memory(&mut self) -> bool {
        self.gate.phase() == Phase::Accepted && self.directions.of(Side::Client).source().accept()
    }

    /// Ready if the handshake ends the connection.
    #[inline]
    fn poll_handshake(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let has_spoken = self.has_broker_spoken();
        let Some(handshake) = &mut self.handshake else {
            return Poll::Pending;
        };
        if self.gate.is_accepted() {
            self.handshake = None;
            // Without heartbeats, nothing else would show that a peer has vanished.
            if SIDES.map(|side| self.gate.heartbeat(side)) == [None; 2] {
                for side in SIDES {
                    self.directions.set(side, SocketOption::KeepAlive);
                }
            }
            return Poll::Pending;
        }
        handshake.update(&*self.gate, has_spoken, self.closing.is_lingering());
        let pacer = self.directions.pacer();
        if pacer.as_ref().is_some_and(|it| it.holds_names()) {
            handshake.allow_eviction();
        }
        let ending = ready!(handshake.poll(cx));
        self.record
            .exceeded(handshake.exceeded(), Some(&*self.gate));
        self.closing.record(ending, &*self.gate);
        Poll::Ready(())
    }

    /// Sets the timers for the next sleep, and handles one that has fired; ready if that ends the connection.
    #[inline]
    fn poll_time(&mut self, cx: &mut Context<'_>, now: Instant) -> Poll<()> {
        let tick = self.gate.next_tick(now.into_std());
        self.timers.set(Deadline::Gate, tick.map(Instant::from_std));
        if self.closing.is_lingering() {
            self.timers
                .set_at_latest(Deadline::Linger, now + self.shared.linger);
        }
        if self.directions.need_watch() {
            let awaits = self.directions.both().map(Forwarder::awaits);
            let watch = self
                .watch
                .get_or_insert_with(|| Watch::new(self.directions.samples(|_| 0), now));
            self.timers
                .set_at_latest(Deadline::Watch, now + watch.pause(awaits));
            if self.is_chosen_stall(cx) {
                self.evict();
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
        }
        match ready!(self.timers.poll(cx)) {
            Deadline::Cut => return Poll::Ready(()),
            Deadline::Linger => {
                self.look(now);
                if self.timers.get(Deadline::Linger).is_none() {
                    return Poll::Ready(());
                }
            }
            Deadline::Watch => self.look(now),
            Deadline::Gate => self.gate.tick(now.into_std()),
            Deadline::Quota | Deadline::Rest => {}
            Deadline::HangUp => self.hang_up(now),
            Deadline::Batch => self.directions.end_batches(),
        }
        // The timer may have caused output, and the next timer is not being waited for yet.
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    /// Begins the shutdown of this connection, once the backlog of a delayed client has stopped arriving.
    fn hang_up(&mut self, now: Instant) {
        let (last_end, linger) = (self.shared.lifecycle.last_end(), self.shared.linger);
        if self.directions.of(Side::Client).has_backlog()
            && now + BACKLOG_WAIT < last_end + linger / 2
        {
            return self.timers.set(Deadline::HangUp, Some(now + BACKLOG_WAIT));
        }
        self.timers
            .set(Deadline::Cut, Some(last_end.max(now) + linger));
        self.handle(ClosingEvent::Shutdown);
    }

    /// Looks for peers that have gone, and returns memory that is no longer needed.
    #[cold]
    fn look(&mut self, now: Instant) {
        self.watch.take_if(|_| !self.directions.need_watch());
        let Some(watch) = &mut self.watch else {
            return;
        };
        let samples = self.directions.samples(|it| it.status().acknowledged);
        let findings = watch.look(
            &samples,
            self.gate.broker_patience(),
            self.shared.memory(),
            now,
        );
        for side in SIDES {
            if let Some(reason) = self.directions.look_after(side) {
                self.handle(ClosingEvent::HungUp(side, reason));
            }
            if *findings.has_moved.of(side) && self.closing.is_delivering(side) {
                self.timers
                    .set(Deadline::Linger, Some(now + self.shared.linger));
            }
        }
        if findings.client >= ClientState::Stalled {
            self.gate.client_stalled();
        }
        if findings.client == ClientState::Hung && !self.closing.is_unreachable(Side::Client) {
            self.record
                .incident(Incident::Unresponsive, Some(&*self.gate));
            self.closing
                .record(Ending::by(Side::Client, Reason::Reset), &*self.gate);
            // This frees the client's unsent bytes as soon as its socket is closed.
            self.directions.set(Side::Client, SocketOption::Abort);
            self.directions.of(Side::Client).source().abandon();
            self.handle(ClosingEvent::HungUp(Side::Client, Reason::Reset));
        }
    }

    fn handle(&mut self, event: ClosingEvent) {
        self.closing.handle(event, &mut *self.gate);
    }

    fn has_broker_spoken(&mut self) -> bool {
        self.directions.of(Side::Broker).source().received() > 0
    }
}

/// The maximum number of bytes to read and discard from a client after its connection was ended.
const MAX_DISCARDED: u64 = 64 << 20;
/// The longest wait for a batch of refused bytes. A sender may slow down, or give up its message.
const BATCH_WAIT: Duration = Duration::from_millis(10);
/// A backlog that has not grown for this long has arrived.
const BACKLOG_WAIT: Duration = Duration::from_millis(300);
