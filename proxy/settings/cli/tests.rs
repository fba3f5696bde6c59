use std::iter;

use super::stop::OutputStream;
use super::*;

const BASE: [&str; 4] = ["--listen", "127.0.0.1:1884", "--upstream", "broker:1883"];

fn parse_words(words: &[&str]) -> Result<Flags, EarlyExit> {
    let words = iter::once("sizegate").chain(words.iter().copied());
    parse(words.map(OsString::from)).map(|line| line.flags)
}

fn with(words: &[&str]) -> Result<Flags, EarlyExit> {
    parse_words(&[&BASE, words].concat())
}

fn refused(words: &[&str]) -> String {
    let stop = with(words).expect_err("a usage error");
    let target = (stop.stream, stop.code);
    assert_eq!(target, (OutputStream::Err, 64), "{words:?}");
    assert_eq!(stop.text.lines().count(), 1, "{}", stop.text);
    stop.text
}

#[test]
fn the_help_has_every_flag_with_its_value_and_its_default() {
    let help = help::help();
    for flag in flags() {
        let head = [flag.name]
            .into_iter()
            .chain(flag.value)
            .collect::<Vec<_>>()
            .join(" ");
        let (_, text) = help
            .split_once(&format!("\n  {head}\n"))
            .unwrap_or_else(|| panic!("{head} is not in the help"));
        let text = text.split("\n  --").next().unwrap_or_default();
        if let Some(default) = flag.default {
            assert!(
                text.contains(&format!("[default: {default}]")),
                "{head}: {text}"
            );
        }
        assert!(
            help.contains(&format!("\n{}:\n", flag.topic)),
            "{} has no topic",
            flag.name
        );
    }
    assert!(
        help.lines().all(|line| line.chars().count() <= 80),
        "{help}"
    );
}

#[test]
fn every_word_that_the_help_offers_is_accepted() {
    let offering = flags()
        .into_iter()
        .filter_map(|flag| Some((flag.name, flag.value?)));
    let mut offered = 0;
    for (name, value) in offering.filter(|(_, value)| value.contains('|')) {
        for word in value
            .trim_start_matches(per_listener::PREFIX)
            .split('|')
            .filter(|word| !["ADDR:PORT", "SIZE"].contains(word))
        {
            let code = with(&[name, word]).map_or_else(|exit| exit.code, |_| 0);
            assert_eq!(code, 0, "{name} {word}");
            offered += 1;
        }
    }
    assert!(offered > 0);
}

#[test]
fn a_value_may_be_joined_to_its_flag() {
    let apart = with(&["--linger", "1m", "--admin", "off"]);
    assert!(apart.is_ok());
    assert_eq!(with(&["--linger=1m", "--admin=off"]), apart);
}

#[test]
fn only_the_first_equals_sign_divides() {
    assert_eq!(
        refused(&["--linger=1s=2s"]),
        "sizegate: --linger \"1s=2s\": expected a duration with a unit, such as 500ms, 10s or 2m"
    );
}

#[test]
fn every_invalid_argument_is_reported_in_one_line() {
    let cases: &[(&[&str], &str)] = &[
        (&["--bogus"], "unknown flag \"--bogus\": "),
        (&["--bogus=1"], "unknown flag \"--bogus\": "),
        (
            &["--linger 1s"],
            "unknown flag \"--linger 1s\": join --linger and its value with =",
        ),
        (&["-x"], "unknown flag \"-x\": "),
        (&["-"], "unknown flag \"-\": "),
        (&["--Lingr", "1s"], "unknown flag \"--Lingr\": "),
        (
            &["--max-message", "1Mi"],
            "unknown flag \"--max-message\": ",
        ),
        (&["run"], "unexpected argument \"run\": "),
        (&[""], "unexpected argument \"\": "),
        (&["--", "--check"], "unexpected argument \"--check\": "),
        (&["--dry-run", "yes"], "unexpected argument \"yes\": "),
        (&["--dry-run=yes"], "--dry-run \"yes\": expected no value"),
        (&["--help=limits"], "--help \"limits\": expected no value"),
        (
            &["--linger"],
            "--linger has no value: expected --linger DURATION",
        ),
        (
            &["--linger", "--check"],
            "--linger has no value: expected --linger DURATION",
        ),
        (
            &["--linger", "--admin=off"],
            "--linger has no value: expected --linger DURATION",
        ),
        (&["--linger="], "--linger \"\": expected a duration"),
        (
            &["--linger", "1s", "--linger=2s"],
            "--linger \"2s\": expected once, and \"1s\" came",
        ),
        (&["--tls-cert="], "--tls-cert \"\": expected a file"),
        (
            &["--tls-min-version", "1.1"],
            "--tls-min-version \"1.1\": expected 1.2 or 1.3",
        ),
        (
            &["--upstream-tls-name", "not a name"],
            "--upstream-tls-name \"not a name\": expected a name or an address",
        ),
        (&["--linger", "10"], "--linger \"10\": expected a duration"),
        (
            &["--linger", "366days"],
            "--linger \"366days\": expected at most 365days",
        ),
        (
            &["--linger", "-1s"],
            "--linger \"-1s\": expected a duration",
        ),
        (
            &["--max-message-size", "10 MX"],
            "--max-message-size \"10 MX\": expected ",
        ),
        (
            &["--max-message-size", "-1"],
            "--max-message-size \"-1\": expected ",
        ),
        (
            &["--max-control-size", "1\n2"],
            "--max-control-size \"1\\n2\": expected ",
        ),
        (
            &["--threads", "two"],
            "--threads \"two\": expected a whole number",
        ),
        (
            &["--threads", "+2"],
            "--threads \"+2\": expected a whole number",
        ),
        (
            &["--max-connections", "1k"],
            "--max-connections \"1k\": expected a whole number",
        ),
        (
            &["--listen", "broker:1884"],
            "--listen \"broker:1884\": expected an IP address",
        ),
        (
            &["--listen", "127.0.0.1"],
            "--listen \"127.0.0.1\": expected an IP address",
        ),
        (
            &["--admin", "on"],
            "--admin \"on\": expected off, or an IP address",
        ),
        (
            &["--upstream", "broker"],
            "--upstream \"broker\": expected a host and a port",
        ),
        (
            &["--protocol", "amqp"],
            "--protocol \"amqp\": expected auto, amqp10, amqp091 or mqtt",
        ),
        (
            &["--on-oversize", "drop"],
            "--on-oversize \"drop\": expected reject, detach or close",
        ),
        (
            &["--on-unknown", "Closed"],
            "--on-unknown \"Closed\": expected close or forward",
        ),
        (
            &["--mqtt-size", "body"],
            "--mqtt-size \"body\": expected packet, remaining-length or payload",
        ),
        (
            &["--log-level", "loud"],
            "--log-level \"loud\": expected error, warn, info, debug or trace",
        ),
        (
            &["--log-format", "xml"],
            "--log-format \"xml\": expected text or json",
        ),
    ];
    for (words, expected) in cases {
        let text = refused(words);
        assert!(text.starts_with(&format!("sizegate: {expected}")), "{text}");
    }
}

#[test]
fn all_faults_of_a_command_line_are_reported_at_once() {
    let faulty = [
        "--bogus",
        "1",
        "--linger=soon",
        "--threads=two",
        "--threads=3",
        "serve",
        "--dry-run=on",
        "--tls-cert",
    ];
    let stop = with(&faulty).expect_err("a usage error");
    assert_eq!(stop.code, 64);
    let lines: Vec<&str> = stop.text.lines().collect();
    let starts = [
        "unknown flag \"--bogus\"",
        "--threads \"3\": expected once",
        "unexpected argument \"serve\"",
        "--dry-run \"on\": expected no value",
        "--tls-cert has no value",
        "--linger \"soon\": expected a duration",
        "--threads \"two\": expected a whole number",
    ];
    assert_eq!(lines.len(), starts.len(), "{lines:#?}");
    for (line, start) in lines.iter().zip(starts) {
        assert!(line.starts_with(&format!("sizegate: {start}")), "{line}");
    }
}

#[cfg(unix)]
#[test]
fn arguments_must_be_utf_8() {
    use std::os::unix::ffi::OsStringExt;

    let bad = |bytes: &[u8]| OsString::from_vec(bytes.to_vec());
    let cases = [
        (
            vec![bad(b"--listen=\xff")],
            "sizegate: \"--listen=\\xFF\": expected UTF-8",
        ),
        (
            vec!["--listen".into(), bad(b"\xff")],
            "sizegate: --listen \"\\xFF\": expected UTF-8",
        ),
        (vec![bad(b"\xff")], "sizegate: \"\\xFF\": expected UTF-8"),
    ];
    for (words, text) in cases {
        let stop = parse(iter::once("sizegate".into()).chain(words)).expect_err("not UTF-8");
        assert_eq!((stop.text.as_str(), stop.code), (text, 64));
    }
}

#[test]
fn missing_flags_are_named() {
    let stop = parse_words(&[]).expect_err("nothing to do");
    assert_eq!(stop.code, 64);
    assert!(stop.text.contains("--listen is missing"), "{}", stop.text);
    assert!(stop.text.contains("--upstream is missing"), "{}", stop.text);

    let stop = parse_words(&["--listen", "[::1]:1884"]).expect_err("no broker");
    assert!(!stop.text.contains("--listen is missing"), "{}", stop.text);
    assert!(stop.text.contains("--upstream is missing"), "{}", stop.text);

    let stop = parse_words(&["--upstream", "broker:1883", "--check"]).expect_err("no listener");
    assert!(stop.text.contains("--listen is missing"), "{}", stop.text);
    assert!(
        !stop.text.contains("--upstream is missing"),
        "{}",
        stop.text
    );
}

#[test]
fn help_and_version_need_nothing_else() {
    let version = EarlyExit::done(format!("sizegate {}", env!("SIZEGATE_VERSION")));
    assert_eq!(parse_words(&["--version"]), Err(version.clone()));
    assert_eq!(with(&["--version", "--"]), Err(version));
    for words in [
        &["--help"][..],
        &["-h"],
        &["--help", "--version"],
        &["--check", "--help"],
    ] {
        assert_eq!(
            parse_words(words),
            Err(EarlyExit::done(help::help())),
            "{words:?}"
        );
    }
    assert_eq!(refused(&["--version", "--bogus"]).split(':').count(), 3);
    assert_eq!(refused(&["--help", "--bogus"]).split(':').count(), 3);
}

#[test]
fn an_upstream_is_a_name_or_an_address_and_a_port() {
    let good = [
        ("broker:1883", "broker"),
        (":1883", "127.0.0.1"),
        ("mqtt://[::1]", "::1"),
        ("AMQP://user:p/a@ss@broker:1883/%2F?heartbeat=5", "broker"),
        ("broker.example.:1883", "broker.example."),
        ("my_broker-0.mq:1883", "my_broker-0.mq"),
        ("10.0.0.7:1883", "10.0.0.7"),
        ("[::1]:1883", "::1"),
        ("[2001:DB8::7]:1883", "2001:db8::7"),
    ];
    for (typed, host) in good {
        let upstream = values::upstream(typed).expect(typed);
        assert_eq!((upstream.host.as_str(), upstream.port), (host, 1883));
        let again = values::upstream(&upstream.to_string());
        assert_eq!(again, Ok(upstream), "{typed} is written as it is read");
    }
    let bad = [
        "",
        "broker:",
        "broker:x",
        "broker:65536",
        "broker:+1",
        "::1:1883",
        "[::1]",
        "[::1:1883",
        "::1]:1883",
        "[broker]:1883",
        "[10.0.0.7]:1883",
        "10.0.0.256:1883",
        "10.0.0:1883",
        "a..b:1883",
        ".:1883",
        "a b:1883",
        "ws://broker:1883",
        "tcp://broker",
        "mqtt://",
        "mqtt://broker:x",
        "user@broker:1883",
    ];
    for typed in bad {
        assert!(values::upstream(typed).is_err(), "{typed}");
    }
    let label = "a".repeat(64);
    assert!(values::upstream(&format!("{label}:1883")).is_err());
}

#[test]
fn a_host_is_named_without_the_dot_at_its_end() {
    for host in ["broker.example", "broker.example."] {
        let name = server_name(host).expect("a name");
        assert_eq!(name.to_str(), "broker.example");
    }
}

#[test]
fn addresses_and_the_names_of_containers_can_be_in_certificates() {
    for host in ["127.0.0.1", "::1", "rabbit_1", "localhost"] {
        assert_eq!(server_name(host).expect("a name").to_str(), host);
    }
    for host in ["", ".", "-", "a..b", "a b"] {
        assert_eq!(server_name(host), None, "{host:?}");
    }
}

#[test]
fn the_man_page_and_the_completions_have_every_flag_and_need_no_other() {
    let printed = |words: &[&str]| {
        let exit = parse_words(words).expect_err("the output");
        assert_eq!(
            (exit.stream, exit.code),
            (OutputStream::Out, 0),
            "{words:?}"
        );
        exit.text
    };
    let man = printed(&["--man"]);
    let shells = ["bash", "zsh", "fish"].map(|shell| printed(&["--completions", shell]));
    for Flag { name, .. } in flags() {
        let name = name.trim_start_matches('-');
        assert!(man.contains(&name.replace('-', "\\-")), "{name} in {man}");
        for text in &shells {
            assert!(text.contains(name), "{name} in {text}");
        }
    }
}

#[test]
fn a_keepalive_time_is_one_that_the_kernel_accepts() {
    for (value, is_valid) in [
        ("0s", false),
        ("999ms", false),
        ("1s", true),
        ("9h", true),
        ("10h", false),
    ] {
        assert_eq!(
            with(&["--tcp-keepalive", value]).is_ok(),
            is_valid,
            "{value}"
        );
    }
}

/// A valid value for a flag that is not its default; none for a switch.
fn example(flag: &Flag) -> Option<&'static str> {
    Some(match flag.value? {
        "SIZE" | "SIZE|auto" => "1Ki",
        words if words.contains('|') => words.rsplit('|').find(|it| Some(*it) != flag.default)?,
        _ => "user:alice=1",
    })
}

#[test]
fn the_default_in_the_help_is_the_value_without_the_flag() {
    let line = |words: &[&str]| {
        let (line, faults) = read(words.iter().map(OsString::from));
        assert_eq!(faults, [""; 0]);
        line.flags
    };
    let defaults = definitions::DEFINITIONS
        .iter()
        .filter_map(|it| Some([it.flag.name, it.flag.default?]));
    let defaults = Vec::from_iter(defaults);
    assert!(defaults.contains(&["--handshake-timeout", "30s"]));
    for words in defaults {
        assert_eq!(line(&words), line(&[]), "{words:?}");
    }
}

#[test]
fn a_flag_in_the_limits_file_means_what_it_means_on_the_command_line() {
    let (empty, _) = read(iter::empty());
    let allowed = definitions::DEFINITIONS
        .iter()
        .filter(|it| it.scope == FlagScope::LimitsFile);
    for flag in allowed.map(|it| it.flag) {
        let words = Vec::from_iter(iter::once(flag.name).chain(example(&flag)));
        let (typed, _) = read(words.iter().map(OsString::from));
        let (merged, faults) = empty.with_limits_file(&words.join(" "));
        assert_eq!(faults, [""; 0]);
        assert_eq!(merged.flags, typed.flags);
        assert_ne!(merged.flags, empty.flags, "{words:?}");
    }
}

#[test]
fn a_limits_file_keeps_the_fields_that_a_program_has_changed() {
    let (mut line, _) = read(iter::empty());
    line.flags.threads = 7;
    line.flags.limit.push("user:a=1Ki".to_owned());
    let (merged, faults) =
        line.with_limits_file("--mqtt-size body\n--limit user:b=2Ki\n--max-size 1\n");
    assert_eq!(merged.flags.threads, 7);
    assert_eq!(merged.flags.limit, ["user:a=1Ki", "user:b=2Ki"]);
    assert_eq!(
        faults,
        [
            "line 1: --mqtt-size \"body\": expected packet, remaining-length or payload",
            "line 3: unknown flag \"--max-size\": did you mean --max-message-size?",
        ]
    );
}

#[test]
fn the_advised_flag_has_the_typed_words() {
    for (typed, meant) in [
        ("--max-size", "--max-message-size"),
        ("--listener", "--listen"),
        ("--size", "--max-message-size"),
        ("--max-msg-size", "--max-message-size"),
        ("--max_packet_size", "--max-message-size"),
        ("--maxMessageSize", "--max-message-size"),
        ("--max-mesage-sise", "--max-message-size"),
        ("--max-recv-size", "--max-receive-size"),
        ("--max-conn", "--max-connections"),
        ("--connection", "--connections"),
        ("--upstream-key", "--upstream-tls-key"),
        ("--upstream-ca", "--upstream-tls-ca"),
        ("--tls-ca", "--tls-client-ca"),
        ("--tls-crl", "--tls-client-crl"),
        ("--tls-crt", "--tls-cert"),
        ("--keepalive", "--tcp-keepalive"),
        ("--lisen", "--listen"),
        ("-listen", "--listen"),
        ("--dryrun", "--dry-run"),
    ] {
        let text = refused(&[typed]);
        assert!(text.ends_with(&format!("did you mean {meant}?")), "{text}");
    }
}

#[test]
fn a_flag_with_another_meaning_is_not_advised() {
    for typed in [
        "--tls-port",
        "--mqtt-port",
        "--amqp-size",
        "--read-timeout",
        "--idle-timeout",
        "--min-message-size",
        "--tls-max-version",
        "--max-frame-size",
        "--log-file",
        "--hold-memor",
        "-x",
    ] {
        let text = refused(&[typed]);
        assert!(!text.contains("did you mean"), "{text}");
    }
}

#[test]
fn no_error_repeats_the_password_of_a_url() {
    let urls = [
        "amqp://alice:hunter2@broker:x",
        "amqp://alice:hunter2=,'hunter2@broker:x",
        "mqtt://broker:x/?password=hunter2",
    ];
    for url in urls {
        let (joined, short) = (format!("--upstram={url}"), format!("-u{url}"));
        let mut lines = vec![
            vec![url],
            vec![&joined],
            vec![&short],
            vec!["--linger", url, "--linger", url],
            vec!["top", ":1", url],
            vec!["suggest", "--merge", "limits", url],
            vec!["explain", url],
        ];
        // A URL can be a valid name of a user or a group.
        let flags = flags()
            .into_iter()
            .filter(|it| it.value.is_some() && !["--local-user", "--group"].contains(&it.name));
        lines.extend(flags.map(|flag| [&BASE[..], &["--check", flag.name, url]].concat()));
        for words in lines {
            let argv = Vec::from_iter(iter::once(&"sizegate").chain(&words).map(OsString::from));
            let exit = crate::process::commands::carry_out(&argv).expect_err("an error");
            assert!(
                exit.code != 0 && !exit.text.contains("hunter2"),
                "{words:?}: {}",
                exit.text
            );
        }
        let (_, faults) = CommandLine::default().with_limits_file(&format!("--upstream \"{url}"));
        assert!(
            faults.len() == 1 && !faults.concat().contains("hunter2"),
            "{faults:?}"
        );
    }
}
