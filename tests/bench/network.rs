//! Two network namespaces and a veth pair between them, as between a pod and its clients.
//!
//! Loopback has segments of 64 KiB, which no client of a sidecar has. Both namespaces use reno, because BBR makes
//! large messages more expensive for all proxies.

use std::fs::File;
use std::io::Read;
use std::net::Ipv4Addr;
use std::os::fd::{AsFd, AsRawFd};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

static CLIENTS: OnceLock<File> = OnceLock::new();

/// Creates both, and moves this thread into the pod's.
pub(crate) fn create() {
    let (clients, pod) = (CLIENTS.get_or_init(namespace), namespace());
    let path = |file: &File| format!("/proc/{}/fd/{}", std::process::id(), file.as_raw_fd());
    let cable = Command::new(CABLE).args([clients, &pod].map(path)).status();
    assert!(cable.unwrap().success());
    enter(&pod);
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

/// A new namespace.
fn namespace() -> File {
    let script =
        "sysctl -qw net.ipv4.tcp_congestion_control=reno net.ipv4.tcp_tw_reuse=1; echo; cat";
    let mut shell = Command::new("unshare");
    shell.args(["--net", "sh", "-ec", script]);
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

const CABLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../support/cable");
const POD: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 2);
