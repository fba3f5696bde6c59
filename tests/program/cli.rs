//! The command line: standard output, standard error, and the exit code.

use std::process::{Output, Stdio};

use crate::support::program;

const ADDRESSES: [&str; 2] = ["--listen=192.0.2.1:1884", "--upstream=192.0.2.2:1883"];

fn run(arguments: &[&str]) -> Output {
    let mut program = program();
    program.args(arguments).stdin(Stdio::null());
    program.output().unwrap()
}

#[test]
fn results_are_on_standard_output_and_errors_on_standard_error() {
    let version = format!("sizegate {}", env!("CARGO_PKG_VERSION"));
    let invalid = ["--max-message-size=15", "--threads=0"];
    for (arguments, code, text) in [
        (&["--version"][..], 0, &*version),
        (&["version"], 0, &*version),
        (&["--help"], 0, "Usage: sizegate"),
        (&[], 64, "sizegate: --listen is missing: "),
        (
            &["--no-such-flag"],
            64,
            "sizegate: unknown flag \"--no-such-flag\"",
        ),
        // Neither address belongs to this machine: starting with them would fail.
        (
            &[&ADDRESSES[..], &["--check"]].concat(),
            0,
            "flags in effect:",
        ),
        (
            &[&ADDRESSES[..], &invalid, &["--check"]].concat(),
            78,
            "sizegate: --",
        ),
        (&[&ADDRESSES[..], &invalid].concat(), 78, "sizegate: --"),
        (&ADDRESSES, 1, "sizegate: cannot listen on 192.0.2.1:1884"),
    ] {
        let output = run(arguments);
        let (said, silent) = match code {
            0 => (&output.stdout, &output.stderr),
            _ => (&output.stderr, &output.stdout),
        };
        let said = String::from_utf8_lossy(said);
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {said}");
        assert!(said.starts_with(text), "{arguments:?}: {said}");
        assert!(silent.is_empty(), "{arguments:?}");
    }
}

#[test]
fn the_help_and_a_bare_sizegate_propose_the_command_of_the_readme() {
    let readme = include_str!("../../README.md");
    let help = String::from_utf8(run(&["--help"]).stdout).unwrap();
    let first_screen = help.lines().take(24).collect::<Vec<_>>().join("\n");
    let proposal = String::from_utf8(run(&[]).stderr).unwrap();
    for flag in ["--listen 127.0.0.1:1883", "--upstream 127.0.0.1:1884"] {
        for text in [readme, &first_screen, &proposal] {
            assert!(text.contains(flag), "{flag}: {text}");
        }
    }
    let limits = "--max-message-size 1Mi --limit 'address:backup/#=8Mi'";
    assert!(readme.contains(limits));
    assert!(first_screen.contains(limits));
    for command in ["sizegate top", "sizegate suggest", "sizegate explain"] {
        assert!(first_screen.contains(command), "{first_screen}");
    }
}

#[test]
fn help_into_a_closed_pipe_succeeds() {
    let mut program = program();
    program
        .arg("--help")
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = program.spawn().unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().unwrap();
    assert_eq!((output.status.code(), output.stderr), (Some(0), Vec::new()));
}

#[test]
fn a_check_warns_of_addresses_that_match_no_mqtt_topic() {
    let rules = [
        "--limit=address:a+b=1Ki",
        "--receive-limit=user:alice,address:a/#/b=1Ki",
        "--limit=address:sensors/#=1Ki",
    ];
    for (protocol, expected) in [("mqtt", 2), ("amqp091", 1)] {
        let protocol = format!("--protocol={protocol}");
        let output = run(&[&ADDRESSES[..], &rules, &["--check", &protocol]].concat());
        let report = String::from_utf8(output.stdout).unwrap();
        let warnings = report
            .lines()
            .filter(|line| line.starts_with("warning: --") && line.contains("MQTT topic"));
        assert_eq!(warnings.count(), expected, "{protocol}: {report}");
    }
}

#[test]
fn check_shows_that_unknown_protocols_are_closed_only_if_they_are() {
    for (flag, closes) in [
        ("--no-advertise", false),
        ("--dry-run", false),
        ("--on-unknown=close", true),
        ("--max-message-size=1Mi", true),
    ] {
        let report = String::from_utf8(run(&["--check", flag]).stdout).unwrap();
        assert_eq!(report.contains("--on-unknown close"), closes, "{report}");
        assert_eq!(
            report.contains("unknown protocol are forwarded"),
            !closes,
            "{report}"
        );
    }
}

#[test]
fn an_upstream_that_is_reached_in_two_ways_is_a_warning() {
    for (flags, expected) in [
        (
            "--upstream mqtt://127.0.0.1:3 --upstream mqtts://localhost:3",
            Some("TLS"),
        ),
        (
            "--upstream 127.0.0.1:3 --send-proxy-protocol :2=v2",
            Some("a PROXY header"),
        ),
        (
            "--upstream mqtt://127.0.0.1:3 --upstream mqtts://localhost:4 --send-proxy-protocol :2=v2",
            None,
        ),
    ] {
        let output = program()
            .args(["--check", "--listen=:1", "--listen=:2"])
            .args(flags.split(' '))
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        let text = String::from_utf8(output.stdout).unwrap();
        let found = text
            .split_once("both with and without ")
            .and_then(|(_, rest)| rest.split(',').next());
        assert_eq!(found, expected, "{text}");
    }
}

#[test]
fn a_guess_leads_to_the_right_form_and_an_error_names_the_wrong_argument() {
    for (words, advice) in [
        ("clients", "did you mean sizegate top?"),
        ("connections", "did you mean sizegate top?"),
        ("--web 127.0.0.1:8080", "did you mean --live?"),
        ("dashboard", "did you mean --live?"),
        ("top --once clients 1883", "argument \"clients\""),
        ("top --filter x 1883 users", "argument \"users\""),
        ("top 1883 1884", "argument \"1884\""),
        ("verify --allow-port 1 ports 1883", "argument \"ports\""),
        ("plan 1883 new", "\"new\": expected the limits file first"),
        ("plan 1883 -", "\"-\": expected the limits file first"),
        ("plan old new 1883", "argument \"new\""),
    ] {
        let output = program().args(words.split(' ')).output().unwrap();
        let text = String::from_utf8(output.stderr).unwrap();
        assert!(text.contains(advice), "{words}: {text}");
        assert_eq!(output.status.code(), Some(64), "{words}");
    }
}

#[test]
fn a_malformed_address_is_named_and_is_a_usage_error() {
    for words in [
        &["suggest", ""][..],
        &["top", "clients"],
        &["plan", "-", "x"],
    ] {
        let output = program().args(words).output().unwrap();
        let text = String::from_utf8(output.stderr).unwrap();
        assert!(
            text.contains(&format!("{:?}", words.last().unwrap())),
            "{text}"
        );
        assert_eq!(output.status.code(), Some(64), "{words:?}");
    }
}
