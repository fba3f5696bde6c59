//! The login of a connection whose pump runs.
//!
//! Three things can hold it up or end it: the limits of the `handshake`, the rules of its `admission`, and the `takeover`
//! of the client's earlier connection. This file lets them act in each turn, and frees each one that is no longer needed.

use std::convert::Infallible;
use std::future::poll_fn;
use std::task::{Context, Poll};

use gate::{Ending, Gate, Phase, Reason, Side};
use tokio::time::Instant;

use super::handshake::Handshake;
use super::takeover::Takeover;
use crate::relay::admission::{Admission, Consequence, Obstacle};
use crate::relay::closing::ClosingEvent;
use crate::relay::pump::parts::ConnectionParts;
use crate::relay::pump::timers::Deadline;
use crate::transport::{Socket, SocketOption};

/// What is left of a client's login.
pub(in crate::relay) struct Login {
    /// None unless the next login of the client replaces this connection.
    takeover: Option<Takeover>,
    /// The limits of the handshake; none once the broker has accepted the client.
    handshake: Option<Box<Handshake>>,
    /// None unless a rule about whole clients may apply.
    admission: Option<Box<Admission>>,
}

impl Login {
    pub(in crate::relay) fn new(handshake: Handshake) -> Self {
        Self {
            takeover: None,
            handshake: Some(Box::new(handshake)),
            admission: None,
        }
    }

    /// Pauses the handshake timer while the broker is dialled.
    pub(super) fn pause_handshake(&mut self) {
        self.handshake.iter_mut().for_each(|it| it.pause());
    }

    /// Waits until the client's login can overtake no bytes of its earlier connections.
    pub(super) async fn await_takeover<S: Socket>(&mut self, parts: &mut ConnectionParts<S>) {
        poll_fn(|cx| {
            self.register(cx, parts);
            Poll::Ready(())
        })
        .await;
        if let Some(takeover) = &mut self.takeover {
            takeover
                .wait(&parts.shared, &mut *parts.gate, &mut parts.record)
                .await;
        }
    }

    /// Lets other logins pass that need not wait for this one's dial. Never returns.
    pub(super) async fn give_way_while_dialling<S: Socket>(
        &mut self,
        parts: &mut ConnectionParts<S>,
    ) -> Infallible {
        // A login that begins to wait wakes this task.
        poll_fn(|_| {
            if let Some(takeover) = &mut self.takeover {
                takeover.look_while_dialling(parts);
            }
            Poll::Pending
        })
        .await
    }

    /// Applies the rules in force, at the start of a connection and after each reload.
    pub(in crate::relay) fn apply_rules<S: Socket>(&mut self, parts: &mut ConnectionParts<S>) {
        Admission::apply_rules(&mut self.admission, parts);
    }

    /// Call this when both directions wait. Returns whether they have to run again.
    #[inline]
    pub(in crate::relay) fn advance<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<S>,
    ) -> bool {
        self.admission.is_some() && self.reconsider_quotas(cx, parts) || self.lift_memory(parts)
    }

    /// Applies the limits of the handshake, until the broker has accepted the client.
    #[inline]
    pub(in crate::relay) fn check_handshake<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<S>,
    ) {
        let has_spoken = parts.has_broker_spoken();
        let Some(handshake) = &mut self.handshake else {
            return;
        };

        // A denied login keeps its slot even if the broker has accepted it, so that it takes no other client's room.
        let admission = self.admission.as_deref();
        let is_denied = admission.is_some_and(Admission::is_denied);
        let phase = parts.gate.login_phase();
        if phase == Phase::Accepted
            && !is_denied
            && let info = parts.gate.info()
            && info.is_accepted
        {
            self.handshake = None;
            // Without heartbeats, nothing else would show that a peer has vanished.
            if !info.has_heartbeats {
                parts.directions.set(Side::Broker, SocketOption::KeepAlive);
                // A device may switch off its radio for hours, and a probe would then end its connection.
                if info.may_hold_jobs {
                    parts.directions.set(Side::Client, SocketOption::KeepAlive);
                }
            }
            return;
        }

        handshake.update(phase, has_spoken, parts.closing.is_lingering());
        if admission.is_some_and(Admission::holds_names) {
            handshake.allow_eviction();
        }

        let from_client = parts.directions.of(Side::Client).source();
        if is_denied && !from_client.release_for_denial() {
            return parts.handle(CLOSED_BY_DENIAL);
        }

        if let Poll::Ready(ending) = handshake.poll(cx) {
            // A denied login has been closed to make room. Those are closed first and often, so that is no sign of a
            // shortage, and is not logged as one.
            if is_denied {
                return parts.handle(CLOSED_BY_DENIAL);
            }
            parts
                .record
                .exceeded(handshake.exceeded(), Some(&*parts.gate));
            parts.handle(ClosingEvent::HandshakeFailed(ending));
        }
    }

    /// Whether the broker has accepted the client, and the limits of the handshake no longer apply.
    #[inline]
    pub(in crate::relay) fn is_accepted(&self) -> bool {
        self.handshake.is_none()
    }

    /// Looks after a connection that a login may be about to replace.
    #[inline]
    pub(in crate::relay) fn check_takeover<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<S>,
        now: Instant,
    ) {
        if let Some(takeover) = &mut self.takeover {
            takeover.end_turn(cx, parts, now);
        }
    }

    /// What the forwarders ask before a frame that may have to wait.
    #[inline]
    pub(in crate::relay) fn admission(&mut self) -> Option<&mut Admission> {
        self.admission.as_deref_mut()
    }

    /// Whether the next login of the client waits for this connection.
    pub(in crate::relay) fn is_awaited(&self) -> bool {
        self.takeover.as_ref().is_some_and(Takeover::is_awaited)
    }

    /// Whether a reload has denied a client that was not held.
    pub(in crate::relay) fn is_expelled(&self) -> bool {
        let admission = self.admission.as_deref();
        admission.is_some_and(Admission::is_expelled)
    }

    /// Whether the end of a side has to stay unnoticed for now.
    pub(in crate::relay) fn hides_end(&self, of: Side, gate: &dyn Gate) -> bool {
        let admission = self.admission.as_deref();
        admission.is_some_and(|admission| admission.hides_end(of, gate))
    }

    /// The rule that holds the client, or has ended its connection.
    pub(in crate::relay) fn obstacle(&self) -> Option<&Obstacle> {
        self.admission.as_ref()?.obstacle()
    }

    /// Gives the login its position among those of its client, unless it has one.
    fn register<S: Socket>(&mut self, cx: &Context<'_>, parts: &mut ConnectionParts<S>) {
        if self.takeover.is_none() {
            let len = parts.directions.of(Side::Client).login_len(&*parts.gate);
            self.takeover = Takeover::register(cx, &parts.shared, &*parts.gate, &parts.record, len);
        }
    }

    /// Lets the admission and the pacer react to the state of the connection; returns whether the directions have to run
    /// again.
    fn reconsider_quotas<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<S>,
    ) -> bool {
        let Some(admission) = &mut self.admission else {
            return false;
        };
        let consequence = admission.advance(cx, parts, self.handshake.as_deref_mut());
        let mut runs_again = consequence != Consequence::None;
        let mut deadline = admission.deadline();
        let holds_login = admission.holds_names();

        let awaits = parts.directions.of(Side::Client).awaits();
        if let Some(pacer) = parts.directions.pacer() {
            runs_again |= pacer.reconsider(awaits, &mut parts.closing, &mut *parts.gate);
            deadline = pacer.deadline();
            for event in pacer.take_events() {
                parts.record.restrained(&event, &*parts.gate);
            }
        }
        parts.timers.set(Deadline::Quota, deadline);
        if holds_login {
            self.register(cx, parts);
        }

        // A client to which no rule applies pays nothing from now on.
        let pacer = parts.directions.pacer();
        pacer.take_if(|pacer| pacer.is_done());
        let has_rates = pacer.is_some() || parts.record.refusing_rates().is_some();
        self.admission.take_if(|it| it.is_done() && !has_rates);

        if let Consequence::End(ending) = consequence {
            parts.end_without_broker(ending);
        }
        runs_again
    }

    /// Returns whether the client may now read more than before.
    #[inline]
    fn lift_memory<S: Socket>(&self, parts: &mut ConnectionParts<S>) -> bool {
        self.handshake.is_some()
            && parts.gate.login_phase() == Phase::Accepted
            && parts.directions.of(Side::Client).source().accept()
    }
}

/// Closes a denied login before its time.
const CLOSED_BY_DENIAL: ClosingEvent = ClosingEvent::HandshakeFailed(Ending {
    side: None,
    reason: Reason::Denied,
});
