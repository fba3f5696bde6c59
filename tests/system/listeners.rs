//! A broker with several listeners admits the same clients to the same topics before and after its move behind sizegate.
//!
//! The configurations and the flags are those of the manual's pages on listeners and on mosquitto.

use std::fs;
use std::net::TcpStream;
use std::path::Path;

use serde_json::{Value, json};

use crate::generate::Authority;
use crate::support::{
    Certificates, Mosquitto, RabbitMq, Release, Running, Sidecar, free_port, program, wait_for,
};

#[test]
fn each_listener_of_mosquitto_keeps_its_logins_and_topics() {
    let certificates = files_of_mosquitto();
    let at = certificates.file("");
    let ports = [1883, 8883, 8884, 9001, 18883, 18884, 19001];
    let (example, [local, devices, passwords, browsers, ..]) =
        Example::read(LISTENERS, "Move mosquitto", &at, ports);
    let listeners = [
        ("mqtt", local),
        ("mqtts", devices),
        ("mqtts", passwords),
        ("ws", browsers),
    ];
    let expected = json!([
        admits(&LOGINS, &TOPICS),
        admits(&["certificate"], &["alice"]),
        admits(&["password"], &["bob"]),
        admits(&["password"], &["bob"]),
    ]);

    let broker = mosquitto(local, &example.before);
    assert_eq!(rights(&certificates, &listeners), expected, "before");
    drop(broker);

    let _broker = mosquitto(local, &example.after);
    let _sidecar = example.sidecar();
    assert_eq!(rights(&certificates, &listeners), expected, "after");
}

#[test]
fn mosquitto_with_passwords_tls_and_websocket_keeps_its_logins_and_messages() {
    let certificates = files_of_mosquitto();
    let at = certificates.file("");
    let ports = [1883, 8883, 9001, 1884, 18884, 19001];
    let (example, [plain, tls, browsers, moved, ..]) =
        Example::read(MOSQUITTO, "Passwords, TLS and WebSocket", &at, ports);
    let listeners = [("mqtt", plain), ("mqtts", tls), ("wss", browsers)];
    let expected = json!(listeners.map(|_| admits(&["password"], &["bob"])));

    // The test kills the broker, so that has to save each message at once.
    let saving = "autosave_on_changes true\nautosave_interval 1\n";
    let broker = start_mosquitto(plain, &format!("{saving}{}", example.before));
    let retain = format!("-h 127.0.0.1 -p {plain} -u bob -P secret -q 1 -r -t bob -m hello");
    run("mosquitto_pub", &retain);
    assert_eq!(rights(&certificates, &listeners), expected, "before");
    drop(broker);

    // Only the stored message shows that bob may read the topic `bob`.
    let _broker = start_mosquitto(moved, &example.after);
    let _sidecar = example.sidecar();
    wait_for_ports([plain, tls, browsers]);
    assert_eq!(rights(&certificates, &listeners), expected, "after");
}

#[test]
fn each_listener_of_rabbitmq_keeps_its_logins_and_topics() {
    let certificates = files_of_the_page();
    let at = certificates.file("");
    let (example, [plain, tls, moved @ ..]) =
        Example::read(LISTENERS, "Move RabbitMQ", &at, [5672, 5671, 5673, 5674]);
    let listeners = [("amqp", plain), ("amqps", tls)];
    let expected = json!([
        admits(&["password"], &["bob"]),
        admits(&["certificate"], &["alice"]),
    ]);

    let broker = rabbitmq(&certificates, &example.before, [plain, tls]);
    assert_eq!(rights(&certificates, &listeners), expected, "before");
    drop(broker);

    let _broker = rabbitmq(&certificates, &example.after, moved);
    let _sidecar = example.sidecar();
    // With `--on-broker-down refuse`, the ports are open only while the broker answers.
    wait_for_ports([plain, tls]);
    assert_eq!(rights(&certificates, &listeners), expected, "after");
}

/// One move: the broker's two configurations, and sizegate's flags.
struct Example {
    before: String,
    after: String,
    flags: String,
}

impl Example {
    /// The example under a heading, with its files in this folder, and the free loopback ports that replace its own.
    fn read<const N: usize>(
        page: &str,
        heading: &str,
        folder: &str,
        ports: [u16; N],
    ) -> (Self, [u16; N]) {
        let (_, section) = page.split_once(&format!("## {heading}\n")).unwrap();
        let free = ports.map(|_| free_port());
        let mut text = String::new();
        // Only whole numbers are replaced, because 18883 contains 8883.
        for piece in section.split_inclusive(|c: char| !c.is_ascii_digit()) {
            let number = piece.trim_end_matches(|c: char| !c.is_ascii_digit());
            match ports.iter().position(|port| number.parse() == Ok(*port)) {
                Some(index) => text += &piece.replace(number, &free[index].to_string()),
                None => text += piece,
            }
        }
        for port in free {
            text = text
                .replace(
                    &format!("listener {port}\n"),
                    &format!("listener {port} 127.0.0.1\n"),
                )
                .replace(&format!("= {port}\n"), &format!("= 127.0.0.1:{port}\n"));
        }
        for owner in ["mosquitto", "rabbitmq", "sizegate"] {
            text = text.replace(&format!("/etc/{owner}/"), folder);
        }
        let text = text
            .replace("/var/lib/mosquitto/", folder)
            .replace("[::]", "127.0.0.1")
            .replace("broker.example", "localhost");
        let between = |start: &str, end: &str| {
            let (_, rest) = text.split_once(start).unwrap();
            rest.split_once(end).unwrap().0
        };
        let configuration = |sign| {
            let lines = between("```diff\n", "```").split_inclusive('\n');
            lines
                .filter_map(|line| line.strip_prefix([' ', sign]))
                .collect()
        };
        let example = Self {
            before: configuration('-'),
            after: configuration('+'),
            flags: between("FLAGS=\"", "\"").replace("\\\n", ""),
        };
        (example, free)
    }

    fn sidecar(&self) -> Sidecar {
        let flags = self
            .flags
            .split_whitespace()
            .chain(["--max-message-size", "1Mi"]);
        Sidecar::start_by(program(), &Vec::from_iter(flags))
    }
}

fn files_of_the_page() -> Certificates {
    let certificates = Certificates::new();
    let issuer = Authority::new("issuer").unwrap().own();
    let folder = certificates.file("");
    issuer.write(Path::new(&folder), "issuer").unwrap();
    for name in ["broker-ca.crt", "devices.crt"] {
        fs::copy(certificates.file("ca.crt"), certificates.file(name)).unwrap();
    }
    certificates
}

/// The files of the page, and those with which bob may use only the topic `bob`.
fn files_of_mosquitto() -> Certificates {
    let certificates = files_of_the_page();
    fs::write(certificates.file("acl"), "pattern readwrite %u\n").unwrap();
    let passwords = certificates.file("passwords");
    run("mosquitto_passwd", &format!("-c -b {passwords} bob secret"));
    certificates
}

fn start_mosquitto(port: u16, configuration: &str) -> Mosquitto {
    // A WebSocket listener needs this setting to bind an IPv4 address.
    let lines = configuration.replace("websockets\n", "websockets\nsocket_domain ipv4\n");
    Mosquitto::start_exactly(port, &format!("user root\n{lines}"))
}

/// A mosquitto with a retained message on each topic, which is sent to its open local listener.
fn mosquitto(local: u16, configuration: &str) -> Mosquitto {
    let broker = start_mosquitto(local, configuration);
    for topic in TOPICS {
        let arguments = format!("-h 127.0.0.1 -p {local} -q 1 -r -t {topic} -m hello");
        run("mosquitto_pub", &arguments);
    }
    broker
}

fn rabbitmq(certificates: &Certificates, configuration: &str, ports: [u16; 2]) -> RabbitMq {
    let site = certificates.file("site.json");
    fs::write(&site, definitions().to_string()).unwrap();
    // `RabbitMq` has a default listener of its own.
    let lines = configuration.replace("tcp.default", "tcp.example");
    let lines = format!("{lines}load_definitions = {site}\n");
    let broker = RabbitMq::start_with(Release::V4, &["rabbitmq_auth_mechanism_ssl"], &lines);
    wait_for_ports(ports);
    broker
}

fn wait_for_ports<const N: usize>(ports: [u16; N]) {
    for port in ports {
        wait_for("a listener", || {
            TcpStream::connect(("127.0.0.1", port)).ok()
        });
    }
}

/// RabbitMQ's users, each of which may use only the exchange and the queue with its own name.
fn definitions() -> Value {
    json!({
        "vhosts": [{"name": "/"}],
        "users": [
            {"name": "alice", "password_hash": "", "tags": []},
            {"name": "bob", "password": "secret", "tags": []},
        ],
        "permissions": TOPICS.map(|name| {
            json!({"user": name, "vhost": "/", "configure": "", "write": name, "read": name})
        }),
        "exchanges": TOPICS.map(|name| {
            json!({"name": name, "vhost": "/", "type": "fanout", "durable": true, "auto_delete": false})
        }),
        "queues": TOPICS.map(|name| {
            json!({"name": name, "vhost": "/", "durable": true, "auto_delete": false})
        }),
    })
}

/// What each login may do on the listeners with these schemes and ports.
fn rights(certificates: &Certificates, listeners: &[(&str, u16)]) -> Value {
    let mut arguments = vec![certificates.file("")];
    for (scheme, port) in listeners {
        arguments.push(format!("{scheme}://127.0.0.1:{port}"));
    }
    let arguments = Vec::from_iter(arguments.iter().map(String::as_str));
    Running::client("logins.py", &arguments).json()
}

/// The rights on a listener that admits only these logins, and only to these topics.
fn admits(logins: &[&str], topics: &[&str]) -> Value {
    let mut rights = Value::from_iter(LOGINS.map(|login| (login, "rejected")));
    for login in logins {
        rights[login] = json!({"reads": topics, "writes": topics});
    }
    rights
}

fn run(program: &str, arguments: &str) {
    let output = Running::start(program, &Vec::from_iter(arguments.split(' '))).finish();
    assert_eq!(output.code, Some(0), "{output:?}");
}

const LISTENERS: &str = include_str!("../../docs/reference/listeners.md");
const MOSQUITTO: &str = include_str!("../../docs/integrations/mosquitto.md");

/// The topics and the logins that `logins.py` tries.
const TOPICS: [&str; 2] = ["alice", "bob"];
const LOGINS: [&str; 5] = [
    "nothing",
    "password",
    "wrong password",
    "certificate",
    "foreign certificate",
];
