//! More clients than fit into the container.

use std::io::Write;
use std::process::Command;

use tempfile::TempDir;

use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{
    Conversation, FakeBroker, Sidecar, expect_quiet, pass, program, raise_descriptor_limit,
    wait_for,
};

/// sizegate sees this folder as its cgroup. The kernel does not, so this works with either version of cgroups.
fn in_container(limit: usize) -> (Conversation, TempDir) {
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
    (Conversation { sidecar, broker }, group)
}

#[test]
fn new_clients_wait_while_memory_is_short() {
    let (conversation, group) = in_container(4_000_000_000);
    let charge = |bytes: u64, level| {
        std::fs::write(group.path().join("memory.stat"), format!("sock {bytes}")).unwrap();
        (conversation.sidecar).metric_becomes("sizegate_memory_pressure", &[], level);
    };
    let (mut client, mut broker) = conversation.client(Version::V5, "connected");
    charge(3_250_000_000, 2.0);
    // The listener was already waiting for one more client.
    let _last = conversation.client(Version::V5, "last");
    let (mut waiting, connect) = (
        conversation.connect(),
        Connect::new(Version::V5, "waiting").encode(),
    );
    waiting.send(&connect);
    for _ in 0..10 {
        expect_quiet(&mut client, &mut broker);
    }
    assert_eq!(
        conversation
            .sidecar
            .metrics()
            .value("sizegate_connections_active", &[]),
        2.0
    );
    charge(0, 0.0);
    conversation.broker.accept().expect(connect, "CONNECT");
}

#[test]
fn stalled_connections_are_closed_before_the_limit_and_others_are_not() {
    raise_descriptor_limit();
    let (conversation, _group) = in_container(64 << 20);
    let metric = |name| conversation.sidecar.metrics().value(name, &[]);

    let (mut client, mut broker) = conversation.client(Version::V5, "healthy");
    let mut devices = Vec::new();
    while metric("sizegate_memory_pressure") == 0.0 {
        devices.extend((0..20).map(|_| conversation.client(Version::V5, "device")));
    }
    let message = sized_publish(Version::V5, 0, "t", 1 << 20);
    for (device, broker) in &devices {
        socket2::SockRef::from(device.socket())
            .set_recv_buffer_size(4_096)
            .unwrap();
        broker.socket().set_nonblocking(true).unwrap();
    }
    wait_for("a connection is closed", || {
        for (_, broker) in &devices {
            // Each write begins the message again, which is only further payload.
            let _ = broker.socket().write(&message[..16 << 10]);
        }
        (metric("sizegate_memory_evictions_total") > 0.0).then_some(())
    });
    conversation.sidecar.nth_line("memory short", 1);
    conversation
        .sidecar
        .nth_line("stalled connection closed", 1);
    pass(
        &mut broker,
        &mut client,
        &message,
        "a message for a client that reads",
    );
    assert!(metric("sizegate_connections_active") > 2.0);
    drop(devices);
    conversation
        .sidecar
        .metric_becomes("sizegate_memory_pressure", &[], 0.0);
    conversation.client(Version::V5, "later");
}
