//! Reads a client's first bytes, and creates the gate and the pump for their protocol.

use std::future::{pending, poll_fn, ready};
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use gate::protocols::{OnUnknown, Opaque, Opening, ProtocolChoice};
use gate::{BrokerView, Ending, Gate, PerSide, Reason, Side, SocketFacts};
use policy::Mode;
use tokio::time::{Instant, sleep};
use tracing::warn;

use super::detect::{
    Detection, RABBITMQ_PREFIX, detect, is_unknown_to_all, may_be_amqp, may_carry_messages,
    may_log_in_to_rabbitmq,
};
use super::dial_and_retry::{BrokerConnection, Dial, broker_lost};
use super::handshake::{Handshake, HandshakeMemory, SMALL_BUFFER};
use crate::relay::Relay;
use crate::relay::forwarder::Source;
use crate::relay::pump::Pump;
use crate::relay::record::ConnectionRecord;
use crate::services::memory::ReceiverKind;
use crate::services::telemetry::Incident;
use crate::services::traffic::ProblemKind::{ClientRejected, UnknownForwarded};
use crate::sockets::listen::{
    Rejection, answer_http_check, is_http_check, looks_like, requests_websocket,
};
use crate::sockets::upstream::ConnectError;
use crate::transport::Socket;

use super::{StartedRelay, reject};

/// Detects the protocol and creates the gate and the pump; `None` if the connection ended.
pub(in crate::relay) async fn start_relay<'a, S: Socket + Send + 'a>(
    shared: &Arc<Relay>,
    mut client: S,
    mut record: Box<ConnectionRecord>,
    opening: &Opening<'_>,
    sockets: SocketFacts,
    mut handshake: Handshake,
    dial: Dial<'a, S>,
) -> Option<StartedRelay<'a, S>> {
    let buffers = &shared.services.pending_clients.large_buffers;
    let mut source = Source::with_memory(HandshakeMemory::new(buffers));
    let mut greeting = Source::towards(match sockets.is_remote {
        true => ReceiverKind::RemoteClient,
        false => ReceiverKind::LocalClient,
    });

    let mut dial = Some(dial);
    let mut dialled = None;
    let mut treatment = Treatment::Close;
    let first_bytes = async {
        let (protocol, gate) = tokio::select! {
            biased;
            greeted = detect_protocol(shared, &mut client, &mut source, opening, sockets) => greeted?,
            () = await_greeting(shared, &mut dial, &mut dialled, &mut greeting),
                if !sockets.checks_login(&opening.settings.policy) => {
                (None, Opaque::new(opening) as Box<dyn Gate>)
            }
        };

        let is_guarded = protocol.is_none()
            && shared.flags.on_unknown == OnUnknown::Close
            && sockets.broker_view == BrokerView::Undialled
            && may_log_in_to_rabbitmq(source.input());
        if is_guarded && Box::pin(is_on_loopback(&mut dial, &mut dialled)).await {
            // A client may write its first frame in pieces.
            while source.input().len() < RABBITMQ_PREFIX {
                read_client(&mut source, &mut client).await?;
            }
            if may_log_in_to_rabbitmq(source.input()) {
                treatment = Treatment::CloseAsGuest;
                return Err(Ending::by(Side::Client, Reason::UnknownProtocol));
            }
        }
        Ok((protocol, gate))
    };
    let greeted = shared
        .within_handshake(&mut handshake, pin!(first_bytes))
        .await;

    let (protocol, gate) = match greeted.and_then(|detected| detected) {
        Ok(greeted) => greeted,
        Err(ending) => {
            match ending.reason {
                Reason::UnknownProtocol => log_unknown(&record, source.input(), treatment),
                Reason::WebSocket => {
                    let (connection, peer) = record.client();
                    let error = "malformed WebSocket frame, or a text frame";
                    warn!(connection, %peer, error, "client rejected");
                    record.list(ClientRejected, error);
                }
                Reason::ProxyProtocol => {
                    let rejection = Rejection::UntrustedHeader;
                    Box::pin(reject(shared, rejection, record, &mut handshake)).await;
                    return None;
                }
                _ => {}
            }

            // TLS sends a close_notify if the socket takes it at once.
            poll_fn(|cx| Poll::Ready(Pin::new(&mut client).poll_shutdown(cx).is_ready())).await;
            record.close_early(ending, handshake.exceeded());
            return None;
        }
    };

    match protocol {
        Some(protocol) => record.set_protocol(protocol),
        None if requests_websocket(source.input()) => {
            record.incident(Incident::UncheckedWebSocket, None)
        }
        None if shared.flags.on_unknown == OnUnknown::Close && !is_http_check(source.input()) => {
            log_unknown(&record, source.input(), Treatment::Forward);
        }
        None => {}
    }

    // A login waits for its earlier connection before the dial, so it must not find a broker that is connected already.
    let takes_over = || gate.quota_names().is_some_and(|names| names.takes_over);
    if let Some(result) = dialled.take_if(|_| takes_over()) {
        dial = Some(Dial::Begun(Box::pin(ready(*result))));
    }

    let sources = PerSide {
        client: source,
        broker: greeting,
    };
    let pump = Pump::new(client, sources, gate, record, handshake, shared);
    Some(StartedRelay {
        pump,
        dial,
        dialled,
    })
}

/// What becomes of a client with an unknown protocol, unless the operator has chosen to forward it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Treatment {
    Close,
    /// No limit is enforced, but the broker might take this remote client for a local `guest`.
    CloseAsGuest,
    /// No limit is enforced.
    Forward,
}

/// Dials the broker, because only that shows where its name leads.
async fn is_on_loopback<S: Socket>(
    dial: &mut Option<Dial<'_, S>>,
    dialled: &mut Option<Box<Result<BrokerConnection<S>, ConnectError>>>,
) -> bool {
    let dial = dial
        .take()
        .expect("only a forwarded greeting dials earlier");
    let result = dialled.insert(Box::new(dial.begin(Duration::ZERO).await));
    (result.as_ref().as_ref()).is_ok_and(|connection| connection.broker.loopback_ends().peer)
}

fn log_unknown(record: &ConnectionRecord, first_bytes: &[u8], treatment: Treatment) {
    let (connection, peer) = record.client();
    let looks_like = looks_like(first_bytes);
    let remedy = match looks_like {
        "HTTP" => Some("WebSocket clients need a ws:// or wss:// listener"),
        "TLS" | "AMQP in TLS" => Some("TLS clients need a tls:// or wss:// listener"),
        // No flag forwards these under a limit.
        _ if may_carry_messages(first_bytes) => None,
        _ => Some("--on-unknown forward lets it pass, without any limit"),
    };

    let (action, hint) = match treatment {
        Treatment::Close => ("close", remedy.map(str::to_owned)),
        Treatment::CloseAsGuest => {
            let hint = "a broker on loopback may admit this remote client as guest, and sizegate cannot read its login; \
                        let a tls:// listener end its TLS, or add --on-unknown forward or --all-clients-local";
            ("close", Some(hint.to_owned()))
        }
        Treatment::Forward => {
            let warning = "an enforced limit will close such a client";
            let hint = remedy.map_or(warning.to_owned(), |remedy| format!("{warning}; {remedy}"));
            ("forward", Some(hint))
        }
    };

    warn!(connection, %peer, looks_like, action, hint = hint.as_deref(), "unknown protocol");
    let text = hint.map_or(looks_like.to_owned(), |hint| {
        format!("{looks_like}: {hint}")
    });
    match treatment {
        Treatment::Forward => record.list(UnknownForwarded, &text),
        _ => record.list(ClientRejected, &format!("unknown protocol: {text}")),
    }
}

/// Waits until the broker sends a greeting or cannot be reached (`--on-unknown forward`).
///
/// In some protocols the server speaks first, so the broker is dialled once the client has been silent
/// for [`SILENCE`]. MQTT and AMQP brokers do not send a greeting: they wait for the client, whose first
/// bytes still select the gate.
async fn await_greeting<S: Socket>(
    shared: &Relay,
    dial: &mut Option<Dial<'_, S>>,
    dialled: &mut Option<Box<Result<BrokerConnection<S>, ConnectError>>>,
    greeting: &mut Source,
) {
    if shared.flags.on_unknown == OnUnknown::Forward {
        sleep(SILENCE).await;
        // The client's first bytes may cancel this function, and the attempt then continues later.
        *dial = dial
            .take()
            .map(|dial| Dial::Begun(dial.begin(Duration::ZERO)));
        if let Some(Dial::Begun(attempt)) = dial {
            let result = Box::new(attempt.await);
            *dial = None;
            let result = dialled.insert(result);
            let Ok(BrokerConnection { broker, .. }) = &mut **result else {
                return;
            };

            let greeted = read(greeting, broker).await;
            if greeted.is_err_and(|reason| reason != Reason::Closed) {
                let fault = greeting.take_fault();
                let error = fault.unwrap_or(io::ErrorKind::ConnectionReset.into());
                **result = Err(broker_lost(shared, error));
                return;
            }
            if !may_be_amqp(greeting.input()) {
                return;
            }
        }
    }

    pending().await
}

/// Reads once from a side before its protocol is known.
async fn read<S: Socket>(source: &mut Source, side: &mut S) -> Result<(), Reason> {
    poll_fn(|cx| {
        let read = source.poll_read(cx, side, SMALL_BUFFER);
        if read.is_pending() {
            source.shrink();
        }
        // TLS may have to answer what it read. If the answer cannot be sent, the next read fails.
        let _ = Pin::new(&mut *side).poll_flush(cx);
        read
    })
    .await
}

async fn read_client<S: Socket>(source: &mut Source, client: &mut S) -> Result<(), Ending> {
    read(source, client).await.map_err(|reason| match reason {
        // The reason `tls` is for handshakes.
        Reason::Tls => Ending::by(Side::Client, Reason::Reset),
        _ => Ending::by(Side::Client, reason),
    })
}

/// Reads until the first bytes identify the protocol, and creates its gate.
async fn detect_protocol<S: Socket>(
    shared: &Relay,
    client: &mut S,
    source: &mut Source,
    opening: &Opening<'_>,
    mut sockets: SocketFacts,
) -> Result<(Option<&'static str>, Box<dyn Gate>), Ending> {
    let policy = &opening.settings.policy;
    let only = match shared.flags.protocol {
        ProtocolChoice::Auto => None,
        ProtocolChoice::Only(name) => Some(name),
    };

    let connected = Instant::now();
    loop {
        read_client(source, client).await?;

        let reason = match (detect(source.input(), only), shared.flags.on_unknown) {
            (Detection::Known(protocol), _) => {
                sockets.has_client_paused = has_paused(client, connected.elapsed());
                return Ok((Some(protocol.name), (protocol.open)(opening, sockets)));
            }
            (Detection::NeedMore, _) => continue,
            (Detection::ProxyHeader, _) => Reason::ProxyProtocol,
            (Detection::Unknown, OnUnknown::Close)
                if is_http_check(source.input())
                    && (policy.mode() != Mode::DryRun || sockets.checks_login(policy)) =>
            {
                answer_http_check(client).await;
                Reason::Closed
            }
            // Another protocol could hide the login.
            (Detection::Unknown, _) if sockets.checks_login(policy) => Reason::UnknownProtocol,
            (Detection::Unknown, OnUnknown::Forward) if !may_carry_messages(source.input()) => {
                return Ok((None, Opaque::new(opening)));
            }
            // Observing closes no connection.
            (Detection::Unknown, on_unknown)
                if policy.mode() == Mode::DryRun
                    || on_unknown == OnUnknown::Forward && policy.only_observes()
                    || policy.tolerates_unknown() && is_unknown_to_all(source.input()) =>
            {
                return Ok((None, Opaque::observing(opening)));
            }
            (Detection::Unknown, _) => Reason::UnknownProtocol,
        };
        return Err(Ending::by(Side::Client, reason));
    }
}

/// Whether a client has paused before its first bytes. Neither the network's delay counts, nor sizegate's own.
/// Behind a load balancer the round trip is unknown, so a client that had to wait for one has not paused.
fn has_paused(client: &impl Socket, waited: Duration) -> bool {
    waited >= MIN_PAUSE && !client.begins_after_our_handshake() && {
        let status = client.status();
        waited >= MIN_PAUSE + status.round_trip + status.since_data
    }
}

/// Paho Java sleeps for 100 ms up to three times. Other libraries send at once.
const MIN_PAUSE: Duration = Duration::from_millis(180);
/// How long a client may be silent before its broker is dialled. Most MQTT and AMQP clients send their
/// first bytes earlier.
const SILENCE: Duration = Duration::from_millis(500);
