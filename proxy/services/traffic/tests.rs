use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};

use gate::Histogram;
use policy::{
    AddressSyntax, ByteSize, Direction, Identity, JudgedMessage, Limit, Limits, Mode, OnOversize,
    Policy, PolicySpec, Verdict, VerdictKind, limit_spec,
};

use super::intake::sampler::{MAX_BUDGET, MAX_FOR_LIST, MAX_SMALL};
use super::sizes::classes;
use super::*;

const MINUTE: u64 = 60;
const HOUR: u64 = 60 * MINUTE;

impl Traffic {
    /// The meter for the next turn of a connection.
    pub(crate) fn meter(&self, connection: &mut ConnectionTraffic) -> Meter {
        Meter {
            noted_from: self.begin_sampling(connection),
            ..Meter::default()
        }
    }

    pub(crate) fn clients_with_largest(&self) -> Vec<ClientRow> {
        self.rows(RowQuery::HEAVIEST).0.rows
    }

    pub(crate) fn users(&self) -> Vec<UserSums> {
        self.rows(RowQuery::HEAVIEST).1.rows
    }

    /// The clients that send and receive the most, in no order.
    fn clients(&self) -> Vec<ClientSums> {
        Vec::from_iter(self.clients_with_largest().into_iter().map(|it| it.sums))
    }

    /// Adds a message over its limit, without a connection that has sent it.
    pub(crate) fn refused(&self, fields: &ConnectionFields<'_>, refusal: &gate::Refusal) {
        let address = refusal.address.as_deref().unwrap_or_default();
        let limit = Limit::new(ByteSize(refusal.limit), refusal.rule.clone());
        let message = NotedMessage::new(fields, refusal.direction, address, refusal.size, limit);
        self.add_oversized(message, refusal.verdict);
    }
}

/// All clients of a test, each with one connection.
struct Scene {
    traffic: Traffic,
    connections: HashMap<String, ConnectionTraffic>,
    started: Instant,
    total: [Sums; 2],
}

impl Scene {
    fn new() -> Self {
        let started = Instant::now();
        Self {
            traffic: Traffic::new(started),
            connections: HashMap::new(),
            started,
            total: Default::default(),
        }
    }

    /// A client sends a message.
    fn send(&mut self, client: &str, address: &str, size: u64) {
        let connection = self.connections.entry(client.to_owned()).or_default();
        self.total[0].bytes += size;
        self.total[0].counts[Histogram::bucket(size)] += 1;
        let mut fields = fields_of("");
        (fields.identity.user, fields.identity.client) = (None, Some(client));
        turn(
            &self.traffic,
            connection,
            fields,
            &[message("", address, size)],
        );
    }

    fn spend_budget(&self) {
        (0..MAX_BUDGET).for_each(|_| self.traffic.sampling.budgets.sent.spend());
    }

    /// Time passes until this many seconds after the start.
    fn wait_until(&self, seconds: u64) {
        let now = self.started + Duration::from_secs(seconds);
        self.traffic.begin_second(now, || self.total);
    }

    /// The messages that a client sent in the last hour and the last day.
    fn sent(&self, name: &str) -> Option<[u64; 2]> {
        let clients = self.traffic.clients();
        let client = clients
            .iter()
            .find(|it| it.client.client.as_deref() == Some(name))?;
        let Latest { hour, day } = client.figures.sent;
        Some([hour.messages(), day.messages()])
    }
}

#[test]
fn messages_leave_the_last_hour_and_then_the_last_day() {
    for (seconds, expected) in [
        (1, [1, 1]),
        (HOUR - 1, [1, 1]),
        (HOUR + 20 * MINUTE, [0, 1]),
        (24 * HOUR - 1, [0, 1]),
        (28 * HOUR, [0, 0]),
    ] {
        let mut scene = Scene::new();
        scene.send("pump", "a", 100);
        for second in (0..=seconds).step_by(MINUTE as usize) {
            scene.wait_until(second);
        }
        scene.wait_until(seconds);
        assert_eq!(scene.sent("pump"), Some(expected), "after {seconds} s");
        let Latest { hour, day } = scene.traffic.latest(scene.total).sent;
        let all = [hour.messages(), day.messages()];
        assert_eq!(all, expected, "all clients after {seconds} s");
    }
}

#[test]
fn the_busiest_second_lasts_as_long_as_its_messages_count() {
    let mut scene = Scene::new();
    // The third second ends late, so its 12 messages are 4 a second.
    for (count, end, expected) in [
        (2, 1, [2, 2]),
        (3, 2, [3, 3]),
        (12, 5, [4, 4]),
        (1, 20 * MINUTE, [4, 4]),
        (1, 40 * MINUTE, [4, 4]),
        (1, 60 * MINUTE, [4, 4]),
        (1, 80 * MINUTE, [1, 4]),
    ] {
        (0..count).for_each(|_| scene.send("pump", "a", 100));
        scene.wait_until(end);
        let (clients, users) = (scene.traffic.clients_with_largest(), scene.traffic.users());
        assert_eq!(
            [clients[0].busiest, users[0].busiest]
                .map(|it| [it.sent, it.received].map(|it| [it.hour, it.day])),
            [[expected, [0, 0]]; 2],
            "{end}"
        );
    }
}

#[test]
fn the_ten_largest_senders_are_found_among_many_more_than_the_list_holds() {
    let mut scene = Scene::new();
    // Client n sends a share of 1/n of all bytes, in 100,000 messages of 10,000 clients.
    let mut number = 1_u64;
    let mut exact: HashMap<String, u64> = HashMap::new();
    for _ in 0..100_000 {
        number = number
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        let random = (number >> 11) as f64 / (1_u64 << 53) as f64;
        let client = format!("client {}", 10_000_f64.powf(random) as u64);
        scene.send(&client, "a", 100);
        *exact.entry(client).or_default() += 100;
    }
    let mut exact: Vec<_> = exact.into_iter().collect();
    exact.sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
    let mut clients = scene.traffic.clients();
    assert_eq!(clients.len(), MAX_LISTED);
    clients.sort_by_key(|it| std::cmp::Reverse(it.figures.sent.hour.bytes));
    for (client, (name, bytes)) in clients.iter().zip(exact).take(10) {
        assert_eq!(client.client.client, Some(name));
        assert_eq!(client.figures.sent.hour.bytes, bytes);
    }
}

#[test]
fn the_largest_messages_are_kept_one_for_each_client_and_address() {
    let mut scene = Scene::new();
    for size in 1..=2 * MOST_MESSAGES as u64 {
        for _ in 0..3 {
            scene.send(&format!("client {size}"), "a/b", size);
        }
    }
    let largest = scene.traffic.largest();
    let sizes: Vec<_> = largest.iter().map(|it| it.size).collect();
    let expected: Vec<_> = (MOST_MESSAGES as u64 + 1..=2 * MOST_MESSAGES as u64)
        .rev()
        .collect();
    assert_eq!(sizes, expected);
    assert!(largest.iter().all(|it| it.address == "a/b"));
}

#[test]
fn without_a_budget_a_connection_notes_only_its_largest_small_message() {
    let mut scene = Scene::new();
    for (address, size) in [
        ("first", 1000),
        ("first", 1000),
        ("equal", 1000),
        ("backup", 1001),
        ("later", 500),
    ] {
        scene.spend_budget();
        scene.send("bridge", address, size);
    }
    let largest = Vec::from_iter(scene.traffic.largest().into_iter().map(|it| it.address));
    assert_eq!(largest, ["backup", "first"]);
}

#[test]
fn without_a_budget_a_connection_notes_a_few_large_deliveries_in_a_second() {
    let (scene, connection) = (Scene::new(), &mut ConnectionTraffic::default());
    let limits = Arc::new(unlimited()).identify(&Identity::default(), AddressSyntax::Topic);
    let traffic = &scene.traffic;
    let mut deliver = |size, count| {
        for number in 0..count {
            (0..MAX_BUDGET).for_each(|_| traffic.sampling.budgets.received.spend());
            let address = format!("{size}/{number}");
            let message = JudgedMessage {
                has_copies: false,
                direction: Direction::ToClient,
                ..judged(&limits, &address, size)
            };
            traffic.meter(connection);
            traffic.observe(connection, &message);
        }
        std::mem::take(&mut connection.samples).len()
    };
    assert_eq!(deliver(100_000, 1), 1);
    assert_eq!(deliver(8_000, 100), 0);
    assert_eq!(deliver(9_000, 100), usize::from(MAX_FOR_LIST) - 1);
}

#[test]
fn the_search_for_addresses_hides_no_large_delivery() {
    for (least_of_largest, small) in [(None, 50), (Some(20_000), 9_000)] {
        let (scene, connection) = (Scene::new(), &mut ConnectionTraffic::default());
        let limits = Arc::new(unlimited()).identify(&Identity::default(), AddressSyntax::Topic);
        let (traffic, sampling) = (&scene.traffic, &scene.traffic.sampling);
        sampling.follow_largest(least_of_largest);
        let mut deliver = |address: &str, size| {
            let message = JudgedMessage {
                has_copies: false,
                direction: Direction::ToClient,
                ..judged(&limits, address, size)
            };
            traffic.meter(connection);
            traffic.observe(connection, &message);
            std::mem::take(&mut connection.samples).len()
        };

        assert_eq!(deliver("map", 300_000), 1);
        let states = (0..200).map(|number| deliver(&format!("state/{number}"), small));
        assert_eq!(states.sum::<usize>(), usize::from(MAX_SMALL) - 1);
        assert_eq!(deliver("config", 100_000), 1, "{small}");
    }
}

#[test]
fn samples_go_on_with_the_last_of_the_budget_only_while_they_find_addresses() {
    let mut scene = Scene::new();
    // The first message needs no budget, and its new address adds one sample.
    scene.spend_budget();
    for address in 0..40 {
        scene.send("gateway", &format!("topic {address}"), 100);
    }
    assert_eq!(scene.traffic.size_classes().len(), 40);
    scene.send("other", "topic 0", 100);
    scene.send("gateway", "unseen", 100);
    assert_eq!(scene.traffic.size_classes().len(), 40);
}

#[test]
fn repeated_refusals_are_one_entry_and_the_oldest_leaves() {
    let traffic = Traffic::new(Instant::now());
    let refuse = |address: &str, size| {
        let fields = fields_of("");
        let refusal = gate::Refusal {
            reason: gate::RefusalReason::Size,
            direction: Direction::ToBroker,
            verdict: VerdictKind::Denied,
            action: policy::Action::Reject,
            address: Some(address.to_owned()),
            size,
            limit: 100,
            rule: "--max-message-size".into(),
            ids: Default::default(),
        };
        traffic.refused(&fields, &refusal);
    };
    for size in [200, 300, 300] {
        refuse("again", size);
    }
    let refused = Vec::from_iter(
        traffic
            .latest_oversized()
            .into_iter()
            .map(|entry| entry.message),
    );
    let [entry] = &refused[..] else {
        panic!("{refused:?}")
    };
    assert_eq!((entry.messages, entry.same_size, entry.size), (3, 2, 300));
    for address in 0..MOST_MESSAGES {
        refuse(&format!("{address}"), 200);
    }
    let refused = Vec::from_iter(
        traffic
            .latest_oversized()
            .into_iter()
            .map(|entry| entry.message),
    );
    assert_eq!(refused.len(), MOST_MESSAGES);
    assert_eq!(refused[0].address, format!("{}", MOST_MESSAGES - 1));
    assert!(refused.iter().all(|it| it.address != "again"));
}

/// A user, which may be empty, an address and a size.
pub(crate) type Message = (String, String, u64);

pub(crate) fn message(user: impl Into<String>, address: impl Into<String>, size: u64) -> Message {
    (user.into(), address.into(), size)
}

pub(crate) fn fields_of(user: &str) -> ConnectionFields<'_> {
    ConnectionFields {
        connection: 1,
        peer: SocketAddr::from(([10, 0, 0, 1], 1)),
        protocol: Some("mqtt"),
        identity: Identity {
            user: Some(user),
            ..Identity::default()
        },
        is_accepted: true,
        group: None,
    }
}

pub(crate) fn unlimited() -> Policy {
    let limit = Limit::new(ByteSize(0), "--max-message-size");
    Policy::new(limit.clone(), limit, OnOversize::Reject, Mode::Enforce)
}

/// Sends each message on a connection of its own.
pub(crate) fn watch(traffic: &Traffic, messages: &[Message]) {
    for message in messages.chunks(1) {
        let fields = fields_of(&message[0].0);
        turn(traffic, &mut Default::default(), fields, message);
    }
}

/// The verdict of a gate on a sent message.
pub(crate) fn judged<'a>(limits: &'a Limits, address: &'a str, size: u64) -> JudgedMessage<'a> {
    let (direction, address) = (Direction::ToBroker, address.as_bytes());
    let limit = limits.limit(direction, address);
    JudgedMessage {
        has_copies: false,
        direction,
        size,
        address,
        set_by: limits.policy().set_by(direction, &limit.rule),
        verdict: match limits.weigh(limit, size) {
            Verdict::Allowed => VerdictKind::Allowed,
            Verdict::Denied(_) => VerdictKind::Denied,
            Verdict::WouldDeny(_) => VerdictKind::WouldDeny,
        },
        limit,
        limits,
    }
}

/// Returns the number of samples.
fn turn(
    traffic: &Traffic,
    connection: &mut ConnectionTraffic,
    fields: ConnectionFields<'_>,
    messages: &[Message],
) -> usize {
    static LIMITS: LazyLock<Limits> = LazyLock::new(|| {
        Arc::new(unlimited()).identify(&Identity::default(), AddressSyntax::Topic)
    });
    turn_under(&LIMITS, traffic, connection, fields, messages)
}

fn turn_under(
    limits: &Limits,
    traffic: &Traffic,
    connection: &mut ConnectionTraffic,
    fields: ConnectionFields<'_>,
    messages: &[Message],
) -> usize {
    let mut meter = traffic.meter(connection);
    for (_, address, size) in messages {
        meter.message(Direction::ToBroker, VerdictKind::Allowed, *size);
        if !meter.is_small(Direction::ToBroker, *size) {
            meter.noted_from[0] = traffic.observe(connection, &judged(limits, address, *size));
        }
    }
    let samples = connection.samples.len();
    assert_eq!(connection.samples.capacity() > 0, samples > 0);
    traffic.add(connection, &meter, meter.sizes[0].sum, || fields);
    samples
}

#[test]
fn the_rules_see_a_steady_sender_in_each_period_and_no_sample_is_taken_for_that() {
    let scene = Scene::new();
    let limits = Arc::new(unlimited()).identify(&Identity::default(), AddressSyntax::Topic);
    let connection = &mut ConnectionTraffic::default();
    for (second, samples, seen) in [
        (1, 1, 100),
        (2, 0, 0),
        (RULE_PERIOD, 0, 100),
        (RULE_PERIOD + 1, 0, 0),
    ] {
        scene.wait_until(second.into());
        scene.spend_budget();
        let messages = [message("", "a", 100)];
        let taken = turn_under(
            &limits,
            &scene.traffic,
            connection,
            fields_of("u"),
            &messages,
        );
        let largest = limits.policy().take_largest(Direction::ToBroker);
        assert_eq!(
            (taken, largest.map(|(_, size)| size).sum()),
            (samples, seen),
            "{second}"
        );
    }
}

#[test]
fn only_a_new_address_size_connection_or_second_is_no_repeat() {
    let scene = Scene::new();
    let mut connections = [(); 2].map(|()| ConnectionTraffic::default());
    for connection in &mut connections {
        turn(
            &scene.traffic,
            connection,
            fields_of("u"),
            &[message("u", "first", 1)],
        );
    }
    for (second, connection, address, size, samples) in [
        (0, 0, "a", 10_000, 1),
        (0, 0, "a", 9_000, 0),
        (0, 0, "a", 10_000, 0),
        (0, 0, "a", 10_001, 1),
        (0, 0, "b", 9_000, 1),
        (0, 0, "a", 100, 1),
        (0, 0, "a", 100, 0),
        (0, 1, "b", 9_000, 1),
        (1, 0, "b", 9_000, 1),
        (1, 0, "b", 1 << 32, 1),
    ] {
        scene.wait_until(second);
        let (connection, messages) = (&mut connections[connection], [message("u", address, size)]);
        let taken = turn(&scene.traffic, connection, fields_of("u"), &messages);
        assert_eq!(taken, samples, "{second} {address} {size}");
    }
}

#[test]
fn small_messages_show_in_each_second_which_rules_apply_until_all_have() {
    let limit = |flag| Limit::new(ByteSize(1000), flag);
    let mut spec = PolicySpec::new(limit("--max-message-size"), limit("--max-receive-size"));
    for rule in ["address:b=999", "address:c=999"] {
        spec.send_rules.push(limit_spec("--limit", rule).unwrap());
    }
    let policy = Arc::new(Policy::compile(&spec));
    let limits = policy.identify(&Identity::default(), AddressSyntax::Topic);
    let (scene, mut connection) = (Scene::new(), ConnectionTraffic::default());
    let mut applied_after = |address: &str, count: u8| {
        scene.spend_budget();
        let messages = vec![message("u", address, 20); count.into()];
        turn_under(
            &limits,
            &scene.traffic,
            &mut connection,
            fields_of("u"),
            &messages,
        );
        policy.usage().filter(|it| it.has_applied).count()
    };
    assert_eq!(applied_after("a", MAX_SMALL - 1), 1);
    assert_eq!(applied_after("b", 1), 2);
    assert_eq!(
        applied_after("c", 1),
        2,
        "no samples are left in this second"
    );
    scene.wait_until(1);
    assert_eq!(applied_after("c", 1), 3);
    applied_after("a", 1);
    let meter = scene.traffic.meter(&mut connection);
    assert!(meter.is_small(Direction::ToBroker, 20));
}

#[test]
fn a_message_that_ends_in_a_later_turn_is_the_largest_of_its_client() {
    let mut scene = Scene::new();
    (0..MAX_LISTED).for_each(|it| scene.send(&it.to_string(), "a", 100));
    let limits = Arc::new(unlimited()).identify(&Identity::default(), AddressSyntax::Topic);
    let (traffic, connection) = (&scene.traffic, &mut ConnectionTraffic::default());
    let meter = traffic.meter(connection);
    traffic.observe(connection, &judged(&limits, "a", 900_000));
    traffic.add(connection, &meter, meter.sizes[0].sum, || {
        fields_of("backup")
    });
    let clients = traffic.clients_with_largest();
    assert!(clients.iter().any(|it| it.peaks.sizes() == [900_000, 0]));
}

#[test]
fn a_stream_of_small_messages_is_hardly_noted_and_hides_no_larger_one() {
    let (traffic, mut connection) = (Scene::new().traffic, ConnectionTraffic::default());
    let mut send = |messages: &[Message]| turn(&traffic, &mut connection, fields_of("u"), messages);
    let notes: usize = (0..5000).map(|_| send(&[message("u", "a", 100)])).sum();
    assert_eq!(notes, 1);
    send(&[("b", 900_000), ("c", 9_000), ("c", 101)].map(|(to, size)| message("u", to, size)));
    let sizes = Vec::from_iter(traffic.size_classes().iter().map(|it| it.largest.size));
    assert_eq!(sizes, [900_000, 9_000, 101, 100]);
    // The repeats have used up the samples of this second, so the gate's fast path takes all further ones.
    let meter = traffic.meter(&mut connection);
    assert!(meter.is_small(Direction::ToBroker, 100));
}

#[test]
fn a_user_with_many_client_ids_is_one_row_and_displaces_no_other() {
    let traffic = Scene::new().traffic;
    watch(&traffic, &[message("before", "a", 20_000)]);
    for id in (0..600).map(|it| it.to_string()) {
        let mut fields = fields_of("cam");
        fields.identity.client = Some(&id);
        let messages = [message("cam", &id, 50_000)];
        turn(&traffic, &mut Default::default(), fields, &messages);
    }
    watch(&traffic, &[message("after", "a", 10_000)]);
    let users = traffic.users().into_iter();
    let mut users =
        Vec::from_iter(users.map(|it| (it.peaks.sizes()[0], it.counts.sent.hour.messages)));
    users.sort_unstable();
    assert_eq!(users, [(10_000, 1), (20_000, 1), (50_000, 600)]);
    let largest = Vec::from_iter(traffic.largest().iter().map(|it| it.size));
    assert!(largest.ends_with(&[20_000, 10_000]), "{largest:?}");
}

#[test]
fn messages_before_a_login_count_only_when_it_is_accepted() {
    let (traffic, mut connection) = (Scene::new().traffic, ConnectionTraffic::default());
    let waiting = ConnectionFields {
        is_accepted: false,
        ..fields_of("u")
    };
    let messages = Vec::from_iter((0..30).map(|it| message("u", it.to_string(), 8_000 + it * 200)));
    turn(&traffic, &mut connection, waiting, &messages);
    assert!(traffic.size_classes().is_empty() && traffic.users().is_empty());
    turn(&traffic, &mut connection, fields_of("u"), &[]);
    let seen = traffic.size_classes();
    assert_eq!((seen.len(), seen[0].largest.size), (16, 13_800));
    assert_eq!(seen[0].largest.user(), Some("u"));
    assert_eq!(traffic.users()[0].counts.sent.hour.messages, 30);
}

#[test]
fn users_and_classes_have_a_ceiling_and_keep_the_largest() {
    let traffic = Scene::new().traffic;
    let messages = (0..4000).map(|it| {
        message(
            it.to_string(),
            "x".repeat(1 + it as usize / 20),
            10_000 + it,
        )
    });
    watch(&traffic, &Vec::from_iter(messages));
    let (users, classes) = (traffic.users(), traffic.size_classes());
    assert_eq!(users.len(), MAX_LISTED);
    assert!(users.iter().any(|it| it.name == "3999"));
    assert_eq!(
        classes.len(),
        classes::MAX_EXACT + 3 * classes::MAX_SHARED + 1
    );
    assert_eq!(classes[0].largest.size, 13_999);
}

#[tokio::test(start_paused = true)]
async fn problems_are_counted_limited_by_kind_and_forgotten() {
    let list = ProblemList::default();
    list.replace(
        &ProblemKind::LimitsNotReloaded,
        ["line 1".to_owned()].into_iter(),
    );
    (0..3).for_each(|_| list.add(ProblemKind::Tls, &fields_of("u"), "same"));
    (0..99).for_each(|it| list.add(ProblemKind::Malformed, &fields_of("u"), &it.to_string()));
    assert_eq!(list.report().len(), MAX_OF_KIND + 2);
    assert_eq!(list.report().last().unwrap().count, 3);
    tokio::time::advance(Duration::from_secs(HOUR)).await;
    let lasting = Vec::from_iter(list.report().into_iter().map(|it| (it.kind, it.count)));
    assert_eq!(lasting, [("limits not reloaded".into(), 1)]);
}
