//! For tests: a sizegate whose clients stay connected, on tokio's clock.

use std::collections::HashMap;
use std::time::{Duration, UNIX_EPOCH};

use gate::{Meter, Refusal, RefusalReason};
use policy::{Action, AddressSyntax, Direction, JudgedMessage, Verdict, VerdictKind};
use tokio::time::{Instant, advance};

use crate::services::names::ConnectionFields;
use crate::services::traffic::tests::fields_of;
use crate::services::traffic::{ConnectionTraffic, ProblemKind};
use crate::tools::report::Report;
use crate::tools::report::collect::Suggestion;
use crate::tools::snapshot::restore;
use crate::tools::snapshot::tests::Node;

pub(crate) struct TestSite {
    pub(crate) node: Node,
    pub(crate) syntax: AddressSyntax,
    /// The limit in the answer to each login.
    pub(crate) advertised: Option<u64>,
    /// The last byte of the IP address of each sender.
    pub(crate) host: u8,
    /// The bytes of each sent message that its size does not count.
    pub(crate) header_len: u64,
    connections: HashMap<[String; 3], ConnectionTraffic>,
}

impl TestSite {
    pub(crate) fn new(limits: &str) -> Self {
        Self {
            node: Node::new(limits),
            syntax: AddressSyntax::Topic,
            advertised: Some(1),
            host: 1,
            header_len: 0,
            connections: HashMap::new(),
        }
    }

    pub(crate) fn send(&mut self, user: &str, id: &str, address: &str, size: u64) {
        self.pass(["", user, id], Direction::ToBroker, address, &[size]);
    }

    /// One turn of the client with this vhost, user and id, each of which may be empty.
    pub(crate) fn pass(
        &mut self,
        names: [&str; 3],
        direction: Direction,
        address: &str,
        sizes: &[u64],
    ) {
        self.turn(names, direction, sizes.iter().map(|size| (address, *size)));
    }

    /// One turn with several addresses.
    pub(crate) fn turn<'a>(
        &mut self,
        names: [&str; 3],
        direction: Direction,
        messages: impl IntoIterator<Item = (&'a str, u64)>,
    ) {
        let mut fields = fields_of("");
        fields.peer.set_ip([10, 0, 0, self.host].into());
        let who = &mut fields.identity;
        [who.vhost, who.user, who.client] =
            names.map(|name| Some(name).filter(|name| !name.is_empty()));
        let Node(facts) = &self.node;
        let limits = &facts
            .services
            .settings
            .current()
            .policy
            .identify(who, self.syntax);
        let traffic = &facts.services.traffic;
        let connection = self
            .connections
            .entry(names.map(String::from))
            .or_insert_with(|| {
                let mut connection = ConnectionTraffic::default();
                traffic.log_in(&mut connection, &fields, limits, self.advertised);
                connection
            });

        let mut meter = Meter {
            noted_from: traffic.begin_turn(connection),
            ..Meter::default()
        };
        for (address, size) in messages {
            let limit = limits.limit(direction, address.as_bytes());
            let verdict = match limits.weigh(limit, size) {
                Verdict::Allowed => VerdictKind::Allowed,
                Verdict::Denied(_) => VerdictKind::Denied,
                Verdict::WouldDeny(_) => VerdictKind::WouldDeny,
            };
            meter.message(direction, verdict, size);
            if verdict != VerdictKind::Allowed {
                let refusal = Refusal {
                    reason: RefusalReason::Size,
                    direction,
                    verdict,
                    action: Action::Reject,
                    address: Some(address.to_owned()),
                    size,
                    limit: limit.size.0,
                    rule: limit.rule.clone(),
                    ids: Default::default(),
                };
                record(&self.node, &fields, refusal);
            }
            if verdict != VerdictKind::Allowed || !meter.is_small(direction, size.max(1)) {
                let message = JudgedMessage {
                    has_copies: false,
                    direction,
                    size,
                    address: address.as_bytes(),
                    set_by: limits.policy().set_by(direction, &limit.rule),
                    verdict,
                    limit,
                    limits,
                };
                meter.noted_from[direction as usize] = traffic.observe(connection, &message);
            }
        }
        facts.services.metrics.protocol("mqtt").add_turn(&meter);
        let carried = meter.sizes[0].sum + self.header_len * meter.messages[0][0];
        traffic.add(connection, &meter, carried, || fields);
    }

    /// A rate refuses a message.
    pub(crate) fn exceed_rate(&mut self, names: [&str; 3], size: u64) {
        self.pass(names, Direction::ToBroker, "", &[]);
        let connection = self.connections.get_mut(&names.map(String::from));
        let traffic = &self.node.0.services.traffic;
        traffic.add_over_rate(connection.unwrap(), size);
        self.pass(names, Direction::ToBroker, "", &[]);
    }

    /// Lists and records a refusal without a connection.
    pub(crate) fn refuse(&self, fields: &ConnectionFields<'_>, refusal: Refusal) {
        self.node.0.services.traffic.refused(fields, &refusal);
        record(&self.node, fields, refusal);
    }

    pub(crate) fn disconnect(&mut self, names: [&str; 3]) {
        self.connections.remove(&names.map(String::from));
    }

    /// Ends a connection of the user `fleet` from 10.0.0.`host`.
    pub(crate) fn log_out(&self, id: &str, host: u8, lasted: Duration) {
        let mut fields = fields_of("fleet");
        fields.identity.client = Some(id);
        fields.peer.set_ip([10, 0, 0, host].into());
        let services = &self.node.0.services;
        let limits = services
            .settings
            .current()
            .policy
            .identify(&fields.identity, self.syntax);
        services.traffic.log_out(&fields, &limits, lasted, None);
    }

    pub(crate) fn disconnect_all(&mut self) {
        self.connections.clear();
    }

    pub(crate) fn add_problem(&self, kind: ProblemKind, user: &str, text: &str) {
        self.node
            .0
            .services
            .traffic
            .problems()
            .add(kind, &fields_of(user), text);
    }

    /// Moves the paused clock, and then begins a second.
    pub(crate) async fn skip(&self, seconds: u64) {
        advance(Duration::from_secs(seconds)).await;
        let metrics = &self.node.0.services;
        metrics
            .traffic
            .begin_second(Instant::now(), || metrics.metrics.sums());
    }

    /// Sets the system's clock to some seconds since 1970.
    pub(crate) fn set_time(&self, seconds: u64) {
        let now = UNIX_EPOCH + Duration::from_secs(seconds);
        self.node.0.services.traffic.set_time(now);
    }

    /// Starts again from its state, at some seconds since 1970.
    pub(crate) fn restart(&mut self, limits: &str, seconds: u64) {
        let state = self.node.0.snapshot();
        *self = Self::new(limits);
        self.set_time(seconds);
        self.node.0.services.traffic.expect_earlier_sizes();
        restore(state.as_bytes(), &self.node.0.services).unwrap();
    }

    pub(crate) fn report(&self) -> Report {
        self.node.0.report(Suggestion::Omitted)
    }
}

fn record(Node(facts): &Node, fields: &ConnectionFields<'_>, refusal: Refusal) {
    facts
        .services
        .refusals
        .refused(Instant::now(), fields, refusal);
}

pub(crate) fn on_paused_clock<T>(test: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build();
    runtime.unwrap().block_on(test)
}
