//! Tells an ordinary user named `guest` from RabbitMQ's, which has a public password.
//!
//! MQTT does not name its broker, so the server reports each remote `guest` as a failure. Only the operator's word or the
//! broker's process lifts it. A wrong guess here would pass an open broker.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use super::sockets::{Inode, LocatedBroker};
use super::{Check, Status, Topic};

/// Turns the failure into a note with this reason.
pub(super) fn accept(checks: &mut [Check], reason: &str) {
    for check in checks.iter_mut().filter(|it| is_remote_guest(it)) {
        *check = Topic::Logins.note(format!("{}; {reason}", check.text));
    }
}

/// Accepts it if each broker is mosquitto.
pub(super) fn accept_at_mosquitto(
    checks: &mut [Check],
    brokers: &[LocatedBroker<'_>],
    socket_at: impl Fn(SocketAddr) -> Option<Inode>,
) {
    let is_mosquitto = |broker: &LocatedBroker<'_>| {
        let socket = broker.local.iter().find_map(|address| socket_at(*address));
        socket.is_some_and(is_held_by_mosquitto)
    };
    if checks.iter().any(is_remote_guest) && !brokers.is_empty() && brokers.iter().all(is_mosquitto)
    {
        accept(checks, "that name has no special rights in mosquitto");
    }
}

/// It is the only failure of its topic.
fn is_remote_guest(check: &Check) -> bool {
    check.check == Topic::Logins && check.status == Status::Fail
}

/// Only root and the broker's user can see that.
fn is_held_by_mosquitto(socket: Inode) -> bool {
    let link = PathBuf::from(format!("socket:[{socket}]"));
    let entries = |folder: &Path| {
        fs::read_dir(folder)
            .into_iter()
            .flatten()
            .flatten()
            .map(|it| it.path())
    };
    entries(Path::new("/proc"))
        .filter(|process| fs::read(process.join("comm")).is_ok_and(|name| name == b"mosquitto\n"))
        .flat_map(|process| entries(&process.join("fd")))
        .any(|descriptor| fs::read_link(descriptor).is_ok_and(|it| it == link))
}
