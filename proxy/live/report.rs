//! The facts of the live page and of `sizegate top`, as they are sent in JSON.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use gate::Histogram;
use gate::policy::{AddressSyntax, Direction, Identity, Limit, Limits, Mode};
use gate::protocols::Settings;
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;

use crate::telemetry::{ClientKey, ClientSums, Metrics, NotedMessage, Sums};

/// What an operator wants to know.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LiveReport {
    /// The version of sizegate.
    pub version: String,
    /// The addresses for clients.
    pub listen: Vec<String>,
    /// Seconds since the start.
    pub uptime_seconds: u64,
    /// The seconds that all sums cover: at least an hour or a day, once sizegate has run for so long.
    pub covered_seconds: Latest<u64>,
    /// Whether the last attempt to reach the broker succeeded.
    pub broker_reachable: bool,
    /// Whether limits are only observed.
    pub dry_run: bool,
    /// The number of connected clients.
    pub connections: u64,
    /// The messages that were refused in the last hour, the newest first.
    pub refused: Vec<MessageReport>,
    /// The clients that send and receive the most.
    pub clients: Vec<ClientReport>,
    /// The largest messages of the last day, the largest first.
    pub largest: Vec<MessageReport>,
    /// The messages that clients send.
    pub sent: DirectionReport,
    /// The messages that clients receive.
    pub received: DirectionReport,
}

/// A value for the last hour and one for the last day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Latest<T> {
    /// For the last hour.
    pub hour: T,
    /// For the last day.
    pub day: T,
}

impl<T> Latest<T> {
    pub(super) fn of<S>(sums: [S; 2], value: impl Fn(S) -> T) -> Self {
        let [hour, day] = sums.map(value);
        Self { hour, day }
    }
}

/// A client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientName {
    /// Its names for people, or its address if it has none.
    pub name: String,
    /// The virtual host.
    pub vhost: Option<String>,
    /// The user name.
    pub user: Option<String>,
    /// The client id.
    pub client: Option<String>,
    /// The IP address of its latest connection.
    pub peer: IpAddr,
}

/// A message, or several of the same user and address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageReport {
    /// The client.
    #[serde(flatten)]
    pub client: ClientName,
    /// `send` or `receive`.
    pub direction: String,
    /// The address of the message.
    pub address: String,
    /// The size of the latest message, in bytes.
    pub size: u64,
    /// Its limit; 0 is no limit.
    pub limit: u64,
    /// The flag that set the limit.
    pub rule: String,
    /// The number of messages.
    pub messages: u64,
    /// Whether the last ten or more had the same size: the client may be sending one message again and again.
    pub is_repeated: bool,
    /// The time since the latest message.
    pub age_seconds: u64,
}

/// The messages of a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientReport {
    /// The client.
    #[serde(flatten)]
    pub client: ClientName,
    /// The messages that it sends.
    pub sent: ClientDirection,
    /// The messages that it receives.
    pub received: ClientDirection,
}

/// The messages of a client in one direction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientDirection {
    /// Its limit for messages without an address; 0 is no limit.
    pub limit: u64,
    /// The flag that set the limit.
    pub rule: String,
    /// Its messages.
    #[serde(flatten)]
    pub latest: Latest<Count>,
}

/// Numbers of messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Count {
    /// All messages.
    pub messages: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Those over their limit.
    pub refused: u64,
}

/// All messages in one direction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectionReport {
    /// The limit for most clients; 0 is no limit.
    pub limit: u64,
    /// The flag that sets it.
    pub rule: String,
    /// The messages.
    #[serde(flatten)]
    pub latest: Latest<Count>,
    /// What other limits would do.
    pub other_limits: Vec<OtherLimit>,
}

/// What happens with another value for `--max-message-size` or `--max-receive-size`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherLimit {
    /// The limit in bytes.
    pub limit: u64,
    /// The messages with this size or less, but more than the next smaller limit.
    pub sizes: Latest<u64>,
    /// The messages that would be refused.
    #[serde(flatten)]
    pub refused: Latest<OtherRefusals>,
}

/// The messages that another limit would refuse. A client with a limit of its own keeps that limit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherRefusals {
    /// Their number.
    pub messages: u64,
    /// The clients with the most refused messages.
    pub clients: Vec<OtherRefusal>,
}

/// The messages of one client that another limit would refuse.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherRefusal {
    /// The name of the client.
    pub name: String,
    /// The number of messages.
    pub messages: u64,
}

/// Where the facts come from.
#[derive(Clone, Debug)]
pub struct LiveFacts {
    /// The counters.
    pub metrics: Arc<Metrics>,
    /// The settings that were in force at the start.
    pub settings: Arc<Settings>,
    /// The addresses for clients.
    pub listen: Vec<String>,
}

impl LiveFacts {
    /// The facts as JSON. They are collected on another thread, because that takes several milliseconds.
    pub async fn into_json(self) -> String {
        let json = spawn_blocking(move || serde_json::to_string(&self.full_report()));
        let json = json.await.expect("the runtime still runs");
        json.expect("all keys are strings")
    }

    /// The facts of this moment.
    pub fn report(&self) -> LiveReport {
        let replacement = self.settings.replacement();
        let policy = &replacement.as_ref().unwrap_or(&self.settings).policy;
        let traffic = self.metrics.traffic();
        let limits = |identity: &Identity<'_>| policy.identify(identity, AddressSyntax::Name);
        let default_limits = limits(&Identity::default());
        let mut clients: Vec<_> = traffic
            .clients()
            .into_iter()
            .map(|client| (limits(&identity(&client)), client))
            .collect();
        clients.sort_by_key(|(_, client)| {
            let [sent, received] = client.sums;
            let bytes = |[_, day]: [Sums; 2]| day.bytes;
            Reverse(bytes(sent).saturating_add(bytes(received)))
        });
        let [sent, received] = traffic.latest(self.metrics.sums());
        let all =
            |direction, sums| DirectionReport::new(direction, sums, &default_limits, &clients);
        LiveReport {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            listen: self.listen.clone(),
            uptime_seconds: traffic.uptime().as_secs(),
            covered_seconds: Latest::of(traffic.covered(), |covered| covered.as_secs()),
            broker_reachable: self.metrics.is_upstream_up(),
            dry_run: policy.mode() == Mode::DryRun,
            connections: self.metrics.active_connections(),
            refused: traffic
                .latest_refused()
                .into_iter()
                .map(MessageReport::new)
                .collect(),
            largest: traffic
                .largest()
                .into_iter()
                .map(MessageReport::new)
                .collect(),
            sent: all(Direction::ToBroker, sent),
            received: all(Direction::ToClient, received),
            clients: clients.iter().map(ClientReport::new).collect(),
        }
    }
}

pub(super) fn identity(client: &ClientSums) -> Identity<'_> {
    let ClientKey {
        vhost,
        user,
        client: id,
        ..
    } = &client.client;
    Identity {
        peer: Some(client.peer),
        vhost: vhost.as_deref(),
        user: user.as_deref(),
        client: id.as_deref(),
    }
}

impl ClientName {
    fn new(client: ClientKey, peer: IpAddr) -> Self {
        let names = [&client.user, &client.client].into_iter().flatten();
        let names: Vec<_> = names.map(String::as_str).collect();
        let name = if names.is_empty() {
            peer.to_string()
        } else {
            names.join(" ")
        };
        Self {
            name,
            vhost: client.vhost,
            user: client.user,
            client: client.client,
            peer,
        }
    }
}

impl MessageReport {
    pub(super) fn new(message: NotedMessage) -> Self {
        Self {
            client: ClientName::new(message.client, message.peer),
            direction: message.direction.as_str().to_owned(),
            address: message.address,
            size: message.size,
            limit: message.limit,
            rule: message.rule.as_ref().to_owned(),
            messages: message.messages,
            is_repeated: message.same_size >= REPEATED,
            age_seconds: message.at.elapsed().as_secs(),
        }
    }
}

impl ClientReport {
    pub(super) fn new((limits, client): &(Limits, ClientSums)) -> Self {
        let [sent, received] = client.sums;
        let traffic = |direction, sums| {
            let limit = general_limit(limits, direction);
            ClientDirection {
                limit: limit.size.0,
                rule: limit.rule.as_ref().to_owned(),
                latest: Latest::of(sums, Count::new),
            }
        };
        Self {
            client: ClientName::new(client.client.clone(), client.peer),
            sent: traffic(Direction::ToBroker, sent),
            received: traffic(Direction::ToClient, received),
        }
    }
}

impl Count {
    fn new(sums: Sums) -> Self {
        Self {
            messages: sums.messages(),
            bytes: sums.bytes,
            refused: sums.refused,
        }
    }
}

impl DirectionReport {
    fn new(
        direction: Direction,
        sums: [Sums; 2],
        default_limits: &Limits,
        clients: &[(Limits, ClientSums)],
    ) -> Self {
        let default = general_limit(default_limits, direction);
        // A client with a limit of its own does not notice another default.
        let (affected, exempt): (Vec<_>, Vec<_>) = clients
            .iter()
            .partition(|(limits, _)| general_limit(limits, direction) == default);
        let refusals = |above: u64, span: fn([Sums; 2]) -> Sums| {
            let count = |(_, client): &&(Limits, ClientSums)| {
                let sums = span(client.latest(direction));
                sums.above(above)
            };
            let clients = affected.iter().map(|client| (count(client), &client.1));
            let exempt: u64 = exempt.iter().map(count).sum();
            OtherRefusals {
                messages: span(sums).above(above).saturating_sub(exempt),
                clients: most_refused(clients),
            }
        };
        let other_limits = Histogram::BOUNDS.map(|limit| OtherLimit {
            limit,
            sizes: Latest::of(sums, |sums| sums.up_to(limit)),
            refused: Latest {
                hour: refusals(limit, |[hour, _]| hour),
                day: refusals(limit, |[_, day]| day),
            },
        });
        Self {
            limit: default.size.0,
            rule: default.rule.as_ref().to_owned(),
            latest: Latest::of(sums, Count::new),
            other_limits: other_limits.into(),
        }
    }
}

/// The clients with the most messages. Several clients of a user appear together under the user's name.
fn most_refused<'a>(clients: impl Iterator<Item = (u64, &'a ClientSums)>) -> Vec<OtherRefusal> {
    let mut users = BTreeMap::new();
    for (messages, sums) in clients.filter(|(messages, _)| *messages > 0) {
        let ClientName { name, user, .. } = ClientName::new(sums.client.clone(), sums.peer);
        let user = user.unwrap_or_else(|| name.clone());
        users
            .entry(user.clone())
            .and_modify(|it: &mut OtherRefusal| {
                (it.name, it.messages) = (user, it.messages + messages)
            })
            .or_insert(OtherRefusal { name, messages });
    }
    let mut users: Vec<_> = users.into_values().collect();
    users.sort_by_key(|it| Reverse(it.messages));
    users.truncate(MOST_NAMED);
    users
}

/// The limit for messages without an address.
fn general_limit(limits: &Limits, direction: Direction) -> &Limit {
    limits.limit(direction, b"")
}

/// Messages in a row with the same size that may be one message.
const REPEATED: u64 = 10;
/// The most clients that are named for each other limit.
const MOST_NAMED: usize = 5;
