//! A guessed command, flag or selector leads to the one that was meant.

use super::input::{check, output};
use crate::settings::cli::flags;

#[test]
fn the_short_help_fits_a_screen_and_names_exactly_the_flags_that_exist() {
    let (_, summary) = output("-h");
    for command in [
        "--check", "top", "suggest", "plan", "explain", "verify", "snapshot",
    ] {
        let (code, text) = output(&format!("{command} -h"));
        assert!(code == 0 && text.lines().count() <= 50, "{text}");
        assert!(summary.contains(&format!(" {command} ")));
    }
    assert!(summary.lines().all(|line| line.len() <= 80), "{summary}");
    let (_, lists) = summary.split_once("Main flags:").unwrap();
    let words = lists
        .lines()
        .filter(|it| it.starts_with(' '))
        .flat_map(str::split_whitespace);
    let mut named = Vec::from_iter(words.filter(|it| it.starts_with("--")));
    let mut all = Vec::from_iter(flags().iter().map(|it| it.name));
    named.sort_unstable();
    all.sort_unstable();
    assert_eq!(named, all);
    assert_eq!(output("-h --help"), output("--help"));
}

#[test]
fn the_short_help_explains_how_to_stop_a_client_and_names_the_manual() {
    let (_, summary) = output("-h");
    for text in [
        "\n  --rate RULE ",
        "\n  --deny SELECTORS ",
        "docs/README.md",
    ] {
        assert!(summary.contains(text), "{text}: {summary}");
    }
}

#[test]
fn a_guess_gets_one_line_with_the_command_signal_or_flag_that_was_meant() {
    for (line, advice) in [
        ("sugest --from a.json", "mean sizegate suggest?"),
        ("help verfy", "mean sizegate verify?"),
        ("Explian user:a", "mean sizegate explain?"),
        ("snap", "mean sizegate snapshot?"),
        ("status", "mean sizegate top?"),
        ("--top", "mean sizegate top?"),
        ("reload", "SIGHUP"),
        ("relaod", "SIGHUP"),
        ("stop", "SIGTERM"),
        ("verison", "mean --version?"),
        ("chekc", "mean --check?"),
        ("--config a.yaml", "mean --limits-file?"),
        ("--config=a.yaml", "mean --limits-file?"),
        ("--verbose", "mean --log-level debug?"),
        ("--verbos", "mean --log-level debug?"),
        ("-v", "mean --log-level debug?"),
        ("top --jsno", "mean --json?"),
        ("suggest --sinse=1d", "mean --since?"),
        ("plan a --strikt", "mean --strict?"),
        ("verify --port 1", "mean --allow-port?"),
        ("snapshot --verbose", "snapshot has only --help"),
        ("explain --runing user:a", "mean --running?"),
        ("explain user:a :1", "add --running"),
        ("explain --running --dry-run user:a", "either --running or"),
        ("explain user:a topic:b", "write user:a,address:b"),
        ("explain exchange:shop", "write address:shop/KEY"),
        ("explain network:10.0.0.1", "write peer:10.0.0.1"),
        ("explain network:10.0.0.0/8", "not an IP address"),
        ("explain user:a 1883", "add --running"),
        ("--reload=5s", "--reload-interval? SIGHUP"),
        ("--tls-reload-interval=5s", "mean --reload-interval?"),
        ("--mqtt-max-message-size=1Mi", "mean --max-message-size?"),
        ("--upstream-tls-min-version=1.3", "lists those that exist"),
        ("--list=:1", "mean --listen?"),
        ("--debug", "--debug-for"),
        ("--host=b", "mean --upstream?"),
        ("--certfile=a.crt", "mean --tls-cert?"),
        ("--key-file=a.key", "mean --tls-key?"),
        ("--crlfile=a.crl", "mean --tls-client-crl?"),
        ("--cafile ca.crt", "mean --tls-client-ca? To verify the"),
        ("--cfile=a", "mean --limits-file?"),
        ("profile", "or a command as the first word"),
        ("ls", "mean sizegate top?"),
        ("restart", "service manager"),
        ("banana", "or a command as the first word"),
    ] {
        let (code, text) = output(line);
        assert_eq!((code, text.lines().count()), (64, 1), "{line}: {text}");
        assert!(text.contains(advice), "{line}: {text}");
    }
    assert!(!check("--verbose").1.contains("--log-level"));
    assert!(output("explain user:a").1.contains("--running"));
}

#[test]
fn the_error_for_a_guessed_selector_spells_a_valid_rule() {
    for (flag, typed, meant) in [
        ("--limit", "topic:a/#=8Mi", "'address:a/#=8Mi'"),
        ("--limit", "user:a,queue:q=1Ki", "user:a,address:/q=1Ki"),
        ("--limit", "queue://q=1Ki", "address:queue://q=1Ki"),
        ("--limit", "exchange:x=1Ki", "'address:x/#=1Ki'"),
        ("--limit", "exchange:x,key:k=1Ki", "address:x/k=1Ki"),
        ("--limit", "User:a,adress:b=0", "user:a,address:b=0"),
        ("--receive-limit", "topics:a=1Ki", "address:a=1Ki"),
        ("--rate", "network:10.0.0.0/8=0", "peer:10.0.0.0/8=0"),
        ("--limit", "addr:10.0.0.1=1Ki", "peer:10.0.0.1=1Ki"),
        ("--connections", "host:::1=5", "peer:::1=5"),
        ("--on-oversize-for", "username:a=close", "user:a=close"),
        ("--no-advertise-to", "client_id:a", "client:a"),
        ("--debug-for", "user:CN=a,ip:::1", "user:CN=a,peer:::1"),
    ] {
        let [typed, meant] = [typed, meant].map(|rule| format!("{flag} {rule}"));
        for (code, text) in [output(&format!("--check {typed}")), check(&typed)] {
            assert!(
                code == 78 && text.ends_with(&format!("write {meant}")),
                "{text}"
            );
        }
        assert!(check(&typed).1.contains("FILE: line 1: "));
        assert_eq!(check(&meant).0, 0, "{meant}");
    }
}

#[test]
fn a_rule_that_would_fail_too_is_not_advised() {
    for (flag, typed, fault) in [
        ("--rate", "topic:a=5msg/s", "address: is not possible here"),
        ("--limit", "network:office=0", "not an IP address"),
        ("--limit", "topic:a,colour:red=0", "a comma separates"),
        ("--limit", "host:cam.local=0", "a valid example"),
        ("--limit", "queue:=0", "a valid example"),
        ("--group", "queue:q=a", "VHOST/NAME"),
    ] {
        let (_, text) = output(&format!("--check {flag} {typed}"));
        assert!(text.contains(typed) && text.contains(fault), "{text}");
    }
}

#[test]
fn the_help_names_the_exceptions_that_the_program_makes() {
    for (line, text) in [
        ("--help", "user:*=100; none is no limit"),
        ("--help", "would have been refused. --deny still applies"),
        ("--help", "of TLS, or else from a user name"),
        ("--help", "(PEM, or one list in DER)"),
        (
            "plan --help",
            "deny a client that passes today, or plan cannot tell",
        ),
        ("plan --help", "is empty, removes the default limit"),
    ] {
        let help = Vec::from_iter(output(line).1.split_whitespace()).join(" ");
        assert!(help.contains(text), "{text}: {help}");
    }
    for value in ["none", "user:*=none"] {
        assert_eq!(output(&format!("--check --connections {value}")).0, 0);
    }
}
