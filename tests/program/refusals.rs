//! `sizegate refusals`, and the records in the state folder.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::refusal_names;
use crate::snapshot::printed;
use crate::support::{Conversation, field};

fn refuse(node: &Conversation, ids: &[String]) {
    refusal_names::refuse(node, ids);
    node.sidecar.nth_line("message refused", ids.len());
}

fn listed(node: &Conversation, flags: &[&str]) -> String {
    let listen = node.sidecar.listen().to_string();
    printed(Path::new("."), &[&["refusals", &listen], flags].concat())
}

pub(crate) fn records(node: &Conversation, filter: &str) -> Vec<Value> {
    let text = listed(node, &["--json", &format!("--filter={filter} ")]);
    Vec::from_iter(text.lines().map(|it| serde_json::from_str(it).unwrap()))
}

fn stop(node: &mut Conversation) {
    node.sidecar.signal("TERM");
    node.sidecar.wait();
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
fn records_survive_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let flags = [LIMIT, &format!("--state-dir={}", folder.path().display())];
    let stored = include_str!("released/state/refusals-version-1.jsonl");
    fs::write(folder.path().join("refusals.jsonl"), stored).unwrap();

    let mut node = Conversation::start(&flags);
    refuse(&node, &["second".to_owned()]);
    let before = records(&node, "");
    assert_eq!(
        before[1],
        serde_json::from_str::<Value>(stored.lines().nth(1).unwrap()).unwrap()
    );
    stop(&mut node);

    let node = Conversation::start(&flags);
    assert_eq!(records(&node, ""), before);
    assert!(listed(&node, &[]).contains("complete since 2027-01-08T09:00:00Z."));
}

#[test]
fn a_damaged_file_of_records_is_kept_and_harms_neither_clients_nor_sizes() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("refusals.jsonl");
    fs::write(&file, "{").unwrap();

    let flag = format!("--state-dir={}", folder.path().display());
    let mut node = Conversation::start(&[LIMIT, &flag]);
    let error = field(&node.sidecar.nth_line("state not saved", 1), "error");
    assert!(error.starts_with("refusals.jsonl is no list"), "{error}");
    refuse(&node, &["job".to_owned()]);
    assert_eq!(records(&node, "job").len(), 1);

    stop(&mut node);
    assert_eq!(fs::read_to_string(file).unwrap(), "{");
    let sizes = fs::read_to_string(folder.path().join("state.json")).unwrap();
    assert!(sizes.contains("alice"));
}

const LIMIT: &str = "--max-message-size=1000";
