//! The flags whose value can be for one listener: `--tls-cert [::]:8883=a.pem`.
//!
//! A value without the prefix serves all other listeners.

use std::net::SocketAddr;
use std::path::PathBuf;

use certs::{ClientAuth, Curves};

use super::addresses::{is_tls_url, split_listener};
use super::definitions::definition;
use super::{CommandLine, Flags, ForListener, TLS_CLIENT_AUTH, TLS_CURVES, TypedFlag};

/// The value of a flag for one listener. In a repeatable flag, each item keeps its prefix as a [`ForListener`] instead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ListenerFlag {
    pub(super) listener: SocketAddr,
    pub(super) name: &'static str,
    /// The defaults with this one value.
    pub(super) parsed: Flags,
}

/// How one listener uses TLS with its clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListenerTlsFlags {
    pub(crate) cert: Option<PathBuf>,
    pub(crate) key: Option<PathBuf>,
    pub(crate) client_ca: Option<PathBuf>,
    pub(crate) client_auth: ClientAuth,
    pub(crate) curves: Option<Curves>,
}

impl TypedFlag {
    /// The listener that a single-valued flag is for, and the flag without that prefix.
    pub(crate) fn for_listener(&self) -> Option<(SocketAddr, Self)> {
        let (listener, value) = split_listener(self.value.as_deref()?)?;
        let flag = definition(self.flag)?.flag;
        let takes_prefix = !flag.repeats && flag.value?.starts_with(PREFIX);
        let value = Some(value.to_owned());
        takes_prefix.then_some((listener, Self { value, ..*self }))
    }

    /// Whether its value belongs into the field of its flag.
    pub(crate) fn is_common(&self) -> bool {
        self.for_listener().is_none()
    }
}

impl CommandLine {
    /// A struct in which only the field of `flag` counts, if that flag was given for this listener.
    pub(crate) fn for_listener(&self, listener: SocketAddr, flag: &str) -> Option<&Flags> {
        let mut all = self.per_listener.iter();
        let found = all.find(|it| it.listener == listener && it.name == flag)?;
        Some(&found.parsed)
    }

    /// The TLS flags of a listener: those with its prefix, or else the common ones.
    pub(crate) fn tls_of(&self, listener: SocketAddr) -> ListenerTlsFlags {
        let source = |flag| self.for_listener(listener, flag).unwrap_or(&self.flags);
        let mut client_cas = ForListener::of(&self.flags.tls_client_ca, listener);
        ListenerTlsFlags {
            cert: source("--tls-cert").tls_cert.clone(),
            key: source("--tls-key").tls_key.clone(),
            client_ca: client_cas.next().cloned(),
            client_auth: source(TLS_CLIENT_AUTH).tls_client_auth,
            curves: source(TLS_CURVES).tls_curves.clone(),
        }
    }

    /// Each list of `--tls-curves`, with or without a prefix.
    pub(crate) fn curve_lists(&self) -> impl Iterator<Item = &Curves> {
        let prefixed = self.per_listener.iter().map(|it| &it.parsed);
        let all = [&self.flags].into_iter().chain(prefixed);
        all.filter_map(|flags| flags.tls_curves.as_ref())
    }

    /// Whether clients with and without a certificate may share a listener.
    pub(crate) fn has_optional_certificates(&self) -> bool {
        let mut listeners = self.flags.listen.iter();
        self.flags.tls_client_auth == ClientAuth::Optional
            || listeners.any(|it| self.tls_of(it.address).client_auth == ClientAuth::Optional)
    }

    /// The positions of the upstreams without TLS, if their schemes mix them with upstreams that have it.
    pub(crate) fn plain_upstreams_of_mix(&self) -> Vec<usize> {
        let urls = || self.values_of("--upstream");
        if self.flags.upstream_tls || !urls().any(is_tls_url) {
            return Vec::new();
        }
        let plain = urls().enumerate().filter(|(_, url)| !is_tls_url(url));
        plain.map(|(position, _)| position).collect()
    }

    /// Whether any upstream has TLS.
    pub(crate) fn has_upstream_tls(&self) -> bool {
        self.flags.upstream_tls || !self.plain_upstreams_of_mix().is_empty()
    }

    /// Each flag with the prefix of a listener, and that listener.
    pub(crate) fn prefixes(&self) -> impl Iterator<Item = (&'static str, SocketAddr)> {
        let proxies = self.flags.proxy_protocol_from.iter();
        let proxies = proxies.filter_map(|it| Some(("--proxy-protocol-from", it.listener?)));
        let cas = self.flags.tls_client_ca.iter();
        let cas = cas.filter_map(|it| Some(("--tls-client-ca", it.listener?)));
        let others = self.typed.iter().filter_map(TypedFlag::for_listener);
        proxies
            .chain(cas)
            .chain(others.map(|(listener, typed)| (typed.flag, listener)))
    }
}

/// How the help shows the prefix.
pub(super) const PREFIX: &str = "[ADDR:PORT=]";
