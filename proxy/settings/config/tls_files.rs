//! The TLS files in use. A reload replaces their contents in place.

use std::sync::Arc;
use std::time::SystemTime;

use certs::internal::{broker_lifetimes, listener_lifetimes, revocation_lists};
use certs::{BrokerTls, Lifetime, ListenerTls};

#[derive(Clone, Debug)]
pub(crate) struct TlsFiles {
    /// Listeners with the same files share one entry.
    pub(crate) clients: Vec<Arc<ListenerTls>>,
    pub(crate) upstream: Option<Arc<BrokerTls>>,
}

impl TlsFiles {
    /// The dates of all certificates, each once.
    pub(crate) fn lifetimes(&self, now: SystemTime) -> Vec<Lifetime> {
        let clients = self.clients.iter().map(|tls| listener_lifetimes(tls, now));
        let upstream = self.upstream.iter().map(|tls| broker_lifetimes(tls, now));
        let mut all = Vec::new();
        for lifetime in clients.chain(upstream).flatten() {
            if !all.contains(&lifetime) {
                all.push(lifetime);
            }
        }
        all
    }

    pub(crate) fn revocation_lists(&self) -> impl Iterator<Item = Lifetime> {
        self.clients.iter().flat_map(|tls| revocation_lists(tls))
    }
}
