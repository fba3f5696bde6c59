//! Tells an ordinary user named `guest` from RabbitMQ's, which has a public password.
//!
//! MQTT does not name its broker, so the server reports each remote `guest` as a failure. Only the operator's word or the
//! broker's process lifts it. A wrong guess here would pass an open broker.

use std::collections::BTreeSet;
use std::fs;

use super::exposure::serving;
use super::sockets::{LocatedBroker, OpenPort};
use super::{Check, Status, Topic};

/// Turns the failure into a note with this reason. A remote `guest` is the only failure of its topic.
pub(super) fn accept(checks: &mut [Check], reason: &str) {
    for check in checks {
        if check.check == Topic::Logins && check.status == Status::Fail {
            *check = Topic::Logins.note(format!("{}; {reason}", check.text));
        }
    }
}

/// Accepts it if each broker is mosquitto.
pub(super) fn accept_at_mosquitto(
    checks: &mut [Check],
    brokers: &[LocatedBroker<'_>],
    listening: &BTreeSet<OpenPort>,
) {
    let is_mosquitto = |broker: &LocatedBroker<'_>| {
        let socket = broker.local.iter().find_map(|it| serving(*it, listening));
        socket.is_some_and(|it| programs_of(it.owner).iter().eq(["mosquitto"]))
    };
    if !brokers.is_empty() && brokers.iter().all(is_mosquitto) {
        accept(checks, "that name has no special rights in mosquitto");
    }
}

/// The names of a user's visible processes. Without a privilege, a socket shows only its user.
fn programs_of(user: u32) -> BTreeSet<String> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let names = processes.filter_map(|process| {
        let status = fs::read_to_string(process.path().join("status")).ok()?;
        let field = |key| status.lines().find_map(|it| it.strip_prefix(key));
        // A socket gets the last of the four ids, which is that for files.
        let owner = field("Uid:")?.split_whitespace().last()?.parse();
        (owner == Ok(user)).then_some(field("Name:")?.trim().to_owned())
    });
    names.collect()
}
