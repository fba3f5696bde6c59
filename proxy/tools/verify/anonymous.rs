//! Judges the remote MQTT clients that a broker has accepted without a user name.
//!
//! RabbitMQ logs such a client in as `guest` if it seems local. Other brokers admit it only if they would do so directly.
//! MQTT does not name its broker, so the evidence is the broker's process, or its name in AMQP on a port beside it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::exposure::serving;
use super::guest::{is_held_by_mosquitto, is_held_by_rabbitmq};
use super::sockets::{Inode, LocatedBroker, OpenPort, locate};
use super::{Check, CheckTopic};
use crate::services::brokers::BrokerStates;

/// What the running sizegate has recorded. Each upstream is `HOST:PORT`.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct AnonymousLogins {
    /// The latest such client of each upstream.
    peers: BTreeMap<String, IpAddr>,
    /// The upstreams that have called themselves RabbitMQ.
    rabbitmq: BTreeSet<String>,
}

impl AnonymousLogins {
    pub(super) fn of(brokers: &BrokerStates) -> Self {
        let mut logins = Self::default();
        for (name, state) in brokers.required() {
            logins
                .peers
                .extend(state.anonymous_peer.map(|peer| (name.clone(), peer)));
            logins.rabbitmq.extend(state.is_rabbitmq.then_some(name));
        }
        logins
    }

    /// One check for each upstream that has accepted such a client.
    pub(super) fn checks(&self, inodes: &BTreeMap<OpenPort, Inode>) -> Vec<Check> {
        if self.peers.is_empty() {
            return Vec::new();
        }

        let listening = BTreeSet::from_iter(inodes.keys().copied());
        let ports_of = |broker: &LocatedBroker<'_>| {
            Vec::from_iter(
                broker
                    .local
                    .iter()
                    .filter_map(|address| serving(*address, &listening)),
            )
        };
        // As in `exposure`, the ports of one user count as those of one broker.
        let of_rabbitmq = Vec::from_iter(locate(&self.rabbitmq).iter().flat_map(ports_of));
        let is_beside_rabbitmq =
            |port: &&OpenPort| of_rabbitmq.iter().any(|other| other.owner == port.owner);

        let check = |(broker, peer): (&LocatedBroker<'_>, &IpAddr)| {
            let name = broker.name;
            let ports = ports_of(broker);
            let mut sockets = ports.iter().filter_map(|port| inodes.get(port).copied());
            let text =
                format!("{name} has accepted a remote MQTT client without a user name from {peer}");

            if !ports.is_empty() && sockets.clone().all(is_held_by_mosquitto) {
                CheckTopic::Logins.ok(format!("{text}, which has no special rights in mosquitto"))
            } else if ports.iter().any(is_beside_rabbitmq) || sockets.any(is_held_by_rabbitmq) {
                CheckTopic::Logins.fail(
                    format!("{text}, which RabbitMQ sees as local and by default logs in as guest"),
                    REMEDY,
                )
            } else {
                let text =
                    format!("{text}; if that broker is RabbitMQ, the client has become guest");
                CheckTopic::Logins.unknown(text).advise(REMEDY)
            }
        };

        let names = self.peers.keys().cloned().collect();
        locate(&names)
            .iter()
            .zip(self.peers.values())
            .map(check)
            .collect()
    }
}

const REMEDY: &str = "For RabbitMQ, add --local-user guest, or set mqtt.allow_anonymous = false, and then restart sizegate. \
    If such clients are welcome, or the broker gives them another user, run verify with --allow-guest.";
