//! `sizegate verify` finds each mistake at a real broker, and passes without it.
//!
//! All brokers of the suite have the same user, so each test has a network of its own. Its ports can therefore be fixed.

use std::fs;
use std::net::TcpStream;

use serde_json::{Value, json};

use crate::support::network::isolated;
use crate::support::{
    Driver, Mosquitto, RabbitMq, Release, Running, Sidecar, field, program, wait_for,
};

#[test]
fn limits_pass_only_while_their_file_is_enforced() {
    isolated(|| {
        let _broker = mosquitto(LOCAL);
        let file = tempfile::NamedTempFile::new().unwrap();
        let path = file.path().display();
        let sidecar = sidecar(&format!("--limits-file {path} --reload-interval 0s"));
        verify("").finds(&[("limits", "no limit")]);

        let reload = |flags, message, count| {
            fs::write(&file, flags).unwrap();
            sidecar.signal("HUP");
            sidecar.nth_line(message, count);
        };
        reload("--max-message-size 1Mi\n--dry-run", "limits reloaded", 1);
        verify("").finds(&[("limits", "dry run")]);
        reload("--max-message-size 1Mi", "limits reloaded", 2);
        verify("").passes_with("limits", "ok");

        fs::write(&file, "--max-message-size 2Mi").unwrap();
        verify("").finds(&[("limits", "not reloaded yet")]);
        reload("--max-message-size much", "limits not reloaded", 1);
        verify("").finds(&[("limits", "faulty")]);
        reload("--max-message-size 2Mi", "limits reloaded", 3);
        verify("").passes_with("limits", "ok");
    });
}

#[test]
fn an_unreachable_broker_is_a_finding_until_it_starts() {
    isolated(|| {
        let sidecar = sidecar(FITTING);
        verify("").finds(&[("broker", "unreachable")]);
        let _broker = mosquitto(LOCAL);
        sidecar.nth_line("port opened", 1);
        publish("backup", 10);
        sidecar.nth_line("connection closed", 1);
        verify("").passes_with("broker", "ok");
    });
}

#[test]
fn a_proxy_header_that_the_broker_does_not_expect_is_a_finding() {
    isolated(|| {
        let _broker = mosquitto(LOCAL);
        let sidecar = sidecar(&format!("{FITTING} --send-proxy-protocol v2"));
        publish("backup", 10);
        sidecar.nth_line("broker handshake failed", 1);
        verify("").finds(&[("broker", "does not fit the flags")]);
    });
}

#[test]
fn an_upstream_passes_only_on_loopback() {
    isolated(|| {
        let broker = mosquitto("listener 1884");
        let _sidecar = sidecar(FITTING);
        verify("").finds(&[("upstream-port", "0.0.0.0:1884")]);
        drop(broker);
        let _broker = mosquitto(LOCAL);
        verify("").passes_with("upstream-port", "ok");
    });
}

/// mosquitto changes to a user of its own, unless it is told to stay root.
#[test]
fn only_the_public_ports_of_the_brokers_user_are_findings() {
    isolated(|| {
        let broker = mosquitto(&format!("listener 8883 0.0.0.0\nlistener 9001 ::\n{LOCAL}"));
        let _sidecar = sidecar(FITTING);
        let ports = [
            ("other-ports", "0.0.0.0:8883"),
            ("other-ports", "[::]:9001"),
        ];
        verify("").finds(&ports);
        verify("--allow-port 8883").finds(&ports[1..]);
        verify("--allow-port 8883 --allow-port 9001").passes_with("other-ports", "note");
        drop(broker);

        let _broker = mosquitto(&format!("listener 18883 127.0.0.1\n{LOCAL}"));
        let _of_another_user = Mosquitto::start_exactly(8883, "user root\nlistener 8883\n");
        verify("").passes_with("other-ports", "ok");
    });
}

#[test]
fn a_rule_above_mosquittos_max_packet_size_is_a_finding() {
    isolated(|| {
        let _broker = mosquitto(&format!("{LOCAL}\nmax_packet_size 20000"));
        let wide = sidecar(TOO_WIDE);
        publish("sensor", 10);
        wide.nth_line("connection closed", 1);
        verify("").passes_with("broker-limit", "unknown");
        publish("backup", 10);
        wide.nth_line(BELOW_RULE, 1);
        verify("").finds(&[("broker-limit", "user:backup=64Ki")]);
        drop(wide);

        let fitting = sidecar(FITTING);
        publish("backup", 10);
        fitting.nth_line("connection closed", 1);
        verify("").passes_with("broker-limit", "ok");
    });
}

#[test]
fn a_refusal_by_mosquittos_message_size_limit_is_a_finding() {
    isolated(|| {
        let _broker = mosquitto(&format!("{LOCAL}\nmessage_size_limit 20000"));
        let wide = sidecar(TOO_WIDE);
        publish("backup", 15_000);
        wide.nth_line("connection closed", 1);
        verify("").finds(&[]);
        publish("backup", 30_000);
        wide.nth_line(REFUSED, 1);
        verify("").finds(&[("broker-refusal", "user:backup=64Ki")]);
        drop(wide);

        let fitting = sidecar(&format!("{FITTING} --no-advertise"));
        publish("backup", 30_000);
        fitting.nth_line("message refused", 1);
        verify("").finds(&[]);
    });
}

#[test]
fn a_rule_above_rabbitmqs_max_message_size_is_a_finding_in_both_protocols() {
    isolated(|| {
        let lines = "max_message_size = 20000\nlisteners.tcp.moved = 127.0.0.1:1884\n\
                     distribution.listener.interface = 127.0.0.1\n";
        let broker = RabbitMq::start_with(Release::V4, &[], lines);
        wait_for("the listener", || TcpStream::connect(UPSTREAM).ok());
        broker.declare("backups");
        let start = |library, limit| {
            let sidecar = sidecar(&format!(
                "--max-message-size 1Ki --limit user:guest={limit}"
            ));
            let mut client = Driver::interpreted(library, &json!({}));
            client.connect(sidecar.listen());
            client.ok(json!(["send", "backups", "", 15_000]));
            (sidecar, client)
        };
        let large = || json!(["send", "backups", "", 30_000]);
        let rule = "user:guest=64Ki";

        let (wide, mut client) = start("pika", "64Ki");
        verify("").passes_with("broker-limit", "unknown");
        client.fails(large(), "max size 20000");
        wide.nth_line(REFUSED, 1);
        verify("").finds(&[("broker-refusal", rule)]);
        drop(wide);

        let (wide, mut client) = start("proton", "64Ki");
        wide.nth_line(BELOW_RULE, 1);
        verify("").finds(&[("broker-limit", rule)]);
        client.fails(large(), "message-size-exceeded");
        wide.nth_line(REFUSED, 1);
        verify("").finds(&[("broker-limit", rule), ("broker-refusal", rule)]);
        drop(wide);

        for (library, error, status) in [("pika", "Nack", "unknown"), ("proton", "set by", "ok")] {
            let (_fitting, mut client) = start(library, "16Ki");
            client.fails(large(), error);
            verify("").passes_with("broker-limit", status);
        }
    });
}

#[test]
fn a_rabbitmq_that_takes_remote_clients_for_local_ones_is_reported_once() {
    isolated(|| {
        let lines =
            "listeners.tcp.moved = 127.0.0.1:1884\ndistribution.listener.interface = 127.0.0.1\n";
        let _broker = RabbitMq::start_with(Release::V3, &[], lines);
        wait_for("the listener", || TcpStream::connect(UPSTREAM).ok());
        for (flags, is_reported) in [
            ("--listen :5672", true),
            ("--listen :5672 --local-user monitor", false),
            ("--listen 127.0.0.1:5672", false),
        ] {
            let flags = Vec::from_iter(flags.split(' ').chain(["--max-message-size=1Mi"]));
            let sidecar = Sidecar::start(UPSTREAM.parse().unwrap(), &flags);
            for closed in 1..=2 {
                let mut client = Driver::interpreted("pika", &json!({}));
                client.connect(([127, 0, 0, 1], 5672).into());
                drop(client);
                sidecar.nth_line("connection closed", closed);
            }

            let lines = sidecar.log_lines().into_iter();
            let warnings = lines.filter(|it| it["message"] == "broker trusts remote clients");
            assert_eq!(warnings.count(), usize::from(is_reported), "{flags:?}");
            if is_reported {
                verify("").passes_with("logins", "unknown");
            }
        }
    });
}

#[test]
fn a_mixed_site_follows_its_suggestion_without_a_failure_or_a_problem() {
    isolated(|| {
        let lines = "mqtt.listeners.tcp.moved = 127.0.0.1:1884\nmqtt.max_packet_size_authenticated = 262144\n\
                     distribution.listener.interface = 127.0.0.1\n";
        let broker = RabbitMq::start_with(Release::V4, &["rabbitmq_mqtt"], lines);
        wait_for("the listener", || TcpStream::connect(UPSTREAM).ok());
        let add_users = r#"Vhosts = [<<"plant">>, <<"shop">>], All = <<".*">>,
            [rabbit_vhost:add(V, V) || V <- Vhosts],
            [begin
                rabbit_auth_backend_internal:add_user(U, <<"secret">>, U),
                [rabbit_auth_backend_internal:set_permissions(U, V, All, All, All, U) || V <- Vhosts]
            end || U <- [<<"device">>, <<"worker">>, <<"updater">>, <<"billing">>, <<"archive">>]]."#;
        broker.control(&["eval", add_users]);
        let file = tempfile::NamedTempFile::new().unwrap();
        let (path, amqp) = (file.path().to_str().unwrap(), broker.address);
        let sidecar = sidecar(&format!(
            "--listen 0.0.0.0:5672 --upstream {amqp} --limits-file {path}"
        ));
        let play = || {
            let arrived = Running::client("mixed_site.py", &["5672", "1883"]).json();
            assert_eq!(
                arrived,
                json!([200_000, 200_000, 2_000_000, 2_000_000, 3_000_000])
            );
        };
        play();
        assert_eq!(
            apply_suggestion(&sidecar, path),
            [
                "--max-message-size 1Mi",
                "--limit user:archive=16Mi",
                "--limit user:billing=8Mi",
                "--limit user:updater=4Mi",
            ]
        );
        play();
        verify("").passes_with("limits", "ok");
        let top: Value = serde_json::from_str(&printed(&["top", "--json"])).unwrap();
        assert_eq!(top["problems"], json!([]));
    });
}

#[test]
fn a_suggestion_keeps_mosquittos_limit_also_for_mqtt_3_and_after_a_refusal() {
    isolated(|| {
        let _broker = mosquitto(&format!("{LOCAL}\nmax_packet_size 20000"));
        let file = tempfile::NamedTempFile::new().unwrap();
        let path = file.path().to_str().unwrap();
        let sidecar = sidecar(&format!("--limits-file {path}"));
        for size in [15_000, 100_000] {
            let words = [
                "-h",
                "127.0.0.1",
                "-V",
                "311",
                "-t",
                "old",
                "-m",
                &"x".repeat(size),
            ];
            Running::start("mosquitto_pub", &words).finish();
        }
        publish("sensor", 10);
        sidecar.nth_line("connection closed", 3);
        assert_eq!(
            apply_suggestion(&sidecar, path),
            ["--max-message-size 20000"]
        );
        verify("").passes_with("broker-limit", "ok");
    });
}

/// Runs `suggest`, `plan --strict` and a reload. Returns the new flags.
fn apply_suggestion(sidecar: &Sidecar, path: &str) -> Vec<String> {
    let suggestion = printed(&["suggest"]);
    fs::write(path, &suggestion).unwrap();
    printed(&["plan", "--strict", path]);
    sidecar.signal("HUP");
    sidecar.nth_line("limits reloaded", 1);
    let flags = suggestion.lines().filter(|it| it.starts_with("--"));
    flags.map(String::from).collect()
}

/// The output of a command that has to succeed.
fn printed(words: &[&str]) -> String {
    let output = program().args(words).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// The result of `sizegate verify --json`.
#[derive(Debug)]
struct Report {
    code: Option<i32>,
    checks: Vec<Value>,
}

impl Report {
    /// Expects that exactly these checks fail, each with a remedy and with this part of its text.
    #[track_caller]
    fn finds(&self, expected: &[(&str, &str)]) {
        let findings = Vec::from_iter(self.checks.iter().filter(|it| it["status"] == "fail"));
        assert_eq!(findings.len(), expected.len(), "{self:#?}");
        for (finding, (check, text)) in findings.iter().zip(expected) {
            assert_eq!(finding["check"], *check, "{finding}");
            assert!(field(finding, "text").contains(text), "{finding}");
            assert!(finding["remedy"].is_string(), "{finding}");
        }
        assert_eq!(self.code, Some(if expected.is_empty() { 0 } else { 2 }));
    }

    /// Expects no finding, and this status in the first line of this check.
    #[track_caller]
    fn passes_with(&self, check: &str, status: &str) {
        self.finds(&[]);
        let line = self.checks.iter().find(|it| it["check"] == check).unwrap();
        assert_eq!(line["status"], status, "{line}");
    }
}

fn verify(flags: &str) -> Report {
    let mut command = program();
    command
        .args(["verify", "--json"])
        .args(flags.split_whitespace());
    let output = Running::start_by(command).finish();
    let report: Value = serde_json::from_str(&output.lines.concat())
        .unwrap_or_else(|error| panic!("{error}: {output:?}"));
    Report {
        code: output.code,
        checks: report["checks"].as_array().unwrap().clone(),
    }
}

fn mosquitto(lines: &str) -> Mosquitto {
    Mosquitto::start_exactly(1884, &format!("allow_anonymous true\n{lines}\n"))
}

fn sidecar(flags: &str) -> Sidecar {
    let flags = format!("--listen 0.0.0.0:1883 --upstream {UPSTREAM} {flags}");
    Sidecar::start_by(program(), &Vec::from_iter(flags.split(' ')))
}

/// Tries to send a message with MQTT 5.0. Only sizegate's log shows the result reliably.
fn publish(user: &str, size: usize) {
    let payload = "x".repeat(size);
    let arguments = format!("-h 127.0.0.1 -p 1883 -V 5 -q 1 -u {user} -t backups -m {payload}");
    Running::start("mosquitto_pub", &Vec::from_iter(arguments.split(' '))).finish();
}

const UPSTREAM: &str = "127.0.0.1:1884";
const LOCAL: &str = "listener 1884 127.0.0.1";

/// Limits below and above the brokers' 20,000 bytes.
const FITTING: &str = "--max-message-size 1Ki --limit user:backup=16Ki";
const TOO_WIDE: &str = "--max-message-size 1Ki --limit user:backup=64Ki";

/// The warnings in the log.
const BELOW_RULE: &str = "broker limit below rule";
const REFUSED: &str = "broker refused permitted message";
