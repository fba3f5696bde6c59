//! More clients than fit into the container.

use std::io::Write;
use std::process::Command;

use crate::support::mqtt::{Version, sized_publish};
use crate::support::{
    Conversation, FakeBroker, Sidecar, pass, program, raise_descriptor_limit, wait_for,
};

#[test]
fn stalled_connections_are_closed_before_the_limit_and_others_are_not() {
    raise_descriptor_limit();
    // sizegate sees a limit of 64 MiB. The kernel does not, so this works with either version of cgroups.
    let script = "mount -t tmpfs none /sys/fs/cgroup && echo 67108864 >/sys/fs/cgroup/memory.max && exec \"$@\"";
    let mut command = Command::new("unshare");
    command
        .args(["--mount", "sh", "-c", script, "sh"])
        .arg(program().get_program());
    let broker = FakeBroker::start();
    let flags = ["--upstream", &broker.address.to_string(), "--no-advertise"];
    let conversation = Conversation {
        sidecar: Sidecar::start_by(command, &flags),
        broker,
    };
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
