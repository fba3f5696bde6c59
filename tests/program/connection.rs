//! Listeners and their clients.

use std::net::SocketAddr;

use crate::support::mqtt::{Connect, Version};
use crate::support::{
    Conversation, FakeBroker, PROTOCOLS, Peer, Sidecar, expect_quiet, field, pass, program,
    wait_for,
};

#[test]
fn each_listener_has_its_own_broker_and_either_address_family() {
    let brokers = [FakeBroker::start(), FakeBroker::start()];
    let named = format!("localhost:{}", brokers[1].address.port());
    let first = brokers[0].address.to_string();
    let flags = [
        "--listen",
        "127.0.0.1:0",
        "--listen",
        "[::1]:0",
        "--admin",
        "off",
    ];
    let upstreams = ["--upstream", &first, "--upstream", &named];
    let sidecar = Sidecar::start_by(program(), &[&flags[..], &upstreams].concat());
    assert!(sidecar.listeners[1].is_ipv6());
    for (listener, broker) in sidecar.listeners.iter().zip(&brokers) {
        let mut client = Peer::connect(*listener);
        let connect = Connect::new(Version::V311, "c").encode();
        client.send(&connect);
        broker.accept().expect(&connect, "CONNECT");
    }
}

#[test]
fn a_client_over_the_maximum_never_reaches_the_broker() {
    let conversation = Conversation::start(&["--max-connections", "2"]);
    let first = conversation.client(Version::V311, "first");
    let (mut second, mut second_broker) = conversation.client(Version::V5, "second");
    conversation.connect().expect_gone("one too many");
    let labels = [("reason", "too-many-connections")];
    let sidecar = &conversation.sidecar;
    sidecar.metric_becomes("sizegate_connections_closed_total", &labels, 1.0);
    sidecar.log_line(|line| line["ceiling"] == "--max-connections" && line["limit"] == 2);
    expect_quiet(&mut second, &mut second_broker);
    drop(first);
    sidecar.metric_becomes("sizegate_connections_active", &[], 1.0);
    conversation.expect_no_other_connection();
}

#[test]
fn a_new_client_replaces_a_silent_one() {
    let conversation = Conversation::start(&["--max-connections", "3"]);
    let (mut first, mut first_broker) = conversation.client(Version::V5, "first");
    let mut silent = conversation.connect();
    let mut slow = conversation.connect();
    slow.send(&Connect::new(Version::V5, "slow").encode()[..5]);
    let _second = conversation.client(Version::V5, "second");
    silent.expect_gone("the client that has been silent longest");
    conversation
        .sidecar
        .log_line(|line| line["ceiling"] == "--max-connections");
    let _third = conversation.client(Version::V5, "third");
    slow.expect_gone("the other silent client");
    expect_quiet(&mut first, &mut first_broker);
}

#[test]
fn an_unknown_protocol_is_logged_with_its_likely_name() {
    let conversation = Conversation::start(&["--protocol=amqp10", "--max-message-size=1Mi"]);
    for (bytes, looks_like) in [
        (&b"GET / HTTP/1.1\r\n\r\n"[..], "HTTP"),
        (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "TLS"),
        (b"AMQP\x02\x01\x00\x00", "AMQP in TLS"),
        (&Connect::new(Version::V5, "c").encode(), "MQTT"),
    ] {
        let mut client = conversation.connect();
        client.send(bytes);
        client.expect_gone("a client with an unknown protocol");
        let line = conversation
            .sidecar
            .log_line(|line| field(line, "looks_like") == looks_like);
        assert_eq!(field(&line, "message"), "unknown protocol");
        let peer: SocketAddr = field(&line, "peer").parse().unwrap();
        assert_eq!(peer, client.local_addr());
    }
    let labels = [("reason", "unknown-protocol")];
    let sidecar = &conversation.sidecar;
    sidecar.metric_becomes("sizegate_connections_closed_total", &labels, 4.0);
}

#[test]
fn an_unknown_protocol_passes_until_a_limit_or_a_flag_forbids_that() {
    let (core, mqtt) = (
        b"ARTEMIS\0\0\0\x16",
        Connect::new(Version::V5, "c").encode(),
    );
    for (flag, bytes, passes) in [
        ("--max-message-size=0", &core[..], true),
        ("--dry-run", core, true),
        ("--max-receive-size=1Mi", core, false),
        ("--on-unknown=close", core, false),
        ("--local-user=guest", core, false),
        ("--protocol=amqp10", &mqtt, false),
    ] {
        let conversation = Conversation::start(&[flag]);
        let mut client = conversation.connect();
        client.send(bytes);
        match passes {
            true => conversation.broker.accept().expect(bytes, flag),
            false => client.expect_gone(flag),
        }
        let line = conversation.sidecar.nth_line("unknown protocol", 1);
        let hint = field(&line, "hint");
        assert_eq!(hint.contains("limit will close"), passes, "{line}");
        assert_eq!(
            hint.contains("--on-unknown forward"),
            bytes == core,
            "{line}"
        );
    }
}

/// The time until the next keepalive probe of sizegate's socket for a client, in hundredths of a second; none while
/// another timer runs, or none at all.
#[cfg(target_os = "linux")]
fn time_to_probe(sidecar: &Sidecar, client: &Peer) -> Option<u64> {
    let ports = [sidecar.listen(), client.local_addr()].map(|it| format!(":{:04X}", it.port()));
    let table = std::fs::read_to_string("/proc/net/tcp").unwrap();
    let mut rows = table
        .lines()
        .map(|it| Vec::from_iter(it.split_whitespace()));
    let row = rows.find(|it| it[1].ends_with(&ports[0]) && it[2].ends_with(&ports[1]))?;
    u64::from_str_radix(row[5].strip_prefix("02:")?, 16).ok()
}

#[test]
#[cfg(target_os = "linux")]
fn tcp_keepalive_probes_clients_with_and_without_heartbeats() {
    let conversation = Conversation::start(&["--tcp-keepalive", "10m", "--threads", "2"]);
    let mut clients = vec![conversation.connect()];
    let greeted = PROTOCOLS.map(|it| conversation.greeted(it));
    let (greeted, _brokers): (Vec<_>, Vec<_>) = greeted.into_iter().unzip();
    clients.extend(greeted);
    for client in &clients {
        let time = wait_for("the keepalive timer", || {
            time_to_probe(&conversation.sidecar, client)
        });
        assert!(time <= 10 * 60 * 100, "{time}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn without_that_flag_and_without_heartbeats_a_worker_is_probed_but_a_device_is_not() {
    let conversation = Conversation::start(&[]);
    let connect = b"\x10\x0D\0\x04MQTT\x04\x02\0\0\0\x01d";
    let mut device = conversation.connect();
    device.send(connect);
    let mut broker = conversation.broker.accept();
    broker.expect(connect, "a CONNECT with a Keep Alive of 0");
    pass(&mut broker, &mut device, Version::V311.connack(), "CONNACK");
    // Its last segment acknowledges all, so that no other timer hides that of the probes.
    pass(&mut device, &mut broker, b"\xC0\0", "a PINGREQ");

    let (worker, _broker) = conversation.greeted("amqp10");
    wait_for("the keepalive timer", || {
        time_to_probe(&conversation.sidecar, &worker)
    });
    assert_eq!(time_to_probe(&conversation.sidecar, &device), None);
}

#[test]
fn a_broker_that_closes_in_silence_is_a_problem_until_it_has_served_a_client() {
    let conversation = Conversation::start(&[]);
    let sidecar = &conversation.sidecar;
    let is_warning = |line: &serde_json::Value| field(line, "message") == "broker handshake failed";
    let reject_next = |closed| {
        let (mut client, broker) = conversation.client_waiting(&Connect::new(Version::V311, "c"));
        drop(broker);
        client.expect_gone("no CONNACK");
        drop(client);
        sidecar.nth_line("connection closed", closed);
    };
    reject_next(1);
    let warning = sidecar.log_line(is_warning);
    assert_eq!(
        field(&warning, "broker"),
        conversation.broker.address.to_string()
    );
    drop(conversation.client(Version::V311, "served"));
    sidecar.nth_line("connection closed", 2);
    // A load balancer does this while its broker restarts.
    reject_next(3);
    #[cfg(target_os = "linux")]
    {
        let listen = sidecar.listen().to_string();
        let top = program().args(["top", "--json", &listen]).output().unwrap();
        let top: serde_json::Value = serde_json::from_slice(&top.stdout).unwrap();
        assert_eq!(top["problems"][0]["kind"], "broker handshake failed");
        assert_eq!(top["problems"][0]["count"], 1);
        assert!(field(&top["problems"][0], "text").contains("add --upstream-tls"));
    }
}

#[test]
fn a_broker_that_closes_each_login_is_not_taken_for_frozen() {
    let node = Conversation::start(&[]);
    let listen = node.sidecar.listen().to_string();
    // A frozen broker is reported after five seconds.
    let start = std::time::Instant::now();
    while start.elapsed().as_secs() < 6 {
        let (mut client, broker) = node.client_waiting(&Connect::new(Version::V311, "faulty"));
        drop(broker);
        client.expect_gone("the broker's close");
        let top = crate::snapshot::printed(std::path::Path::new("."), &["top", "--once", &listen]);
        assert!(!top.contains("logins get no answer"), "{top}");
    }
}
