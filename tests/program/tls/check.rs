//! `--check` with TLS flags reports all problems.

use crate::generate::Valid;
use crate::support::{Certificates, program};

/// The exit code and the lines that `--check` prints.
fn check(certificates: &Certificates, flags: &[&'static str]) -> (Option<i32>, Vec<String>) {
    let mut program = program();
    let listen = match flags.contains(&"--tls-cert") {
        true => "tls://127.0.0.1:0",
        false => "127.0.0.1:0",
    };
    program.args(["--listen", listen, "--upstream", "broker:1", "--check"]);
    let output = program.args(certificates.flags(flags)).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let folder = certificates.file("");
    let lines = text.lines().map(|line| line.trim().replace(&folder, "@"));
    (output.status.code(), lines.collect())
}

#[test]
fn valid_files_are_in_the_report_also_if_they_have_expired() {
    let certificates = Certificates::new();
    certificates.server("server", &["localhost"], Valid::Past);
    let flags = [
        ["--tls-cert", "@server.crt"],
        ["--tls-key", "@server.key"],
        ["--tls-client-ca", "@ca.crt"],
        ["--tls-min-version", "1.3"],
        ["--upstream-tls-ca", "@ca.crt"],
        ["--upstream-tls-name", "broker.example"],
        ["--upstream-tls-cert", "@alice.crt"],
        ["--upstream-tls-key", "@alice.key"],
    ];
    let (code, report) = check(
        &certificates,
        &[&["--upstream-tls"], &flags.concat()[..]].concat(),
    );
    assert_eq!(code, Some(0), "{report:?}");
    for flag in flags {
        assert!(report.contains(&flag.join(" ")), "{flag:?}: {report:#?}");
    }
}

#[test]
fn each_problem_of_the_tls_flags_is_one_line() {
    let certificates = Certificates::new();
    let as_well = |flag: &str, value: &str, other: &str| {
        format!("sizegate: {flag} \"{value}\": expected {other} as well")
    };
    for (flags, problems) in [
        (
            &["--tls-cert", "@server.crt", "--tls-key", "@alice.key", "--tls-client-ca", "@absent.crt"][..],
            vec![
                "sizegate: --tls-key @alice.key: the private key does not match the first certificate in "
                    .to_owned(),
                "sizegate: --tls-client-ca @absent.crt: no such file".to_owned(),
            ],
        ),
        (
            &["--upstream-tls", "--upstream-tls-ca", "@ca.key"],
            vec!["sizegate: --upstream-tls-ca @ca.key: no certificate found".to_owned()],
        ),
        (
            &["--tls-cert", "@server.crt"],
            vec![as_well("--tls-cert", "@server.crt", "--tls-key")],
        ),
        (
            &["--tls-client-ca", "@ca.crt", "--tls-min-version", "1.3"],
            vec![
                as_well("--tls-client-ca", "@ca.crt", "--tls-cert"),
                as_well("--tls-min-version", "1.3", "--tls-cert"),
            ],
        ),
        (
            &["--tls-curves", "X25519"],
            vec![as_well("--tls-curves", "X25519", "--tls-cert")],
        ),
        (
            &["--upstream-tls-ca", "@ca.crt", "--upstream-tls-name", "a.example", "--upstream-tls-cert", "@ca.crt"],
            vec![
                as_well("--upstream-tls-cert", "@ca.crt", "--upstream-tls-key"),
                as_well("--upstream-tls-ca", "@ca.crt", "--upstream-tls"),
                as_well("--upstream-tls-name", "a.example", "--upstream-tls"),
                as_well("--upstream-tls-cert", "@ca.crt", "--upstream-tls"),
            ],
        ),
        (
            &["--upstream", "-broker:1", "--upstream-tls", "--upstream-tls-ca", "@ca.crt"],
            vec!["sizegate: --upstream \"broker:1 -broker:1\": expected one".to_owned(), "sizegate: --upstream \"-broker:1\": expected a host name that a certificate can".to_owned()],
        ),
        (
            &["--tls-cert", "@server.crt", "--tls-key", "@server.key", "--tls-client-ca", "@ca.crt", "--tls-client-crl", "@ca.crt"],
            vec!["sizegate: --tls-client-crl @ca.crt: no revocation list found".to_owned()],
        ),
        (
            &["--upstream-tls", "--upstream-tls-ca", "@ca.crt", "--upstream-tls-issuer", "@alice.crt", "--upstream-tls-issuer-key", "@alice.key"],
            vec!["sizegate: --upstream-tls-issuer @alice.crt: the first certificate is not a CA".to_owned()],
        ),
        (
            &["--tls-client-crl", "@crl", "--upstream-tls-issuer", "@ca.crt"],
            vec![
                as_well("--tls-client-crl", "@crl", "--tls-client-ca"),
                as_well("--upstream-tls-issuer", "@ca.crt", "--upstream-tls-issuer-key"),
                as_well("--upstream-tls-issuer", "@ca.crt", "--upstream-tls"),
            ],
        ),
        (
            &["--reload-interval", "99ms"],
            vec!["sizegate: --reload-interval \"99ms\": expected 0s to reload only after SIGHUP".to_owned()],
        ),
    ] {
        let (code, lines) = check(&certificates, flags);
        assert_eq!((code, lines.len()), (Some(78), problems.len()), "{lines:#?}");
        for (line, problem) in lines.iter().zip(&problems) {
            assert!(line.starts_with(problem), "{line}, not {problem}");
        }
    }
}

#[test]
fn a_certificate_without_an_alternative_name_is_a_warning() {
    let (code, lines) = check(
        &Certificates::new(),
        &["--tls-cert", "@alice.crt", "--tls-key", "@alice.key"],
    );
    assert_eq!(code, Some(0));
    assert!(
        lines
            .iter()
            .any(|it| it.starts_with("warning: --tls-cert") && it.contains("subjectAltName")),
        "{lines:?}"
    );
}

#[test]
fn each_entry_that_cannot_sign_is_named() {
    let certificates = Certificates::new();
    let read = |name| std::fs::read_to_string(certificates.file(name)).unwrap();
    let mut all = read("ca.crt");
    for position in 2..=20 {
        certificates.client("device", &format!("CN=d{position}"), Valid::Now);
        all += &read("device.crt");
    }
    std::fs::write(certificates.file("all"), all).unwrap();
    for flag in ["--tls-client-ca", "--upstream-tls-ca"] {
        let side = if flag == "--tls-client-ca" {
            &super::SERVER[..]
        } else {
            &["--upstream-tls"]
        };
        let (code, mut lines) = check(&certificates, &[side, &[flag, "@all"]].concat());
        lines.retain(|it| it.contains("not trusted to sign"));
        assert_eq!((code, lines.len()), (Some(0), 19));
        assert!(
            lines[18].starts_with(&format!("warning: {flag} @all: certificate 20 (CN=d20)")),
            "{lines:?}"
        );
    }
}

#[test]
fn optional_certificates_need_a_ca_and_warn_of_a_shared_certificate() {
    let certificates = Certificates::new();
    let optional = [&super::SERVER[..], &["--tls-client-auth", "optional"]].concat();
    let problem = "sizegate: --tls-client-auth \"optional\": expected --tls-client-ca as well";
    let expected = (Some(78), vec![problem.to_owned()]);
    assert_eq!(check(&certificates, &optional), expected);

    let flags = "--tls-client-ca @ca.crt --upstream-tls --upstream-tls-ca @ca.crt \
                 --upstream-tls-cert @alice.crt --upstream-tls-key @alice.key";
    let flags = [optional, Vec::from_iter(flags.split(' '))].concat();
    let (code, report) = check(&certificates, &flags);
    let warning = "warning: --tls-client-auth optional: clients without a certificate";
    assert!(
        code == Some(0) && report.iter().any(|it| it.starts_with(warning)),
        "{report:#?}"
    );
}

#[test]
fn optional_certificates_warn_of_a_pattern_that_a_typed_name_can_match() {
    let certificates = Certificates::new();
    let rules = "--tls-client-ca @ca.crt --limit user:*O=Acme=1Mi --limit user:O=Acme*=2Mi --limit user:a*=1Mi \
                 --group v/g=*OU=cameras --rate user:*O=Acme=5msg/s --tls-client-auth";
    let open = [
        "--group v/g=*OU=cameras",
        "--limit user:*O=Acme=1Mi",
        "--rate user:*O=Acme=5msg/s",
    ];
    for (mode, expected) in [("optional", &open[..]), ("required", &[])] {
        let flags = [
            &super::SERVER[..],
            &Vec::from_iter(rules.split(' ')),
            &[mode],
        ]
        .concat();
        let (code, report) = check(&certificates, &flags);
        let warned = report.iter().filter_map(|it| {
            it.strip_prefix("warning: ")?
                .split_once(": with --tls-client-auth")
        });
        let warned = Vec::from_iter(warned.map(|(flag, _)| flag));
        assert_eq!((code, &warned[..]), (Some(0), expected), "{report:#?}");
    }
}

#[test]
fn required_certificates_need_a_ca() {
    let certificates = Certificates::new();
    for (flags, fails) in [
        (&[][..], false),
        (&["--tls-client-auth=required"], true),
        (
            &["--tls-client-auth=required", "--tls-client-ca", "@ca.crt"],
            false,
        ),
    ] {
        let (code, report) = check(&certificates, &[&super::SERVER[..], flags].concat());
        let error = "--tls-client-auth required: a listener has no CA";
        assert_eq!(
            (code, report.concat().contains(error)),
            (Some(if fails { 78 } else { 0 }), fails),
            "{report:#?}"
        );
    }
}

#[test]
fn a_ca_without_its_first_dash_is_a_warning_that_fails_a_strict_check() {
    let certificates = Certificates::new();
    let flags = [&super::SERVER[..], &["--tls-client-ca", "@ca.crt"]].concat();
    let strict = [&flags[..], &["--strict"]].concat();
    assert_eq!(check(&certificates, &strict).0, Some(0));
    let running = super::start(
        &certificates,
        &[&flags[..], &["--reload-interval=0s"]].concat(),
    );

    let ca = std::fs::read_to_string(certificates.file("ca.crt")).unwrap();
    std::fs::write(certificates.file("ca.crt"), ca[1..].to_owned() + &ca).unwrap();
    for (flags, expected) in [(&flags, 0), (&strict, 78)] {
        let (code, lines) = check(&certificates, flags);
        let is_named = |line: &String| line.contains("@ca.crt: the section at line 2 is skipped");
        assert!(
            code == Some(expected) && lines.iter().any(is_named),
            "{lines:?}"
        );
    }

    running.sidecar.signal("HUP");
    running.sidecar.nth_line("PEM section skipped", 1);
    crate::verify::expect(&running.sidecar, "tls", "unknown in ");
    let restarted = super::start(&certificates, &flags);
    restarted.sidecar.nth_line("PEM section skipped", 1);
}
