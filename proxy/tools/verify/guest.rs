//! Tells an ordinary user named `guest` from RabbitMQ's, which has a public password.
//!
//! MQTT does not name its broker, so the server reports each remote `guest` as a failure. Only the operator's word or the
//! broker's process lifts it. A wrong guess here would pass an open broker.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use super::sockets::{Inode, LocatedBroker, process_with};
use super::{Check, CheckTopic, Status};

/// Turns the failure into a note with this reason.
pub(super) fn accept(checks: &mut [Check], reason: &str) {
    for check in checks.iter_mut().filter(|it| is_remote_guest(it)) {
        *check = CheckTopic::Logins.note(format!("{}; {reason}", check.text));
    }
}

/// Accepts a remote `guest` if each broker is mosquitto.
pub(super) fn accept_at_mosquitto(
    checks: &mut [Check],
    brokers: &[LocatedBroker<'_>],
    socket_at: impl Fn(SocketAddr) -> Option<Inode>,
) {
    let is_mosquitto = |address| socket_at(address).map(is_held_by_mosquitto);
    if checks.iter().any(is_remote_guest) && holds_for_all(brokers, is_mosquitto) {
        accept(checks, "that name has no special rights in mosquitto");
    }
}

/// Whether each broker has a socket here, and something holds for all of these. One name can lead to several programs.
fn holds_for_all(
    brokers: &[LocatedBroker<'_>],
    holds_at: impl Fn(SocketAddr) -> Option<bool>,
) -> bool {
    let holds_for = |broker: &LocatedBroker<'_>| {
        let answers = Vec::from_iter(broker.local.iter().filter_map(|address| holds_at(*address)));
        !answers.is_empty() && !answers.contains(&false)
    };
    !brokers.is_empty() && brokers.iter().all(holds_for)
}

/// A remote `guest`, with or without that name, is the only failure or doubt of its topic.
fn is_remote_guest(check: &Check) -> bool {
    check.check == CheckTopic::Logins && matches!(check.status, Status::Fail | Status::Unknown)
}

pub(super) fn is_held_by_mosquitto(socket: Inode) -> bool {
    is_held_by(socket, |process| {
        fs::read(process.join("comm")).is_ok_and(|name| name == b"mosquitto\n")
    })
}

/// Erlang's machine also runs EMQX and VerneMQ, so the module that it has started decides.
pub(super) fn is_held_by_rabbitmq(socket: Inode) -> bool {
    is_held_by(socket, |process| {
        fs::read_to_string(process.join("cmdline"))
            .is_ok_and(|line| line.contains("\0-s\0rabbit\0"))
    })
}

fn is_held_by(socket: Inode, is_broker: impl Fn(&Path) -> bool) -> bool {
    process_with(socket, is_broker).is_some()
}

#[cfg(test)]
#[test]
fn each_open_address_of_each_broker_has_to_be_mosquitto() {
    let [closed, mosquitto, other] = [1, 2, 3].map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
    for (site, expected) in [
        (vec![vec![closed, mosquitto], vec![mosquitto]], true),
        (vec![vec![mosquitto, other]], false),
        (vec![vec![mosquitto], vec![closed]], false),
        (vec![], false),
    ] {
        let locate = |local| LocatedBroker {
            local,
            ..LocatedBroker::default()
        };
        let brokers = Vec::from_iter(site.into_iter().map(locate));
        let found = holds_for_all(&brokers, |it| (it != closed).then_some(it == mosquitto));
        assert_eq!(found, expected, "{brokers:?}");
    }
}
