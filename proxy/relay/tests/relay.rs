//! Runs one connection over pipes, as [`super::super::serve`] does over sockets.

use gate::protocols::Opening;

use crate::relay::handshake::Handshake;
use crate::relay::record::ConnectionRecord;
use crate::relay::start::start_relay;
use crate::relay::{BrokerConnection, RelayContext, dial_again, establish, run_relay};
use crate::transport::Socket;
use crate::upstream::ConnectError;

/// Relays between a client and the broker that `dial` connects to.
pub(super) async fn relay<S, D>(
    shared: &std::sync::Arc<RelayContext>,
    client: S,
    dial: impl Fn() -> D + Send,
    record: Box<ConnectionRecord>,
    opening: &Opening<'_>,
    handshake: Handshake,
) where
    S: Socket + Send,
    D: Future<Output = Result<BrokerConnection<S>, ConnectError>> + Send,
{
    let dial = Box::pin(dial_again(shared, "broker", dial));
    if let Some(started) = start_relay(shared, client, record, opening, handshake, dial).await {
        run_relay(establish(shared, started, &"broker")).await;
    }
}
