//! Runs a new connection until its broker has answered, and dials that broker when the first bytes need it.

use std::future::poll_fn;
use std::task::{Context, Poll};
use std::time::Duration;

use gate::{Ending, Reason, Side};
use tokio::time::Instant;
use tracing::warn;

use super::dial_and_retry::{BrokerConnection, Dial, broker_lost, record_failure};
use crate::relay::Relay;
use crate::relay::pump::parts::ConnectionParts;
use crate::relay::pump::{Pump, PumpEvent};
use crate::services::telemetry::Milestone;
use crate::sockets::upstream::ConnectError;
use crate::transport::Socket;

use super::StartedRelay;
use super::takeover::drain_grace;

/// Carries bytes between a client and its broker until the broker has answered; `None` if the connection ended.
pub(in crate::relay) async fn establish<S: Socket>(
    shared: &Relay,
    started: StartedRelay<'_, S>,
    broker: &str,
) -> Option<Box<Pump<S>>> {
    let mut pump = started.pump;
    let mut dial = started.dial;
    let mut dialled = started.dialled;

    loop {
        let result = match dialled.take() {
            Some(result) => *result,
            None => match (pump.run().await, dial.take()) {
                (PumpEvent::Over, _) => break,
                (PumpEvent::Established, _) => return Some(pump),
                (PumpEvent::NeedsBroker, Some(dial)) => {
                    let Some(result) = connect(shared, &mut pump, dial, broker).await else {
                        continue;
                    };
                    result
                }
                (PumpEvent::NeedsBroker, None) => unreachable!("a broker is dialled once"),
                (PumpEvent::TlsRefused(fault), _) => Err(broker_lost(shared, fault)),
            },
        };

        match result {
            Ok(dialled) => {
                attach(&mut pump.parts, dialled);
                pump.parts.reached(Milestone::Dialled(&broker));
            }
            Err(error) => {
                let (connection, peer) = pump.parts.record.client();
                record_failure(shared, broker, &error);
                let reason = error.reason();
                match &error {
                    ConnectError::NoLocalPort => {
                        warn!(connection, %peer, %broker, %error, "local ports exhausted");
                    }
                    ConnectError::SourceBlocked(source) => {
                        warn!(connection, %peer, %broker, %source, %error, "source address blocked");
                    }
                    _ => warn!(connection, %peer, %broker, reason, %error, "broker unreachable"),
                }

                pump.parts
                    .end_without_broker(Ending::by(Side::Broker, Reason::UpstreamUnreachable));
            }
        }
    }

    pump.close();
    None
}

/// Dials the broker, once the login can overtake no earlier connection; `None` if the connection has ended meanwhile.
async fn connect<S: Socket>(
    shared: &Relay,
    pump: &mut Pump<S>,
    dial: Dial<'_, S>,
    broker: &str,
) -> Option<Result<BrokerConnection<S>, ConnectError>> {
    pump.login.pause_handshake();
    let began = Instant::now();
    pump.login.await_takeover(&mut pump.parts).await;

    let draining = &shared.services.lifecycle.draining;
    let shutdown = async {
        match draining.is_cancelled() {
            true => Box::pin(drain_grace(shared)).await,
            false => draining.cancelled().await,
        }
    };

    pump.parts.reached(Milestone::Dialling(&broker));
    let waited = began.elapsed();
    let result = tokio::select! {
        biased;
        result = dial.begin(waited) => result,
        never = pump.login.give_way_while_dialling(&mut pump.parts) => match never {},
        () = shutdown => {
            pump.parts.end_without_broker(Ending::ours(Reason::Drain));
            return None;
        }
    };
    if result.is_err() {
        return Some(result);
    }

    // Without sizegate, the broker would not have got a login during its outage. A device that has given up tries again
    // on a new connection, and its dead login would replace that one and publish the Will. The failed attempt may be
    // that of an earlier login, for which this one has waited.
    let missed = shared.services.brokers.last_missed(broker);
    let had_outage =
        missed.is_some_and(|at| at >= began) || began.elapsed() - waited >= MIN_UNANSWERED;
    let has_ended = poll_fn(|cx| {
        Poll::Ready(pump.end_if_denied(cx) || had_outage && end_if_given_up(cx, &mut pump.parts))
    });
    (!has_ended.await).then_some(result)
}

/// Sets the broker connection, unless the gate refuses the login because of the addresses that the broker sees.
fn attach<S: Socket>(
    parts: &mut ConnectionParts<S>,
    BrokerConnection {
        broker,
        entry,
        ends,
    }: BrokerConnection<S>,
) {
    let view = parts
        .record
        .broker_view(|| ends.unwrap_or_else(|| broker.loopback_ends()));
    if view.is_some_and(|view| !parts.gate.admits_at(view)) {
        return parts.directions.withdraw_all();
    }
    parts.entry = entry;
    parts.directions.set_broker(Some(broker));
}

/// Ends the connection if the client has given up its login during the dial. Returns whether it has.
fn end_if_given_up<S: Socket>(cx: &mut Context<'_>, parts: &mut ConnectionParts<S>) -> bool {
    // An AMQP client begins with a protocol header, which has no effect at the broker.
    let names = parts.gate.quota_names();
    if !names.is_some_and(|names| names.takes_over) {
        return false;
    }
    let Some(reason) = parts.directions.client_has_given_up(cx, &*parts.gate) else {
        return false;
    };
    parts.end_without_broker(Ending::by(Side::Client, reason));
    true
}

/// A host that is down refuses no attempt, but leaves it unanswered. TCP repeats its first segment after this time.
const MIN_UNANSWERED: Duration = Duration::from_secs(1);
