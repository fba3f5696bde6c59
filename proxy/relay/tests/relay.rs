//! Runs one connection over any sockets, as [`super::super::serve`] does over TCP.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use gate::protocols::Opening;
use tokio::time::Instant;

use crate::relay::handshake::Handshake;
use crate::relay::start::start_relay;
use crate::relay::{BrokerConnection, RelayContext, dial_again, establish, run_relay};
use crate::transport::Socket;
use crate::upstream::ConnectError;

/// Relays between a client that has just connected and the broker that `dial` connects to.
pub(super) async fn relay<S, D>(shared: &Arc<RelayContext>, client: S, dial: impl Fn() -> D + Send)
where
    S: Socket + Send,
    D: Future<Output = Result<S, ConnectError>> + Send,
{
    let peer = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
    let (record, settings) = (shared.new_record(peer), shared.settings());
    let opening = Opening {
        settings: &settings,
        peer: peer.ip(),
        server_name: None,
        subject: None,
    };
    let handshake = Handshake::until(Instant::now() + shared.handshake_timeout, None);
    let dial = Box::pin(async move {
        let broker = dial_again(shared, "broker", dial).await?;
        Ok(BrokerConnection {
            broker,
            entry: None,
        })
    });
    if let Some(started) = start_relay(shared, client, record, &opening, handshake, dial).await {
        run_relay(establish(shared, started, &"broker")).await;
    }
}
