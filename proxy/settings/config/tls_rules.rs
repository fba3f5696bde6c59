//! The rules between TLS flags. `tls.rs` loads the files that they name.

use std::path::PathBuf;

use certs::{ClientAuth, MinVersion};
use tokio_rustls::rustls::pki_types::ServerName;

use super::Problem;
use super::tls::{ISSUER, ISSUER_KEY};
use crate::settings::cli::{CommandLine, TLS_CLIENT_AUTH, TLS_CURVES, server_name};

/// Violations of the rules between TLS flags.
pub(super) fn violations(line: &CommandLine) -> Vec<Problem> {
    let flags = &line.flags;
    let client_auth = (flags.tls_client_auth == ClientAuth::Optional).then_some("optional");
    let min_version = (flags.tls_min_version == MinVersion::Tls13).then_some("1.3");
    let name = flags.upstream_tls_name.as_ref().map(ServerName::to_str);
    let name = name.as_deref();
    let [cert, key] = any_identity(line);
    let tls = cert.is_some() || key.is_some();
    let ca = flags.tls_client_ca.first().and_then(|ca| ca.value.to_str());

    let upstream = [
        &flags.upstream_tls_cert,
        &flags.upstream_tls_key,
        &flags.upstream_tls_ca,
    ];
    let [upstream_cert, upstream_key, upstream_ca] = upstream.map(text);
    let [crl, issuer, issuer_key] = [
        &flags.tls_client_crl,
        &flags.upstream_tls_issuer,
        &flags.upstream_tls_issuer_key,
    ]
    .map(text);
    let max_record = flags.tls_max_record.map(|size| size.to_string());
    let curves = flags.tls_curves.as_ref().map(ToString::to_string);

    // The flags that others require, unless they are present.
    let missing = |flag, is_present: bool| (!is_present).then_some(flag);
    let no_tls = missing("--tls-cert", tls);
    let no_ca = missing("--tls-client-ca", ca.is_some());
    let no_upstream_tls = missing("--upstream-tls", line.has_upstream_tls());
    let no_upstream_cert = missing("--upstream-tls-cert", upstream_cert.is_some());
    let no_upstream_key = missing("--upstream-tls-key", upstream_key.is_some());

    // A flag, its value, and the flag that it lacks.
    let needs = [
        ("--tls-cert", cert, missing("--tls-key", key.is_some())),
        ("--tls-key", key, missing("--tls-cert", cert.is_some())),
        ("--tls-client-ca", ca, no_tls),
        ("--tls-min-version", min_version, no_tls),
        (TLS_CURVES, curves.as_deref(), no_tls),
        ("--tls-max-record", max_record.as_deref(), no_tls),
        ("--tls-client-crl", crl, no_ca),
        (TLS_CLIENT_AUTH, client_auth, no_ca),
        (ISSUER, issuer, missing(ISSUER_KEY, issuer_key.is_some())),
        (ISSUER_KEY, issuer_key, missing(ISSUER, issuer.is_some())),
        (ISSUER, issuer, no_upstream_tls),
        ("--upstream-tls-cert", upstream_cert, no_upstream_key),
        ("--upstream-tls-key", upstream_key, no_upstream_cert),
        ("--upstream-tls-ca", upstream_ca, no_upstream_tls),
        ("--upstream-tls-name", name, no_upstream_tls),
        ("--upstream-tls-cert", upstream_cert, no_upstream_tls),
        ("--upstream-tls-key", upstream_key, no_upstream_tls),
    ];

    let needs = needs.into_iter().filter_map(|(flag, value, lacking)| {
        let expected = format!("{} as well", lacking?);
        Some(Problem::new(flag, value?, expected))
    });

    needs
        .chain(tls_listeners(line))
        .chain(curves_without_tls12(line))
        .chain(unchecked_listeners(line))
        .chain(listeners_without_scheme(line))
        .chain(unnamed_brokers(line))
        .collect()
}

/// A value of `--tls-cert` and one of `--tls-key`, for whichever listener.
fn any_identity(line: &CommandLine) -> [Option<&str>; 2] {
    let flags = [
        ("--tls-cert", &line.flags.tls_cert),
        ("--tls-key", &line.flags.tls_key),
    ];
    flags.map(|(flag, common)| {
        let mut prefixed = line
            .typed
            .iter()
            .filter(|it| it.flag == flag && it.for_listener().is_some());
        text(common).or_else(|| prefixed.next()?.value.as_deref())
    })
}

/// A certificate needs a listener that uses it, and the other way round.
fn tls_listeners(line: &CommandLine) -> Option<Problem> {
    let mut listeners = line.flags.listen.iter().filter(|it| it.uses_tls).peekable();
    if listeners.peek().is_none() {
        let expected = "a tls:// or wss:// listener as well, such as --listen tls://0.0.0.0:8883";
        return text(&line.flags.tls_cert).map(|file| Problem::new("--tls-cert", file, expected));
    }
    // Without any key, the certificate has been reported already.
    let [_, any_key] = any_identity(line);
    let lacking = listeners.find(|listener| {
        let flags = line.tls_of(listener.address);
        flags.cert.is_none() || flags.key.is_none() && any_key.is_some()
    });
    let expected = "--tls-cert and --tls-key as well";
    Some(Problem::new("--listen", lacking?, expected))
}

/// A list without a curve for TLS 1.2 would reject clients that `--tls-min-version` permits.
fn curves_without_tls12(line: &CommandLine) -> impl Iterator<Item = Problem> {
    let permits_tls12 = line.flags.tls_min_version == MinVersion::Tls12;
    let expected = "also P-384, X25519 or P-256 for clients with TLS 1.2, or --tls-min-version 1.3";
    line.curve_lists()
        .filter(move |curves| permits_tls12 && !curves.serve_tls12())
        .map(move |curves| Problem::new(TLS_CURVES, curves, expected))
}

/// A listener without a CA asks for no certificate, whatever its own `--tls-client-auth` promises.
fn unchecked_listeners(line: &CommandLine) -> impl Iterator<Item = Problem> {
    line.prefixes().filter_map(|(flag, listener)| {
        let mut listeners = line.flags.listen.iter();
        let exists = listeners.any(|it| it.uses_tls && it.address == listener);
        let expected = format!("--tls-client-ca {listener}=FILE as well");
        (flag == TLS_CLIENT_AUTH && exists && line.tls_of(listener).client_ca.is_none())
            .then(|| Problem::new(flag, listener, expected))
    })
}

/// A listener without a scheme serves TLS only until another one gets a scheme. If it has demanded certificates, it would
/// then admit everybody.
fn listeners_without_scheme(line: &CommandLine) -> impl Iterator<Item = Problem> {
    let flags = &line.flags;
    let may_have_demanded = flags.tls_client_ca.iter().any(|ca| ca.listener.is_none())
        && flags.listen.iter().any(|it| it.uses_tls);
    let listeners = line.typed.iter().filter(|it| it.flag == "--listen");
    listeners
        .filter_map(|it| it.value.as_deref())
        .filter(move |address| may_have_demanded && !address.contains("://"))
        .map(|address| {
            let expected = format!(
                "a scheme, because another listener has one: tls://{address} demands client certificates, \
                 and tcp://{address} is plain TCP"
            );
            Problem::new("--listen", address, expected)
        })
}

/// A broker with TLS needs a name that a certificate can contain.
fn unnamed_brokers(line: &CommandLine) -> impl Iterator<Item = Problem> {
    let is_asked = line.has_upstream_tls() && line.flags.upstream_tls_name.is_none();
    let plain = line.plain_upstreams_of_mix();
    let upstreams = line.flags.upstream.iter().enumerate();
    let expected = "a host name that a certificate can contain, or --upstream-tls-name as well";
    upstreams
        .filter(move |(position, _)| is_asked && !plain.contains(position))
        .map(|(_, upstream)| upstream)
        .filter(|upstream| server_name(&upstream.host).is_none())
        .map(move |upstream| Problem::new("--upstream", upstream, expected))
}

/// The path as it was typed.
fn text(path: &Option<PathBuf>) -> Option<&str> {
    path.as_deref()?.to_str()
}
