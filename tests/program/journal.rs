//! The records in the state folder, after each way in which sizegate or its file can end.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use crate::refusals::{LIMIT, listed, records, refuse};
use crate::support::{Conversation, field, wait_within};

struct Site(TempDir);

impl Site {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// A site whose sizegate has refused these ids, and has stopped in order.
    fn after(ids: &[&str]) -> Self {
        let site = Self::new();
        let node = site.start();
        refuse(&node, &Vec::from_iter(ids.iter().map(ToString::to_string)));
        end(node, "TERM");
        site
    }

    fn start(&self) -> Conversation {
        let folder = format!("--state-dir={}", self.0.path().display());
        Conversation::start(&[LIMIT, &folder, "--live=127.0.0.1:0"])
    }

    fn file(&self) -> PathBuf {
        self.0.path().join("refusals.jsonl")
    }

    fn edit(&self, change: impl FnOnce(&mut Vec<&str>)) {
        let text = fs::read_to_string(self.file()).unwrap();
        let mut lines = Vec::from_iter(text.split_inclusive('\n'));
        change(&mut lines);
        fs::write(self.file(), lines.concat()).unwrap();
    }
}

fn end(mut node: Conversation, signal: &str) {
    node.sidecar.signal(signal);
    node.sidecar.wait();
}

fn ids(node: &Conversation) -> Vec<String> {
    Vec::from_iter(records(node, "").iter().map(|it| field(it, "message_id")))
}

/// Waits for less than the interval in which the state is checked.
fn await_text(file: &Path, text: &str) {
    let has_text = || fs::read_to_string(file).ok().filter(|it| it.contains(text));
    wait_within(Duration::from_secs(9), text, has_text);
}

/// The causes of the gaps. Each view has to name as many.
fn gaps(node: &Conversation) -> Vec<String> {
    let team: Value =
        serde_json::from_str(&crate::live::page(node, "/for/vhost:prod/refusals.json")).unwrap();
    let report: Value = serde_json::from_str(&crate::live::page(node, "/live.json")).unwrap();
    assert_eq!(team["gaps"], report["records"]["gaps"]);
    let gaps = team["gaps"].as_array().unwrap();
    for gap in gaps {
        assert!(
            field(gap, "until") <= field(&team, "complete_since"),
            "{team}"
        );
    }

    let listen = node.sidecar.listen().to_string();
    let top = crate::snapshot::printed(
        Path::new("."),
        &["top", "--once", "--filter=unknown", &listen],
    );
    let pages =
        ["/for/vhost:prod/", "/page.json?filter=unknown"].map(|path| crate::live::page(node, path));
    for view in [listed(node, &["--filter=unknown"]), top]
        .iter()
        .chain(&pages)
    {
        assert_eq!(
            view.contains("may be missing in the gap"),
            !gaps.is_empty(),
            "{view}"
        );
    }
    Vec::from_iter(gaps.iter().map(|gap| field(gap, "cause")))
}

#[test]
fn a_file_of_version_1_opens_whole_and_its_records_survive_a_restart() {
    let site = Site::new();
    let stored = include_str!("released/state/refusals-version-1.jsonl");
    fs::write(site.file(), stored).unwrap();

    let node = site.start();
    refuse(&node, &["second".to_owned()]);
    let before = records(&node, "");
    let old = stored
        .lines()
        .skip(1)
        .map(|it| serde_json::from_str::<Value>(it).unwrap());
    assert_eq!(before[1..], Vec::from_iter(old));
    end(node, "TERM");

    let node = site.start();
    assert_eq!(records(&node, ""), before);
    assert!(listed(&node, &[]).contains("complete since 2027-01-08T09:00:00Z."));
    assert!(gaps(&node).is_empty());
}

#[test]
fn a_file_of_version_2_opens_whole() {
    let site = Site::new();
    fs::write(
        site.file(),
        include_str!("released/state/refusals-version-2.jsonl"),
    )
    .unwrap();
    let node = site.start();
    let counts = records(&node, "")
        .into_iter()
        .map(|it| it["messages"].as_u64().unwrap());
    assert_eq!(Vec::from_iter(counts), [2, 7]);
    assert_eq!(records(&node, "group:shop/batch").len(), 1);
    assert_eq!(gaps(&node), ["damaged", "flood"]);
}

#[test]
fn a_kill_keeps_the_records_and_leaves_a_gap() {
    let site = Site::after(&["first"]);
    let node = site.start();
    refuse(&node, &["second".to_owned()]);
    await_text(&site.file(), "second");
    end(node, "KILL");

    for _ in 0..2 {
        let node = site.start();
        assert_eq!(ids(&node), ["second", "first"]);
        assert_eq!(gaps(&node), ["interrupted"]);
        end(node, "TERM");
    }
}

#[test]
fn a_kill_before_any_write_leaves_a_gap() {
    let site = Site::after(&["first"]);
    let node = site.start();
    assert!(gaps(&node).is_empty());
    end(node, "KILL");
    assert_eq!(gaps(&site.start()), ["interrupted"]);
}

#[test]
fn a_file_that_is_cut_at_the_end_of_a_line_has_a_gap() {
    let site = Site::after(&["a", "b", "c"]);
    site.edit(|lines| lines.truncate(3));
    let node = site.start();
    assert_eq!(ids(&node), ["b", "a"]);
    assert_eq!(gaps(&node), ["interrupted"]);
}

#[test]
fn a_damaged_line_costs_only_itself_and_the_file_is_kept() {
    for (line, left) in [
        (0, &["c", "b", "a"][..]),
        (2, &["c", "a"]),
        (4, &["c", "b", "a"]),
    ] {
        let site = Site::after(&["a", "b", "c"]);
        site.edit(|lines| lines[line] = "{\"mess\0\0\n");
        let damaged = fs::read(site.file()).unwrap();

        let node = site.start();
        assert_eq!(ids(&node), left);
        let copy = field(&node.sidecar.nth_line("records damaged", 1), "kept_as");
        assert_eq!(fs::read(copy).unwrap(), damaged);
        refuse(&node, &["later".to_owned()]);
        end(node, "TERM");

        let node = site.start();
        assert_eq!(ids(&node), [&["later"], left].concat());
        assert_eq!(gaps(&node).len(), 1, "{line}");
    }
}

#[test]
fn the_records_do_not_depend_on_the_sizes() {
    let site = Site::after(&["first"]);
    fs::write(site.0.path().join("state.json"), "{").unwrap();
    let node = site.start();
    refuse(&node, &["second".to_owned()]);
    node.sidecar.nth_line("state not saved", 1);
    await_text(&site.file(), "second");
    assert_eq!(
        node.sidecar.metrics().value("sizegate_state_usable", &[]),
        0.0
    );
    end(node, "TERM");
    assert_eq!(ids(&site.start()), ["second", "first"]);
}

#[test]
fn a_run_that_has_not_written_the_file_is_a_gap() {
    let site = Site::after(&["first"]);
    // The sizes were saved long after this stop.
    site.edit(|lines| lines[2] = "{\"stopped\":\"2020-01-01T00:00:00Z\"}\n");
    assert_eq!(gaps(&site.start()), ["unwritten"]);
}

#[test]
fn a_file_of_a_later_version_is_kept_and_harms_neither_clients_nor_sizes() {
    let site = Site::new();
    let later = r#"{"format":"sizegate-refusals","version":3}"#;
    fs::write(site.file(), later).unwrap();

    let node = site.start();
    let error = field(&node.sidecar.nth_line("state not saved", 1), "error");
    assert!(
        error.starts_with("refusals.jsonl has the format 3"),
        "{error}"
    );
    refuse(&node, &["job".to_owned()]);
    assert_eq!(ids(&node), ["job"]);

    end(node, "TERM");
    assert_eq!(fs::read_to_string(site.file()).unwrap(), later);
    assert!(
        fs::read_to_string(site.0.path().join("state.json"))
            .unwrap()
            .contains("alice")
    );
}
