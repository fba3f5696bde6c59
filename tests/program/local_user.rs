//! `--local-user`, and the warning without it. A PROXY header makes a client remote.

use serde_json::Value;

use crate::support::mqtt::{Connect, Version};
use crate::support::{FakeBroker, Peer, Sidecar, field, program};

const PROXIES: &str = "--proxy-protocol-from=127.0.0.1/32";
const REMOTE: &str = "192.0.2.7";

fn client(sidecar: &Sidecar, from: &str) -> Peer {
    let mut client = Peer::connect(sidecar.listen());
    client.send(format!("PROXY TCP4 {from} 192.0.2.1 1000 2000\r\n"));
    client
}

#[test]
#[cfg(target_os = "linux")]
fn a_remote_guest_is_a_warning_and_a_problem() {
    let broker = FakeBroker::start();
    let mut connect = Connect::new(Version::V311, "c");
    connect.user = Some("guest");
    let sidecar = Sidecar::start(broker.address, &[PROXIES]);
    for from in ["127.0.0.1", REMOTE, REMOTE] {
        let mut client = client(&sidecar, from);
        client.send(connect.encode());
        let mut broker = broker.accept();
        broker.expect(connect.encode(), "CONNECT");
        broker.send(Version::V311.connack());
        client.expect(Version::V311.connack(), "CONNACK");
    }
    sidecar.nth_line("connection closed", 3);
    let mut warnings = sidecar.log_lines();
    warnings.retain(|line| field(line, "message") == "remote guest accepted");
    assert_eq!(warnings.len(), 1);
    assert!(field(&warnings[0], "peer").starts_with(REMOTE));
    let [json, text] = ["--json", "--once"].map(|flag| {
        let output = program()
            .args(["top", flag, &sidecar.listen().to_string()])
            .output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    });
    let report: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(report["remote_guest"]["logins"], 2);
    assert!(text.contains("PROBLEMS: remote guest accepted"), "{text}");
    crate::verify::expect(&sidecar, "logins", "fail");
}

#[test]
fn a_remote_client_is_not_forwarded_unread_also_after_a_reload() {
    let broker = FakeBroker::start();
    let file = tempfile::NamedTempFile::new().unwrap();
    let limits = format!("--limits-file={}", file.path().display());
    let flags = [
        PROXIES,
        "--local-user=guest",
        "--on-unknown=forward",
        &limits,
    ];
    let sidecar = Sidecar::start(broker.address, &flags);
    std::fs::write(&file, "--dry-run\n").unwrap();
    sidecar.signal("HUP");
    sidecar.nth_line("limits reloaded", 1);
    for first in ["AMQP\x02\x01\0\0", "CONNECT\nlogin:guest\n"] {
        let mut remote = client(&sidecar, REMOTE);
        remote.send(first);
        remote.expect_gone("an unknown protocol");
    }
    let mut local = client(&sidecar, "127.0.0.1");
    local.send("local");
    broker.accept().expect("local", "the only client");
}
