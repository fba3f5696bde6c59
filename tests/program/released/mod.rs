//! What worked with a released commit still works.
//!
//! Each folder holds the fixtures of one commit. Add a folder for each release, and never change one.
//! `snapshots` has one file for each version of that format, and for each release that has added fields.
//! The state file of 0.1.10 is such a snapshot too.

#[allow(dead_code, deprecated, reason = "it only has to compile")]
mod commit_458c18b {
    mod main;
}
#[allow(dead_code, deprecated, reason = "it only has to compile")]
mod commit_cb43c04 {
    mod main;
}
#[allow(
    dead_code,
    unused_imports,
    deprecated,
    reason = "it only has to compile"
)]
mod commit_d762efa {
    mod main;
    mod names;
}

mod argh_traits;
#[allow(deprecated, reason = "it tests these items")]
mod explain;
#[allow(deprecated, reason = "it tests these items")]
mod rules_as_sizes;

use std::fs;
use std::time::SystemTime;

use serde_json::Value;
use sizegate::config::Config;
use sizegate::telemetry::Metrics;

use crate::generate::Valid;
use crate::support::mqtt::{Connect, Version, publish, sized_publish};
use crate::support::{
    AsClient, Certificates, Conversation, HERE, Peer, Sidecar, amqp10, amqp091, expect_quiet,
    field, free_port, greeting, program, wait_for,
};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/program/released");
const RELEASES: [&str; 13] = [
    "commit_d762efa",
    "commit_cb43c04",
    "commit_458c18b",
    "commit_9290d24",
    "version_0_1_2",
    "version_0_1_3",
    "version_0_1_4",
    "version_0_1_5",
    "version_0_1_6",
    "version_0_1_7",
    "version_0_1_8",
    "version_0_1_9",
    "version_0_1_10",
];

/// The lines of a fixture of all releases, without comments.
fn lines(file: &str) -> Vec<String> {
    let read = |release| fs::read_to_string(format!("{FOLDER}/{release}/{file}")).unwrap();
    let text = RELEASES.map(read).concat();
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    lines.map(str::to_owned).collect()
}

#[test]
fn released_command_lines_and_limits_files_are_accepted() {
    let certificates = Certificates::new();
    certificates.server("tls", &HERE, Valid::Now);
    for line in lines("command-lines.txt") {
        let words = line.split(' ').map(|word| {
            let word = word.replace("/tls/", &certificates.file(""));
            let word = word.replace("/released/", &format!("{FOLDER}/"));
            word.replace("/limits/", &format!("{FOLDER}/commit_cb43c04/"))
        });
        let output = program().args(words).arg("--check").output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
    }
}

#[test]
fn released_limits_files_give_the_same_verdicts() {
    for paragraph in include_str!("commit_458c18b/verdicts.txt")
        .split("\n\n")
        .skip(1)
    {
        let (flags, rows): (Vec<_>, Vec<_>) =
            paragraph.lines().partition(|it| it.starts_with("--"));
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, flags.join("\n")).unwrap();
        for row in rows {
            let [protocol, user, address, size, verdict] = Vec::from_iter(row.split(' '))[..]
            else {
                panic!("{row}: expected five words");
            };
            let conversation =
                Conversation::start(&["--limits-file", file.path().to_str().unwrap()]);
            let _peers = send(
                &conversation,
                protocol,
                user,
                address,
                size.parse().unwrap(),
            );
            let given = wait_for(row, || {
                let metrics = conversation.sidecar.metrics();
                let count = |it| metrics.sum("sizegate_messages_total", &[("verdict", it)]);
                ["allowed", "denied", "would-deny"]
                    .into_iter()
                    .find(|it| count(it) == Some(1.0))
            });
            assert_eq!(given, verdict, "{flags:?}: {row}");
        }
    }
}

/// Sends one message on a new connection, and returns both ends.
fn send(
    conversation: &Conversation,
    protocol: &str,
    user: &str,
    address: &'static str,
    size: usize,
) -> (Peer, Peer) {
    let ((mut client, broker), message) = match protocol {
        "mqtt" => {
            let connect = Connect {
                user: Some(user),
                ..Connect::new(Version::V5, "c")
            };
            (
                conversation.client_with(&connect),
                publish(Version::V5, 0, 0, address, &vec![0; size]),
            )
        }
        "amqp091" => {
            let (exchange, key) = address.split_once('/').unwrap();
            let head = amqp091::publish_head_to(exchange, key, size);
            (
                conversation.greeted(protocol),
                [head, amqp091::frame(3, 1, &vec![0; size])].concat(),
            )
        }
        _ => {
            let (link, mut steps) = (amqp10::Link { handle: 0, address }, greeting(protocol));
            steps[6].1 = amqp10::attach_sender(link);
            steps[7].1 = [amqp10::attach_receiver(link), amqp10::flow(link, 1)].concat();
            let (client, broker) = conversation.play(&steps);
            (
                (client, broker.unwrap()),
                amqp10::delivery(link, 0, false, &amqp10::message(size), 16_384),
            )
        }
    };
    client.send(message);
    (client, broker)
}

#[test]
fn released_metrics_keep_their_types_and_labels() {
    let metrics = Metrics::new(gate::protocols::PROTOCOLS, &[], &[]).unwrap();
    metrics.certificate_expiry("server", SystemTime::now());
    // Only a running program has the metrics of its rules, its certificates and its process.
    let certificates = Certificates::new();
    let flags = [
        "--max-message-size=2000",
        "--tls-cert",
        "@server.crt",
        "--tls-key",
        "@server.key",
    ];
    let conversation = Conversation::start(&certificates.flags(&flags));
    conversation.sidecar.nth_line("certificate in force", 1);
    let text = metrics.render() + &conversation.sidecar.get("/metrics").1;
    // The figures of the process come from /proc.
    let exists_here = |line: &String| cfg!(target_os = "linux") || !line.starts_with("process_");
    for line in lines("metrics.txt").into_iter().filter(exists_here) {
        let words: Vec<_> = line.split(' ').collect();
        let head = format!("# TYPE {} {}\n", words[0], words[1]);
        let series = text
            .split_once(&head)
            .expect(&line)
            .1
            .lines()
            .next()
            .unwrap();
        for label in &words[2..] {
            assert!(series.contains(&format!("{label}=")), "{line}: {series}");
        }
    }
    assert!(text.contains("\nsizegate_held_bytes 0\n"));
}

#[test]
#[cfg(target_os = "linux")]
fn the_log_and_top_keep_their_json_keys() {
    let state = tempfile::tempdir().unwrap();
    let conversation = Conversation::start(&[
        "--max-message-size=2000",
        "--debug-for=client:c",
        "--state-dir",
        state.path().to_str().unwrap(),
    ]);
    let sidecar = &conversation.sidecar;
    let (mut client, mut broker) = conversation.client(Version::V5, "c");
    let permitted = sized_publish(Version::V5, 0, "t", 100);
    client.send(&permitted);
    broker.expect(&permitted, "the permitted message");
    client.send(sized_publish(Version::V5, 0, "t", 5000));
    expect_quiet(&mut client, &mut broker);
    client.send([0x30, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF]);
    sidecar.nth_line("malformed data received", 1);
    drop((client, broker));
    let away = ([127, 0, 0, 1], free_port()).into();
    let without_broker = Sidecar::start(away, &["--on-broker-down=refuse"]);
    for line in lines("log-keys.txt") {
        let (message, keys) = line.split_once(": ").unwrap();
        let logged = match message {
            "port closed" => without_broker.nth_line(message, 1),
            _ => sidecar.nth_line(message, 1),
        };
        for key in keys.split(' ') {
            assert!(logged.get(key).is_some(), "{key}: {logged}");
        }
    }
    let listen = sidecar.listen().to_string();
    let top = program().args(["top", "--json", &listen]).output().unwrap();
    let report: Value = serde_json::from_slice(&top.stdout).unwrap();
    let keys = concat!(
        include_str!("commit_cb43c04/top-keys.txt"),
        include_str!("version_0_1_9/top-keys.txt"),
        include_str!("version_0_1_10/top-keys.txt")
    );
    for pointer in keys.lines() {
        assert!(report.pointer(pointer).is_some(), "{pointer}: {report}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn plan_and_verify_keep_their_json_keys() {
    let (conversation, limits) = (
        Conversation::start(&[]),
        tempfile::NamedTempFile::new().unwrap(),
    );
    fs::write(&limits, "--limit address:backup/#=1Ki").unwrap();
    let (listen, snapshot) = (
        conversation.sidecar.listen().to_string(),
        format!("{FOLDER}/snapshots/version-1.json"),
    );
    for words in [
        &["verify", &listen][..],
        &["plan", limits.path().to_str().unwrap(), "--from", &snapshot],
    ] {
        let output = program().args(words).arg("--json").output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        let report: Value = serde_json::from_slice(&output.stdout).unwrap();
        let keys = ["version_0_1_7", "version_0_1_8"]
            .map(|it| fs::read_to_string(format!("{FOLDER}/{it}/{}-keys.txt", words[0])).unwrap())
            .concat();
        let added = include_str!("version_0_1_9/plan-keys.txt").lines();
        for pointer in keys.lines().chain(added.filter(|_| words[0] == "plan")) {
            assert!(report.pointer(pointer).is_some(), "{pointer}: {report}");
        }
    }
}

#[test]
fn each_deprecated_flag_logs_what_to_write_instead() {
    let flags = ["--tls-reload-interval=5s", "--hold-memory", "1Mi"];
    let conversation = Conversation::start(&flags);
    let lines = conversation.sidecar.log_lines();
    let lines = lines.iter().filter(|it| it["message"] == "flag deprecated");
    let lines: Vec<_> = lines
        .map(|it| field(it, "flag") + ": " + &field(it, "hint"))
        .collect();
    assert_eq!(lines.len(), 2, "{lines:?}");
    assert!(lines[0].starts_with("--tls-reload-interval: use --reload-interval"));
    assert!(lines[1].starts_with("--hold-memory: remove it"));
}

#[test]
fn the_earlier_name_sets_the_reload_interval() {
    let parse = |flags: &str| {
        let line = format!("sizegate --listen=127.0.0.1:1 --upstream=127.0.0.1:2 {flags}");
        sizegate::cli::parse(line.split(' ').map(Into::into))
    };
    let empty = tempfile::NamedTempFile::new().unwrap();
    let flags = format!(
        "--tls-reload-interval 7s --limits-file {}",
        empty.path().display()
    );
    let config = Config::new(&parse(&flags).unwrap()).unwrap();
    assert_eq!(config.reload_interval.unwrap().as_secs(), 7);
    assert!(config.report().contains("\n  --reload-interval 7s\n"));
    assert!(config.report().contains("\nwarning: --tls-reload-interval"));
    assert!(config.limits_file.unwrap().is_empty());
    for flags in [
        "--tls-reload-interval=7s --reload-interval=8s",
        "--tls-reload-interval=7",
        "--hold-memory=much",
    ] {
        let exit = parse(flags).unwrap_err();
        assert_eq!(exit.code, 64);
        assert!(
            exit.text.contains(flags.split('=').next().unwrap()),
            "{exit:?}"
        );
    }
}

#[test]
fn a_certificate_is_for_all_listeners_unless_one_has_a_scheme() {
    let certificates = Certificates::new();
    let files = certificates.flags(&["--tls-cert", "@server.crt", "--tls-key", "@server.key"]);
    for (second, expected) in [
        ("127.0.0.1:0", [true, true]),
        ("tls://127.0.0.1:0", [false, true]),
    ] {
        let listeners = ["--listen", "127.0.0.1:0", "--listen", second];
        // Otherwise a plain listener would forward the handshake to a broker that never answers.
        let flags = [&listeners[..], &files, &["--on-unknown=close"]].concat();
        let conversation = Conversation::start(&flags);
        let serve_tls = [0, 1].map(|at| {
            let client = Peer::connect(conversation.sidecar.listeners[at]);
            client
                .secure(AsClient::of(&certificates).config(), "localhost")
                .is_ok()
        });
        assert_eq!(serve_tls, expected, "{second}");
    }
}

/// This only has to compile.
const _: fn() = || {
    fn is_unwind_safe<T: std::panic::UnwindSafe + std::panic::RefUnwindSafe>() {}
    is_unwind_safe::<sizegate::relay::ClientCounts>();
    let _ = sizegate::run::RunError::Metrics;
};

#[test]
fn the_first_version_of_a_snapshot_opens() {
    let file = format!("{FOLDER}/snapshots/version-1.json");
    let printed = |words: &[&str]| {
        let output = program().args(words).arg(&file).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let report: Value = serde_json::from_str(&printed(&["top", "--json", "--from"])).unwrap();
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
    assert!(printed(&["suggest", "--since=30d", "--from"]).contains("too old to date its sizes"));
    let suggestion = printed(&["suggest", "--from"]);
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
    let printed = |words: &[&str]| {
        String::from_utf8(
            program()
                .args(words)
                .args(["--from", &file])
                .output()
                .unwrap()
                .stdout,
        )
        .unwrap()
    };
    let report: Value = serde_json::from_str(&printed(&["top", "--json"])).unwrap();
    for pointer in include_str!("version_0_1_8/top-keys.txt").lines() {
        assert!(report.pointer(pointer).is_some(), "{pointer}: {report}");
    }
    let [size, snapshot] = [
        "/by_address/0/largest_age_seconds",
        "/sources/0/age_seconds",
    ]
    .map(|it| report.pointer(it).unwrap().as_u64());
    assert!(size > snapshot, "{report}");
    let suggestion = printed(&["suggest"]);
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
    fs::copy(&file, folder.path().join("state.json")).unwrap();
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
