//! Two network namespaces and a veth pair between them, as between a pod and its clients.
//!
//! Loopback has segments of 64 KiB, which no client of a sidecar has. Both namespaces use reno, because BBR makes
//! large messages more expensive for all proxies.

use std::fs::File;
use std::io::Read;
use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

static CLIENTS: OnceLock<File> = OnceLock::new();

/// Creates both, and moves this thread into the pod's.
pub(crate) fn create() {
    let clients = CLIENTS.get_or_init(|| namespace(""));
    let path = format!(
        "/proc/{}/fd/{}",
        std::process::id(),
        std::os::fd::AsRawFd::as_raw_fd(clients)
    );
    enter(&namespace(&format!(
        "ip link add near type veth peer name near netns {path}; ip addr add {POD}/24 dev near; ip link set near up
        nsenter --net={path} sh -ec 'ip addr add 10.0.1.2/24 dev near; ip link set near up'"
    )));
}

/// The address on which proxies listen.
pub(crate) fn host() -> Ipv4Addr {
    CLIENTS.get().map_or(Ipv4Addr::LOCALHOST, |_| POD)
}

/// Lets this thread open its further sockets as a client.
pub(crate) fn become_client() {
    CLIENTS.get().into_iter().for_each(enter);
}

fn enter(namespace: &File) {
    move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
}

/// A new namespace in which these commands have run.
fn namespace(commands: &str) -> File {
    let script = format!(
        "ip link set lo up; sysctl -qw net.ipv4.tcp_congestion_control=reno net.ipv4.tcp_tw_reuse=1
        {commands}
        echo; cat"
    );
    let mut shell = Command::new("unshare");
    shell.args(["--net", "sh", "-ec", &script]);
    let mut child = shell
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut output = child.stdout.take().unwrap();
    output
        .read_exact(&mut [0])
        .expect("creating a network needs root");
    let namespace = File::open(format!("/proc/{}/ns/net", child.id())).unwrap();
    child.wait().unwrap();
    namespace
}

const POD: Ipv4Addr = Ipv4Addr::new(10, 0, 1, 1);
