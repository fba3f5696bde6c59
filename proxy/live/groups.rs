//! The traffic by user, by address and by client.

use std::cmp::Reverse;
use std::sync::Arc;

use gate::policy::{AddressSyntax, Direction, Identity, Policy};
use serde::{Deserialize, Serialize};

use super::report::{ClientDirection, ClientReport, Count, Latest, identity};
use crate::telemetry::Traffic;
use crate::telemetry::traffic::{Flow, Sender};

/// The messages of a user or of a client.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct GroupReport {
    pub(super) name: String,
    /// The IP address of a client, or the number of listed clients of a user.
    pub(super) from: String,
    pub(super) sent: GroupDirection,
    pub(super) received: GroupDirection,
}

/// Its messages in one direction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct GroupDirection {
    /// The size of the largest message since it was listed.
    pub(super) largest: u64,
    #[serde(flatten)]
    pub(super) traffic: ClientDirection,
}

/// The messages that clients have sent to an address since the start.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct AddressReport {
    /// Ends with `…` if it stands for several addresses.
    pub(super) address: String,
    /// The sender of the largest message comes first.
    pub(super) users: Vec<String>,
    pub(super) largest: u64,
    /// The limit that last applied to the first user; 0 is no limit.
    pub(super) limit: u64,
    pub(super) over_limit: u64,
}

/// The listed users. Each has the limits of its busiest client.
pub(super) fn by_user(
    traffic: &Traffic,
    policy: &Arc<Policy>,
    clients: &[ClientReport],
) -> Vec<GroupReport> {
    sorted(traffic.users().into_iter().map(|sums| {
        let user = Some(&*sums.name).filter(|it| !it.is_empty());
        let clients = clients.iter().map(|it| &it.client);
        let clients: Vec<_> = clients.filter(|it| it.user.as_deref() == user).collect();
        let who = Identity {
            user,
            peer: clients.first().map(|it| it.peer),
            vhost: clients.first().and_then(|it| it.vhost.as_deref()),
            client: clients.first().and_then(|it| it.client.as_deref()),
        };
        let limits = policy.identify(&who, AddressSyntax::Name);
        let group = |direction, largest, counts| {
            let limit = limits.limit(direction, b"");
            let latest = Latest::of(counts, |[messages, bytes, refused]: [u64; 3]| Count {
                messages,
                bytes,
                refused,
            });
            let (limit, rule) = (limit.size.0, limit.rule.to_string());
            let traffic = ClientDirection {
                limit,
                rule,
                latest,
            };
            GroupDirection { largest, traffic }
        };
        let [sent, received] = sums.largest;
        GroupReport {
            name: user.unwrap_or(NO_USER).to_owned(),
            from: match clients[..] {
                [] => String::new(),
                [one] => one.peer.to_string(),
                _ => format!("{} clients", clients.len()),
            },
            sent: group(Direction::ToBroker, sent, sums.counts.map(|[it, _]| it)),
            received: group(Direction::ToClient, received, sums.counts.map(|[_, it]| it)),
        }
    }))
}

/// The listed clients.
pub(super) fn by_client(traffic: &Traffic, policy: &Arc<Policy>) -> Vec<GroupReport> {
    let clients = traffic.clients_with_largest().into_iter();
    sorted(clients.map(|(sums, [sent, received])| {
        let limits = policy.identify(&identity(&sums), AddressSyntax::Name);
        let report = ClientReport::new(&(limits, sums));
        let group = |largest, traffic| GroupDirection { largest, traffic };
        GroupReport {
            name: report.client.name,
            from: report.client.peer.to_string(),
            sent: group(sent, report.sent),
            received: group(received, report.received),
        }
    }))
}

/// The addresses of flows that are sorted by size.
pub(super) fn by_address(flows: &[Flow]) -> Vec<AddressReport> {
    let mut rows: Vec<AddressReport> = Vec::new();
    for flow in flows {
        let address = format!("{}{}", flow.address, if flow.is_prefix { "…" } else { "" });
        let user = String::from(match &flow.sender {
            Sender::User(name) => name,
            Sender::Anonymous => NO_USER,
            Sender::Unverified => "(unverified user)",
            Sender::Many => "(many users)",
        });
        match rows.iter_mut().find(|it| it.address == address) {
            Some(row) => {
                row.over_limit += flow.over_limit;
                row.users
                    .extend((!row.users.contains(&user)).then_some(user));
            }
            None => rows.push(AddressReport {
                address,
                users: vec![user],
                largest: flow.largest,
                limit: flow.limit,
                over_limit: flow.over_limit,
            }),
        }
    }
    rows
}

fn sorted(groups: impl Iterator<Item = GroupReport>) -> Vec<GroupReport> {
    let mut groups: Vec<_> = groups.collect();
    groups.sort_by_cached_key(|it| (Reverse(it.sent.largest), it.name.clone()));
    groups
}

const NO_USER: &str = "(no user)";
