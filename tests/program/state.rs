//! `--state-dir` through stops, kills and faulty disks.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use crate::snapshot::{printed, run, send};
use crate::support::{Conversation, Sidecar, field, program};

const RULE: &str = "=8Mi\n";
const USABLE: &str = "sizegate_state_usable";

/// A stop does not wait long for a busy disk.
fn folder_in_memory() -> TempDir {
    TempDir::new_in("/dev/shm")
        .or_else(|_| TempDir::new())
        .unwrap()
}

fn flags(folder: &Path) -> [&str; 4] {
    [
        "--state-dir",
        folder.to_str().unwrap(),
        "--drain-timeout=0s",
        "--linger=1s",
    ]
}

fn ask(sidecar: &Sidecar, words: &[&str]) -> String {
    let listen = sidecar.listen().to_string();
    printed(Path::new("."), &[words, &[&listen]].concat())
}

fn stop(sidecar: &mut Sidecar) {
    sidecar.metric_becomes("sizegate_connections_active", &[], 0.0);
    sidecar.signal("TERM");
    assert!(sidecar.wait().success());
}

/// Leaves a state with one message of 5 MB.
fn watch_a_report(folder: &Path) {
    let mut node = Conversation::start(&flags(folder));
    send(&node, "report", 5_000_000);
    stop(&mut node.sidecar);
}

fn expect_failure(sidecar: &Sidecar, cause: &str) {
    let line = sidecar.log_line(|line| field(line, "error").contains(cause));
    assert_eq!(line["message"], "state not saved");
    assert_eq!(line["level"], "WARN");
    assert_eq!(sidecar.metrics().value(USABLE, &[]), 0.0);
    let screen = ask(sidecar, &["top", "--once"]);
    assert!(screen.contains("state not saved"), "{screen}");
}

#[test]
fn a_rare_message_keeps_its_rule_until_the_file_is_deleted() {
    let folder = folder_in_memory();
    let folder = folder.path();
    watch_a_report(folder);

    let mut node = Conversation::start(&flags(folder));
    node.sidecar.nth_line("state loaded", 1);
    assert!(ask(&node.sidecar, &["suggest"]).contains(RULE));
    fs::write(folder.join("limits"), "--max-message-size 1Mi\n").unwrap();
    let plan = run(
        folder,
        &["plan", "limits", &node.sidecar.listen().to_string()],
    );
    assert_eq!(plan.status.code(), Some(2), "{plan:?}");
    node.sidecar.metric_becomes(USABLE, &[], 1.0);

    fs::remove_file(folder.join("state.json")).unwrap();
    stop(&mut node.sidecar);
    let node = Conversation::start(&flags(folder));
    assert!(!ask(&node.sidecar, &["suggest"]).contains(RULE));
}

#[test]
fn a_check_writes_nothing_and_needs_no_folder() {
    let folder = folder_in_memory();
    for name in [".", "missing"] {
        let report = printed(folder.path(), &["--check", "--state-dir", name]);
        assert!(
            report.contains(&format!("--state-dir {name}\n")),
            "{report}"
        );
    }
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
}

#[test]
fn a_hanging_disk_stops_no_start_no_client_and_no_stop() {
    let folder = folder_in_memory();
    // Opening a pipe waits for its writer.
    let made = Command::new("sh")
        .args(["-c", r#"command -p mkfifo "$0""#])
        .arg(folder.path().join("state.json"))
        .status();
    assert!(made.unwrap().success());

    let mut node = Conversation::start(&flags(folder.path()));
    send(&node, "report", 1_000);
    expect_failure(&node.sidecar, "does not answer");
    stop(&mut node.sidecar);
    assert!(!folder.path().join("state.json.new").exists());
}

#[test]
fn a_save_that_breaks_off_keeps_the_earlier_state_and_the_exit_code() {
    let folder = folder_in_memory();
    let file = folder.path().join("state.json");
    watch_a_report(folder.path());
    let before = fs::read(&file).unwrap();

    let broker = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let upstream = format!("--upstream={}", broker.local_addr().unwrap());
    let mut limited = Command::new("sh");
    limited.args(["-c", r#"ulimit -f 1 && exec "$0" "$@""#]);
    limited.arg(program().get_program()).arg(upstream);
    let mut sidecar = Sidecar::start_by(limited, &flags(folder.path()));
    stop(&mut sidecar);

    sidecar.log_line(|line| field(line, "error").contains("cannot be written"));
    assert_eq!(fs::read(&file).unwrap(), before);
    assert!(!folder.path().join("state.json.new").exists());
}

#[test]
fn kills_during_the_save_lose_no_earlier_state() {
    let folder = folder_in_memory();
    let folder = folder.path();
    watch_a_report(folder);
    let file = folder.join("state.json");

    for _ in 0..10 {
        let mut node = Conversation::start(&flags(folder));
        node.sidecar.nth_line("state loaded", 1);
        assert!(ask(&node.sidecar, &["suggest"]).contains(RULE));

        // The kill follows the first sign of the save. A pause between two looks would miss most saves.
        let look = || (fs::read_dir(folder).unwrap().count(), fs::read(&file).ok());
        let before = look();
        node.sidecar.signal("TERM");
        let has_stopped = || {
            node.sidecar
                .log_lines()
                .iter()
                .any(|line| line["message"] == "stopped")
        };
        while look() == before && !has_stopped() {
            std::thread::yield_now();
        }
        node.sidecar.signal("KILL");
        node.sidecar.wait();
    }
    assert!(printed(folder, &["suggest", "--from", "state.json"]).contains(RULE));
}
