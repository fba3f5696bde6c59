//! The flags whose value can be for one listener: `--tls-cert [::]:8883=a.pem`.
//!
//! A value without the prefix serves all other listeners. The released fields of [`Args`] hold only that value, so the
//! values with a prefix are read from [`CommandLine::typed`].

use std::net::SocketAddr;
use std::path::PathBuf;

use certs::internal::ClientAuth;
use parsers::proxy_protocol::Version;

use super::addresses::{is_tls_url, split_listener};
use super::derived::parse_alone;
use super::extra_args::ExtraArgs;
use super::private_argh::FromArgs;
use super::{Args, CommandLine, ForListener, TLS_CLIENT_AUTH, TypedFlag};

/// How one listener uses TLS with its clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListenerTlsFlags {
    pub(crate) cert: Option<PathBuf>,
    pub(crate) key: Option<PathBuf>,
    pub(crate) client_ca: Option<PathBuf>,
    pub(crate) client_auth: ClientAuth,
}

impl TypedFlag {
    /// The listener that a single-valued flag is for, and the flag without that prefix.
    pub(crate) fn for_listener(&self) -> Option<(SocketAddr, Self)> {
        let value = self
            .value
            .as_deref()
            .filter(|_| SINGLE_VALUED.contains(&self.flag))?;
        let (listener, value) = split_listener(value)?;
        let value = Some(value.to_owned());
        Some((listener, Self { value, ..*self }))
    }

    /// Whether its value belongs into the field of its flag.
    pub(super) fn is_common(&self) -> bool {
        self.for_listener().is_none()
    }
}

impl CommandLine {
    /// The TLS flags of a listener: its own, or else the common ones.
    pub(crate) fn tls_of(&self, listener: SocketAddr) -> ListenerTlsFlags {
        let cert = self.own::<Args>("--tls-cert", listener);
        let key = self.own::<Args>("--tls-key", listener);
        let auth = self.own::<ExtraArgs>(TLS_CLIENT_AUTH, listener);
        ListenerTlsFlags {
            cert: cert.as_ref().unwrap_or(&self.args).tls_cert.clone(),
            key: key.as_ref().unwrap_or(&self.args).tls_key.clone(),
            client_ca: ForListener::of(&self.args.tls_client_ca, listener)
                .next()
                .cloned(),
            client_auth: auth.unwrap_or_else(|| self.extra_args()).tls_client_auth,
        }
    }

    /// A listener's own `--send-proxy-protocol`, which may be `none`.
    pub(crate) fn own_proxy_header(&self, listener: SocketAddr) -> Option<Option<Version>> {
        Some(
            self.own::<Args>(SEND_PROXY_PROTOCOL, listener)?
                .send_proxy_protocol,
        )
    }

    /// Whether clients with and without a certificate may share a listener.
    pub(crate) fn has_optional_certificates(&self) -> bool {
        let listeners = self.args.listen.iter();
        let own = listeners.map(|it| self.tls_of(it.address).client_auth);
        own.chain([self.extra_args().tls_client_auth])
            .any(|it| it == ClientAuth::Optional)
    }

    /// The positions of the upstreams without TLS, if their schemes mix them with upstreams that have it.
    pub(crate) fn plain_upstreams_of_mix(&self) -> Vec<usize> {
        let urls = || self.values_of("--upstream");
        if self.args.upstream_tls || !urls().any(is_tls_url) {
            return Vec::new();
        }
        let plain = urls().enumerate().filter(|(_, url)| !is_tls_url(url));
        plain.map(|(position, _)| position).collect()
    }

    /// Whether any upstream has TLS.
    pub(crate) fn has_upstream_tls(&self) -> bool {
        self.args.upstream_tls || !self.plain_upstreams_of_mix().is_empty()
    }

    /// Each flag with the prefix of a listener, and that listener.
    pub(crate) fn prefixes(&self) -> impl Iterator<Item = (&'static str, SocketAddr)> {
        let proxies = self.args.proxy_protocol_from.iter();
        let proxies = proxies.filter_map(|it| Some(("--proxy-protocol-from", it.listener?)));
        let cas = self.args.tls_client_ca.iter();
        let cas = cas.filter_map(|it| Some(("--tls-client-ca", it.listener?)));
        let others = self.typed.iter().filter_map(TypedFlag::for_listener);
        proxies
            .chain(cas)
            .chain(others.map(|(listener, typed)| (typed.flag, listener)))
    }

    /// A struct that holds only the listener's own value of a flag.
    fn own<T: FromArgs>(&self, flag: &str, listener: SocketAddr) -> Option<T> {
        let typed = self.typed.iter().filter(|it| it.flag == flag);
        let mut own = typed.filter_map(TypedFlag::for_listener);
        let (_, typed) = own.find(|(named, _)| *named == listener)?;
        parse_alone(&typed).ok()
    }
}

/// How the help shows the prefix.
pub(super) const PREFIX: &str = "[ADDR:PORT=]";
const SEND_PROXY_PROTOCOL: &str = "--send-proxy-protocol";
/// The flags with one value for each listener. `--tls-client-ca` and `--proxy-protocol-from` are lists, whose items keep
/// their prefix as a [`ForListener`].
const SINGLE_VALUED: [&str; 4] = [
    "--tls-cert",
    "--tls-key",
    TLS_CLIENT_AUTH,
    SEND_PROXY_PROTOCOL,
];
