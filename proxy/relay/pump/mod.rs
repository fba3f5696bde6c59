//! One connection, turn by turn, until it ends.
//!
//! A turn runs both directions until neither moves, tells [`Closing`] what has happened, and sets the timers. The
//! pump never ends a connection by itself: it returns when [`Closing`] is over.
//!
//! `directions` has the sockets and their forwarders, and `task` runs the pump. `timers` and `watch` wake it when no socket
//! would, and `parts` is what the login, the shutdown and the end act on. Their steps are in their own folders.

pub(super) mod directions;
pub(super) mod parts;
pub(super) mod task;
pub(super) mod timers;
mod watch;

use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};

use gate::{Gate, Meter, PerSide, Reason, Side};
use tokio::time::Instant;

use self::directions::{Directions, SIDES};
use self::parts::ConnectionParts;
use self::timers::{Deadline, Timers};
use self::watch::Watch;
use super::closing::{Closing, ClosingEvent, steps};
use super::forwarder::{Forwarder, Round, Source};
use super::quota::Pacer;
use super::record::ConnectionRecord;
use super::shutdown::Shutdown;
use super::start::handshake::Handshake;
use super::start::login::Login;
use super::{Counted, Relay};
use crate::services::boxed::box_in_place;
use crate::services::lifecycle::{Notices, ShutdownStage};
use crate::services::memory::{Pressure, Rest};
use crate::services::telemetry::Incident;
use crate::transport::{self, Socket};

/// One connection.
pub(super) struct Pump<S: Socket> {
    pub(super) parts: ConnectionParts<S>,
    watch: Watch,
    rest: Rest,
    pub(super) login: Login,
    shutdown: Shutdown,
    notices: Notices,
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
        record: Box<ConnectionRecord>,
        handshake: Handshake,
        shared: &Arc<Relay>,
    ) -> Box<Self> {
        let (connection, _) = record.client();
        box_in_place(|| Self {
            parts: ConnectionParts {
                entry: None,
                directions: Directions::new(client, sources),
                gate,
                closing: Closing::default(),
                timers: Timers::default(),
                record: *record,
                shared: Arc::clone(shared),
            },
            watch: Watch::default(),
            rest: Rest::default(),
            login: Login::new(handshake),
            shutdown: Shutdown::new(&shared.services.lifecycle, connection),
            notices: Notices::default(),
            _slot: None,
        })
    }

    /// Ends the connection if a reload has denied the client during the dial. Returns whether it has.
    pub(super) fn end_if_denied(&mut self, cx: &mut Context<'_>) -> bool {
        self.read_notices(cx, &mut Meter::default());
        let is_expelled = self.login.is_expelled();
        if is_expelled {
            self.parts.end_without_broker(self.parts.closing.ending());
        }
        is_expelled
    }

    /// Counts the client as connected until the connection has ended.
    pub(super) fn keep_slot(&mut self, slot: Counted) {
        self._slot = Some(slot);
    }

    /// Runs until the next event.
    pub(super) async fn run(&mut self) -> PumpEvent {
        poll_fn(|cx| match self.poll(cx) {
            Poll::Pending if self.parts.has_broker_spoken() => Poll::Ready(PumpEvent::Established),
            event => event,
        })
        .await
    }

    /// Takes one turn.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<PumpEvent> {
        if let Some(too_much) = self.parts.shared.memory().await_emergency(cx) {
            self.watch.yield_memory(cx, &mut self.parts, too_much);
            return Poll::Pending;
        }
        if self.parts.closing.is_evicted() {
            self.parts.directions.close_sockets();
            self.parts.report(Incident::Evicted);
            self.parts.handle(ClosingEvent::EvictionReported);
        }

        let mut meter = Meter::default();
        self.parts.record.begin_turn(&mut meter);
        let event = self.poll_turn(cx, &mut meter);
        self.parts.directions.record_messages(&meter);
        let carried = SIDES.map(|from| self.parts.directions.of(from).take_carried());
        self.parts
            .record
            .add_turn(&meter, carried, &mut *self.parts.gate);

        if self.parts.record.is_traced() {
            self.trace(cx);
        }
        if !self.parts.closing.has_not_begun() {
            steps::report_broker_leaving(&mut self.parts);
        }

        // An event comes before the end. If the broker has refused TLS, the connection may be over too, and the caller
        // still has to log that refusal.
        if event.is_ready() || !self.parts.closing.is_over() {
            return event;
        }

        steps::shut_before_close(cx, &mut self.parts);
        Poll::Ready(PumpEvent::Over)
    }

    /// Records the end of the connection.
    #[expect(clippy::boxed_local, reason = "unboxing would copy the whole pump")]
    pub(super) fn close(mut self: Box<Self>) {
        self.shutdown.report_wait(&mut self.parts);
        steps::record_end(&mut self.parts, self.login.obstacle());
    }

    /// Logs what has changed on a traced connection.
    #[cold]
    fn trace(&mut self, cx: &mut Context<'_>) {
        let streams = self.parts.directions.both().map(Forwarder::in_flight);
        let due = self
            .parts
            .record
            .trace_streams(streams, &self.parts.closing, &*self.parts.gate);
        if due.is_some() && self.parts.timers.get(Deadline::Trace).is_none() {
            self.parts.timers.set(Deadline::Trace, due);
            // Only a turn waits for the timers.
            cx.waker().wake_by_ref();
        }
    }

    /// The parts of a turn, in order. Each is left out once the connection is over. Ready only for an event that is
    /// about the broker connection.
    fn poll_turn(&mut self, cx: &mut Context<'_>, meter: &mut Meter) -> Poll<PumpEvent> {
        self.read_notices(cx, meter);
        if self.parts.closing.is_over() {
            return Poll::Pending;
        }

        if let Err(fault) = self.move_bytes(cx, meter) {
            return Poll::Ready(PumpEvent::TlsRefused(fault));
        }
        self.parts.directions.end_turn();
        let pacer = self.parts.directions.pacer().as_deref();
        self.parts
            .closing
            .set_client_behind(pacer.is_some_and(Pacer::is_behind));

        let now = Instant::now();
        if let Some(end) = self.rest.end_turn(now) {
            self.parts.timers.set_at_latest(Deadline::Rest, end);
        }
        if !self.is_quiet() {
            let event = self.attend(cx, meter, now);
            if event.is_ready() || self.parts.closing.is_over() {
                return event;
            }
        }

        self.login.check_takeover(cx, &mut self.parts, now);
        self.check_timers(cx, now);
        Poll::Pending
    }

    /// Whether the client is logged in, nothing ends, and both directions only await their next frame. Most turns
    /// end like this, and then skip [`Pump::attend`].
    #[inline(always)]
    fn is_quiet(&mut self) -> bool {
        self.parts.closing.is_calm()
            && self.login.is_accepted()
            && self.parts.directions.are_quiet()
    }

    /// The part of a turn for a connection that begins, ends, or is within a frame.
    #[inline(never)]
    fn attend(&mut self, cx: &mut Context<'_>, meter: &Meter, now: Instant) -> Poll<PumpEvent> {
        if self.parts.closing.is_over() {
            return Poll::Pending;
        }
        if self.parts.directions.need_broker() {
            return Poll::Ready(PumpEvent::NeedsBroker);
        }
        self.login.check_handshake(cx, &mut self.parts);
        if self.parts.closing.is_over() {
            return Poll::Pending;
        }

        let memory = self.parts.shared.memory();
        if let Some(expiry) = self.parts.directions.review_claim(memory, now) {
            self.parts.timers.set_at_latest(Deadline::Rest, expiry);
        }
        if self.parts.directions.may_gather() {
            self.gather(now);
        }
        if self.parts.closing.needs_looks() {
            self.linger(cx, meter, now);
        }
        Poll::Pending
    }

    /// Carries out what is due for a connection that ends.
    #[cold]
    fn linger(&mut self, cx: &mut Context<'_>, meter: &Meter, now: Instant) {
        // The last bytes of a peer may still be moving, which wakes no task.
        if self.parts.closing.is_linger_due(now) {
            self.watch.look(&mut self.parts, &self.login, now);
        }

        let turn = steps::turn_facts(&mut self.parts, meter, &self.login, &self.shutdown);
        steps::linger(cx, &mut self.parts, &turn, now);
    }

    /// Lets the rest of a frame gather in its socket, unless somebody waits for those bytes or for their memory.
    #[inline(never)]
    fn gather(&mut self, now: Instant) {
        let may_wait = self.parts.closing.has_not_begun()
            && !self.login.is_awaited()
            && self.parts.shared.memory().pressure() == Pressure::None;
        let until = self
            .parts
            .directions
            .gather(&mut *self.parts.gate, may_wait, now);
        self.parts.timers.set(Deadline::Gathering, until);
    }

    #[inline(always)]
    fn read_notices(&mut self, cx: &mut Context<'_>, meter: &mut Meter) {
        while !self.parts.closing.is_over()
            && let Poll::Ready(stage) = self
                .notices
                .poll_next(cx, &self.parts.shared.services.lifecycle)
        {
            self.handle_notice(stage, meter);
        }
    }

    /// Handles a lost source address, new limits, or the next stage of the shutdown.
    #[cold]
    fn handle_notice(&mut self, stage: ShutdownStage, meter: &mut Meter) {
        if (self.parts.entry.take_if(|it| it.has_lost_source())).is_some() {
            self.parts.give_up(Side::Broker);
        }
        match stage {
            ShutdownStage::Running => {
                // A silent connection would otherwise keep the old rules in memory.
                self.parts.gate.refresh();
                self.parts.record.limits_reloaded(meter);
                self.login.apply_rules(&mut self.parts);
            }
            // New limits no longer matter.
            ShutdownStage::Draining => self.shutdown.begin(&mut self.parts),
            ShutdownStage::Cut => self.parts.handle(ClosingEvent::DrainTimedOut),
        }
    }

    /// Runs the directions until nothing lets them move again. Fails if the broker has refused TLS.
    #[inline(always)]
    fn move_bytes(&mut self, cx: &mut Context<'_>, meter: &mut Meter) -> io::Result<()> {
        loop {
            let gate = &mut *self.parts.gate;
            let closing = &mut self.parts.closing;
            self.parts.directions.run(&mut Round {
                cx,
                gate,
                meter,
                observer: &mut self.parts.record,
                closing,
                admission: self.login.admission(),
                memory: &mut self.rest.for_turn(self.parts.shared.memory()),
            });
            self.parts.directions.record_publishing(meter);
            if let Some(fault) = self.report_faults() {
                return Err(fault);
            }

            // Each of these may change what the directions can do, so the later ones wait for the next round.
            let runs_again = steps::advance(cx, &mut self.parts, &mut self.shutdown)
                || self.login.advance(cx, &mut self.parts)
                || self.flush(cx);
            if !runs_again {
                return Ok(());
            }
        }
    }

    /// Logs the errors of TLS and WebSocket. Returns that of a broker that has not sent any data, because such a
    /// broker counts as unreachable.
    #[inline]
    fn report_faults(&mut self) -> Option<io::Error> {
        for side in SIDES {
            match self.parts.directions.of(side).source().take_fault() {
                None => {}
                Some(fault) if transport::is_websocket_fault(&fault) => {
                    self.parts.record.malformed(side, fault.to_string());
                }
                Some(fault) if side == Side::Broker && !self.parts.has_broker_spoken() => {
                    self.parts.handle(ClosingEvent::TlsRefused);
                    return Some(fault);
                }
                Some(fault) => self
                    .parts
                    .record
                    .tls_failed(side, &fault, &*self.parts.gate),
            }
        }
        None
    }

    /// Flushes both sockets; returns whether one has failed.
    #[inline]
    fn flush(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(failed) = self.parts.directions.flush(cx) else {
            return false;
        };
        self.parts
            .handle(ClosingEvent::PeerDisconnected(failed, Reason::Reset));
        true
    }

    /// Sets the timers for the next sleep, and handles one that has fired.
    #[inline]
    fn check_timers(&mut self, cx: &mut Context<'_>, now: Instant) {
        let tick = self.parts.gate.next_tick(now.into_std());
        self.parts
            .timers
            .set(Deadline::Gate, tick.map(Instant::from_std));

        if self.watch.schedule(cx, &mut self.parts, now) {
            return cx.waker().wake_by_ref();
        }

        let Poll::Ready(deadline) = self.parts.timers.poll(cx) else {
            return;
        };
        match deadline {
            Deadline::DrainTimedOut => self.parts.handle(ClosingEvent::DrainTimedOut),
            Deadline::Watch => self.watch.look(&mut self.parts, &self.login, now),
            Deadline::Gate => self.parts.gate.tick(now.into_std()),
            // The next turn tries again.
            Deadline::Quota
            | Deadline::Gathering
            | Deadline::Rest
            | Deadline::End
            | Deadline::Trace => {}
            Deadline::DrainReached => self.shutdown.set_due(),
        }

        // The timer may have caused output, and the next timer is not being waited for yet.
        cx.waker().wake_by_ref();
    }
}
