//! Checks the files as they are on the disk, because a restart would read these, and the dates of the certificates in use.

use std::collections::BTreeSet;
use std::time::SystemTime;

use certs::CertificateRole;
use policy::Policy;

use super::{Check, CheckTopic};
use crate::settings::cli::CommandLine;
use crate::settings::config::{Expiry, TlsFiles, limits_file};

/// A finding if the limits file is not in force.
pub(super) fn check_limits(line: Option<&CommandLine>, policy: &Policy) -> Option<Check> {
    let in_force = policy.provenance();
    let (line, path) = line.zip(in_force.path.as_deref())?;
    let text = limits_file::contents(path);
    if text.as_ref().ok() == in_force.file.as_ref() {
        return None;
    }
    Some(match limits_file::first_problem(line, &text) {
        Some(fault) => CheckTopic::Limits.fail(
            format!("the limits file is faulty and was not reloaded: {fault}"),
            CORRECT,
        ),
        None => CheckTopic::Limits.fail(
            format!(
                "the limits file {} has changed, and is not reloaded yet",
                path.display()
            ),
            "Send SIGHUP, or wait for --reload-interval.",
        ),
    })
}

/// Empty on a site without TLS files.
pub(super) fn check_tls(files: &TlsFiles, now: SystemTime) -> Vec<Check> {
    let clients = files.clients.iter().filter_map(|it| it.fault());
    let faults = clients.chain(files.upstream.as_deref().and_then(|tls| tls.fault()));
    let faults = BTreeSet::from_iter(faults.map(|it| format!("a TLS file is faulty: {it}")));
    let mut checks = Vec::new();
    for fault in faults {
        checks.push(CheckTopic::Tls.fail(fault, CORRECT));
    }

    for skipped in files.skipped() {
        let text = format!("in {}, {}", skipped.file.display(), skipped.hint);
        checks.push(CheckTopic::Tls.unknown(text));
    }

    let lifetimes = files.lifetimes(now);
    for own in &lifetimes {
        let mut of_file = lifetimes
            .iter()
            .filter(|other| (other.role, &other.file) == (own.role, &own.file));
        let is_bundle = matches!(
            own.role,
            CertificateRole::ClientCa | CertificateRole::UpstreamCa
        );
        let has_successor = is_bundle && of_file.clone().any(|other| other.not_after > now);
        let expiry = Expiry::of(own, now);
        let mut text = expiry.text(own);
        if !is_bundle && of_file.next() != Some(own) {
            text += "; it is the issuer of the first one";
        }

        checks.push(match expiry {
            Expiry::Distant => continue,
            Expiry::Soon => CheckTopic::Tls.note(text).advise(RENEW),
            Expiry::Past if has_successor => CheckTopic::Tls
                .note(text)
                .advise("Other CAs in that file are valid. If no peer needs this one, remove it."),
            Expiry::Past => CheckTopic::Tls.fail(text, RENEW),
            Expiry::NotYetValid => CheckTopic::Tls.fail(
                text,
                "Check the clock, or use the earlier certificate until then.",
            ),
        });
    }

    let lists = files.revocation_lists().filter(|it| it.not_after < now);
    for file in BTreeSet::from_iter(lists.map(|it| it.file)) {
        let text = format!(
            "a revocation list in {} has expired, and stays in force",
            file.display()
        );
        checks.push(CheckTopic::Tls.note(text).advise(RENEW));
    }

    if checks.is_empty() && !lifetimes.is_empty() {
        checks
            .push(CheckTopic::Tls.ok("the TLS files are usable, and their certificates are valid"));
    }
    checks
}

const CORRECT: &str = "Correct the file and send SIGHUP. Until then, a restart would fail.";
const RENEW: &str = "Renew it, and send SIGHUP or wait for --reload-interval.";
