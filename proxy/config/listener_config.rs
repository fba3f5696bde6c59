//! The whole configuration of each listener.
//!
//! An embedding program may edit [`Config::listeners`], and the released [`Listener`] has no field for a PROXY header,
//! for TLS with the broker, or for an identifier. So each listener is matched with the `--listen` that it resembles most.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::fmt;

use certs::internal::ClientAuth;
use parsers::proxy_protocol::Version;

use super::listener::listeners;
use super::{Config, Listener, UpstreamTls};
use crate::memory::ClientCost;

/// A listener with all its settings.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ListenerConfig<'a> {
    pub(crate) listener: &'a Listener,
    pub(crate) proxy_header: Option<Version>,
    pub(crate) upstream_tls: Option<&'a UpstreamTls>,
    /// None if it asks for no client certificate.
    pub(super) client_auth: Option<ClientAuth>,
}

impl Config {
    /// One for each listener, in their order.
    pub(crate) fn listener_configs(&self) -> impl Iterator<Item = ListenerConfig<'_>> {
        let line = &self.line;
        let plain = line.plain_upstreams_of_mix();
        let origins = origins(&self.listeners, &listeners(&line.flags));
        let listeners = self.listeners.iter().zip(origins);
        listeners.map(move |(listener, origin)| {
            let listen = origin.and_then(|position| line.flags.listen.get(position));
            let header =
                listen.and_then(|it| line.for_listener(it.address, "--send-proxy-protocol"));
            let tls = listen.and_then(|it| it.uses_tls.then(|| line.tls_of(it.address)));
            let has_plain_upstream = origin.is_some_and(|position| plain.contains(&position));
            ListenerConfig {
                listener,
                proxy_header: header.map_or(self.send_proxy_protocol, |it| it.send_proxy_protocol),
                upstream_tls: self.upstream_tls.as_ref().filter(|_| !has_plain_upstream),
                client_auth: tls.and_then(|it| it.client_ca.and(Some(it.client_auth))),
            }
        })
    }

    /// The cost of a client of the most expensive listener.
    pub(crate) fn client_cost(&self) -> ClientCost {
        let costs = self.listener_configs().map(|route| ClientCost {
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
impl fmt::Display for ListenerConfig<'_> {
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

/// For each listener, its position among those that the flags declare; none if a program has added it.
fn origins(listeners: &[Listener], declared: &[Listener]) -> Vec<Option<usize>> {
    let mut pairs = Vec::new();
    for (origin, old) in declared.iter().enumerate() {
        let has_same_broker = |it: &&Listener| it.destination == old.destination;
        let shares_broker = declared.iter().filter(has_same_broker).count() > 1;
        for (position, new) in listeners.iter().enumerate() {
            let same_broker = has_same_broker(&new);
            let same_address = new.listen.address == old.listen.address;
            // The strongest evidence comes first. An address is weaker than a broker, because port 0 can be repeated.
            let likeness = [
                same_broker && !shares_broker,
                same_address,
                same_broker,
                new.listen.uses_tls == old.listen.uses_tls,
                new.listen.uses_websocket == old.listen.uses_websocket,
                same_address && position == origin,
            ];
            if same_broker || same_address || position == origin {
                pairs.push((Reverse(likeness), position, origin));
            }
        }
    }
    pairs.sort_unstable();
    let (mut origins, mut taken) = (vec![None; listeners.len()], HashSet::new());
    for (_, position, origin) in pairs {
        if let Some(slot @ None) = origins.get_mut(position)
            && taken.insert(origin)
        {
            *slot = Some(origin);
        }
    }
    origins
}
