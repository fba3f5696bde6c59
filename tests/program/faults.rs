//! Faults of the peers and of the system: resets and too few descriptors.
//! Only the affected connection ends, and all of its resources are freed.

use std::io::{ErrorKind, Read};
use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use crate::support::mqtt::{Connect, Version};
use crate::support::{
    Conversation, DEADLINE, FakeBroker, From, PROTOCOLS, Peer, Sidecar, expect_quiet, greeting,
    message, program, raise_descriptor_limit,
};

pub(crate) use support::PIPES;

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
    let broker = FakeBroker::start();
    let mut sidecar = limited("ulimit -n 40", broker.address);
    let before = sidecar.descriptors();
    let clients: Vec<_> = (0..120)
        .map(|name| {
            let mut client = Peer::connect(sidecar.listen());
            client.send(Connect::new(Version::V311, &name.to_string()).encode());
            client
        })
        .collect();
    std::thread::spawn(move || {
        for _ in 0..120 {
            let mut peer = broker.accept();
            std::thread::spawn(move || {
                peer.read_packet();
                peer.send(Version::V311.connack());
                peer.read_to_the_end()
            });
        }
    });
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

/// A sizegate for which a shell has set this limit. Silent clients stay connected.
fn limited(limit: &str, upstream: SocketAddr) -> Sidecar {
    let mut shell = Command::new("/bin/sh");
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
