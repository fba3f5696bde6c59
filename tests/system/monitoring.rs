//! A real Prometheus scrapes three sizegates of one broker, and evaluates the alerts and the dashboard.
//!
//! The alerts are unchanged, so one that has a waiting time only becomes pending here.
//! promtool plays these waits, with `deploy_alerts.yaml` and `cluster_alerts.yaml`.

use std::net::SocketAddr;
use std::process::Command;

use serde_json::Value;

use crate::generate::Valid;
use crate::support::mqtt::Version;
use crate::support::{
    Certificates, Conversation, FakeBroker, Prometheus, Sidecar, free_port, message, pass, program,
    raise_descriptor_limit, wait_for,
};

#[test]
fn a_healthy_cluster_and_its_rolling_restart_fire_no_alert() {
    let mut nodes = NAMES.map(|_| start_node(free_address(), &[]));
    let other_broker = start_node(free_address(), &["--limit=user:backup=64Mi"]);
    let prometheus = scrape(&nodes, &other_broker);
    for node in &nodes {
        send_allowed(node, 7_000);
    }
    wait_for("four targets", || {
        prometheus.query("count(sizegate_limits_info) == 4").pop()
    });
    prometheus.expect_alerts(&[]);

    for (node, name) in nodes.iter_mut().zip(NAMES) {
        node.sidecar.signal("TERM");
        node.sidecar.wait();
        let down = format!("SizegateDown pending {name}");
        // Only while the second node is away do the other two have different limits.
        match name {
            "b" => prometheus.expect_alerts(&[&down, "SizegateLimitsDiffer pending"]),
            _ => prometheus.expect_alerts(&[&down]),
        }
        *node = start_node(node.sidecar.admin(), &["--limit=user:new=1Mi"]);
    }
    prometheus.expect_alerts(&[]);
    let fired = prometheus.query(r#"count_over_time(ALERTS{alertstate="firing"}[1h])"#);
    assert_eq!(fired, []);
}

#[test]
fn each_cause_raises_its_alert_and_shows_on_the_dashboard() {
    let flags: [&[&str]; 3] = [&[], &[], &["--dry-run"]];
    let nodes = flags.map(|flags| start_node(free_address(), flags));
    // The panels for certificates need one.
    let certificates = Certificates::new();
    certificates.server("tls", &["broker"], Valid::Now);
    let tls = certificates.flags(&["--tls-cert", "@tls.crt", "--tls-key", "@tls.key"]);
    let other_broker = Conversation::start(&tls);
    let prometheus = scrape(&nodes, &other_broker);
    let [first, second, third] = &nodes;
    let mut alerts = vec!["SizegateLimitsDiffer pending"];
    prometheus.expect_alerts(&alerts);

    send_allowed(first, 9_000);
    let before = second
        .sidecar
        .metrics()
        .sum("sizegate_messages_denied_total", &[("group", "prod/team")]);
    assert_eq!(before, None, "the series has to begin at its first refusal");
    let (mut client, _broker) = second.greeted("amqp091");
    client.send(message("amqp091", 0, OVERSIZED));
    second.sidecar.metric_becomes(
        "sizegate_messages_denied_total",
        &[("group", "prod/team")],
        1.0,
    );
    send_allowed(third, OVERSIZED);
    alerts.extend([
        "SizegateLimitApproached firing a group:prod/team prod",
        "SizegateMessagesRefused firing b prod",
        "SizegateMessagesWouldBeRefused firing c group:prod/team",
    ]);
    prometheus.expect_alerts(&alerts);
    expect_data_in_each_panel(&prometheus);

    // More than one a second, over the alert's five minutes.
    let (mut client, _broker) = second.client(Version::V5, "resends");
    for _ in 0..400 {
        client.send(message("mqtt", 0, 2_000));
        client.read_packet();
    }
    raise_descriptor_limit();
    let mut clients = Vec::new();
    while first.sidecar.descriptors() < MAX_DESCRIPTORS * 82 / 100 {
        clients.push(first.client(Version::V5, "device"));
    }
    other_broker.sidecar.signal("KILL");
    alerts.extend([
        "SizegateMessagesRefused firing b other",
        "SizegateRefusedMessagesRepeated pending b default",
        "SizegateDescriptorsShort pending a",
        "SizegateDown pending other",
    ]);
    prometheus.expect_alerts(&alerts);
}

/// Each query has to return numbers, and each query for refusals has to show the only refusal so far.
fn expect_data_in_each_panel(prometheus: &Prometheus) {
    let dashboard = std::fs::read_to_string(DASHBOARD).unwrap();
    let dashboard: Value = serde_json::from_str(&dashboard).unwrap();
    let mut refusal_queries = 0;
    for panel in dashboard["panels"].as_array().unwrap() {
        for target in panel["targets"].as_array().into_iter().flatten() {
            let expression = target["expr"].as_str().unwrap();
            let expression = expression
                .replace("$instance", ".*")
                .replace("$__rate_interval", "5m");
            let counts_refusals =
                expression.contains("denied") || expression.contains("would-deny");
            refusal_queries += usize::from(counts_refusals);
            // On a busy machine, a scrape can time out. Its series are then missing until the next one.
            wait_for(&expression, || {
                let values = prometheus
                    .query(&expression)
                    .into_iter()
                    .map(|(_, value)| value);
                let sum = values
                    .filter(|value| value.is_finite())
                    .reduce(|sum, value| sum + value)?;
                (!counts_refusals || (0.5..1.5).contains(&sum)).then_some(())
            });
        }
    }
    assert_eq!(refusal_queries, 8);
}

/// Starts a sizegate with so many vhosts and groups that it creates their series only at the first refusal.
fn start_node(admin: SocketAddr, flags: &[&str]) -> Conversation {
    let mut limits = vec!["--max-message-size=1000".to_owned()];
    let others = (1..VHOSTS).map(|number| (format!("v{number}"), format!("g{number}")));
    for (vhost, group) in others.chain([("prod".to_owned(), "team".to_owned())]) {
        limits.push(format!("--group={vhost}/{group}=alice"));
        limits.push(format!("--limit=group:{vhost}/{group}=10000"));
    }
    let mut command = Command::new("prlimit");
    command.arg(format!("--nofile={MAX_DESCRIPTORS}"));
    command.arg(program().get_program()).args(limits);
    let broker = FakeBroker::start();
    let [upstream, admin] = [broker.address, admin].map(|address| address.to_string());
    let common = ["--upstream", &upstream, "--admin", &admin, "--no-advertise"];
    let sidecar = Sidecar::start_by(command, &[&common, flags].concat());
    Conversation { sidecar, broker }
}

/// An address that stays free while its sizegate restarts.
fn free_address() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], free_port()))
}

/// No job is called sizegate, so the alerts have to recognize the targets by their metrics.
fn scrape(nodes: &[Conversation; 3], other_broker: &Conversation) -> Prometheus {
    let mut targets = vec![("devices", "other", other_broker.sidecar.admin())];
    for (node, name) in nodes.iter().zip(NAMES) {
        targets.push(("orders", name, node.sidecar.admin()));
    }
    Prometheus::start(&targets)
}

/// Sends a message as a member of `group:prod/team`, and expects it at the broker.
fn send_allowed(node: &Conversation, size: usize) {
    let (mut client, mut broker) = node.greeted("amqp091");
    pass(
        &mut client,
        &mut broker,
        &message("amqp091", 0, size),
        "the message",
    );
}

const DASHBOARD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/proxy/deploy/dashboard.json");
const NAMES: [&str; 3] = ["a", "b", "c"];
/// With a group each, these are more than the 256 pairs whose counters start at 0.
const VHOSTS: usize = 130;
const MAX_DESCRIPTORS: usize = 1_000;
/// A size above the limit of each group.
const OVERSIZED: usize = 12_000;
