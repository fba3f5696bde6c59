//! The files in `proxy/deploy`: Kubernetes, Compose, Prometheus and sizegate accept them.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use crate::generate::Valid;
use crate::support::{Certificates, Conversation, installed, program, python};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/proxy/deploy");
const TESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests");

#[test]
fn kubernetes_and_sizegate_accept_every_manifest() {
    let mut sidecars = 0;
    for file in fs::read_dir(FOLDER).unwrap() {
        let file = file.unwrap().path().display().to_string();
        let is_for_another_tool = file.ends_with("alerts.yaml") || file.ends_with("compose.yaml");
        if file.ends_with(".yaml") && !is_for_another_tool && !check_manifest(&file).is_empty() {
            sidecars += 1;
        }
    }
    assert_eq!(sidecars, 5);
}

#[test]
fn the_component_adds_a_sidecar_to_a_stateful_set_and_to_a_deployment() {
    let broker = fs::read_to_string(format!("{TESTS}/cluster/kustomize/broker.yaml")).unwrap();
    let deployment = broker
        .replace("StatefulSet", "Deployment")
        .replace("  serviceName: mosquitto\n", "");
    let site = tempfile::tempdir().unwrap();
    let component = format!("{FOLDER}/kustomize");
    run(Command::new("cp")
        .args(["-r", &component, "sizegate"])
        .current_dir(&site));
    fs::write(site.path().join("broker.yaml"), deployment).unwrap();
    let page = include_str!("../../docs/integrations/kubernetes.md");
    let (_, kustomization) = page.split_once("```yaml").unwrap();
    let (kustomization, _) = kustomization.split_once("```").unwrap();
    fs::write(site.path().join("kustomization.yaml"), kustomization).unwrap();

    for folder in [site.path(), format!("{TESTS}/cluster/kustomize").as_ref()] {
        let built = run(deploy_tool("kubectl").arg("kustomize").arg(folder));
        assert!(built.contains("eclipse-mosquitto"), "{built}");
        // With a hash in this name, a change of the limits would restart the broker.
        assert!(!built.contains("name: sizegate-"), "{built}");
        let file = site.path().join("built.yaml");
        fs::write(&file, built).unwrap();
        let arguments = check_manifest(file.to_str().unwrap());
        assert!(arguments.contains(&"--upstream=127.0.0.1:1884".to_owned()));
    }
}

/// Checks a manifest against Kubernetes' schema, and its sidecar with `--check`. Returns the sidecar's arguments.
fn check_manifest(file: &str) -> Vec<String> {
    let script = format!("{TESTS}/clients/scripts/manifests.py");
    let read = run(Command::new(python()).args([&script, file]));
    let read: Value = serde_json::from_str(&read).unwrap();
    assert_eq!(read["problems"], json!([]), "{file}");
    let arguments: Vec<String> = serde_json::from_value(read["arguments"].clone()).unwrap();
    if arguments.is_empty() {
        return arguments;
    }

    let certificates = Certificates::new();
    certificates.server("tls", &["mosquitto"], Valid::Now);
    let limits = read["limits"].as_str().unwrap();
    assert_ne!(limits, "", "{file}");
    fs::write(certificates.file("limits"), limits).unwrap();
    let folder = format!("={}", certificates.file(""));
    let local = arguments
        .iter()
        .map(|it| it.replace("=/tls/", &folder).replace("=/limits/", &folder));
    run(program().arg("--check").args(local));
    arguments
}

#[test]
fn every_container_has_the_resources_that_a_quota_requires() {
    for (place, container) in containers() {
        let resources = &container["resources"];
        for kind in ["requests", "limits"] {
            for name in ["cpu", "memory"] {
                assert!(resources[kind][name].is_string(), "{place}: {kind}.{name}");
            }
        }
        // A lower limit would pause the thread that serves all clients.
        if container["name"] == "sizegate" {
            assert_eq!(resources["limits"]["cpu"], "1", "{place}");
        }
    }
}

/// Istio sends all other probes to its proxy, which may start only after the init containers.
#[test]
fn every_startup_probe_runs_a_command() {
    for (place, container) in containers() {
        if let Some(probe) = container.get("startupProbe") {
            assert!(probe["exec"].is_object(), "{place}: {probe}");
            // A busy node may need more than the default of one second to start a process.
            let timeout = probe["timeoutSeconds"].as_u64().unwrap_or(1);
            assert!(timeout >= 5, "{place}: {probe}");
        }
    }
}

/// Without a port, the probe would fail as soon as a second sizegate runs in the pod.
#[test]
fn every_startup_probe_of_sizegate_names_its_first_port() {
    let mut probed = containers();
    probed.retain(|(_, it)| it["name"] == "sizegate" && it["startupProbe"].is_object());
    assert_eq!(probed.len(), 11);
    for (place, container) in probed {
        let mut flags = container["args"].as_array().unwrap().iter();
        let listen = flags.find_map(|it| it.as_str()?.strip_prefix("--listen="));
        let (_, port) = listen.unwrap().rsplit_once(':').unwrap();
        let expected = json!(["/sizegate", "top", "--once", format!(":{port}")]);
        assert_eq!(
            container["startupProbe"]["exec"]["command"], expected,
            "{place}"
        );
    }
}

/// A claim of its own could not be added to an existing StatefulSet.
#[test]
fn every_complete_manifest_keeps_the_state_in_a_folder_of_the_brokers_volume() {
    let mount = json!({"name": "data", "mountPath": "/state", "subPath": "sizegate"});
    let has = |list: &Value, entry: &Value| list.as_array().is_some_and(|all| all.contains(entry));
    let mut keeping = containers();
    keeping.retain(|(_, container)| has(&container["args"], &json!("--state-dir=/state")));
    assert_eq!(keeping.len(), 5);
    for (place, container) in keeping {
        assert!(has(&container["volumeMounts"], &mount), "{place}");
    }
}

/// Bitnami's image sets the administrator's password only if a new volume has nothing but `lost+found`.
#[test]
fn the_state_leaves_a_new_volume_empty_for_bitnamis_image() {
    let mount = "{name: data, mountPath: /state, subPath: lost+found/sizegate}";
    let addition = include_str!("../../proxy/deploy/charts/additions/bitnami-state.yaml");
    assert!(addition.contains(mount), "{addition}");
    let page = include_str!("../../docs/integrations/kubernetes.md");
    let row = page.lines().find(|it| it.contains("bitnami-state.yaml"));
    assert!(row.unwrap().contains(mount), "{row:?}");
}

/// Each container of the manifests, the snippets, the component and the manual, with its file and name.
fn containers() -> Vec<(String, Value)> {
    let script = format!("{TESTS}/clients/scripts/containers.py");
    let printed = run(Command::new(python()).args(["-B", &script]));
    let containers: Vec<(String, Value)> = serde_json::from_str(&printed).unwrap();
    assert_eq!(containers.len(), 18);
    containers
}

#[test]
fn compose_publishes_only_sizegate_and_leads_it_to_the_broker() {
    let config = run(deploy_tool("docker-compose")
        .args(["config", "--format=json"])
        .current_dir(FOLDER));
    let config: Value = serde_json::from_str(&config).unwrap();
    let [sizegate, broker] = ["sizegate", "mosquitto"].map(|name| &config["services"][name]);
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    assert!(fs::exists(text(&sizegate["build"]["context"]) + "/Dockerfile").unwrap());

    let [inside, outside] = ["target", "source"].map(|it| text(&sizegate["volumes"][0][it]));
    let arguments = sizegate["command"].as_array().unwrap().iter();
    let arguments =
        arguments.map(|it| text(it).replace(&format!("={inside}"), &format!("={outside}")));
    let flags = run(program().arg("--check").args(arguments));

    let configuration = text(&broker["volumes"][0]["source"]) + "/mosquitto.conf";
    let configuration = fs::read_to_string(configuration).unwrap();
    let port = configuration
        .lines()
        .find_map(|it| it.strip_prefix("listener "));
    let published = &sizegate["ports"][0];
    for flag in [
        format!("--listen 0.0.0.0:{}\n", published["target"]),
        format!("--upstream mosquitto:{}\n", port.unwrap()),
        format!("--state-dir {}\n", text(&sizegate["volumes"][1]["target"])),
    ] {
        assert!(flags.contains(&flag), "{flag}: {flags}");
    }
    // The broker asks for no password.
    assert_eq!(published["host_ip"], "127.0.0.1");
    assert_eq!(broker["ports"], Value::Null);
    assert_eq!(broker["ulimits"]["nofile"], 65_536);
}

#[test]
fn the_minimal_sidecar_starts_in_a_restricted_namespace() {
    let page = include_str!("../../docs/integrations/kubernetes.md");
    let (_, section) = page.split_once("## A minimal sidecar").unwrap();
    let (_, snippet) = section.split_once("```yaml").unwrap();
    let (snippet, _) = snippet.split_once("```").unwrap();
    for setting in [
        "runAsNonRoot: true",
        "allowPrivilegeEscalation: false",
        "capabilities: {drop: [ALL]}",
        "seccompProfile: {type: RuntimeDefault}",
    ] {
        assert!(snippet.contains(setting), "{setting}: {snippet}");
    }
    let arguments = snippet.lines().find_map(|it| it.split_once("args: "));
    let arguments: Vec<String> = serde_json::from_str(arguments.unwrap().1).unwrap();
    run(program().arg("--check").args(arguments));
}

#[test]
fn systemd_accepts_the_unit_and_its_reload_fails_for_a_faulty_file() {
    let folder = tempfile::tempdir().unwrap();
    let unit = fs::read_to_string(format!("{FOLDER}/sizegate.service"))
        .unwrap()
        .replace("/usr/local/bin/sizegate", env!("CARGO_BIN_EXE_sizegate"))
        .replace("/etc/sizegate", folder.path().to_str().unwrap());
    let file = folder.path().join("sizegate.service");
    fs::write(&file, &unit).unwrap();
    let output = Command::new("systemd-analyze")
        .arg("verify")
        .arg(file)
        .output()
        .unwrap();
    // An unknown setting is only a warning.
    let warns = String::from_utf8_lossy(&output.stderr).contains("sizegate.service");
    assert!(output.status.success() && !warns, "{output:?}");

    let value = |key| unit.lines().find_map(|it| it.strip_prefix(key)).unwrap();
    let script = format!("export {}; {}", value("Environment="), value("ExecReload="));
    for (limits, code) in [("--max-message-size 1Mi", 0), ("--max-message-size 5", 78)] {
        fs::write(folder.path().join("limits"), limits).unwrap();
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        // A restart leaves the port closed for that time.
        let flags = String::from_utf8(output.stdout).unwrap();
        assert_eq!(flags.contains("--drain-timeout 0s\n"), code == 0, "{flags}");
    }
}

#[test]
fn every_alert_fires_for_its_cause_and_only_then() {
    let tests = ["deploy", "cluster"].map(|name| format!("{TESTS}/system/{name}_alerts.yaml"));
    let text = tests
        .each_ref()
        .map(|file| fs::read_to_string(file).unwrap())
        .concat();
    let alerts = fs::read_to_string(format!("{FOLDER}/alerts.yaml")).unwrap();
    for (_, alert) in alerts.lines().filter_map(|line| line.split_once("alert: ")) {
        assert!(
            text.contains(&format!("\"{alert}\"")),
            "{alert} has no test"
        );
    }
    run(Command::new("promtool").args(["test", "rules"]).args(tests));
}

#[test]
fn the_prometheus_rule_has_the_current_alerts() {
    let made = run(&mut Command::new(format!("{FOLDER}/make-prometheusrule")));
    let stored = fs::read_to_string(format!("{FOLDER}/prometheusrule.yaml")).unwrap();
    assert!(made == stored, "run proxy/deploy/make-prometheusrule");
}

/// The first query of a panel of the dashboard, for all instances.
fn query_of(title: &str) -> String {
    let dashboard = fs::read_to_string(format!("{FOLDER}/dashboard.json")).unwrap();
    let dashboard: Value = serde_json::from_str(&dashboard).unwrap();
    let panels = dashboard["panels"].as_array().unwrap();
    let panel = panels.iter().find(|it| it["title"] == title).unwrap();
    let query = panel["targets"][0]["expr"].as_str().unwrap();
    query.replace("$instance", ".*")
}

#[test]
fn the_dashboard_warns_only_of_a_certificate_that_expires_soon() {
    let query = query_of("Certificate");
    // Only a result with this label gets a warning colour.
    let soon = "{state='soon'}";
    let cases: [(&[i32], _, _); 2] = [
        (&[80_000, 60_000, 80_000], "{}", 80_000),
        (&[80_000, -86_400, 518_400], soon, 518_400),
    ];
    let tests = cases.map(|(values, labels, shown)| {
        let gauges = ["expiry", "expires_soon", "urgent_expiry"]
            .iter()
            .zip(values);
        let series = Vec::from_iter(gauges.map(|(gauge, value)| {
            let name = format!("sizegate_certificate_{gauge}_timestamp_seconds");
            json!({"series": name, "values": value.to_string()})
        }));
        let checks = json!([{"expr": query, "exp_samples": [{"labels": labels, "value": shown}]}]);
        json!({"interval": "1m", "input_series": series, "promql_expr_test": checks})
    });
    test_queries(&tests);
}

#[test]
fn a_new_prometheus_counts_earlier_refusals_only_for_a_young_process() {
    let expression = query_of("Refused in the last hour");
    let tests = [(-86_400, 0), (0, 50)].map(|(start, shown)| {
        json!({
            "interval": "1m",
            "input_series": [
                {"series": "sizegate_rule_oversize_total{verdict='denied'}", "values": "50+0x5"},
                {"series": "process_start_time_seconds", "values": format!("{start}+0x5")},
            ],
            "promql_expr_test": [{"expr": expression, "eval_time": "5m", "exp_samples": [{"value": shown}]}],
        })
    });
    test_queries(&tests);
}

fn test_queries(tests: &[Value]) {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, json!({"tests": tests}).to_string()).unwrap();
    run(Command::new("promtool")
        .args(["test", "rules"])
        .arg(file.path()));
}

#[test]
fn prometheus_accepts_every_panel_and_all_metrics_exist() {
    let dashboard = fs::read_to_string(format!("{FOLDER}/dashboard.json")).unwrap();
    let dashboard: Value = serde_json::from_str(&dashboard).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let targets = panels
        .filter_map(|panel| panel["targets"].as_array())
        .flatten();
    let expressions: Vec<_> = targets.map(|it| it["expr"].as_str().unwrap()).collect();
    let rules = expressions.iter().enumerate().map(|(at, expression)| {
        let expression = expression.replace("$__rate_interval", "5m");
        json!({"record": format!("panel:{at}"), "expr": expression})
    });
    let groups = json!({"groups": [{"name": "panels", "rules": rules.collect::<Vec<_>>()}]});
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("panels.yaml");
    fs::write(&file, groups.to_string()).unwrap();
    run(Command::new("promtool").args(["check", "rules"]).arg(file));

    // The metrics of certificates and revocation lists exist only with these files.
    let certificates = Certificates::new();
    certificates.revocation_lists("crl", &[1]);
    let flags = "--tls-cert @server.crt --tls-key @server.key --tls-client-ca @ca.crt --tls-client-crl @crl";
    let flags = certificates.flags(&Vec::from_iter(flags.split(' ')));
    let sidecar = Conversation::start(&flags).sidecar;
    sidecar.metric_becomes(
        "sizegate_certificate_expiry_timestamp_seconds",
        &[("role", "client-crl")],
        1.0,
    );
    let served = sidecar.get("/metrics").1;

    // Names of metrics, and values of labels in quotation marks.
    let alerts = fs::read_to_string(format!("{FOLDER}/alerts.yaml")).unwrap();
    let alerts = alerts.split("expr: ").skip(1);
    let alerts = alerts.map(|it| it.split_once("labels:").unwrap().0);
    for expression in expressions.into_iter().chain(alerts) {
        let expression = expression.replace("$instance", "");
        for (at, part) in expression.split('"').enumerate() {
            let words = part.split(|char: char| !char.is_alphanumeric() && !"_-".contains(char));
            let is_value = at % 2 == 1;
            // These values describe Prometheus' targets, so sizegate does not serve them.
            let is_about_targets =
                ["workload", "$1", "pod"].contains(&part) || part.starts_with('(');
            if is_value && is_about_targets {
                continue;
            }
            let is_metric =
                |word: &str| word.starts_with("sizegate_") || word.starts_with("process_");
            let mut names = words.filter(|it| is_value || is_metric(it));
            let unknown = names.find(|it| !served.contains(it));
            assert_eq!(unknown, None, "{expression}");
        }
    }
}

/// kubectl or docker-compose. Neither needs a cluster or an engine to read its files.
pub fn deploy_tool(name: &str) -> Command {
    let prefix = installed("SIZEGATE_TEST_DEPLOY", "target/test-deploy");
    Command::new(format!("{prefix}/bin/{name}"))
}

/// The output of a program that must succeed.
pub fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}
