//! The guide's way from watching to enforcing.

use std::net::SocketAddr;

use serde_json::json;

use crate::support::{Mosquitto, RabbitMq, Release, Running, Sidecar, program};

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
