//! `sizegate snapshot`, and `top` and `suggest` with `--from`.

use std::fs;
use std::path::Path;
use std::process::Output;

use serde_json::Value;

use crate::support::mqtt::{self, Connect, Version::V5, sized_publish};
use crate::support::{Conversation, expect_quiet, program};

pub fn run(folder: &Path, words: &[&str]) -> Output {
    program().current_dir(folder).args(words).output().unwrap()
}

pub fn printed(folder: &Path, words: &[&str]) -> String {
    let output = run(folder, words);
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

pub fn save_snapshot(node: &Conversation, file: &Path) {
    let listen = node.sidecar.listen().to_string();
    fs::write(file, printed(Path::new("."), &["snapshot", &listen])).unwrap();
}

/// Sends one message, which the broker reads unless it is refused.
pub fn send(node: &Conversation, id: &str, size: usize) {
    let (mut client, mut broker) = node.client(V5, id);
    std::thread::spawn(move || broker.read_to_the_end());
    let before = node.sidecar.metrics().value("sizegate_messages_total", &[]);
    client.send(sized_publish(V5, 0, "files/a", size));
    node.sidecar
        .metric_becomes("sizegate_messages_total", &[], before + 1.0);
}

#[test]
fn the_snapshots_of_two_nodes_and_a_restart_are_one_view_and_one_suggestion() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let limits = ["--max-message-size=1Mi", "--limit=client:backup=64Mi"];
    let [first, second, restarted] = [(); 3].map(|()| Conversation::start(&limits));
    send(&first, "backup", 5_000_000);
    save_snapshot(&first, &folder.join("early.json"));
    send(&first, "backup", 1_000);
    send(&second, "backup", 2_000);
    send(&second, "camera", 2_000_000);
    for (node, name) in [
        (&first, "0.json"),
        (&second, "1.json"),
        (&restarted, "2.json"),
    ] {
        save_snapshot(node, &folder.join(name));
    }
    let refusing = second.sidecar.listen().to_string();
    drop((first, second, restarted));

    let suggestion = printed(
        folder,
        &[
            "suggest",
            "--from",
            "0.json",
            "1.json",
            "2.json",
            "early.json",
        ],
    );
    assert_eq!(
        suggestion.matches("has watched for").count(),
        3,
        "{suggestion}"
    );
    assert!(
        suggestion.contains("\n--limit client:backup=8Mi"),
        "{suggestion}"
    );
    let words = [
        "top",
        "--from=0.json",
        "early.json",
        "--json",
        "--from",
        "1.json",
        "--from",
        "2.json",
    ];
    let report: Value = serde_json::from_str(&printed(folder, &words)).unwrap();
    let backup = &report["by_client"][0];
    assert_eq!(
        (&backup["name"], &backup["sent"]["day"]["messages"]),
        (&"backup".into(), &3.into())
    );
    assert!(
        report["oversized"][0]["node"]
            .as_str()
            .unwrap()
            .ends_with(&refusing)
    );
    let rules = report["rules"].as_array().unwrap();
    assert!(
        rules
            .iter()
            .any(|it| it["rule"] == "--limit client:backup=64Mi" && it["has_applied"] == true)
    );

    let piped = program()
        .args(["top", "--from", "-"])
        .stdin(fs::File::open(folder.join("1.json")).unwrap())
        .output();
    let text = String::from_utf8(piped.unwrap().stdout).unwrap();
    assert!(
        text.starts_with("1 snapshot of 1 node") && text.contains("NODE"),
        "{text}"
    );
}

#[test]
fn each_unusable_file_is_named_and_nothing_is_printed() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    save_snapshot(&Conversation::start(&[]), &folder.join("good"));
    fs::write(folder.join("empty"), "").unwrap();
    fs::File::create(folder.join("huge"))
        .unwrap()
        .set_len(1 << 40)
        .unwrap();
    for command in ["top", "suggest"] {
        let output = run(
            folder,
            &[
                command,
                "--from",
                "good",
                "empty",
                "huge",
                "absent",
                "/dev/zero",
            ],
        );
        assert_eq!((output.status.code(), &*output.stdout), (Some(78), &[][..]));
        let errors = String::from_utf8(output.stderr).unwrap();
        for fault in [
            "empty: is empty",
            "huge: larger than 128 MiB",
            "absent: cannot be read",
            "zero: larger",
        ] {
            assert!(errors.contains(fault), "{errors}");
        }
        assert_eq!(
            run(folder, &[command, ":1883", "--from", "good"])
                .status
                .code(),
            Some(64)
        );
    }
    assert_eq!(
        run(folder, &["suggest", "--from", "good", "--merge", "good"])
            .status
            .code(),
        Some(64)
    );
}

#[test]
fn no_suggestion_matches_a_rule_against_an_id_that_the_broker_has_assigned() {
    let node = Conversation::start(&["--max-message-size=1Mi", "--limit=client:auto-*=8Mi"]);
    let (mut client, mut broker) = node.client_waiting(&Connect::new(V5, ""));
    let assigned = [&b"\0\0\x09\x12"[..], &mqtt::text("auto-1")].concat();
    broker.send(mqtt::packet(0x20, &assigned));
    client.read_packet();
    client.send(sized_publish(V5, 0, "files/a", 2_000_000));
    expect_quiet(&mut client, &mut broker);
    node.sidecar.nth_line("message refused", 1);
    let folder = tempfile::tempdir().unwrap();
    save_snapshot(&node, &folder.path().join("node"));
    for source in [
        &[&*node.sidecar.listen().to_string()][..],
        &["--from", "node"],
    ] {
        let suggestion = printed(folder.path(), &[&["suggest"], source].concat());
        assert!(
            suggestion.contains("auto-*=8Mi") && suggestion.contains("2000000 bytes were refused"),
            "{suggestion}"
        );
    }
}

#[test]
fn a_snapshot_warns_of_an_edit_that_is_not_reloaded_and_so_does_its_suggestion() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, limits) = (folder.path(), folder.path().join("limits"));
    fs::write(&limits, "").unwrap();
    let node = Conversation::start(&[
        "--limits-file",
        limits.to_str().unwrap(),
        "--reload-interval=0s",
    ]);
    let snapshot = || run(folder, &["snapshot", &node.sidecar.listen().to_string()]);
    assert_eq!(snapshot().stderr, b"");
    fs::write(&limits, "--dry-run").unwrap();
    let output = snapshot();
    assert!(output.stderr.starts_with(b"WARNING"), "{output:?}");
    // A terminal mixes the two streams.
    fs::write(folder.join("node"), [output.stderr, output.stdout].concat()).unwrap();
    assert!(printed(folder, &["suggest", "--from", "node"]).contains("would overwrite that edit"));
}

#[test]
fn top_shows_the_largest_refusal_of_a_sender_and_counts_those_that_it_omits() {
    let node = Conversation::start(&["--max-message-size=1Ki"]);
    (0..49).for_each(|number| send(&node, &format!("c{number}"), 2_000));
    send(&node, "last", 50 << 10);
    send(&node, "last", 2 << 10);
    let text = printed(
        Path::new("."),
        &["top", "--once", &node.sidecar.listen().to_string()],
    );
    let mut table = text
        .lines()
        .skip_while(|line| !line.starts_with("OVER THE LIMIT"));
    assert!(
        table.next().unwrap().contains("18 more not listed"),
        "{text}"
    );
    assert!(table.nth(1).unwrap().contains("2  50Ki"), "{text}");
}
