//! `sizegate refusals`.

use std::path::Path;

use serde_json::Value;

use crate::refusal_names;
use crate::snapshot::{printed, run};
use crate::support::{Conversation, field};

pub(crate) fn refuse(node: &Conversation, ids: &[String]) {
    refusal_names::refuse(node, ids);
    node.sidecar.nth_line("message refused", ids.len());
}

pub(crate) fn listed(node: &Conversation, flags: &[&str]) -> String {
    let listen = node.sidecar.listen().to_string();
    printed(Path::new("."), &[&["refusals", &listen], flags].concat())
}

pub(crate) fn records(node: &Conversation, filter: &str) -> Vec<Value> {
    let text = listed(node, &["--json", &format!("--filter={filter} ")]);
    Vec::from_iter(text.lines().map(|it| serde_json::from_str(it).unwrap()))
}

#[test]
fn each_job_of_a_batch_has_a_record_with_the_fields_of_its_log_line() {
    let node = Conversation::start(&[LIMIT]);
    assert!(records(&node, "").is_empty());
    assert!(listed(&node, &[]).starts_with("No message has been refused."));
    refuse(
        &node,
        &Vec::from_iter((0..1_000).map(|it| format!("order-{it}"))),
    );

    let mut lines = node.sidecar.log_lines();
    lines.retain(|line| line["message"] == "message refused");
    let mut all = records(&node, "vhost:prod,user:alice");
    assert_eq!(all.len(), 1_000);
    for (record, line) in all.iter_mut().rev().zip(&mut lines) {
        let [record, line] = [record, line].map(|it| it.as_object_mut().unwrap());
        assert!(record.remove("timestamp").is_some());
        line.retain(|key, _| !["timestamp", "level", "message"].contains(&&**key));
        assert_eq!(record, line);
    }

    let ids = |filter| {
        Vec::from_iter(
            records(&node, filter)
                .iter()
                .map(|it| field(it, "message_id")),
        )
    };
    assert_eq!(ids("ORDER-47")[..3], ["order-47", "order-479", "order-478"]);
    assert!(ids("vhost:pro").is_empty());
    assert_eq!(ids("vhost:prod,order-999"), ["order-999"]);

    // The report has only the newest records, so `top` asks for a search.
    let listen = node.sidecar.listen().to_string();
    let top = printed(
        Path::new("."),
        &["top", "--once", "--filter=order-47", &listen],
    );
    let mut table = top.lines().skip_while(|line| !line.starts_with("RECORDS"));
    assert!(table.nth(2).unwrap().contains(" order-47 "), "{top}");
    assert!(top.contains("The records are complete since 20"), "{top}");
}

#[test]
fn the_table_keeps_a_peer_s_text_harmless_and_says_since_when_it_is_complete() {
    let node = Conversation::start(&[LIMIT]);
    refuse(&node, &["a\x1b[2Jb".to_owned()]);
    let text = listed(&node, &[]);
    assert!(
        text.contains("a\u{FFFD}[2Jb") && !text.contains('\x1b'),
        "{text}"
    );
    assert!(text.contains("The records are complete since 20"), "{text}");
}

#[test]
fn plain_text_finds_an_id_as_it_was_sent_and_a_field_as_the_log_shows_it() {
    let node = Conversation::start(&["--limit=vhost:prod,user:alice=1000"]);
    let ids = [
        "order-4711",
        "order-47110",
        "می\u{200C}خواهم",
        "a \"b\", c",
        "user:7",
    ];
    refuse(&node, &ids.map(str::to_owned));
    for (filter, count) in [
        ("message_id=\"order-4711\"", 1),
        ("\"message_id\":\"order-4711\"", 1),
        ("user=\"alice\" message_id=\"a \\\"b\\\", c\"", 1),
        ("correlation_id=\"order-4711\"", 0),
        ("می\u{200C}خواهم", 1),
        ("می<U+200C>خواهم", 1),
        ("user:7", 1),
        ("order-*0", 1),
        ("--limit vhost:prod,user:alice=1000", 5),
        ("vhost:prod,user:alice=1000", 5),
        ("rule=\"--limit vhost:prod,user:alice=1000\"", 5),
        ("limit", 0),
    ] {
        assert_eq!(records(&node, filter).len(), count, "{filter}");
        let text = listed(&node, &[&format!("--filter={filter}")]);
        assert!(!text.contains("exactly"), "{text}");
    }
    assert!(
        listed(&node, &["--filter=order-471"]).starts_with("No record has exactly \"order-471\".")
    );
}

#[test]
fn since_leaves_out_the_older_records() {
    let folder = tempfile::tempdir().unwrap();
    let stored = include_str!("released/state/refusals-version-1.jsonl");
    std::fs::write(
        folder.path().join("refusals.jsonl"),
        stored.replace("2027-", "2020-"),
    )
    .unwrap();
    let node = Conversation::start(&[LIMIT, &format!("--state-dir={}", folder.path().display())]);
    assert!(listed(&node, &["--since=1h"]).starts_with("No refusal is recorded in the last 1h."));

    refuse(&node, &["new".to_owned()]);
    for (since, lines) in [("1h", 1), ("1000years", 2)] {
        assert_eq!(
            listed(&node, &["--json", "--since", since]).lines().count(),
            lines
        );
    }
}

#[test]
fn a_bare_word_and_a_long_filter_are_usage_errors() {
    let long = "a ".repeat(511);
    for command in ["refusals", "top"] {
        for (words, advice) in [
            (&["order-4711"][..], "--filter"),
            (&["--filter", &long], "at most 512 bytes"),
        ] {
            let output = run(Path::new("."), &[&[command], words].concat());
            assert_eq!(output.status.code(), Some(64), "{output:?}");
            assert!(
                String::from_utf8_lossy(&output.stderr).contains(advice),
                "{output:?}"
            );
        }
    }
}

pub(crate) const LIMIT: &str = "--max-message-size=1000";
