//! Limits that change while clients are connected.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;

use crate::support::{Conversation, PROTOCOLS, Sidecar, field, message, program};

const RELOADS: &str = "sizegate_limits_reloads_total";
const SUCCESS: [(&str, &str); 1] = [("result", "success")];
const FAILURE: [(&str, &str); 1] = [("result", "failure")];

/// A folder with a limits file, mounted as Kubernetes mounts a ConfigMap.
struct ConfigMap {
    folder: TempDir,
    versions: u32,
}

impl ConfigMap {
    fn new(text: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        symlink("..data/limits", folder.path().join("limits")).unwrap();
        let mut map = Self {
            folder,
            versions: 0,
        };
        map.replace(text);
        map
    }

    fn file(&self) -> String {
        self.folder.path().join("limits").display().to_string()
    }

    /// Replaces the link `..data`, as the kubelet does.
    fn replace(&mut self, text: &str) {
        self.versions += 1;
        let version = format!("..{}", self.versions);
        let path = |name: &str| -> PathBuf { self.folder.path().join(name) };
        fs::create_dir(path(&version)).unwrap();
        fs::write(path(&version).join("limits"), text).unwrap();
        symlink(&version, path("..next")).unwrap();
        fs::rename(path("..next"), path("..data")).unwrap();
    }
}

#[test]
fn a_new_limit_applies_to_the_next_message_of_each_connected_client() {
    const LARGE: usize = 8_000;
    let mut map = ConfigMap::new("# no limit yet\n\n");
    let flags = ["--limits-file", &map.file(), "--reload-interval", "100ms"];
    let conversation = Conversation::start(&flags);
    let sidecar = &conversation.sidecar;
    sidecar.nth_line("limits file empty", 1);
    let mut clients = PROTOCOLS.map(|protocol| (protocol, conversation.greeted(protocol)));
    let mut unfinished = Vec::new();
    for (protocol, (client, broker)) in &mut clients {
        let mut first = message(protocol, 0, LARGE);
        let rest = first.split_off(LARGE / 2);
        client.send(&first);
        broker.expect(&first, "the first half of a message");
        unfinished.push(rest);
    }

    map.replace("--max-message-size 1Ki\n--limit 'address:it'\\''s free=0' # a quoted rule\n");
    sidecar.metric_becomes(RELOADS, &SUCCESS, 1.0);
    let line = sidecar.nth_line("limits reloaded", 1);
    assert_eq!(field(&line, "removed"), "none");
    let added = "--max-message-size 1024 --limit 'address:it'\\''s free=0'";
    assert_eq!(field(&line, "added"), added);
    for ((protocol, (client, broker)), rest) in clients.iter_mut().zip(unfinished) {
        client.send(&rest);
        broker.expect(&rest, "the rest of a message that began without a limit");
        client.send(message(protocol, 1, LARGE));
        client.send(message(protocol, 2, 10));
        counts(sidecar, protocol, "denied", 1.0);
        counts(sidecar, protocol, "allowed", 2.0);
    }

    map.replace("--dry-run");
    sidecar.metric_becomes(RELOADS, &SUCCESS, 2.0);
    for (protocol, (client, _)) in &mut clients {
        client.send(message(protocol, 3, LARGE));
        counts(sidecar, protocol, "allowed", 3.0);
    }
}

/// Waits until the messages of a protocol with this verdict are so many.
fn counts(sidecar: &Sidecar, protocol: &str, verdict: &str, count: f64) {
    let labels = [
        ("protocol", protocol),
        ("direction", "send"),
        ("verdict", verdict),
    ];
    sidecar.metric_becomes("sizegate_messages_total", &labels, count);
}

#[test]
fn a_faulty_file_changes_nothing_and_is_reported_with_each_line() {
    let mut map = ConfigMap::new("--max-message-size=1Ki");
    let flags = ["--limits-file", &map.file(), "--reload-interval", "0s"];
    let conversation = Conversation::start(&flags);
    let sidecar = &conversation.sidecar;
    sidecar.signal("HUP");
    sidecar.nth_line("limits unchanged", 1);
    let faulty = "--max-message-size 15\n\n--limit usr:bob=1Ki\n--limit user:bob=1Ki";
    map.replace(faulty);
    for count in [1, 2] {
        sidecar.signal("HUP");
        let errors = [2 * count - 1, 2 * count].map(|nth| {
            let line = sidecar.nth_line("limits not reloaded", nth);
            field(&line, "error")
        });
        assert!(
            errors[0].contains("limits: line 1: --max-message-size \"15\""),
            "{errors:?}"
        );
        assert!(
            errors[1].contains("limits: line 3: --limit usr:bob=1Ki"),
            "{errors:?}"
        );
    }
    sidecar.metric_becomes(RELOADS, &FAILURE, 1.0);
    let (mut client, _broker) = conversation.greeted("mqtt");
    client.send(message("mqtt", 0, 2_000));
    counts(sidecar, "mqtt", "denied", 1.0);
}

#[test]
fn sizegate_does_not_start_with_a_faulty_file() {
    let map = ConfigMap::new("");
    let file = map.file();
    let folder = map.folder.path().display().to_string();
    let pipe = format!("{folder}/pipe");
    let script = ["-c", "command -p mkfifo \"$0\"", &pipe];
    let created = Command::new("/bin/sh").args(script).status();
    assert!(created.unwrap().success());
    for (name, text, faults) in [
        (&file, &b"\xEF\xBB\xBF--limit=user:a=1Ki"[..], &[][..]),
        (&folder, b"", &[": cannot be read: expected a regular file"]),
        (&pipe, b"", &[": cannot be read: expected a regular file"]),
        (
            &file,
            b"--dry-run\n--limit 'a",
            &[": line 2: \"--limit 'a\": a quotation mark"],
        ),
        (&file, b"--dry-run\n\xFF", &[": line 2: expected UTF-8"]),
        (
            &file,
            b"--admin off",
            &[": line 1: --admin is not allowed here"],
        ),
        (
            &file,
            b"--dry-run --no-advertise",
            &[": line 1: there are several flags"],
        ),
        (
            &file,
            b"--linger\n--limit\n--mqtt-size all\n--max-receive-size 1Ki",
            &[
                ": line 1: --linger has no value",
                ": line 2: --limit has no value",
                ": line 3: --mqtt-size \"all\": expected packet",
                ": line 4: --max-receive-size is also on the command line",
            ],
        ),
        (
            &file,
            b"--mqtt-size payload\n--mqtt-size packet\n--limit foo\n--max-control-size 10q",
            &[
                ": line 2: --mqtt-size \"packet\": expected once",
                ": line 4: --max-control-size \"10q\": expected",
                ": line 3: --limit foo",
            ],
        ),
        (
            &file,
            b"--limit group:prod/ops=1Ki",
            &[": line 1: --limit group:prod/ops=1Ki: there is no group"],
        ),
    ] {
        fs::write(&file, text).unwrap();
        let flags = ["--check", "--listen=127.0.0.1:0", "--upstream=127.0.0.1:1"];
        let limits = ["--max-receive-size=1Ki", "--limits-file", name];
        let output = program().args(flags).args(limits).output().unwrap();
        let errors = String::from_utf8(output.stderr).unwrap();
        let code = if faults.is_empty() { 0 } else { 78 };
        assert_eq!(output.status.code(), Some(code), "{errors}");
        let lines: Vec<_> = errors.lines().collect();
        assert_eq!(lines.len(), faults.len(), "{errors}");
        for (line, fault) in lines.iter().zip(faults) {
            let start = format!("sizegate: --limits-file {name}{fault}");
            assert!(line.starts_with(&start), "{line}, not {start}");
        }
    }
}

#[test]
fn a_gauge_shows_a_faulty_file_until_it_is_corrected() {
    let mut map = ConfigMap::new("--dry-run");
    let sidecar = Conversation::start(&["--limits-file", &map.file()]).sidecar;
    let name = "sizegate_limits_last_reload_successful";
    assert_eq!(sidecar.metrics().value(name, &[]), 1.0);
    for (text, message, count, expected) in [
        ("--dry-rum", "limits not reloaded", 1, 0.0),
        ("--dry-rum", "limits not reloaded", 2, 0.0),
        ("--dry-run", "limits reloaded", 1, 1.0),
    ] {
        map.replace(text);
        sidecar.signal("HUP");
        sidecar.nth_line(message, count);
        assert_eq!(sidecar.metrics().value(name, &[]), expected, "{text}");
    }
}

#[cfg(target_os = "linux")]
#[test]
fn a_reload_without_a_thread_fails_visibly_and_succeeds_when_threads_can_start_again() {
    let mut map = ConfigMap::new("--max-message-size 1Ki\n");
    let mut command = program();
    // A limit of processes does not bind root. A thread with such a stack fails in the same way, for lack of addresses.
    command.env("RUST_MIN_STACK", (1_u64 << 30).to_string());
    command.args(["--upstream", "127.0.0.1:1"]);
    let sidecar = Sidecar::start_by(
        command,
        &["--limits-file", &map.file(), "--reload-interval", "0s"],
    );

    sidecar.limit_address_space(Some(512 << 20));
    map.replace("--max-message-size 2Ki\n");
    sidecar.signal("HUP");
    let line = sidecar.nth_line("limits not reloaded", 1);
    assert!(
        field(&line, "error").contains("cannot start a thread"),
        "{line}"
    );
    assert_eq!(sidecar.metrics().value(RELOADS, &FAILURE), 1.0);

    sidecar.limit_address_space(None);
    assert_eq!(
        field(&sidecar.nth_line("limits reloaded", 1), "added"),
        "--max-message-size 2048"
    );
    map.replace("--max-message-size 3Ki\n");
    sidecar.signal("HUP");
    sidecar.nth_line("limits reloaded", 2);
}

#[cfg(target_os = "linux")]
#[test]
fn a_large_file_of_another_kind_fails_its_reload_with_little_memory() {
    let mut map = ConfigMap::new("--max-message-size 1Ki\n");
    let conversation =
        Conversation::start(&["--limits-file", &map.file(), "--reload-interval", "0s"]);
    let sidecar = &conversation.sidecar;
    let before = sidecar.peak_rss_kib();

    for (failures, text) in (1..).zip(["1 2 3 4\n", "1 ", "1\n", "--x "]) {
        map.replace(&text.repeat(8_000_000 / text.len()));
        sidecar.signal("HUP");
        sidecar.metric_becomes(RELOADS, &FAILURE, f64::from(failures));
    }
    let grown = sidecar.peak_rss_kib() - before;
    assert!(grown < 100_000, "{grown} KiB");
    let error = field(&sidecar.nth_line("limits not reloaded", 1), "error");
    assert!(error.contains("is this the right file?"), "{error}");
}
