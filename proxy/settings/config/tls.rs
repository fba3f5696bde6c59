//! The TLS settings: their files, and warnings about them.
//!
//! The files are loaded here, so that `--check` finds errors in them. An expired certificate is no
//! error; a warning is logged when it is used.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use certs::{
    BrokerTls, BrokerTlsFiles, Caveat, ClientAuth, Curves, IdentityPaths, ListenerTls,
    ListenerTlsFiles, MinVersion, Tickets, TlsFileError, TrustedCas,
};
use tokio_rustls::rustls::pki_types::ServerName;

use super::{ListenerConfig, Problem, TlsFiles, Warning};
use crate::settings::cli::{
    CommandLine, Flags, ForListener, ListenerTlsFlags, TLS_CLIENT_AUTH, TLS_CURVES,
};

/// TLS with the broker.
#[derive(Clone, Debug)]
pub(crate) struct UpstreamTls {
    /// Verifies the broker's certificate, and holds the client certificate for the broker.
    pub certificates: Arc<BrokerTls>,
    /// The name that the broker's certificate must contain; none is the host of the connection.
    pub name: Option<ServerName<'static>>,
}

/// Checks the flags, loads the files for both sides, and adds any problems to `problems`.
pub(super) fn load(
    line: &CommandLine,
    listeners: &mut [ListenerConfig],
    problems: &mut Vec<Problem>,
) -> Option<UpstreamTls> {
    problems.extend(super::tls_rules::violations(line));
    load_clients(line, listeners, problems);
    let (tls, plain) = (upstream(line, problems), line.plain_upstreams_of_mix());
    for (position, listener) in listeners.iter_mut().enumerate() {
        listener.upstream_tls = tls.clone().filter(|_| !plain.contains(&position));
    }
    tls
}

/// Warnings about usable TLS files.
pub(super) fn warnings(
    line: &CommandLine,
    listeners: &[ListenerConfig],
    upstream: Option<&UpstreamTls>,
) -> Vec<Warning> {
    const OLD_ROOT: &str = "a self-signed certificate has X.509 version 1, so it works as a CA, and \
        its owner can sign for any name";
    const NO_NAME: &str = "the certificate has no subject alternative name, and many clients ignore its CN; \
        issue it again with a subjectAltName";
    const OVERDUE: &str = "a revocation list has expired and stays in force; replace it";
    const VERSION_1: &str = "the certificate has X.509 version 1, which some peers refuse; if one does, \
        issue it again with a subjectAltName";

    let flags = &line.flags;
    let mut warnings = Vec::new();
    let mut warn = |flag, hint| warnings.push(Warning::effect(flag, hint));

    let for_clients = || listeners.iter().filter_map(|it| it.tls.as_deref());
    let mut caveats = BTreeSet::from_iter(for_clients().flat_map(ListenerTls::caveats));
    caveats.extend(upstream.and_then(|it| it.certificates.caveat()));
    for caveat in caveats {
        match caveat {
            Caveat::NoAlternativeName => warn(CLIENT_FILES.cert, NO_NAME),
            Caveat::OldClientCa => warn(CLIENT_FILES.ca, OLD_ROOT),
            Caveat::OldBrokerCa => warn(UPSTREAM_FILES.ca, OLD_ROOT),
            Caveat::OverdueRevocationList => warn("--tls-client-crl", OVERDUE),
        }
    }

    if for_clients().any(ListenerTls::presents_version_1) {
        warn(CLIENT_FILES.cert, VERSION_1);
    }
    if upstream.is_some_and(|it| it.certificates.presents_version_1()) {
        warn(UPSTREAM_FILES.cert, VERSION_1);
    }

    if flags.upstream_tls_issuer.is_some() && flags.tls_client_ca.is_empty() {
        let hint = "no client has a verified certificate, so none is issued; add --tls-client-ca";
        warn(ISSUER, hint);
    }
    if line.has_optional_certificates() && flags.upstream_tls_cert.is_some() {
        let hint = "clients without a certificate reach the broker with that of --upstream-tls-cert; make sure \
            that this certificate alone logs nobody in";
        warn("--tls-client-auth optional", hint);
    }

    let mut typed = line.typed.iter();
    let is_typed = typed.any(|given| given.flag == TLS_CLIENT_AUTH && given.is_common());
    let mut tls_listeners = flags.listen.iter().filter(|it| it.uses_tls);
    let lacks_ca = flags.tls_client_ca.is_empty()
        || tls_listeners.any(|it| line.tls_of(it.address).client_ca.is_none());
    if is_typed && flags.tls_client_auth == ClientAuth::Required && lacks_ca {
        let hint = "a listener has no CA for clients, so it admits clients without a certificate; add --tls-client-ca";
        warnings.push(Warning::effect("--tls-client-auth required", hint).certain());
    }

    warnings.extend(line.curve_lists().filter_map(misleading_order));
    warnings.extend(distrusted(flags, listeners, upstream));
    warnings.extend(Warning::of_skipped_sections(&TlsFiles {
        clients: Vec::from_iter(listeners.iter().filter_map(|it| it.tls.clone())),
        upstream: upstream.map(|it| Arc::clone(&it.certificates)),
    }));
    warnings
}

/// In other servers, the order of such a list is a preference.
fn misleading_order(curves: &Curves) -> Option<Warning> {
    let [preferred, earlier] = curves.overtaking()?;
    let hint = format!(
        "the order has no effect, so a client that offers {earlier} and {preferred} gets {preferred}; \
         remove {preferred}, or write it first"
    );
    Some(Warning::effect(&format!("{TLS_CURVES} {curves}"), &hint))
}

/// Warnings about the entries of CA files that sign nothing. Only `--check` lists a whole fleet.
fn distrusted(
    flags: &Flags,
    listeners: &[ListenerConfig],
    upstream: Option<&UpstreamTls>,
) -> Vec<Warning> {
    let clients = listeners.iter().filter_map(|listener| {
        let file = ForListener::of(&flags.tls_client_ca, listener.listen.address).next()?;
        let hints = listener.tls.as_ref()?.distrusted_cas();
        Some(((CLIENT_FILES.ca, file), hints))
    });
    let broker = flags.upstream_tls_ca.iter().filter_map(|file| {
        let hints = upstream?.certificates.distrusted_cas();
        Some(((UPSTREAM_FILES.ca, file), hints))
    });

    let mut warnings = Vec::new();
    for ((flag, file), mut hints) in BTreeMap::from_iter(clients.chain(broker)) {
        if !flags.check && hints.len() > MAX_LOGGED {
            let more = hints.drain(MAX_LOGGED..).len();
            hints.push(format!(
                "{more} more are not trusted to sign; --check names them"
            ));
        }
        let flag = format!("{flag} {}", file.display());
        warnings.extend(hints.iter().map(|hint| Warning::effect(&flag, hint)));
    }
    warnings
}

/// Loads the files for TLS with clients, if both flags are present. Only listeners with the same flags share
/// them, and with them the keys of session tickets.
fn load_clients(line: &CommandLine, listeners: &mut [ListenerConfig], problems: &mut Vec<Problem>) {
    let flags = &line.flags;
    let tickets = match flags.no_tls_tickets {
        true => Tickets::Withheld,
        false => Tickets::Sent,
    };

    let mut loaded: Vec<(ListenerTlsFlags, Option<Arc<ListenerTls>>)> = Vec::new();
    for listener in listeners.iter_mut().filter(|it| it.listen.uses_tls) {
        let wanted = line.tls_of(listener.listen.address);
        let Some(identity) = identity(&wanted.cert, &wanted.key) else {
            continue;
        };

        let client_ca = wanted.client_ca.as_ref();
        let known = loaded.iter().find(|(other, _)| *other == wanted);
        if let Some((_, tls)) = known {
            listener.tls.clone_from(tls);
            continue;
        }

        let files = ListenerTlsFiles {
            identity,
            client_ca: client_ca.cloned(),
            client_auth: wanted.client_auth,
            client_crl: client_ca.and(flags.tls_client_crl.clone()),
            min_version: flags.tls_min_version,
            curves: wanted.curves.clone(),
            max_record: flags.tls_max_record,
            tickets,
        };
        let without_lists = ListenerTlsFiles {
            client_crl: None,
            ..files.clone()
        };

        listener.tls = match ListenerTls::load(files.clone()) {
            Ok(certificates) => Some(Arc::new(certificates)),
            Err(error) if ListenerTls::load(without_lists).is_ok() => {
                let flag = "--tls-client-crl";
                problems.push(Problem::File { flag, error });
                None
            }
            Err(error) => {
                let identity = Some(files.identity);
                let found = file_problems(error, &CLIENT_FILES, identity, files.client_ca);
                problems.extend(found);
                None
            }
        };
        loaded.push((wanted, listener.tls.clone()));
    }
}

/// Loads the files for TLS with the broker, if requested.
fn upstream(line: &CommandLine, problems: &mut Vec<Problem>) -> Option<UpstreamTls> {
    let flags = &line.flags;
    if !line.has_upstream_tls() {
        return None;
    }

    let ca = flags.upstream_tls_ca.as_ref();
    let files = BrokerTlsFiles {
        trust: ca.map_or(TrustedCas::System, |file| TrustedCas::File(file.clone())),
        identity: identity(&flags.upstream_tls_cert, &flags.upstream_tls_key),
        issuer: identity(&flags.upstream_tls_issuer, &flags.upstream_tls_issuer_key),
        min_version: MinVersion::default(),
    };
    let without_issuer = BrokerTlsFiles {
        issuer: None,
        ..files.clone()
    };

    match BrokerTls::load(files.clone()) {
        Ok(certificates) => Some(UpstreamTls {
            certificates: Arc::new(certificates),
            name: flags.upstream_tls_name.clone(),
        }),
        Err(error) if BrokerTls::load(without_issuer).is_ok() => {
            let is_key = files.issuer.is_some_and(|it| it.blames_key(&error));
            let flag = if is_key { ISSUER_KEY } else { ISSUER };
            problems.push(Problem::File { flag, error });
            None
        }
        Err(error) => {
            let found = file_problems(error, &UPSTREAM_FILES, files.identity, ca.cloned());
            problems.extend(found);
            None
        }
    }
}

fn identity(cert: &Option<PathBuf>, key: &Option<PathBuf>) -> Option<IdentityPaths> {
    let (cert, key) = cert.clone().zip(key.clone())?;
    Some(IdentityPaths { cert, key })
}

/// The flags that name the files of one side.
struct FileFlags {
    cert: &'static str,
    key: &'static str,
    ca: &'static str,
}

/// Finds all problems in a set of files after `first` was found, by loading each file on its own.
fn file_problems(
    first: TlsFileError,
    flags: &FileFlags,
    identity: Option<IdentityPaths>,
    ca: Option<PathBuf>,
) -> Vec<Problem> {
    let identity = identity.and_then(|identity| {
        let files = ListenerTlsFiles::new(identity.clone());
        let error = ListenerTls::load(files).err()?;
        let flag = match identity.blames_key(&error) {
            true => flags.key,
            false => flags.cert,
        };
        Some(Problem::File { flag, error })
    });

    let ca = ca.and_then(|file| {
        let files = BrokerTlsFiles {
            trust: TrustedCas::File(file),
            identity: None,
            issuer: None,
            min_version: MinVersion::default(),
        };
        let error = BrokerTls::load(files).err()?;
        let flag = flags.ca;
        Some(Problem::File { flag, error })
    });

    let mut file_problems: Vec<_> = identity.into_iter().chain(ca).collect();
    if first == TlsFileError::NoSystemRoots {
        file_problems.push(Problem::NoSystemRoots(first));
    } else if file_problems.is_empty() {
        // The files have changed in the meantime.
        let flag = flags.cert;
        file_problems.push(Problem::File { flag, error: first });
    }
    file_problems
}

const MAX_LOGGED: usize = 10;
pub(super) const ISSUER: &str = "--upstream-tls-issuer";
pub(super) const ISSUER_KEY: &str = "--upstream-tls-issuer-key";
const CLIENT_FILES: FileFlags = FileFlags {
    cert: "--tls-cert",
    key: "--tls-key",
    ca: "--tls-client-ca",
};
const UPSTREAM_FILES: FileFlags = FileFlags {
    cert: "--upstream-tls-cert",
    key: "--upstream-tls-key",
    ca: "--upstream-tls-ca",
};
