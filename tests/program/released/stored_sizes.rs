//! The snapshots and state files of all releases open whole.
//!
//! `snapshots` has one file for each version of that format, and for each release that has added fields.
//! The state file of 0.1.10 is such a snapshot too.

use serde_json::{Value, json};

use super::FOLDER;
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
    let file = format!("{FOLDER}/snapshots/version-1.json");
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
    for pointer in include_str!("version_0_1_6/top-keys.txt").lines() {
        assert!(report.pointer(pointer).is_some(), "{pointer}: {report}");
    }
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

#[test]
fn a_snapshot_of_0_1_8_keeps_its_ages_its_deliveries_and_the_broker_s_limit() {
    let file = format!("{FOLDER}/snapshots/version-1-dated.json");
    let report = top_report(&file);
    for pointer in include_str!("version_0_1_8/top-keys.txt").lines() {
        assert!(report.pointer(pointer).is_some(), "{pointer}: {report}");
    }
    let [size, snapshot] = [
        "/by_address/0/largest_age_seconds",
        "/sources/0/age_seconds",
    ]
    .map(|it| report.pointer(it).unwrap().as_u64());
    assert!(size > snapshot, "{report}");
    let suggestion = printed(&["suggest"], &file);
    for part in [
        "\n--limit user:camera=2000000",
        "# --limit address:bridge/devices=2000000",
    ] {
        assert!(suggestion.contains(part), "{suggestion}");
    }
}

/// Its first two messages are from before a restart.
#[test]
#[cfg(target_os = "linux")]
fn the_state_of_0_1_10_opens_whole_at_a_start_and_as_a_snapshot() {
    let file = format!("{FOLDER}/version_0_1_10/state.json");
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
fn a_snapshot_of_0_1_11_keeps_its_denials_and_the_ids_in_its_problems() {
    let file = format!("{FOLDER}/snapshots/version-1-problems.json");
    let report = top_report(&file);
    for (path, expected) in [
        ("/problems/0/kind", json!("client id shared")),
        ("/problems/0/client_id", json!("gateway")),
        ("/problems/0/peers", json!(["127.0.0.2", "127.0.0.3"])),
        ("/problems/1/kind", json!("broker refused login")),
        ("/problems/1/claimed_name", json!("sensor")),
        ("/problems/1/claimed_client", json!("yard")),
        ("/problems/1/earlier_clients", json!(["roof", "hall"])),
        ("/problems/2/kind", json!("client denied")),
        ("/rules/0/rule", json!("--deny client:meter7")),
        ("/rules/0/kind", json!("deny")),
        ("/rules/0/throttled/denied", json!(1)),
        ("/rules/3/rule", json!("--connections user:camera=none")),
        ("/by_address/0/largest", json!(900_017)),
    ] {
        assert_eq!(report.pointer(path), Some(&expected), "{path}");
    }
}

#[test]
fn a_snapshot_of_0_1_12_keeps_the_rules_of_its_problems_and_the_addresses_of_its_clients() {
    let file = format!("{FOLDER}/snapshots/version-1-peers.json");
    let top = top_report(&file);
    for (path, expected) in [
        ("/problems/1/kind", json!("client held")),
        ("/problems/1/rule", json!("--rate user:logger=1msg/1h")),
        ("/problems/1/claimed_client", json!("hall")),
        ("/problems/3/rule", json!("--deny client:meter*")),
        ("/problems/3/id_count", json!(3)),
        ("/problems/3/peer_count", json!(2)),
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
fn a_snapshot_of_0_1_13_keeps_the_one_delayed_device_of_a_user() {
    let top = top_report(&format!("{FOLDER}/snapshots/version-1-sole-id.json"));
    for (path, expected) in [
        ("/problems/0/kind", "client delayed"),
        ("/problems/0/sole_id", "meter7"),
        ("/attention/0/name", "sensor"),
        ("/attention/0/who", "sensor › meter7"),
        ("/attention/1/name", "camera"),
        ("/attention/1/who", "camera › door"),
        ("/by_user/0/selector", "user:camera"),
        ("/by_client/0/selector", "user:camera,client:door"),
    ] {
        assert_eq!(top.pointer(path), Some(&json!(expected)), "{path}");
    }
    assert!(top["by_client"][1]["no_selector"].is_string(), "{top}");
}

#[test]
fn a_snapshot_of_0_2_0_keeps_the_ids_of_its_refusals_and_the_clients_of_its_problems() {
    let top = top_report(&format!("{FOLDER}/snapshots/version-1-ids.json"));
    for (path, expected) in [
        ("/oversized/0/ids/0/message_id", json!("order-4712")),
        ("/oversized/0/ids/1/correlation_id", json!("task-1")),
        ("/oversized/0/ids/1/size", json!(2_000_000)),
        ("/problems/1/rule", json!("--rate client:meter2*=1msg/1h")),
        ("/by_client/1/name", json!("sensor meter24")),
        ("/by_client/1/problems", json!([1])),
        ("/by_client/2/name", json!("sensor meter8")),
        ("/rules/3/rule", json!("--deny user:CN=rogue")),
    ] {
        assert_eq!(top.pointer(path), Some(&expected), "{path}");
    }
    assert_eq!(top.pointer("/by_client/2/problems"), None);
}
