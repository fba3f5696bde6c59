//! Command lines and files as people type and save them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tempfile::NamedTempFile;

use super::config;
use crate::process::commands::carry_out;
use crate::settings::config::LimitsReload;

/// The exit code and the output for a command line.
pub(super) fn output(line: &str) -> (u8, String) {
    let words = ["sizegate"].into_iter().chain(line.split(' '));
    let exit = carry_out(&words.map(Into::into).collect::<Vec<_>>()).expect_err("no proxy");
    (exit.code, exit.text)
}

/// The exit code and the output for a check of a limits file.
pub(super) fn check(contents: impl AsRef<[u8]>) -> (u8, String) {
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, contents).unwrap();
    let path = file.path().to_str().unwrap();
    let (code, text) = output(&format!("--check --limits-file {path}"));
    (code, text.replace(path, "FILE"))
}

#[test]
fn a_command_line_is_understood_or_corrected() {
    for (line, code, expected) in [
        ("-V", 0, "sizegate 0."),
        ("help", 0, "Usage: sizegate --listen"),
        ("top -h", 0, "Usage: sizegate top"),
        ("help top", 0, "Usage: sizegate top"),
        ("--check --max-message-size 1 MiB", 0, "size 1048576\n"),
        ("--max-mesage-size 1Mi", 64, "mean --max-message-size?"),
        ("-listen :1", 64, "mean --listen?"),
        ("--dryrun", 64, "mean --dry-run?"),
        ("--linger 30M", 64, "30m for minutes or 30month for months"),
        ("--check --limit user:a=1,5Mi", 78, "1.5Mi or 15Mi"),
        ("--linger soon --limit a", 64, "\nsizegate: --limit a: "),
        (
            "--upstream amqps://a --upstream b:1",
            64,
            "expected a scheme",
        ),
    ] {
        let output = output(line);
        assert!(
            output.0 == code && output.1.contains(expected),
            "{line}: {output:?}"
        );
    }
}

#[test]
fn an_error_in_a_denial_names_its_cause_and_advises_no_wider_rule() {
    for (value, expected) in [
        ("user:sensor, client:m7", "--deny user:sensor,client:m7 if"),
        ("user:sensor , client:m7", "--deny user:sensor,client:m7 if"),
        ("user:sensor,", "a selector is missing after a comma"),
        ("user:sensor,camera", "write a rule for each name"),
        ("client:m7,client:m8", "write a rule for each name"),
        ("user:CN=m7,O=acme", "such as its CN"),
        ("meter7", "use peer:, client:, user:"),
        ("10.8.3.17", "write peer:10.8.3.17"),
        ("address:10.8.3.17", "peer:10.8.3.17 for an IP address"),
    ] {
        let line = format!("--deny {value}");
        for (code, text) in [output(&format!("--check {line}")), check(&line)] {
            assert!(code != 0 && text.contains(expected), "{value}: {text}");
            assert_eq!(text.trim_end().lines().count(), 1, "{text}");
            assert!(
                !text.contains('*') && !text.contains(" address:,"),
                "{text}"
            );
        }
    }
}

#[test]
fn utf_16_without_a_byte_order_mark_is_named_once() {
    for text in [
        "--deny client:m7\r\n--dry-run\r\n",
        "# Zähler\n--deny client:m7\n",
    ] {
        for unit in [u16::to_le_bytes, u16::to_be_bytes] {
            let (code, error) = check(Vec::from_iter(text.encode_utf16().flat_map(unit)));
            assert_eq!((code, error.matches("UTF-16").count()), (78, 1), "{error}");
            assert!(!error.contains("\\0"), "{error}");
        }
    }
}

#[test]
fn short_addresses_and_urls_have_their_usual_meaning() {
    let line = "--listen :1 --listen ws://localhost:2 --admin :3 --upstream amqps://broker/prod";
    let (line, faults) = crate::settings::cli::read(line.split(' ').map(Into::into));
    let listen = line.flags.listen.iter().map(ToString::to_string);
    assert_eq!(
        listen.collect::<Vec<_>>(),
        ["0.0.0.0:1", "ws://127.0.0.1:2"]
    );
    assert_eq!(line.flags.admin.address(), "0.0.0.0:3".parse().ok());
    assert_eq!(line.flags.upstream[0].to_string(), "broker:5671");
    assert!(line.flags.upstream_tls && faults.is_empty());
}

#[test]
fn a_password_is_never_repeated() {
    for words in [
        "--upstream amqp://me:secret@broker",
        "--upstream amqp://broker?password=secret",
        "--upstream=http://me:secret@broker",
        "--upstream amqp://me:a@secret/b@broker",
        "--upstream me:secret@broker:1",
        "--listen mqtt://me:secret@broker",
        "amqp://me:secret@broker",
    ] {
        let (_, text) = output(&format!("--check --listen :1 {words}"));
        assert!(
            text.contains("broker") && !text.contains("secret"),
            "{text}"
        );
    }
}

#[test]
fn a_limits_file_means_the_same_however_it_was_saved() {
    let text = "# limits\n--max-message-size 1MiB # all\n--limit 'user:CORP\\bob’s=2Mi'\n";
    let expected = check(text);
    assert!(expected.1.contains("CORP\\bob’s=2Mi"), "{expected:?}");
    let marked = format!("\u{FEFF}{text}");
    let utf_16: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(check(utf_16), expected);
    for (plain, saved) in [
        ("\n", "\r"),
        ("\n", "\r\n"),
        ("\n", "\u{2028}"),
        ("\n", " \\\n  "),
        ("\n", "\u{200B}\n\u{FEFF}"),
        (" ", "\u{A0}"),
        ("--", "–"),
        ("-", "\u{2011}"),
        ("'", "”"),
        ("'", ""),
        ("1M", "1 M"),
        ("size ", "size = "),
    ] {
        assert_eq!(check(text.replace(plain, saved)), expected, "{saved:?}");
    }
}

#[test]
fn each_problem_names_its_own_line() {
    let (code, text) =
        check("--limit user:a=16\n--limit user:a=16x\n--limit user:a=16x\r--limit group:v/g=16");
    let lines = text.lines().filter_map(|line| line.split(": ").nth(2));
    assert_eq!(
        (code, lines.collect()),
        (78, vec!["line 2", "line 3", "line 4"])
    );
}

#[test]
fn a_file_takes_effect_only_after_it_has_stopped_changing() {
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, "--max-message-size 1Mi\n").unwrap();
    let config = config(&format!("--check --limits-file {}", file.path().display())).unwrap();
    let (mut limits, settings) = (config.limits_file.unwrap(), Arc::new(config.settings));
    let start = Instant::now();
    for (seconds, text, is_taken) in [
        (0, "", false),
        (2, "", false),
        (9, "--max-message-size 64", false),
        (11, "--max-message-size 64", false),
        (12, "--max-message-size 64Ki\n", false),
        (13, "--max-message-size 64Ki\n", true),
    ] {
        std::fs::write(&file, text).unwrap();
        let reload = limits.reload_when_stable(&settings, start + Duration::from_secs(seconds));
        assert_eq!(
            reload != LimitsReload::Unchanged,
            is_taken,
            "after {seconds} s"
        );
        assert_eq!(limits.recheck_after().is_none(), is_taken);
    }
}

#[test]
fn explain_names_the_character_that_makes_a_name_differ_from_that_of_a_rule() {
    for (name, code) in [("mu\u{308}ller-1", "U+0308"), ("müller\u{2011}1", "U+2011")] {
        let (_, text) = output(&format!("explain --limit user:müller-1=1Mi user:{name}"));
        assert!(text.contains(code), "{text}");
    }
}

#[test]
fn explain_uses_the_vhost_in_which_the_rules_see_an_mqtt_client() {
    let rules = "explain --protocol mqtt --limit vhost:big=8Mi --limit vhost:/=1Ki";
    for (message, expected) in [
        ("user:big:alice", "vhost:/=1Ki: vhost:/ does not match"),
        ("user:alice", "vhost:big=8Mi: may apply, but"),
        ("vhost:mqtt.example", "name mqtt.example count as vhost:/"),
    ] {
        let (_, text) = output(&format!("{rules} {message}"));
        assert!(text.contains(expected), "{text}");
    }
}
