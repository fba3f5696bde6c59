//! Finds the ports by which a client can go around sizegate.
//!
//! Without a privilege, a socket shows its user but not always its process. So the broker's other ports are those of the user
//! that owns the upstream's socket. A port's number is only a hint at its protocol.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use super::sockets::{LocatedBroker, OpenPort};
use super::{Check, CheckTopic};

/// The checks of these brokers. `listening` lacks sizegate's own sockets.
pub(super) fn checks(
    brokers: &[LocatedBroker<'_>],
    listening: &BTreeSet<OpenPort>,
    allowed: &[u16],
    holder_of: impl Fn(&OpenPort) -> String,
) -> Vec<Check> {
    let public = || listening.iter().filter(|it| !it.address.ip().is_loopback());
    let mut checks = Vec::new();
    let mut upstreams = BTreeSet::new();

    for broker in brokers {
        let name = broker.name;
        let sockets = broker
            .local
            .iter()
            .filter_map(|address| serving(*address, listening));
        let own = BTreeSet::from_iter(sockets.map(|it| (it.owner, it.address.port())));
        let open = Vec::from_iter(
            public().filter(|socket| own.contains(&(socket.owner, socket.address.port()))),
        );
        let forwarded =
            Vec::from_iter(public().filter(|socket| socket.is_among(&broker.published)));

        checks.push(match open.first() {
            None if !forwarded.is_empty() => CheckTopic::UpstreamPort.fail(
                format!("Docker publishes the broker at {name} on {}, so clients can go around sizegate", joined(&forwarded)),
                "Publish that port only on loopback, as in -p 127.0.0.1:1884:1883.",
            ),
            Some(first) => CheckTopic::UpstreamPort.fail(
                format!("the broker at {name} listens on {}, so clients can go around sizegate", joined(&open)),
                format!("Bind that listener to 127.0.0.1:{} only, and use this address as --upstream.", first.address.port()),
            ),
            None if own.is_empty() => CheckTopic::UpstreamPort
                .unknown(format!("the ports of {name} cannot be seen: it is stopped, on another host, or in another container's network"))
                .advise("Check there that only sizegate can reach the broker."),
            None => CheckTopic::UpstreamPort.ok(format!("{name} is only local")),
        });
        upstreams.extend(own);
    }

    let mut others = BTreeMap::<_, Vec<_>>::new();
    for socket in public() {
        let port = socket.address.port();
        let is_of_user = upstreams.iter().any(|(owner, _)| *owner == socket.owner)
            && !upstreams.contains(&(socket.owner, port));
        let is_of_container = brokers
            .iter()
            .any(|broker| socket.is_among(&broker.also_published))
            && !brokers
                .iter()
                .any(|broker| socket.is_among(&broker.published));
        if is_of_user || is_of_container {
            others.entry(port).or_default().push(socket);
        }
    }

    if others.is_empty() && !upstreams.is_empty() {
        checks.push(
            CheckTopic::OtherPorts
                .ok("the broker's Unix account has no other TCP port beyond loopback"),
        );
    }
    for (&port, sockets) in &others {
        checks.push(other_port(port, sockets, allowed, &holder_of));
    }
    checks
}

/// The socket that takes a connection to a local address: the most specific one.
pub(super) fn serving(address: SocketAddr, listening: &BTreeSet<OpenPort>) -> Option<&OpenPort> {
    let ip = address.ip().to_canonical();
    let on_port = || {
        listening
            .iter()
            .filter(|it| it.address.port() == address.port())
    };
    // A connection to the wildcard address goes to loopback.
    let exact = on_port()
        .find(|it| it.is_at(address) || ip.is_unspecified() && it.address.ip().is_loopback());
    exact.or_else(|| {
        on_port()
            .find(|it| it.address.ip().is_unspecified() && (ip.is_ipv4() || it.address.is_ipv6()))
    })
}

fn other_port(
    port: u16,
    sockets: &[&OpenPort],
    allowed: &[u16],
    holder_of: impl Fn(&OpenPort) -> String,
) -> Check {
    let mut text = format!(
        "the broker's Unix account also listens on {}",
        joined(sockets)
    );
    let mut remedy = Some(
        "If clients can send messages there, move that listener behind sizegate, or close it.",
    );
    if let Some((usual, known)) = usual_service(port) {
        text += &format!(" (usually {usual})");
        remedy = known;
    }
    match remedy {
        _ if allowed.contains(&port) => {
            CheckTopic::OtherPorts.note(format!("{text}, which --allow-port accepts"))
        }
        None => CheckTopic::OtherPorts.note(format!("{text}, which carries no client's messages")),
        // A broker that runs as root shares its account with many other programs.
        Some(remedy) => CheckTopic::OtherPorts.fail(
            sockets.first().map_or(text.clone(), |socket| format!("{text}; {}", holder_of(socket))),
            format!("{remedy} While the port stays open, you must also add --allow-port {port} to clear this failure."),
        ),
    }
}

/// What usually listens on a port, and what to do about it; nothing if it carries no client's messages.
fn usual_service(port: u16) -> Option<(&'static str, Option<&'static str>)> {
    let limit = Some("Move that listener behind sizegate.");
    let stomp = Some(
        "sizegate cannot limit STOMP. Close the port, or set RabbitMQ's max_message_size (and no higher mqtt.max_packet_size_authenticated).",
    );
    let http = Some(
        "sizegate cannot limit publishing over HTTP. Set RabbitMQ's max_message_size (and no higher mqtt.max_packet_size_authenticated).",
    );
    let streams = Some(
        "Neither sizegate nor max_message_size limits streams. Close the port, or let only trusted clients reach it.",
    );
    let restrict =
        Some("sizegate cannot limit it. Close the port, or let only trusted clients reach it.");

    Some(match port {
        1883 => ("MQTT", limit),
        8883 => ("MQTT with TLS", limit),
        5672 => ("AMQP", limit),
        5671 => ("AMQP with TLS", limit),
        8083 | 8084 | 9001 | 15675 | 15676 => ("MQTT over WebSocket", limit),
        61613 | 61614 | 15673 | 15674 => ("STOMP", stomp),
        15671 | 15672 => ("RabbitMQ's management API", http),
        5551 | 5552 => ("RabbitMQ's streams", streams),
        18083 | 18084 => ("EMQX's dashboard and HTTP API", restrict),
        8161 => ("the console of Artemis", restrict),
        61616 => ("Core and OpenWire", restrict),
        4369 => ("Erlang's port mapper", None),
        25672 | 35672..=35682 => ("for RabbitMQ's nodes and tools", None),
        4370 | 5369 | 5370 => ("for EMQX's nodes", None),
        15691 | 15692 => ("RabbitMQ's metrics", None),
        _ => return None,
    })
}

fn joined(sockets: &[&OpenPort]) -> String {
    Vec::from_iter(sockets.iter().map(|it| it.address.to_string())).join(" and ")
}

#[cfg(test)]
#[test]
fn only_public_ports_of_the_broker_s_user_are_findings() {
    use super::Status::{Fail, Note, Ok, Unknown};
    #[rustfmt::skip]
    let table = [
        // The upstream, the sockets of the broker's Unix account, and those of another user.
        ("127.0.0.1:1", "127.0.0.1:1 [::1]:2", "0.0.0.0:22 192.0.2.1:1", &[Ok, Ok][..]),
        ("127.0.0.1:1", "[::]:1", "", &[Fail, Ok]),
        ("127.0.0.1:1", "127.0.0.1:1 [::]:1", "", &[Fail, Ok]),
        ("192.0.2.1:7", "192.0.2.1:7", "", &[Fail, Ok]),
        ("0.0.0.0:1", "127.0.0.1:1", "", &[Ok, Ok]),
        ("[::1]:1", "[::1]:1 [::]:7 0.0.0.0:1883 [::]:1883 [::]:4369", "", &[Ok, Note, Fail, Note]),
        ("[::1]:1", "0.0.0.0:1", "", &[Unknown]),
        ("elsewhere:1", "0.0.0.0:1", "", &[Unknown]),
    ];
    for (name, own, foreign, expected) in table {
        let sockets = |text: &'static str, owner| {
            text.split_whitespace().map(move |it| OpenPort {
                address: it.parse().unwrap(),
                owner,
            })
        };
        let listening = sockets(own, 100).chain(sockets(foreign, 0)).collect();
        let local = Vec::from_iter(name.parse());
        let found = checks(
            &[LocatedBroker {
                name,
                local,
                ..LocatedBroker::default()
            }],
            &listening,
            &[7],
            |_| String::new(),
        );
        assert_eq!(
            Vec::from_iter(found.iter().map(|it| it.status)),
            expected,
            "{found:?}"
        );
    }
}

#[cfg(test)]
#[test]
fn a_remedy_that_leaves_its_port_open_says_that_allow_port_must_follow() {
    for port in [15672, 61613, 5552, 8161] {
        let remedy = other_port(port, &[], &[], |_| String::new())
            .remedy
            .unwrap();
        assert!(
            remedy.contains(&format!("must also add --allow-port {port}")),
            "{remedy}"
        );
        assert_eq!(
            other_port(port, &[], &[port], |_| String::new()).status,
            super::Status::Note
        );
    }
}

#[cfg(test)]
#[test]
fn a_failure_names_the_holder_of_its_port() {
    let socket = OpenPort {
        address: ([0, 0, 0, 0], 22).into(),
        owner: 0,
    };
    let check = other_port(22, &[&socket], &[], |_| "the account is root".to_owned());
    assert!(check.text.ends_with("0.0.0.0:22; the account is root"));
}
