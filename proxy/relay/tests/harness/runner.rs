//! Runs one connection over any sockets, as [`crate::relay::serve`] does over TCP.

use std::future::{Ready, ready};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};

use gate::protocols::Opening;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::relay::start::dial_and_retry::{BrokerConnection, Dial, dial_again};
use crate::relay::start::first_bytes::start_relay;
use crate::relay::start::handshake::Handshake;
use crate::relay::{Relay, establish, run_relay};
use crate::sockets::upstream::{BrokerLeg, ConnectError};
use crate::transport::Socket;

/// Starts a [`relay`] as a task.
pub(in crate::relay::tests) fn spawn_relay<S, D>(
    shared: &Arc<Relay>,
    client: S,
    dial: impl Fn() -> D + Send + Sync + 'static,
) -> JoinHandle<()>
where
    S: Socket + Send + 'static,
    S::Pipe: Send,
    D: Future<Output = Result<S, ConnectError>> + Send + 'static,
{
    let shared = Arc::clone(shared);
    tokio::spawn(async move { relay(&shared, client, dial).await })
}

/// A `dial` that returns a prepared connection.
pub(in crate::relay::tests) fn dial_once<S>(
    broker: S,
) -> impl Fn() -> Ready<Result<S, ConnectError>> {
    let broker = Mutex::new(Some(broker));
    move || {
        let broker = broker.lock().unwrap().take();
        ready(Ok(broker.expect("one connection is needed")))
    }
}

/// Relays between a client that has just connected and the broker that `dial` connects to.
pub(in crate::relay::tests) async fn relay<S, D>(
    shared: &Arc<Relay>,
    client: S,
    dial: impl Fn() -> D + Send,
) where
    S: Socket + Send,
    D: Future<Output = Result<S, ConnectError>> + Send,
{
    let peer = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
    let (mut record, settings) = (shared.new_record(peer), shared.settings());
    let mut leg = BrokerLeg::default();
    leg.broker = "broker".into();
    record.await_answer(Arc::new(leg));

    let opening = Opening {
        settings: &settings,
        peer: peer.ip(),
        server_name: None,
        subject: None,
    };
    let handshake = Handshake::until(Instant::now() + shared.flags.handshake_timeout, None);
    let dial = Dial::Prepared(Box::new(move |waited| {
        Box::pin(async move {
            let broker =
                dial_again(shared, "broker", waited, dial, || ConnectError::Timeout).await?;
            Ok(BrokerConnection {
                broker,
                entry: None,
                ends: None,
            })
        })
    }));
    if let Some(started) = start_relay(
        shared,
        client,
        record,
        &opening,
        Default::default(),
        handshake,
        dial,
    )
    .await
    {
        run_relay(establish(shared, started, "broker")).await;
    }
}
