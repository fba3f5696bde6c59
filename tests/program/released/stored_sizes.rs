//! Each version of the snapshot and of the state file opens whole.
//!
//! `snapshots` has the oldest shape of version 1, and that of the last release. The file of 0.1.12 is the only test
//! that loads a problem's hint and its counts of ids and peers. A state file is a snapshot too.

use serde_json::{Value, json};

use super::{FOLDER, expect_keys};
#[cfg(target_os = "linux")]
use crate::support::Conversation;
use crate::support::program;

/// What a command prints for the snapshot in this file.
fn printed(words: &[&str], file: &str) -> String {
    let output = program()
        .args(words)
        .args(["--from", file])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn top_report(file: &str) -> Value {
    serde_json::from_str(&printed(&["top", "--json"], file)).unwrap()
}

#[test]
fn the_first_version_of_a_snapshot_opens() {
    let file = format!("{FOLDER}/snapshots/version-1-of-0.1.6.json");
    let report = top_report(&file);
    for (path, expected) in [
        ("/by_user/0/name", Value::from("büro")),
        ("/by_client/0/sent/day/bytes", 5_000_018.into()),
        ("/oversized/0/address", "images/door".into()),
        ("/oversized/0/node", "broker-0".into()),
        ("/problems/0/kind", "client delayed".into()),
        ("/rules/1/throttled/delayed", 3.into()),
    ] {
        assert_eq!(report.pointer(path), Some(&expected), "{path}");
    }
    expect_keys(&report, "top-snapshot-keys.txt");
    assert!(printed(&["suggest", "--since=30d"], &file).contains("too old to date its sizes"));
    let suggestion = printed(&["suggest"], &file);
    for line in [
        "# Backups are large.",
        "--limit 'address:backup/#=8Mi'",
        "--limit user:nobody=2Mi",
        "# --limit user:camera,address:images/door=4Mi",
    ] {
        let mut lines = suggestion.lines();
        assert!(lines.any(|it| it.starts_with(line)), "{suggestion}");
    }
}

/// Its first two messages are from before a restart.
#[test]
#[cfg(target_os = "linux")]
fn the_state_of_0_1_10_opens_whole_at_a_start_and_as_a_snapshot() {
    let file = format!("{FOLDER}/state/version-1.json");
    let folder = tempfile::tempdir().unwrap();
    std::fs::copy(&file, folder.path().join("state.json")).unwrap();
    let node = Conversation::start(&["--state-dir", folder.path().to_str().unwrap()]);
    assert_eq!(
        node.sidecar.nth_line("state loaded", 1)["watched_seconds"],
        11
    );

    let listen = node.sidecar.listen().to_string();
    for source in [&[listen.as_str()][..], &["--from", &file]] {
        let top = program().args(["top", "--json"]).args(source).output();
        let report: Value = serde_json::from_slice(&top.unwrap().stdout).unwrap();
        for (user, direction, address, size) in [
            ("reports", "sent", "reports/monthly", 5_000_025),
            ("camera", "sent", "images/door", 9_000_021),
            ("sensor", "sent", "sensors/hall", 20_021),
            ("archive", "received", "sensors/hall", 20_018),
        ] {
            for table in ["by_user", "by_client"] {
                let mut rows = report[table].as_array().unwrap().iter();
                let way = &rows.find(|row| row["user"] == user).expect(user)[direction];
                assert_eq!(way["largest"], size, "{source:?}: {way}");
                assert_eq!(way["largest_address"], address, "{source:?}: {way}");
            }
        }
        assert_eq!(report["by_address"].as_array().unwrap().len(), 3);
    }
}

#[test]
fn a_snapshot_of_0_1_12_keeps_the_rules_of_its_problems_and_the_addresses_of_its_clients() {
    let file = format!("{FOLDER}/snapshots/version-1-of-0.1.12.json");
    let top = top_report(&file);
    for (path, expected) in [
        ("/problems/1/kind", json!("client held")),
        ("/problems/1/rule", json!("--rate user:logger=1msg/1h")),
        ("/problems/1/claimed_client", json!("hall")),
        ("/problems/3/rule", json!("--deny client:meter*")),
        ("/problems/3/claimed_name", json!("meter")),
        ("/problems/3/earlier_clients", json!(["meter8", "meter7"])),
        ("/problems/3/id_count", json!(3)),
        ("/problems/3/peer_count", json!(2)),
        ("/rules/0/kind", json!("deny")),
        ("/rules/0/throttled/denied", json!(3)),
    ] {
        assert_eq!(top.pointer(path), Some(&expected), "{path}");
    }
    assert!(top["problems"][1]["hint"].is_string(), "{top}");

    // The camera has sent from this address first, and then from another one.
    let limits = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&limits, "--deny peer:127.0.0.2").unwrap();
    let path = limits.path().to_str().unwrap();
    let plan = program()
        .args(["plan", path, "--json", "--from", &file])
        .output();
    let plan: Value = serde_json::from_slice(&plan.unwrap().stdout).unwrap();
    assert_eq!(plan["newly_denied"][0]["client"], "door", "{plan}");
}

#[test]
fn a_snapshot_of_0_2_0_keeps_the_ids_of_its_refusals_and_the_clients_of_its_problems() {
    let top = top_report(&format!("{FOLDER}/snapshots/version-1-of-0.2.0.json"));
    for (path, expected) in [
        ("/oversized/0/ids/0/message_id", json!("order-4712")),
        ("/oversized/0/ids/1/correlation_id", json!("task-1")),
        ("/oversized/0/ids/1/size", json!(2_000_000)),
        ("/problems/1/rule", json!("--rate client:meter2*=1msg/1h")),
        ("/problems/1/sole_id", json!("meter24")),
        ("/attention/2/name", json!("sensor")),
        ("/attention/2/who", json!("sensor › meter24")),
        ("/by_user/1/selector", json!("user:sensor")),
        ("/by_client/1/selector", json!("user:sensor,client:meter24")),
        ("/by_client/1/name", json!("sensor meter24")),
        ("/by_client/1/problems", json!([1])),
        ("/by_client/2/name", json!("sensor meter8")),
        ("/rules/3/rule", json!("--deny user:CN=rogue")),
    ] {
        assert_eq!(top.pointer(path), Some(&expected), "{path}");
    }
    assert_eq!(top.pointer("/by_client/2/problems"), None);
    assert!(top["by_client"][0]["no_selector"].is_string(), "{top}");

    let [size, snapshot] = [
        "/by_address/0/largest_age_seconds",
        "/sources/0/age_seconds",
    ]
    .map(|it| top.pointer(it).unwrap().as_u64());
    assert!(size > snapshot, "{top}");
}

/// No stored file has a shared client id, so this test adds one to a copy.
#[test]
fn a_shared_client_id_keeps_its_json_keys() {
    let stored = std::fs::read(format!("{FOLDER}/snapshots/version-1-of-0.2.0.json")).unwrap();
    let mut snapshot: Value = serde_json::from_slice(&stored).unwrap();
    snapshot["problems"] = json!([{
        "kind": "client id shared", "client": "sensor", "client_id": "gateway",
        "peer": "127.0.0.2", "peers": ["127.0.0.2", "127.0.0.3"],
        "text": "127.0.0.2 and 127.0.0.3 take turns as gateway", "count": 54, "age": 0,
    }]);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, snapshot.to_string()).unwrap();

    let top = top_report(file.path().to_str().unwrap());
    for key in ["kind", "client_id", "peers"] {
        assert_eq!(
            top["problems"][0][key], snapshot["problems"][0][key],
            "{key}"
        );
    }
}
