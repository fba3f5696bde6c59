//! What sizegate says about rules: in `explain`, and in its log.

use std::fs;

use crate::support::{Conversation, field, program};

fn explain(words: &str) -> (Option<i32>, String) {
    let output = program()
        .arg("explain")
        .args(words.split_whitespace())
        .output()
        .unwrap();
    (
        output.status.code(),
        String::from_utf8(output.stdout).unwrap(),
    )
}

#[test]
fn explain_prints_the_limit_and_why_the_other_rules_lost() {
    let words = "--limit user:bob=1Mi --limit user:cam=2Mi --limit address:events/#=16Ki user:cam,address:events/yard";
    let expected = "16384 bytes, set by --limit address:events/#=16Ki
  --limit user:cam=2Mi: matches, but the chosen rule has a selector of higher rank
  --limit user:bob=1Mi: user:bob does not match
  --max-message-size: applies only if no rule matches
";
    assert_eq!(explain(words), (Some(0), expected.to_owned()));
    for (words, start) in [
        ("user:a", "The limits are missing"),
        ("--max-message-size=0 user:a", "no limit"),
        ("user:O=b,CN=a --limit user:CN=a=99", "99 bytes"),
        ("--receive-limit peer:::1=99 peer:::1", "99 bytes"),
        (
            "--limit address:x=99 address:x/k",
            "99 bytes, set by --limit address:x=99 (AMQP)",
        ),
        (
            "--limit address:x=99 --protocol mqtt address:x/k",
            "no limit",
        ),
        (
            "--mqtt-vhost username --limit vhost:v=99 user:v:a",
            "99 bytes",
        ),
        (
            "--max-message-size 4Ki --protocol amqp10 address:$cbs",
            "131072 bytes, set by --max-control-size\n  --max-message-size: is smaller",
        ),
        (
            "--on-oversize-for user:*=close --on-oversize-for user:a=detach user:a",
            "no limit, set by --max-message-size\n\nover the limit: detach, set by --on-oversize-for user:a=detach\n  \
             --on-oversize-for user:*=close: matches",
        ),
        (
            "--on-oversize close --on-oversize-for user:a=detach user:b",
            "no limit, set by --max-message-size\n\nover the limit: close, set by --on-oversize\n",
        ),
        ("-h", "Usage: sizegate explain"),
    ] {
        assert!(explain(words).1.starts_with(start), "{words}");
    }
    for words in [
        "",
        "cam",
        "user:a,topic:b",
        "user:a,user:b",
        "peer:x",
        "--limt user:a",
    ] {
        assert_eq!(explain(words).0, Some(64), "{words}");
    }
}

#[test]
fn explain_counts_the_rules_that_do_not_match() {
    let rules = (0..100).map(|it| {
        format!("--limit user:u{it}=1Ki --limit address:a{it}=2Ki --rate user:u{it}=1B/s ")
    });
    let rules = String::from_iter(rules) + "--limit user:u*=4Ki";
    let expected = "1024 bytes, set by --limit user:u7=1Ki
  --limit user:u*=4Ki: matches, but the chosen rule is more specific
  --max-message-size: applies only if no rule matches
  100 other rules may apply, but the message is missing address:
  99 other rules do not match

byte rate: --rate user:u7=1B/s
  99 other rules do not match

over the rate: delay, the default of --on-excess
";
    assert_eq!(explain(&format!("{rules} user:u7")).1, expected);

    let (_, text) = explain(&format!("{rules} --rate peer:0.0.0.0/0=1B/s user:u7"));
    let warnings = Vec::from_iter(text.lines().filter(|it| it.starts_with("warning: ")));
    assert!(
        warnings.len() == 3 && warnings[0].contains("user:u7="),
        "{text}"
    );
    assert!(
        text.ends_with("--check lists 97 more warnings.\n"),
        "{text}"
    );
}

#[test]
fn a_file_that_is_no_limits_file_yields_twenty_short_errors_and_a_count() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, ("x".repeat(3000) + "\n").repeat(50)).unwrap();
    for words in [["--check", "--limits-file"], ["suggest", "--merge"]] {
        let output = program().args(words).arg(file.path()).output().unwrap();
        let text = String::from_utf8(output.stderr).unwrap();
        assert_eq!((output.status.code(), text.lines().count()), (Some(78), 21));
        assert!(text.lines().all(|it| it.len() < 1100), "{text}");
        assert!(text.ends_with("sizegate: and 30 more errors\n"), "{text}");
    }
}

#[test]
fn a_shadowed_rule_is_logged_at_the_start_and_at_each_reload() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let rule = |number| format!("--limit address:d/+/{number}=1Ki");
    let write = |number| {
        fs::write(
            &file,
            format!("--limit address:d/#=1Ki\n{}\n", rule(number)),
        )
        .unwrap()
    };
    write(1);
    let conversation = Conversation::start(&[
        "--limits-file",
        file.path().to_str().unwrap(),
        "--reload-interval",
        "100ms",
    ]);
    write(2);
    for number in [1, 2] {
        let line = conversation.sidecar.nth_line("rule may not apply", number);
        assert_eq!(field(&line, "flag"), rule(number));
    }
}

#[test]
fn the_program_says_what_is_missing() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, "user:a=1Mi\n--list user:a=1Mi\n").unwrap();
    let check = format!("--check --limits-file {}", file.path().display());
    for (words, wanted, unwanted) in [
        (
            "explain --limit user:a,address:b=99 user:a",
            "missing address:",
            "not match",
        ),
        (
            "explain --limit user:a,address:b=99 user:c",
            "user:a does not match",
            "missing",
        ),
        ("--check --rate user:*=100", "100msg/s", "100/s"),
        (&check, "such as --limit", "--listen"),
        ("--help", "address:images/#", "missing"),
        ("", "--help", "Usage"),
    ] {
        let output = program().args(words.split_whitespace()).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(text.contains(wanted) && !text.contains(unwanted), "{text}");
    }
}
