//! The guide's way from watching to enforcing, and the live page in a browser.

use std::net::SocketAddr;
use std::process::Command;

use serde_json::json;

use crate::support::mqtt::{Version, sized_publish};
use crate::support::{
    Conversation, Mosquitto, RabbitMq, Release, Running, Sidecar, expect_quiet, field, program,
};

#[test]
fn on_mosquitto() {
    // By default, mosquitto 2.1 would disconnect the backup.
    let broker = Mosquitto::start("max_packet_size 9000000");
    follow("mqtt", broker.address);
}

#[test]
fn on_rabbitmq() {
    let broker = RabbitMq::shared(Release::V4);
    // One call, because each start of rabbitmqctl takes a second.
    let add_users = r#"[begin
        rabbit_auth_backend_internal:add_user(U, <<"secret">>, U),
        rabbit_auth_backend_internal:set_permissions(U, <<"/">>, <<".*">>, <<".*">>, <<".*">>, U)
    end || U <- [<<"sensor">>, <<"camera">>, <<"bridge">>, <<"backup">>, <<"shop">>]]."#;
    broker.control(&["eval", add_users]);
    follow("amqp", broker.address);
}

fn follow(protocol: &str, broker: SocketAddr) {
    let file = tempfile::NamedTempFile::new().unwrap();
    let sidecar = Sidecar::start(broker, &["--limits-file", file.path().to_str().unwrap()]);
    let [listen, broker] = [sidecar.listen(), broker].map(|it| it.to_string());
    let lost =
        |sensor| Running::client("site_traffic.py", &[protocol, &listen, &broker, sensor]).json();
    assert_eq!(lost("usual"), json!([]));

    let suggested = program().args(["suggest", &listen]).output().unwrap();
    let suggested = String::from_utf8(suggested.stdout).unwrap();
    let flags: Vec<_> = suggested
        .lines()
        .filter(|it| it.starts_with("--"))
        .collect();
    assert_eq!(
        flags,
        [
            "--max-message-size 1Mi",
            "--limit user:backup=8Mi",
            "--limit user:camera=2Mi"
        ]
    );

    std::fs::write(&file, suggested).unwrap();
    sidecar.signal("HUP");
    sidecar.nth_line("limits reloaded", 1);
    assert_eq!(lost("faulty"), json!([["site/room1/climate", 1_400_000]]));
}

#[test]
fn a_browser_shows_the_state_the_histogram_the_suggestion_and_names_as_text() {
    let conversation =
        Conversation::start(&["--live=127.0.0.1:0", "--dry-run", "--max-message-size=1Ki"]);
    let (mut client, mut broker) = conversation.client(Version::V5, "<img src=x>");
    for (topic, size) in [("state", 100), ("image", 65_537)] {
        let message = sized_publish(Version::V5, 0, topic, size);
        client.send(&message);
        broker.expect(&message, "a message");
    }
    expect_quiet(&mut client, &mut broker);

    let page = field(&conversation.sidecar.nth_line("listening", 1), "live");
    let profile = tempfile::tempdir().unwrap();
    let mut chromium = Command::new("chromium");
    chromium
        .args(CHROMIUM.split_whitespace())
        .args(
            rustix::process::geteuid()
                .is_root()
                .then_some("--no-sandbox"),
        )
        .arg(format!("--user-data-dir={}", profile.path().display()))
        .arg(format!("http://{page}/"));
    let output = Running::start_by(chromium).finish();
    let document = output.lines.concat();
    let body = document
        .split_once("<body>")
        .and_then(|(_, it)| it.split_once("<script>"));
    let (mut rest, _) = body.unwrap_or_else(|| panic!("{output:?}"));
    assert!(
        !rest.contains("<img") && !rest.split("Legend").next().unwrap().contains("refused"),
        "{rest}"
    );
    for part in [
        "Problems: messages over their limit.",
        "forwarded in dry run",
        r#"<i title="up to 128 bytes: 1 message""#,
        r#"<i class="over" title="up to 128 KiB: 1 message""#,
        ">16 MiB</span>",
        "--max-message-size 1Mi",
        "64.1 KiB",
        r#"data-heading="Msg/s""#,
        "1 in dry run",
        "&lt;img src=x&gt;",
        "<dt>Msg/s</dt>",
    ] {
        (_, rest) = rest
            .split_once(part)
            .unwrap_or_else(|| panic!("{part}: {rest}"));
    }
}

const CHROMIUM: &str = "--headless --disable-gpu --disable-quic --no-first-run --disable-sync \
    --disable-background-networking --disable-component-update --virtual-time-budget=1000 --dump-dom";
