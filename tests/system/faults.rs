//! A killed broker, a crowd of clients, and a panic.

use std::io::{Read, Write};
use std::process::Command;
use std::time::{Duration, Instant};

use crate::support::mqtt::{Connect, PINGREQ, PINGRESP, Version, sized_publish};
use crate::support::{
    Conversation, FakeBroker, Mosquitto, Peer, Sidecar, expect_quiet, field, program,
    raise_descriptor_limit,
};

const CLOSED: &str = "sizegate_connections_closed_total";

#[test]
fn clients_of_a_killed_broker_are_disconnected_at_once() {
    const CLIENTS: usize = 16;
    let mut mosquitto = Mosquitto::start("");
    let flags = [
        "--linger",
        "60s",
        "--connect-timeout",
        "100ms",
        "--on-broker-down=wait",
    ];
    let mut sidecar = Sidecar::start(mosquitto.address, &flags);
    let before = sidecar.descriptors();
    let connect = |name: usize| mqtt_client(&sidecar, name);
    let mut clients: Vec<_> = (0..CLIENTS).map(connect).collect();
    let publish = sized_publish(Version::V5, 1, "t", 5_000);
    let killed = std::thread::scope(|scope| {
        let (started, is_loaded) = std::sync::mpsc::channel();
        for client in &mut clients {
            let (publish, started) = (&publish, started.clone());
            scope.spawn(move || {
                let mut puback = [0; 4];
                while client.socket().write_all(publish).is_ok()
                    && client.read_exact(&mut puback).is_ok()
                {
                    // The receiver exists until all clients have started.
                    let _ = started.send(());
                }
            });
        }
        (0..20 * CLIENTS).for_each(|_| is_loaded.recv().unwrap());
        mosquitto.kill();
        Instant::now()
    });
    assert!(
        killed.elapsed() < Duration::from_secs(30),
        "the linger time is longer"
    );
    drop(clients);
    sidecar.expect_nothing_left(before);

    let mut client = Peer::connect(sidecar.listen());
    client.send(Connect::new(Version::V5, "during").encode());
    client.expect_eof("the end of the stream");
    drop(client);
    sidecar.metric_becomes("sizegate_upstream_up", &[], 0.0);
    assert_eq!(
        sidecar.get("/readyz").0,
        200,
        "the broker is not part of the probe"
    );
    mosquitto.start_again();
    drop(mqtt_client(&sidecar, CLIENTS));
    sidecar.metric_becomes("sizegate_upstream_up", &[], 1.0);
    sidecar.metric_becomes(CLOSED, &[("reason", "upstream-unreachable")], 1.0);
}

#[test]
fn thousands_of_idle_clients_need_little_memory() {
    const AT_ONCE: usize = 100;
    // This process also needs descriptors for the tests that run at the same time.
    let crowd = raise_descriptor_limit().saturating_sub(2_300).min(9_900) / AT_ONCE * AT_ONCE;
    assert!(crowd >= 400, "the limit of open files is too small");
    let mosquitto = Mosquitto::start("");
    let mut sidecar = Sidecar::start(mosquitto.address, &["--handshake-timeout", "60s"]);
    // The first connections fill the pool of buffers.
    drop(
        (0..AT_ONCE)
            .map(|name| mqtt_client(&sidecar, name))
            .collect::<Vec<_>>(),
    );
    sidecar.metric_becomes("sizegate_connections_active", &[], 0.0);
    let (descriptors, rss) = (sidecar.descriptors(), sidecar.rss_kib());
    for round in 0..2 {
        let mut clients: Vec<_> = (0..crowd).map(|name| mqtt_client(&sidecar, name)).collect();
        let grown = sidecar.rss_kib().saturating_sub(rss);
        // Up to 4 KiB for each client, and buffers for those that connect at the same time.
        assert!(
            grown < 4 * crowd as u64 + 25_600,
            "round {round}: {grown} KiB"
        );
        clients.iter_mut().for_each(|client| client.send(PINGREQ));
        clients
            .iter_mut()
            .for_each(|client| client.expect(PINGRESP, "the broker's answer"));
        drop(clients);
        sidecar.expect_nothing_left(descriptors);
    }
}

#[test]
fn a_panic_ends_only_its_own_connection_and_is_logged_once() {
    /// The number of the read that fails. Only one client is active by then.
    const WRONG: usize = 200;
    let broker = FakeBroker::start();
    let upstream = broker.address.to_string();
    let mut strace = Command::new("strace");
    // The kernel claims once that it has read more bytes than there was room for.
    let wrong = format!("inject=recvfrom:retval=1000000000:when={WRONG}");
    strace.args([
        "-D",
        "-f",
        "-qq",
        "-o",
        "/dev/null",
        "-e",
        "trace=recvfrom",
        "-e",
        &wrong,
    ]);
    strace.arg(program().get_program());
    let mut sidecar = Sidecar::start_by(strace, &["--upstream", &upstream]);
    sidecar.may_panic = true;
    let mut conversation = Conversation { sidecar, broker };
    let before = conversation.sidecar.descriptors();

    let (mut other, mut others_broker) = conversation.client(Version::V5, "other");
    let (mut victim, mut victims_broker) = conversation.client(Version::V5, "victim");
    let publish = sized_publish(Version::V5, 0, "t", 20);
    let mut seen = [0; 20];
    let panics = (0..WRONG).any(|_| {
        victim.send(&publish);
        victims_broker.read_exact(&mut seen).is_err()
    });
    assert!(panics);
    victim.expect_gone("the end");
    expect_quiet(&mut other, &mut others_broker);
    conversation.expect_no_other_connection();
    drop((other, others_broker, victims_broker));
    conversation.sidecar.expect_nothing_left(before);
    conversation
        .sidecar
        .metric_becomes(CLOSED, &[("reason", "panic"), ("side", "sizegate")], 1.0);
    conversation.sidecar.nth_line("connection panicked", 1);
    let lines = conversation.sidecar.log_lines().into_iter();
    let panics: Vec<_> = lines
        .filter(|line| field(line, "message").contains("panicked"))
        .collect();
    let [line] = &panics[..] else {
        panic!("not one line: {panics:#?}");
    };
    let peer = victim.local_addr().to_string();
    for (name, value) in [
        ("message", "connection panicked"),
        ("level", "ERROR"),
        ("peer", &peer),
        ("protocol", "mqtt"),
        ("reason", "panic"),
    ] {
        assert_eq!(field(line, name), value, "{name} in {line}");
    }
    assert!(field(line, "error").contains("out of range"), "{line}");
    assert!(field(line, "location").contains(".rs:"), "{line}");
}

/// An MQTT client that a real broker has accepted.
fn mqtt_client(sidecar: &Sidecar, name: usize) -> Peer {
    let mut client = Peer::connect(sidecar.listen());
    client.send(Connect::new(Version::V5, &name.to_string()).encode());
    assert_eq!(client.read_packet()[3], 0, "CONNACK");
    client
}
