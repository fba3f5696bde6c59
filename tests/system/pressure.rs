//! More clients than fit into the container.

use std::io::{Read, Write};
use std::process::Command;

use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{
    Conversation, FakeBroker, Sidecar, expect_quiet, pass, program, raise_descriptor_limit,
};

/// A sizegate with this limit, and a function that sets the bytes in its sockets.
///
/// sizegate sees a folder as its cgroup. The kernel does not, so this works with either version of cgroups.
fn in_container(limit: usize) -> (Conversation, impl Fn(u64)) {
    let group = tempfile::tempdir().unwrap();
    std::fs::write(group.path().join("memory.max"), limit.to_string()).unwrap();
    let script = "mount --bind \"$0\" /sys/fs/cgroup && exec \"$@\"";
    let mut command = Command::new("unshare");
    command
        .args(["--mount", "sh", "-c", script])
        .arg(group.path())
        .arg(program().get_program());
    let broker = FakeBroker::start();
    let flags = ["--upstream", &broker.address.to_string(), "--no-advertise"];
    let sidecar = Sidecar::start_by(command, &flags);
    let charge = move |bytes: u64| {
        std::fs::write(group.path().join("memory.stat"), format!("sock {bytes}")).unwrap();
    };
    (Conversation { sidecar, broker }, charge)
}

#[test]
fn new_clients_wait_while_memory_is_short() {
    let (conversation, charge) = in_container(4_000_000_000);
    let sidecar = &conversation.sidecar;
    let (mut client, mut broker) = conversation.client(Version::V5, "connected");
    charge(3_250_000_000);
    sidecar.metric_becomes(PRESSURE, &[], 2.0);
    // The listener was already waiting for one more client.
    let _last = conversation.client(Version::V5, "last");
    let mut waiting = conversation.connect();
    let connect = Connect::new(Version::V5, "waiting").encode();
    waiting.send(&connect);
    for _ in 0..10 {
        expect_quiet(&mut client, &mut broker);
    }
    let metrics = sidecar.metrics();
    assert_eq!(metrics.value("sizegate_connections_active", &[]), 2.0);
    charge(0);
    conversation.broker.accept().expect(connect, "CONNECT");
}

#[test]
fn the_windows_of_all_admitted_clients_fit_into_the_limit() {
    raise_descriptor_limit();
    let (conversation, _charge) = in_container(64 << 20);
    let mut devices = Vec::new();
    while conversation.sidecar.metrics().value(PRESSURE, &[]) < 2.0 {
        devices.push(conversation.client(Version::V5, "device"));
    }
    let listener = format!("sport = :{}", conversation.sidecar.listen().port());
    let sockets = Command::new("ss").args(["-Htmn", &listener]).output();
    let sockets = String::from_utf8(sockets.unwrap().stdout).unwrap();
    let sizes = sockets.split(',').filter_map(|it| it.strip_prefix("rb"));
    let sizes: Vec<usize> = sizes.map(|it| it.parse().unwrap()).collect();
    assert!((500..2_500).contains(&sizes.len()), "{}", sizes.len());
    assert!(sizes.iter().sum::<usize>() < 32 << 20, "{sizes:?}");
    assert!(sizes.iter().any(|it| *it >= 64 << 10), "{sizes:?}");
}

#[test]
fn stalled_connections_are_closed_before_the_limit_and_others_are_not() {
    let (conversation, charge) = in_container(4_000_000_000);
    let sidecar = &conversation.sidecar;
    let (mut client, mut broker) = conversation.client(Version::V5, "healthy");
    let (_device, its_broker) = conversation.client(Version::V5, "device");
    let message = sized_publish(Version::V5, 0, "t", 1 << 20);
    charge(3_700_000_000);
    while its_broker.socket().write_all(&message).is_ok() {}
    sidecar.metric_becomes("sizegate_memory_evictions_total", &[], 1.0);
    sidecar.nth_line("memory short", 1);
    sidecar.nth_line("stalled connection closed", 1);
    expect_quiet(&mut client, &mut broker);
    charge(0);
    sidecar.metric_becomes(PRESSURE, &[], 0.0);
    pass(&mut broker, &mut client, &message, "a large message");
}

#[test]
fn at_the_limit_itself_even_a_slow_reader_is_closed() {
    let (conversation, charge) = in_container(4_000_000_000);
    let (device, broker) = conversation.client(Version::V5, "device");
    charge(3_900_000_000);
    let sidecar = &conversation.sidecar;
    sidecar.metric_becomes(PRESSURE, &[], 3.0);
    let message = sized_publish(Version::V5, 0, "t", 1 << 20);
    std::thread::spawn(move || while let Ok(1..) = device.socket().read(&mut [0; 8]) {});
    assert!((0..50).any(|_| broker.socket().write_all(&message).is_err()));
    sidecar.nth_line("stalled connection closed", 1);
}

const PRESSURE: &str = "sizegate_memory_pressure";
