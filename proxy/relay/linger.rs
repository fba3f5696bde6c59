//! Looks at the sockets of an ending connection, because their last events wake no task.
//!
//! It restarts `--linger` while the broker reads the client's last bytes. It also finds the messages that the client
//! loses, and resets the client when its [`Dismissal`] is due.

use std::task::Context;
use std::time::Duration;

use gate::{Meter, Reason, Side};
use tokio::time::Instant;

use super::closing::{
    Closing, ClosingEvent, Dismissal, DismissalStep, EndCause, LastOutput, StreamState,
};
use super::directions::Directions;
use super::parts::ConnectionParts;
use super::timers::Deadline;
use crate::transport::Socket;

/// What the earlier turns of an ending connection have shown.
#[derive(Debug)]
pub(super) struct Linger {
    /// The unsent bytes in the broker's socket at the last look.
    last_unsent: u64,
    /// None in the first turn.
    last_turn: Option<TurnEnd>,
    /// The bytes of messages that were forwarded after the broker's close. Only a reset shows that they are lost.
    in_doubt: Option<u64>,
    dismissal: Dismissal,
    /// When a broker that is no longer read is reset.
    broker_reset: Option<Instant>,
}

/// The state of the client's stream at the end of a turn.
#[derive(Clone, Copy, Debug)]
struct TurnEnd {
    received: u64,
    dropped: u64,
    cause: EndCause,
}

impl Linger {
    pub(super) fn new(now: Instant) -> Box<Self> {
        Box::new(Self {
            last_unsent: 0,
            last_turn: None,
            in_doubt: None,
            broker_reset: None,
            dismissal: Dismissal::new(now),
        })
    }

    /// Call this at the end of each turn, with the meter of that turn.
    #[cold]
    pub(super) fn end_turn<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<'_, S>,
        meter: &Meter,
        now: Instant,
    ) {
        self.check_unsent(parts, now);
        self.check_stopped_broker(cx, parts, now);
        if parts.closing.has_not_begun() || parts.closing.has_left(Side::Client) {
            return;
        }

        let has_input = self.record_input(parts, meter, now);
        if has_input || parts.timers.get(Deadline::Dismissal).is_none() {
            self.check_broker_reset(cx, parts, now);
            self.check_dismissal(cx, parts, now);
        }

        let from_client = parts.directions.of(Side::Client);
        self.last_turn = Some(TurnEnd {
            received: from_client.source().received(),
            dropped: from_client.dropped(),
            cause: parts.closing.cause(parts.gate),
        });
    }

    /// Whether the broker is no longer read, and had been sent all of the client's bytes at the last look.
    pub(super) fn is_done_with_broker<S: Socket>(
        &self,
        closing: &Closing,
        directions: &Directions<S>,
    ) -> bool {
        let [from_client, _] = directions.both();
        !closing.discards(Side::Broker) && !from_client.has_output() && self.last_unsent == 0
    }

    /// `--linger` begins again whenever the broker has read some of the bytes in its socket.
    fn check_unsent<S: Socket>(&mut self, parts: &mut ConnectionParts<'_, S>, now: Instant) {
        if parts.timers.get(Deadline::Unsent).is_some() {
            return;
        }

        let unsent = parts.directions.unsent_to_broker(parts.closing);
        if unsent < self.last_unsent && !parts.closing.is_exhausted(Side::Broker) {
            parts.timers.set(Deadline::Linger, None);
        }
        self.last_unsent = unsent;
        if unsent > 0 {
            parts.timers.set(Deadline::Unsent, Some(now + UNSENT_WAIT));
        }
    }

    /// A broker that is no longer read cannot complete its close, and keeps the client's exclusive queues meanwhile.
    /// That is worth `--linger` only if a reset could destroy bytes that would have arrived directly.
    fn check_stopped_broker<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<'_, S>,
        now: Instant,
    ) {
        if !self.is_done_with_broker(parts.closing, parts.directions) {
            return;
        }

        // Directly, a client that leaves deliveries unread resets its broker. But a backlog has only just been sent.
        let pacer = parts.directions.pacer().as_ref();
        let is_like_one_socket =
            parts.closing.is_ended_by_client() && !pacer.is_some_and(|pacer| pacer.is_behind());
        let may_lose = parts.directions.has_published() || parts.gate.drop_facts().may_acknowledge;
        if may_lose && !is_like_one_socket {
            return;
        }

        let due = *self.broker_reset.get_or_insert(now + BROKER_GRACE);
        if now < due {
            return parts.timers.set_at_latest(Deadline::Unsent, due);
        }
        parts.directions.reset_side(cx, Side::Broker);
        parts.handle(ClosingEvent::PeerDisconnected(Side::Broker, Reason::Reset));
        cx.waker().wake_by_ref();
    }

    /// Records what the client has sent in this turn, and returns whether it has sent anything.
    fn record_input<S: Socket>(
        &mut self,
        parts: &mut ConnectionParts<'_, S>,
        meter: &Meter,
        now: Instant,
    ) -> bool {
        let cause = parts.closing.cause(parts.gate);
        let last_cause = self.last_turn.map(|last| last.cause);
        let from_client = parts.directions.of(Side::Client);
        let received = from_client.source().received();

        let has_dropped = from_client.dropped() > self.last_turn.map_or(0, |last| last.dropped);
        let has_received = self.last_turn.is_some_and(|last| received > last.received);
        if !has_dropped && !has_received && from_client.carried() == 0 {
            return false;
        }
        self.dismissal.input_arrived(now);

        // The write that finds the reset drops whatever it carries, even an acknowledgement.
        let has_found_reset = cause == EndCause::BrokerReset && last_cause != Some(cause);
        if has_dropped && !has_found_reset {
            self.dismissal.message_lost(now);
        }

        let [[allowed, _denied, would_deny], _] = meter.messages;
        if allowed + would_deny > 0 && parts.closing.has_left(Side::Broker) {
            let bytes = self.in_doubt.get_or_insert(0);
            // In the turn of its close, the broker may still have read them.
            if last_cause == Some(EndCause::BrokerClosed) {
                *bytes += from_client.carried();
            }
        }
        true
    }

    /// After the end of the broker's stream, no read shows its reset.
    fn check_broker_reset<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<'_, S>,
        now: Instant,
    ) {
        let broker = parts.directions.socket(Side::Broker);
        if parts.closing.cause(parts.gate) == EndCause::BrokerClosed
            && broker.and_then(Socket::disconnect_reason) == Some(Reason::Reset)
        {
            parts.handle(ClosingEvent::PeerDisconnected(Side::Broker, Reason::Reset));
            cx.waker().wake_by_ref();
        }

        if parts.closing.is_unreachable(Side::Broker)
            && let Some(bytes) = self.in_doubt.take()
        {
            parts.directions.of(Side::Client).lose(bytes);
            self.dismissal.message_lost(now);
        }
    }

    fn check_dismissal<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<'_, S>,
        now: Instant,
    ) {
        let Some(socket) = parts.directions.socket(Side::Client).map(Socket::status) else {
            return;
        };
        // The broker's stream stays open while the gate waits for the answer to its close.
        let is_written = parts.closing.stream(Side::Broker) == StreamState::Sent
            || parts.gate.drop_facts().has_finished_output
                && !parts.directions.of(Side::Broker).has_output();

        let cause = parts.closing.cause(parts.gate);
        match self
            .dismissal
            .look(cause, LastOutput { is_written, socket }, now)
        {
            DismissalStep::AwaitInput => {}
            DismissalStep::LookAt(time) => parts.timers.set_at_latest(Deadline::Dismissal, time),
            DismissalStep::Reset => {
                parts.directions.of(Side::Broker).lose(socket.unsent);
                parts.directions.reset_side(cx, Side::Client);
                parts.handle(ClosingEvent::ClientDismissed);
                cx.waker().wake_by_ref();
            }
        }
    }
}

/// The time between two looks at the unsent bytes.
const UNSENT_WAIT: Duration = Duration::from_millis(100);
/// Before its reset, the broker gets this moment for the client's other frames.
const BROKER_GRACE: Duration = Duration::from_millis(100);
