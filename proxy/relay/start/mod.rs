//! A connection from its accept until its broker has answered. This file has the PROXY header, TLS and WebSocket.
//!
//! | then | does |
//! | --- | --- |
//! | `first_bytes`, `detect` | find the protocol, and create the gate and the pump |
//! | `establish` | runs the pump until the broker has answered |
//! | `login` | lets the limits of the login act in each turn |
//! | `takeover`, `dial_and_retry` | wait for the client's earlier connection, and connect to the broker |
//!
//! Meanwhile, `handshake` bounds the client's time and memory, `time_share` the work for TLS, and `eviction` closes it in an
//! emergency. Before all of that, `reception` tells the listener whether there is room for another client.

mod detect;
pub(super) mod dial_and_retry;
pub(super) mod establish;
pub(super) mod eviction;
pub(super) mod first_bytes;
pub(super) mod handshake;
pub(super) mod login;
pub(super) mod reception;
pub(super) mod takeover;
pub(super) mod time_share;

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use gate::protocols::Opening;
use gate::{BrokerView, Ending, Reason, Side, SocketFacts};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tracing::warn;

use self::dial_and_retry::{BrokerConnection, Dial, dial_again};
use self::first_bytes::start_relay;
use self::handshake::Handshake;
use self::time_share::Ticket;
use super::pump::Pump;
use super::record::ConnectionRecord;
use super::{Needs, Relay};
use crate::services::boxed::box_in_place;
use crate::services::telemetry::Milestone;
use crate::services::traffic::ProblemKind::ClientRejected;
use crate::sockets::listen::{IncomingClient, Negotiation, Rejection};
use crate::sockets::upstream::{self, BrokerLeg, ConnectError, Route};
use crate::transport::{BrokerSizes, Socket, SocketStream};

/// A connection with a known protocol.
pub(super) struct StartedRelay<'a, S: Socket> {
    pub(super) pump: Box<Pump<S>>,
    /// Connects to the broker; none once that has finished.
    pub(super) dial: Option<Dial<'a, S>>,
    /// The result, if the broker was dialled before the client sent its first bytes.
    pub(super) dialled: Option<Box<Result<BrokerConnection<S>, ConnectError>>>,
}

/// Negotiates with a client and detects its protocol; `None` if the connection ended. Also returns the way
/// to its broker, which is `leg` if the route has a shared one.
pub(super) async fn start_client(
    shared: &Arc<Relay>,
    route: &Arc<Route>,
    leg: Option<Arc<BrokerLeg>>,
    client: TcpStream,
    mut record: Box<ConnectionRecord>,
    mut handshake: Handshake,
    needs: Needs,
) -> Option<(StartedRelay<'static, SocketStream>, Arc<BrokerLeg>)> {
    let (_, peer) = record.client();
    let buffers = &shared.services.pending_clients.large_buffers;
    let mut negotiation = Negotiation::new(peer, &shared.flags.forwarded_for_from, buffers);
    negotiation.needs_destination = !shared.flags.all_clients_local
        || peer.ip().is_loopback()
        || route.proxy_header.is_some()
        || route.destination.upstream().is_none();

    let mut ticket = needs.ticket;
    let for_client = ticket.as_mut().filter(|_| route.incoming.tls.is_some());
    let negotiated = shared
        .unless_draining(pin!(negotiate(
            &mut negotiation,
            route,
            client,
            &mut handshake,
            for_client
        )))
        .await;
    drop(needs.handshake);
    record.set_peer(negotiation.peer);

    let incoming = match negotiated {
        Ok(Ok(incoming)) => incoming,
        Ok(Err(_)) if negotiation.exceeded.is_some() => {
            let ending = Ending::by(Side::Client, Reason::WebSocket);
            record.close_early(ending, negotiation.exceeded);
            return None;
        }
        Ok(Err(rejection)) => {
            Box::pin(reject(shared, rejection, record, &mut handshake)).await;
            return None;
        }
        Err(ending) => {
            record.close_early(ending, handshake.exceeded());
            return None;
        }
    };

    let origin = incoming.origin;
    record.set_peer(origin.client());
    let leg = leg.unwrap_or_else(|| BrokerLeg::to(route.broker(&origin.hop), route));
    record.await_answer(Arc::clone(&leg));

    let settings = shared.settings();
    let opening = Opening {
        settings: &settings,
        peer: origin.client().ip(),
        server_name: incoming.server_name.as_deref(),
        subject: incoming.subject.as_deref(),
    };
    if route.incoming.tls.is_some() {
        record.reached(Milestone::Tls(&opening), None);
    }
    if route.incoming.websocket.is_some() {
        record.reached(Milestone::WebSocket, None);
    }

    let buffer = shared.memory().first_buffers().from_broker;
    let sizes = BrokerSizes::like(incoming.stream.socket(), buffer);

    let is_remote = origin.is_remote();
    let is_kept_remote = is_remote && !shared.flags.all_clients_local;
    if is_kept_remote {
        record.keep_remote();
    }

    let has_broker_tls = route.tls.is_some();
    let for_broker = ticket.filter(|_| has_broker_tls);

    let context = Arc::clone(shared);
    let route = Arc::clone(route);
    let dialled = Arc::clone(&leg);
    let tls = negotiation.tls;
    let dial = Dial::Prepared(Box::new(move |waited| {
        let dial = Box::into_pin(box_in_place(|| async move {
            let _needs = needs.broker;
            let attempt = || upstream::connect(&route, &origin, &tls, sizes, is_kept_remote);
            let timeout = || route.timeout_error();
            let connected = dial_again(&context, &dialled.broker, waited, attempt, timeout).await?;
            Ok(BrokerConnection {
                broker: connected.stream,
                entry: connected.entry,
                ends: connected.ends,
            })
        }));
        match for_broker {
            Some(ticket) => Box::pin(ticket.run(dial)),
            None => dial,
        }
    }));

    let sockets = SocketFacts {
        is_broker_plain: !has_broker_tls,
        broker_key: leg.key,
        is_remote,
        broker_view: match is_kept_remote {
            true => BrokerView::Undialled,
            false => BrokerView::Harmless,
        },
        has_client_paused: false,
    };
    let client = incoming.stream;
    let started = start_relay(shared, client, record, &opening, sockets, handshake, dial).await?;
    Some((started, leg))
}

/// Negotiates with a client until its handshake times out.
async fn negotiate(
    negotiation: &mut Negotiation<'_>,
    route: &Route,
    client: TcpStream,
    handshake: &mut Handshake,
    mut ticket: Option<&mut Ticket>,
) -> Result<Result<IncomingClient, Rejection>, Ending> {
    // Before the client's first bytes there is no work, and so no need for a turn.
    let has_input = poll_fn(|cx| Poll::Ready(client.poll_read_ready(cx).is_ready()));
    let mut needs_turn = ticket.is_some() && has_input.await;
    let mut steps = pin!(negotiation.run(&route.incoming, client));
    poll_fn(|cx| {
        let ticket = ticket.as_deref_mut().filter(|_| needs_turn);
        needs_turn = true;
        handshake.poll_within(cx, steps.as_mut(), ticket)
    })
    .await
}

/// Logs a rejected client, counts it and closes its connection.
async fn reject(
    shared: &Relay,
    rejection: Rejection,
    record: Box<ConnectionRecord>,
    handshake: &mut Handshake,
) {
    let ending = match &rejection {
        Rejection::Left => Ending::by(Side::Client, Reason::Closed),
        Rejection::Reset(_) => Ending::by(Side::Client, Reason::Reset),
        Rejection::NoHeader | Rejection::UntrustedHeader | Rejection::MalformedHeader(_) => {
            Ending::by(Side::Client, Reason::ProxyProtocol)
        }
        Rejection::NotRedirected(_) | Rejection::OwnListener(_) => {
            Ending::ours(Reason::NotRedirected)
        }
        Rejection::NotWebSocket { .. } | Rejection::WebSocket { .. } => {
            Ending::by(Side::Client, Reason::WebSocket)
        }
        Rejection::NotTls { .. } | Rejection::Tls { .. } | Rejection::Subject { .. } => {
            Ending::by(Side::Client, Reason::Tls)
        }
    };

    // Health checks close or reset their connection, often. They are not worth a warning.
    if !matches!(ending.reason, Reason::Closed | Reason::Reset) {
        let (connection, peer) = record.client();
        let looks_like = rejection.looks_like();
        warn!(connection, %peer, looks_like, error = %rejection, "client rejected");
        record.list(ClientRejected, &rejection.to_string());
    }
    record.close_early(ending, None);

    handshake.set_deadline(Instant::now() + shared.flags.linger);
    // The client has been sent the reason. Whether it reads the reason makes no difference.
    let _ = shared
        .within_handshake(handshake, pin!(rejection.close()))
        .await;
}
