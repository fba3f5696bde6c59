//! How each listener reaches its broker: the common settings, unless the listener has its own.

use std::fmt;

use certs::internal::ClientAuth;
use parsers::proxy_protocol::Version;

use super::{Config, Listener, UpstreamTls};
use crate::cli::CommandLine;
use crate::memory::ClientCost;

/// A listener with all its settings.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConfiguredRoute<'a> {
    pub(crate) listener: &'a Listener,
    pub(crate) proxy_header: Option<Version>,
    pub(crate) upstream_tls: Option<&'a UpstreamTls>,
    pub(super) client_auth: Option<ClientAuth>,
}

/// The settings of a listener that differ from the public fields of [`Config`], which a program may change.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct OwnSettings {
    /// Replaces [`Config::send_proxy_protocol`].
    proxy_header: Option<Option<Version>>,
    /// Whether its upstream is exempt from [`Config::upstream_tls`].
    has_plain_upstream: bool,
    /// None if it asks for no client certificate.
    client_auth: Option<ClientAuth>,
}

impl OwnSettings {
    /// In the order of the listeners. In a mix, each listener has the upstream at its own position.
    pub(super) fn of_all(line: &CommandLine) -> Vec<Self> {
        let plain = line.plain_upstreams_of_mix();
        let all = line
            .args
            .listen
            .iter()
            .enumerate()
            .map(|(position, listen)| {
                let tls = line.tls_of(listen.address);
                Self {
                    proxy_header: line.own_proxy_header(listen.address),
                    has_plain_upstream: plain.contains(&position),
                    client_auth: (listen.uses_tls && tls.client_ca.is_some())
                        .then_some(tls.client_auth),
                }
            });
        all.collect()
    }
}

impl Config {
    /// One for each listener, in their order.
    pub(crate) fn routes(&self) -> impl Iterator<Item = ConfiguredRoute<'_>> {
        self.listeners
            .iter()
            .enumerate()
            .map(|(position, listener)| {
                let own = self.own_settings.get(position).copied().unwrap_or_default();
                ConfiguredRoute {
                    listener,
                    proxy_header: own.proxy_header.unwrap_or(self.send_proxy_protocol),
                    upstream_tls: self
                        .upstream_tls
                        .as_ref()
                        .filter(|_| !own.has_plain_upstream),
                    client_auth: own.client_auth,
                }
            })
    }

    /// The cost of a client of the most expensive listener.
    pub(crate) fn client_cost(&self) -> ClientCost {
        let costs = self.routes().map(|route| ClientCost {
            has_client_tls: route.listener.tls.is_some(),
            has_broker_tls: route.upstream_tls.is_some(),
        });
        // TLS with the client costs at least as much as TLS with the broker.
        costs
            .max_by_key(|cost| (cost.has_client_tls, cost.has_broker_tls))
            .unwrap_or_default()
    }
}

/// The line in `--check`.
impl fmt::Display for ConfiguredRoute<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Listener {
            listen,
            destination,
            ..
        } = self.listener;
        let transport = match (listen.uses_tls, listen.uses_websocket) {
            (false, false) => "plain TCP",
            (true, false) => "TLS",
            (false, true) => "WebSocket",
            (true, true) => "WebSocket with TLS",
        };
        let certificates = match self.client_auth {
            None => "no client certificates",
            Some(ClientAuth::Required) => "client certificates required",
            Some(ClientAuth::Optional) => "client certificates optional",
        };
        let upstream = match self.upstream_tls {
            None => "by plain TCP",
            Some(tls) if tls.certificates.has_issuer() && self.client_auth.is_some() => {
                "by TLS with issued certificates"
            }
            Some(_) => "by TLS",
        };
        let header = match self.proxy_header {
            None => "no PROXY header",
            Some(Version::V1) => "PROXY header v1",
            Some(Version::V2) => "PROXY header v2",
        };
        write!(
            f,
            "{listen}: {transport}, {certificates}; to {destination} {upstream}, {header}"
        )
    }
}
