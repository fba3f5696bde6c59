//! What the manual of the last release shows still works, and each version of a stored format still opens.
//!
//! `version_0_3_0` lists that release's command lines, metrics, log keys and JSON keys. Change or remove a line only
//! together with an upgrade step in the changelog. `limits`, `snapshots` and `state` hold the stored files, which
//! never change.

mod stored_sizes;
#[cfg(target_os = "linux")]
mod top_values;

use std::fs;

use serde_json::Value;

use crate::generate::Valid;
use crate::support::mqtt::{Connect, Version, publish, sized_publish};
use crate::support::{
    AsClient, Certificates, Conversation, FakeBroker, HERE, Peer, Sidecar, amqp10, amqp091,
    expect_quiet, free_port, greeting, program, wait_for,
};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/program/released");

/// The folder with the lists of the last release.
const RELEASE: &str = "version_0_3_0";

/// The lines of a list of the last release, without comments.
fn lines(file: &str) -> Vec<String> {
    let text = fs::read_to_string(format!("{FOLDER}/{RELEASE}/{file}")).expect(file);
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let lines = Vec::from_iter(lines.map(str::to_owned));
    assert!(!lines.is_empty(), "{file} lists nothing");
    lines
}

/// Fails unless the report has each JSON pointer of this list.
fn expect_keys(report: &Value, file: &str) {
    for pointer in lines(file) {
        assert!(report.pointer(&pointer).is_some(), "{pointer}: {report}");
    }
}

#[test]
fn released_command_lines_and_limits_files_are_accepted() {
    let certificates = Certificates::new();
    certificates.server("tls", &HERE, Valid::Now);
    for line in lines("command-lines.txt") {
        let words = line.split(' ').map(|word| {
            let word = word.replace("/tls/", &certificates.file(""));
            word.replace("/released/", &format!("{FOLDER}/"))
        });
        let output = program().args(words).arg("--check").output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
    }
}

#[test]
fn released_limits_files_give_the_same_verdicts() {
    for paragraph in include_str!("limits/version-2-verdicts.txt")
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

#[test]
fn a_limits_file_of_version_6_denies_the_same_clients() {
    let file = format!("{FOLDER}/limits/version-6");
    for (client, rule) in [
        ("client:meter7", Some("client:meter7")),
        ("client:meter70", None),
        ("user:rogue1,vhost:shop", Some("user:rogue*,vhost:shop")),
        ("user:rogue1,vhost:media", None),
        ("user:bob,vhost:shop", Some("group:shop/workers")),
        ("peer:10.8.0.7", Some("peer:10.8.0.0/16")),
        ("peer:10.9.0.7", None),
        ("user:backup", None),
    ] {
        let words = ["explain", "--limits-file", &file, client];
        let output = program().args(words).output().unwrap();
        assert!(output.status.success(), "{output:?}");

        let text = String::from_utf8(output.stdout).unwrap();
        let mut lines = text.lines();
        let denial = lines.find_map(|line| line.strip_prefix("login: denied by --deny "));
        assert_eq!(denial, rule, "{client}: {text}");
    }
}

#[test]
fn a_limits_file_of_version_7_keeps_its_spellings() {
    let file = format!("{FOLDER}/limits/version-7");
    for (client, verdict) in [
        ("user:Bob", "8388608 bytes, set by --limit user:Bob=8Mi"),
        ("user:bob", "1048576 bytes, set by --max-message-size"),
        ("client:meter7", "65536 bytes, set by --limit client:meter7"),
        ("client:Rogue", "login: denied by --deny client:Rogue"),
    ] {
        let words = ["explain", "--limits-file", &file, client];
        let output = program().args(words).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(text.contains(verdict), "{client}: {output:?}");
    }
}

#[test]
fn a_limits_file_of_version_9_keeps_its_modes() {
    let file = format!("--limits-file={FOLDER}/limits/version-9");
    let words = ["explain", &file, "vhost:shop,client:meter7"];
    let text = crate::snapshot::printed(std::path::Path::new("."), &words);
    for mode in ["over the rate: refuse", "over the limit: warn"] {
        assert!(text.contains(mode), "{text}");
    }
}

#[test]
fn a_limits_file_of_version_8_advertises_its_limit_in_mqtt() {
    let file = format!("{FOLDER}/limits/version-8");
    // `Conversation::start` would add --no-advertise.
    let broker = FakeBroker::start();
    let sidecar = Sidecar::start(broker.address, &["--limits-file", &file]);
    let conversation = Conversation { sidecar, broker };
    for (id, is_advertised) in [("meter", true), ("bridge", false)] {
        let (mut client, mut broker) = conversation.client_waiting(&Connect::new(Version::V5, id));
        broker.send(Version::V5.connack());
        let is_changed = client.read_packet() != Version::V5.connack();
        assert_eq!(is_changed, is_advertised, "{id}");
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
    let certificates = Certificates::new();
    let flags = [
        "--max-message-size=2000",
        "--listen",
        "127.0.0.1:0",
        "--listen",
        "tls://127.0.0.1:0",
        "--tls-cert",
        "@server.crt",
        "--tls-key",
        "@server.key",
    ];
    let conversation = Conversation::start(&certificates.flags(&flags));
    conversation.sidecar.nth_line("certificate in force", 1);
    // One metric has a series only after a message near its limit.
    let _peers = send(&conversation, "mqtt", "u", "t", 1_900);
    let text = wait_for("a message near its limit", || {
        let text = conversation.sidecar.get("/metrics").1;
        let has_series = text.contains("sizegate_rule_near_limit_bytes{");
        has_series.then_some(text)
    });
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
}

#[test]
#[cfg(target_os = "linux")]
fn the_log_top_and_refusals_keep_their_json_keys() {
    const NOT_AUTHORIZED: &[u8] = b"\x20\x02\0\x05";
    let state = tempfile::tempdir().unwrap();
    let conversation = Conversation::start(&[
        "--max-message-size=2000",
        "--debug-for=client:c",
        "--deny=client:meter7",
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

    let login = |id| Connect {
        user: Some("meter"),
        ..Connect::new(Version::V311, id)
    };
    let mut denied = conversation.connect();
    denied.send(login("meter7").encode());
    let (_refused, mut broker) = conversation.client_waiting(&login("meter8"));
    broker.send(NOT_AUTHORIZED);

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
    expect_keys(&report, "top-keys.txt");
    let refusals = program().args(["refusals", "--json", &listen]).output();
    let record: Value = serde_json::from_slice(&refusals.unwrap().stdout).unwrap();
    expect_keys(&record, "refusals-keys.txt");
}

#[test]
#[cfg(target_os = "linux")]
fn plan_and_verify_keep_their_json_keys() {
    let (conversation, limits) = (
        Conversation::start(&[]),
        tempfile::NamedTempFile::new().unwrap(),
    );
    fs::write(&limits, "--limit address:backup/#=1Ki\n--deny user:camera").unwrap();
    let (listen, snapshot) = (
        conversation.sidecar.listen().to_string(),
        format!("{FOLDER}/snapshots/version-1-of-0.1.6.json"),
    );
    for words in [
        &["verify", &listen][..],
        &["plan", limits.path().to_str().unwrap(), "--from", &snapshot],
    ] {
        let output = program().args(words).arg("--json").output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        let report: Value = serde_json::from_slice(&output.stdout).unwrap();
        expect_keys(&report, &format!("{}-keys.txt", words[0]));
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
