mod guesses;
mod input;
mod redirect;
mod rule_kinds;
mod spellings;
mod warnings;

use std::ffi::OsString;
use std::iter;
use std::sync::Arc;
use std::time::Duration;

use gate::protocols::{Advertise, OnUnknown, ProtocolChoice, mqtt};
use parsers::proxy_protocol::Version;
use policy::{AddressSyntax, ByteSize, Direction, Identity, Limit, Mode, OnOversize, Verdict};

use super::*;
use crate::services::telemetry::LogFormat;
use crate::settings::cli::stop::OutputStream;
use crate::settings::cli::{self, EarlyExit, flags};

pub(super) fn config(line: &str) -> Result<Config, Problems> {
    let words = iter::once("sizegate")
        .chain(line.split_whitespace())
        .map(OsString::from);
    Config::new(&cli::parse(words).expect("a line that parses"))
}

/// A valid command line with additional words.
fn with(words: &str) -> Result<Config, Problems> {
    config(&format!(
        "--listen 127.0.0.1:1884 --upstream broker:1883 {words}"
    ))
}

pub(super) fn problems(config: Result<Config, Problems>) -> Vec<String> {
    let problems = config.expect_err("a configuration that can't be run");
    problems.0.iter().map(Problem::to_string).collect()
}

#[test]
fn each_flag_sets_its_setting() {
    let config = with(
        "--protocol mqtt --on-unknown forward --max-connections 7 --max-message-size 1000 \
         --max-control-size 4Ki --mqtt-size payload --on-oversize detach --dry-run --no-advertise \
         --handshake-timeout 1s --connect-timeout 2s --linger 3s --drain-timeout 4s \
         --proxy-protocol-from 10.8.0.0/16 --proxy-protocol-from ::1 --send-proxy-protocol v1 \
         --admin [::1]:9 --log-level debug --log-format json --threads 3",
    )
    .expect("a good configuration");
    assert_eq!(config.flags.protocol, ProtocolChoice::Only("mqtt"));
    assert_eq!(config.flags.on_unknown, OnUnknown::Forward);
    assert_eq!(config.flags.max_connections, 7);
    let proxies = ["10.8.0.0/16", "::1/128"].map(|network| network.parse().unwrap());
    assert_eq!(config.listeners[0].proxies, proxies);
    assert_eq!(config.flags.send_proxy_protocol, Some(Version::V1));
    assert_eq!(config.settings.max_control_size, ByteSize(4096));
    assert_eq!(
        config.settings.mqtt.message_size,
        mqtt::MessageSize::Payload
    );
    assert_eq!(config.settings.policy.on_oversize(), OnOversize::Detach);
    assert_eq!(config.settings.policy.mode(), Mode::DryRun);
    assert_eq!(config.settings.advertise, Advertise::Nothing);
    let times = [1, 2, 3, 4].map(Duration::from_secs);
    let Flags {
        handshake_timeout,
        connect_timeout,
        linger,
        drain_timeout,
        ..
    } = config.flags;
    assert_eq!(
        [handshake_timeout, connect_timeout, linger, drain_timeout],
        times
    );
    assert_eq!(config.flags.admin.address(), "[::1]:9".parse().ok());
    assert_eq!(config.flags.log_level, tracing::Level::DEBUG);
    assert_eq!(config.flags.log_format, LogFormat::Json);
    assert_eq!(config.flags.threads, 3);

    let limits = config
        .settings
        .policy
        .identify(&Identity::default(), AddressSyntax::Topic);
    let verdict = limits.judge(Direction::ToBroker, b"t", 1001);
    assert_eq!(
        verdict,
        Verdict::WouldDeny(&Limit::new(ByteSize(1000), "--max-message-size"))
    );
    assert_eq!(
        limits.judge(Direction::ToBroker, b"t", 1000),
        Verdict::Allowed
    );
    assert_eq!(
        limits.judge(Direction::ToClient, b"t", 1001),
        Verdict::Allowed
    );
}

#[test]
fn one_upstream_serves_all_listeners_and_several_serve_one_each() {
    let led = |line: &str| -> Vec<String> {
        let config = config(line).expect("a good configuration");
        let listeners = config.listeners.iter();
        listeners
            .map(|it| {
                let upstream = it.destination.upstream().expect("one is given");
                format!("{}>{upstream}", it.listen.address.port())
            })
            .collect()
    };
    assert_eq!(
        led("--listen 127.0.0.1:1 --listen [::1]:2 --upstream a:7"),
        ["1>a:7", "2>a:7"]
    );
    assert_eq!(
        led("--upstream a:7 --listen 127.0.0.1:1 --listen [::1]:2 --upstream [::9]:8"),
        ["1>a:7", "2>[::9]:8"]
    );
}

#[test]
fn every_violation_is_reported() {
    let base = "--listen 127.0.0.1:1884 --upstream broker:1883";
    let cases = [
        (
            "--listen 127.0.0.1:1884 --upstream a:1 --upstream b:2",
            "--upstream \"a:1 b:2\": expected one --upstream for one --listen, not 2",
        ),
        (
            "--listen 127.0.0.1:1 --listen 127.0.0.1:2 --listen 127.0.0.1:3 \
             --upstream a:1 --upstream b:2",
            "--upstream \"a:1 b:2\": expected one for all, or one for each of the 3 --listen, \
             not 2",
        ),
        (
            "--listen 127.0.0.1:1884 --upstream broker:0",
            "--upstream \"broker:0\": expected a port from 1 to 65535, such as 1883",
        ),
        (
            "--listen 127.0.0.1:1884 --listen 127.0.0.1:1884 --upstream broker:1883",
            "--listen \"127.0.0.1:1884\": expected an address that --listen 127.0.0.1:1884 does not use",
        ),
        (
            "--listen 0.0.0.0:1884 --listen 127.0.0.1:1884 --upstream broker:1883",
            "--listen \"127.0.0.1:1884\": expected an address that --listen 0.0.0.0:1884 does not use",
        ),
        (
            "--listen [::]:1884 --listen [::1]:1884 --upstream broker:1883",
            "--listen \"[::1]:1884\": expected an address that --listen [::]:1884 does not use",
        ),
        (
            "--listen 127.0.0.1:1884 --upstream 127.0.0.1:1884",
            "--upstream \"127.0.0.1:1884\": expected the address of the broker, not of sizegate \
             itself (--listen 127.0.0.1:1884)",
        ),
        (
            "--listen 127.0.0.1:9090 --upstream broker:1883",
            "--admin \"127.0.0.1:9090\": expected off, or an address that --listen \
             127.0.0.1:9090 does not use",
        ),
        (
            "--listen 127.0.0.1:1884 --upstream localhost:9090",
            "--admin \"127.0.0.1:9090\": expected off, or an address that --upstream \
             localhost:9090 does not use",
        ),
        (
            &format!("{base} --max-message-size 15"),
            "--max-message-size \"15\": expected 0 for no limit, or at least 16 bytes, such as 1Mi",
        ),
        (
            &format!("{base} --max-control-size 511"),
            "--max-control-size \"511\": expected at least 512 bytes, such as 128Ki",
        ),
        (
            &format!("{base} --handshake-timeout 0s"),
            "--handshake-timeout \"0s\": expected more than 0s, such as 10s",
        ),
        (
            &format!("{base} --connect-timeout 0s"),
            "--connect-timeout \"0s\": expected more than 0s, such as 10s",
        ),
        (
            &format!("{base} --threads 0"),
            "--threads \"0\": expected 1 to 1024",
        ),
        (
            &format!("{base} --threads 1025"),
            "--threads \"1025\": expected 1 to 1024",
        ),
    ];
    for (line, problem) in cases {
        assert_eq!(problems(config(line)), [problem], "{line}");
    }
}

#[test]
fn values_at_the_bounds_are_valid() {
    let lines = [
        "--max-message-size 16 --max-control-size 512 --threads 1024",
        "--linger 0s --drain-timeout 0s --handshake-timeout 365days",
        "--listen 127.0.0.1:0 --listen 127.0.0.1:0",
        "--listen 127.0.0.2:1884 --listen [::1]:1884 --listen 127.0.0.1:1885",
        "--listen 0.0.0.0:1883 --listen [::]:1885",
    ];
    for line in lines {
        assert!(with(line).is_ok(), "{line}");
    }
    // The broker of one listener may be the other listener.
    let chain = "--listen 127.0.0.1:1 --upstream 127.0.0.1:2 --listen 127.0.0.1:2 --upstream b:3";
    assert!(config(chain).is_ok());
}

#[test]
fn a_loop_is_seen_through_wildcards_and_local_names() {
    let ends_at = |upstream: &str, listen: &str| {
        let line = format!("--listen {listen}:1884 --upstream {upstream}:1884 --admin off");
        config(&line).is_err()
    };
    for upstream in ["127.0.0.1", "localhost", "LOCALHOST", "0.0.0.0"] {
        assert!(ends_at(upstream, "127.0.0.1"), "{upstream}");
        assert!(ends_at(upstream, "0.0.0.0"), "{upstream}");
    }
    assert!(ends_at("[::1]", "[::1]"));
    assert!(ends_at("[::1]", "[::]"));
    assert!(ends_at("10.0.0.7", "10.0.0.7"));
    assert!(!ends_at("127.0.0.2", "127.0.0.1"));
    assert!(!ends_at("10.0.0.7", "0.0.0.0"));
    assert!(!ends_at("broker", "0.0.0.0"));
}

#[test]
fn all_problems_are_reported_at_once_with_exit_code_78() {
    let problems = with("--threads 0 --max-message-size 3 --connect-timeout 0s")
        .expect_err("a configuration that can't be run");
    assert_eq!(problems.0.len(), 3);
    let stop = EarlyExit::from(problems);
    assert_eq!((stop.stream, stop.code), (OutputStream::Err, 78));
    assert_eq!(stop.text.lines().count(), 3);
    assert!(
        stop.text
            .lines()
            .all(|line| line.starts_with("sizegate: --")),
        "{}",
        stop.text
    );
}

#[test]
fn limits_are_advertised_by_default() {
    assert_eq!(with("").unwrap().settings.advertise, Advertise::Largest);
}

#[test]
fn each_protocol_of_the_list_has_a_word_of_its_own() {
    for protocol in gate::protocols::PROTOCOLS {
        let config = with(&format!("--protocol {}", protocol.name)).expect("a good configuration");
        assert_eq!(config.flags.protocol, ProtocolChoice::Only(protocol.name));
        let report = config.report();
        assert!(
            report.contains(&format!("--protocol {}", protocol.name)),
            "{report}"
        );
    }
}

#[test]
fn a_flag_for_one_listener_replaces_the_common_one_there() {
    let listeners = "--listen 127.0.0.1:1 --listen 127.0.0.1:2 --upstream broker:1883";
    let line = "--proxy-protocol-from 10.0.0.0/8 --proxy-protocol-from 127.0.0.1:2=10.8.0.0/16";
    let config = config(&format!("{listeners} {line}")).expect("a good configuration");
    let networks = config.listeners.iter().map(|it| it.proxies[0].to_string());
    assert_eq!(networks.collect::<Vec<_>>(), ["10.0.0.0/8", "10.8.0.0/16"]);
}

#[test]
fn a_flag_for_one_listener_needs_this_listener() {
    for (line, expected) in [
        (
            "--proxy-protocol-from 127.0.0.1:5=10.0.0.0/8",
            "--proxy-protocol-from \"127.0.0.1:5\": expected the address of a listener before \
             the equals sign; the listeners are 127.0.0.1:1884",
        ),
        (
            "--listen tls://127.0.0.1:8883 --tls-cert a --tls-key b \
             --tls-client-ca 127.0.0.1:1884=ca",
            "--tls-client-ca \"127.0.0.1:1884\": expected the address of a tls:// or wss:// listener \
             before the equals sign; the listeners are 127.0.0.1:1884, tls://127.0.0.1:8883",
        ),
        (
            "--listen tls://127.0.0.1:8883 --tls-cert a --tls-key b --tls-client-ca one \
             --tls-client-ca other",
            "--tls-client-ca \"other\": expected one file for each listener, which may contain several CAs",
        ),
    ] {
        let problems = problems(with(line));
        assert!(problems.iter().any(|it| it == expected), "{problems:#?}");
    }
}

#[test]
fn the_report_has_every_flag_and_is_the_configuration_again() {
    let lines = [
        "",
        "--proxy-protocol-from 10.8.0.0/16 --proxy-protocol-from ::1 --send-proxy-protocol v2",
        "--listen [::1]:0 --dry-run --max-message-size 1Mi --drain-timeout 90s --admin off \
         --protocol mqtt --max-connections 7 --linger 1500ms --log-level trace \
         --limit group:prod/devs=64Ki --group prod/devs=alice,bob --limit peer:10.8.0.0/16=0 \
         --receive-limit address:a/b=1Ki --max-receive-size 2Mi --mqtt-vhost username \
         --no-advertise",
    ];
    for line in lines {
        let report = with(line).expect("a good configuration").report();
        let typed: String = report
            .lines()
            .filter(|line| line.starts_with("  --"))
            .map(|line| format!("{line} "))
            .collect();
        let again = config(&typed).expect("a report that parses").report();
        assert_eq!(again, report);
        let forwards_unknown = report.contains("unknown protocol are forwarded");
        let always = |flag: &&cli::Flag| {
            flag.default.is_some()
                && flag.name != "--tls-client-auth"
                && !(forwards_unknown && flag.name == "--on-unknown")
        };
        for flag in flags().iter().filter(always) {
            assert!(
                typed.contains(&format!("  {} ", flag.name)),
                "{} is missing",
                flag.name
            );
        }
        for switch in ["--dry-run", "--no-advertise"] {
            assert_eq!(typed.contains(switch), line.contains(switch), "{switch}");
        }
    }
}

#[test]
fn the_report_ends_with_the_table_of_limits() {
    let report = with(
        "--protocol mqtt --max-message-size 1Mi --limit user:alice=0 --limit peer:10.8.0.0/16,user:bob=64Ki \
         --receive-limit address:a/#=1Ki",
    )
    .expect("a good configuration")
    .report();
    let (_, table) = report
        .split_once("\nlimits, the first that matches decides:\n")
        .expect("a table");
    let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    let rows: Vec<String> = table.lines().map(words).collect();
    assert_eq!(
        rows,
        [
            "DIRECTION LIMIT RANK RULE",
            "send 65536 6 peer, 3 user --limit peer:10.8.0.0/16,user:bob=64Ki",
            "send none 3 user --limit user:alice=0",
            "receive 1024 5 address --receive-limit address:a/#=1Ki",
            "send 1048576 default --max-message-size",
            "receive none default --max-receive-size",
        ]
    );
}

#[test]
fn a_rule_that_a_shell_would_change_is_quoted_in_the_report() {
    let report = with("--limit address:it's/#=1Ki")
        .expect("a good configuration")
        .report();
    assert!(
        report.contains("\n  --limit 'address:it'\\''s/#=1Ki'\n"),
        "{report}"
    );
}

#[test]
fn all_invalid_rules_are_reported_at_once() {
    let told = problems(with(
        "--limit user:alice --limit usr:bob=1Ki --receive-limit peer:10.8.0.0/33=0 \
         --group devs=alice --limit group:prod/ops=1Ki --max-message-size 15",
    ));
    let locations = [
        "--max-message-size \"15\": expected 0 for no limit, or at least 16 bytes, such as 1Mi",
        "--limit user:alice: ",
        "--limit usr:bob=1Ki: ",
        "--receive-limit peer:10.8.0.0/33=0: ",
        "--group devs=alice: ",
        "--limit group:prod/ops=1Ki: there is no group `prod/ops`; ",
    ];
    assert_eq!(told.len(), locations.len(), "{told:#?}");
    for (problem, location) in told.iter().zip(locations) {
        assert!(problem.starts_with(location), "{problem}");
    }
}

#[test]
fn rules_decide_before_the_default() {
    let config = with("--max-message-size 1Mi --limit user:alice=64Ki");
    let policy = config.expect("a good configuration").settings.policy;
    let alice = Identity {
        user: Some("alice"),
        ..Identity::default()
    };
    let limits = policy.identify(&alice, AddressSyntax::Topic);
    let limit = limits.limit(Direction::ToBroker, b"t");
    assert_eq!(
        (limit.size, &*limit.rule),
        (ByteSize(65_536), "--limit user:alice=64Ki")
    );
}

#[test]
fn settings_that_can_lose_messages_cause_warnings() {
    for (flags, expected) in [
        ("--max-message-size 1k --on-oversize close", &[][..]),
        ("--max-receive-size 1k --dry-run", &[]),
        ("--max-receive-size 1k --protocol mqtt", &[]),
        ("--max-receive-size 2k --max-message-size 1k", &["auto-ack"]),
        (
            "--receive-limit user:a=1k --on-oversize detach",
            &["auto-ack", "quorum"],
        ),
        ("--presettled unsettled", &["prefetched"]),
    ] {
        let report = with(flags).unwrap().report();
        assert_eq!(
            report.matches("warning: ").count(),
            expected.len(),
            "{flags}"
        );
        assert!(expected.iter().all(|it| report.contains(it)), "{flags}");
    }
}

#[test]
fn no_advertise_to_takes_selectors_for_clients() {
    assert!(with("--no-advertise-to group:v/g,client:a=b --group v/g=a").is_ok());
    for (value, expected) in [
        ("alice", "not a selector"),
        ("address:a", "selectors for clients"),
        ("group:v/g", "--group declares"),
    ] {
        let problems = problems(with(&format!("--no-advertise-to {value}")));
        assert!(problems[0].contains(expected), "{problems:?}");
    }
}

#[test]
fn a_reload_frees_the_first_rules() {
    let settings = || Settings {
        may_change: true,
        ..config("--listen :1 --upstream b:2").unwrap().settings
    };
    let first = settings();
    let rules = Arc::downgrade(&first.policy);
    let kept = gate::SharedSettings::new(first);
    assert_eq!(rules.strong_count(), 1);
    kept.current().replace(settings());
    assert!(kept.current().replacement().is_none());
    assert_eq!(rules.strong_count(), 0);
}

#[test]
fn on_oversize_for_takes_selectors_for_clients_and_a_mode() {
    let rules = "--on-oversize-for group:v/g,client:a=b=close --on-oversize-for user:CN=a=reject";
    let report = with(&format!("{rules} --group v/g=a")).unwrap().report();
    assert!(
        report.contains("--on-oversize-for user:CN=a=reject"),
        "{report}"
    );
    for (value, fault) in [
        ("user:a", "`=MODE` is missing"),
        (
            "user:a=drop",
            "`drop` is not a mode; use reject, detach, close or warn",
        ),
        ("address:a=close", "address: is not possible here"),
        ("group:v/g=close", "there is no group `v/g`"),
    ] {
        let problems = problems(with(&format!("--on-oversize-for {value}")));
        assert!(problems[0].contains(fault), "{problems:?}");
    }
}
