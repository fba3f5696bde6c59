//! Certificates that are replaced while clients are connected.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use super::{SERVER, connect, greet, start};
use crate::generate::{Issued, Valid};
use crate::support::mqtt::{Connect, Version};
use crate::support::{
    AsClient, Certificates, Conversation, HERE, as_server, chain, expect_quiet, field, wait_for,
};

const RELOADS: &str = "sizegate_certificate_reloads_total";
const USABLE: &str = "sizegate_certificate_last_reload_successful";
const SUCCESS: [(&str, &str); 1] = [("result", "success")];
const FAILURE: [(&str, &str); 1] = [("result", "failure")];

/// Replaces a secret as the kubelet does: the files are links into `..data`, which is a link to the current
/// folder.
fn replace(certificates: &Certificates, version: &str, issued: &Issued) {
    let folder = certificates.file(version);
    fs::create_dir(&folder).unwrap();
    issued.write(Path::new(&folder), "tls").unwrap();
    let next = certificates.file("..data_tmp");
    symlink(version, &next).unwrap();
    fs::rename(&next, certificates.file("..data")).unwrap();
}

/// The certificate that a new client receives.
fn current(conversation: &Conversation, certificates: &Certificates) -> Vec<u8> {
    let client = connect(conversation, &AsClient::of(certificates), "localhost");
    client.unwrap().certificate().unwrap()
}

#[test]
fn a_replaced_secret_is_used_for_new_clients_and_a_faulty_one_is_not() {
    let certificates = Certificates::new();
    let issue = || certificates.issue_server(&HERE, Valid::Now);
    let in_file = || chain(&certificates.file("..data/tls.crt"))[0].to_vec();
    replace(&certificates, "1", &issue());
    let files = [
        "--tls-cert",
        "@..data/tls.crt",
        "--tls-key",
        "@..data/tls.key",
    ];
    let flags = [&files[..], &["--reload-interval", "100ms"]].concat();
    let conversation = start(&certificates, &flags);
    let sidecar = &conversation.sidecar;
    let mut client = connect(&conversation, &AsClient::of(&certificates), "localhost").unwrap();
    let mut broker = greet(&conversation, &mut client, &Connect::new(Version::V5, "c"));

    let first = in_file();
    assert_eq!(current(&conversation, &certificates), first);
    let faulty = Issued {
        key: issue().key,
        ..issue()
    };
    replace(&certificates, "2", &faulty);
    sidecar.metric_becomes(RELOADS, &FAILURE, 1.0);
    let error = field(&sidecar.nth_line("certificates not reloaded", 1), "error");
    assert!(error.contains("the private key does not match"), "{error}");
    assert_eq!(current(&conversation, &certificates), first);
    assert_eq!(sidecar.metrics().value(USABLE, &[]), 0.0);
    replace(&certificates, "3", &issue());
    sidecar.metric_becomes(RELOADS, &SUCCESS, 1.0);
    assert_eq!(sidecar.metrics().value(USABLE, &[]), 1.0);
    assert_eq!(current(&conversation, &certificates), in_file());
    assert_ne!(in_file(), first);
    // Each fault is reported once.
    sidecar.metric_becomes(RELOADS, &FAILURE, 1.0);
    expect_quiet(&mut client, &mut broker);
}

#[test]
fn a_hangup_signal_reloads_the_certificates_and_is_always_answered() {
    let certificates = Certificates::new();
    let flags = [&SERVER[..], &["--reload-interval", "0s"]].concat();
    let conversation = start(&certificates, &flags);
    let sidecar = &conversation.sidecar;
    sidecar.signal("HUP");
    sidecar.nth_line("certificates unchanged", 1);
    let first = current(&conversation, &certificates);
    certificates.server("server", &HERE, Valid::Now);
    sidecar.signal("HUP");
    sidecar.nth_line("certificates reloaded", 1);
    assert_ne!(current(&conversation, &certificates), first);
    fs::write(certificates.file("server.crt"), "no certificate").unwrap();
    for count in 1..=2 {
        sidecar.signal("HUP");
        sidecar.nth_line("certificates not reloaded", count);
        assert_eq!(sidecar.metrics().value(USABLE, &[]), 0.0);
    }
    sidecar.metric_becomes(RELOADS, &FAILURE, 1.0);
}

#[test]
fn the_expiry_of_each_certificate_is_a_metric_and_a_warning() {
    const EXPIRY: &str = "sizegate_certificate_expiry_timestamp_seconds";
    let certificates = Certificates::new();
    certificates.server("server", &HERE, Valid::Past);
    let broker = ["--upstream-tls", "--upstream-tls-ca", "@ca.crt"];
    let conversation = start(&certificates, &[&SERVER[..], &broker].concat());
    let sidecar = &conversation.sidecar;
    let line = sidecar.nth_line("certificate expired", 1);
    assert_eq!(field(&line, "role"), "server");
    assert_eq!(field(&line, "file"), certificates.file("server.crt"));
    assert_eq!(field(&line, "not_after"), "2001-09-09T01:46:40Z");
    sidecar.metric_becomes(EXPIRY, &[("role", "server")], 1e9);
    assert!(sidecar.metrics().value(EXPIRY, &[("role", "upstream-ca")]) > 1e9);
    assert_eq!(
        sidecar.metrics().sum(EXPIRY, &[("role", "client-ca")]),
        None
    );
    certificates.server("server", &HERE, Valid::Future);
    sidecar.signal("HUP");
    sidecar.nth_line("certificate not yet valid", 1);
}

#[test]
fn the_last_fifth_of_a_short_life_is_a_metric() {
    let mut params = rcgen::CertificateParams::new(["localhost".to_owned()]).unwrap();
    params.not_before = rcgen::date_time_ymd(1970, 1, 2);
    params.not_after = rcgen::date_time_ymd(1970, 1, 3);
    let key = rcgen::KeyPair::generate().unwrap();
    let certificates = Certificates::new();
    fs::write(
        certificates.file("server.crt"),
        params.self_signed(&key).unwrap().pem(),
    )
    .unwrap();
    fs::write(certificates.file("server.key"), key.serialize_pem()).unwrap();

    let sidecar = start(&certificates, &SERVER).sidecar;
    sidecar.nth_line("certificate expired", 1);
    let name = "sizegate_certificate_expires_soon_timestamp_seconds";
    assert_eq!(
        sidecar.metrics().value(name, &[("role", "server")]),
        86_400.0 + 69_120.0
    );
}

#[test]
fn a_fresh_certificate_of_one_day_is_less_urgent_than_an_old_one_with_six_days_left() {
    const DAY: u64 = 86_400;
    let now = UNIX_EPOCH.elapsed().unwrap().as_secs();
    let certificates = Certificates::new();
    let key = rcgen::KeyPair::generate().unwrap();
    fs::write(certificates.file("server.key"), key.serialize_pem()).unwrap();
    let issue = |file, start, end| {
        let date = |seconds| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(seconds);
        let mut params = rcgen::CertificateParams::new(["localhost".to_owned()]).unwrap();
        params.not_before = date(start);
        params.not_after = date(end);
        fs::write(
            certificates.file(file),
            params.self_signed(&key).unwrap().pem(),
        )
        .unwrap();
    };
    issue("server.crt", now, now + DAY);
    issue("old.crt", now - 84 * DAY, now + 6 * DAY);

    let listeners = [
        "--listen",
        "tls://127.0.0.1:0",
        "--listen",
        "tls://0.0.0.0:0",
    ];
    let flags = certificates.flags(&[&SERVER[..], &listeners].concat());
    let [cert, key] =
        ["old.crt", "server.key"].map(|file| format!(":0={}", certificates.file(file)));
    let second = ["--tls-cert", &cert, "--tls-key", &key];
    let sidecar = Conversation::start(&[&flags[..], &second].concat()).sidecar;
    let expect = |gauge, seconds: u64| {
        let name = format!("sizegate_certificate_{gauge}_timestamp_seconds");
        sidecar.metric_becomes(&name, &[("role", "server")], seconds as f64);
    };
    expect("expiry", now + DAY);
    expect("expires_soon", now - DAY);
    expect("urgent_expiry", now + 6 * DAY);

    issue("old.crt", now, now + 90 * DAY);
    sidecar.signal("HUP");
    expect("urgent_expiry", now + DAY);
}

#[test]
fn a_fresh_certificate_that_ends_with_its_old_issuer_expires_soon_with_that_issuer() {
    use rcgen::{CertificateParams, DnType, Issuer, KeyPair, date_time_ymd};
    let key = KeyPair::generate().unwrap();
    let [issuer, own] = [("issuer", 1), ("own", 10)].map(|(name, first_day)| {
        let mut params = CertificateParams::new(["localhost".to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_before = date_time_ymd(1970, 1, first_day);
        params.not_after = date_time_ymd(1970, 1, 11);
        params
    });
    let above = issuer.self_signed(&key).unwrap().pem();
    let own = own
        .signed_by(&key, &Issuer::new(issuer, &key))
        .unwrap()
        .pem();
    let certificates = Certificates::new();
    fs::write(certificates.file("server.crt"), own + &above).unwrap();
    fs::write(certificates.file("server.key"), key.serialize_pem()).unwrap();

    let sidecar = start(&certificates, &SERVER).sidecar;
    sidecar.nth_line("certificate expired", 1);
    let name = "sizegate_certificate_expires_soon_timestamp_seconds";
    assert_eq!(
        sidecar.metrics().value(name, &[("role", "server")]),
        8.0 * 86_400.0
    );
}

#[test]
fn replaced_cas_apply_to_new_clients_and_new_broker_connections() {
    let certificates = Certificates::new();
    let cas = [
        "--tls-client-ca",
        "@both.crt",
        "--upstream-tls",
        "--upstream-tls-ca",
        "@both.crt",
    ];
    let use_ca = |name: &str| {
        let next = certificates.file("next.crt");
        fs::copy(certificates.file(name), &next).unwrap();
        fs::rename(&next, certificates.file("both.crt")).unwrap();
    };
    use_ca("ca.crt");
    let interval = ["--reload-interval", "100ms"];
    let conversation = start(&certificates, &[&SERVER[..], &cas, &interval].concat());
    // Whether a client and a broker with these certificates are accepted.
    let are_accepted = |client: &str, broker: &str| {
        let client = AsClient::with(&certificates, client).tls_12();
        let Ok(mut client) = connect(&conversation, &client, "localhost") else {
            return [false; 2];
        };
        client.send(Connect::new(Version::V311, "c").encode());
        let [cert, key] = ["crt", "key"].map(|kind| certificates.file(&format!("{broker}.{kind}")));
        let broker = conversation
            .broker
            .accept()
            .secure_client(as_server(&cert, &key, None));
        [true, broker.is_ok()]
    };
    assert_eq!(are_accepted("stranger", "server"), [false; 2]);
    assert_eq!(are_accepted("alice", "stranger-server"), [true, false]);
    use_ca("stranger-ca.crt");
    wait_for("both sides have reloaded their CA", || {
        (conversation.sidecar.metrics().sum(RELOADS, &SUCCESS) == Some(2.0)).then_some(())
    });
    assert_eq!(are_accepted("alice", "server"), [false; 2]);
    assert_eq!(are_accepted("stranger", "stranger-server"), [true; 2]);
}

#[test]
#[cfg(target_os = "linux")]
fn the_metric_shows_the_first_ca_of_all_listeners_to_expire() {
    for names in [["old.crt", "ca.crt"], ["ca.crt", "old.crt"]] {
        let certificates = Certificates::new();
        certificates.server("old", &HERE, Valid::Past);
        let [first, second] = names.map(|name| certificates.file(name));
        let second = format!("127.0.0.2:0={second}");
        let listeners = [
            "--listen",
            "tls://127.0.0.1:0",
            "--listen",
            "tls://127.0.0.2:0",
        ];
        let cas = ["--tls-client-ca", &first, "--tls-client-ca", &second];
        let flags = [&certificates.flags(&SERVER)[..], &listeners, &cas].concat();
        let sidecar = Conversation::start(&flags).sidecar;
        let name = "sizegate_certificate_expiry_timestamp_seconds";
        let expiry = || sidecar.metrics().value(name, &[("role", "client-ca")]);
        sidecar.nth_line("certificate expired", 1);
        assert_eq!(expiry(), 1e9, "{names:?}");
        certificates.server("old", &HERE, Valid::Now);
        sidecar.signal("HUP");
        sidecar.nth_line("certificates reloaded", 1);
        assert!(expiry() > 1e9, "{names:?}");
    }
}

#[test]
fn a_revocation_list_that_expires_in_use_is_logged_and_a_replaced_one_is_not() {
    let certificates = Certificates::new();
    let end = UNIX_EPOCH.elapsed().unwrap().as_secs() + 3;
    certificates.revocation_lists("crl", &[end, 1]);
    let flags = [
        "--tls-client-ca",
        "@ca.crt",
        "--tls-client-crl",
        "@crl",
        "--reload-interval=0s",
    ];
    let conversation = start(&certificates, &[&SERVER[..], &flags].concat());
    let (sidecar, metric) = (
        &conversation.sidecar,
        "sizegate_certificate_expiry_timestamp_seconds",
    );
    sidecar.metric_becomes(metric, &[("role", "client-crl")], end as f64);
    let line = sidecar.nth_line("revocation list expired", 1);
    assert!(field(&line, "not_after").starts_with('2'), "{line}");
}

#[test]
fn an_expired_ca_counts_if_its_file_has_no_other_chain_or_has_not_changed_since() {
    use rcgen::{
        BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, date_time_ymd,
    };
    let params = |end: u64| {
        let mut params = CertificateParams::default();
        params
            .distinguished_name
            .push(DnType::CommonName, end.to_string());
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_after = date_time_ymd(1970, 1, 1) + Duration::from_secs(end);
        params
    };
    let key = || KeyPair::generate().unwrap();
    let root = |end| CertifiedIssuer::self_signed(params(end), key()).unwrap();
    let chain = |root_end, end| {
        let root = root(root_end);
        root.pem() + &params(end).signed_by(&key(), &root).unwrap().pem()
    };
    let [past, late, later] = [1_000_000_000, 4_000_000_000, 5_000_000_000];
    let name = "sizegate_certificate_expiry_timestamp_seconds";
    let start_with = |certificates: &Certificates, bundle: &str| {
        fs::write(certificates.file("bundle"), bundle).unwrap();
        let cas = [
            "--tls-client-ca",
            "@bundle",
            "--upstream-tls",
            "--upstream-tls-ca",
            "@bundle",
        ];
        start(certificates, &[&SERVER[..], &cas].concat()).sidecar
    };
    let expect = |sidecar: &support::Sidecar, expected: u64| {
        for role in ["client-ca", "upstream-ca"] {
            sidecar.metric_becomes(name, &[("role", role)], expected as f64);
        }
    };
    for (bundle, expected) in [
        (
            root(later).pem() + &root(past).pem() + &root(late).pem(),
            late,
        ),
        (root(past).pem(), past),
        (chain(late, past), past),
        (chain(past, late), past),
    ] {
        expect(&start_with(&Certificates::new(), &bundle), expected);
    }

    let certificates = Certificates::new();
    // On a slow machine, the CA may have expired before sizegate has started. Then it gets more time.
    let (sidecar, bundle, end) = [2, 20, 100]
        .into_iter()
        .find_map(|seconds| {
            let end = UNIX_EPOCH.elapsed().unwrap().as_secs() + seconds;
            let bundle = root(end).pem() + &root(late).pem();
            let sidecar = start_with(&certificates, &bundle);
            (UNIX_EPOCH.elapsed().unwrap().as_secs() < end).then_some((sidecar, bundle, end))
        })
        .unwrap();
    sidecar.nth_line("certificate expired", 2);
    certificates.server("server", &HERE, Valid::Now);
    sidecar.signal("HUP");
    sidecar.nth_line("certificate expired", 4);
    expect(&sidecar, end);
    fs::write(certificates.file("bundle"), bundle + &root(later).pem()).unwrap();
    sidecar.signal("HUP");
    expect(&sidecar, late);
}
