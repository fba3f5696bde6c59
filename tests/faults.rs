//! Faults of the peers and of the system: resets, crashes, a missing broker, too few descriptors, and
//! a panic. Only the affected connection ends, and all of its resources are freed.

use std::io::{ErrorKind, Read, Write};
use std::net::SocketAddr;
use std::process::Command;
use std::time::{Duration, Instant};

use crate::support::mqtt::{Connect, PINGREQ, PINGRESP, Version, sized_publish};
use crate::support::{
    Conversation, DEADLINE, FakeBroker, From, Mosquitto, PROTOCOLS, Peer, Sidecar, expect_quiet,
    field, greeting, message, program, raise_descriptor_limit,
};

/// The descriptors of pipes for large messages, of which each thread keeps 16.
pub(crate) const PIPES: usize = 2 * 16;

const CLOSED: &str = "sizegate_connections_closed_total";

#[test]
fn a_reset_at_any_time_ends_both_connections_and_leaves_nothing_behind() {
    // These brokers do not answer a close.
    let mut conversation = Conversation::start(&["--max-message-size", "2000", "--linger", "50ms"]);
    let before = conversation.sidecar.descriptors();
    for protocol in PROTOCOLS {
        let mut steps = greeting(protocol);
        steps.push((From::Client, message(protocol, 0, 1_000)));
        let refused = (From::Client, message(protocol, 1, 3_000));
        for count in 0..=steps.len() {
            let (from, next) = steps.get(count).unwrap_or(&refused);
            for part in [0, 5, next.len() - 1] {
                for by in [From::Client, From::Broker] {
                    let (mut client, mut broker) = conversation.play(&steps[..count]);
                    let sender = match from {
                        From::Client => &mut client,
                        From::Broker => broker.as_mut().unwrap(),
                    };
                    sender.send(&next[..part]);
                    let (gone, stays) = match by {
                        From::Client => (Some(client), broker),
                        From::Broker => (broker, Some(client)),
                    };
                    // Without a broker connection, there is nothing to reset.
                    let Some(gone) = gone else { continue };
                    gone.reset();
                    stays.map(|mut stays| stays.read_to_the_end());
                }
            }
        }
        conversation.sidecar.expect_nothing_left(before);
        let labels = [("protocol", protocol), ("reason", "reset")];
        assert!(conversation.sidecar.metrics().value(CLOSED, &labels) > 0.0);
    }
}

#[test]
fn clients_of_a_killed_broker_are_disconnected_at_once() {
    const CLIENTS: usize = 16;
    let mut mosquitto = Mosquitto::start("");
    let flags = ["--linger", "60s", "--connect-timeout", "100ms"];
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
fn clients_wait_without_descriptors_while_others_and_the_operator_are_served() {
    const MOST: usize = 40;
    let broker = FakeBroker::start();
    let sidecar = limited(&format!("ulimit -n {MOST}"), broker.address);
    let mut conversation = Conversation { sidecar, broker };
    let before = conversation.sidecar.descriptors();
    let (mut client, mut broker) = conversation.client(Version::V5, "first");
    let silent: Vec<_> = (0..MOST).map(|_| conversation.connect()).collect();
    conversation.sidecar.nth_line("cannot accept clients", 1);
    let connect = Connect::new(Version::V5, "waits").encode();
    let mut waits = conversation.connect();
    waits.send(&connect);

    expect_quiet(&mut client, &mut broker);
    for path in ["/livez", "/readyz", "/metrics"].repeat(5) {
        assert_eq!(conversation.sidecar.get(path).0, 200, "{path}");
    }
    // A loop without a pause would use all of the processor during this second.
    let ticks = conversation.sidecar.processor_ticks();
    waits
        .socket()
        .set_read_timeout(Some(Duration::from_secs(1)))
        .unwrap();
    let error = waits.socket().read(&mut [0]).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::WouldBlock);
    waits.socket().set_read_timeout(Some(DEADLINE)).unwrap();
    let used = conversation.sidecar.processor_ticks() - ticks;
    assert!(used < 25, "{used} of 100 ticks");

    drop(silent);
    let mut waits_broker = conversation.broker.accept();
    waits_broker.expect(connect, "CONNECT");
    waits_broker.send(Version::V5.connack());
    waits.expect(Version::V5.connack(), "CONNACK");
    drop((client, broker, waits, waits_broker));
    conversation.sidecar.expect_nothing_left(before);
}

#[test]
fn clients_that_connect_together_wait_for_descriptors_and_all_are_served() {
    let mosquitto = Mosquitto::start("");
    let mut sidecar = limited("ulimit -n 40", mosquitto.address);
    let before = sidecar.descriptors();
    let clients: Vec<_> = (0..120)
        .map(|name| {
            let mut client = Peer::connect(sidecar.listen());
            client.send(Connect::new(Version::V311, &name.to_string()).encode());
            client
        })
        .collect();
    // Each client that leaves makes room for another.
    for mut client in clients {
        client.expect(Version::V311.connack(), "CONNACK");
    }
    sidecar.nth_line("cannot accept clients", 1);
    sidecar.expect_nothing_left(before);
}

#[test]
fn the_soft_limit_of_descriptors_is_raised() {
    const SOFT: usize = 256;
    raise_descriptor_limit();
    let broker = FakeBroker::start();
    let sidecar = limited(&format!("ulimit -Sn {SOFT}"), broker.address);
    let conversation = Conversation { sidecar, broker };
    let connect = |name: usize| conversation.client(Version::V5, &name.to_string());
    let clients: Vec<_> = (0..SOFT).map(connect).collect();
    assert!(conversation.sidecar.descriptors() > 2 * clients.len());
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

/// A sizegate for which a shell has set this limit. Silent clients stay connected.
fn limited(limit: &str, upstream: SocketAddr) -> Sidecar {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{limit}; exec \"$0\" \"$@\"")]);
    shell.arg(program().get_program());
    let upstream = upstream.to_string();
    let flags = [
        "--upstream",
        &upstream,
        "--handshake-timeout",
        "60s",
        "--no-advertise",
    ];
    Sidecar::start_by(shell, &flags)
}
