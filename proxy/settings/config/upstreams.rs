//! Routes that are valid one by one, but may not do what the operator expects.

use std::net::UdpSocket;

use certs::ClientAuth;
use parsers::proxy_protocol::Version;

use super::{ListenerConfig, Problem, UpstreamTls, Warning};
use crate::settings::cli::{Flags, Upstream};

pub(super) fn warnings(listeners: &[ListenerConfig]) -> Vec<Warning> {
    let warning =
        |upstream: &Upstream, hint: &str| Warning::effect(&format!("--upstream {upstream}"), hint);

    let mut warnings = Vec::new();
    for (upstream, routes) in by_upstream(listeners) {
        let differ =
            |has: fn(&&ListenerConfig) -> bool| routes.iter().any(has) && !routes.iter().all(has);
        let mixes_tls = differ(|listener| listener.upstream_tls.is_some());
        let mixes_headers = differ(|listener| listener.proxy_header.is_some());
        for (is_mixed, what) in [(mixes_tls, "TLS"), (mixes_headers, "a PROXY header")] {
            let hint = format!(
                "is reached both with and without {what}, but a broker's port usually takes only one of these; give each kind a port of its own"
            );
            warnings.extend(is_mixed.then(|| warning(upstream, &hint)));
        }

        // That is not certain, because a packet filter may send the connection elsewhere.
        if let Some(route) = routes.iter().find(|listener| may_loop(listener, upstream)) {
            let hint = format!(
                "is this host's own address, so sizegate would connect to itself (--listen {}) in a loop; move the broker to another port",
                route.listen
            );
            warnings.push(warning(upstream, &hint));
        }
    }

    warnings
}

/// A broker behind a listener that demands certificates usually admits everybody, so another listener needs an upstream
/// of its own, or at least a second thought.
pub(super) fn open_door(flags: &Flags, listeners: &[ListenerConfig]) -> Option<Problem> {
    let is_implied = flags.upstream.len() == 1;
    let upstream = blind_to_certificates(listeners)
        .pop()
        .filter(|_| is_implied)?;
    let mut others = listeners.iter();
    let open = others.find(|it| it.client_auth != Some(ClientAuth::Required))?;
    let expected = format!(
        "one --upstream for each --listen, because --listen {} would let clients without a certificate reach \
         the port that another listener protects; repeat the same address if the broker asks them for a login",
        open.listen
    );
    Some(Problem::new("--upstream", upstream, expected))
}

/// The upstreams that cannot tell the clients of a listener with certificates from those of one without.
pub(crate) fn blind_to_certificates(listeners: &[ListenerConfig]) -> Vec<String> {
    let is_unmarked = |it: &&ListenerConfig| {
        let issues = |tls: &UpstreamTls| tls.certificates.has_issuer();
        it.proxy_header != Some(Version::V2) && !it.upstream_tls.as_ref().is_some_and(issues)
    };
    let requires = |it: &&ListenerConfig| it.client_auth == Some(ClientAuth::Required);
    let blind = by_upstream(listeners).into_iter().filter(|(_, routes)| {
        routes.iter().any(|it| requires(it) && is_unmarked(it)) && !routes.iter().all(requires)
    });
    blind.map(|(upstream, _)| upstream.to_string()).collect()
}

fn by_upstream(listeners: &[ListenerConfig]) -> Vec<(&Upstream, Vec<&ListenerConfig>)> {
    let mut all = Vec::<(&Upstream, Vec<_>)>::new();
    for route in listeners {
        let Some(upstream) = route.destination.upstream() else {
            continue;
        };
        match all.iter_mut().find(|(known, _)| is_same(known, upstream)) {
            Some((_, routes)) => routes.push(route),
            None => all.push((upstream, vec![route])),
        }
    }
    all
}

/// A certificate often names `localhost`, where a plain upstream has the address.
fn is_same(one: &Upstream, other: &Upstream) -> bool {
    let is_localhost = |it: &Upstream| ["localhost", "127.0.0.1"].contains(&&*it.host);
    one.port == other.port
        && (one.host.eq_ignore_ascii_case(&other.host) || is_localhost(one) && is_localhost(other))
}

/// Whether a wildcard listener takes the connections to its own upstream. No name is resolved, because that can hang.
fn may_loop(route: &ListenerConfig, upstream: &Upstream) -> bool {
    let listen = route.listen.address;
    if !listen.ip().is_unspecified() || listen.port() != upstream.port {
        return false;
    }
    match upstream.ip() {
        // Connecting a UDP socket sends nothing. It shows the source that the host would use.
        Some(ip) => UdpSocket::bind((listen.ip(), 0)).is_ok_and(|socket| {
            let connected = socket.connect((ip, upstream.port));
            let source = connected.and_then(|()| socket.local_addr());
            source.is_ok_and(|it| it.ip().to_canonical() == ip.to_canonical())
        }),
        None => rustix::system::uname()
            .nodename()
            .to_bytes()
            .eq_ignore_ascii_case(upstream.host.as_bytes()),
    }
}
