//! The released way to serve a client, which sizegate itself no longer uses.

#![allow(missing_docs, reason = "each item names its successor")]

use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use gate::protocols::{OnUnknown, ProtocolChoice, Settings};
use tokio::net::TcpStream;

use super::{Relay, serve_client};
use crate::services::Services;
use crate::services::lifecycle::Lifecycle;
use crate::services::logins::PendingClients;
use crate::services::memory::Memory;
use crate::services::quotas::QuotaUsage;
use crate::settings::cli::Flags;
use crate::sockets::upstream::Route;

#[deprecated = "use `ClientCounts`"]
pub type Census = ClientCounts;
#[deprecated = "use `RelayContext`"]
pub type Shared = RelayContext;

/// State and settings that all connections share. `Config` explains most of the fields.
#[derive(Debug)]
pub struct RelayContext {
    pub settings: Arc<Settings>,
    pub protocol: ProtocolChoice,
    pub on_unknown: OnUnknown,
    pub max_connections: Option<NonZeroUsize>,
    pub handshake_timeout: Duration,
    pub connect_timeout: Duration,
    pub linger: Duration,
    pub metrics: Arc<Services>,
    pub lifecycle: Arc<Lifecycle>,
    pub client_counts: Arc<ClientCounts>,
}

/// The numbers of clients in each state, and the memory that they share.
#[derive(Debug, Default)]
pub struct ClientCounts {
    pending: Arc<PendingClients>,
    quotas: Arc<QuotaUsage>,
    memory: Arc<Memory>,
}

impl ClientCounts {
    /// Clients without a broker connection: each will need another socket.
    pub fn without_broker(&self) -> u64 {
        self.pending.without_broker()
    }
}

/// Serves one client in a task on this thread. A panic ends only this connection.
pub fn serve(shared: &Arc<RelayContext>, route: &Arc<Route>, client: TcpStream, peer: SocketAddr) {
    serve_client(&Arc::new(resolve(shared)), route, None, None, client, peer);
}

fn resolve(shared: &RelayContext) -> Relay {
    Relay {
        has_issuer: shared.settings.policy.has_issuer(),
        services: Arc::new(Services {
            lifecycle: Arc::clone(&shared.lifecycle),
            pending_clients: Arc::clone(&shared.client_counts.pending),
            quotas: Arc::clone(&shared.client_counts.quotas),
            memory: Arc::clone(&shared.client_counts.memory),
            ..shared.metrics.with_settings(&shared.settings)
        }),
        flags: Flags {
            protocol: shared.protocol,
            on_unknown: shared.on_unknown,
            max_connections: shared.max_connections.map_or(0, NonZeroUsize::get),
            handshake_timeout: shared.handshake_timeout,
            connect_timeout: shared.connect_timeout,
            linger: shared.linger,
            ..Flags::default()
        },
    }
}

#[cfg(test)]
#[test]
#[allow(deprecated, reason = "an embedder sets the issuer in this way")]
fn the_issuer_of_a_context_outlasts_settings_without_one() {
    use crate::services::traffic::tests::unlimited;
    let context = RelayContext {
        settings: Arc::new(Settings::new(unlimited().with_issuer())),
        protocol: ProtocolChoice::Auto,
        on_unknown: OnUnknown::Close,
        max_connections: None,
        handshake_timeout: Duration::MAX,
        connect_timeout: Duration::MAX,
        linger: Duration::MAX,
        metrics: Arc::new(Services::new(&[], &[], &[]).unwrap()),
        lifecycle: Arc::default(),
        client_counts: Arc::default(),
    };
    context.settings.replace(Settings::new(unlimited()));
    assert!(resolve(&context).has_issuer);
}
