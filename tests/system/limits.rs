//! Limits for the users of a real broker.

use std::net::SocketAddr;
use std::process::Command;

use crate::support::{Mosquitto, Output, RoundTrip, Running, Sidecar, field};

#[test]
fn each_user_of_a_real_broker_has_its_own_limit() {
    let folder = tempfile::tempdir().unwrap();
    let passwords = folder.path().join("passwords");
    std::fs::write(&passwords, "").unwrap();
    let passwords = passwords.to_str().unwrap();
    for user in ["alice", "bob"] {
        let added = Command::new("mosquitto_passwd")
            .args(["-b", passwords, user, "secret"])
            .status();
        assert!(added.unwrap().success());
    }
    let broker = Mosquitto::start(&format!("password_file {passwords}\nuser root"));
    let flags = [
        "--max-message-size=1Ki",
        "--limit=group:*/sensors=2Ki",
        "--group=*/sensors=alice",
        "--limit=user:bob=8Ki",
        "--limit=user:bob,address:t/small/#=512",
        // mosquitto_pub does not send messages over an advertised limit.
        "--no-advertise",
    ];
    let sidecar = Sidecar::start(broker.address, &flags);
    // The broker keeps messages for this session.
    let session = ["-i", "later", "-c", "-x", "600", "-q", "1", "-t", "t/#"];
    let opened = mosquitto(
        "sub",
        broker.address,
        "bob",
        &[&session[..], &["-E"]].concat(),
    );
    assert_eq!(opened.code, Some(0), "{opened:?}");

    let mut expected = Vec::new();
    for (user, topic, size, is_allowed) in [
        ("alice", "t/a", 1_500, true),
        ("alice", "t/a", 3_000, false),
        ("bob", "t/b", 3_000, true),
        ("bob", "t/b", 9_000, false),
        ("bob", "t/small/x", 400, true),
        ("bob", "t/small/x", 600, false),
    ] {
        let payload = "x".repeat(size);
        let words = ["-q", "1", "-t", topic, "-m", &payload];
        let output = mosquitto("pub", sidecar.listen(), user, &words);
        assert_eq!(
            output.errors.contains("Quota exceeded"),
            !is_allowed,
            "{output:?}"
        );
        if is_allowed {
            expected.push(format!("{topic} {size}"));
        }
    }
    let all = ["-C", "3", "-W", "55", "-F", "%t %l"];
    let received = mosquitto("sub", broker.address, "bob", &[&session[..], &all].concat());
    assert_eq!(received.lines, expected);

    for (group, count) in [("*/sensors", 1.0), ("other", 2.0)] {
        let labels = [
            ("group", group),
            ("action", "reject"),
            ("direction", "send"),
        ];
        sidecar.metric_becomes("sizegate_messages_denied_total", &labels, count);
    }
    let line = sidecar.log_line(|line| field(line, "size") == "3011");
    for (name, value) in [
        ("message", "message refused"),
        ("protocol", "mqtt"),
        ("user", "alice"),
        ("group", "*/sensors"),
        ("address", "t/a"),
        ("direction", "send"),
        ("limit", "2048"),
        ("rule", "--limit group:*/sensors=2Ki"),
        ("action", "reject"),
    ] {
        assert_eq!(field(&line, name), value, "{name} in {line}");
    }
}

/// Runs `mosquitto_pub` or `mosquitto_sub` with MQTT 5.0.
fn mosquitto(program: &str, to: SocketAddr, user: &str, words: &[&str]) -> Output {
    let (host, port) = (to.ip().to_string(), to.port().to_string());
    let login = [
        "-h", &host, "-p", &port, "-u", user, "-P", "secret", "-V", "mqttv5",
    ];
    Running::start(
        &format!("mosquitto_{program}"),
        &[&login[..], words].concat(),
    )
    .finish()
}

#[test]
fn paho_connects_under_a_limit_that_is_too_large_to_advertise() {
    let broker = Mosquitto::start("");
    let sidecar = Sidecar::start(broker.address, &["--max-message-size", "256Mi"]);
    let options = serde_json::json!({"protocol": 5, "keepalive": 60});
    let mut paho = RoundTrip::start("paho", &options);
    let (_, received) = paho.play([sidecar.listen(); 2], "large", &[10]);
    assert_eq!(received, [10]);
}
