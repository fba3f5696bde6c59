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
#[cfg(target_os = "linux")]
fn a_remote_client_without_a_name_fails_only_once_the_broker_is_known_as_rabbitmq() {
    use crate::support::amqp091::{long, method, short};
    use crate::support::{From, greeting, pass};
    use crate::verify::{checks, expect, printed};

    let broker = FakeBroker::start();
    let sidecar = Sidecar::start(broker.address, &[PROXIES]);
    let play = |from, steps: &[(From, Vec<u8>)]| {
        let mut client = client(&sidecar, from);
        client.send(&steps[0].1);
        let mut broker = broker.accept();
        broker.expect(&steps[0].1, "the first bytes");
        for (sender, bytes) in &steps[1..] {
            match sender {
                From::Client => pass(&mut client, &mut broker, bytes, "a request"),
                From::Broker => pass(&mut broker, &mut client, bytes, "an answer"),
            }
        }
    };
    for (from, user, code, is_recorded) in [
        ("127.0.0.1", None, 0, false),
        (REMOTE, Some("alice"), 0, false),
        (REMOTE, None, 5, false),
        (REMOTE, None, 0, true),
    ] {
        let connect = Connect {
            user,
            ..Connect::new(Version::V311, "c")
        };
        play(
            from,
            &[
                (From::Client, connect.encode()),
                (From::Broker, vec![0x20, 2, 0, code]),
            ],
        );
        assert_eq!(checks(&sidecar, "logins").contains(REMOTE), is_recorded);
    }
    assert!(printed(&sidecar, &["top", "--once"]).contains("PROBLEMS: broker refused login\n"));
    for (product, status) in [("LavinMQ", "unknown"), ("RabbitMQ", "fail")] {
        let table = long(&[short("product"), vec![b'S'], long(product.as_bytes())].concat());
        let mut steps = greeting("amqp091");
        steps[1].1 = method(
            0,
            (10, 10),
            &[&[0, 9], &table, &long(b"PLAIN"), &long(b"en_US")],
        );
        play(REMOTE, &steps);
        expect(&sidecar, "logins", status);
        let accepted = printed(&sidecar, &["verify", "--allow-guest"]);
        assert!(
            accepted.contains("--allow-guest accepts that"),
            "{accepted}"
        );
    }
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
