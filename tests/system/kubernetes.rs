//! The Kubernetes recipes of `proxy/deploy`, played with real brokers in network namespaces.
//!
//! The broker's settings and the sidecar's flags come from the shipped files, and the ports that `verify` may allow
//! from the manual. No operator or chart runs, so each test states how these would have configured RabbitMQ.

use std::collections::BTreeMap;
use std::fs;

use serde_json::{Value, json};

use crate::deploy::{deploy_tool, run};
use crate::generate::{Authority, Valid};
use crate::support::{Certificates, Running, program, python, stock_client};

#[test]
fn each_snippet_for_rabbitmq_limits_plain_amqp() {
    Pod {
        broker: "rabbitmq",
        plugins: "rabbitmq_management",
        recipes: &[
            &[OPERATOR],
            &[BITNAMI],
            &["charts/rabbitmq-cloudpirates.yaml"],
        ],
        limited: &["amqp 5672 secret"],
        ..Pod::default()
    }
    .check();
}

#[test]
fn the_operators_recipe_limits_a_cluster_with_only_tls() {
    let no_plain_ports =
        "listeners.tcp = none\nmqtt.listeners.tcp = none\nweb_mqtt.tcp.listener = none";
    Pod {
        broker: "rabbitmq",
        plugins: "rabbitmq_web_mqtt, rabbitmq_prometheus",
        before: &[AMQP_TLS, PLUGINS_TLS, no_plain_ports],
        recipes: &[&[OPERATOR, TLS, "charts/additions/operator-tls-only.yaml"]],
        limited: &["amqps 5671 secret", "mqtts 8883 secret", "wss 15676 secret"],
        rejected: &["amqp 5672 secret", "mqtt 1883 secret", "ws 15675 secret"],
        ..Pod::default()
    }
    .check();
}

#[test]
fn the_operators_recipe_limits_six_ports_and_keeps_their_logins() {
    let logins = "auth_mechanisms.1 = PLAIN\nauth_mechanisms.2 = EXTERNAL\n\
                  mqtt.ssl_cert_login = true\nssl_cert_login_from = common_name";
    Pod {
        broker: "rabbitmq",
        plugins: "rabbitmq_web_mqtt, rabbitmq_auth_mechanism_ssl, rabbitmq_management, rabbitmq_prometheus",
        before: &[AMQP_TLS, PLUGINS_TLS, CLIENT_CERTIFICATES, logins],
        recipes: &[&[OPERATOR, "charts/additions/operator-mqtt.yaml", TLS, "charts/additions/operator-certificates.yaml", "charts/additions/operator-state.yaml"]],
        limited: &["amqp 5672 secret", "amqps 5671 alice.crt", "amqps 5671 alice.crt secret", "mqtt 1883 secret", "mqtts 8883 alice.crt", "ws 15675 secret", "wss 15676 secret"],
        rejected: &["amqps 5671 secret", "amqps 5671 stranger.crt", "mqtts 8883 secret", "mqtts 8883 stranger.crt", "wss 15676 wrong"],
        ..Pod::default()
    }
    .check();
}

#[test]
fn bitnamis_recipe_limits_tls_and_still_demands_certificates() {
    Pod {
        broker: "rabbitmq",
        after: &[AMQP_TLS, CLIENT_CERTIFICATES],
        recipes: &[&[
            BITNAMI,
            "charts/additions/bitnami-tls.yaml",
            "charts/additions/bitnami-state.yaml",
        ]],
        limited: &["amqp 5672 secret", "amqps 5671 alice.crt secret"],
        rejected: &["amqps 5671 secret", "amqps 5671 stranger.crt secret"],
        ..Pod::default()
    }
    .check();
}

#[test]
fn the_manifest_for_rabbitmq_limits_both_ports() {
    Pod {
        broker: "rabbitmq",
        recipes: &[&["rabbitmq-sidecar.yaml"]],
        limited: &["amqp 5672 secret", "mqtt 1883 secret"],
        ..Pod::default()
    }
    .check();
}

#[test]
fn the_manifests_for_mosquitto_and_the_component_limit_each_port() {
    let component = tempfile::NamedTempFile::new().unwrap();
    let site = format!("{ROOT}/tests/cluster/kustomize");
    let built = run(deploy_tool("kubectl").args(["kustomize", &site]));
    fs::write(&component, built).unwrap();
    let cases: [(&str, &[&str], &[&str]); 5] = [
        (
            "mosquitto-sidecar.yaml",
            &["mqtt 1883 secret", "ws 8083 secret"],
            &["mqtt 1883", "mqtt 1883 wrong", "ws 8083"],
        ),
        (
            "mosquitto-classic-sidecar.yaml",
            &["mqtt 1883 secret"],
            &["mqtt 1883", "mqtt 1883 wrong"],
        ),
        (
            "mosquitto-redirect.yaml",
            &["mqtt 1883 secret"],
            &["mqtt 1883", "mqtt 1883 wrong"],
        ),
        (
            "mosquitto-tls.yaml",
            &["mqtts 8883 alice.crt"],
            &["mqtts 8883"],
        ),
        (component.path().to_str().unwrap(), &["mqtt 1883"], &[]),
    ];
    for (file, limited, rejected) in cases {
        Pod {
            broker: "mosquitto",
            recipes: &[&[file]],
            limited,
            rejected,
            ..Pod::default()
        }
        .check();
    }
}

#[test]
fn the_recipe_for_emqx_limits_all_four_ports() {
    Pod {
        broker: "emqx",
        recipes: &[&["charts/emqx.yaml", "charts/additions/emqx-ports.yaml"]],
        limited: &["mqtt 1883", "mqtts 8883", "ws 8083", "wss 8084"],
        ..Pod::default()
    }
    .check();
}

#[test]
fn the_snippet_for_artemis_limits_its_acceptor() {
    Pod {
        broker: "artemis",
        recipes: &[&["charts/artemis-operator.yaml"]],
        limited: &["amqp10 5672"],
        ..Pod::default()
    }
    .check();
}

/// A broker, the recipes that add sizegate to it, and what its clients must see. `recipe_pod.py` plays it.
#[derive(Default)]
struct Pod<'a> {
    broker: &'a str,
    plugins: &'a str,
    /// RabbitMQ's settings before those of the recipe. `@` is the folder of the certificates.
    before: &'a [&'a str],
    /// RabbitMQ's settings after those of the recipe, which they override.
    after: &'a [&'a str],
    /// Each recipe is a snippet or a manifest, followed by its additions.
    recipes: &'a [&'a [&'a str]],
    /// Clients whose small message arrives, and whose large one does not.
    limited: &'a [&'a str],
    /// Clients that cannot log in.
    rejected: &'a [&'a str],
}

impl Pod<'_> {
    fn check(&self) {
        let certificates = Certificates::new();
        certificates.server(
            "server",
            &["rabbitmq.default.svc", "198.18.0.2"],
            Valid::Now,
        );
        let folder = certificates.file("");
        let issuer = Authority::new("issuer").unwrap().own();
        issuer.write(folder.as_ref(), "issuer").unwrap();

        let recipes = self.recipes.iter();
        let recipes =
            recipes.map(|files| json!({"files": files, "verify": allowed_ports(files[0])}));
        let clients = [self.rejected, self.limited].concat();
        let plan = json!({
            "broker": self.broker,
            "site": {"plugins": self.plugins, "before": self.before.join("\n"), "after": self.after.join("\n")},
            "clients": clients,
            "recipes": Value::from_iter(recipes),
        });
        let mut command = stock_client("unshare");
        command
            .args([
                "--net",
                "--pid",
                "--mount-proc",
                "--kill-child",
                &python(),
                "-B",
            ])
            .arg(format!("{ROOT}/tests/clients/scripts/recipe_pod.py"))
            .arg(program().get_program())
            .arg(plan.to_string())
            .current_dir(folder);
        let results = Running::start_by(command).json();

        let limited = self.limited.iter().map(|client| (client, "limited"));
        let rejected = self.rejected.iter().map(|client| (client, "rejected"));
        let expected = json!({
            "clients": BTreeMap::from_iter(limited.chain(rejected)),
            "verify": "passes",
            "is scraped": true,
            "shares an upstream": false,
        });
        for (at, files) in self.recipes.iter().enumerate() {
            assert_eq!(results[at], expected, "{files:?}");
        }
    }
}

/// The flags of `verify` for the ports that the manual's table names beside this snippet. A manifest needs none.
fn allowed_ports(file: &str) -> Vec<&'static str> {
    let page = include_str!("../../docs/integrations/kubernetes.md");
    let link = format!("deploy/{file})");
    let rows = page.lines().filter(|line| line.contains(&link));
    let ports = rows.flat_map(|row| row.rsplit('|').nth(1).unwrap().split(','));
    ports
        .flat_map(|port| ["--allow-port", port.trim()])
        .collect()
}

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const OPERATOR: &str = "charts/rabbitmq-operator.yaml";
const BITNAMI: &str = "charts/rabbitmq-bitnami.yaml";
const TLS: &str = "charts/additions/operator-tls.yaml";

const AMQP_TLS: &str = "
listeners.ssl.default = 5671
ssl_options.certfile = @server.crt
ssl_options.keyfile = @server.key";

const PLUGINS_TLS: &str = "
mqtt.listeners.ssl.default = 8883
web_mqtt.ssl.port = 15676
web_mqtt.ssl.certfile = @server.crt
web_mqtt.ssl.keyfile = @server.key
management.ssl.port = 15671
management.ssl.certfile = @server.crt
management.ssl.keyfile = @server.key
prometheus.ssl.port = 15691
prometheus.ssl.certfile = @server.crt
prometheus.ssl.keyfile = @server.key";

const CLIENT_CERTIFICATES: &str = "
ssl_options.cacertfile = @ca.crt
ssl_options.verify = verify_peer
ssl_options.fail_if_no_peer_cert = true";
