//! Connects the machine of this folder with the sockets and the gate.
//!
//! These functions report what only the whole connection shows, carry out the resets that the machine has decided on, and
//! count what was lost.

use std::task::Context;

use gate::{Meter, PerSide, Phase, Reason, Recorder, RelayEvent, Side};
use tokio::time::Instant;

use super::{ClosingEvent, LingerStep, SocketView, StreamState, TurnFacts};
use crate::relay::admission::Obstacle;
use crate::relay::forwarder::Forwarder;
use crate::relay::pump::directions::SIDES;
use crate::relay::pump::parts::ConnectionParts;
use crate::relay::pump::timers::Deadline;
use crate::relay::shutdown::Shutdown;
use crate::relay::start::login::Login;
use crate::services::telemetry::records::Cause;
use crate::transport::Socket;

/// Tells the closing machine what only both directions together show; returns whether they have to run again.
#[inline]
pub(in crate::relay) fn advance<S: Socket>(
    cx: &mut Context<'_>,
    parts: &mut ConnectionParts<S>,
    shutdown: &mut Shutdown,
) -> bool {
    let is_ending = !parts.closing.is_calm() || parts.gate.ending().is_some();
    is_ending && advance_end(cx, parts, shutdown)
}

#[cold]
fn advance_end<S: Socket>(
    cx: &mut Context<'_>,
    parts: &mut ConnectionParts<S>,
    shutdown: &mut Shutdown,
) -> bool {
    for from in SIDES {
        if parts.closing.shuts(from) && !parts.closing.is_over() {
            shut(cx, parts, from.other());
        }
    }

    if let Some(ending) = parts.gate.ending() {
        parts.handle(ClosingEvent::GateEnds(ending));

        // The gate has nothing more for the client, but still awaits the broker's answer. The client learns of the
        // end now, by a half close, because it would otherwise keep sending messages that are dropped.
        let forwarders = parts.directions.both();
        if forwarders
            .iter()
            .all(|forwarder| forwarder.is_between_steps())
            && parts.gate.info().is_done_with_client
            && shut(cx, parts, Side::Client)
        {
            return true;
        }
    }

    if parts.closing.is_draining() && shutdown.advance(cx, parts) {
        return true;
    }

    if parts.closing.is_finishing_frames()
        && parts
            .directions
            .both()
            .iter()
            .all(|forwarder| forwarder.is_quiet())
        && parts.directions.unsent_to_broker(&parts.closing) == 0
    {
        parts.handle(ClosingEvent::NothingInFlight);
    }

    // If the client's stream has ended before any byte was forwarded, the broker is not dialled.
    let needs_no_broker = parts.closing.stream(Side::Client) == StreamState::Sent
        && parts.directions.socket(Side::Broker).is_none()
        && !parts.closing.is_exhausted(Side::Broker);
    if needs_no_broker {
        parts.end_without_broker(parts.closing.ending());
    }
    needs_no_broker
}

/// Ends the stream to a side that has been sent all its output; returns whether this call has ended it.
fn shut<S: Socket>(cx: &mut Context<'_>, parts: &mut ConnectionParts<S>, to: Side) -> bool {
    let is_news = to == Side::Client && parts.closing.awaits_arrival();
    if is_news && parts.directions.status(to).has_delivered() {
        parts.handle(ClosingEvent::OutputArrived);
    }
    parts.directions.shut(cx, to)
}

/// Shuts down each stream before its socket is closed, unless closing sends the same FIN.
///
/// Unread input turns a close into a reset, and TLS sends a close_notify if the socket takes it at once.
pub(in crate::relay) fn shut_before_close<S: Socket>(
    cx: &mut Context<'_>,
    parts: &mut ConnectionParts<S>,
) {
    for to in SIDES {
        let is_plain = parts.directions.socket(to).is_some_and(Socket::is_plain);
        if !(is_plain && parts.closing.is_exhausted(to)) {
            parts.directions.shut(cx, to);
        }
    }
}

/// Reports a broker that has ended the connection by itself.
#[cold]
pub(in crate::relay) fn report_broker_leaving<S: Socket>(parts: &mut ConnectionParts<S>) {
    if parts.closing.is_ended_by_broker(&*parts.gate) {
        parts
            .record
            .broker_left(parts.closing.ending().reason, &*parts.gate);
    }
}

/// Resets a peer or ends the connection if that is due, and otherwise sets the time of the next look.
#[cold]
pub(in crate::relay) fn linger<S: Socket>(
    cx: &mut Context<'_>,
    parts: &mut ConnectionParts<S>,
    turn: &TurnFacts,
    now: Instant,
) {
    match parts
        .closing
        .look(turn, &parts.directions, &*parts.gate, now)
    {
        LingerStep::Wait(None) => return,
        LingerStep::Wait(Some(time)) => return parts.timers.set_at_latest(Deadline::End, time),
        LingerStep::BrokerHasReset => parts.handle(BROKER_RESET),
        LingerStep::ResetBroker => {
            parts.directions.reset_side(cx, Side::Broker);
            parts.handle(BROKER_RESET);
        }
        LingerStep::ResetClient { unsent } => {
            parts.directions.of(Side::Broker).lose(unsent);
            parts.directions.reset_side(cx, Side::Client);
            parts.handle(ClosingEvent::ClientDismissed);
        }
        LingerStep::Expired => parts.handle(ClosingEvent::LingerExpired),
    }

    // The directions have to learn of the step, and another one may be due.
    cx.waker().wake_by_ref();
}

/// What a turn has shown that matters to [`linger`].
pub(in crate::relay) fn turn_facts<S: Socket>(
    parts: &mut ConnectionParts<S>,
    meter: &Meter,
    login: &Login,
    shutdown: &Shutdown,
) -> TurnFacts {
    let [[allowed, _denied, would_deny], _] = meter.messages;
    let [client, broker] = parts.directions.both().map(Forwarder::has_output);
    let has_published = parts.directions.has_published();
    let from_client = parts.directions.of(Side::Client);
    TurnFacts {
        linger: parts.shared.flags.linger,
        holds_close: shutdown.holds_close(),
        has_output: PerSide { client, broker },
        received: from_client.source().received(),
        dropped: from_client.dropped(),
        carried: from_client.carried(),
        has_carried_message: allowed + would_deny > 0,
        has_published,
        is_expelled: login.is_expelled(),
    }
}

/// Records the end of the connection, with the bytes that it has lost.
#[inline]
pub(in crate::relay) fn record_end<S: Socket>(
    parts: &mut ConnectionParts<S>,
    obstacle: Option<&Obstacle>,
) {
    debug_assert!(parts.closing.is_over());
    parts
        .record
        .exceeded(parts.closing.exceeded(), Some(&*parts.gate));
    for from in SIDES {
        parts.directions.of(from).discard(&mut *parts.gate);
    }
    let [mut lost, lost_received] = parts.directions.both().map(Forwarder::lost);
    lost += parts.directions.unsent_to_broker(&parts.closing) + parts.closing.lost_after_close();
    let mut is_whole = parts.closing.is_whole() || parts.gate.login_phase() == Phase::Unidentified;
    // A broker that is no longer read cannot answer its close.
    is_whole |=
        parts.closing.is_done_with_broker() && !parts.directions.of(Side::Client).has_output();

    let ending = parts.closing.ending();
    let mut cause = Cause::Disconnected;
    if let Some(pacer) = parts.directions.pacer() {
        if pacer.is_behind() {
            is_whole &= lost == 0;
            cause = Cause::Backlog;
        }
        pacer.end(lost, ending, &*parts.gate);
        for event in pacer.take_events() {
            parts.record.restrained(&event, &*parts.gate);
        }
    }
    if parts.closing.is_draining() && !is_whole {
        parts.shared.services.lifecycle.record_cut();
    }

    parts.gate.handle_event(RelayEvent::Ended(ending));
    let mut meter = Meter::default();
    parts.record.begin_turn(&mut meter);
    parts
        .gate
        .finish(&mut Recorder::new(&mut meter, &mut parts.record));
    parts.record.add_turn(&meter, [0; 2], &mut *parts.gate);

    parts.record.lost_at_end(cause, lost, &*parts.gate);

    if parts.closing.has_left(Side::Broker) {
        parts.record.broker_has_closed();
    }
    let [client, broker] = parts.directions.both().map(Forwarder::first_bytes);
    parts
        .record
        .check_broker(&PerSide { client, broker }, ending, lost, &*parts.gate);
    parts
        .record
        .close(ending, obstacle, Some(&*parts.gate), [lost, lost_received]);
}

const BROKER_RESET: ClosingEvent = ClosingEvent::PeerDisconnected(Side::Broker, Reason::Reset);
