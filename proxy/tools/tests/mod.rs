//! The tools together, on sites that overflow their tables and run for months.

mod blame;
mod busy_addresses;
mod cases;
mod crowded_sites;
mod first_screen;
mod fleets;
mod loops;
mod mixed_sites;
mod random_sites;
mod restarts;
mod searches;
mod selectors;
pub(crate) mod site;
mod times;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use policy::{AddressSyntax, Direction, JudgedMessage, Limits, Policy, Verdict, VerdictKind};
use tokio::time::Instant;

use super::plan::tests::planned;
use super::report::collect::Suggestion;
use super::snapshot::Snapshots;
use super::snapshot::tests::Node;
use super::top::once::everything;
use crate::services::names::ConnectionFields;
use crate::services::traffic::ConnectionTraffic;
use crate::services::traffic::tests::fields_of;
use crate::settings::config::limits_file::settings_of;

const PASSES: &str = "would still pass";
const DAY: Duration = Duration::from_hours(24);
const MONTH: Option<Duration> = Some(DAY.saturating_mul(30));

/// One sizegate with lasting connections, and a plain list of all their messages.
struct Site {
    node: Node,
    syntax: AddressSyntax,
    broker_limit: Option<u64>,
    connections: HashMap<String, ConnectionTraffic>,
    messages: Vec<Message>,
}

#[derive(Debug)]
struct Message {
    /// The user, the client id and the vhost, with spaces between them.
    names: String,
    direction: Direction,
    address: String,
    size: u64,
    at: Instant,
}

impl Message {
    fn fields(&self) -> ConnectionFields<'_> {
        let (mut fields, mut names) = (fields_of(""), self.names.split(' '));
        fields.identity.user = names.next().filter(|it| !it.is_empty());
        fields.identity.client = names.next().or(fields.identity.user);
        fields.identity.vhost = names.next();
        fields
    }
}

impl Site {
    fn new(file: &str) -> Self {
        Self {
            node: Node::new(file),
            syntax: AddressSyntax::Topic,
            broker_limit: None,
            connections: HashMap::new(),
            messages: Vec::new(),
        }
    }

    fn send(&mut self, names: &str, address: &str, size: u64) {
        self.relay(Direction::ToBroker, names, address, size);
    }

    fn deliver(&mut self, names: &str, address: &str, size: u64) {
        self.relay(Direction::ToClient, names, address, size);
    }

    fn relay(&mut self, direction: Direction, names: &str, address: &str, size: u64) {
        let message = Message {
            names: names.to_owned(),
            direction,
            address: address.to_owned(),
            size,
            at: Instant::now(),
        };
        let limits = &self.limits(&self.node.0.services.settings.current().policy, &message);
        let (address, fields) = (address.as_bytes(), message.fields());
        let limit = limits.limit(direction, address);
        let verdict = match limits.weigh(limit, size) {
            Verdict::Allowed => VerdictKind::Allowed,
            Verdict::Denied(_) => VerdictKind::Denied,
            Verdict::WouldDeny(_) => VerdictKind::WouldDeny,
        };
        let (traffic, connection) = (
            &self.node.0.services.traffic,
            self.connections.entry(names.to_owned()).or_default(),
        );
        connection.broker_has_named(self.broker_limit);
        let mut meter = traffic.meter(connection);
        meter.message(direction, verdict, size);
        if verdict != VerdictKind::Allowed || !meter.is_small(direction, size) {
            let set_by = limits.policy().set_by(direction, &limit.rule);
            traffic.observe(
                connection,
                &JudgedMessage {
                    has_copies: false,
                    direction,
                    size,
                    address,
                    set_by,
                    verdict,
                    limit,
                    limits,
                },
            );
        }
        traffic.add(connection, &meter, meter.sizes[0].sum, || fields);
        self.messages.push(message);
    }

    async fn wait(&self, time: Duration) {
        let metrics = &self.node.0.services;
        metrics.render();
        tokio::time::advance(time).await;
        metrics
            .traffic
            .begin_second(Instant::now(), || metrics.metrics.sums());
        metrics.render();
    }

    fn limits(&self, policy: &Arc<Policy>, message: &Message) -> Limits {
        policy.identify(&message.fields().identity, self.syntax)
    }

    /// For each message, whether a file permits it.
    fn permitted_by(&self, file: &str) -> Vec<bool> {
        let policy = settings_of(&[], Some(file.into())).unwrap().policy;
        let permits = |it: &Message| {
            self.limits(&policy, it)
                .limit(it.direction, it.address.as_bytes())
                .allows(it.size)
        };
        self.messages.iter().map(permits).collect()
    }

    fn snapshot(&self) -> Snapshots {
        Snapshots::of_answer(&self.node.0.snapshot()).unwrap()
    }

    fn plan(&self, file: &str, since: Option<Duration>) -> String {
        planned(&self.snapshot().processes(since), file)
    }

    fn suggest(&self, since: Option<Duration>) -> String {
        self.snapshot()
            .report(Suggestion::Included, since)
            .unwrap()
            .suggestion
    }

    fn top(&self) -> String {
        everything(&self.node.0.report(Suggestion::Omitted), "").join("\n")
    }
}

/// The flags of a limits file.
fn flags(file: &str) -> Vec<&str> {
    file.lines().filter(|it| it.starts_with("--")).collect()
}

/// A name that does not look like one of a numbered fleet.
fn tenant(number: u64) -> String {
    let letters =
        [number / 400, number / 20 % 20, number % 20].map(|it| char::from(b'g' + it as u8));
    format!("t{}", String::from_iter(letters))
}
